//! Bugs in how a node saves and loads its state file.

use netsplit::injected_bug::{Bug, Found};
use netsplit::{Effect, Input, Now, Process, SortedSet};

use super::super::hybrid_clock::HybridClock;
use super::super::node::Node;
use super::super::options::Options;
use super::super::request::Request;
use super::super::storage::SavedChange;
use super::shared::{In, Out, request};

pub(super) struct RestampsWhatItLoads;

impl Bug<Node> for RestampsWhatItLoads {
    fn boot(&mut self, disk: &mut Found<Node>) {
        for change in disk.iter_mut().flatten() {
            if let SavedChange::Set(record) = change {
                record.stamp.time += 1;
            }
        }
    }
}

pub(super) fn never_flushes(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    if node.shutdown.is_none() {
        out.effects_mut()
            .retain(|effect| !matches!(effect, Effect::Flush(_)));
    }
}

pub(super) fn flushes_no_rewritten_file(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    let effects = out.effects_mut();
    if effects.iter().any(|it| matches!(it, Effect::Rewrite(_))) {
        effects.retain(|effect| !matches!(effect, Effect::Flush(_)));
        node.state_file.is_unflushed.0 = true;
    }
}

pub(super) fn rewrites_without_tombstones(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    let is_tombstone = |change: &SavedChange| matches!(change, SavedChange::Set(record) if record.content.value().is_none());
    for effect in out.effects_mut() {
        if let Effect::Rewrite(changes) = effect {
            changes.retain(|change| !is_tombstone(change));
        }
    }
}

/// Runs a step whose changes of the state file are lost.
fn without_saving(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let file = node.state_file.clone();
    node.step(now, input, out);
    out.effects_mut()
        .retain(|effect| !matches!(effect, Effect::Write(_)));
    node.state_file = file;
}

pub(super) fn saves_no_received_pairs(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if matches!(input, Input::Arrived(..)) {
        without_saving(node, now, input, out);
    } else {
        node.step(now, input, out);
    }
}

pub(super) fn saves_no_deletes(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if matches!(request(&input), Some(Request::Delete(_))) {
        without_saving(node, now, input, out);
    } else {
        node.step(now, input, out);
    }
}

pub(super) struct LoadsTheFirstChange;

impl Bug<Node> for LoadsTheFirstChange {
    fn boot(&mut self, disk: &mut Found<Node>) {
        let mut known = SortedSet::new();
        disk.retain(|change| match change {
            Ok(SavedChange::Set(record)) => known.insert(record.key),
            _ => true,
        });
    }
}

pub(super) struct StopsLoadingAtDamage;

impl Bug<Node> for StopsLoadingAtDamage {
    fn boot(&mut self, disk: &mut Found<Node>) {
        if let Some(first) = disk.iter().position(Result::is_err) {
            disk.truncate(first);
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct ForgetsStampsAtRestart {
    has_started: bool,
}

impl Bug<Node> for ForgetsStampsAtRestart {
    fn boot(&mut self, _: &mut Found<Node>) {
        self.has_started = true;
    }

    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        if std::mem::take(&mut self.has_started) {
            let options = &node.config.options;
            let unit = Options::in_micros(options.unit);
            node.clock = HybridClock::new(node.me, options.hybrid_clock, unit);
        }
        node.step(now, input, out);
    }
}
