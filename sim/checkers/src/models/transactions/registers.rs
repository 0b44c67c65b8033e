//! The checker of registers. A read shows one write and not those before it, so the order of versions is known only in part.
//!
//! Besides what the user assumes, the checker uses each rule that follows from the model: if an order of two versions would itself
//! close a forbidden cycle, they have the other order.

use netsplit::sorted::SharedSort;

use super::anomalies::{Class, Kind, Kinds, Order};
use super::cycles::{self, Cycle};
use super::dirty_writes;
use super::explain::Words;
use super::graph::{Builder, Dependency, End, Link};
use super::models::{Assumptions, Options};
use super::register_visibility;
use super::report::{self, Report};
use super::store::{NONE, Stored, Transactions};
use super::versions::{self, Access, Fact, Sight};
use super::writes::Writes;
use crate::{Anomaly, Findings, Names};

const UNORDERED_WRITES: &str =
    "anomalies that only the order of overwritten values would show, as list-append does";

/// Checks transactions that write and read registers. It never convicts wrongly. Above causal consistency the problem is NP-complete,
/// so it may miss an anomaly, and [`Findings::unchecked`] says so.
///
/// The result is unknown if a value is written to a key twice, unless other keys show an anomaly.
pub fn rw_register(history: &Transactions, options: &Options, names: &dyn Names) -> Findings {
    let is_foreign =
        |step: &Stored| matches!(step, Stored::Append { .. } | Stored::ReadList { .. });
    if let Some(findings) = report::misfit(Words { history, names }, is_foreign, "list-append") {
        return findings;
    }
    let writes = Writes::new(history);
    let mut checker = Checker {
        history,
        writes: &writes,
        assumptions: options.assumptions,
        report: Report::new(history, &writes, options, names),
        accesses: Vec::new(),
        reads: Vec::new(),
        assumed: Vec::new(),
        implied: Vec::new(),
        overwritten: Vec::new(),
    };
    history
        .for_each_access(|transaction, key, steps| checker.check_access(transaction, key, steps));
    checker
        .accesses
        .retain(|it| checker.report.committed[it.transaction as usize]);
    checker.reads.sort_unstable();
    checker.add_assumed();
    checker.check_cycles();
    if checker
        .report
        .findings
        .anomalies
        .iter()
        .all(|it| it.name != "G0")
    {
        dirty_writes::check(
            &mut checker.report,
            &writes,
            &checker.overwritten,
            &checker.implied,
        );
    }
    let mut report = checker.report;
    register_visibility::check(&mut report, &writes, &checker.reads, &checker.assumed);
    let needs_order = [
        Kind::LOST_UPDATE,
        Kind::LONG_FORK,
        Kind::cycle(Class::Single, Order::None),
    ];
    if needs_order.iter().any(|it| report.forbidden.has(*it))
        || options.beyond_anomalies().next().is_some()
        || options.assumptions.orders().next().is_some()
    {
        report.findings.unchecked = vec![UNORDERED_WRITES.to_owned()];
    }
    report.finish(&writes, options)
}

/// How far the order of versions is inferred from an order of transactions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Inference {
    None,
    /// A write comes after the versions that earlier transactions wrote or read.
    Writes(Order),
    /// A read, too, shows none older than those.
    Reads(Order),
}

/// The cycles that one inference yields. Their edges refer to `facts`.
struct Attempt {
    inference: Inference,
    facts: Vec<Fact>,
    contradiction: Option<Cycle>,
    cycles: Vec<Cycle>,
}

impl Attempt {
    fn convicts(&self) -> bool {
        self.contradiction.is_some() || !self.cycles.is_empty()
    }
}

struct Checker<'a> {
    history: &'a Transactions,
    writes: &'a Writes,
    assumptions: Assumptions,
    report: Report<'a>,
    accesses: Vec<Access>,
    /// The reads of versions that the reader did not write: the version, the reader, and the step that wrote the value.
    reads: Vec<(u32, End, u32)>,
    /// Facts that hold whatever the model.
    assumed: Vec<Fact>,
    /// Facts whose opposite would be G1c. The graph has a path between their writers already, so they add only rw edges.
    implied: Vec<Fact>,
    /// Reads of another's value after a write of one's own.
    overwritten: Vec<Fact>,
}

impl Checker<'_> {
    /// The number of the write in this step.
    fn version_of(&self, key: u32, step: u32) -> Option<u32> {
        self.writes.find(key, self.history.step(step).written()?)
    }

    /// Checks the steps of one transaction on one key.
    fn check_access(&mut self, transaction: u32, key: u32, steps: &[u32]) {
        let history = self.history;
        if !self.writes.is_traceable(key) {
            return;
        }
        let value = |step: u32| history.step(step).value();
        let last_write = steps
            .iter()
            .rev()
            .find(|it| history.step(**it).written().is_some());
        let write = last_write.and_then(|&step| {
            Some(Sight {
                version: self.version_of(key, step)?,
                step,
            })
        });
        let mut access = Access {
            key,
            transaction,
            read: None,
            write,
        };
        let mut own = None;
        for (place, &step) in steps.iter().enumerate() {
            if history.step(step).written().is_some() {
                own = write.map(|it| Sight { step, ..it });
                continue;
            }
            if let Some(&earlier) = steps[..place]
                .last()
                .filter(|it| value(**it) != value(step))
            {
                self.report.add(Kind::INTERNAL, &[step], |words| {
                    format!(
                        "{} and then read it as {}",
                        words.step(earlier),
                        words.value(step)
                    )
                });
            }
            let Some(version) = self.check_read(transaction, key, step, value(step)) else {
                continue;
            };
            let read = Sight { version, step };
            if place == 0 {
                access.read = Some(read);
            }
            if let Some(earlier) = own.filter(|_| value(step).is_some()) {
                self.overwritten.push(Fact {
                    earlier,
                    later: read,
                    order: Order::None,
                });
            }
            if let Some(later) = write.filter(|it| it.step > step) {
                if place == 0 {
                    self.report.update(version, step);
                }
                let facts = if self.assumptions.writes_follow_reads {
                    &mut self.assumed
                } else {
                    &mut self.implied
                };
                facts.push(Fact {
                    earlier: read,
                    later,
                    order: Order::None,
                });
            }
        }
        self.accesses.push(access);
    }

    /// Returns the version that the read shows, unless it is the transaction's own or none at all.
    fn check_read(
        &mut self,
        transaction: u32,
        key: u32,
        read: u32,
        value: Option<u64>,
    ) -> Option<u32> {
        let Some(value) = value else {
            self.reads
                .push((self.writes.initial(key), (transaction, read), NONE));
            return Some(self.writes.initial(key));
        };
        let Some(write) = self.writes.find(key, value).map(|it| self.writes.get(it)) else {
            self.report.garbage_read(read, value);
            return None;
        };
        if write.transaction == transaction {
            if write.step > read {
                self.report.future_read(read, write);
            }
            return None;
        }
        if !self.report.observe(write) {
            self.report.aborted_read(read, write);
            return None;
        }
        if write.last != write.step {
            self.report.intermediate_read(read, write);
        }
        let version = self.version_of(key, write.last)?;
        self.reads.push((version, (transaction, read), write.step));
        Some(version)
    }

    fn add_assumed(&mut self) {
        for access in &self.accesses {
            let earlier = Sight {
                version: self.writes.initial(access.key),
                step: NONE,
            };
            self.assumed.extend(access.write.map(|later| Fact {
                earlier,
                later,
                order: Order::None,
            }));
        }
        for order in self.assumptions.orders() {
            versions::add_ordered(self.history, &self.accesses, order, true, &mut self.assumed);
        }
    }

    /// The strongest inference decides. The weakest that convicts gives the example, since it rules out the most models.
    fn check_cycles(&mut self) {
        let wanted = self.report.wanted();
        let order = [Order::Realtime, Order::Process]
            .into_iter()
            .find(|it| wanted.has_cycle(Class::Single, *it));
        let plain = self.attempt(Inference::None, wanted);
        let inferred = order.filter(|_| !plain.convicts()).and_then(|order| {
            let mut with_order = Kinds::default();
            for class in Class::ALL
                .into_iter()
                .filter(|it| wanted.has_cycle(*it, order))
            {
                with_order.add(Kind::cycle(class, order));
            }
            let strongest = Some(self.attempt(Inference::Reads(order), with_order))
                .filter(Attempt::convicts)?;
            Some(self.attempt(Inference::Writes(order), with_order))
                .filter(Attempt::convicts)
                .or(Some(strongest))
        });
        self.publish(inferred.unwrap_or(plain));
    }

    fn attempt(&self, inference: Inference, wanted: Kinds) -> Attempt {
        let mut facts = self.assumed.clone();
        facts.extend(&self.implied);
        if let Inference::Writes(order) | Inference::Reads(order) = inference {
            versions::add_ordered(
                self.history,
                &self.accesses,
                order,
                inference == Inference::Reads(order),
                &mut facts,
            );
        }
        // The facts up to here give ww edges.
        let firm = if matches!(inference, Inference::Reads(_)) {
            facts.len()
        } else {
            self.assumed.len()
        };
        let mut versions = Builder::new(self.writes.versions());
        for (number, fact) in facts[..firm].iter().enumerate() {
            versions.add(
                Dependency::Ww,
                (fact.earlier.version, NONE),
                (fact.later.version, number as u32),
            );
        }
        let versions = versions.finish();
        let contradiction = cycles::find_any(&versions);
        // Nothing follows from the facts that take part in a contradiction.
        let tangles = cycles::components(&versions, Order::None);
        let is_sound = |fact: &Fact| !tangles.joins(fact.earlier.version, fact.later.version);
        let sound = (0..facts.len() as u32).filter(|it| is_sound(&facts[*it as usize]));

        let mut graph = self.graph(&facts, sound, firm);
        self.report.add_orders(&mut graph, wanted);
        let is_convicted = self.report.is_convicted() || contradiction.is_some();
        let cycles = cycles::find(&graph.finish(), self.history, wanted, is_convicted);
        Attempt {
            inference,
            facts,
            contradiction,
            cycles,
        }
    }

    /// The wr edges, the rw edges of the chosen facts, and the ww edges of those among the first `firm`.
    fn graph(&self, facts: &[Fact], chosen: impl Iterator<Item = u32>, firm: usize) -> Builder {
        let writer = |version: u32| {
            ((version as usize) < self.writes.len()).then(|| self.writes.get(version))
        };
        let mut graph = Builder::new(self.history.len());
        for &(version, reader, step) in &self.reads {
            if let Some(write) = writer(version) {
                graph.add(Dependency::Wr, (write.transaction, step), reader);
            }
        }
        let with_ends = |number: u32| {
            let fact = facts[number as usize];
            Some((
                fact.earlier.version,
                (writer(fact.later.version)?.transaction, number),
            ))
        };
        let mut successors: Vec<(u32, End)> = chosen.filter_map(with_ends).collect();
        successors.sort_unstable();
        successors.dedup_by_key(|it| (it.0, it.1.0));
        for group in successors.chunk_by(|a, b| a.0 == b.0) {
            let version = group[0].0;
            let writers: Vec<End> = group.iter().map(|it| it.1).collect();
            if let Some(write) = writer(version) {
                for later in writers.iter().filter(|it| (it.1 as usize) < firm) {
                    graph.add(Dependency::Ww, (write.transaction, write.step), *later);
                }
            }
            let reads = &self.reads[self.reads.partition_point(|it| it.0 < version)..];
            let reads = &reads[..reads.partition_point(|it| it.0 == version)];
            graph.add_overwrites(reads.iter().map(|it| it.1), &writers);
        }
        graph
    }

    fn publish(
        &mut self,
        Attempt {
            inference,
            facts,
            contradiction,
            mut cycles,
        }: Attempt,
    ) {
        let (words, writes) = (self.report.words, self.writes);
        // An inferred edge holds only under the models from which it follows, so it rules out no weaker one.
        let (floor, order) = match inference {
            Inference::None => (Class::G0, Order::None),
            Inference::Writes(order) | Inference::Reads(order) => (Class::Single, order),
        };
        if let Some(cycle) = contradiction {
            let facts: Vec<Fact> = cycle
                .links
                .iter()
                .map(|it| facts[it.effect as usize])
                .collect();
            let proves = if order == Order::None {
                Kind::CYCLIC_VERSIONS
            } else {
                Kind::cycle(floor, order)
            };
            self.report
                .add_anomaly(cyclic_versions(words, writes, &facts), proves);
        }
        let explain = |link: Link| {
            let fact = facts[link.effect as usize];
            let (value, reason) = (version_name(words, writes, fact.later), fact.reason(words));
            format!(
                "{}, and {} wrote the later value {value} ({reason})",
                words.step(link.cause),
                words.transaction(link.to)
            )
        };
        cycles
            .iter_mut()
            .for_each(|it| it.order = it.order.max(order));
        cycles.shared_sort_by_key(|it| (it.class, it.order, it.links.len()));
        cycles.dedup_by_key(|it| (it.class, it.order));
        for cycle in cycles {
            self.report.add_cycle(
                &cycle,
                Kind::cycle(cycle.class.max(floor), cycle.order),
                &explain,
            );
        }
    }
}

fn version_name(words: Words, writes: &Writes, sight: Sight) -> String {
    match (sight.version as usize) < writes.len() {
        true => words.names.value(writes.get(sight.version).value),
        false => "nil".to_owned(),
    }
}

fn cyclic_versions(words: Words, writes: &Writes, facts: &[Fact]) -> Anomaly {
    let sentence = |fact: &Fact| {
        let [earlier, later] = [fact.earlier, fact.later].map(|it| version_name(words, writes, it));
        format!("{earlier} is before {later}, since {}", fact.reason(words))
    };
    let sentences: Vec<String> = facts.iter().map(sentence).collect();
    let steps: Vec<u32> = facts
        .iter()
        .flat_map(|it| [it.earlier.step, it.later.step])
        .filter(|it| *it != NONE)
        .collect();
    let text = format!(
        "the values of {} have no order: {}",
        words.key(facts[0].later.step),
        sentences.join("; ")
    );
    Anomaly::new(Kind::CYCLIC_VERSIONS.name(), text, words.indices(&steps))
}
