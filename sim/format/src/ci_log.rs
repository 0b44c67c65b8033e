//! Text in the log of a CI. Its runner obeys commands in the output of a program, and the text of a user or a guest must be none.
//!
//! GitHub Actions reads `::NAME::` behind the blank space at the start of a line, and `##[NAME]` anywhere. Azure Pipelines reads
//! `##vso[NAME]`, and TeamCity `##teamcity[NAME]`.

use std::borrow::Cow;

/// The text with one character of each command spelled out: `:\u003aerror::`, `##\u005berror]`. In a string of JSON, EDN or TOML
/// that is the same text.
pub fn inert(text: &str) -> Cow<'_, str> {
    inert_with(text, |c| format!("\\u{:04x}", u32::from(c)))
}

/// The same as [`inert`] for a format that spells a character in another way.
pub fn inert_with(text: &str, spell: fn(char) -> String) -> Cow<'_, str> {
    if !text.contains("::") && !text.contains("##") {
        return text.into();
    }
    let (mut shown, mut done) = (String::new(), 0);
    for (at, c) in text.char_indices() {
        let (before, after) = (&text[..at], &text[at + c.len_utf8()..]);
        let opens_command = match c {
            ':' => before.strip_suffix(':').is_some_and(ends_in_margin) && !is_address(after),
            '[' => (before.trim_end_matches(char::is_alphabetic)).ends_with("##"),
            _ => false,
        };
        if opens_command {
            shown += &text[done..at];
            shown += &spell(c);
            done = at + 1;
        }
    }
    match done {
        0 => text.into(),
        _ => (shown + &text[done..]).into(),
    }
}

/// Whether the last line of a text is blank. A runner also ends a line at a carriage return.
fn ends_in_margin(text: &str) -> bool {
    let last = text.trim_end();
    last.is_empty() || text[last.len()..].contains(['\n', '\r'])
}

/// Whether what follows `::` makes it an address of IPv6, such as `::1`. The name of no command begins so.
fn is_address(rest: &str) -> bool {
    rest.starts_with(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::inert;

    #[test]
    fn commands_are_spelled_out() {
        for (command, shown) in [
            ("::error::a", r":\u003aerror::a"),
            ("a\n \t\u{a0}::group::", "a\n \t\u{a0}:\\u003agroup::"),
            ("a\r::add-mask::b", "a\r:\\u003aadd-mask::b"),
            (
                "é ###[error]a ##vso[b]",
                r"é ###\u005berror]a ##vso\u005bb]",
            ),
        ] {
            assert_eq!(inert(command), shown);
            assert_eq!(inert(shown), shown);
        }
    }

    #[test]
    fn other_text_stays() {
        for text in ["std::fs::write", "n1 ::error::", "::1 localhost", "## [a]"] {
            assert_eq!(inert(text), text);
        }
    }
}
