//! YAML as Compose reads it, as a tree in which each key knows its file and its place.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use netsplit::sorted::SharedSort;
use netsplit_testbed::Source;
use netsplit_testbed::scenario::ScenarioError;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor,
};
use serde_norway::Value;

use super::budget::{Budget, DEEPEST, too_large};
use super::scalars;

/// The time of the YAML parser grows with the square of the depth of brackets, and it reads all of its input before it tells anything.
/// So it gets the text in growing parts, each with so many more brackets, and a text may have only so many such parts.
const BRACKETS_OF_A_PART: usize = 500;
const MOST_PARTS: usize = 40;

const TOO_DEEP: &str = "its lists and mappings are nested more than 64 deep";
const TOO_MANY_BRACKETS: &str = "it has more than 20,000 opening brackets";

/// Some bytes of a file, which is known by its index among those of the project.
#[derive(Clone, Debug)]
pub(super) struct Place {
    pub(super) file: usize,
    pub(super) bytes: Range<usize>,
}

/// What a value does to the one of an earlier file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Tag {
    #[default]
    Merge,
    Override,
    Reset,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Scalar(Value),
    List(Vec<Node>),
    Map(BTreeMap<String, Node>),
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    /// That of its key, or in a list that of its beginning. An alias has the places of its anchor.
    pub(super) place: Option<Place>,
    pub(super) tag: Tag,
    pub(super) content: Content,
}

impl Default for Node {
    fn default() -> Node {
        Node::new(Content::Scalar(Value::Null))
    }
}

impl Node {
    pub(super) fn new(content: Content) -> Node {
        Node {
            place: None,
            tag: Tag::Merge,
            content,
        }
    }

    /// Other content at its place.
    pub(super) fn with(&self, content: Content) -> Node {
        Node {
            place: self.place.clone(),
            ..Node::new(content)
        }
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(self.content, Content::Scalar(Value::Null))
    }

    pub(super) fn text(&self) -> Option<String> {
        match &self.content {
            Content::Scalar(value) => scalars::text_of(value),
            _ => None,
        }
    }

    /// The value of a key, or the item with an index.
    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        match &self.content {
            Content::Map(entries) => entries.get(key),
            Content::List(items) => items.get(key.parse::<usize>().ok()?),
            Content::Scalar(_) => None,
        }
    }

    pub(super) fn entries(&mut self) -> Option<&mut BTreeMap<String, Node>> {
        match &mut self.content {
            Content::Map(entries) => Some(entries),
            _ => None,
        }
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        self.entries()?.get_mut(key)
    }

    pub(super) fn remove(&mut self, key: &str) -> Option<Node> {
        self.entries()?.remove(key)
    }

    /// The values of the mapping under a key.
    pub(super) fn below(&mut self, key: &str) -> impl Iterator<Item = &mut Node> + use<'_> {
        let entries = self.get_mut(key).and_then(Node::entries);
        entries.into_iter().flat_map(BTreeMap::values_mut)
    }

    /// The items of a list, or else the value by itself.
    pub(super) fn items(&self) -> &[Node] {
        match &self.content {
            Content::List(items) => items,
            Content::Scalar(Value::Null) => &[],
            _ => std::slice::from_ref(self),
        }
    }

    /// About how much memory it takes.
    pub(super) fn size(&self) -> usize {
        let of_entry = |(key, inner): (&String, &Node)| key.len() + inner.size();
        size_of::<Node>()
            + match &self.content {
                Content::Scalar(value) => value.as_str().map_or(0, str::len),
                Content::List(items) => items.iter().map(Node::size).sum(),
                Content::Map(entries) => entries.iter().map(of_entry).sum(),
            }
    }

    /// The same without places and tags. Keys have the order of their files.
    pub(super) fn to_value(&self) -> Value {
        match &self.content {
            Content::Scalar(value) => value.clone(),
            Content::List(items) => items.iter().map(Node::to_value).collect(),
            Content::Map(entries) => {
                let mut entries = Vec::from_iter(entries);
                entries.shared_sort_by_key(|(_, inner)| {
                    (inner.place.as_ref()).map(|place| (place.file, place.bytes.start))
                });
                let entry =
                    |(key, inner): (&String, &Node)| (key.as_str().into(), inner.to_value());
                Value::Mapping(entries.into_iter().map(entry).collect())
            }
        }
    }
}

/// The documents of the file with this index, with their aliases and `<<` written out.
pub(super) fn parse(
    source: &Source,
    file: usize,
    budget: &Budget,
) -> Result<Vec<Node>, ScenarioError> {
    let text = &*source.text;
    let brackets = text.match_indices(['[', '{']).map(|(offset, _)| offset);
    let ends = Vec::from_iter(brackets.step_by(BRACKETS_OF_A_PART).skip(1));
    (ends.len() < MOST_PARTS).ok_or_else(|| too_large(source, TOO_MANY_BRACKETS))?;
    let read = |text: &str, budget: &Budget| {
        let refusal = Cell::new(None);
        let builder = Builder {
            text,
            file,
            budget,
            refusal: &refusal,
            depth: 0,
        };
        let documents = serde_norway::Deserializer::from_str(text);
        let documents: Result<_, _> = documents.map(|one| builder.deserialize(one)).collect();
        match refusal.take() {
            Some(Refusal::TooLarge(why)) => Err(too_large(source, why)),
            Some(Refusal::Key(place, help)) => {
                let at = place.map(|place| place.bytes);
                Err(ScenarioError::new(source, at, "invalid YAML").help(help))
            }
            None => Ok(documents),
        }
    };
    for end in ends {
        // A part ends anywhere, so an error of its syntax says nothing.
        drop(read(&text[..end], &Budget::default())?);
    }
    (budget.spend(text.len())).map_err(|why| too_large(source, why))?;
    read(text, budget)?.map_err(|error: serde_norway::Error| {
        let at = error.location().map(|place| place.index()..place.index());
        ScenarioError::new(source, at, format!("invalid YAML: {error}"))
    })
}

enum Refusal {
    TooLarge(&'static str),
    Key(Option<Place>, &'static str),
}

/// Makes the node of each value, also through aliases. The parser tells no places, but it lends the text of most scalars.
#[derive(Clone, Copy)]
struct Builder<'a> {
    text: &'a str,
    file: usize,
    budget: &'a Budget,
    refusal: &'a Cell<Option<Refusal>>,
    depth: usize,
}

impl Builder<'_> {
    fn refuse<E: Error>(self, refusal: Refusal) -> E {
        self.refusal.set(Some(refusal));
        E::custom("refused")
    }

    fn spend<E: Error>(self, bytes: usize) -> Result<(), E> {
        (self.budget.spend(bytes)).map_err(|why| self.refuse(Refusal::TooLarge(why)))
    }

    fn place(self, lent: &str) -> Option<Place> {
        let start = lent
            .as_ptr()
            .addr()
            .checked_sub(self.text.as_ptr().addr())?;
        let (file, bytes) = (self.file, start..start + lent.len());
        (self.text.get(bytes.clone())).map(|_| Place { file, bytes })
    }

    /// Adds what `<<` names. The mapping's own keys count first, and then those of the earlier item.
    fn add_merged<E: Error>(self, entries: &mut BTreeMap<String, Node>) -> Result<(), E> {
        let Some(merged) = entries.remove("<<") else {
            return Ok(());
        };
        for item in merged.items() {
            let Content::Map(others) = &item.content else {
                let help = "give `<<` a mapping, or a list of mappings";
                return Err(self.refuse(Refusal::Key(merged.place.clone(), help)));
            };
            for (key, inner) in others {
                entries.entry(key.clone()).or_insert_with(|| inner.clone());
            }
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Builder<'_> {
    type Value = Node;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Node, D::Error> {
        (self.depth <= DEEPEST)
            .ok_or_else(|| self.refuse::<D::Error>(Refusal::TooLarge(TOO_DEEP)))?;
        self.spend::<D::Error>(size_of::<Node>())?;
        let depth = self.depth + 1;
        deserializer.deserialize_any(Builder { depth, ..self })
    }
}

macro_rules! scalars {
    ($($name:ident($kind:ty as $stored:ty))*) => {$(
        fn $name<E: Error>(self, value: $kind) -> Result<Node, E> {
            Ok(Node::new(Content::Scalar((value as $stored).into())))
        }
    )*};
}

impl<'de> Visitor<'de> for Builder<'_> {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars! {
        visit_bool(bool as bool) visit_i64(i64 as i64) visit_u64(u64 as u64) visit_f64(f64 as f64)
        visit_i128(i128 as f64) visit_u128(u128 as f64)
    }

    fn visit_unit<E: Error>(self) -> Result<Node, E> {
        Ok(Node::default())
    }

    fn visit_none<E: Error>(self) -> Result<Node, E> {
        Ok(Node::default())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Node, E> {
        self.spend::<E>(text.len())?;
        let place = self.place(text);
        let is_plain = place.as_ref().is_some_and(|place| {
            let before = &self.text[..place.bytes.start];
            !before.ends_with(['"', '\'']) && !before.trim_end().ends_with("!!str")
        });
        let value = is_plain.then(|| scalars::of_plain(text)).flatten();
        Ok(Node {
            place,
            ..Node::new(Content::Scalar(value.unwrap_or_else(|| text.into())))
        })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(self)? {
            items.push(item);
        }
        Ok(Node::new(Content::List(items)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let (mut entries, mut first) = (BTreeMap::new(), None);
        while let Some((key, inner)) = access.next_entry_seed(self, self)? {
            let (name, place) = (key.text(), key.place);
            let refuse = |help| self.refuse::<A::Error>(Refusal::Key(place.clone(), help));
            let name = name.ok_or_else(|| refuse("write a string as each key"))?;
            if entries.contains_key(&name) {
                return Err(refuse("this key occurs twice in its mapping: keep one"));
            }
            first = first.or_else(|| place.clone());
            entries.insert(name, Node { place, ..inner });
        }
        self.add_merged::<A::Error>(&mut entries)?;
        Ok(Node {
            place: first,
            ..Node::new(Content::Map(entries))
        })
    }

    /// A value with a tag. Compose passes over the tags that it does not know.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Node, A::Error> {
        let (name, access) = tagged.variant::<String>()?;
        let tag = match name.trim_start_matches('!') {
            "override" => Tag::Override,
            "reset" => Tag::Reset,
            _ => Tag::Merge,
        };
        let node = access.newtype_variant_seed(self)?;
        Ok(Node { tag, ..node })
    }
}
