//! The runs of a survey: one without faults, the first start, a restart of each kind of server, a partition, and each action of an operator.

use netsplit::{NodeId, Span};
use toml::Value;

use super::{Base, SURVEY_SEED};
use crate::faults::NO_SERVICE;
use crate::faults::target::Target;
use crate::generate::motifs::{cycle, operation};
use crate::generate::plan::{FaultEffect, Plan, PlannedFault, PlannedStep};
use crate::generate::stage::Stage;

const TIMES_FROM: [&str; 2] = ["options", "times_from"];

/// So many kinds of servers are restarted, each in a run of its own.
const MOST_RESTARTS: usize = 6;
/// A server of a cluster is away for so many beats, so that the others go on without it. Its run then lasts for so many more.
const AWAY: u64 = 2;
const AFTERMATH: u64 = 3;
/// The downtime of a service of an application, whose tests do not wait for it.
pub(super) const SHORT_DOWNTIME: Span = Span::millis(200);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The time after the first start, without faults.
    Calm,
    FirstStart,
    Operation,
    Fault,
}

/// Something that makes servers do what they otherwise do not.
pub(super) struct Occasion {
    /// As in "when n1 restarts"; empty for the calm one.
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) from: Span,
    pub(super) until: Span,
    faults: Vec<PlannedFault>,
    steps: Vec<PlannedStep>,
}

impl Occasion {
    /// The least duration of a scenario with its faults and steps.
    pub(super) fn end_of_faults(&self) -> Span {
        let faults = self
            .faults
            .iter()
            .map(|fault| fault.at.max + fault.lasts.map_or(Span::ZERO, |lasts| lasts.max));
        let start = (self.kind == Kind::FirstStart).then_some(self.until);
        let last = faults
            .chain(self.steps.iter().map(|step| step.at))
            .chain(start)
            .max();
        last.map_or(Span::ZERO, |last| last + Span::millis(1))
    }

    /// The plan of a seed, with the faults and steps that bring this occasion about.
    pub(super) fn plan(&self, base: &Base, seed: u64) -> Plan {
        let mut plan = base.plan(seed);
        (plan.faults, plan.steps) = (self.faults.clone(), self.steps.clone());
        if self.kind == Kind::FirstStart {
            plan.settings.set(&TIMES_FROM, None);
        }
        plan
    }
}

struct Occasions<'a> {
    base: &'a Base,
    all: Vec<Occasion>,
}

impl Occasions<'_> {
    /// `play` gets the beginning of the occasion, and returns its end if the system can have it.
    fn add(
        &mut self,
        name: String,
        kind: Kind,
        play: impl FnOnce(&mut Stage, Span) -> Option<Span>,
    ) {
        let (base, mut plan) = (self.base, Plan::default());
        let lead = if base.setup.has_suite {
            base.round / 2
        } else {
            base.beat / 2
        };
        let from = Span::millis((base.calm + lead).as_nanos() / 1_000_000 + 1);
        if let Some(end) = base.on_stage(&mut plan, SURVEY_SEED, |stage| play(stage, from)) {
            self.all.push(Occasion {
                name,
                kind,
                from,
                until: end + base.beat * if base.setup.has_suite { 1 } else { AFTERMATH },
                faults: plan.faults,
                steps: plan.steps,
            });
        }
    }

    /// The first server of each class or service.
    fn one_of_each_kind(&self) -> Vec<NodeId> {
        let (setup, mut firsts) = (&self.base.setup, Vec::new());
        for server in &setup.servers {
            if firsts
                .iter()
                .all(|first| setup.kind_of(*first) != setup.kind_of(*server))
            {
                firsts.push(*server);
            }
        }
        firsts
    }

    /// The chief if that is what was measured, and otherwise this server.
    fn chief_or(&self, server: NodeId) -> Target {
        let chief = self
            .base
            .mode
            .chief()
            .filter(|_| self.base.mode.services.is_empty());
        chief.map_or(Target::Node(server), |chief| {
            Target::Role(chief.to_owned().into())
        })
    }

    /// The images of a compose file initialise themselves in their first start, and are not made to be interrupted there. The steps of
    /// a file whose times count from the end of its setup would come too early.
    fn add_first_start(&mut self) {
        let (base, setup) = (self.base, &self.base.setup);
        let can_count_from_start =
            base.mode.services.is_empty() && setup.workload.clients > 0 && base.least == Span::ZERO;
        if !setup.waits_for_setup || can_count_from_start {
            self.all.push(Occasion {
                name: "in the first start".to_owned(),
                kind: Kind::FirstStart,
                from: Span::ZERO,
                until: base.pace.origin * 2 + base.calm,
                faults: Vec::new(),
                steps: Vec::new(),
            });
        }
    }

    fn add_faults(&mut self) {
        let (base, firsts) = (self.base, self.one_of_each_kind());
        let away = if base.setup.has_suite {
            SHORT_DOWNTIME
        } else {
            base.beat * AWAY
        };
        for server in firsts.iter().take(MOST_RESTARTS) {
            let target = if firsts.len() == 1 {
                self.chief_or(*server)
            } else {
                Target::Node(*server)
            };
            self.add(
                format!("when {target} restarts"),
                Kind::Fault,
                |stage, at| {
                    let kind = ["crash", "stop"].into_iter().find(|kind| stage.has(kind))?;
                    stage.plan.add(at, away, FaultEffect::on(kind, target));
                    Some(at + away)
                },
            );
        }
        let links = |server: &&NodeId| {
            base.links
                .iter()
                .filter(|link| link.contains(server))
                .count()
        };
        let Some(busiest) = firsts.iter().rev().max_by_key(links) else {
            return;
        };
        let target = self.chief_or(*busiest);
        self.add(
            format!("when {target} is cut off"),
            Kind::Fault,
            |stage, at| {
                let mark = base.mode.services.get("others").map(|_| NO_SERVICE);
                let cut = FaultEffect::partition(target, String::from_iter(mark) + "others");
                stage
                    .has("partition")
                    .then(|| stage.plan.add(at, base.beat * AWAY, cut))?;
                Some(at + base.beat * AWAY)
            },
        );
    }

    fn add_operations(&mut self) {
        let (base, beat) = (self.base, self.base.beat);
        for class in &base.mode.servers {
            let Some(server) = base
                .setup
                .servers
                .iter()
                .find(|server| server.letter() == class.letter)
            else {
                continue;
            };
            let (on, operable) = (Value::from(Target::Node(*server)), &class.operable);
            let commands = operable
                .commands
                .iter()
                .map(|name| ("exec", "command", name, "runs"));
            let signals = operable
                .signals
                .iter()
                .map(|name| ("signal", "send", name, "gets"));
            for (kind, key, name, verb) in commands.chain(signals) {
                self.add(
                    format!("when {server} {verb} {name}"),
                    Kind::Operation,
                    |stage, at| {
                        let effect = FaultEffect::of(kind)
                            .with("on", on.clone())
                            .with(key, &**name);
                        stage
                            .has(kind)
                            .then(|| stage.plan.add_instant(at, effect))?;
                        Some(at)
                    },
                );
            }
            self.add(
                format!("when {server} is upgraded"),
                Kind::Operation,
                |stage, at| {
                    let is_possible = stage.has("upgrade") && operable.versions.len() > 1;
                    is_possible.then(|| {
                        stage
                            .plan
                            .add(at, beat, FaultEffect::of("upgrade").with("on", on))
                    })?;
                    Some(at + beat)
                },
            );
        }
        let target = Target::Node(base.setup.servers[0]);
        for command in base.on_stage(&mut Plan::default(), SURVEY_SEED, |stage| {
            operation::commands(stage)
        }) {
            self.add(
                format!("after the command {command}"),
                Kind::Operation,
                |stage, at| {
                    stage
                        .plan
                        .steps
                        .push(PlannedStep::new(at, command, &target));
                    Some(at)
                },
            );
        }
        self.add(
            "during the cycle".to_owned(),
            Kind::Operation,
            cycle::perform,
        );
    }
}

/// The occasions that a system can have. The first is the run without faults.
pub(super) fn of(base: &Base) -> Vec<Occasion> {
    let calm = Occasion {
        name: String::new(),
        kind: Kind::Calm,
        from: base.calm,
        until: base.calm + base.round,
        faults: Vec::new(),
        steps: Vec::new(),
    };
    let all = vec![calm];
    let mut occasions = Occasions { base, all };
    occasions.add_first_start();
    occasions.add_operations();
    occasions.add_faults();
    occasions.all
}
