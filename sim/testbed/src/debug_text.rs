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

    /// The text before its brackets, the parts within them, and the closing one; none for a plain value.
    fn split(self) -> Option<(&'a str, Vec<&'a str>, &'a str)> {
        let open = self.0.find(['{', '(', '[', '"'])?;
        let inner = self.0[open + 1..].strip_suffix(['}', ')', ']'])?;
        let close = &self.0[self.0.len() - 1..];
        (&self.0[open..=open] != "\"").then(|| (&self.0[..=open], parts(inner).collect(), close))
    }

    /// The text in lines: a value that fits into one stays there, and of the others each part begins its own.
    pub(crate) fn laid_out(self) -> String {
        const WIDTH: usize = 120;
        match self.split().filter(|_| self.0.len() > WIDTH) {
            None => self.0.to_owned(),
            Some((head, parts, close)) => {
                let part = |part| format!("\n{}", DebugText(part).laid_out()).replace('\n', "\n  ");
                format!(
                    "{head}{}\n{close}",
                    String::from_iter(parts.into_iter().map(part))
                )
            }
        }
    }

    /// A line for each innermost field in which a later text differs, and for each element that a collection has gained or lost.
    pub(crate) fn changes(self, new: DebugText<'a>) -> Vec<String> {
        let mut lines = Vec::new();
        self.add_changes(new, "", &mut lines);
        lines
    }

    fn add_changes(self, new: DebugText<'a>, path: &str, lines: &mut Vec<String>) {
        if self == new {
            return;
        }
        let name = if path.is_empty() { "state" } else { path };
        if let (Some(old), Some(new)) = (self.fields(), new.fields())
            && (old.0, old.1.len()) == (new.0, new.1.len())
            && !old.1.is_empty()
        {
            for (place, ((field, one), (_, other))) in old.1.iter().zip(&new.1).enumerate() {
                let path = match (*field, old.1.len()) {
                    ("", 1) => path.to_owned(),
                    ("", _) => format!("{path}.{place}"),
                    _ => format!("{path}.{field}"),
                };
                one.add_changes(*other, path.trim_start_matches('.'), lines);
            }
        } else if let (true, Some(old), Some(new)) =
            (self.is_collection(), self.split(), new.split())
        {
            add_changed_elements(&old.1, &new.1, name, lines);
        } else {
            lines.push(format!("{name}: {} -> {}", self.short(), new.short()));
        }
    }

    /// The text, cut to a length that fits into a message.
    pub(crate) fn short(self) -> String {
        const LONGEST: usize = 120;
        match self.0.char_indices().nth(LONGEST) {
            Some((end, _)) => format!("{}...", &self.0[..end]),
            None => self.0.to_owned(),
        }
    }
}

/// Compares two collections without what they begin and end with alike. Elements in the same place are compared field by field if they
/// have the same key in a map, or if a list has kept its length and has not merely moved on.
fn add_changed_elements<'a>(old: &[&'a str], new: &[&'a str], path: &str, lines: &mut Vec<String>) {
    /// Elements that are listed for each of gain and loss.
    const LISTED: usize = 4;
    let same = old.iter().zip(new).take_while(|(a, b)| a == b).count();
    let (old, new) = (&old[same..], &new[same..]);
    let same_end = old
        .iter()
        .rev()
        .zip(new.iter().rev())
        .take_while(|(a, b)| a == b)
        .count();
    let (old, new) = (&old[..old.len() - same_end], &new[..new.len() - same_end]);
    let entry = |text: &'a str| text.split_once(": ").filter(|(key, _)| !key.contains('{'));
    let has_moved = old.get(1).is_some_and(|second| new.first() == Some(second));
    let same_keys = old
        .iter()
        .zip(new)
        .all(|(a, b)| entry(a).map(|it| it.0) == entry(b).map(|it| it.0));
    if old.len() == new.len() && !has_moved && same_keys {
        for (place, (old, new)) in (same..).zip(old.iter().zip(new)) {
            let (key, old, new) = match entry(old).zip(entry(new)) {
                Some((old, new)) => (old.0.to_owned(), old.1, new.1),
                None => (place.to_string(), *old, *new),
            };
            DebugText(old).add_changes(DebugText(new), &format!("{path}[{key}]"), lines);
        }
        return;
    }
    for (verb, these, others) in [("loses", old, new), ("gains", new, old)] {
        let others = std::collections::BTreeSet::from_iter(others);
        let only = Vec::from_iter(these.iter().filter(|it| !others.contains(it)));
        let listed = only.iter().take(LISTED);
        lines.extend(listed.map(|it| format!("{path} {verb} {}", DebugText(it).short())));
        lines.extend(
            (only.len() > LISTED).then(|| format!("{path} {verb} {} more", only.len() - LISTED)),
        );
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
    fn changes_name_fields_and_elements() {
        let old =
            "S { term: Term(1), vote: None, log: [1, 2, 3], next: {n1: P { at: 1 }}, same: 7 }";
        let new =
            "S { term: Term(2), vote: Some(n1), log: [2, 3, 4], next: {n1: P { at: 5 }}, same: 7 }";
        assert_eq!(
            DebugText(old).changes(DebugText(new)),
            [
                "term: 1 -> 2",
                "vote: None -> Some(n1)",
                "log loses 1",
                "log gains 4",
                "next[n1].at: 1 -> 5"
            ]
        );
    }

    #[test]
    fn only_long_values_are_laid_out_in_lines() {
        let long = "é".repeat(70);
        let text = format!("S {{ short: [1, 2], long: [A(1), \"{long}\"] }}");
        let lines = format!("S {{\n  short: [1, 2]\n  long: [\n    A(1)\n    \"{long}\"\n  ]\n}}");
        assert_eq!(DebugText(&text).laid_out(), lines);
    }

    #[test]
    fn plain_values_and_collections_have_no_fields() {
        for text in ["7", "None", "[A { b: 1 }]", "{1: 2}", "\"a(b)\"", "", "é("] {
            assert_eq!(DebugText(text).fields(), None, "{text}");
        }
    }
}
