//! Checks of lists that need the place of each append, where the graph of dependencies has only its neighbours: atomic visibility,
//! prefixes of one order of commits, and keys that never go back.
//!
//! They run on a history without another anomaly, so each read is a prefix of its key's longest.

use super::anomalies::{Class, Kind, Order};
use super::cycles;
use super::graph::{Builder, Dependency, Slot};
use super::models::Assumptions;
use super::report::Report;
use super::store::NONE;
use super::visibility::{View, Visibility};
use super::writes::Writes;
use crate::Anomaly;

/// Most reads that the sentence about a long fork names.
const READS_SHOWN: usize = 4;

/// The appends of each key, in the order of its longest read.
pub(super) struct ListOrder<'a> {
    writes: &'a Writes,
    /// The steps of the appends, key after key. An element that no committed transaction appended is [`NONE`].
    appends: Vec<u32>,
    /// The place in `appends` at which each key begins, and their end.
    starts: Vec<u32>,
    /// For each step its place in `appends`, or [`NONE`].
    places: Vec<u32>,
}

/// Runs those checks that the options ask for and the search for cycles does not cover. `longest` gives the steps of a key's appends.
pub(super) fn check(
    report: &mut Report,
    writes: &Writes,
    assumptions: Assumptions,
    longest: &dyn Fn(u32) -> Vec<u32>,
) {
    let forbidden = report.forbidden;
    let is_open = |kind, class| forbidden.has(kind) && !forbidden.has_cycle(class, Order::None);
    let is_atomic = is_open(Kind::OTV, Class::Single);
    let is_prefix = is_open(Kind::LONG_FORK, Class::Nonadjacent);
    if report.is_convicted() || !(is_atomic || is_prefix || assumptions.orders().next().is_some()) {
        return;
    }
    let lists = ListOrder::new(report, writes, longest);
    if is_atomic {
        lists.check_visibility(report);
    }
    if is_prefix && !report.is_convicted() {
        lists.check_prefixes(report);
    }
    for order in assumptions.orders() {
        lists.check_keys(report, order);
    }
}

impl<'a> ListOrder<'a> {
    fn new(report: &Report, writes: &'a Writes, longest: &dyn Fn(u32) -> Vec<u32>) -> Self {
        let history = report.words.history;
        let (mut appends, mut starts) = (Vec::new(), vec![0]);
        for key in 0..history.keys.len() as u32 {
            appends.extend(longest(key));
            starts.push(appends.len() as u32);
        }
        let mut places = vec![NONE; history.steps.len()];
        for (place, &step) in (0..).zip(&appends).filter(|it| *it.1 != NONE) {
            places[step as usize] = place;
        }
        ListOrder {
            writes,
            appends,
            starts,
            places,
        }
    }

    /// Each read, up to the first append of its own transaction.
    fn views(&self, report: &Report) -> Vec<View> {
        let (history, mut views) = (report.words.history, Vec::new());
        history.for_each_access(|reader, key, steps| {
            let start = self.starts[key as usize];
            let own = steps.iter().map(|it| self.places[*it as usize]).min();
            let is_read = |it: &&u32| history.step(**it).written().is_none();
            let reads = steps.iter().filter(|_| self.writes.is_traceable(key));
            views.extend(reads.filter(is_read).map(|&step| View {
                key,
                reader,
                step,
                shown: start
                    ..(start + history.elements(step).len() as u32).min(own.unwrap_or(NONE)),
            }));
        });
        views
    }

    fn check_visibility(&self, report: &mut Report) {
        let visibility = Visibility::new(report, self.writes, self.views(report), &self.appends);
        visibility.check(report, |level, demands| {
            let mut missed = None;
            demands(&mut |demand| {
                if self.places[demand.write as usize] >= demand.view.shown.end {
                    missed.get_or_insert(demand);
                }
            });
            Some(visibility.missed(level, missed?))
        });
    }

    /// Checks that one order of commits has a prefix for each transaction to read from.
    ///
    /// The graph has a node for the commit of each transaction, one for its snapshot, and one for the end of each key's longest read.
    fn check_prefixes(&self, report: &mut Report) {
        let (words, history) = (report.words, report.words.history);
        let count = history.len() as u32;
        let mut graph = Builder::new(2 * history.len() + history.keys.len());
        let mut add = |from, to, read| graph.add(Dependency::Ww, (from, read), (to, NONE));
        // The node that follows the first elements of a key's list, which end at `place`.
        let next = |key: u32, place: u32| {
            let rest = &self.appends[place as usize..self.starts[key as usize + 1] as usize];
            let step = rest.iter().find(|it| **it != NONE);
            step.map_or(2 * count + key, |it| history.owner(*it))
        };
        let last_appender = |key: u32| {
            let [start, end] = [key, key + 1].map(|it| self.starts[it as usize] as usize);
            let step = self.appends[start..end].iter().rfind(|it| **it != NONE);
            step.map(|it| history.owner(*it))
        };
        for transaction in history
            .numbers()
            .filter(|it| report.committed[*it as usize])
        {
            add(count + transaction, transaction, NONE);
            for step in history.steps_of(transaction) {
                let (stored, place) = (history.step(step), self.places[step as usize]);
                match place {
                    _ if stored.written().is_none() => {}
                    // Its earlier append ends the list, which puts it before the others that nobody read.
                    NONE if last_appender(stored.key()) == Some(transaction) => {}
                    NONE => add(2 * count + stored.key(), transaction, NONE),
                    _ => add(transaction, next(stored.key(), place + 1), NONE),
                }
            }
        }
        for view in self.views(report) {
            let snapshot = count + view.reader;
            let shown = &self.appends[view.shown.start as usize..view.shown.end as usize];
            if let Some(newest) = shown.iter().rfind(|it| **it != NONE) {
                add(history.owner(*newest), snapshot, view.step);
            }
            add(snapshot, next(view.key, view.shown.end), view.step);
        }
        let Some(cycle) = cycles::find_any(&graph.finish()) else {
            return;
        };
        let reads = cycle
            .links
            .iter()
            .map(|it| it.cause)
            .filter(|it| *it != NONE);
        let shown = Vec::from_iter(reads.take(READS_SHOWN).map(|it| words.step(it)));
        let text = format!(
            "no order of the commits lets each transaction read from a prefix of it: {}",
            shown.join("; ")
        );
        let members = cycle.links.iter().filter(|it| it.from < 2 * count);
        let mut members = Vec::from_iter(members.map(|it| history.get(it.from % count).index));
        members.sort_unstable();
        members.dedup();
        let anomaly = Anomaly::new(Kind::LONG_FORK.name(), text, members);
        report.add_anomaly(anomaly, Kind::LONG_FORK);
    }

    /// Checks that no step stands earlier in its list than a step of a transaction that is before its own in this order.
    fn check_keys(&self, report: &mut Report, order: Order) {
        let (words, history) = (report.words, report.words.history);
        // A read stands between two appends. An append that nobody read stands after all.
        let position = |step: u32| match (history.step(step), self.places[step as usize]) {
            (stored, _) if stored.written().is_none() => 2 * history.elements(step).len() as u64,
            (_, NONE) => u64::MAX,
            (stored, place) => 2 * u64::from(place - self.starts[stored.key() as usize]) + 1,
        };
        let mut events = Vec::new();
        for transaction in history
            .numbers()
            .filter(|it| report.committed[*it as usize])
        {
            let Some(slot) = Slot::of(history, transaction, order) else {
                continue;
            };
            for step in history.steps_of(transaction) {
                let line = (history.step(step).key(), slot.line);
                if self.writes.is_traceable(line.0) {
                    events.extend([
                        (line, slot.begin, false, step),
                        (line, slot.end, true, step),
                    ]);
                }
            }
        }
        events.sort_unstable();
        let went_back = events.chunk_by(|a, b| a.0 == b.0).find_map(|line| {
            let mut furthest: Option<(u64, u32)> = None;
            line.iter().find_map(|&(_, _, is_end, step)| {
                if is_end {
                    furthest = furthest.max(Some((position(step), step)));
                }
                let earlier = furthest.filter(|it| !is_end && it.0 > position(step))?;
                Some((earlier.1, step))
            })
        });
        let Some((earlier, later)) = went_back else {
            return;
        };
        let (name, when) = match order {
            Order::Process => ("not-sequential-key", "later in the same process"),
            _ => ("not-linearizable-key", "after it had ended"),
        };
        let (first, second) = (words.step(earlier), words.step(later));
        let text = format!("{first}, and {when} {second}, which is an earlier state of that list");
        let anomaly = Anomaly::new(name, text, words.indices(&[earlier, later]));
        report.add_anomaly(anomaly, Kind::cycle(Class::Single, order));
    }
}
