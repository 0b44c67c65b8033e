//! Structure of the text that `#[derive(Debug)]` writes: the one view of its fields that every process has.

/// A value in such a text.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DebugText<'a>(pub(crate) &'a str);

impl<'a> DebugText<'a> {
    /// The name of a struct or a variant, and its fields. Those of a tuple have an empty name. Any other value has none.
    pub(crate) fn fields(self) -> Option<(&'a str, Vec<(&'a str, DebugText<'a>)>)> {
        let open = self.0.find(['{', '(', '[', '"'])?;
        let (name, inner) = (self.0[..open].trim(), &self.0[open + 1..]);
        let field = |part: &'a str| {
            let (name, value) = part.split_once(": ")?;
            Some((name, DebugText(value)))
        };
        let fields = match &self.0[open..=open] {
            "{" if !name.is_empty() => parts(inner.strip_suffix('}')?).filter_map(field).collect(),
            "(" => {
                let parts = parts(inner.strip_suffix(')')?);
                parts.map(|part| ("", DebugText(part))).collect()
            }
            _ => return None,
        };
        Some((name, fields))
    }

    /// Whether it is a list, a map or a set.
    pub(crate) fn is_collection(self) -> bool {
        self.0.starts_with(['[', '{'])
    }

    /// The text, cut to a length that fits into a message.
    pub(crate) fn short(self) -> String {
        const LONGEST: usize = 80;
        match self.0.char_indices().nth(LONGEST) {
            Some((end, _)) => format!("{}...", &self.0[..end]),
            None => self.0.to_owned(),
        }
    }
}

/// The parts between the commas that stand in no bracket and no quotes.
fn parts(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let (part, rest) = text.split_at(end_of_part(text.as_bytes()));
        text = rest.get(1..).unwrap_or_default();
        Some(part.trim()).filter(|part| !part.is_empty())
    })
}

fn end_of_part(text: &[u8]) -> usize {
    let (mut depth, mut is_quoted, mut at) = (0_usize, false, 0);
    while let Some(byte) = text.get(at) {
        match byte {
            b'\\' => at += 1,
            b'\'' if !is_quoted && text.get(at + 2) == Some(&b'\'') => at += 2,
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => depth = depth.saturating_sub(1),
            b',' if depth == 0 => return at,
            _ => {}
        }
        at += 1;
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::DebugText;

    #[test]
    fn fields_of_a_struct_keep_brackets_and_quotes_whole() {
        let text =
            r#"Server { name: "a, \"b}", mark: '{', log: [(1, 2), (3, 4)], vote: Some(n1) }"#;
        let (name, fields) = DebugText(text).fields().unwrap();
        let fields = Vec::from_iter(fields.iter().map(|(name, value)| (*name, value.0)));
        assert_eq!(name, "Server");
        assert_eq!(
            fields,
            [
                ("name", r#""a, \"b}""#),
                ("mark", "'{'"),
                ("log", "[(1, 2), (3, 4)]"),
                ("vote", "Some(n1)")
            ]
        );
    }

    #[test]
    fn plain_values_and_collections_have_no_fields() {
        for text in ["7", "None", "[A { b: 1 }]", "{1: 2}", "\"a(b)\"", "", "é("] {
            assert_eq!(DebugText(text).fields(), None, "{text}");
        }
    }
}
