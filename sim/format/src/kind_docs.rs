//! Descriptions of a mode's messages, events and invariants, from the doc comments in their sources.

use super::doc_comments::{Member, ends_word, members, snake_case, word};
use super::schema_docs::first_sentence;

/// Each name with its meaning, as `name: meaning`. Without any description, the names alone.
///
/// The meaning is the doc comment of a variant, or a row of a table in the docs of a module.
pub fn describe(names: &[&str], sources: &[&str]) -> Vec<String> {
    let source = sources.join("\n");
    let members = members(&source);
    let about = |name: &&str| match variant_of(name, &source, &members) {
        Some(variant) => Some(first_sentence(&without_links(&variant.about)).to_owned()),
        None => {
            let (_, row) = source.split_once(&format!("//! | `{name}` | "))?;
            Some(row.lines().next()?.strip_suffix(" |")?.to_owned())
        }
    };
    let meanings = Vec::from_iter(names.iter().map(about));
    let has_any = meanings.iter().any(Option::is_some);
    let lines = names
        .iter()
        .zip(meanings)
        .map(|(name, about)| match has_any {
            true => format!("{name}: {}", about.unwrap_or_default()),
            false => (*name).to_owned(),
        });
    lines.collect()
}

/// The variant of a kind, if it has a doc comment.
fn variant_of<'a>(kind: &str, source: &str, all: &'a [Member<'a>]) -> Option<&'a Member<'a>> {
    let is_described = |member: &&Member| member.field_type.is_none() && !member.about.is_empty();
    let mut variants = all.iter().filter(is_described);
    match in_macro(kind, source) {
        Some(named) => variants.rfind(|variant| (variant.owner, variant.name) == named),
        // Kinds that are written by hand. A part of a message can have a variant of the same name.
        None => variants
            .filter(|variant| snake_case(variant.name) == kind.replace(' ', "_"))
            .min_by_key(|variant| (!variant.owner.ends_with("Message"), variant.owner)),
    }
}

/// Type and name of the variant that a `kinds!` has for a kind. Of a message within another one, the inner variant.
fn in_macro<'a>(kind: &str, source: &'a str) -> Option<(&'a str, &'a str)> {
    let (before, arm) = source.split_once(&format!("  \"{kind}\" => "))?;
    let pattern = arm.lines().next()?.split(" | ").next()?;
    let (path, variant) = pattern.rsplit_once("::")?;
    let owner = match path.rsplit(ends_word).next()? {
        "Self" => word(before.rsplit_once("kinds! { ")?.1),
        owner => owner,
    };
    Some((owner, word(variant)))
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
        let described = describe(&["kept", "sent"], &[source]);
        assert_eq!(described, ["kept: nothing is lost", "sent: "]);
    }

    #[test]
    fn names_stand_alone_without_descriptions() {
        assert_eq!(describe(&["ask"], &[]), ["ask"]);
    }
}
