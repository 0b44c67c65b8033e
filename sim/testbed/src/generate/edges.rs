//! Inputs at their edges: equal values, empty values, and sizes and numbers of keys around the limits that options set.
//!
//! Nothing declares which option is a limit. Each whole number may be one: of bytes if its name says so, or else of items.

use netsplit_format::document::Document;
use serde_json::Value;

use crate::faults::percent;
use crate::random::rng::Rng;
use crate::scenario::ModeInfo;

/// Every so many seeds one has such inputs. It is a prime, so that these meet all other shapes of scenarios.
const PERIOD: u64 = 7;

/// Largest limit of bytes that values come near. Larger ones would test the bandwidth of links and processors.
const MOST_BYTES: u64 = 16 << 10;

/// Largest limit of items that the number of keys comes near.
const MOST_KEYS: u64 = 300;

/// A limit counts headers too, whose size is unknown. So sizes go down to this many bytes below it.
const HEADER_BYTES: u32 = 96;

/// Inputs of one scenario.
pub(super) struct Edges {
    /// Further sizes of values, in bytes.
    sizes: Vec<u32>,
    /// Percentage of the writes that repeat a value.
    equal_values: Option<u32>,
    /// Number of keys, in place of a random one.
    pub(super) keys: Option<u32>,
}

impl Edges {
    /// Sets the values of the workload.
    pub(super) fn set(&self, settings: &mut Document) {
        let sizes = Vec::from_iter(self.sizes.iter().map(|size| format!("{size}B")));
        settings.set(&["workload", "other_values"], Some(sizes.into()));
        settings.set(
            &["workload", "equal_values"],
            self.equal_values.map(percent),
        );
    }
}

pub(super) fn is_chosen(seed: u64) -> bool {
    seed % PERIOD == PERIOD - 2
}

/// Inputs for a scenario with these lines of `[options]`.
pub(super) fn choose(mode: &ModeInfo, rng: &mut Rng, options: &str) -> Edges {
    let mut numbers = Vec::new();
    collect_numbers("", &(mode.options_with)(options), &mut numbers);
    let limits = |of_bytes: bool, most: u64| {
        let fits = |(name, number): &&(String, u64)| {
            let is_size = name.contains("bytes") || name.contains("size");
            is_size == of_bytes && (2..=most).contains(number)
        };
        Vec::from_iter(numbers.iter().filter(fits).map(|it| it.1 as u32))
    };
    let mut sizes = vec![0];
    for limit in rng.some(limits(true, MOST_BYTES), 2) {
        sizes.extend([limit - 1, limit, limit + 1]);
        sizes.extend([(); 3].map(|()| limit.saturating_sub(rng.between(2, HEADER_BYTES))));
    }
    let sizes = Vec::from_iter(sizes.iter().map(|size| mode.smallest_value.max(*size)));
    let equal_values = mode.accepts_equal_values.then(|| 10 * rng.between(1, 5));
    let keys = rng.some(limits(false, MOST_KEYS), 1).pop();
    let keys = keys.map(|limit| rng.between(limit - 1, limit + 1));
    // The keys of a mode can be part of what it needs to keep its guarantees.
    let keys = keys.filter(|keys| {
        let usual = mode.generator.keys.iter();
        usual.clone().any(|it| it <= keys) && usual.clone().any(|it| it >= keys)
    });
    Edges {
        sizes,
        equal_values,
        keys,
    }
}

fn collect_numbers(name: &str, options: &Value, numbers: &mut Vec<(String, u64)>) {
    match options {
        Value::Object(table) => {
            for (name, value) in table {
                collect_numbers(name, value, numbers);
            }
        }
        value => numbers.extend(value.as_u64().map(|it| (name.to_owned(), it))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_keys_surround_the_limits_of_the_options() {
        let mut mode = ModeInfo::of_test(&[]);
        mode.options_with = |_| serde_json::json!({ "log": { "batch_bytes": 512 }, "cache": 8, "huge_size": 1 << 30 });
        let edges =
            Vec::from_iter((0..20).map(|seed| choose(&mode, &mut Rng::of("edges", seed), "")));
        let start = [0, 511, 512, 513];
        assert!(edges.iter().all(|edges| edges.sizes.starts_with(&start)));
        let keys = std::collections::BTreeSet::from_iter(edges.iter().flat_map(|it| it.keys));
        assert_eq!(Vec::from_iter(keys), [7, 8, 9]);
    }

    #[test]
    fn no_value_is_smaller_than_the_mode_can_send() {
        let mut mode = ModeInfo::of_test(&[]);
        mode.options_with = |_| Value::Null;
        mode.smallest_value = 16;
        assert_eq!(choose(&mode, &mut Rng::of("edges", 0), "").sizes, [16]);
    }
}
