//! From the counts of runs to the claims of their scenario, each with its evidence.

use super::{Tested, lacks, unit_of};
use crate::faults::PACKET_FAULTS;
use crate::faults::link_rule::PacketFaults;
use crate::run::claims::{ClaimKind, Claims, Evidence};
use crate::setup::{Setup, WORKLOAD};
use crate::world::RECOVERS;

/// What the counted runs are a part of. It decides which claims they must have evidence for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scope {
    /// They are all seeds of a file.
    File,
    /// They are the seeds that the user has chosen for a file. Its events under `sometimes` are about its own seeds.
    Seeds,
    /// They are a few of the seeds of a file, whose others can make up for all but a workload or a named check without evidence.
    Sample,
    /// It is one scenario of a sweep, whose claims are added to those of the other scenarios.
    Sweep,
}

impl Scope {
    /// The scope of a single run of a scenario.
    pub fn of_run(setup: &Setup, seed: u64) -> Scope {
        match setup.seeds == (seed..seed.saturating_add(1)) {
            true => Scope::Seeds,
            false => Scope::Sample,
        }
    }
}

impl Tested {
    /// All claims of the scenario, with the evidence of these runs. Those that the file accepts under `untested` need none.
    pub fn claims(&self, setup: &Setup, scope: Scope) -> Claims {
        let mut claims = self.of_mode.clone();
        self.add_workload(setup, scope, &mut claims);
        match scope {
            Scope::Sweep => self.add_generated_faults(setup, &mut claims),
            _ => self.add_faults(&mut claims),
        }
        self.add_guarantees(scope, &mut claims);
        self.add_events(setup, scope, &mut claims);
        self.properties.add_claims(&mut claims);
        let expect = &setup.expect;
        // A file with `all_faults = false` is one draw of a sweep.
        let is_sample =
            scope == Scope::Sample || scope != Scope::Sweep && expect.has_optional_faults;
        let is_essential = |kind, name: &str| match kind {
            ClaimKind::Workload | ClaimKind::Setup | ClaimKind::History => true,
            ClaimKind::Guarantee => self
                .guarantees
                .iter()
                .any(|it| it.name == name && it.is_named && it.judged == 0),
            ClaimKind::Recovery => !self.has_complete_cluster,
            ClaimKind::Event | ClaimKind::LogCheck => scope == Scope::File,
            _ => false,
        };
        claims.excuse(|kind, name| {
            let is_accepted = [Some(name), kind.word()]
                .into_iter()
                .flatten()
                .any(|word| expect.is_untested(word));
            is_accepted || is_sample && !is_essential(kind, name)
        });
        claims
    }

    fn add_workload(&self, setup: &Setup, scope: Scope, claims: &mut Claims) {
        const STARVED: &str = "the start or an outage fills the fault phase of every seed. End the faults earlier, or raise `duration`";
        let idle = self
            .idle_workload(&setup.expect)
            .or_else(|| self.idle_checkers(&setup.expect));
        // An idle workload explains each of its operations.
        if let Some(why) = idle {
            return claims.add(ClaimKind::Workload, WORKLOAD, Evidence::Lacking(why));
        }
        let in_mix = Vec::from_iter(self.operations.iter().filter(|it| it.is_in_mix));
        if self.is_starved && !in_mix.is_empty() {
            return claims.add(
                ClaimKind::Operation,
                WORKLOAD,
                Evidence::Lacking(STARVED.into()),
            );
        }
        let succeeded = in_mix.iter().map(|it| it.succeeded).sum();
        claims.add(ClaimKind::Operation, WORKLOAD, Evidence::Count(succeeded));
        // The sweep of a mode draws the mix too.
        if scope != Scope::Sweep || setup.is_described_by_options {
            for count in in_mix {
                let evidence =
                    Evidence::unless(lacks::operation(count), count.succeeded - count.refused);
                claims.add(ClaimKind::Operation, count.name.clone(), evidence);
            }
        }
    }

    fn add_faults(&self, claims: &mut Claims) {
        for (place, count) in self.faults.iter().enumerate() {
            let (kind, lack) = match count.is_step {
                true => (ClaimKind::Step, lacks::step(count)),
                false => (ClaimKind::Fault, lacks::fault(count)),
            };
            claims.add_at(
                (kind, place, count.key.clone()),
                Evidence::unless(lack, count.struck),
            );
        }
    }

    /// The faults of a sweep go by kind. Only the kinds that the swept file names must have an effect.
    fn add_generated_faults(&self, setup: &Setup, claims: &mut Claims) {
        let names = |key: &str| setup.survives.iter().any(|name| name == key);
        for count in &self.faults {
            let key = &count.key;
            let is_named = names(key)
                || key == "flaky_link" && PACKET_FAULTS.into_iter().any(names)
                || count.is_step && setup.is_described_by_options;
            let struck = if count.is_idle { 0 } else { count.struck };
            let lack = (struck == 0 && is_named).then(|| match (count.is_step, &count.refusal) {
                (true, Some(why)) => format!("the step `{key}` was refused in every scenario that has it: {why}"),
                (true, None) => format!("the step `{key}` was done in no scenario: run more seeds"),
                (false, _) => format!(
                    "`{key}` affected nothing in any scenario: run more seeds, or take it out of `survives` if the system does not use what it hits"
                ),
            });
            claims.add(
                ClaimKind::GeneratedFault,
                key.clone(),
                Evidence::unless(lack, struck),
            );
        }
    }

    fn add_guarantees(&self, scope: Scope, claims: &mut Claims) {
        for off in &self.disabled {
            claims.add(
                ClaimKind::Enabled,
                off.guarantee,
                Evidence::Lacking(off.text.clone()),
            );
        }
        for count in &self.guarantees {
            let lack = match scope {
                _ if count.judged == 0 && count.is_named => Some(lacks::idle_guarantee(count)),
                Scope::Sweep => (count.judged == 0).then(|| {
                    format!(
                        "`{}` judged no {} in any scenario: run more seeds",
                        count.name,
                        unit_of(count.name)
                    )
                }),
                _ if count.is_about_members() => lacks::membership(count),
                _ => lacks::guarantee(count),
            };
            claims.add(
                ClaimKind::Guarantee,
                count.name,
                Evidence::unless(lack, count.judged),
            );
        }
        if let Some(why) = self.lost_replica() {
            claims.add(ClaimKind::Recovery, RECOVERS, Evidence::Lacking(why));
        }
    }

    /// Adds the bounds in time that have judged nothing under packet faults that never end.
    pub(in crate::run) fn add_suspended_bounds(&self, setup: &Setup, claims: &mut Claims) {
        let is_noisy = setup.network.packet_faults != PacketFaults::default();
        for count in self
            .guarantees
            .iter()
            .filter(|count| is_noisy && !setup.expect.is_untested(count.name))
        {
            if let Some(why) = lacks::suspended_bound(count) {
                claims.add(ClaimKind::Enabled, count.name, Evidence::Lacking(why));
            }
        }
    }

    /// Adds the events under `sometimes`.
    pub(in crate::run) fn add_events(&self, setup: &Setup, scope: Scope, claims: &mut Claims) {
        for kind in setup
            .expect
            .sees
            .iter()
            .filter(|_| matches!(scope, Scope::File | Scope::Sweep))
        {
            let event = &setup.events[*kind];
            let since = if self.has_faults {
                " after the first fault"
            } else {
                ""
            };
            let why = || match scope {
                Scope::Sweep => format!(
                    "event `{event}` under `sometimes` occurs in no scenario after its first fault: run more seeds, or add its cause to `survives`"
                ),
                _ => format!(
                    "event `{event}` does not occur{since} for any seed (expected: at least one), so the scenario does not test what it should"
                ),
            };
            let count = self.events.get(*kind).copied().unwrap_or(0);
            claims.add(
                ClaimKind::Event,
                event.clone(),
                Evidence::counted(count, why),
            );
        }
    }
}
