//! Controls: runs in which the system is broken on purpose, to see that its checks can fail.
//!
//! A check that passes a system whose data was erased would pass anything. So each guarantee says which [`NegativeControl`]s it must
//! convict, and test commands and assertions must notice at least one. Each of these is a claim, for which the controls are the evidence.

use std::convert::Infallible;
use std::ops::ControlFlow;

use netsplit::{NegativeControl, NodeId, OpKind, Span};
use netsplit_checkers::profile::Property;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::claims::{CONTROLS, ClaimKind, Claims, Evidence, Ledger};
use netsplit_testbed::run::tested::Scope;
use netsplit_testbed::run::{Run, RunOptions};
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Setup, Source};
use netsplit_testbed::world::RECOVERS;
use toml::{Table, Value};

use crate::generator::Generator;
use crate::seeds::Seeds;

/// The violation of a history that guests have recorded.
const HISTORY: &str = "history";
/// The violations by assertions, test commands and tests, which are listed by their own names.
const OF_GUESTS: [&str; 3] = ["assertion", "commands_succeed", "tests_pass"];
/// Before the disks are erased, operations that only add data are so many times as frequent, so that there is something to lose.
const MORE_WRITES: i64 = 4;

/// What the controls of one system have shown.
#[derive(Default)]
pub struct Controls {
    /// Each control that was run, with the names of the checks that have noticed it.
    noticed: Vec<(NegativeControl, Vec<String>)>,
    /// The claims of the checks that have failed to notice what they must.
    pub claims: Claims,
}

impl Controls {
    /// Runs the controls of a sweep.
    ///
    /// # Errors
    /// If the mode refuses its scenarios.
    pub fn of_sweep(generator: Generator, threads: usize) -> Result<Controls, ScenarioError> {
        let scenario = generator.mode.read(&generator.draw_for_controls()?)?;
        Ok(Controls::of(generator.mode, scenario.setup(), threads))
    }

    /// Runs the controls of a scenario, whose own faults play no part. One that the mode cannot have is left out.
    pub fn of(mode: &dyn AnyMode, setup: &Setup, threads: usize) -> Controls {
        if setup.expect.is_untested(CONTROLS) {
            return Controls::default();
        }
        let run = |index| {
            let control = NegativeControl::ALL[index as usize];
            // An ordinary suite fails at any broken connection, so it would seem to notice the others too.
            let is_telling = control == NegativeControl::Freeze
                || !setup.has_suite
                || setup.workload.clients > 0;
            let scenario = source(setup, control)
                .filter(|_| is_telling)
                .and_then(|source| mode.read(&source).ok());
            let run = scenario.map(|scenario| {
                let options = RunOptions {
                    control: Some(control),
                    ..RunOptions::default()
                };
                (control, scenario.start(setup.seeds.start, options).finish())
            });
            Ok::<_, Infallible>(run)
        };
        let mut runs = Vec::new();
        let Ok(()) = Seeds::new(0..NegativeControl::ALL.len() as u64, threads).run(run, |run| {
            runs.extend(run);
            ControlFlow::Continue(())
        });
        Controls::judge(setup, &runs)
    }

    fn judge(setup: &Setup, runs: &[(NegativeControl, Run)]) -> Controls {
        let mut controls = Controls::default();
        let mut lacks = Vec::new();
        for (control, run) in runs {
            let of_guests = run.tested.properties.violated().map(String::as_str);
            let violated = run.violations.iter().map(|violation| violation.broken);
            let mut names = Vec::from_iter(violated.chain(of_guests).map(str::to_owned));
            names.retain(|name| !OF_GUESTS.contains(&name.as_str()));
            names.dedup();
            let missed = missed_guarantees(setup, *control, run);
            if !missed.is_empty() {
                lacks.push(format!(
                    "your checks did not notice that {control}: `{}` passed that run. See that the requests of the clients reach what \
                     they are meant to test",
                    missed.join("`, `")
                ));
            }
            controls.noticed.push((*control, names));
        }
        let has_noticed = |(_, run): &(NegativeControl, Run)| {
            run.tested.properties.violated().next().is_some()
                || run.violations.iter().any(|it| it.broken == HISTORY)
        };
        if runs.iter().any(|(_, run)| relies_on_guests(setup, run)) && !runs.iter().any(has_noticed)
        {
            let all = Vec::from_iter(runs.iter().map(|(control, _)| control.to_string()));
            let (checks, example) = match setup.has_suite {
                true => ("tests", "a test"),
                false => (
                    "test commands and assertions",
                    "an `eventually_` command on a service of its own",
                ),
            };
            lacks.push(format!(
                "your {checks} did not notice that {}. Add one that fails then, such as {example} that reads what was written",
                all.join(", nor that ")
            ));
        }
        if !lacks.is_empty() {
            controls.claims.add(
                ClaimKind::Control,
                CONTROLS,
                Evidence::Lacking(lacks.join("\n  ")),
            );
        }
        controls
    }

    /// A line for each control, with the checks that have noticed it.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.noticed
            .iter()
            .map(|(control, names)| match &names[..] {
                [] => format!("control: no check noticed that {control}"),
                _ => format!("control: `{}` noticed that {control}", names.join("`, `")),
            })
    }
}

/// The guarantees that had to convict a control, and have passed it. A system that never serves again leaves them nothing to judge.
fn missed_guarantees(setup: &Setup, control: NegativeControl, run: &Run) -> Vec<&'static str> {
    let claims = run.tested.claims(setup, Scope::Sample);
    let is_idle = Ledger::of(&claims)
        .gaps()
        .any(|gap| gap.kind == ClaimKind::Workload);
    if run.converged.is_none() || is_idle || setup.workload.clients == 0 {
        return Vec::new();
    }
    let bound = setup
        .checkers
        .iter()
        .filter(|checker| checker.controls().contains(&control))
        // Beside `linearizable`, clients may write a key again before the final reads, since that guarantee shows each loss.
        .filter(|checker| {
            setup.contract.is_audited || !checker.profile.has(Property::IsDurability)
        });
    let mut names: Vec<&'static str> = Vec::from_iter(bound.map(|checker| checker.name));
    // Clients that choose their own requests need not make any after the faults.
    names.extend(
        (control == NegativeControl::Freeze && !setup.contract.clients_choose).then_some(RECOVERS),
    );
    names.dedup();
    names.retain(|name| {
        !setup.expect.is_untested(name) && run.violations.iter().all(|it| it.broken != *name)
    });
    names
}

/// Whether checks of guests are what the system is tested with. Assertions inside servers that our clients test are an extra.
fn relies_on_guests(setup: &Setup, run: &Run) -> bool {
    let (own, properties) = (&run.tested.of_mode, &run.tested.properties);
    own.has(ClaimKind::Command)
        || own.has(ClaimKind::Test)
        || setup.workload.clients == 0 && (own.has(ClaimKind::History) || properties.can_fail())
}

fn fault(key: &str, value: Value, at: Span, lasts: Span) -> Table {
    let times =
        [("at", at), ("for", lasts)].map(|(key, span)| (key.to_owned(), span.to_string().into()));
    Table::from_iter(times.into_iter().chain([(key.to_owned(), value)]))
}

/// The scenario of a control; none if it needs more servers.
fn source(setup: &Setup, control: NegativeControl) -> Option<Source> {
    let (mut document, length) = (Document::read(&setup.source).ok()?, setup.length);
    let servers = &setup.servers[..setup.servers.len() - setup.drivers];
    let names =
        |servers: &[NodeId]| Value::from(Vec::from_iter(servers.iter().map(NodeId::to_string)));
    let faults = match control {
        // Later writes may hide the first loss, and a read may come too early for the second.
        NegativeControl::Erase => {
            let (longer, down) = (length + length / 4, (length / 16).min(Span::millis(100)));
            let first = if setup.workload.clients > 0 {
                length
            } else {
                length / 2
            };
            document.set(&["duration"], Some(longer.to_string().into()));
            favour_writes(&mut document, setup);
            [first, longer - down]
                .map(|at| fault("wipe", names(servers), at, down))
                .into()
        }
        NegativeControl::Separate => {
            let cut = |rest| vec![names(&servers[rest - 1..rest]), names(&servers[rest..])];
            Vec::from_iter(
                (1..servers.len())
                    .map(|rest| fault("partition", cut(rest).into(), length / 2, length)),
            )
        }
        NegativeControl::Freeze => vec![fault("pause", names(servers), length / 2, length)],
    };
    let mut document = (!faults.is_empty()).then(|| document.with_faults(faults))?;
    let accepted = document.at(&["expect", "untested"]).cloned();
    document
        .0
        .retain(|key, _| !["expect", "heal"].contains(&key));
    document.set(&["expect", "untested"], accepted);
    document.set(&["expect", "all_faults"], Some(false.into()));
    document.set(&["expect", "beyond_fault_model"], Some(true.into()));
    // An invariant would end the run before a guarantee has judged it. Programs report their failures as invariants.
    document.set(
        &["expect", "invariants"],
        setup.program.is_none().then_some(false.into()),
    );
    Some(Source::new(setup.source.path.clone(), document.write("")))
}

fn favour_writes(document: &mut Document, setup: &Setup) {
    let Some(Value::Table(mut mix)) = document.at(&["workload", "mix"]).cloned() else {
        return;
    };
    for (name, kind) in setup.operations.iter().zip(&setup.workload.kinds) {
        if let (Some(Value::Integer(weight)), OpKind::Write) = (mix.get_mut(&**name), kind) {
            *weight *= if name == "delete" { 0 } else { MORE_WRITES };
        }
    }
    document.set(&["workload", "mix"], Some(mix.into()));
}
