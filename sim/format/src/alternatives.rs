//! Values that can be written in several ways: a range or a distribution, a number or a table, a name or a list.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use netsplit::{Span, SpanRange};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, Deserializer, MapAccess, SeqAccess, Visitor};
use toml::Spanned;

use super::fault_file::{FilesFile, PointFile};
use super::values::{Event, Group, Length, Lengths, Probability, forms};

/// Deserialises a type that can be written in several ways: a visitor, with the text of what it expects.
macro_rules! either {
    ($type:ident, $expected:literal; $($visit:item)+) => {
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<$type, D::Error> {
                struct Either;
                impl<'de> Visitor<'de> for Either {
                    type Value = $type;
                    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                        f.write_str($expected)
                    }
                    $($visit)+
                }
                deserializer.deserialize_any(Either)
            }
        }
    };
}

/// Latency: a range, or a distribution.
pub enum LatencyFile {
    /// A range with uniform distribution.
    Uniform(SpanRange),
    /// Another distribution.
    Distribution(DistributionFile),
}

/// Latency distributions.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[schemars(rename = "Distribution")]
pub enum DistributionFile {
    /// At least `min`, and `mean` more on average, seldom much more.
    Exponential(ExponentialFile),
    /// Mostly `normal`, and `slow` with the probability `slow_probability`.
    Bimodal(BimodalFile),
    /// A long-distance link: `base`, and up to `jitter` more.
    Wan(WanFile),
}

/// An exponential distribution.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table such as { mean = \"5ms\" }")]
#[schemars(rename = "Exponential")]
pub struct ExponentialFile {
    /// Minimum. Default 0s.
    #[schemars(with = "Option<Length>")]
    pub min: Option<Span>,
    /// Average of what is added; the tail ends at 16 times this.
    #[schemars(with = "Length")]
    pub mean: Spanned<Span>,
}

/// Two ranges.
#[derive(Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "a table such as { normal = \"1ms\", slow = \"50ms\", slow_probability = 0.01 }"
)]
#[schemars(rename = "Bimodal")]
pub struct BimodalFile {
    /// Latency of most messages.
    #[schemars(with = "Lengths")]
    pub normal: SpanRange,
    /// Latency of the slow ones.
    #[schemars(with = "Lengths")]
    pub slow: SpanRange,
    /// Probability that a message is slow.
    #[schemars(with = "Probability")]
    pub slow_probability: Spanned<f64>,
}

/// A long-distance link.
#[derive(Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "a table such as { base = \"40ms\", jitter = \"4ms\" }"
)]
#[schemars(rename = "Wan")]
pub struct WanFile {
    /// Minimum.
    #[schemars(with = "Length")]
    pub base: Span,
    /// Largest addition. Default 0s.
    #[schemars(with = "Option<Length>")]
    pub jitter: Option<Span>,
}

either! {
    LatencyFile, "a range such as \"1ms..5ms\", or a distribution such as { exponential = { mean = \"5ms\" } }";
    fn visit_str<E: de::Error>(self, range: &str) -> Result<LatencyFile, E> {
        range.parse().map(LatencyFile::Uniform).map_err(E::custom)
    }
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<LatencyFile, A::Error> {
        if map.size_hint() == Some(0) {
            return Err(de::Error::invalid_length(0, &self));
        }
        let distribution = DistributionFile::deserialize(MapAccessDeserializer::new(&mut map))?;
        match map.next_key::<String>()? {
            None => Ok(LatencyFile::Distribution(distribution)),
            Some(more) => Err(de::Error::custom(format!(
                "a latency has one distribution: leave `{more}` out, or if it is a parameter, write it within the inner braces"
            ))),
        }
    }
}

/// Number of servers, or of each class.
pub enum NodesFile {
    /// Servers of the only class.
    Number(u32),
    /// Servers by the name of their class.
    ByClass(BTreeMap<Spanned<String>, Spanned<u32>>),
}

either! {
    NodesFile, "a number of nodes, or a table with a number of each kind";
    fn visit_i64<E: de::Error>(self, number: i64) -> Result<NodesFile, E> {
        u32::try_from(number)
            .map(NodesFile::Number)
            .map_err(|_| E::custom(format!("{number} is not a number of nodes: write one such as 3")))
    }
    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<NodesFile, A::Error> {
        BTreeMap::deserialize(MapAccessDeserializer::new(table)).map(NodesFile::ByClass)
    }
}

/// Largest number of zones.
pub const MOST_ZONES: u32 = 26;

/// Number of zones, or the members of each.
pub enum ZonesFile {
    /// Number of zones.
    Count(u32),
    /// Members by the name of their zone.
    Named(BTreeMap<String, Spanned<Names>>),
}

either! {
    ZonesFile, "a number of zones, or a table such as { east = [\"n1\"], west = [\"n2\"] }";
    fn visit_i64<E: de::Error>(self, count: i64) -> Result<ZonesFile, E> {
        u32::try_from(count)
            .map(ZonesFile::Count)
            .map_err(|_| E::custom(format!("{count} zones")))
    }
    fn visit_map<A: MapAccess<'de>>(self, zones: A) -> Result<ZonesFile, A::Error> {
        BTreeMap::deserialize(MapAccessDeserializer::new(zones)).map(ZonesFile::Named)
    }
}

/// Shape of a partition, or its groups.
pub enum Apart {
    /// Name of a shape.
    Shape(String),
    /// Members of each group.
    Groups(Vec<Spanned<Names>>),
}

either! {
    Apart, "a list of groups, or a shape such as \"halves\"";
    fn visit_str<E: de::Error>(self, name: &str) -> Result<Apart, E> {
        Ok(Apart::Shape(name.to_owned()))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, groups: A) -> Result<Apart, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(groups)).map(Apart::Groups)
    }
}

/// A name or a list of names.
pub struct Names(pub Vec<String>);

either! {
    Names, "a name in quotes, or a list of names";
    fn visit_str<E: de::Error>(self, name: &str) -> Result<Names, E> {
        Ok(Names(vec![name.to_owned()]))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, names: A) -> Result<Names, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(names)).map(Names)
    }
}

/// What a fault or a step waits for.
pub enum After {
    /// The name of an event.
    Event(String),
    /// A point.
    Point(Box<PointFile>),
}

either! {
    After, "an event in quotes, or a point such as { sends = \"XACK\" }";
    fn visit_str<E: de::Error>(self, name: &str) -> Result<After, E> {
        Ok(After::Event(name.to_owned()))
    }
    fn visit_map<A: MapAccess<'de>>(self, point: A) -> Result<After, A::Error> {
        Box::deserialize(MapAccessDeserializer::new(point)).map(After::Point)
    }
}

/// Whole disks, or some of their files.
pub enum Disks {
    /// The disks of these nodes.
    Whole(Vec<String>),
    /// Some files.
    Files(FilesFile),
}

either! {
    Disks, "a name in quotes, a list of names, or a table such as { on = \"any\", files = \"data/*.log\" }";
    fn visit_str<E: de::Error>(self, name: &str) -> Result<Disks, E> {
        Ok(Disks::Whole(vec![name.to_owned()]))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, names: A) -> Result<Disks, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(names)).map(Disks::Whole)
    }
    fn visit_map<A: MapAccess<'de>>(self, files: A) -> Result<Disks, A::Error> {
        FilesFile::deserialize(MapAccessDeserializer::new(files)).map(Disks::Files)
    }
}

forms! {
    AfterForm "After" |generator| {
        json_schema!({ "anyOf": [generator.subschema_for::<Event>(), generator.subschema_for::<PointFile>()] })
    };
    DisksForm "Disks" |generator| {
        json_schema!({ "anyOf": [generator.subschema_for::<Group>(), generator.subschema_for::<FilesFile>()] })
    };
    Latency "Latency" |generator| {
        let range = generator.subschema_for::<Lengths>();
        let distribution = generator.subschema_for::<DistributionFile>();
        json_schema!({
            "title": "LATENCY",
            "description": "a length of time, a range with uniform distribution, or another distribution: `\"1ms..5ms\"`, `{ exponential = { mean = \"5ms\" } }`",
            "anyOf": [range, distribution],
        })
    };
    ZonesForm "Zones" |generator| {
        let named = generator.subschema_for::<BTreeMap<String, Group>>();
        json_schema!({ "anyOf": [{ "type": "integer", "minimum": 1, "maximum": MOST_ZONES }, named] })
    };
}
