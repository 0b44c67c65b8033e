//! Modes as trait objects, for the command line. A program with its own protocol passes it to `netsplit_sim::main`.

pub mod schema;

use netsplit::{BenchProfile, Config, Mode, OpKind, RealBug};
use netsplit_format::{kind_docs, option_docs};
use serde_json::{Map, Value};

use crate::generate::{self, Overrides, ScenarioGenerator};
use crate::name::{Class, Name, texts};
use crate::run::{Runnable, Surveys};
use crate::scenario::schema::of_mode;
use crate::scenario::{
    ModeInfo, Scenario, ScenarioError, Sections, Source, USUAL_SERVERS, default_config,
    default_servers,
};

/// A mode as a trait object. Every [`Mode`] implements it.
pub trait AnyMode: Sync {
    /// Its constants, and what follows from its default options.
    fn info(&self) -> ModeInfo;
    /// Name.
    fn name(&self) -> &'static str {
        self.info().name
    }
    /// Reads a scenario of this mode.
    ///
    /// # Errors
    /// If the scenario is invalid.
    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError>;
    /// The generator of the scenario of a seed.
    ///
    /// # Errors
    /// If the overrides describe no system of this mode.
    fn generator(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<ScenarioGenerator, ScenarioError> {
        static SURVEYS: Surveys = Surveys::new();
        let generator = ScenarioGenerator::new(self.info(), seed, overrides);
        Ok(
            SURVEYS.inform(generator, std::any::type_name::<Self>(), &|source| {
                self.read(source)
            }),
        )
    }
    /// Generates the scenario of a seed, with an injected bug if one is named.
    ///
    /// # Errors
    /// If the mode refuses every generated scenario.
    fn draw(&self, seed: u64, bug: Option<&str>) -> Result<Source, ScenarioError> {
        self.draw_with(seed, Overrides::with_bug(bug))
    }
    /// Generates the scenario of a seed, with an injected bug and fixed options.
    ///
    /// # Errors
    /// If the mode refuses every generated scenario.
    fn draw_with(&self, seed: u64, overrides: Overrides) -> Result<Source, ScenarioError> {
        self.generator(seed, overrides)?.draw()
    }
    /// Generates the scenario of a seed, and reads it.
    ///
    /// # Errors
    /// If the mode refuses every generated scenario.
    fn read_generated(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<Box<dyn Runnable>, ScenarioError> {
        let generator = self.generator(seed, overrides)?;
        Ok(generator.read(&|source| self.read(source))?.0)
    }
    /// Whether its generated scenarios are variants of a file, whose path is the option `file`. `sweep` then takes the file in place
    /// of the mode.
    fn sweeps_files(&self) -> bool {
        false
    }
    /// Names of the injected bugs of the system that these options describe.
    fn bugs_with(&self, _options: &[String]) -> Vec<String> {
        self.info()
            .bugs
            .iter()
            .map(|(name, _)| (*name).to_owned())
            .collect()
    }

    /// A sentence for each setting of the swept file that the generated scenarios lack.
    fn left_out(&self, overrides: Overrides) -> Vec<String> {
        let generator = self.generator(0, overrides);
        generator.map_or(Vec::new(), |generator| generator.left_out())
    }
}

impl<M: Mode> AnyMode for M {
    fn info(&self) -> ModeInfo {
        ModeInfo::of::<M>()
    }

    fn name(&self) -> &'static str {
        M::NAME
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        Ok(Box::new(Scenario::<M>::read(source)?))
    }
}

impl dyn AnyMode + '_ {
    /// Description in one sentence.
    pub fn about(&self) -> &'static str {
        self.info().about
    }

    /// Checks the constants that every scenario needs.
    ///
    /// # Errors
    /// Names the constant that is wrong.
    pub fn check_declaration(&self) -> Result<(), ScenarioError> {
        self.info().check_declaration()
    }

    /// A sentence for each value in the constants of the generator that the mode always refuses, so that no sweep tests it.
    pub fn refused_choices(&self) -> Vec<String> {
        generate::refused_choices(&self.info())
    }

    /// Kinds of events.
    pub fn events(&self) -> Vec<Name> {
        self.info().events
    }

    /// Coverage goals: names, and their numbers of steps.
    pub fn goals(&self) -> Vec<(&'static str, usize)> {
        let goals = self.info().generator.goals.iter();
        goals.map(|(name, steps)| (*name, steps.len())).collect()
    }

    /// Benchmark profile.
    pub fn load(&self) -> &'static BenchProfile {
        self.info().bench
    }

    /// Reason why the mode cannot be benchmarked, if there is one.
    pub fn refuses_bench(&self) -> Option<&'static str> {
        let info = self.info();
        info.refuses_bench.or(if !info.has_clients {
            Some("it has no clients, whose operations a benchmark measures")
        } else {
            (info.bench.sizes.is_empty()).then_some("`sizes` of `Extras::bench` is empty")
        })
    }

    /// Operations, and whether they read or write.
    pub fn operations(&self) -> Vec<(Name, OpKind)> {
        let all = self.info().operations.into_iter();
        all.map(|operation| (operation.name, operation.does))
            .collect()
    }

    /// Names of the injected bugs.
    pub fn bugs(&self) -> Vec<&'static str> {
        self.info().bugs.iter().map(|(name, _)| *name).collect()
    }

    /// Bugs of real systems that some of them repeat.
    pub fn real_bugs(&self) -> &'static [RealBug] {
        self.info().real_bugs
    }

    /// Schema definitions in which modes differ, by the names of those that they replace in [`schema::of`].
    pub fn schema(&self) -> Map<String, Value> {
        of_mode(&self.info())
    }

    /// Description for `netsplit list`, by heading.
    pub fn describe(&self) -> Sections {
        let info = self.info();
        let mut sections = describe(&info);
        (info.amend_description)(&mut sections);
        sections
    }
}

/// Lines of `netsplit list` for a mode, by heading.
fn describe(mode: &ModeInfo) -> Sections {
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    let number = |class: &Class| {
        let (least, most) = (class.number.start(), class.number.end());
        match mode.servers[..] {
            [_] => format!("{least} to {most}"),
            _ => format!("{} ({}1 ..): {least} to {most}", class.name, class.letter),
        }
    };
    let operations = mode.operations.iter();
    let operations = operations.map(|operation| (&*operation.name, operation.about));
    let explained = |(name, about): (&str, &str)| format!("{name}: {about}");
    let guarantees = (mode.contract)(USUAL_SERVERS).guarantees.into_iter();
    let optional = (mode.optional_guarantees)().into_iter();
    let optional = optional.map(|it| {
        format!(
            "{}: {}; only with `{} = true`",
            it.name, it.about, it.option
        )
    });
    vec![
        ("about", vec![mode.about.to_owned()]),
        ("nodes", mode.servers.iter().map(number).collect()),
        ("survives", survives(mode)),
        ("roles", words(&texts(&mode.roles))),
        ("operations", operations.map(explained).collect()),
        (
            "messages",
            kind_docs::describe(mode.messages, mode.message_docs),
        ),
        ("queues", words(&mode.queues)),
        (
            "events",
            kind_docs::describe(&texts(&mode.events), mode.event_docs),
        ),
        (
            "guarantees",
            guarantees.map(explained).chain(optional).collect(),
        ),
        (
            "invariants",
            kind_docs::describe(mode.invariants, mode.invariant_docs),
        ),
        (
            "options",
            option_docs::lines("options", &of_mode(mode)["Options"]),
        ),
        ("slow links in sweeps", generate::describe_limits(mode)),
        ("injected bugs", injected_bugs(mode)),
    ]
}

/// Injected bugs, with the threads about the real ones that they repeat.
fn injected_bugs(mode: &ModeInfo) -> Vec<String> {
    let line = |(name, about): &(&str, &str)| {
        let real = mode.real_bugs.iter().filter(|real| real.injected == *name);
        let threads: Vec<String> = real.map(ToString::to_string).collect();
        match threads.is_empty() {
            true => format!("{name}: {about}"),
            false => format!("{name}: {about} ({})", threads.join(", ")),
        }
    };
    mode.bugs.iter().map(line).collect()
}

/// Default configuration of a mode.
pub fn usual<M: Mode>() -> Config<M> {
    default_config(USUAL_SERVERS)
}

/// Faults that a mode survives with its default options.
fn survives(mode: &ModeInfo) -> Vec<String> {
    let lost = [3, 5, 7].map(|number| {
        let classes = mode.servers.chunks(1);
        let sizes = classes.map(|class| default_servers(class, number).len().to_string());
        let servers = sizes.collect::<Vec<_>>().join("+");
        let fault_model = (mode.contract)(number).fault_model;
        format!("{} of {servers}", fault_model.lost_servers)
    });
    let mut lost = lost.to_vec();
    lost.dedup();
    let fault_model = (mode.contract)(USUAL_SERVERS).fault_model;
    let lies = if fault_model.lying_flushes {
        "yes"
    } else {
        "no"
    };
    vec![
        format!(
            "servers with lost disks (wipe, corrupt_disk): {}",
            lost.join(", ")
        ),
        format!("lying fsyncs (lying_fsync): {lies}"),
        match fault_model.drift_ppm {
            0 => "clocks that drift: no".into(),
            ppm => format!("clocks that drift: up to {ppm}ppm"),
        },
        match fault_model.clocks_apart {
            None => "wall clocks that are wrong: however far".into(),
            Some(apart) => format!("wall clocks that are wrong: up to {apart} apart"),
        },
    ]
}

/// Reads a scenario of whichever mode it names.
///
/// # Errors
/// If something is wrong with it.
pub fn read(modes: &[&dyn AnyMode], source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
    let known: Vec<&str> = modes.iter().map(|mode| mode.name()).collect();
    let name = crate::scenario::mode_of(source, &known)?;
    let mode = modes.iter().find(|mode| mode.name() == name);
    mode.expect("`mode_of` gives one of the known names")
        .read(source)
}
