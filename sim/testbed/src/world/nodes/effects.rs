//! Execution of a step's effects, in order: messages, flushes, timers and responses.
//!
//! Disk effects enter the cache at once. Outward effects wait for every flush that the node requested before them.

use std::fmt::{Debug, Display};
use std::hash::{Hash, Hasher};

use netsplit::{DiskError, Effect, FlushId, Input, Kinds, Mode, NodeId, Size, StreamId, Time};

use super::Nodes;
use super::any_message::AnyMessage;
use super::node::OutwardEffect;
use super::participant::Participant;
use crate::faults::CrashPoint;
use crate::faults::world_event::WorldEvent;
use crate::journal::{MessageId, Observed};
use crate::world::current_step;
use crate::world::digest_tag;
use crate::world::environment::{EnvEvent, Environment, Processes, Traffic};
use crate::world::net::clog::HeldMessage;
use crate::world::net::network::{Delivery, Packet};
use crate::world::scheduler::Event;

/// Most failed writes that are reported in a row. No time passes between them, so a retry cannot succeed.
const MAX_FAILED_WRITES: u8 = 16;

impl<M: Mode> Nodes<'_, M> {
    /// Executes the effects of a step in order, and then checks the invariants.
    #[inline(always)]
    pub(crate) fn execute_effects(&mut self, env: &mut Environment, slot: usize) {
        let machine = &mut env.machines[slot];
        machine.last_flush = *self.out.last_flush();
        machine.stream_ids = *self.out.stream_ids();
        if self.inspector.is_some() && !self.booting {
            self.notify_inspector(env, slot);
        }
        let has_effects = !self.out.effects().is_empty();
        let executed = if has_effects {
            self.execute_outbox(env, slot)
        } else {
            Ok(())
        };
        if env.traced {
            env.trace_status(self, slot);
            self.after_probed_step(env, slot);
        }
        if env.setup.membership.is_some() {
            self.log_view(env, slot);
        }
        if M::EXTRAS.has_kernel {
            self.watch_files(env, slot);
        }
        if env.watches(slot, WorldEvent::RoleChange) {
            let is_boot = self.booting;
            env.saw_step(self, slot, is_boot);
        }
        self.stepping_node = None;
        current_step::set(None);
        self.booting = false;
        match executed {
            Err(error) => self.report_failed_write(env, slot, error),
            _ if slot < self.checked_servers => self.check_invariants(env, slot),
            _ => {}
        }
    }

    /// Executes the effects up to a crash or a failed write, and starts the flush that they have requested.
    #[inline(never)]
    fn execute_outbox(&mut self, env: &mut Environment, slot: usize) -> Result<(), DiskError> {
        let mut effects = std::mem::take(self.out.effects_mut());
        let (mut failed, watches_disk) = (None, !M::EXTRAS.has_kernel && env.watches_points());
        let mut left = effects.drain(..);
        while env.machines[slot].up
            && failed.is_none()
            && let Some(effect) = left.next()
        {
            if env.traced {
                self.before_probed_effect(env, slot, &effect);
            }
            if watches_disk {
                self.watch_disk(env, slot, &effect);
            }
            failed = self.execute_effect(env, slot, effect).err();
        }
        drop(left);
        std::mem::swap(self.out.effects_mut(), &mut effects);
        self.start_flush(env, slot);
        failed.map_or(Ok(()), Err)
    }

    #[cold]
    fn report_failed_write(&mut self, env: &mut Environment, slot: usize, error: DiskError) {
        if self.failed_writes == MAX_FAILED_WRITES {
            return self.stop(env, slot, "it repeats a failing write without waiting");
        }
        self.failed_writes += 1;
        self.step(env, slot, Input::Failed(error));
        self.failed_writes -= 1;
    }

    #[cold]
    fn notify_inspector(&mut self, env: &Environment, slot: usize) {
        let Some(inspector) = &mut self.inspector else {
            return;
        };
        let process = self.all[slot].process.as_ref();
        let Some(server) = process.and_then(Participant::server) else {
            return;
        };
        let (at, id) = (env.now, env.ids[slot]);
        for effect in self.out.effects() {
            inspector.on_effect(at, id, effect);
        }
        inspector.on_step(at, id, server);
    }

    /// Executes one effect.
    ///
    /// # Errors
    /// If the disk rejects a write.
    #[inline]
    fn execute_effect(
        &mut self,
        env: &mut Environment,
        slot: usize,
        effect: Effect<M>,
    ) -> Result<(), DiskError> {
        let (node, machine) = (&mut self.all[slot], &mut env.machines[slot]);
        match effect {
            // The common case: it copies the message once less than `emit` does.
            Effect::Send { to, message, pass } if pass || !node.holds_effects() => {
                self.send(env, slot, to, message);
            }
            Effect::Send { to, message, .. } => {
                self.emit(env, slot, OutwardEffect::Send(to, message));
            }
            Effect::Push {
                stream, pass: true, ..
            } if machine.closing.contains(&stream) => {}
            // As for `Send`.
            Effect::Push {
                stream,
                message,
                pass,
            } if pass || !node.holds_effects() => self.push(env, slot, stream, message),
            Effect::Open(stream) => self.emit(env, slot, OutwardEffect::Open(stream)),
            Effect::Push {
                stream, message, ..
            } => self.emit(env, slot, OutwardEffect::Push(stream, message)),
            Effect::Close(stream) => self.emit(env, slot, OutwardEffect::Close(stream)),
            Effect::Respond(op, outcome) => {
                self.emit(env, slot, OutwardEffect::Respond(op, outcome));
            }
            Effect::Resolve => {
                assert!(
                    M::uses_dns(&self.scenario.config),
                    "{} looks up names, but `Mode::uses_dns` is false",
                    M::NAME
                );
                env.resolve(self, slot);
            }
            Effect::Write(record) => {
                machine.begin_write(env.now, &record, (M::EXTRAS.needs_disk_space)(&record))?;
                if env.traced {
                    env.trace_write(slot, &record);
                }
                node.disk.write(record);
                self.after_write(env, slot, WorldEvent::Write);
            }
            Effect::Rewrite(records) => {
                let needs_space =
                    records.is_empty() || records.iter().any(M::EXTRAS.needs_disk_space);
                machine.begin_write(env.now, &"records in place of all", needs_space)?;
                if env.traced {
                    env.trace_rewrite(slot, records.len());
                }
                self.note_rewrite(env, slot, &records);
                self.all[slot].disk.rewrite(records);
                self.after_write(env, slot, WorldEvent::Rewrite);
            }
            Effect::Flush(flush_id) => node.disk.flush(flush_id),
            Effect::Arm(timer, within) => {
                let due = node.timers.set(timer, within, env.now, &machine.clock);
                if let Some((index, due)) = due {
                    self.schedule_timer(env, slot, index, due);
                }
            }
            Effect::Disarm(timer) => node.timers.cancel(timer),
            Effect::Note(note) => {
                env.protocol_event(self, slot, (note.kind(), &note), M::GENERATOR.goals);
            }
            Effect::Stop(reason) => self.stop(env, slot, reason),
        }
        Ok(())
    }

    /// Executes an outward effect, or holds it until the flushes requested before it are done.
    #[inline]
    fn emit(&mut self, env: &mut Environment, slot: usize, effect: OutwardEffect<M>) {
        let node = &mut self.all[slot];
        if !node.holds_effects() {
            return self.emit_now(env, slot, effect);
        }
        let machine = &mut env.machines[slot];
        if let OutwardEffect::Close(stream) = effect {
            // This end receives nothing more from the stream, though the peer learns of the close only after the flush.
            machine.closing.push(stream);
            node.drop_stream_inputs(stream);
        }
        // Without a pending flush it waits only for the effects before it, whose flush is yet to be reported.
        let behind = node
            .held
            .back()
            .map_or(FlushId(0), |(flush_id, _)| *flush_id);
        let flush_id = node.disk.barrier().unwrap_or(behind);
        node.held.push_back((flush_id, effect));
        if env.traced {
            node.held_sources.push_back(self.probed.source.take());
        }
    }

    #[inline]
    fn emit_now(&mut self, env: &mut Environment, slot: usize, effect: OutwardEffect<M>) {
        match effect {
            OutwardEffect::Send(to, message) => self.send(env, slot, to, message),
            OutwardEffect::Open(stream) => {
                assert!(
                    M::STREAMS,
                    "a process opens a stream, but `Mode::STREAMS` is false"
                );
                let port = self.out.ports().iter().find(|(own, _)| *own == stream);
                let port = port.map_or(0, |(_, port)| *port);
                env.open_stream(self, slot, stream, port);
            }
            OutwardEffect::Push(stream, message) => self.push(env, slot, stream, message),
            OutwardEffect::Close(stream) => env.close_stream(self, slot, stream),
            OutwardEffect::Respond(op, outcome) => self.respond(env, slot, op, outcome),
        }
    }

    /// Executes the effects that waited for a finished flush.
    pub(crate) fn emit_held(&mut self, env: &mut Environment, slot: usize, done: FlushId) {
        while let Some((flush_id, _)) = self.all[slot].held.front()
            && *flush_id <= done
            && let Some((_, effect)) = self.all[slot].held.pop_front()
        {
            if env.traced {
                self.probed.source = self.all[slot].held_sources.pop_front().flatten();
            }
            self.emit_now(env, slot, effect);
        }
    }

    fn stop(&mut self, env: &mut Environment, slot: usize, reason: &str) {
        let booting = self.booting;
        env.process_stopped(self, slot, reason, booting);
    }

    fn after_write(&mut self, env: &mut Environment, slot: usize, event: WorldEvent) {
        env.saw(self, slot, event);
        if env.machines[slot].has_crash_trigger() {
            env.crashes_at(self, slot, &|point| point == CrashPoint::BeforeFlush);
        }
    }

    #[inline(always)]
    fn send(&mut self, env: &mut Environment, slot: usize, to: NodeId, message: M::Message) {
        if env.watch.is_some() {
            self.watch_send(env, slot, (to, None), &message);
        }
        let (kind, bytes) = (message.kind(), message.size());
        if let Some(sent_at) = self.begin_send(env, slot, kind, bytes) {
            let Some(receiver) = env.node_index.find(to) else {
                no_such_receiver(env.ids[slot], M::Message::KINDS[kind], to)
            };
            env.stats.receivers.write_u32(receiver as u32);
            let id = env.journal.last_message.advance();
            self.put_on_link(env, (id, sent_at), (slot, receiver), (kind, bytes), message);
        }
    }

    #[inline]
    fn push(&mut self, env: &mut Environment, slot: usize, stream: StreamId, message: M::Message) {
        if env.watch.is_some() {
            self.watch_send(
                env,
                slot,
                (stream.other(env.ids[slot]), Some(stream)),
                &message,
            );
        }
        let id = env.journal.last_message.advance();
        let message = AnyMessage::new(id, message, &mut self.boxes);
        let (kind, bytes) = (message.kind as usize, message.bytes as usize);
        if let Some(sent_at) = self.begin_send(env, slot, kind, bytes) {
            stream.hash(&mut env.stats.receivers);
            env.push(self, slot, stream, sent_at, message);
        }
    }

    /// Counts a sent message, and returns the time at which it leaves the processor; none if the process crashes just
    /// before.
    #[inline(always)]
    fn begin_send(
        &mut self,
        env: &mut Environment,
        slot: usize,
        kind: usize,
        bytes: usize,
    ) -> Option<Time> {
        let here = |point: CrashPoint| matches!(point, CrashPoint::BeforeSend { kind: on, .. } if on == kind);
        if env.machines[slot].has_crash_trigger() && env.crashes_at(self, slot, &here) {
            return None;
        }
        if env.traced {
            self.trace_source(env, slot, false);
        }
        let sent: &mut Traffic = counter(&mut env.stats.messages, kind, M::Message::KINDS);
        sent.messages += 1;
        sent.bytes += bytes as u64;
        Some(env.work(slot, bytes))
    }

    /// Sends a message over its link.
    #[inline]
    pub(crate) fn put_on_link(
        &mut self,
        env: &mut Environment,
        (id, sent_at): (MessageId, Time),
        (sender, receiver): (usize, usize),
        (kind, bytes): (usize, usize),
        message: M::Message,
    ) {
        let port = (M::EXTRAS.payload)(&message).map_or(0, |(_, port)| port);
        let delivery = env.network.send(
            sent_at,
            sender,
            receiver,
            Packet { kind, port },
            bytes as u64,
        );
        match delivery {
            // The common case: it copies the message less often than `execute_delivery` does.
            Delivery::Arrives(at, None) if !env.traced => {
                self.schedule_delivery(at, (sender, receiver), (id, bytes), message);
            }
            _ => {
                let (link, kind_and_size) = ((sender, receiver), (kind, bytes));
                self.execute_delivery(env, (id, sent_at, delivery), link, kind_and_size, message);
            }
        }
    }

    #[inline(always)]
    fn schedule_delivery(
        &mut self,
        at: Time,
        (sender, receiver): (usize, usize),
        (id, bytes): (MessageId, usize),
        message: M::Message,
    ) {
        let (from, to) = (sender as u32, receiver as u32);
        let event = move || Event::Deliver {
            from,
            to,
            id,
            bytes,
            message,
        };
        self.events.transmit(sender, receiver, at, event);
    }

    /// Traces a message, and queues, holds or drops it as the network has decided.
    #[inline(never)]
    fn execute_delivery(
        &mut self,
        env: &mut Environment,
        (id, sent_at, delivery): (MessageId, Time, Delivery),
        (sender, receiver): (usize, usize),
        (kind, bytes): (usize, usize),
        message: M::Message,
    ) {
        if env.traced {
            let label = (M::EXTRAS.message_label)(&message);
            let kind = label.as_deref().unwrap_or(M::Message::KINDS[kind]);
            let about = (id, kind, bytes as u64);
            env.trace_delivery((sender, receiver), about, &message, delivery);
        }
        let (from, to) = (sender as u32, receiver as u32);
        match delivery {
            Delivery::Arrives(at, again) => {
                if let Some(again) = again {
                    env.log.message_duplicated(env.ids[sender], env.now);
                    let duplicate = (env.journal.last_message.advance(), bytes);
                    self.schedule_delivery(again, (sender, receiver), duplicate, message.clone());
                }
                self.schedule_delivery(at, (sender, receiver), (id, bytes), message);
            }
            Delivery::Corrupt(at) => {
                let event = || Event::Env(EnvEvent::CorruptMessage { from, to });
                self.events.transmit(sender, receiver, at, event);
            }
            Delivery::Clogged => {
                let held = HeldMessage {
                    sent_at,
                    message: AnyMessage::new(id, message, &mut self.boxes),
                };
                env.clog(sender, receiver, held);
            }
            Delivery::QueueFull => {
                let (from, to) = (env.ids[sender], env.ids[receiver]);
                env.log.queue_drops.count(from, to, env.now);
            }
            Delivery::Cut | Delivery::Lost => {}
        }
    }

    #[inline]
    pub(crate) fn start_flush(&mut self, env: &mut Environment, slot: usize) {
        if self.all[slot].disk.start() {
            let machine = &mut env.machines[slot];
            machine.flush_ends_at = Time::NEVER;
            machine.flush_ordinal = machine.disk_ordinal + 1;
            self.schedule_flush_end(env, slot);
        }
    }

    /// Schedules the end of the running flush, given the present disk faults. An end that was scheduled before is void.
    pub(crate) fn schedule_flush_end(&mut self, env: &mut Environment, slot: usize) {
        let machine = &mut env.machines[slot];
        machine.disk_ordinal += 1;
        machine.disk_accesses += 1;
        if machine.disk_faults.stalled > 0 {
            machine.flush_ends_at = Time::NEVER;
            return;
        }
        let (host, flush) = (slot as u32, machine.disk_ordinal);
        // A rescheduled flush reuses its draw, since a new one could make a slow or stalled disk faster than a healthy one.
        let draw = machine.disk_draws.draw(machine.flush_ordinal);
        let has_bandwidth = env.setup.disk.bandwidth.is_some();
        let bytes = has_bandwidth.then(|| self.all[slot].disk.flushing_bytes());
        if machine.flush_ordinal == flush {
            machine.flushed_bytes += bytes.unwrap_or(0);
        }
        let takes = env.setup.disk.flush_takes(draw, bytes.unwrap_or(0));
        let takes = takes * machine.disk_faults.slow.max();
        // The end of a slowdown never delays a flush.
        machine.flush_ends_at = machine.flush_ends_at.min(env.now + takes);
        self.events
            .push(machine.flush_ends_at, Event::Flushed { host, flush });
    }
}

impl Environment<'_> {
    /// Counts a protocol event of a kind, and begins the faults that wait for it.
    fn protocol_event(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        (kind, note): (usize, &dyn Display),
        goals: &[(&str, &[&str])],
    ) {
        let (kinds, node) = (&self.setup.events, self.ids[slot]);
        let count = counter(&mut self.stats.notes, kind, kinds);
        if *count == 0 {
            self.stats.first_notes.push((kind, self.now, node));
        }
        *count += 1;
        self.stats.goals.add(&kinds[kind], goals);
        self.stats.event_pairs.add(self.now, kind);
        self.record(slot, Observed::Event(kind), format_args!("{note}"));
        self.add_to_digest(digest_tag::PROTOCOL_EVENT, slot as u32, kind as u32);
        if self.schedule.has_triggers() {
            self.event_happened(nodes, slot, kind);
        }
    }
}

/// Counter of a kind.
///
/// # Panics
/// If the kind is out of range.
#[inline]
fn counter<'a, C>(counts: &'a mut [C], kind: usize, known: &[impl Debug]) -> &'a mut C {
    let counter = counts.get_mut(kind);
    counter.unwrap_or_else(|| unknown_kind(kind, &known))
}

#[cold]
fn unknown_kind(kind: usize, known: &dyn Debug) -> ! {
    panic!("`Kinds::kind` is {kind}, and `KINDS` are {known:?}")
}

#[cold]
fn no_such_receiver(from: NodeId, kind: &str, to: NodeId) -> ! {
    panic!("{from} sends `{kind}` to {to}, but there is no {to}")
}
