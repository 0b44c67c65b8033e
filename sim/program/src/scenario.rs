//! A scenario whose program has been found. Its runs execute on the thread that asks for them, since a program obeys only one.

use std::cell::RefCell;
use std::hash::Hasher;
use std::ops::Range;
use std::rc::Rc;

use netsplit::{NodeId, Span, SpanRange};
use netsplit_checkers::Call;
use netsplit_format::source::shell_word;
use netsplit_testbed::Source;
use netsplit_testbed::performance::Performance;
use netsplit_testbed::random::Chance;
use netsplit_testbed::run::{Measured, Run, Runnable, in_progress};
use netsplit_testbed::scenario::{Scenario, ScenarioError};
use netsplit_testbed::world::runtime::Backend;

use crate::checks::OPERATIONS_SUCCEED;
use crate::file::{self, Command};
use crate::mode::{Maelstrom, OPERATION, node_id};
use crate::names::Workload;
use crate::record::Record;
use crate::session::{self, Recording, Session, Setting, Shared};
use crate::supervised::{self, STOPS};
use crate::text::{joined, printable};

/// Faults of disks, which the files of a program do not have.
pub(crate) const REFUSED_FAULTS: &[&str] = &[
    "corrupt_disk",
    "slow_disk",
    "stall_disk",
    "fail_writes",
    "disk_full",
    "failed_fsync",
    "lying_fsync",
    "reorder_flushes",
];

pub(crate) struct ProgramScenario {
    scenario: Scenario<Maelstrom>,
    command: Command,
}

/// The place of a line, without its end.
fn line_place(source: &Source, line: usize) -> Range<usize> {
    let start = source
        .text
        .split_inclusive('\n')
        .take(line - 1)
        .map(str::len)
        .sum();
    start..start + source.text[start..].lines().next().map_or(0, str::len)
}

impl ProgramScenario {
    pub(crate) fn read(source: &Source) -> Result<ProgramScenario, ScenarioError> {
        let mut scenario = Scenario::<Maelstrom>::read(&file::with_mix(source))?;
        for (key, fault) in scenario.fault_keys.iter().zip(&scenario.faults) {
            let (message, help) = match *key {
                OPERATION => (
                    "a program has no [[step]]".to_owned(),
                    "its clients choose their operations; remove the step",
                ),
                _ if REFUSED_FAULTS.contains(key) => (
                    format!("`{key}` cannot hit the files of a program"),
                    "`crash` keeps its files and `wipe` removes them",
                ),
                _ => continue,
            };
            return Err(
                ScenarioError::new(source, Some(line_place(source, fault.line)), message)
                    .help(help),
            );
        }
        let command = Command::find(source, &scenario.config.options.command)?;
        if file::place(source, &["options", "workload"]).is_none() {
            let error = ScenarioError::new(
                source,
                file::place(source, &["options"]),
                "the option `workload` is missing",
            );
            return Err(error.help(format!("set it to one of {}", Workload::NAMES.join(", "))));
        }
        let difference =
            file::difference(source, &scenario.config.options.identity, &command.identity);
        let setup = &mut scenario.setup;
        setup.warnings.extend(difference);
        setup.source = command.pinned(source);
        // The only write marks a directory as new, and a crash must not undo it.
        setup.disk.flush = SpanRange::exactly(Span::ZERO);
        supervised::give_latency(&mut setup.network);
        Ok(ProgramScenario { scenario, command })
    }

    /// Does a run in a new session.
    fn in_session<T>(
        &self,
        seed: u64,
        recording: Option<Recording>,
        run: impl FnOnce() -> T,
    ) -> (T, Shared) {
        let (scenario, faults) = (&self.scenario, self.scenario.network.packet_faults);
        let setting = Setting {
            seed,
            nodes: scenario.servers.len(),
            clients: scenario.workload.clients as usize,
            latency: scenario.network.latency,
            is_lossy: faults.loss.max(faults.corrupt) > Chance(0),
            program: Some(self.command.program.clone()),
        };
        let mut session = Session::new(setting, &scenario.config.options);
        session.recording = recording;
        let session = Rc::new(RefCell::new(session));
        let _listed = in_progress::begin(&scenario.source.path, seed);
        (session::within(&session, run), session)
    }

    fn single_run(
        &self,
        seed: u64,
        recording: Option<Recording>,
        with_performance: bool,
    ) -> (Run, Option<Performance>, Shared) {
        let ((mut run, performance), session) =
            self.in_session(seed, recording, || match with_performance {
                true => self.scenario.run_inline_with_performance(seed),
                false => (self.scenario.run_inline(seed), None),
            });
        complete(&mut run, &session.borrow());
        (run, performance, session)
    }

    /// A run whose failure a second one has confirmed.
    fn checked_run(
        &self,
        seed: u64,
        recording: Option<Recording>,
        with_performance: bool,
    ) -> (Run, Option<Performance>, Shared) {
        let (mut run, performance, session) = self.single_run(seed, recording, with_performance);
        supervised::confirm(&mut run, || self.run_unconfirmed(seed));
        (run, performance, session)
    }

    pub(crate) fn record(&self, seed: u64) -> Record {
        let (run, _, session) = self.checked_run(seed, Some(Recording::default()), false);
        let mut session = session.borrow_mut();
        let mut recording = session.recording.take().unwrap_or_default();
        let (history, operations) = recording.history.unwrap_or_default();
        let log = |node| {
            (
                node_id(node),
                recording.logs.remove(&node).unwrap_or_default(),
            )
        };
        Record {
            run,
            history,
            logs: (0..session.setting.nodes as u32).map(log).collect(),
            findings: recording.findings.unwrap_or_default(),
            operations,
            network: session.network,
            program: self.program().unwrap_or_default(),
            is_repeatable: session.is_repeatable,
        }
    }
}

/// Adds to a run what only its session knows.
fn complete(run: &mut Run, session: &Session) {
    run.digest = netsplit::hash::mix(run.digest ^ session.digest.finish());
    let gauges = session
        .stops
        .iter()
        .map(|(node, stops)| (node_id(*node), vec![(STOPS, *stops)]));
    run.gauges = gauges.collect();
    for violation in &mut run.violations {
        for (kind, last) in session
            .last_errors
            .iter()
            .filter(|_| violation.broken == OPERATIONS_SUCCEED)
        {
            violation.evidence.extend(
                last.iter()
                    .map(|last| format!("\n  the last `{kind}`: {last}")),
            );
        }
    }
    let trouble = session.trouble.as_deref();
    session.reports.qualify(run, trouble, session.is_repeatable);
}

impl Runnable for ProgramScenario {
    fn program(&self) -> Option<String> {
        let words = self
            .command
            .words
            .iter()
            .map(|word| shell_word(&printable(word, 400)));
        Some(format!(
            "{} ({})",
            joined(words, " "),
            joined(
                self.command
                    .identity
                    .parts()
                    .map(|(key, it)| format!("{key} {it}")),
                ", "
            )
        ))
    }

    fn refuses(&self, backend: Backend) -> Option<String> {
        (backend == Backend::Madsim)
            .then(|| "a program runs under its supervisor, not on madsim".to_owned())
    }

    fn run(&self, seed: u64, _: Backend) -> Run {
        self.run_inline(seed)
    }

    fn run_unconfirmed(&self, seed: u64) -> Run {
        self.single_run(seed, None, false).0
    }

    fn run_and_measure_service(&self, seed: u64, _: Backend) -> Run {
        self.run_inline(seed)
    }

    fn run_and_measure_performance(&self, seed: u64, _: Backend) -> (Run, Option<Performance>) {
        let (run, performance, _) = self.checked_run(seed, None, true);
        (run, performance)
    }

    fn run_inline(&self, seed: u64) -> Run {
        self.checked_run(seed, None, false).0
    }

    fn measure(&self, seed: u64, from: Span) -> Measured {
        self.in_session(seed, None, || self.scenario.measure(seed, from))
            .0
    }

    fn weighted_events(&self, run: &Run) -> u64 {
        supervised::weighted_events(run, self.scenario.servers.len())
    }

    fn history(&self, _: u64) -> Option<Vec<Call>> {
        None
    }

    /// The `history.edn` of Maelstrom, which `netsplit check` reads with the model of the workload.
    fn history_text(&self, seed: u64) -> Option<String> {
        let (_, _, session) = self.single_run(seed, Some(Recording::default()), false);
        let history = session.borrow_mut().recording.take()?.history;
        Some(history.unwrap_or_default().0)
    }

    fn source(&self) -> &Source {
        self.scenario.source()
    }

    fn story(&self) -> &str {
        self.scenario.story()
    }

    fn mode(&self) -> &'static str {
        self.scenario.mode()
    }

    fn seeds(&self) -> Range<u64> {
        self.scenario.seeds()
    }

    fn nodes(&self) -> Vec<NodeId> {
        Runnable::nodes(&self.scenario)
    }

    fn bug(&self) -> Option<&'static str> {
        None
    }

    fn violated(&self) -> &[&'static str] {
        self.scenario.violated()
    }

    fn sometimes(&self) -> &[usize] {
        &[]
    }

    fn notes(&self) -> &'static [&'static str] {
        &[]
    }

    fn fault_phase(&self) -> Span {
        self.scenario.fault_phase()
    }

    fn rate(&self) -> u64 {
        self.scenario.rate()
    }

    fn warnings(&self) -> &[ScenarioError] {
        self.scenario.warnings()
    }

    fn recovery_timeout(&self) -> Span {
        Runnable::recovery_timeout(&self.scenario)
    }
}
