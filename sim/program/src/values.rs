//! Values of options that can be written in several ways.

use serde::{Deserialize, Serialize};

/// A list of words, which may be written as one string.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(untagged, expecting = "write a string, or a list of strings")]
pub(crate) enum Words {
    List(Vec<String>),
    Text(String),
}

impl Default for Words {
    fn default() -> Words {
        Words::List(Vec::new())
    }
}

impl Words {
    pub(crate) fn is_empty(&self) -> bool {
        self.names().is_empty()
    }

    /// The words, where commas and spaces separate those of a string.
    pub(crate) fn names(&self) -> Vec<&str> {
        match self {
            Words::List(words) => words.iter().map(String::as_str).collect(),
            Words::Text(text) => text.split([',', ' ']).filter(|it| !it.is_empty()).collect(),
        }
    }
}

/// A number of bytes, written as `512MiB` or `4GiB`. The empty text stands for none.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Capacity(pub(crate) Option<u64>);

impl TryFrom<String> for Capacity {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Capacity, &'static str> {
        let bytes = [("MiB", 20), ("GiB", 30)]
            .into_iter()
            .find_map(|(unit, shift)| {
                let number: u32 = text.strip_suffix(unit)?.trim().parse().ok()?;
                (number > 0).then_some(u64::from(number) << shift)
            });
        match bytes.is_some() || text.is_empty() {
            true => Ok(Capacity(bytes)),
            false => Err("write a whole number of MiB or GiB, such as \"512MiB\" or \"4GiB\""),
        }
    }
}

impl From<Capacity> for String {
    fn from(capacity: Capacity) -> String {
        match capacity.0 {
            Some(bytes) if bytes.is_multiple_of(1 << 30) => format!("{}GiB", bytes >> 30),
            Some(bytes) => format!("{}MiB", bytes >> 20),
            None => String::new(),
        }
    }
}

/// The least share of operations that succeed, in parts per million.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "Share", into = "Share")]
pub(crate) struct Availability(pub(crate) u32);

impl Availability {
    pub(crate) const TOTAL: Availability = Availability(1_000_000);
}

/// An [`Availability`] as it is written.
#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "write \"total\", or a share from 0 to 1")]
enum Share {
    Number(f64),
    Word(String),
}

impl TryFrom<Share> for Availability {
    type Error = &'static str;

    fn try_from(share: Share) -> Result<Availability, &'static str> {
        match share {
            Share::Word(word) if word == "total" => Ok(Availability::TOTAL),
            Share::Number(share) if (0.0..=1.0).contains(&share) => {
                Ok(Availability((share * 1e6).round() as u32))
            }
            _ => Err("write \"total\", or a share from 0 to 1"),
        }
    }
}

impl From<Availability> for Share {
    fn from(availability: Availability) -> Share {
        Share::Number(f64::from(availability.0) / 1e6)
    }
}
