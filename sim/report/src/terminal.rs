//! Text of users on a terminal or in a log. It stays text: it moves no cursor, sets no colour or title, and commands no CI.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, Write};

use netsplit_format::ci_log;

/// Whether a terminal obeys a character instead of showing it: controls, and marks that reorder a line.
fn is_command(c: char) -> bool {
    c.is_control() && !matches!(c, '\n' | '\t')
        || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// The text with each command to a terminal spelled out, such as `\u{1b}`. Line ends and tabs stay.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_command) {
        return text.into();
    }
    let mut shown = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        match is_command(c) && !text[at..].starts_with("\r\n") {
            true => shown.extend(c.escape_default()),
            false => shown.push(c),
        }
    }
    shown.into()
}

/// The text for standard output or standard error: [`printable`], and without a command to a CI.
pub fn for_log(text: &str) -> Cow<'_, str> {
    match printable(text) {
        Cow::Borrowed(text) => ci_log::inert(text),
        Cow::Owned(text) => ci_log::inert(&text).into_owned().into(),
    }
}

/// A writer that passes its text through a function such as [`for_log`]. No write may end within a character or a command.
pub struct Filtered<W>(pub W, pub fn(&str) -> Cow<'_, str>);

impl<W: Write> Write for Filtered<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        self.0.write_all(self.1(&text).as_bytes())?;
        Ok(bytes.len())
    }

    /// Formats first, since the pieces could join to a command.
    fn write_fmt(&mut self, pieces: fmt::Arguments<'_>) -> io::Result<()> {
        self.write_all(pieces.to_string().as_bytes())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::printable;

    #[test]
    fn commands_are_spelled_out_and_line_ends_stay() {
        assert_eq!(printable("5 µs\ta\r\nb\n"), "5 µs\ta\r\nb\n");
        assert_eq!(
            printable("\u{1b}[2J\r\u{9b}\u{202e}"),
            r"\u{1b}[2J\r\u{9b}\u{202e}"
        );
    }
}
