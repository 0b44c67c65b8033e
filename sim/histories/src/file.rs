//! From a decoded file to its text, or to an error that says what it is instead.

use netsplit_format::source::{ScenarioError, Source};

use crate::InputLimit;

/// The first bytes of files that hold no text, with their name.
const OTHER_FORMATS: [(&[u8], &str); 5] = [
    (b"PK\x03\x04", "a zip archive"),
    (b"\x28\xb5\x2f\xfd", "packed by zstd"),
    (b"\xfd7zXZ", "packed by xz"),
    (b"BZh", "packed by bzip2"),
    (
        b"JEPSEN",
        "a binary file of Jepsen, which also writes `history.edn`",
    ),
];

/// Returns the text of a history file. Its content shows how it is stored, not its name.
///
/// # Errors
/// If it is not text, a packed file is damaged, or it exceeds [`InputLimit::HISTORY`].
pub fn decode(path: &str, bytes: Vec<u8>) -> Result<Source, ScenarioError> {
    InputLimit::HISTORY.read(path, None, &mut std::io::Cursor::new(bytes))
}

/// The text that [`Text`](netsplit_format::text::Text) has yielded, with the line ends of any system.
pub(super) fn source_of(path: &str, bytes: Vec<u8>) -> Result<Source, ScenarioError> {
    let refuse = |message: String, help: &str| {
        let source = Source::new(path, String::new());
        Err(ScenarioError::new(&source, None, message).help(help))
    };
    let mut others = OTHER_FORMATS.iter();
    if let Some((_, what)) = others.find(|(begins, _)| bytes.starts_with(begins)) {
        return refuse(
            format!("this is {what}"),
            "it has to be text, or text packed by gzip",
        );
    }
    let text = match String::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) => {
            let valid = error.utf8_error().valid_up_to();
            let before = &error.as_bytes()[..valid];
            let line = 1 + before.iter().filter(|&&byte| byte == b'\n').count();
            let message = format!("line {line} is not in UTF-8: byte {}", valid + 1);
            return refuse(message, "save the file as UTF-8");
        }
    };
    if text.chars().take(2).any(|c| c == '\0') {
        return refuse(
            "this is not text: it has the character NUL at its start".into(),
            "save the file as UTF-8; UTF-16 needs its byte order mark",
        );
    }
    if text.trim_start().starts_with("```") {
        return refuse(
            "this is a code block of Markdown".into(),
            "delete the lines that begin with ```",
        );
    }
    // Line ends of the first Macintoshes, which some spreadsheets still write.
    match !text.contains('\n') && text.contains('\r') {
        true => Ok(Source::new(path, text.replace('\r', "\n"))),
        false => Ok(Source::new(path, text)),
    }
}
