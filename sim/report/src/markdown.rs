//! Text of users in Markdown. It stays text: it ends no cell, line or block, and becomes no link or HTML.

use super::terminal::printable;

/// Text for a line, a heading or a cell of a table. Line breaks become spaces.
pub fn text(text: &str) -> String {
    let line = one_line(text);
    let line = line.trim_start();
    let mut escaped = String::with_capacity(line.len());
    for (at, c) in line.char_indices() {
        let (before, after) = (&line[..at], &line[at + c.len_utf8()..]);
        let is_markup = match c {
            '\\' | '`' | '*' | '[' | ']' | '|' | '~' | '$' | '#' | '@' => true,
            '_' => {
                !(before.ends_with(char::is_alphanumeric)
                    && after.starts_with(char::is_alphanumeric))
            }
            // Lists and rules.
            '-' | '+' | '=' => at == 0,
            '.' | ')' if at > 0 && before.bytes().all(|it| it.is_ascii_digit()) => {
                after.is_empty() || after.starts_with(' ')
            }
            // Addresses that become links by themselves.
            '.' => before
                .get(at.saturating_sub(3)..)
                .is_some_and(|it| it.eq_ignore_ascii_case("www")),
            ':' => after.starts_with("//"),
            _ => false,
        };
        escaped.extend(is_markup.then_some('\\'));
        escaped.push(c);
    }
    html_escape::encode_text(&escaped).into_owned()
}

/// The same as [`text`] for a comment, whose words in backticks stay code.
pub fn prose(comment: &str) -> String {
    let line = one_line(comment);
    let parts: Vec<&str> = line.split('`').collect();
    let is_plain = |code: &&str| !code.is_empty() && !code.contains(['|', '<', '[', '\\']);
    if parts.len().is_multiple_of(2)
        || line.contains("``")
        || !parts.iter().skip(1).step_by(2).all(is_plain)
    {
        return text(&line);
    }
    let part = |(place, part): (usize, &&str)| match place % 2 {
        1 => format!("`{part}`"),
        _ if place > 0 && part.starts_with(' ') => format!(" {}", text(part)),
        _ => text(part),
    };
    parts.iter().enumerate().map(part).collect()
}

/// A name as code, or as [`text`] if code could not hold it in a table.
pub fn code(name: &str) -> String {
    match name.is_empty() || name.contains(['`', '|', '<', '[', '\\']) {
        true => text(name),
        false => format!("`{}`", one_line(name)),
    }
}

/// A block of code, with a fence that the text cannot close.
pub fn block(language: &str, text: &str) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(3.max(longest + 1));
    let text = printable(text.trim_end_matches('\n'));
    format!("{fence}{language}\n{text}\n{fence}\n")
}

/// Lines of an indented block of code.
pub fn indented(text: &str) -> String {
    let line = |line| format!("    {line}\n");
    printable(text).lines().map(line).collect()
}

fn one_line(text: &str) -> String {
    printable(text)
        .replace("\r\n", " ")
        .replace(['\n', '\t'], " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_stays_text() {
        for (given, escaped) in [
            ("raft/slow_disk 1.5s", "raft/slow_disk 1.5s"),
            ("a|b\\|c\n# d", r"a\|b\\\|c \# d"),
            ("<b>[x](y)", r"&lt;b&gt;\[x\](y)"),
            ("_a_ http://b www.c", r"\_a\_ http\://b www\.c"),
            ("1. a\rb\u{1b}", r"1\. a\\rb\\u{1b}"),
        ] {
            assert_eq!(text(given), escaped);
        }
    }

    #[test]
    fn code_cannot_be_left() {
        assert_eq!(prose("`n1` is <b>\n`x`."), "`n1` is &lt;b&gt; `x`.");
        assert_eq!(prose("`a|b`"), r"\`a\|b\`");
        assert_eq!(code("a`b"), r"a\`b");
        assert_eq!(block("sh", "a\n```\n"), "````sh\na\n```\n````\n");
        assert_eq!(indented("a\nb\rc"), "    a\n    b\\rc\n");
    }
}
