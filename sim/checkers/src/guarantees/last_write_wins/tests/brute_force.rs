//! The rule as it is stated, for every pair of operations, and two searches that try everything.

use netsplit::kv::{Request, Response, Value};
use netsplit::{NodeId, Time};

use super::Case;
use crate::Call;

/// The version of a write, or the one that a read has shown.
#[derive(Clone, Copy)]
enum Term {
    Version(usize),
    Read(usize),
}

/// The version 0 is the initial absence.
pub(super) struct Problem {
    pub(super) versions: usize,
    /// The versions that each read may have shown.
    reads: Vec<Vec<usize>>,
    /// An older term, a newer one, and whether they must differ.
    demands: Vec<(Term, Term, bool)>,
}

fn found(call: &Call) -> Option<Option<Value>> {
    match (call.request, call.response?) {
        (_, Response::Found(value, _)) => Some(value),
        (Request::Cas(_, old, _), _) => Some(old),
        _ => None,
    }
}

fn is_acknowledged(call: &Call) -> bool {
    matches!(call.response, Some(Response::Written(_)))
}

impl Case {
    fn is_in_one_life(&self, earlier: &Call, later: &Call) -> bool {
        let (Some(server), Some(until)) = (earlier.server, later.returned_at) else {
            return false;
        };
        let mut crashes = self.faults.crashes(server).iter();
        later.server == Some(server) && !crashes.any(|at| (earlier.invoked_at..=until).contains(at))
    }

    fn is_excused(&self, write: &Call, read: &Call) -> bool {
        let (from, until) = (write.invoked_at, read.returned_at.unwrap_or(Time::NEVER));
        let may_have_answered = |server: &&NodeId| write.server.is_none_or(|own| own == **server);
        let mut servers = self.faults.servers().iter().filter(may_have_answered);
        servers.any(|&server| {
            self.faults.has_lost_disk(server, from, until)
                || self.faults.has_crashed(server, from, until) && !self.durable_writes
                || self.faults.was_absent(server, read.invoked_at, until)
        })
    }

    pub(super) fn problem(&self) -> Problem {
        let mut versions = Vec::new();
        let mut written = vec![None; self.calls.len()];
        for (index, call) in self.calls.iter().enumerate() {
            let has_failed =
                call.read_revision().is_some() && call.read_value() != call.value_to_write();
            if !call.request.is_read() && !has_failed {
                written[index] = is_acknowledged(call).then_some(Term::Version(versions.len() + 1));
                let may_repeat = is_acknowledged(call) && call.server.is_none();
                let copies = if may_repeat {
                    self.faults.servers().len()
                } else {
                    1
                };
                versions.extend(std::iter::repeat_n(call, copies));
            }
        }
        let mut reads = Vec::new();
        let shown = Vec::from_iter(self.calls.iter().map(|read| {
            let value = found(read)?;
            let explains =
                |write: &Call| write.value_to_write() == value && write.invoked < read.returned;
            let writes = (1..=versions.len()).filter(|number| explains(versions[number - 1]));
            reads.push(Vec::from_iter(
                value.is_none().then_some(0).into_iter().chain(writes),
            ));
            Some(Term::Read(reads.len() - 1))
        }));
        let mut demands = Vec::from_iter(
            (1..=versions.len()).map(|version| (Term::Version(0), Term::Version(version), true)),
        );
        for (b, later) in self.calls.iter().enumerate() {
            demands.extend(shown[b].zip(written[b]).map(|(old, new)| (old, new, true)));
            let earlier = self.calls.iter().enumerate();
            for (a, earlier) in earlier.filter(|(_, earlier)| earlier.returned < later.invoked) {
                if self.is_in_one_life(earlier, later) {
                    for older in [shown[a], written[a]].into_iter().flatten() {
                        demands.extend(shown[b].map(|newer| (older, newer, false)));
                        demands.extend(written[b].map(|newer| (older, newer, true)));
                    }
                }
                if self.compared.contains(&later.op) && !self.is_excused(earlier, later) {
                    demands.extend(
                        written[a]
                            .zip(shown[b])
                            .map(|(write, read)| (write, read, false)),
                    );
                }
            }
        }
        Problem {
            versions: versions.len() + 1,
            reads,
            demands,
        }
    }
}

impl Problem {
    /// The number of ways to choose versions for all reads.
    pub(super) fn choices(&self) -> usize {
        let counts = self.reads.iter().map(Vec::len);
        counts.fold(1, usize::saturating_mul)
    }

    /// The demands among versions, once the first reads have these. A read without a choice counts from the start.
    fn demands(&self, chosen: &[usize]) -> impl Iterator<Item = (usize, usize, bool)> {
        let version = move |term| match term {
            Term::Version(version) => Some(version),
            Term::Read(read) if let [only] = self.reads[read][..] => Some(only),
            Term::Read(read) => chosen.get(read).copied(),
        };
        let all = self.demands.iter();
        all.filter_map(move |&(older, newer, differ)| {
            Some((version(older)?, version(newer)?, differ))
        })
    }

    /// Whether the remaining reads can have versions with which each step `fits`.
    fn has_choices(&self, chosen: &[usize], fits: &dyn Fn(&[usize]) -> bool) -> bool {
        let goes_on = |version: &usize| self.has_choices(&[chosen, &[*version]].concat(), fits);
        fits(chosen) && (self.reads.get(chosen.len())).is_none_or(|all| all.iter().any(goes_on))
    }

    /// Tries all orders that begin with these versions, and all choices for each.
    pub(super) fn has_order(&self, order: &[usize]) -> bool {
        let place = |version| order.iter().position(|other| *other == version);
        if order.len() < self.versions {
            let mut rest = (0..self.versions).filter(|version| place(*version).is_none());
            return rest.any(|next| self.has_order(&[order, &[next]].concat()));
        }
        self.has_choices(&[], &|chosen| {
            let mut demands = self.demands(chosen);
            demands.all(|(older, newer, differ)| {
                place(older) < place(newer) || !differ && older == newer
            })
        })
    }

    /// Tries all choices, and asks of each only whether some order fits. That is fast enough for dozens of operations.
    pub(super) fn has_choices_without_cycle(&self) -> bool {
        self.has_choices(&[], &|chosen| {
            let demands = self.demands(chosen);
            let mut left =
                Vec::from_iter(demands.filter(|(older, newer, differ)| *differ || older != newer));
            loop {
                let mut has_older = vec![false; self.versions];
                left.iter()
                    .for_each(|(_, newer, _)| has_older[*newer] = true);
                if left.iter().all(|(older, ..)| has_older[*older]) {
                    return left.is_empty();
                }
                left.retain(|(older, ..)| has_older[*older]);
            }
        })
    }
}
