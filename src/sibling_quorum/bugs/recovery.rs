//! Bugs in restarts, and after disk failures that require one.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Found};
use netsplit::outbox::Effect;
use netsplit::process::Damage;
use netsplit::{Incarnation, Input, NodeId, Now, Process, SortedMap};

use super::super::group_config::CopyId;
use super::super::log::{Epoch, Position};
use super::super::message::{GroupId, Payload};
use super::super::server::Server;
use super::super::storage::Record;
use super::shared::{In, Out};

pub(super) struct ForgetsItsFence;

impl Bug<Server> for ForgetsItsFence {
    fn boot(&mut self, disk: &mut Found<Server>) {
        let logged = disk.iter().flatten().filter_map(|record| match record {
            Record::Entries { entries, .. } => entries.last().map(|entry| entry.epoch),
            _ => None,
        });
        let logged = logged.max().unwrap_or(Epoch(1));
        for record in disk.iter_mut().flatten() {
            if let Record::Promise { promised, .. } = record {
                *promised = logged.min(*promised);
            }
        }
    }
}

pub(super) struct ForgetsItsLog;

impl Bug<Server> for ForgetsItsLog {
    fn boot(&mut self, disk: &mut Found<Server>) {
        if let Some(Ok(Record::Entries { .. })) = disk.last() {
            disk.pop();
        }
    }
}

pub(super) struct ReusesEpochAfterRestart;

impl Bug<Server> for ReusesEpochAfterRestart {
    fn boot(&mut self, disk: &mut Found<Server>) {
        for record in disk.iter_mut().flatten() {
            if let Record::Promise { last_led, .. } = record {
                *last_led = Epoch(0);
            }
        }
    }
}

pub(super) struct ForgetsThatItWasWiped;

impl Bug<Server> for ForgetsThatItWasWiped {
    fn boot(&mut self, disk: &mut Found<Server>) {
        if !matches!(disk.first(), Some(Ok(Record::Identity(_)))) {
            let group = GroupId(0);
            let initial = [
                Record::Identity(NodeId::new('m', 1)),
                Record::Base {
                    group,
                    at: Position::default(),
                    resources: Arc::new([]),
                },
                Record::Promise {
                    group,
                    promised: Epoch(1),
                    last_led: Epoch(0),
                    copy: Some(CopyId::default()),
                },
            ];
            disk.splice(..0, initial.map(Ok));
        }
    }
}

/// Gives the first copy's id to all later ones of its group.
pub(super) struct KeepsFirstCopyId;

impl Bug<Server> for KeepsFirstCopyId {
    fn boot(&mut self, disk: &mut Found<Server>) {
        let mut first: SortedMap<GroupId, CopyId> = SortedMap::new();
        for record in disk.iter_mut().flatten() {
            if let Record::Promise {
                group,
                copy: Some(copy),
                ..
            } = record
            {
                *copy = *first.entry(*group).or_insert(*copy);
            }
        }
    }
}

/// Reads a disk up to the first corrupt record, as if the write of that was torn.
pub(super) struct TakesCorruptForTorn;

impl Bug<Server> for TakesCorruptForTorn {
    fn boot(&mut self, disk: &mut Found<Server>) {
        let corrupt = |record: &Result<Record, Damage>| *record == Err(Damage::Rotten);
        if let Some(end) = disk.iter().position(corrupt) {
            disk.truncate(end);
        }
    }
}

/// Compares the numbers of requests, and not the incarnation of the client that has counted them.
#[derive(Clone, Default)]
pub(super) struct IgnoresClientRestarts {
    incarnations: SortedMap<NodeId, Incarnation>,
}

impl Bug<Server> for IgnoresClientRestarts {
    fn step(&mut self, server: &mut Server, now: Now, mut input: In, out: &mut Out) {
        if let Input::Delivered(from, message) = &mut input
            && let Payload::Request { id, .. } = &mut message.payload
        {
            self.incarnations.insert(*from, id.incarnation);
            id.incarnation = Incarnation(0);
        }
        server.step(now, input, out);
        for effect in out.effects_mut() {
            if let Effect::Send { to, message, .. } = effect
                && let Payload::Response { id, .. }
                | Payload::NotPrimary { id, .. }
                | Payload::StaleReplica(id) = &mut message.payload
                && let Some(incarnation) = self.incarnations.get(to)
            {
                id.incarnation = *incarnation;
            }
        }
    }
}

pub(super) struct ForgetsWhatWasDecided;

impl Bug<Server> for ForgetsWhatWasDecided {
    fn boot(&mut self, disk: &mut Found<Server>) {
        disk.retain(|record| !matches!(record, Ok(Record::Register(..))));
    }
}

pub(super) fn ignores_failed_flushes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if !matches!(input, Input::Failed(_)) {
        server.step(now, input, out);
    }
}
