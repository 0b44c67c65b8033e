//! Choices that a mode declares for generated scenarios, and refuses in all of them.
//!
//! The generator replaces a refused scenario by another one, since two valid choices may exclude each other. Without this
//! check a misspelled option would never be tested, and the sweep would pass.

use netsplit::Span;
use netsplit_format::source::quoted;

use super::plan::FaultEffect;
use super::{Outline, Overrides, ScenarioGenerator, Shape};
use crate::scenario::{ModeInfo, ScenarioError};

/// Number of scenarios in which a choice has to be accepted once. One of a bandwidth limit is in about one of fifty.
const TRIALS: u64 = 2_000;

/// Line of generated scenarios that a constant of the mode declares.
struct Choice {
    constant: &'static str,
    line: String,
    /// Cause of a refusal, and whether it points at this line.
    refusal: Option<(ScenarioError, bool)>,
}

/// A sentence for each choice that occurs only in refused scenarios.
///
/// An invalid line also keeps out the lines that always come with it. These are named only if no error points at any line.
pub(crate) fn refused_choices(mode: &ModeInfo) -> Vec<String> {
    if super::check_constants(mode).is_err() {
        return Vec::new();
    }
    let mut unaccepted = declared(mode);
    let mut generator = ScenarioGenerator::new(mode.clone(), 0, Overrides::default());
    for seed in 0..TRIALS {
        generator.seed = seed;
        let mut plan = Outline::new(&generator, 0, Shape::default()).plan;
        // In every second trial only, so that a wrong target hides no other choice.
        if let Some(target) = mode.generator.target.filter(|_| seed % 2 == 1) {
            let pause = FaultEffect::on("pause", target);
            plan.add(Span::ZERO, Span::millis(1), pause);
        }
        let source = plan.print();
        let occurs = |choice: &Choice| source.text.lines().any(|line| line == choice.line);
        if unaccepted.is_empty() {
            break;
        } else if !unaccepted.iter().any(occurs) {
            continue;
        }
        let Err(error) = mode.read(&source) else {
            unaccepted.retain(|choice| !occurs(choice));
            continue;
        };
        let blamed = source.text.lines().nth(error.line() - 1);
        for choice in unaccepted.iter_mut().filter(|choice| occurs(choice)) {
            if !choice.is_blamed() {
                choice.refusal = Some((error.clone(), blamed == Some(&choice.line)));
            }
        }
    }
    if unaccepted.iter().any(Choice::is_blamed) {
        unaccepted.retain(Choice::is_blamed);
    }
    unaccepted.iter().filter_map(Choice::describe).collect()
}

impl Choice {
    fn is_blamed(&self) -> bool {
        matches!(self.refusal, Some((_, true)))
    }

    fn describe(&self) -> Option<String> {
        let Choice { constant, line, .. } = self;
        let cause = self.refusal.as_ref()?.0.without_place();
        Some(format!(
            "`{line}` from `{constant}` is never tested: {cause}"
        ))
    }
}

/// All choices of a mode, each once.
fn declared(mode: &ModeInfo) -> Vec<Choice> {
    let mut all: Vec<Choice> = Vec::new();
    let mut add = |constant, lines: &str| {
        for line in lines.lines().filter(|line| !line.is_empty()) {
            if all.iter().all(|choice| choice.line != line) {
                all.push(Choice {
                    constant,
                    line: line.to_owned(),
                    refusal: None,
                });
            }
        }
    };
    let generator = mode.generator;
    let text = |key: &str, value: &str| format!("{key} = {}", quoted(value));
    let nodes = generator.nodes.iter().map(|it| format!("nodes = {it}"));
    let latencies = generator.latencies.iter();
    nodes
        .chain(latencies.map(|it| format!("latency = {it}")))
        .chain(generator.keys.iter().map(|it| format!("keys = {it}")))
        .chain(generator.values.iter().map(|it| text("value", it)))
        .chain(generator.options.iter().map(|row| row.join("\n")))
        .chain(generator.target.map(|target| text("pause", target)))
        .for_each(|lines| add("GENERATOR", &lines));
    for theme in mode.themes {
        for nodes in theme.nodes {
            add("EXTRAS.themes", &format!("nodes = {nodes}"));
        }
        add(
            "EXTRAS.themes",
            &[theme.options, theme.required_options].concat().join("\n"),
        );
    }
    for limit in mode.bandwidth_limits {
        let always = [
            text("bandwidth", limit.network),
            text("bandwidth", limit.disk),
            text("value", limit.value),
            limit.options.join("\n"),
        ];
        let queue = limit.short_queue.map(|queue| text("queue", queue));
        for lines in always.iter().chain(&queue) {
            add("BANDWIDTH_LIMITS", lines);
        }
    }
    all
}
