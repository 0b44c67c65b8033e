//! Runs that measure the [`Pace`] of a system: one without faults, and others in which servers are paused.

use netsplit::{NodeId, OpKind, SortedMap, Span, Time};
use netsplit_format::document::Document;
use toml::{Table, Value};

use super::timers::{LONGEST, SILENCE, Silence, timers};
use super::{Progress, Run, RunOptions, Runnable, Stop};
use crate::faults::NO_SERVICE;
use crate::generate::{MANY_KEYS, Pace};
use crate::journal::{self, Observation, Observed, Observer};
use crate::scenario::{ScenarioError, Setup, Source};
use crate::world::runtime::Backend;

/// A failover may take so long, or as long as the file lasts.
const PATIENCE: Span = Span::secs(20);
/// A pause outlasts the usual timeouts of clients.
const LEAST_PAUSE: Span = Span::secs(5);
/// In a system without a chief, so many servers are paused in turn.
const TURNS: usize = 3;
/// Shorter waits are round trips, and no failover.
const SHORTEST_FAILOVER: Span = Span::millis(50);
/// Clients fill the servers with data for so long before a silence, and their last writes spread for half as long.
const FILLING: Span = Span::secs(1);

pub(super) type Read<'a> = &'a dyn Fn(&Source) -> Result<Box<dyn Runnable>, ScenarioError>;

/// A server has taken a role, or has none.
type Change = (Time, NodeId, Option<usize>);

/// Rounds up to two digits.
fn rounded(span: Span) -> Span {
    let digit = 10_u64.pow(span.as_nanos().max(1).ilog10().saturating_sub(1));
    Span::nanos(span.as_nanos().next_multiple_of(digit))
}

/// Collects the changes of roles.
struct Changes(Vec<Change>);

impl Observer for Changes {
    fn observe(&mut self, observation: &Observation<'_>) {
        if let (Observed::Role { role, .. }, Some(node)) = (&observation.what, observation.node) {
            self.0.push((observation.at, node, *role));
        }
    }
}

/// Makes a run, unless its changes of roles are `enough` before its end.
fn observe(
    scenario: &dyn Runnable,
    enough: &dyn Fn(&[Change]) -> bool,
) -> (Option<Run>, Vec<Change>) {
    let mut simulation = scenario.start(0, RunOptions::on(Backend::Inline));
    let (mut changes, mut until, mut is_stopped) = (Changes(Vec::new()), Time::ZERO, true);
    while is_stopped && !enough(&changes.0) {
        let advance = || simulation.advance(Stop::Time(until));
        let (progress, more) = journal::observe(changes, advance);
        (is_stopped, changes) = (matches!(progress, Progress::Stopped { .. }), more);
        until += Span::secs(1);
    }
    if enough(&changes.0) {
        return (None, changes.0);
    }
    let (run, changes) = journal::observe(changes, || simulation.finish());
    (Some(run), changes.0)
}

struct Probe<'a> {
    /// The file without faults.
    document: Document,
    setup: &'a Setup,
    read: Read<'a>,
}

impl Probe<'_> {
    fn scenario(&self, document: &Document) -> Option<Box<dyn Runnable>> {
        (self.read)(&Source::new(
            self.setup.source.path.clone(),
            document.write(""),
        ))
        .ok()
    }

    /// The start and the roles, if the system passes with so many keys.
    fn at_rest(&self, keys: u32) -> Option<Pace> {
        let scenario =
            self.scenario(&self.document.with(&["workload", "keys"], Some(keys.into())))?;
        let (run, changes) = observe(&*scenario, &|_| false);
        let run = run.filter(|it| {
            keys == self.setup.workload.keys || it.verdict() == super::Verdict::Holds
        })?;
        let early = changes
            .iter()
            .take_while(|it| it.0 < run.origin + self.setup.length);
        let last = SortedMap::from_iter(early.map(|(at, node, role)| (*node, (*at, *role))));
        let holders =
            |role| Vec::from_iter(last.values().filter(|it| it.1 == Some(role)).map(|it| it.0));
        let roles = Vec::from_iter(
            (0..self.setup.roles.len()).map(|it| (self.setup.roles[it].clone(), holders(it))),
        );
        let chief = roles
            .iter()
            .find(|it| it.1.len() == 1 && self.setup.servers.len() > 1);
        let start =
            (Time::ZERO + run.waits.first_success?).max(chief.map_or(Time::ZERO, |it| it.1[0]));
        Some(Pace {
            start: Some(rounded(start.since(run.origin))),
            failover: None,
            outage: None,
            timers: Vec::new(),
            origin: run.origin.since(Time::ZERO),
            latency: (self.document.at(&["network", "latency"]))
                .map(|_| self.setup.network.latency),
            chief: chief.map(|it| it.0.clone()),
            roles: roles
                .iter()
                .filter(|it| !it.1.is_empty())
                .map(|it| it.0.clone())
                .collect(),
            takes_more_keys: keys > self.setup.workload.keys,
            ..Pace::default()
        })
    }

    /// The scenario in which these targets are paused in turn. Its clients only write, since reads may go on without a failover.
    fn with_pauses(
        &self,
        targets: &[String],
        (from, lasts): (Span, Span),
    ) -> Option<Box<dyn Runnable>> {
        let at = |turn: usize| from + lasts * 3 / 2 * turn as u64;
        let pause = |(turn, target): (usize, &String)| {
            let keys = [
                ("at", at(turn).to_string()),
                ("for", lasts.to_string()),
                ("pause", target.clone()),
            ];
            Table::from_iter(keys.map(|(key, value)| (key.to_owned(), value.into())))
        };
        let mut document = self
            .document
            .with_faults(targets.iter().enumerate().map(pause).collect());
        document.set(
            &["duration"],
            Some(at(targets.len()).max(self.setup.length).to_string().into()),
        );
        if let Some(Value::Table(mut mix)) = document.at(&["workload", "mix"]).cloned() {
            let mut kinds = self.setup.operations.iter().zip(&self.setup.workload.kinds);
            mix.retain(|name, _| {
                kinds
                    .clone()
                    .any(|it| it.0 == name && *it.1 != OpKind::Read)
            });
            if kinds.any(|it| mix.contains_key(&**it.0)) {
                document.set(&["workload", "mix"], Some(mix.into()));
            }
        }
        self.scenario(&document)
    }

    /// What the servers do when they have some data and clients are silent, perhaps while the last server is cut off.
    fn silence(&self, pace: &Pace, has_partition: bool) -> Option<Silence> {
        let quiet = pace.start? + FILLING;
        let most = if has_partition { LONGEST } else { SILENCE };
        let (from, duration) = (quiet + FILLING / 2, quiet + FILLING + most);
        let lasting = |at: Span, key: &str, value: Value| {
            let times = [("at", at), ("for", duration - at)];
            let times = times.map(|(key, time)| (key.to_owned(), time.to_string().into()));
            Table::from_iter(times.into_iter().chain([(key.to_owned(), value)]))
        };
        let sides = vec![
            self.setup.servers.last()?.to_string(),
            format!("{NO_SERVICE}others"),
        ];
        let partition = has_partition.then(|| lasting(from, "partition", sides.into()));
        let load = vec![lasting(quiet, "rate", "0/s".into())];
        let document = (self.document.with_faults(Vec::from_iter(partition)))
            .with(&["duration"], Some(duration.to_string().into()))
            .with(&["load"], Some(load.into()));
        let from = Time::ZERO + pace.origin + from;
        Some(Silence::of(&*self.scenario(&document)?, from, most))
    }

    fn timers(&self, pace: &Pace) -> Vec<Span> {
        let apart = || self.silence(pace, true);
        self.silence(pace, false)
            .map_or(Vec::new(), |together| timers(&together, apart().as_ref()))
    }

    /// The time of the first pause. Some systems take long to learn who could take over.
    fn first_pause(&self, pace: &Pace) -> Option<Span> {
        Some((pace.start? * 2).max(self.setup.length / 2))
    }

    /// The longest outage while the chief is paused, or else some servers in turn, unless it lasts as long as the pause.
    fn outage(&self, pace: &Pace) -> Option<Span> {
        let targets = match &pace.chief {
            Some(chief) => vec![format!("{NO_SERVICE}{chief}")],
            None => Vec::from_iter(self.setup.servers.iter().take(TURNS).map(NodeId::to_string)),
        };
        let lasts = pace
            .failover
            .map_or(PATIENCE.min(self.setup.length), |it| it * 2)
            .max(LEAST_PAUSE);
        let run = self
            .with_pauses(&targets, (self.first_pause(pace)?, lasts))?
            .run_unconfirmed(0);
        Some(run.outages.longest?.lasted).filter(|it| *it < lasts - lasts / 10)
    }

    /// The time until another server has the role of the chief.
    fn succession(&self, pace: &Pace) -> Option<Span> {
        let (chief, from) = (pace.chief.as_ref()?, self.first_pause(pace)?);
        let scenario = self.with_pauses(
            &[format!("{NO_SERVICE}{chief}")],
            (from, PATIENCE.max(self.setup.length)),
        )?;
        let (role, paused) = (
            self.setup.roles.iter().position(|it| it == chief),
            Time::ZERO + from + pace.origin,
        );
        let successor = |changes: &[Change]| {
            changes
                .iter()
                .find(|it| it.0 > paused && it.2 == role)
                .map(|it| it.0.since(paused))
        };
        let (_, changes) = observe(&*scenario, &|changes| successor(changes).is_some());
        successor(&changes).filter(|it| *it < PATIENCE.max(self.setup.length))
    }
}

/// The file of a scenario without its own faults and expectations.
pub fn without_faults(setup: &Setup) -> Option<Document> {
    let mut document = Document::read(&setup.source).ok()?;
    document
        .0
        .retain(|key, _| !["fault", "load", "expect", "heal", "bug", "prefix_seed"].contains(&key));
    let document = document
        .with(&["expect", "all_faults"], Some(false.into()))
        .with(&["expect", "beyond_fault_model"], Some(true.into()));
    Some(document)
}

/// Measures the system of a scenario, whose own faults and expectations play no part. `read` reads variants of it.
pub fn measure_pace(setup: &Setup, read: Read<'_>) -> Pace {
    let Some(document) = without_faults(setup) else {
        return Pace::default();
    };
    let probe = Probe {
        document,
        setup,
        read,
    };
    let keys = [MANY_KEYS, setup.workload.keys]
        .into_iter()
        .filter(|it| *it >= setup.workload.keys);
    let mut pace = keys
        .filter(|_| setup.workload.clients > 0)
        .find_map(|it| probe.at_rest(it))
        .unwrap_or_default();
    if setup.servers.len() > 1 {
        let fitted = |it: Span| rounded(it.max(SHORTEST_FAILOVER));
        pace.failover = probe.succession(&pace).map(fitted);
        pace.outage = probe.outage(&pace).map(fitted);
        pace.failover = pace.failover.or(pace.outage);
        if setup.contract.converges_within.is_some() {
            pace.timers = probe.timers(&pace);
        }
    }
    pace
}

/// The periods of the timers of a system, in ascending order.
pub(super) fn measure_timers(setup: &Setup, read: Read<'_>, pace: &Pace) -> Vec<Span> {
    let probe = |document| Probe {
        document,
        setup,
        read,
    };
    without_faults(setup).map_or(Vec::new(), |document| probe(document).timers(pace))
}
