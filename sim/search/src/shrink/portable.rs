//! A saved scenario runs in any checkout: its paths begin at its own folder.

use std::path::{self, Path, PathBuf};

use netsplit_testbed::scenario::Source;
use netsplit_testbed::scenario::document::Document;
use toml::Value;

/// The text of a scenario for a file in this folder. A mode makes the paths of programs absolute when it reads a file. A path that has
/// nothing but the root in common with the folder, such as that of an interpreter, is one of the machine, and stays.
pub fn portable(source: &Source, folder: &Path) -> String {
    let folder = Path::new(".").join(folder);
    let folder = folder
        .canonicalize()
        .or_else(|_| path::absolute(&folder))
        .unwrap_or(folder);
    let relative = |text: &str| {
        let path = pathdiff::diff_paths(text, &folder).filter(|_| Path::new(text).is_absolute())?;
        // A name alone would be looked for in `PATH`.
        let path = if path.starts_with("..") {
            path
        } else {
            PathBuf::from(".").join(path)
        };
        Some(Value::from(path.to_str()?))
    };
    let is_near = |text: &&str| {
        Path::new(text).exists() && Path::new(text).iter().take(2).eq(folder.iter().take(2))
    };
    let mut is_changed = false;
    let text = Document::rewrite(source, |document| {
        let before = document.clone();
        if let Some(origin) = document
            .at(&["options", "origin", "folder"])
            .and_then(Value::as_str)
        {
            let origin = relative(origin).unwrap_or(origin.into());
            document.set(&["options", "origin", "folder"], Some(origin));
        } else if let Some(Value::Table(options)) = document.0.get_mut("options") {
            for (_, value) in options.iter_mut() {
                let words = match value {
                    Value::Array(words) => &mut words[..],
                    word => std::slice::from_mut(word),
                };
                for word in words {
                    if let Some(path) = word.as_str().filter(is_near).and_then(relative) {
                        *word = path;
                    }
                }
            }
        }
        is_changed = *document != before;
    });
    if is_changed {
        text
    } else {
        source.text.clone()
    }
}
