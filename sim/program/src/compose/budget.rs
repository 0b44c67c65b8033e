//! Bounds the work of reading a project. Anchors, variables, `extends` and replicas each multiply a small file.

use std::cell::Cell;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor,
};
use serde_norway::Value;

/// All that reading a project may copy. The largest compose files of well-known projects need less than a hundredth.
const MOST_BYTES: usize = 64 << 20;
/// What a value of YAML takes beside its text.
const VALUE_BYTES: usize = size_of::<Value>();
/// The deepest nesting of lists and mappings, and of variables.
pub(super) const DEEPEST: usize = 64;
/// The time of the YAML parser grows with the square of the depth of brackets, and it reads all of its input before it tells anything.
/// So it gets the text in growing parts, each with so many more brackets, and a text may have only so many such parts.
const BRACKETS_OF_A_PART: usize = 500;
const MOST_PARTS: usize = 40;

pub(super) const EXHAUSTED: &str = "with its anchors, variables, `extends` and replicas written out, this project has more than 64 MiB";
const TOO_DEEP: &str = "its lists and mappings are nested more than 64 deep";
const TOO_MANY_BRACKETS: &str = "it has more than 20,000 opening brackets";

#[derive(Default)]
pub(super) struct Budget(AtomicUsize);

impl Budget {
    /// Counts so many bytes. The error says that they are too many.
    pub(super) fn spend(&self, bytes: usize) -> Result<(), &'static str> {
        let before = self.0.fetch_add(bytes.min(MOST_BYTES), Ordering::Relaxed);
        (before.saturating_add(bytes) <= MOST_BYTES).ok_or(EXHAUSTED)
    }

    /// Counts a text of YAML with its aliases written out, without making its values. An error of its syntax is left to the parser.
    pub(super) fn spend_on_yaml(&self, text: &str) -> Result<(), &'static str> {
        let brackets = text.match_indices(['[', '{']).map(|(offset, _)| offset);
        let ends = Vec::from_iter(brackets.step_by(BRACKETS_OF_A_PART).skip(1));
        (ends.len() < MOST_PARTS).ok_or(TOO_MANY_BRACKETS)?;
        for end in ends {
            Budget::default().walk(&text[..end])?;
        }
        self.spend(text.len())?;
        self.walk(text)
    }

    fn walk(&self, text: &str) -> Result<(), &'static str> {
        let refusal = Cell::new(None);
        let walker = Walker {
            budget: self,
            refusal: &refusal,
            depth: 0,
        };
        let _ = walker.deserialize(serde_norway::Deserializer::from_str(text));
        refusal.get().map_or(Ok(()), Err)
    }
}

/// About how much memory a value takes.
pub(super) fn size_of_value(value: &Value) -> usize {
    let of_entry = |(key, value)| size_of_value(key) + size_of_value(value);
    VALUE_BYTES
        + match value {
            Value::String(text) => text.len(),
            Value::Sequence(items) => items.iter().map(size_of_value).sum(),
            Value::Mapping(entries) => entries.iter().map(of_entry).sum(),
            Value::Tagged(tagged) => size_of_value(&tagged.value),
            _ => 0,
        }
}

/// Visits each value of a document, also through aliases.
#[derive(Clone, Copy)]
struct Walker<'a> {
    budget: &'a Budget,
    refusal: &'a Cell<Option<&'static str>>,
    depth: usize,
}

impl Walker<'_> {
    fn check<E: Error>(self, result: Result<(), &'static str>) -> Result<(), E> {
        self.refusal.set(result.err());
        result.map_err(E::custom)
    }
}

impl<'de> DeserializeSeed<'de> for Walker<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        self.check::<D::Error>((self.depth <= DEEPEST).ok_or(TOO_DEEP))?;
        self.check::<D::Error>(self.budget.spend(VALUE_BYTES))?;
        let depth = self.depth + 1;
        deserializer.deserialize_any(Walker { depth, ..self })
    }
}

macro_rules! scalars {
    ($($name:ident($($kind:ty)?))*) => {$(
        fn $name<E: Error>(self $(, _: $kind)?) -> Result<(), E> {
            Ok(())
        }
    )*};
}

impl<'de> Visitor<'de> for Walker<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars! {
        visit_bool(bool) visit_i64(i64) visit_u64(u64) visit_i128(i128) visit_u128(u128) visit_f64(f64) visit_unit() visit_none()
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.check(self.budget.spend(text.len()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        while entries.next_entry_seed(self, self)?.is_some() {}
        Ok(())
    }

    /// A value with a tag.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        tagged.variant_seed(self)?.1.newtype_variant_seed(self)
    }
}
