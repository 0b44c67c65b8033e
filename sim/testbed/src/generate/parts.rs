//! The line at the top of a generated scenario that names its shape and its motifs. A sweep counts them.

use super::load_shape::LoadShape;

const HEAD: &str = "Made of: ";

/// The line, behind a line break.
pub(super) fn line(shape: LoadShape, motifs: &[&str]) -> String {
    let motifs = String::from_iter(motifs.iter().map(|it| format!(", motif {it}")));
    format!("\n{HEAD}shape {}{motifs}.", shape.name())
}

/// The parts that the text of a generated scenario names, such as `shape readers` and `motif blackout`.
pub fn parts_of(text: &str) -> Vec<String> {
    let mut comments = text.lines().map_while(|it| it.strip_prefix("# "));
    let list = comments.find_map(|it| it.strip_prefix(HEAD)?.strip_suffix('.'));
    list.iter()
        .flat_map(|it| it.split(", "))
        .map(str::to_owned)
        .collect()
}
