//! One run of a scenario at a constant rate, and the judgement whether the system has sustained it.

use std::ops::Range;

use netsplit::{Span, Time};
use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::performance::Performance;
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};
use toml::{Table, Value};

use super::{End, IGNORED_KEYS, Limit};
use crate::figures::{Figure, Figures};

/// Limits of a scenario file.
const MOST_CLIENTS: u64 = 10_000;
const MOST_RATE: f64 = 1e6;

/// Rate and measured seconds of each pilot. The next one is run if the system starts too late or lags too long for it.
const PILOTS: [(f64, f64); 4] = [(20.0, 16.0), (5.0, 64.0), (1.25, 256.0), (0.25, 1024.0)];

/// Measured time of a probe in periods of synchronisation: the least, and the usual.
const PERIODS: Range<f64> = 4.0..8.0;
/// The same in seconds, where periods are short.
const SECONDS: Range<f64> = 0.25..1.0;
/// Operations in the measured time: it is lengthened for the first number, and shortened for the second.
const OPERATIONS: Range<f64> = 2_000.0..10_000.0;
/// Time under load before the measured time, as a share of it.
const SETTLING: f64 = 0.3;

/// Factor by which a probe is lengthened to confirm that the backlog grows, if the network loses messages. A loss can hold writes back
/// until a timeout that is longer than the probe, and the pilot has too few messages to show that.
const CONFIRMATION: f64 = 8.0;

/// Share of the largest probe that a scenario gets if it limits no link, disk or processor. Most such searches end at that probe.
const UNLIMITED_SHARE: f64 = 0.25;

/// Time between two operations of a client: in latencies at light load, and the least in seconds.
const PAUSE: (f64, f64) = (20.0, 0.04);
/// Share of the writes by which the backlog may grow, and of the operations that may fail.
const SLACK: f64 = 0.015;

/// Result of a run at one rate.
pub(super) struct Probe {
    /// Offered operations a second.
    pub(super) rate: f64,
    /// The part of that rate which the system has served and replicated.
    pub(super) delivered: f64,
    /// Reason why the rate is not sustained.
    pub(super) overload: Option<End>,
    pub(super) figures: Figures,
    pub(super) limits: Vec<Limit>,
    pub(super) clients: u64,
}

/// Behaviour at light load. Times are in seconds.
#[derive(Default)]
struct Light {
    /// Time from which the cluster is ready.
    ready: f64,
    /// Mean latency.
    latency: f64,
    /// The 99th percentile of lag, which is about the interval of a protocol that synchronises periodically.
    lag: f64,
    /// Share of the operations that succeed, less its sampling error. Some fail by design, such as a change of a missing key.
    success: f64,
}

/// Runs a scenario at any rate.
pub(super) struct Prober<'a> {
    modes: &'a [&'a dyn AnyMode],
    path: &'a str,
    /// The scenario without [`IGNORED_KEYS`].
    document: Document,
    seed: u64,
    servers: u64,
    least_clients: u64,
    most_operations: f64,
    light: Light,
}

impl<'a> Prober<'a> {
    /// Runs the pilot, and returns it too.
    pub(super) fn start(
        modes: &'a [&'a dyn AnyMode],
        source: &'a Source,
        seed: u64,
        most_operations: u64,
    ) -> Result<(Prober<'a>, Probe), ScenarioError> {
        let scenario = modes::read(modes, source)?;
        let without = |document: Document, path: &&[&str]| document.with(path, None);
        let document = IGNORED_KEYS.iter().fold(Document::read(source)?, without);
        let clients = document.at(&["workload", "clients"]);
        let least_clients = clients.and_then(Value::as_integer).unwrap_or(1) as u64;
        let mode = modes.iter().find(|it| it.name() == scenario.mode());
        let warm_up = mode.map_or(0, |mode| mode.load().warm_up) as f64;
        let mut prober = Prober {
            modes,
            path: &source.path,
            document,
            seed,
            servers: (scenario.nodes().len() as u64 - least_clients).max(1),
            least_clients,
            most_operations: most_operations as f64,
            light: Light::default(),
        };
        let mut pilot = prober.pilot(warm_up, PILOTS[0])?;
        for next in &PILOTS[1..] {
            if pilot.overload.is_some() {
                pilot = prober.pilot(warm_up, *next)?;
            }
        }
        if pilot.limits.is_empty() {
            prober.most_operations *= UNLIMITED_SHARE;
        }
        Ok((prober, pilot))
    }

    /// Runs a light load from the start, and learns from it.
    fn pilot(&mut self, warm_up: f64, (rate, window): (f64, f64)) -> Result<Probe, ScenarioError> {
        let clients = self.least_clients;
        let mut run = self.run((rate, clients), 0.0, warm_up..warm_up + window)?;
        let responses = run.operations.iter().filter_map(|it| it.succeeded());
        let first = responses.min().map(|at| seconds(at.since(Time::ZERO)));
        // Each client waits before its first operation, so the first success can be some pauses late.
        let ready = first.map_or(f64::MAX, |first| warm_up.max(first * 1.5));
        let is_ready = ready <= warm_up + window / 2.0;
        let is_whole = run.window.end >= Time::ZERO + span(warm_up + window);
        if is_ready && is_whole {
            run.window.start = Time::ZERO + span(ready);
        }
        let mut probe = measure(&run, rate, clients);
        let (share, ended) = success(&run);
        self.light = Light {
            ready,
            latency: mean_latency(&run),
            lag: probe.figures.get(Figure::LagP99).unwrap_or(0.0) / 1e3,
            success: share - 3.0 * (share * (1.0 - share) / ended.max(1.0)).sqrt(),
        };
        probe.overload = match () {
            () if !is_whole => Some(End::Breakdown),
            () if !is_ready => Some(End::Failures),
            () if self.light.lag * PERIODS.start > window => Some(End::Backlog),
            () => None,
        };
        Ok(probe)
    }

    /// Mean time between two operations of a client. It is so long that a client rarely waits for its last response.
    fn pause(&self) -> f64 {
        (self.light.latency * PAUSE.0).max(PAUSE.1)
    }

    /// Measured time of a probe: the least, and the usual.
    fn windows(&self) -> Range<f64> {
        let period = self.light.lag.max(self.pause() / 2.0);
        (period * PERIODS.start).max(SECONDS.start)..(period * PERIODS.end).max(SECONDS.end)
    }

    /// Highest rate at which the shortest probe stays within the limit of operations.
    pub(super) fn largest_rate(&self) -> f64 {
        (self.most_operations / (self.windows().start * (1.0 + SETTLING))).min(MOST_RATE)
    }

    /// Runs the scenario at a rate.
    pub(super) fn probe(&self, rate: f64) -> Result<Probe, ScenarioError> {
        let windows = self.windows();
        let most = OPERATIONS.end.min(self.most_operations / (1.0 + SETTLING));
        let window = windows.end.max(OPERATIONS.start / rate);
        let window = window.min(most / rate).max(windows.start);
        let probe = self.probe_for(rate, window)?;
        let longest = self.most_operations / (1.0 + SETTLING) / rate;
        let longer = (window * CONFIRMATION).min(longest).min(PILOTS[0].1);
        match probe.overload == Some(End::Backlog) && self.loses_messages() && longer > window {
            true => self.probe_for(rate, longer),
            false => Ok(probe),
        }
    }

    fn loses_messages(&self) -> bool {
        let chance = |key| self.document.at(&["network", key])?.as_float();
        let mut chances = ["loss", "corrupt"].into_iter().filter_map(chance);
        chances.any(|chance| chance > 0.0)
    }

    /// Runs the scenario at a rate, and measures it for so many seconds.
    fn probe_for(&self, rate: f64, window: f64) -> Result<Probe, ScenarioError> {
        // Every server gets the same number of clients, where they are spread evenly.
        let wanted = ((rate * self.pause()).ceil() as u64).max(self.least_clients);
        let clients = wanted.next_multiple_of(self.servers).min(MOST_CLIENTS);
        let from = self.light.ready + window * SETTLING;
        let run = self.run((rate, clients), self.light.ready, from..from + window)?;
        let mut probe = measure(&run, rate, clients);
        probe.overload = match run.window.end >= Time::ZERO + span(from + window) {
            true => self.overload(&run, &probe),
            false => Some(End::Breakdown),
        };
        Ok(probe)
    }

    fn overload(&self, run: &Performance, probe: &Probe) -> Option<End> {
        let get = |figure| probe.figures.get(figure).unwrap_or(0.0);
        let (latency, pause) = (mean_latency(run), probe.clients as f64 / probe.rate);
        // At a quarter of their pause, latency costs clients 1.6 % of their rate.
        let is_slow = latency > pause.min(self.pause()) / 4.0;
        if is_slow || get(Figure::Offered) < probe.rate * 0.9 {
            let has_no_queue = latency < self.light.latency * 1.5;
            return Some(match probe.clients == MOST_CLIENTS && has_no_queue {
                true => End::Clients,
                false => End::Latency,
            });
        }
        if success(run).0 < self.light.success - SLACK {
            return Some(End::Failures);
        }
        let writes = run.writes.as_ref()?;
        let acknowledged = smooth_rate(run, writes.iter().map(|it| it.acked));
        let grows = get(Figure::Replicated) + get(Figure::Replaced) < acknowledged * (1.0 - SLACK);
        // A backlog also stops growing once it holds most keys, but then writes wait for many periods.
        let is_late = get(Figure::LagP50) / 1e3 > 2.0 * self.light.lag + self.pause();
        (grows || is_late).then_some(End::Backlog)
    }

    /// Runs the scenario with clients that are silent at first, and measures it in a window.
    fn run(
        &self,
        (rate, clients): (f64, u64),
        silence: f64,
        window: Range<f64>,
    ) -> Result<Performance, ScenarioError> {
        let time = |seconds| Value::from(span(seconds).to_string());
        let phase = [("at", time(0.0)), ("for", time(silence))].into_iter();
        let phase = phase.chain([("rate", "0/s".into())]);
        let phase: Table = phase.map(|(key, it)| (key.to_owned(), it)).collect();
        let document = (self.document)
            .with(&["duration"], Some(time(window.end)))
            .with(&["workload", "rate"], Some(format!("{rate:.3}/s").into()))
            .with(&["workload", "clients"], Some((clients as i64).into()))
            .with(&["load"], (silence > 0.0).then(|| vec![phase].into()));
        let source = Source::new(self.path, document.write(""));
        let scenario = modes::read(self.modes, &source)
            .map_err(|error| error.within("the scenario as the search for its rate runs it"))?;
        let measured = scenario.performance(self.seed, span(window.start));
        measured.ok_or_else(|| {
            let message = format!("{} does not measure performance", scenario.mode());
            ScenarioError::new(&source, None, message).help("implement `Runnable::performance`")
        })
    }
}

/// Figures of a run, without a judgement.
fn measure(run: &Performance, rate: f64, clients: u64) -> Probe {
    let mut figures = Figures::of(run);
    let operations = || run.operations.iter();
    let begun = smooth_rate(run, operations().map(|it| it.invoked));
    let ok = smooth_rate(run, operations().filter_map(|it| it.succeeded()));
    figures.set(Figure::Offered, Some(begun));
    figures.set(Figure::Ok, Some(ok));
    let mut delivered = begun;
    if let Some(writes) = &run.writes {
        let [replicated, replaced] = [false, true].map(|is_replaced| {
            let such = writes.iter().filter(|it| it.is_replaced == is_replaced);
            smooth_rate(run, such.filter_map(|it| it.spread))
        });
        figures.set(Figure::Replicated, Some(replicated));
        figures.set(Figure::Replaced, Some(replaced));
        let acknowledged = smooth_rate(run, writes.iter().map(|it| it.acked));
        if replicated + replaced < acknowledged * (1.0 - SLACK) {
            // A long backlog has more of its writes replaced than a short one, so beyond a part they overstate the capacity.
            delivered *= (replicated + replaced.min(replicated / 4.0)) / acknowledged;
        }
    }
    let loads = run.loads.iter().filter(|load| load.busy > Span::ZERO);
    let limits = loads.map(|load| {
        let busy = seconds(load.busy) / seconds(run.duration()).max(f64::MIN_POSITIVE);
        Limit {
            kind: load.kind,
            name: load.name.clone(),
            busy,
            ok_per_s: ok / busy,
        }
    });
    let mut limits: Vec<Limit> = limits.collect();
    limits.sort_by(|one, other| other.busy.total_cmp(&one.busy));
    Probe {
        rate,
        delivered,
        overload: None,
        figures,
        limits,
        clients,
    }
}

/// Events a second, with a weight that falls to zero at both ends of the window.
///
/// A protocol that synchronises once in a period delivers in bursts. A plain count over four periods could be wrong by a quarter,
/// depending on where the window ends. With this weight the error is below one percent.
fn smooth_rate(run: &Performance, events: impl Iterator<Item = Time>) -> f64 {
    let length = seconds(run.duration()).max(f64::MIN_POSITIVE);
    let weights = events.filter(|at| run.window.contains(at)).map(|at| {
        let x = seconds(at.since(run.window.start)) / length;
        30.0 * (x * (1.0 - x)) * (x * (1.0 - x))
    });
    weights.fold(0.0, |sum, weight| sum + weight) / length
}

/// Whether each operation that ended within the window has succeeded, and how long it took.
fn ended(run: &Performance) -> impl Iterator<Item = (bool, Span)> {
    run.operations.iter().filter_map(|operation| {
        let (at, _) = operation.ended.as_ref()?;
        let result = (operation.succeeded().is_some(), at.since(operation.invoked));
        run.window.contains(at).then_some(result)
    })
}

/// Share of the ended operations that succeeded, and their number.
fn success(run: &Performance) -> (f64, f64) {
    let (ok, all) = (ended(run).filter(|it| it.0).count(), ended(run).count());
    (ok as f64 / all.max(1) as f64, all as f64)
}

/// Mean time for which an operation occupies its client, in seconds.
fn mean_latency(run: &Performance) -> f64 {
    ended(run).map(|it| seconds(it.1)).sum::<f64>() / ended(run).count().max(1) as f64
}

fn seconds(span: Span) -> f64 {
    span.as_millis_f64() / 1e3
}

/// Whole milliseconds.
fn span(seconds: f64) -> Span {
    Span::millis((seconds * 1e3).round() as u64)
}
