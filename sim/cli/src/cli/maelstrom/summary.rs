//! What a test prints: the figures that the challenges of Gossip Glomers ask for, the verdict, and its cause.

use std::ops::Range;

use netsplit_checkers::Figure;
use netsplit_program::Record;
use netsplit_testbed::run::Run;

use super::results::{ratio, total};
use netsplit_report::{counted, list_item, tested};

/// Largest number of faults that are listed.
const MOST_FAULTS: usize = 8;

/// Least and greatest figures of several runs.
#[derive(Default)]
pub(super) struct Spread {
    runs: u64,
    /// In hundredths.
    messages_per_operation: Extremes,
    median_latency: Extremes,
    longest_latency: Extremes,
}

#[derive(Default, Clone, Copy)]
struct Extremes(Option<(u64, u64)>);

impl Extremes {
    fn add(&mut self, value: u64) {
        let (least, most) = self.0.unwrap_or((value, value));
        self.0 = Some((least.min(value), most.max(value)));
    }

    fn text(self, show: impl Fn(u64) -> String) -> Option<String> {
        self.0.map(|(least, most)| match least == most {
            true => show(least),
            false => format!("{} to {}", show(least), show(most)),
        })
    }
}

impl Spread {
    pub(super) fn add(&mut self, record: &Record) {
        self.runs += 1;
        let hundredths = record.network.servers.sent * 100 / record.network.operations.max(1);
        self.messages_per_operation.add(hundredths);
        if let Some([_, median, _, _, longest]) = stable_latencies(record) {
            self.median_latency.add(median);
            self.longest_latency.add(longest);
        }
    }

    /// Its row, if there are several runs and their nodes have sent messages.
    fn row(&self) -> Option<(String, String)> {
        let messages = self.messages_per_operation;
        messages.0.filter(|(_, most)| self.runs > 1 && *most > 0)?;
        let mut text = format!("msgs-per-op {}", messages.text(|it| ratio(it, 100, 2))?);
        let millis = |extremes: Extremes| extremes.text(|it| it.to_string());
        if let Some((median, longest)) =
            millis(self.median_latency).zip(millis(self.longest_latency))
        {
            text += &format!("; stable latency: median {median} ms, max {longest} ms");
        }
        Some((format!("{} valid seeds", self.runs), text))
    }
}

fn stable_latencies(record: &Record) -> Option<[u64; 5]> {
    record
        .findings
        .figures
        .iter()
        .find_map(|figure| match figure {
            ("stable-latencies", Figure::Quantiles(values)) => Some(*values),
            _ => None,
        })
}

/// As in `seed 3` or `12 seeds (0..12)`.
pub(super) fn seeds(seeds: &Range<u64>) -> String {
    match seeds.end - seeds.start {
        1 => format!("seed {}", seeds.start),
        count => format!("{count} seeds ({seeds:?})"),
    }
}

/// The figures of a run, and those of all valid runs.
pub(super) fn figures(record: &Record, spread: &Spread) -> String {
    let (all, network) = (total(record), record.network);
    let mut rows = Vec::new();
    for (name, it) in record.operations.iter().filter(|it| it.1.count() > 0) {
        let counts = format!("{} ok, {} failed, {} unknown", it.ok, it.fail, it.info);
        rows.push(((*name).to_owned(), counts));
    }
    if all.count() > 0 {
        let (share, operations) = (
            ratio(all.ok * 100, all.count(), 2),
            counted(all.count(), "operation"),
        );
        rows.push(("availability".into(), format!("{share} % of {operations}")));
        let rate = ratio(network.servers.sent, network.operations, 2);
        let messages = counted(network.servers.sent, "message");
        rows.push((
            "msgs-per-op".into(),
            format!("{rate} ({messages} between nodes and services)"),
        ));
    }
    if let Some([_, median, p95, p99, longest]) = stable_latencies(record) {
        let text = format!("median {median} ms, p95 {p95} ms, p99 {p99} ms, max {longest} ms");
        rows.push(("stable latency".into(), text));
    }
    rows.extend(spread.row());
    let width = rows.iter().map(|it| it.0.len()).max().unwrap_or(0);
    let lines = rows
        .iter()
        .map(|(name, text)| format!("  {name:width$}  {text}\n"));
    lines.collect()
}

/// The faults of a run, and what it has violated or could not decide.
pub(super) fn course(run: &Run) -> String {
    let faults = run.faults.iter().take(MOST_FAULTS).map(|fault| {
        let lasted = fault.lasted(run.ended).map(|it| format!(", for {it}"));
        format!(
            "at {}: {}{}",
            fault.at,
            fault.text,
            lasted.unwrap_or_default()
        )
    });
    let more = run
        .faults
        .len()
        .checked_sub(MOST_FAULTS)
        .filter(|more| *more > 0);
    let more = more.map(|more| format!("and {}", counted(more, "more fault")));
    let violations = tested::all_violations(run).map(|it| format!("VIOLATED {it}"));
    let unknown = run.unknown.iter().map(|why| format!("UNKNOWN {why}"));
    let items = faults.chain(more).chain(violations).chain(unknown);
    items
        .map(|item| list_item(item.trim_end()) + "\n")
        .collect()
}
