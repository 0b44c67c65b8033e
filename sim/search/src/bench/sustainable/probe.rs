//! One run of a scenario at a constant rate, and the judgement whether the system has sustained it.

use std::ops::Range;

use netsplit::plural::counted;
use netsplit::{Span, SpanRange, Time};
use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::performance::Performance;
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{CALL, ScenarioError, Source};
use toml::{Table, Value};

use super::rates::{mean_latency, seconds, smooth_rate, span, success};
use super::{End, IGNORED_KEYS, Limit, Query};
use crate::bench::metric;
use crate::figures::{Figure, Figures};

/// Limits of a scenario file.
const MOST_CLIENTS: u64 = 10_000;
const MOST_RATE: f64 = 1e6;
/// Real servers have limits for their connections, and their own benchmarks use no more.
const MOST_CLIENTS_OF_PROGRAMS: u64 = 512;

/// Rate and measured seconds of each pilot. The next one is run if the system starts too late or lags too long for it.
const PILOTS: [(f64, f64); 4] = [(20.0, 16.0), (5.0, 64.0), (1.25, 256.0), (0.25, 1024.0)];

/// Further seconds of warm-up for a second pilot, if the lag of the first is beyond the bound.
const LATE_START: f64 = 30.0;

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

/// The least time between two operations of a client, in latencies at light load.
const PAUSE: f64 = 4.0;
/// Share of the writes by which the backlog may grow, and of the operations that may fail.
const SLACK: f64 = 0.015;

/// Result of a run at one rate.
#[derive(Clone, Debug)]
pub struct Probe {
    /// Operations a second that the clients are asked for.
    pub rate: f64,
    /// The part of that rate which the system has served and replicated.
    pub delivered: f64,
    /// Reason why the rate is not sustained within the bound.
    pub overload: Option<End>,
    /// Its figures.
    pub figures: Figures,
    /// The loads of the resources, the busiest first.
    pub limits: Vec<Limit>,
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
    /// The scenario without [`IGNORED_KEYS`] and faults.
    document: Document,
    /// Its faults that last the whole run.
    lasting: Vec<Table>,
    /// The file with all its faults, and the rate that it names.
    pub(super) file: (Document, f64),
    query: Query<'a>,
    servers: u64,
    /// Further clients, which measure replication from outside.
    observers: u64,
    clients: Range<u64>,
    most_operations: f64,
    /// Whether writes must reach the replicas to count.
    counts_replicas: bool,
    light: Light,
    /// What a reader must know of the way in which it runs the file.
    pub(super) notes: Vec<String>,
}

/// Whether a fault acts from the start of a run of this length to its end.
pub(super) fn is_lasting(fault: &Table, length: Span) -> bool {
    let time = |key| fault.get(key)?.as_str()?.parse::<SpanRange>().ok();
    time("at").is_none_or(|it| it.max == Span::ZERO)
        && time("for").is_some_and(|it| it.min >= length)
        && !fault.contains_key("after")
}

/// Lets real servers pay for their work, and counts times from their start.
fn prepare_servers(file: &mut Document, notes: &mut Vec<String>) {
    file.set(&["options", "times_from"], None);
    if file
        .at(&["machine"])
        .or(file.at(&["cpu", "call"]))
        .is_none()
    {
        file.set(&["cpu", "call"], Some(CALL.message.to_string().into()));
        file.set(
            &["cpu", "kib"],
            file.at(&["cpu", "kib"])
                .cloned()
                .or(Some(CALL.kib.to_string().into())),
        );
        notes.push(format!("a server has one processor, on which a system call takes {}; `cpu.call` or `machine` sets another", CALL.message));
    }
}

fn note_left_out(file: &Document, passing_faults: usize, notes: &mut Vec<String>) {
    let count = |key| {
        file.at(&[key])
            .and_then(Value::as_array)
            .map_or(0, Vec::len)
    };
    let left_out = [
        (passing_faults, "fault"),
        (count("step"), "step"),
        (count("load"), "load phase"),
    ];
    let left_out = Vec::from_iter(
        left_out
            .into_iter()
            .filter(|it| it.0 > 0)
            .map(|it| counted(it.0, it.1)),
    );
    if !left_out.is_empty() {
        notes.push(format!("the search needs a steady state, so it leaves out {}; it keeps faults that last the whole run", left_out.join(", ")));
    }
}

impl<'a> Prober<'a> {
    /// Runs the pilot, and returns it too.
    pub(super) fn start(
        modes: &'a [&'a dyn AnyMode],
        source: &'a Source,
        query: Query<'a>,
    ) -> Result<(Prober<'a>, Probe), ScenarioError> {
        let scenario = modes::read(modes, source)?;
        let (setup, mut file, mut notes) = (scenario.setup(), Document::read(source)?, Vec::new());
        let mode = modes.iter().find(|it| it.name() == scenario.mode());
        let (has_observers, is_supervised) = mode
            .map(|it| it.info())
            .map_or((false, false), |it| (it.has_observers, it.is_supervised));
        if has_observers && is_supervised {
            prepare_servers(&mut file, &mut notes);
        }
        let (lasting, passing): (Vec<_>, Vec<_>) = file
            .faults()
            .into_iter()
            .partition(|it| is_lasting(it, setup.length));
        note_left_out(&file, passing.len(), &mut notes);
        let (servers, least_clients) = (
            setup.servers.len() as u64,
            u64::from(setup.workload.clients),
        );
        let most_clients = if is_supervised {
            MOST_CLIENTS_OF_PROGRAMS.max(least_clients)
        } else {
            MOST_CLIENTS - servers * u64::from(has_observers)
        };
        let mut prober = Prober {
            modes,
            path: &source.path,
            document: IGNORED_KEYS
                .iter()
                .fold(file.with_faults(Vec::new()), |it, path| it.with(path, None)),
            lasting,
            file: (
                file,
                least_clients as f64 / seconds(setup.workload.interval).max(f64::MIN_POSITIVE),
            ),
            query,
            servers: servers.max(1),
            observers: servers * u64::from(has_observers),
            clients: least_clients.max(1)..most_clients,
            most_operations: query.most_operations as f64,
            counts_replicas: query.slo.lag.is_some(),
            light: Light::default(),
            notes,
        };
        let mut warm_up = mode.map_or(0, |mode| mode.load().warm_up) as f64;
        let mut pilot = prober.pilot(warm_up, PILOTS[0])?;
        // Replication may begin much later than the service.
        if pilot.overload == Some(End::Lag) {
            (warm_up, prober.counts_replicas) = (warm_up + LATE_START, true);
            pilot = prober.pilot(warm_up, PILOTS[0])?;
        }
        for next in &PILOTS[1..if is_supervised { 2 } else { PILOTS.len() }] {
            if matches!(
                pilot.overload,
                Some(End::Breakdown | End::Failures | End::Backlog)
            ) {
                pilot = prober.pilot(warm_up, *next)?;
            }
        }
        if pilot.limits.is_empty() {
            prober.most_operations *= UNLIMITED_SHARE;
        }
        prober.notes.extend((has_observers && pilot.figures.get(Figure::LagP50).is_some()).then(|| {
            "lag is that of a sample of the writes, which is read at each replica; it is exact to an eighth, plus 1 ms and half a read".to_owned()
        }));
        Ok((prober, pilot))
    }

    /// Runs a light load from the start, and learns from it.
    fn pilot(&mut self, warm_up: f64, (rate, window): (f64, f64)) -> Result<Probe, ScenarioError> {
        let clients = self.clients.start;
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
        let figures = Figures::of(&run);
        let (share, ended) = success(&run);
        let is_late = self.is_late(&figures);
        // No rate is within the bound then, and the peak is that of the acknowledgements.
        self.counts_replicas &= !is_late;
        self.light = Light {
            ready,
            latency: mean_latency(&run),
            lag: figures
                .get(Figure::LagP99)
                .filter(|_| self.counts_replicas)
                .unwrap_or(0.0)
                / 1e3,
            success: share - 3.0 * (share * (1.0 - share) / ended.max(1.0)).sqrt(),
        };
        let mut probe = self.measure(&run, rate, clients);
        probe.overload = match () {
            () if !is_whole => Some(End::Breakdown),
            () if !is_ready => Some(End::Failures),
            () if is_late => Some(End::Lag),
            () if self.light.lag * PERIODS.start > window => Some(End::Backlog),
            () => self.is_slow(&figures).then_some(End::Latency),
        };
        // Few clients may offer less than the pilot asks for. That says nothing of the peak.
        probe.delivered = if is_whole && is_ready {
            rate.min(probe.delivered.max(rate * share))
        } else {
            0.0
        };
        (self.query.on_probe)(&probe);
        Ok(probe)
    }

    fn is_slow(&self, figures: &Figures) -> bool {
        figures
            .get(Figure::LatencyP99)
            .is_none_or(|it| it > self.query.slo.p99.as_millis_f64())
    }

    fn is_late(&self, figures: &Figures) -> bool {
        (figures.get(Figure::LagP99).zip(self.query.slo.lag))
            .is_some_and(|(lag, most)| lag > most.as_millis_f64())
    }

    /// Mean time between two operations of a client. With so many clients, the queue of an overloaded system grows beyond the bound.
    fn pause(&self) -> f64 {
        (self.light.latency * PAUSE).max(seconds(self.query.slo.p99))
    }

    /// The number of clients for a rate. Every server gets the same number, where they are spread evenly.
    pub(super) fn clients_for(&self, rate: f64) -> u64 {
        let wanted = ((rate * self.pause()).ceil() as u64).max(self.clients.start);
        wanted.next_multiple_of(self.servers).min(self.clients.end)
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
        // A baseline stores the rate, and must give the same run.
        let rate = (rate * 1e3).round() / 1e3;
        let windows = self.windows();
        let most = OPERATIONS.end.min(self.most_operations / (1.0 + SETTLING));
        let window = windows.end.max((OPERATIONS.start / rate).min(PILOTS[0].1));
        let window = window.min(most / rate).max(windows.start);
        let mut probe = self.probe_for(rate, window)?;
        let longest = self.most_operations / (1.0 + SETTLING) / rate;
        let longer = (window * CONFIRMATION).min(longest).min(PILOTS[0].1);
        if probe.overload == Some(End::Backlog) && self.loses_messages() && longer > window {
            probe = self.probe_for(rate, longer)?;
        }
        (self.query.on_probe)(&probe);
        Ok(probe)
    }

    fn loses_messages(&self) -> bool {
        let chance = |key| self.document.at(&["network", key])?.as_float();
        let mut chances = ["loss", "corrupt"].into_iter().filter_map(chance);
        chances.any(|chance| chance > 0.0)
    }

    /// Runs the scenario at a rate, and measures it for so many seconds. Returns whether it has got to the end too.
    pub(super) fn steady(
        &self,
        rate: f64,
        window: f64,
    ) -> Result<(Performance, bool), ScenarioError> {
        let from = self.light.ready + window * SETTLING;
        let run = self.run(
            (rate, self.clients_for(rate)),
            self.light.ready,
            from..from + window,
        )?;
        let is_whole = run.window.end >= Time::ZERO + span(from + window);
        Ok((run, is_whole))
    }

    /// The measured time of a run at a light load.
    pub(super) fn usual_window(&self) -> f64 {
        self.windows().end.max(4.0)
    }

    fn probe_for(&self, rate: f64, window: f64) -> Result<Probe, ScenarioError> {
        let (run, is_whole) = self.steady(rate, window)?;
        let mut probe = self.measure(&run, rate, self.clients_for(rate));
        probe.overload = if is_whole {
            self.overload(&run, &probe)
        } else {
            Some(End::Breakdown)
        };
        Ok(probe)
    }

    fn overload(&self, run: &Performance, probe: &Probe) -> Option<End> {
        if self.is_slow(&probe.figures) {
            return Some(End::Latency);
        }
        // Clients that wait offer less. That ends the search only if there cannot be more of them.
        if probe.clients == self.clients.end
            && probe.figures.get(Figure::Offered) < Some(probe.rate * 0.9)
        {
            let has_no_queue = mean_latency(run) < self.light.latency * 1.5;
            return Some(if has_no_queue {
                End::Clients
            } else {
                End::Latency
            });
        }
        if success(run).0 < self.light.success - SLACK {
            return Some(End::Failures);
        }
        if self.query.slo.lag.is_some() && (!self.counts_replicas || self.is_late(&probe.figures)) {
            return Some(End::Lag);
        }
        (self.counts_replicas
            && self
                .spreading(run)
                .is_some_and(|it| it.0 + it.1 < 1.0 - SLACK))
        .then_some(End::Backlog)
    }

    /// The writes that reach every replica, and those that are replaced on their way, as shares of the acknowledged ones.
    fn spreading(&self, run: &Performance) -> Option<(f64, f64)> {
        if let Some(writes) = &run.writes {
            let acknowledged = smooth_rate(run, writes.iter().map(|it| it.acked));
            let [replicated, replaced] = [false, true].map(|is_replaced| {
                let such = writes.iter().filter(|it| it.is_replaced == is_replaced);
                smooth_rate(run, such.filter_map(|it| it.spread)) / acknowledged
            });
            return (acknowledged > 0.0).then_some((replicated, replaced));
        }
        // A sample is too small for counting. Its backlog grows if the writes that arrive late in the window have waited longer.
        let sample = run.followed().filter(|it| !it.is_empty())?;
        let behind = |at: Time| {
            let waiting = sample
                .iter()
                .filter(|it| it.acked <= at && it.spread.is_none_or(|spread| spread > at));
            waiting
                .map(|it| seconds(at.since(it.acked)))
                .fold(0.0, f64::max)
        };
        let least_in = |third: u64| {
            (0..=30)
                .map(|step| behind(run.window.start + run.duration() * (third * 30 + step) / 90))
                .fold(f64::MAX, f64::min)
        };
        let growth = (least_in(2) - least_in(0) - self.light.lag / 4.0).max(0.0);
        Some((
            (1.0 - growth / (seconds(run.duration()) * 2.0 / 3.0)).max(0.0),
            0.0,
        ))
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
        let mut faults = self.lasting.clone();
        faults
            .iter_mut()
            .for_each(|it| it.extend([("for".to_owned(), time(window.end))]));
        let document = (self.document.with_faults(faults))
            .with(&["duration"], Some(time(window.end)))
            .with(
                &["expect", "beyond_fault_model"],
                self.file.0.at(&["expect", "beyond_fault_model"]).cloned(),
            )
            .with(&["load"], (silence > 0.0).then(|| vec![phase].into()));
        self.run_document(document, (rate, clients), span(window.start))
    }

    /// Runs a variant of the file at a rate, and measures it from an instant on.
    pub(super) fn run_document(
        &self,
        mut document: Document,
        (rate, clients): (f64, u64),
        from: Span,
    ) -> Result<Performance, ScenarioError> {
        let all = clients + self.observers;
        document.set(
            &["workload", "rate"],
            Some(format!("{:.3}/s", rate * all as f64 / clients as f64).into()),
        );
        document.set(&["workload", "clients"], Some((all as i64).into()));
        let source = Source::new(self.path, document.write(""));
        let scenario = modes::read(self.modes, &source)
            .map_err(|error| error.within("the scenario as the search for its rate runs it"))?;
        if let Some(missing) = &scenario.setup().missing {
            return Err(ScenarioError::new(&source, None, missing.clone()));
        }
        metric::run(&*scenario, self.query.seed, from)
    }

    /// Figures of a run, without a judgement.
    fn measure(&self, run: &Performance, rate: f64, clients: u64) -> Probe {
        let mut figures = Figures::of(run);
        let operations = || run.operations.iter();
        // A probe can end before a lost request is repeated. One that is already overdue counts with its age.
        let open = operations().filter(|it| it.ended.is_none() && run.window.contains(&it.invoked));
        let ages = open.map(|it| run.ended.since(it.invoked));
        let mut latencies = run.latencies();
        latencies.extend(ages.filter(|age| *age > self.query.slo.p99));
        latencies.sort_unstable();
        figures.set_times(Figure::LATENCY, &latencies);
        let begun = smooth_rate(run, operations().map(|it| it.invoked));
        let ok = smooth_rate(run, operations().filter_map(|it| it.succeeded()));
        figures.set(Figure::Offered, Some(begun));
        figures.set(Figure::Ok, Some(ok));
        let mut delivered = ok;
        if let Some((replicated, replaced)) = self.spreading(run) {
            let acks = run.writes.iter().flatten().map(|it| it.acked);
            let acknowledged = smooth_rate(
                run,
                acks.chain(run.sample.iter().flat_map(|it| it.0.iter().copied())),
            );
            figures.set(Figure::Replicated, Some(replicated * acknowledged));
            if run.writes.is_some() {
                figures.set(Figure::Replaced, Some(replaced * acknowledged));
            } else if replicated > 0.0 {
                figures.set(
                    Figure::Bytes,
                    Some(
                        run.server_bytes as f64
                            / seconds(run.duration())
                            / (replicated * acknowledged),
                    ),
                );
            }
            if self.counts_replicas && replicated + replaced < 1.0 - SLACK {
                // A long backlog has more of its writes replaced than a short one, so beyond a part they overstate the capacity.
                delivered *= replicated + replaced.min(replicated / 4.0);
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
}
