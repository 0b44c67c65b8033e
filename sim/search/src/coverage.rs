//! The claims of a generated scenario as its result line holds them, and what a sweep says of their sum.

use std::collections::BTreeMap;

use netsplit::Allowed;
use netsplit::plural::counted;
use netsplit::sorted::SharedSort;
use netsplit_testbed::run::claims::{ClaimKind, Claims, Evidence, Ledger, Tally, WORKLOAD};
use netsplit_testbed::run::tested::unit_of;
use netsplit_testbed::world::RECOVERS;
use serde::{Deserialize, Serialize};

/// Under `missing`, the name of an event has this before it.
const EVENT_PREFIX: &str = "sometimes ";

/// What one generated scenario has tested, as a result line holds it. The usual kinds of claims have a key of their own.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SeedCoverage {
    /// Number of operations that each guarantee has judged.
    #[serde(default)]
    pub judged: BTreeMap<String, u64>,
    /// For each kind of fault, how often it struck and affected something.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub struck: BTreeMap<String, u64>,
    /// Guarantees that the options turn off, each with cause and remedy.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub off: BTreeMap<String, String>,
    /// Why the scenario has no evidence for its workload, a guarantee or an event, by the name with which `untested` would accept that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub missing: BTreeMap<String, String>,
    /// The user's events that have not occurred after the first fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
    /// What checkers have found, and their rules allow.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed: Vec<Allowed>,
    /// All other claims.
    #[serde(default, skip_serializing_if = "Claims::is_empty")]
    pub claims: Claims,
}

impl SeedCoverage {
    /// The stored form of some claims.
    pub fn of(claims: Claims) -> SeedCoverage {
        let mut stored = SeedCoverage::default();
        for (kind, name, evidence) in Vec::from(claims) {
            let counts = match kind {
                ClaimKind::Guarantee => Some(&mut stored.judged),
                ClaimKind::GeneratedFault => Some(&mut stored.struck),
                _ => None,
            };
            let is_counted = counts
                .map(|counts| counts.insert(name.to_string(), evidence.count()))
                .is_some();
            match (kind, evidence) {
                (ClaimKind::Enabled, Evidence::Lacking(why)) => {
                    drop(stored.off.insert(name.into(), why))
                }
                (ClaimKind::Event, Evidence::Lacking(why)) => {
                    drop(stored.missing.insert(format!("{EVENT_PREFIX}{name}"), why))
                }
                (ClaimKind::Guarantee | ClaimKind::Recovery, Evidence::Lacking(why)) => {
                    drop(stored.missing.insert(name.into(), why))
                }
                (ClaimKind::Workload, Evidence::Lacking(why)) => {
                    drop(stored.missing.insert(WORKLOAD.into(), why))
                }
                (_, Evidence::Count(_)) if is_counted => {}
                (kind, evidence) => stored.claims.add(kind, name, evidence),
            }
        }
        stored
    }

    /// The claims that it holds.
    pub fn to_claims(&self) -> Claims {
        let mut claims = self.claims.clone();
        for (kind, counts) in [
            (ClaimKind::Guarantee, &self.judged),
            (ClaimKind::GeneratedFault, &self.struck),
        ] {
            for (name, count) in counts {
                claims.add(kind, name.clone(), Evidence::Count(*count));
            }
        }
        for (name, why) in &self.off {
            claims.add(
                ClaimKind::Enabled,
                name.clone(),
                Evidence::Lacking(why.clone()),
            );
        }
        for (name, why) in &self.missing {
            let (kind, name) = match (name.as_str(), name.strip_prefix(EVENT_PREFIX)) {
                (_, Some(event)) => (ClaimKind::Event, event),
                (WORKLOAD, _) => (ClaimKind::Workload, WORKLOAD),
                (RECOVERS, _) => (ClaimKind::Recovery, RECOVERS),
                (name, _) => (ClaimKind::Guarantee, name),
            };
            claims.add(kind, name.to_owned(), Evidence::Lacking(why.clone()));
        }
        claims
    }
}

/// Sum over the scenarios of a sweep that ran to their end.
#[derive(Default)]
pub struct Coverage {
    /// Their claims.
    pub ledger: Ledger,
    /// What checkers have found in them, and their rules allow.
    pub allowed: Vec<Allowed>,
    /// The events that none has had.
    absent: Vec<String>,
}

impl Coverage {
    /// Adds that of another seed.
    pub fn add(&mut self, seed: &SeedCoverage) {
        if self.ledger.scenarios() == 0 {
            self.absent.clone_from(&seed.absent);
        }
        self.absent.retain(|it| seed.absent.contains(it));
        Allowed::add_all(&mut self.allowed, &seed.allowed);
        self.ledger.add(&seed.to_claims());
    }

    /// The user's events that have occurred in no scenario.
    pub fn absent_events(&self) -> &[String] {
        &self.absent
    }

    /// The kinds of generated faults that have never had an effect.
    pub fn idle_faults(&self) -> impl Iterator<Item = &str> {
        let all = self.ledger.tallies(ClaimKind::GeneratedFault);
        all.filter(|(_, tally)| tally.total == 0)
            .map(|(name, _)| name)
    }

    /// The guarantee that has judged operations in the fewest scenarios, if those are less than half, with their number.
    pub fn least_tested(&self) -> Option<(&str, u64)> {
        let tested = self
            .ledger
            .tallies(ClaimKind::Guarantee)
            .map(|(name, it)| (name, it.effective));
        let rare = tested.filter(|(_, count)| (1..self.ledger.scenarios() / 2).contains(count));
        rare.min_by_key(|(_, count)| *count)
    }

    /// Kinds of faults that had no effect in some of their scenarios, the most frequent first: `drop in 12 of 80`.
    pub fn missed(&self) -> Vec<String> {
        let all = self.ledger.tallies(ClaimKind::GeneratedFault);
        let mut missed = Vec::from_iter(all.filter(|(_, it)| it.effective < it.scenarios));
        missed.shared_sort_by_key(|(_, it)| std::cmp::Reverse(it.scenarios - it.effective));
        let words = |(kind, it): (&str, &Tally)| {
            format!(
                "{kind} in {} of {}",
                it.scenarios - it.effective,
                it.scenarios
            )
        };
        missed.into_iter().map(words).collect()
    }

    /// Every count, a row each.
    pub fn counts(&self) -> Vec<(String, String)> {
        let within = |it: &Tally| {
            format!(
                "in {} of {}",
                it.effective,
                counted(it.scenarios, "scenario")
            )
        };
        let guarantees = self.ledger.tallies(ClaimKind::Guarantee).map(|(name, it)| {
            (
                name.to_owned(),
                format!(
                    "judged {}, {}",
                    counted(it.total, unit_of(name)),
                    within(it)
                ),
            )
        });
        let off = self.ledger.tallies(ClaimKind::Enabled).map(|(name, it)| {
            (
                name.to_owned(),
                format!(
                    "turned off, or in part, by the options of {}",
                    counted(it.scenarios, "scenario")
                ),
            )
        });
        let faults = self
            .ledger
            .tallies(ClaimKind::GeneratedFault)
            .map(|(name, it)| {
                (
                    format!("fault {name}"),
                    format!("struck {}, {}", counted(it.total, "time"), within(it)),
                )
            });
        guarantees.chain(off).chain(faults).collect()
    }
}
