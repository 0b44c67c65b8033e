//! Failures of many seeds, by what they have in common.

use std::collections::BTreeMap;
use std::hash::Hasher;

use rustc_hash::FxHasher;

use super::sweep::SeedResult;

/// Failures in groups: the same guarantee or invariant, with evidence that begins alike.
#[derive(Default, Debug)]
pub struct FailureGroups(BTreeMap<(String, String), FailureGroup>);

/// Failures that have one cause, most likely.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FailureGroup {
    /// Number of seeds.
    pub count: u64,
    /// Result with the fewest events; of several, that of the first seed.
    pub smallest: SeedResult,
    /// Name that is the same whichever seeds the group has.
    pub name: String,
}

impl FailureGroups {
    /// Adds a result; does nothing if no guarantee is violated.
    pub fn add(&mut self, result: &SeedResult) {
        let Some((broken, evidence)) = result.violated.first() else {
            return;
        };
        let form = common_words(evidence);
        let mut hasher = FxHasher::default();
        hasher.write(form.as_bytes());
        for setting in result.options.iter().chain(&result.bug) {
            hasher.write(setting.as_bytes());
        }
        let name = format!("{}_{broken}_{:08x}", result.mode, hasher.finish() as u32);
        let group = self.0.entry((broken.clone(), form));
        let group = group.or_insert_with(|| FailureGroup {
            count: 0,
            smallest: result.clone(),
            name,
        });
        group.count += 1;
        let size = |result: &SeedResult| (result.events, result.seed);
        if size(result) < size(&group.smallest) {
            group.smallest = result.clone();
        }
    }

    /// The groups, by guarantee.
    pub fn iter(&self) -> impl Iterator<Item = &FailureGroup> {
        self.0.values()
    }
}

/// Words of the evidence that are equal for failures of one group: those between its time and the next word with a digit,
/// which is a node, key, value or count.
fn common_words(evidence: &str) -> String {
    let mut words = evidence.split_whitespace();
    let has_digit = |word: &&str| word.contains(|c: char| c.is_ascii_digit());
    words.find(has_digit);
    let words: Vec<&str> = words.take_while(|word| !has_digit(word)).collect();
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_testbed::run::Verdict;

    fn failure(seed: u64, events: u64, broken: &str, evidence: &str) -> SeedResult {
        SeedResult {
            violated: vec![(broken.into(), evidence.into())],
            ..SeedResult::new("raft", seed, Verdict::Violated, events)
        }
    }

    #[test]
    fn injected_bug_changes_the_name_of_a_group() {
        let name = |bug: Option<String>| {
            let mut groups = FailureGroups::default();
            groups.add(&SeedResult {
                bug,
                ..failure(7, 80, "durable", "lost")
            });
            groups.iter().map(|group| group.name.clone()).next()
        };
        assert_ne!(name(None), name(Some("forgets_vote".into())));
    }

    #[test]
    fn failures_are_grouped_whatever_their_order() {
        let all = [
            failure(
                4,
                90,
                "linearizable",
                "at 2.1s: two values at once: k7=v3 and k7=v9",
            ),
            failure(
                9,
                70,
                "linearizable",
                "at 950ms: two values at once: k1=v1 and k1=v2",
            ),
            failure(
                2,
                70,
                "linearizable",
                "at 3s: two values at once: k1=v1 and k1=v2",
            ),
            failure(5, 10, "linearizable", "at 1s: c1 found no order"),
            failure(7, 80, "durable", "at 1s: k7=v3 is lost"),
            SeedResult::new("raft", 1, Verdict::Holds, 5),
        ];
        let groups = |order: &[usize]| {
            let mut groups = FailureGroups::default();
            order.iter().for_each(|place| groups.add(&all[*place]));
            let groups = groups
                .iter()
                .map(|one| (one.count, one.smallest.seed, one.name.clone()));
            groups.collect::<Vec<_>>()
        };
        let found = groups(&[0, 1, 2, 3, 4, 5]);
        let sizes: Vec<(u64, u64)> = found.iter().map(|one| (one.0, one.1)).collect();
        assert_eq!(sizes, [(1, 7), (1, 5), (3, 2)]);
        assert_eq!(found, groups(&[5, 3, 2, 4, 1, 0]));
    }
}
