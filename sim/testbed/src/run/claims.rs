//! The list of claims, and the verdict that follows from it.
//!
//! A *claim* is something that a scenario sets out to test: a guarantee, a check on logs, an assertion, a test command, a history, a fault,
//! a step, or a server that should take part. Each has [`Evidence`] of its own, since the evidence for one says nothing of another. A
//! [`Ledger`] adds up the claims of many runs, and [`Ledger::verdict`] decides for every command and for tests whether they pass.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::Verdict;
use crate::name::Name;
pub use crate::setup::{CONTROLS, SETUP, TEST_PREFIX, WORKLOAD};

/// A generated fault may miss by chance. A kind that has had no effect in so many scenarios does not affect the system.
const FAIR_CHANCES: u64 = 3;

/// What a claim is about. The doc of each kind says what counts as its evidence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimKind {
    /// The workload achieves something: operations that succeeded in the fault phase, or checks of guests that held.
    Workload,
    /// The system is set up before it is tested: the runs in which it has said so.
    Setup,
    /// An operation of the mix: its successes in the fault phase.
    Operation,
    /// A `[[fault]]`, or a fault that a test orders: the times that it struck and affected something.
    Fault,
    /// A kind of fault or of step in the scenarios of a sweep: the same.
    GeneratedFault,
    /// A `[[step]]`: the times that it was done.
    Step,
    /// A guarantee that settings can turn off: the runs in which it is on.
    Enabled,
    /// A guarantee: the operations or views that could have violated it.
    Guarantee,
    /// A check on the logs of servers: the lines that it has compared under faults.
    LogCheck,
    /// An event under `sometimes`: its occurrences after the first fault.
    Event,
    /// An assertion of a guest: the runs in which it was true.
    Assertion,
    /// A test command: the runs in which it has ended by itself.
    Command,
    /// A test of a suite: the runs in which it has passed.
    Test,
    /// A recorded history: the operations that could have violated its model.
    History,
    /// A server that should take part: the runs in which it was ready, and the requests that it has answered.
    Server,
    /// Every server comes back after the faults: the runs in which none was left out.
    Recovery,
    /// A check can fail: the controls that it has convicted.
    Control,
}

impl ClaimKind {
    /// The word under `untested` that accepts all claims of this kind.
    pub fn word(self) -> Option<&'static str> {
        match self {
            ClaimKind::Assertion => Some("assertion"),
            ClaimKind::Command => Some("commands_succeed"),
            ClaimKind::Test => Some("tests_pass"),
            _ => None,
        }
    }

    /// How many of so many scenarios must have lacked the evidence for a gap. Some kinds are listed only by a scenario that lacks it.
    fn least_lacking(self, scenarios: u64) -> u64 {
        use ClaimKind::*;
        match self {
            Workload | Setup | Enabled | Event | Recovery => scenarios,
            GeneratedFault => FAIR_CHANCES,
            Operation | Fault | Step | Guarantee | LogCheck | Assertion | Command | Test
            | History | Server | Control => 1,
        }
    }
}

/// The evidence for one claim.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Evidence {
    /// There is so much. With 0 there is none, and the scenario needs none.
    Count(u64),
    /// There is none. The text says why, and what to change.
    Lacking(String),
}

impl Evidence {
    /// A count that is lacking if it is 0.
    pub fn counted(count: u64, why_none: impl FnOnce() -> String) -> Evidence {
        match count {
            0 => Evidence::Lacking(why_none()),
            _ => Evidence::Count(count),
        }
    }

    /// A count, unless there is a reason why it proves nothing.
    pub fn unless(lack: Option<String>, count: u64) -> Evidence {
        lack.map_or(Evidence::Count(count), Evidence::Lacking)
    }

    /// How much there is.
    pub fn count(&self) -> u64 {
        match self {
            Evidence::Count(count) => *count,
            Evidence::Lacking(_) => 0,
        }
    }

    fn add(&mut self, other: Evidence) {
        match (self.count().saturating_add(other.count()), &*self) {
            (0, Evidence::Lacking(_)) => {}
            (0, Evidence::Count(_)) => *self = other,
            (sum, _) => *self = Evidence::Count(sum),
        }
    }
}

/// The kind of a claim, its place among the faults of its scenario, and its name under `untested`.
type Key = (ClaimKind, usize, Name);

/// A claim as result lines have it. Their faults go by kind, and have no place.
type Stored = (ClaimKind, Name, Evidence);

/// The claims of one scenario, with the evidence from one of its runs or from several.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<Stored>", into = "Vec<Stored>")]
pub struct Claims(BTreeMap<Key, Evidence>);

impl Claims {
    /// Adds a claim, or more evidence for it. `name` is the word with which `untested` accepts that it has none.
    pub fn add(&mut self, kind: ClaimKind, name: impl Into<Name>, evidence: Evidence) {
        self.add_at((kind, 0, name.into()), evidence);
    }

    pub(super) fn add_at(&mut self, key: Key, evidence: Evidence) {
        match self.0.entry(key) {
            Entry::Vacant(place) => drop(place.insert(evidence)),
            Entry::Occupied(known) => known.into_mut().add(evidence),
        }
    }

    /// Adds the claims of another run of the same scenario.
    pub fn extend(&mut self, other: &Claims) {
        for (key, evidence) in &other.0 {
            self.add_at(key.clone(), evidence.clone());
        }
    }

    /// Lets the claims that a function selects do without evidence.
    pub fn excuse(&mut self, selects: impl Fn(ClaimKind, &str) -> bool) {
        for ((kind, _, name), evidence) in &mut self.0 {
            if evidence.count() == 0 && selects(*kind, name) {
                *evidence = Evidence::Count(0);
            }
        }
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there is a claim of this kind.
    pub fn has(&self, kind: ClaimKind) -> bool {
        self.0.keys().any(|key| key.0 == kind)
    }
}

impl From<Vec<Stored>> for Claims {
    fn from(stored: Vec<Stored>) -> Claims {
        let mut claims = Claims::default();
        for (kind, name, evidence) in stored {
            claims.add(kind, name, evidence);
        }
        claims
    }
}

impl From<Claims> for Vec<Stored> {
    fn from(claims: Claims) -> Vec<Stored> {
        let stored = |((kind, _, name), evidence)| (kind, name, evidence);
        claims.0.into_iter().map(stored).collect()
    }
}

/// A claim for which no run has evidence.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Gap {
    /// The kind of the claim.
    pub kind: ClaimKind,
    /// Name with which `untested` under `[expect]` accepts it.
    pub name: Name,
    /// What is missing, why, and the remedy.
    pub text: String,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The evidence for one claim in all scenarios that have it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Tally {
    /// The scenarios that have the claim.
    pub scenarios: u64,
    /// Those with evidence for it.
    pub effective: u64,
    /// The sum of that evidence.
    pub total: u64,
    /// Those that needed evidence, and had none.
    pub lacking: u64,
    /// The shortest of their reasons, which names the fewest things that only happen to be generated with it.
    why: String,
}

/// The claims of many scenarios.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    scenarios: u64,
    tallies: BTreeMap<Key, Tally>,
}

impl Ledger {
    /// The ledger of one scenario.
    pub fn of(claims: &Claims) -> Ledger {
        let mut ledger = Ledger::default();
        ledger.add(claims);
        ledger
    }

    /// Adds a scenario that has run to its end.
    pub fn add(&mut self, claims: &Claims) {
        self.scenarios += 1;
        self.add_shared(claims);
    }

    /// Adds claims that belong to no single scenario, such as those of the controls.
    pub fn add_shared(&mut self, claims: &Claims) {
        for (key, evidence) in &claims.0 {
            let tally = self.tallies.entry(key.clone()).or_default();
            tally.scenarios += 1;
            tally.effective += u64::from(evidence.count() > 0);
            tally.total = tally.total.saturating_add(evidence.count());
            if let Evidence::Lacking(why) = evidence {
                if tally.lacking == 0 || (why.len(), why) < (tally.why.len(), &tally.why) {
                    tally.why.clone_from(why);
                }
                tally.lacking += 1;
            }
        }
    }

    /// The number of scenarios.
    pub fn scenarios(&self) -> u64 {
        self.scenarios
    }

    /// The claims of one kind, with their names.
    pub fn tallies(&self, kind: ClaimKind) -> impl Iterator<Item = (&str, &Tally)> + Clone {
        let own = self.tallies.iter().filter(move |(key, _)| key.0 == kind);
        own.map(|((_, _, name), tally)| (&**name, tally))
    }

    /// The claims without evidence in any scenario.
    pub fn gaps(&self) -> impl Iterator<Item = Gap> {
        self.tallies.iter().filter_map(|((kind, _, name), tally)| {
            let is_gap = tally.total == 0 && tally.lacking >= kind.least_lacking(self.scenarios);
            is_gap.then(|| Gap {
                kind: *kind,
                name: name.clone(),
                text: tally.why.clone(),
            })
        })
    }

    /// The verdict on runs of which the `worst` has this verdict; there is no worst one if no run was made.
    pub fn verdict(&self, worst: Option<Verdict>) -> Verdict {
        match worst {
            Some(Verdict::Holds) if self.gaps().next().is_none() => Verdict::Holds,
            Some(Verdict::Violated) => Verdict::Violated,
            _ => Verdict::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict on passing scenarios, each with the counts of its claims of one kind.
    fn verdict(kind: ClaimKind, scenarios: &[&[(&'static str, u64)]]) -> Verdict {
        let mut ledger = Ledger::default();
        for counts in scenarios {
            let mut claims = Claims::default();
            for (name, count) in *counts {
                claims.add(kind, *name, Evidence::counted(*count, String::new));
            }
            let stored = serde_json::to_string(&claims).expect("it is JSON");
            ledger.add(&serde_json::from_str(&stored).expect("it is read back"));
        }
        ledger.verdict((!scenarios.is_empty()).then_some(Verdict::Holds))
    }

    #[test]
    fn evidence_for_one_claim_is_none_for_another() {
        let [first, second] = [&[("a", 5), ("b", 0)][..], &[("a", 0), ("b", 1)]];
        assert_eq!(
            verdict(ClaimKind::Command, &[first, first]),
            Verdict::Unknown
        );
        assert_eq!(
            verdict(ClaimKind::Command, &[first, second]),
            Verdict::Holds
        );
        assert_eq!(verdict(ClaimKind::Command, &[]), Verdict::Unknown);
    }

    #[test]
    fn generated_fault_is_a_gap_once_it_has_had_its_chances() {
        let missed = &[("clog", 0)][..];
        assert_eq!(
            verdict(ClaimKind::GeneratedFault, &[missed, &[], missed]),
            Verdict::Holds
        );
        assert_eq!(
            verdict(ClaimKind::GeneratedFault, &[missed; 3]),
            Verdict::Unknown
        );
    }

    #[test]
    fn guarantee_that_is_off_is_a_gap_only_if_it_is_so_in_every_scenario() {
        let off = &[("prompt", 0)][..];
        assert_eq!(verdict(ClaimKind::Enabled, &[off, &[]]), Verdict::Holds);
        assert_eq!(verdict(ClaimKind::Enabled, &[off, off]), Verdict::Unknown);
    }
}
