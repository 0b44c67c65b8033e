//! Texts by which the values of a register are compared.
//!
//! A key-value store is taken for a store of strings: it may return `"1"` for `1`, and `""` for an absent key. Strings lose their
//! quotes, so that they can be appended to each other.

use std::borrow::Cow;

use netsplit::SortedSet;
use netsplit_checkers::text_register::Values;
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Form, FormKind, Operation, Outcome, parse, with_canonical_escapes};

/// Notation of the values of one key.
pub(crate) struct Notation {
    /// Whether the key is one of a key-value store.
    is_store: bool,
    /// Strings that keep their quotes in a key-value store, since its reads tell them from another value with the same text.
    quoted: Values,
}

fn is_string(form: &Form<'_>) -> bool {
    matches!(form.kind, FormKind::Text(_))
}

impl Notation {
    /// The notation for the operations of a key. Without appends, `"1"` differs from `1` if both are written and `1` is read, and `""`
    /// differs from `nil` if it is written and `nil` is read.
    pub(crate) fn of<'a>(
        is_store: bool,
        operations: impl Iterator<Item = &'a Operation<'a>> + Clone,
    ) -> Notation {
        let plain = Notation {
            is_store,
            quoted: Values::default(),
        };
        if !is_store || operations.clone().any(|it| it.f == "append") {
            return plain;
        }
        let written = operations.clone().filter_map(|it| match it.f {
            _ if it.end == Outcome::Failed => None,
            "write" | "put" => Some(&it.input),
            "cas" => it.input.pair().map(|(_, new)| new),
            _ => None,
        });
        let (mut strings, mut quoted) = (Values::default(), Values::default());
        for form in written.clone().filter(|it| is_string(it)) {
            strings.number(&plain.text(form));
        }
        let equal_string = |form| (!is_string(form)).then(|| strings.known(&plain.text(form)))?;
        let ambiguous: SortedSet<u32> = written
            .filter_map(equal_string)
            .chain(strings.known(""))
            .collect();
        let reads = operations.filter(|it| matches!(it.f, "read" | "get"));
        let read = reads.filter_map(|it| equal_string(it.output()?));
        for string in read.filter(|it| ambiguous.contains(it)) {
            quoted.number(strings.text(string));
        }
        Notation { is_store, quoted }
    }

    /// The text by which a value is compared.
    pub(crate) fn text<'a>(&self, form: &Form<'a>) -> Cow<'a, str> {
        match (self.is_store, &form.kind) {
            (true, FormKind::Nil) => "".into(),
            (true, FormKind::Text(text)) => match with_canonical_escapes(text) {
                text if self.quoted.known(&text).is_some() => format!("\"{text}\"").into(),
                text => text,
            },
            (_, FormKind::Nil) => "nil".into(),
            (_, FormKind::Plain(text)) => (*text).into(),
            _ => form.to_string().into(),
        }
    }

    /// The texts that a value of `--initial` may have in the file. A shell drops the quotes of a string.
    pub(crate) fn of_initial(&self, given: &str) -> Result<[String; 2], ScenarioError> {
        let source = Source::new("--initial", given);
        let forms = parse(&source)?;
        let quoted = match self.is_store {
            true if self.quoted.known(given).is_none() => given.to_owned(),
            _ => format!("\"{given}\""),
        };
        Ok(match &forms[..] {
            [form] => [self.text(form).into_owned(), quoted],
            _ => [quoted.clone(), quoted],
        })
    }
}
