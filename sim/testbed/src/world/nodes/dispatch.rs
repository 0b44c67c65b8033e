//! Dispatch of an event to its process: at once, or when the host is neither paused nor busy.

use netsplit::{DiskError, Incarnation, Input, Kinds, Mode, Size, Time};

use super::Nodes;
use super::node::QueuedInput;
use crate::faults::CrashPoint;
use crate::journal::MessageId;
use crate::world::digest_tag;
use crate::world::environment::Environment;
use crate::world::host::timers::TimerEvent;
use crate::world::net::streams::FirstSegment;
use crate::world::scheduler::Event;

impl<M: Mode> Nodes<'_, M> {
    #[inline]
    pub(crate) fn deliver(
        &mut self,
        env: &mut Environment,
        (from, to): (u32, u32),
        (id, bytes): (MessageId, usize),
        message: M::Message,
    ) {
        let size_and_kind = (bytes as u64) << 8 | message.kind() as u64;
        env.add_to_digest(size_and_kind, from, to);
        let (sender, slot) = (from as usize, to as usize);
        let cut = env.network.is_cut(sender, slot);
        if env.traced {
            env.trace_arrival((sender, slot), id, &message, cut);
        }
        if cut || !env.machines[slot].up {
            return;
        }
        env.stats.delivered += 1;
        if !env.machines[slot].is_frozen() && !self.is_busy(env, slot) {
            // The common case: it copies the message once less than `dispatch` does.
            env.work(slot, bytes);
            self.step(env, slot, Input::Delivered(env.ids[sender], message));
        } else {
            self.dispatch(env, slot, Input::Delivered(env.ids[sender], message));
        }
    }

    #[inline]
    pub(crate) fn deliver_on_stream(&mut self, env: &mut Environment, segment: FirstSegment) {
        if M::STREAMS
            && let Some((slot, message)) = env.segment_arrives(self, segment)
        {
            let message = message.unbox(&mut self.boxes);
            self.step(env, slot, Input::Arrived(segment.stream, message));
        }
    }

    pub(crate) fn timer_event(
        &mut self,
        env: &mut Environment,
        host: u32,
        index: u32,
        incarnation: Incarnation,
    ) {
        let (slot, index) = (host as usize, index as usize);
        let machine = &env.machines[slot];
        if machine.incarnation != incarnation || !machine.up {
            return;
        }
        if !machine.is_frozen() && !self.is_busy(env, slot) {
            self.handle_timer(env, slot, index);
        } else if self.all[slot].timers.defer(index, env.now) {
            if machine.is_frozen() {
                self.all[slot].paused.push_back(QueuedInput::Timer(index));
            } else {
                self.queue_for_cpu(env, slot, QueuedInput::Timer(index));
            }
        }
    }

    /// Queues an event for a timer of a process.
    #[inline]
    pub(crate) fn schedule_timer(
        &mut self,
        env: &Environment,
        slot: usize,
        index: usize,
        due: Time,
    ) {
        let event = Event::Timer {
            host: slot as u32,
            index: index as u32,
            incarnation: env.machines[slot].incarnation,
        };
        self.events.push(due, event);
    }

    pub(crate) fn handle_timer(&mut self, env: &mut Environment, slot: usize, index: usize) {
        match self.all[slot].timers.on_event(index, env.now) {
            TimerEvent::Void => {}
            TimerEvent::Postponed(due) => {
                self.schedule_timer(env, slot, index, due);
            }
            TimerEvent::Due(timer) => {
                if env.traced {
                    env.trace_timer(slot, &timer);
                }
                env.add_to_digest(digest_tag::TIMER, slot as u32, index as u32);
                self.step(env, slot, Input::Fired(timer));
            }
        }
    }

    pub(crate) fn flushed(&mut self, env: &mut Environment, slot: usize, flush: u64) {
        let machine = &mut env.machines[slot];
        if machine.disk_ordinal != flush {
            return;
        }
        let node = &mut self.all[slot];
        machine.disk_accesses += u64::from(machine.disk_faults.affect_flush_end());
        if machine.disk_faults.failing_flushes > 0 {
            let done = node.disk.done();
            let draw = machine.disk_draws.draw(flush);
            let flush_id = node.disk.fail(draw);
            env.trace_failed_flush(slot, node.disk.unflushed());
            for stream in node.drop_held(done, flush_id) {
                env.break_stream(self, slot, stream, draw.also(5));
            }
            env.add_to_digest(digest_tag::FAILED_FLUSH, slot as u32, flush_id.0 as u32);
            self.start_flush(env, slot);
            self.dispatch(env, slot, Input::Failed(DiskError::Flush(flush_id)));
            return;
        }
        let flush_id = if machine.disk_faults.lying_flushes > 0 {
            node.disk.finish_falsely()
        } else {
            machine.history.durable = node.disk.finish();
            machine.history.durable
        };
        let before = machine.reported_flush.replace(flush_id);
        let late = before.filter(|_| machine.disk_faults.reordered_flushes > 0);
        if env.traced {
            env.trace_flush(slot, node.disk.unflushed());
        }
        env.add_to_digest(digest_tag::FLUSH, slot as u32, flush_id.0 as u32);
        env.machines[slot].ended_flushes += 1;
        self.start_flush(env, slot);
        self.dispatch(env, slot, Input::Flushed(flush_id));
        if self.rewrites.is_some() && !env.machines[slot].is_frozen() && !self.is_busy(env, slot) {
            self.check_rewrite(env, slot);
        }
        if let Some(late) = late.filter(|_| env.machines[slot].up) {
            env.trace_repeated_flush(slot);
            self.dispatch(env, slot, Input::Flushed(late));
        }
    }

    /// Whether the processor of a host is busy, or other inputs are queued for it.
    #[inline]
    fn is_busy(&self, env: &Environment, slot: usize) -> bool {
        env.cpu_costs
            && (env.machines[slot].cpu.busy_until > env.now || !self.all[slot].cpu_queue.is_empty())
    }

    /// Queues an input until the processor is free.
    #[cold]
    fn queue_for_cpu(&mut self, env: &mut Environment, slot: usize, queued: QueuedInput<M>) {
        let cpu_queue = &mut self.all[slot].cpu_queue;
        if queued.reports_failed_flush() {
            cpu_queue.push_front(queued);
        } else {
            cpu_queue.push_back(queued);
        }
        env.schedule_next_input(self, slot);
    }

    /// Hands an input to a process, or queues it while the host is paused or busy.
    #[inline]
    pub(crate) fn dispatch(&mut self, env: &mut Environment, slot: usize, input: Input<M>) {
        if env.machines[slot].is_frozen() {
            self.all[slot].paused.push_back(QueuedInput::Input(input));
        } else if self.is_busy(env, slot) {
            self.queue_for_cpu(env, slot, QueuedInput::Input(input));
        } else {
            self.handle_input(env, slot, input);
        }
    }

    /// Hands an input to a process whose host is free.
    #[inline]
    pub(crate) fn handle_input(&mut self, env: &mut Environment, slot: usize, input: Input<M>) {
        match &input {
            Input::Flushed(flush_id) => {
                if env.machines[slot].has_crash_trigger()
                    && env.crashes_at(self, slot, &|point| point == CrashPoint::AfterFlush)
                {
                    return;
                }
                self.emit_held(env, slot, *flush_id);
            }
            Input::Delivered(_, message) => {
                env.work(slot, message.size());
            }
            Input::Arrived(stream, message) => {
                let bytes = message.size();
                env.work(slot, bytes);
                env.return_credit(self, slot, *stream, bytes as u32);
            }
            Input::Opened { .. } | Input::Credit(..) | Input::Closed(..) => {}
            Input::Fired(_) | Input::Requested(..) | Input::Failed(_) => {}
            Input::Quit => {
                env.trace_stop_request(slot);
                env.add_to_digest(digest_tag::STOP_REQUEST, slot as u32, 0);
            }
            Input::Resolved(servers) => {
                env.trace_lookup_result(slot, servers);
                env.log_missing_servers(slot, servers);
            }
        }
        self.step(env, slot, input);
    }
}

impl Environment<'_> {
    /// Drops a message that arrived corrupt, as its receiver's checksum shows.
    #[cold]
    pub(crate) fn corrupt_message(&mut self, from: usize, to: usize) {
        self.add_to_digest(digest_tag::CORRUPT_MESSAGE, from as u32, to as u32);
        if self.machines[to].up {
            let sender = self.ids[from];
            self.debug(to, format_args!("drops a corrupt message from {sender}"));
        }
    }
}
