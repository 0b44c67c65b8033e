//! Lines of `[options]` in generated scenarios.

/// The lines of strings that can each hold several.
pub(super) fn lines_of(strings: &[&'static str]) -> impl Iterator<Item = &'static str> {
    strings.iter().flat_map(|string| string.lines())
}

/// The key that a line sets.
pub(super) fn option_key(line: &str) -> Option<&str> {
    line.split(['=', ' ']).next()
}

/// Adds a line, in place of those with the same key.
pub(super) fn set_option(lines: &mut Vec<&'static str>, line: &'static str) {
    lines.retain(|other| option_key(other) != option_key(line));
    lines.push(line);
}
