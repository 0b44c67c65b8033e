//! The checker of lists. A read shows all appends so far, so the longest read of a key is the order of its versions.

use super::anomalies::{Class, Kind, Order};
use super::cycles;
use super::explain::Words;
use super::graph::{Builder, Dependency, End, Graph, Link};
use super::list_order;
use super::models::Options;
use super::overlap::{self, Schedule};
use super::report::{self, Report};
use super::store::{NONE, Stored, Transactions};
use super::writes::{Write, Writes};
use crate::{Anomaly, Findings, Names};

/// Checks transactions that append to lists and read them.
///
/// The result is unknown if a value is appended to a key twice, unless other keys show an anomaly.
pub fn list_append(history: &Transactions, options: &Options, names: &dyn Names) -> Findings {
    let words = Words { history, names };
    let is_foreign = |step: &Stored| matches!(step, Stored::Write { .. } | Stored::Read { .. });
    if let Some(findings) = report::misfit(words, is_foreign, "rw-register") {
        return findings;
    }
    let writes = Writes::new(history);
    let mut checker = Checker {
        history,
        writes: &writes,
        report: Report::new(history, &writes, options, names),
        graph: Builder::new(history.len()),
        lists: vec![List::default(); history.lists.len()],
        longest: vec![NONE; history.keys.len()],
        seen_in: vec![NONE; writes.len()],
        latest_reads: Vec::new(),
        rivals: Vec::new(),
    };
    if options.assumptions.orders().next().is_some() {
        // A key whose reads have no common order has gone back for somebody.
        checker.report.forbidden.add(Kind::INCOMPATIBLE_ORDER);
    }
    let keys = (0..history.keys.len() as u32).filter(|it| writes.is_traceable(*it));
    checker.find_witnesses();
    keys.clone().for_each(|key| checker.trace_key(key));
    history
        .for_each_access(|transaction, key, steps| checker.check_access(transaction, key, steps));
    checker.latest_reads.sort_unstable();
    keys.for_each(|key| checker.order_key(key));

    let Checker {
        mut report,
        mut graph,
        rivals,
        lists,
        longest,
        ..
    } = checker;
    let wanted = report.wanted();
    report.add_orders(&mut graph, wanted);
    let graph = graph.finish();
    for cycle in cycles::find(&graph, history, wanted, report.is_convicted()) {
        report.add_cycle(&cycle, Kind::cycle(cycle.class, cycle.order), &|link| {
            explain(words, link)
        });
    }
    if !report.is_convicted() {
        check_overlap(&mut report, &graph, &rivals);
    }
    list_order::check(&mut report, &writes, options.assumptions, &|key| {
        let list = lists.get(longest[key as usize] as usize);
        list.map_or_else(Vec::new, |it| it.steps(&writes))
    });
    // Without any cycle the history is serializable, which is more than these models demand.
    let beyond = Vec::from_iter(options.beyond_anomalies());
    if !beyond.is_empty() && !cycles::components(&graph, Order::None).is_empty() {
        beyond.iter().for_each(|it| report.leave_unchecked(it));
    }
    report.finish(&writes, options)
}

/// Under snapshot isolation, checks that the appends which nobody read can be given an order.
fn check_overlap(report: &mut Report, graph: &Graph, rivals: &[Vec<End>]) {
    let (words, wanted) = (report.words, report.wanted());
    for (order, name) in [
        (Order::None, "PL-SI-cycle-exists"),
        (
            Order::Process,
            "strong-session-snapshot-isolation-cycle-exists",
        ),
        (Order::Realtime, "strong-snapshot-isolation-cycle-exists"),
    ] {
        if !wanted.has_cycle(Class::Nonadjacent, order) || wanted.has_cycle(Class::G2, order) {
            continue;
        }
        match overlap::schedule(graph, order, rivals) {
            Schedule::Impossible(steps) if steps.len() >= 2 => {
                let text = format!(
                    "{} and {}, so one must commit before the other begins; no read shows which, but every order closes a cycle",
                    words.step(steps[0]),
                    words.step(steps[1])
                );
                let anomaly =
                    Anomaly::new(name, text, words.indices(&steps[..steps.len().min(16)]));
                return report.add_anomaly(anomaly, Kind::cycle(Class::Nonadjacent, order));
            }
            Schedule::Undecided => {
                let why = "appends that nobody read have too many orders to try all; a last read of each key would show their order";
                report.findings.unknown = Some(why.to_owned());
            }
            Schedule::Found | Schedule::Impossible(_) => {}
        }
    }
}

fn explain(words: Words, link: Link) -> String {
    let (cause, writer, value) = (
        words.step(link.cause),
        words.who(link.effect),
        words.value(link.effect),
    );
    match link.dependency {
        Dependency::Ww => format!("{cause}, and {writer} appended {value} after it"),
        _ => format!("{cause}, without the {value} that {writer} appended"),
    }
}

/// What is known of a stored list, and so of each read that shows a prefix of it.
#[derive(Clone, Default)]
struct List {
    /// A read that shows all of it.
    witness: u32,
    /// The write of each element, or [`NONE`].
    writes: Vec<u32>,
    /// Whether each element is the first occurrence of a committed append.
    is_version: Vec<bool>,
    /// Number of elements at its beginning that it shares with the longest list of its key.
    common: usize,
    /// Places of the first element that nobody wrote, that a failed transaction wrote, and that occurs for the second time.
    garbage: Option<usize>,
    aborted: Option<usize>,
    duplicate: Option<usize>,
}

impl List {
    /// The step that appended each element, or [`NONE`] if it is no version.
    fn steps(&self, writes: &Writes) -> Vec<u32> {
        let step = |(write, is_version): (&u32, &bool)| match is_version {
            true => writes.get(*write).step,
            false => NONE,
        };
        self.writes.iter().zip(&self.is_version).map(step).collect()
    }
}

struct Checker<'a> {
    history: &'a Transactions,
    writes: &'a Writes,
    report: Report<'a>,
    graph: Builder,
    lists: Vec<List>,
    /// For each key its longest list, or [`NONE`].
    longest: Vec<u32>,
    /// For each write the list in which it was seen last, or [`NONE`].
    seen_in: Vec<u32>,
    /// Reads that show every version that anybody read, with their keys.
    latest_reads: Vec<(u32, End)>,
    /// For each key that has several, the committed appends that nobody read.
    rivals: Vec<Vec<End>>,
}

impl Checker<'_> {
    fn find_witnesses(&mut self) {
        for (step, stored) in self.history.steps.iter().enumerate().rev() {
            if let Stored::ReadList { list, len, .. } = *stored
                && len as usize == self.history.lists[list as usize].len()
            {
                self.lists[list as usize].witness = step as u32;
            }
        }
    }

    fn trace_key(&mut self, key: u32) {
        let history = self.history;
        let lists = &history.keys[key as usize].lists;
        let Some(&longest) = lists
            .iter()
            .rev()
            .max_by_key(|it| history.lists[**it as usize].len())
        else {
            return;
        };
        self.longest[key as usize] = longest;
        for &list in lists {
            let pairs = history.lists[list as usize]
                .iter()
                .zip(&history.lists[longest as usize]);
            self.lists[list as usize].common = pairs.take_while(|(a, b)| a == b).count();
            self.trace_list(key, list);
        }
    }

    /// Finds the writer of each element, and the anomalies that lie in the list itself.
    fn trace_list(&mut self, key: u32, number: u32) {
        let elements = &self.history.lists[number as usize];
        let list = &mut self.lists[number as usize];
        let read = list.witness;
        let mut failed: Option<Write> = None;
        list.writes = elements
            .iter()
            .map(|it| self.writes.find(key, *it).unwrap_or(NONE))
            .collect();
        list.is_version = vec![false; elements.len()];
        for (place, &found) in list.writes.iter().enumerate() {
            if found == NONE {
                list.garbage.get_or_insert(place);
                continue;
            }
            if std::mem::replace(&mut self.seen_in[found as usize], number) == number {
                list.duplicate.get_or_insert(place);
                continue;
            }
            let write = self.writes.get(found);
            if !self.report.observe(write) {
                list.aborted.get_or_insert(place);
                failed = Some(write);
                continue;
            }
            list.is_version[place] = true;
            if let Some(failed) = failed.take() {
                self.report.add(
                    Kind::DIRTY_UPDATE,
                    &[failed.step, write.step, read],
                    |words| {
                        let (value, who) = (words.value(failed.step), words.who(failed.step));
                        format!(
                            "{} behind {value}, although {who}, which appended that, failed",
                            words.step(write.step)
                        )
                    },
                );
            }
            let previous = (write.previous != NONE)
                .then(|| self.history.step(write.previous).written())
                .flatten();
            if previous
                .and_then(|it| self.writes.find(key, it))
                .is_some_and(|it| self.seen_in[it as usize] != number)
            {
                self.report.add(Kind::INCOMPATIBLE_ORDER, &[write.step, read], |words| {
                    let (first, second) = (words.value(write.previous), words.value(write.step));
                    let read = format!("{} read it as {}", words.who(read), words.list(&elements[..elements.len().min(place + 2)]));
                    format!("{} and then {second}, but {read}, where {first} is not before {second}", words.step(write.previous))
                });
            }
        }
    }

    /// Checks the steps of one transaction on one key.
    fn check_access(&mut self, transaction: u32, key: u32, steps: &[u32]) {
        let history = self.history;
        if !self.writes.is_traceable(key) {
            return;
        }
        let last_append = steps
            .iter()
            .rposition(|it| history.step(*it).written().is_some());
        let mut last_read = None;
        for (place, &step) in steps.iter().enumerate() {
            if history.step(step).written().is_some() {
                continue;
            }
            let appends = &steps[last_read.map_or(0, |it| it + 1)..place];
            self.check_internal(step, last_read.map(|it| steps[it]), appends);
            last_read = Some(place);
            let appends_later = last_append.is_some_and(|it| it > place);
            let version = self.check_read(transaction, key, step, appends_later);
            if place == 0 && appends_later && version != NONE {
                self.report.update(version, step);
            }
        }
    }

    /// A read must show the transaction's read before it, if there is one, and then its appends since.
    fn check_internal(&mut self, read: u32, earlier: Option<u32>, appends: &[u32]) {
        let history = self.history;
        let own = appends.iter().filter_map(|it| history.step(*it).written());
        let elements = history.elements(read);
        let (before, after) = elements.split_at(elements.len().saturating_sub(appends.len()));
        if own.clone().eq(after.iter().copied())
            && earlier.is_none_or(|it| history.elements(it) == before)
        {
            return;
        }
        self.report.add(Kind::INTERNAL, &[read], |words| {
            let known = earlier.map_or(&[][..], |it| history.elements(it));
            let expected = words.list(&known.iter().copied().chain(own).collect::<Vec<_>>());
            let verb = if earlier.is_some() { "be" } else { "end with" };
            format!(
                "{}, but by its own earlier steps the list must {verb} {expected}",
                words.step(read)
            )
        });
    }

    /// Checks a read and adds its edges. Returns the version that it shows, or [`NONE`].
    fn check_read(&mut self, transaction: u32, key: u32, read: u32, appends_later: bool) -> u32 {
        let Stored::ReadList { list, len, .. } = self.history.step(read) else {
            self.add_overwrite(key, (transaction, read), 0);
            return self.writes.initial(key);
        };
        let len = len as usize;
        self.check_elements(key, read, list, len);
        let list = &self.lists[list as usize];
        if appends_later {
            let mut shown = list.writes[..len]
                .iter()
                .filter(|it| **it != NONE)
                .map(|it| self.writes.get(*it));
            if let Some(write) = shown.find(|it| it.transaction == transaction && it.step > read) {
                self.report.future_read(read, write);
            }
        }
        let version = list.writes[len - 1];
        if let Some(place) = list.is_version[..len].iter().rposition(|it| *it) {
            let write = self.writes.get(list.writes[place]);
            if write.transaction == transaction {
                // The ww edges of its own append say all that this read could.
                return version;
            }
            if write.last != write.step && place == len - 1 {
                self.report.intermediate_read(read, write);
            }
            self.graph.add(
                Dependency::Wr,
                (write.transaction, write.step),
                (transaction, read),
            );
        }
        if len <= list.common {
            self.add_overwrite(key, (transaction, read), len);
        }
        version
    }

    fn check_elements(&mut self, key: u32, read: u32, list: u32, len: usize) {
        let (history, list) = (self.history, &self.lists[list as usize]);
        let elements = history.elements(read);
        if let Some(place) = list.garbage.filter(|it| *it < len) {
            self.report.garbage_read(read, elements[place]);
        }
        if let Some(place) = list.aborted.filter(|it| *it < len) {
            self.report
                .aborted_read(read, self.writes.get(list.writes[place]));
        }
        if let Some(place) = list.duplicate.filter(|it| *it < len) {
            let write = self.writes.get(list.writes[place]).step;
            self.report
                .add(Kind::DUPLICATE_ELEMENTS, &[write, read], |words| {
                    format!(
                        "{} with {} twice, which {} appended once",
                        words.step(read),
                        words.value(write),
                        words.who(write)
                    )
                });
        }
        if list.common < len {
            let other = self.lists[self.longest[key as usize] as usize].witness;
            self.report
                .add(Kind::INCOMPATIBLE_ORDER, &[read, other], |words| {
                    let [here, there] = [read, other]
                        .map(|it| words.names.value(history.elements(it)[list.common]));
                    let reads = format!(
                        "{}, and {} as {}",
                        words.step(read),
                        words.who(other),
                        words.value(other)
                    );
                    format!(
                        "{reads}: element {} is {here} in one and {there} in the other",
                        list.common + 1
                    )
                });
        }
    }

    /// Adds the rw edge of a read that shows the first `len` elements of the key's longest list.
    fn add_overwrite(&mut self, key: u32, reader: End, len: usize) {
        let next = self
            .lists
            .get(self.longest[key as usize] as usize)
            .and_then(|list| {
                let skipped = list.is_version[len..].iter().position(|it| *it)?;
                Some(self.writes.get(list.writes[len + skipped]))
            });
        match next {
            Some(write) => self
                .graph
                .add(Dependency::Rw, reader, (write.transaction, write.step)),
            None => self.latest_reads.push((key, reader)),
        }
    }

    /// Adds the ww edges of a key. A committed append that nobody read comes after all that were read, and after all reads.
    fn order_key(&mut self, key: u32) {
        let mut last = None;
        if let Some(list) = self.lists.get(self.longest[key as usize] as usize) {
            for (write, _) in list.writes.iter().zip(&list.is_version).filter(|it| *it.1) {
                let write = self.writes.get(*write);
                let end = (write.transaction, write.step);
                if let Some(previous) = last.replace(end) {
                    self.graph.add(Dependency::Ww, previous, end);
                }
            }
        }
        let unread = self
            .writes
            .of_key(key)
            .filter(|it| self.seen_in[*it as usize] == NONE)
            .map(|it| self.writes.get(it));
        let committed = unread.filter(|it| self.report.committed[it.transaction as usize]);
        let mut writers: Vec<End> = committed.map(|it| (it.transaction, it.step)).collect();
        writers.sort_unstable();
        writers.dedup_by_key(|it| it.0);
        if let Some(last) = last {
            writers
                .iter()
                .for_each(|writer| self.graph.add(Dependency::Ww, last, *writer));
        }
        let reads = &self.latest_reads[self.latest_reads.partition_point(|it| it.0 < key)..];
        let reads = &reads[..reads.partition_point(|it| it.0 == key)];
        self.graph
            .add_overwrites(reads.iter().map(|it| it.1), &writers);
        if writers.len() > 1 {
            self.rivals.push(writers);
        }
    }
}
