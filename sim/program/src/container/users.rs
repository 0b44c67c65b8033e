//! The users and groups of an image.

use std::path::Path;

use netsplit_supervisor::Root;

/// The fields of the line of a file such as `/etc/passwd` that has this name or id.
fn entry(root: &Root, file: &str, wanted: &str) -> Option<Vec<String>> {
    let path = super::resolve(root, Path::new(file)).ok()?;
    let text = std::fs::read_to_string(root.real_path(&path)).ok()?;
    let mut lines = text
        .lines()
        .map(|line| Vec::from_iter(line.split(':').map(str::to_owned)));
    lines.find(|fields| fields.len() > 3 && (fields[0] == wanted || fields[2] == wanted))
}

/// The ids and the home of a user that is written as `NAME`, `ID` or either with `:GROUP`. No text stands for root.
pub(super) fn find(root: &Root, written: &str) -> Result<([u32; 2], String), String> {
    let (user, group) = written.split_once(':').unwrap_or((written, ""));
    let user = if user.is_empty() { "0" } else { user };
    let id = |file: &str, name: &str| {
        let known = || entry(root, file, name)?[2].parse().ok();
        name.parse().ok().or_else(known).ok_or(format!(
            "the image has no `{name}` in {file}: name one that it has, or a number"
        ))
    };
    let fields = entry(root, "/etc/passwd", user).unwrap_or_default();
    let group = match group {
        "" => fields.get(3).and_then(|id| id.parse().ok()).unwrap_or(0),
        name => id("/etc/group", name)?,
    };
    let home = fields.get(5).map_or("/", |home| home);
    Ok(([id("/etc/passwd", user)?, group], home.to_owned()))
}
