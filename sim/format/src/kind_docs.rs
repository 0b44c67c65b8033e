//! Descriptions of a mode's messages, events and invariants, from the doc comments in their sources.

use netsplit::SortedMap;

use super::option_docs::{snake_case, without_visibility};
use super::schema_docs::first_sentence;

/// Each name with its meaning, as `name: meaning`. Without any description, the names alone.
pub fn describe(names: &[&str], sources: &[&str]) -> Vec<String> {
    let all = variants(sources);
    let about = |name: &str| {
        let about = match variant_of(name, sources) {
            Some(variant) => all.get(&variant),
            // Kinds that are written by hand. A part of a message can have a variant of the same name.
            None => all
                .iter()
                .filter(|((_, variant), _)| snake_case(variant) == name.replace(' ', "_"))
                .min_by_key(|((of, _), _)| !of.ends_with("Message"))
                .map(|(_, about)| about),
        };
        about.map(String::as_str)
    };
    with_meanings(names, |name| {
        Some(first_sentence(&without_links(about(name)?)).to_owned())
    })
}

/// The same from a table in the docs of a module.
pub fn describe_by_table(names: &[&str], sources: &[&str]) -> Vec<String> {
    with_meanings(names, |name| {
        let row = format!("//! | `{name}` | ");
        let mut lines = sources.iter().flat_map(|source| source.lines());
        let about = lines.find_map(|line| line.strip_prefix(&row)?.strip_suffix(" |"));
        about.map(str::to_owned)
    })
}

fn with_meanings(names: &[&str], about: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let described: Vec<_> = names.iter().map(|name| (name, about(name))).collect();
    let has_any = described.iter().any(|(_, about)| about.is_some());
    let lines = described.into_iter().map(|(name, about)| match about {
        Some(about) => format!("{name}: {about}"),
        None if has_any => format!("{name}: "),
        None => (*name).to_owned(),
    });
    lines.collect()
}

/// Type and name of a variant.
type Variant = (String, String);

/// The variant that has this name in a `kinds!`. Of a message within another one, the inner variant.
fn variant_of(name: &str, sources: &[&str]) -> Option<Variant> {
    let arm = format!("\"{name}\" => ");
    let mut kinds_of = "";
    for line in sources.iter().flat_map(|source| source.lines()) {
        if let Some((_, kinds)) = line.split_once("kinds! { ") {
            kinds_of = kinds.split_whitespace().next().unwrap_or_default();
        }
        let Some(pattern) = line.trim_start().strip_prefix(&arm) else {
            continue;
        };
        let pattern = pattern.split(" | ").next()?;
        let (before, variant) = pattern.rsplit_once("::")?;
        let named = word_at_end(before);
        let of = if named == "Self" { kinds_of } else { named };
        return Some((of.to_owned(), word(variant).to_owned()));
    }
    None
}

/// Descriptions of the variants of all types.
fn variants(sources: &[&str]) -> SortedMap<Variant, String> {
    let mut all = SortedMap::new();
    let (mut current, mut about) = ("", Vec::new());
    for line in sources.iter().flat_map(|source| source.lines()) {
        let line = line.trim();
        if let Some(text) = line.strip_prefix("///") {
            about.push(text.trim());
            continue;
        }
        if let Some(name) = without_visibility(line).strip_prefix("enum ") {
            current = word(name);
        }
        let name = word(line);
        if !about.is_empty() && name.starts_with(char::is_uppercase) {
            let paragraph = about.split(|line| line.is_empty()).next();
            let about = paragraph.unwrap_or_default().join(" ");
            all.insert((current.to_owned(), name.to_owned()), about);
        }
        if !line.starts_with('#') {
            about.clear();
        }
    }
    all
}

/// Text with the names of kinds in place of links to their variants: `request_vote` for [`Message::RequestVote`].
fn without_links(about: &str) -> String {
    let mut parts = about.split("[`");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (link, rest) = part.split_once("`]").unwrap_or((part, ""));
        let variant = link.rsplit("::").next().unwrap_or(link);
        text += &format!("`{}`{rest}", snake_case(variant));
    }
    text
}

/// The word at the start of a text.
fn word(text: &str) -> &str {
    let end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
    &text[..end.unwrap_or(text.len())]
}

/// The word at the end of a text.
fn word_at_end(text: &str) -> &str {
    let start = text.rfind(|letter: char| !letter.is_alphanumeric() && letter != '_');
    &text[start.map_or(0, |start| start + 1)..]
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = r#"
/// Message.
pub enum Message {
    /// Client to server: asks. More of it.
    Ask(u64),
    /// A message of
    /// a member.
    #[serde(skip)]
    Inner(Inner),
}

pub(crate) enum Inner {
    /// Leaves, after [`Message::ByHand`].
    Quit { why: u8 },
    /// Not in the macro.
    ByHand,
}

netsplit::kinds! { Message {
    "ask" => Self::Ask(_),
    "quit" => Self::Inner(Inner::Quit { .. }) | Self::Ask(0),
} }
"#;

    #[test]
    fn names_have_the_descriptions_of_their_variants() {
        let described = describe(&["ask", "quit", "by hand"], &[SOURCE]);
        let expected = [
            "ask: Client to server: asks",
            "quit: Leaves, after `by_hand`",
            "by hand: Not in the macro",
        ];
        assert_eq!(described, expected);
    }

    #[test]
    fn table_describes_its_names() {
        let source = "//! | invariant | expected |\n//! | `kept` | nothing is lost |\n";
        let described = describe_by_table(&["kept", "sent"], &[source]);
        assert_eq!(described, ["kept: nothing is lost", "sent: "]);
    }

    #[test]
    fn names_stand_alone_without_descriptions() {
        assert_eq!(describe(&["ask"], &[]), ["ask"]);
    }
}
