//! A process of async code: inputs of the world go to the futures that wait for them, and what those do becomes effects.

use std::cell::RefCell;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use netsplit::{
    Config, Damage, DiskError, Effect, FlushId, Incarnation, Input, LossyQueue, MachineEvent,
    NodeId, Now, OpId, Outbox, Outcome, Process, Role, Span, SpanRange, Time,
};
use rustc_hash::FxHasher;

use crate::callers;
use crate::class::Hosts;
use crate::context::{Context, Entry, System};
use crate::executor::Executor;
use crate::fs::Record;
use crate::fs::disk::Disk;
use crate::message::Message;
use crate::net::network::{Call, Network};
use crate::operations::OperationQueue;
use crate::reports::Channels;
use crate::service::{Async, Node, Service};
use crate::splitmix::Random;

/// Resolution of timers: they fire up to this much late.
const TIMER_RESOLUTION: Span = Span::millis(1);

/// Resolution of the delays of tasks.
const DELAY_RESOLUTION: Span = Span::nanos(1_000);

/// Value of [`AsyncProcess::armed`] without a timer.
const UNARMED: (Time, Time) = (Time::NEVER, Time::NEVER);

/// Timer of an async process.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Wakeup {
    /// The next deadline of a sleeping future, or the end of a task's delay.
    Sleep,
    /// The disk has accepted the writes of the last step, if there were any.
    Written,
}

type Outcomes<R> = Arc<Mutex<Vec<(OpId, Outcome<R>)>>>;

/// A server or client of async code.
pub struct AsyncProcess<S: Service> {
    pub(crate) context: Rc<Context>,
    entry: Entry,
    /// Operations of a client, or those that run inside a server.
    operations: OperationQueue<S::Request>,
    /// Outcomes that its tasks have reported in this step.
    outcomes: Outcomes<S::Response>,
    /// Whether it was ever asked for an operation. Most servers never are, and need not look for outcomes.
    has_operations: bool,
    /// Deadline of a future and end of a delay for which the timer is armed; [`Time::NEVER`] for none.
    armed: (Time, Time),
    /// Whether the main future has returned, or a signal has ended the process.
    pub(crate) ended: Option<&'static str>,
    /// Hash of all effects. The digest of a run contains it, and so every byte that the process has sent or written.
    trace: FxHasher,
    /// Its queues, while the world looks at them.
    queues: Vec<(&'static str, Channels)>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<S: Service> Process for AsyncProcess<S> {
    type Protocol = Async<S>;

    fn boot(
        config: &Arc<Config<Async<S>>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<Async<S>>,
    ) -> AsyncProcess<S> {
        let seed = *out.boot_seed();
        let random = Random::new(seed);
        let network = Network::new(me, &config.servers, *out.client_count(), seed);
        let mut system = System::new(network, now, random);
        system.disk = Disk::recover(disk, Random::new(!seed));
        let context = Rc::new(Context {
            executor: Executor::new(S::TASK_ORDER, Random::new(seed.rotate_left(32))),
            system: RefCell::new(system),
            exposed: RefCell::default(),
            members: RefCell::default(),
            reports: RefCell::default(),
            me,
            hosts: Rc::new(Hosts::new(&S::classes(&config.options), &config.servers)),
            shared: out.shared_any(),
            operations: RefCell::default(),
        });
        let mut entry = Entry::new(&context);
        let mut process = AsyncProcess {
            entry: Entry::new(&context),
            context,
            operations: OperationQueue::default(),
            outcomes: Outcomes::default(),
            has_operations: false,
            armed: UNARMED,
            ended: None,
            trace: FxHasher::default(),
            queues: Vec::new(),
        };
        let node = Node::new(me, config, life, &process.context.hosts);
        let outcomes = Arc::clone(&process.outcomes);
        let report = move |op, outcome| lock(&outcomes).push((op, outcome));
        let operations = process.operations.operations(report);
        let entered = entry.enter();
        if me.is_client() {
            process.spawn_main(S::client(node, operations));
        } else {
            *process.context.operations.borrow_mut() = Some(Box::new(operations));
            process.spawn_main(S::server(node));
        }
        drop(entered);
        process.run(out);
        // The world does not restart a process that stops while it boots, so the stop gets a step of its own.
        if let Some(Effect::Stop(_)) = out.effects().last() {
            out.effects_mut().pop();
            out.arm(Wakeup::Written, Span::ZERO);
        }
        process
    }

    fn step(&mut self, now: Now, input: Input<Async<S>>, out: &mut Outbox<Async<S>>) {
        if self.take(now, input) {
            self.run(out);
        } else {
            // The world reports only a few failed writes in a row, so the tasks run in a later step.
            out.arm(Wakeup::Written, Span::ZERO);
        }
    }

    fn on_machine(&mut self, _: Now, event: MachineEvent, _: &mut Outbox<Async<S>>) {
        if let MachineEvent::TimedOut(stream) = event
            && let Some(connection) = self.context.system.borrow_mut().network.connection(stream)
        {
            connection.fail(std::io::ErrorKind::TimedOut);
        }
    }

    fn role(&self) -> Option<Role> {
        self.ended.is_none().then(|| S::role(self))?
    }

    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        self.queues
            .clone_from(&self.context.reports.borrow().queues);
        self.queues
            .iter_mut()
            .map(|(name, it)| (*name, it as _))
            .collect()
    }
}

impl<S: Service> AsyncProcess<S> {
    fn spawn_main(&self, main: impl Future<Output = ()> + 'static) {
        let context = Rc::downgrade(&self.context);
        let task = Box::pin(async move {
            main.await;
            if let Some(context) = context.upgrade() {
                context.executor.has_returned.set(true);
            }
        });
        self.context.executor.spawn(task, None);
    }

    /// Hands an input to the futures that wait for it; returns whether they may run in this step.
    fn take(&mut self, now: Now, input: Input<Async<S>>) -> bool {
        let mut system = self.context.system.borrow_mut();
        system.now = now;
        if let Input::Failed(error) = input {
            system.disk.fail(error);
            return matches!(error, DiskError::Flush(_));
        }
        // A write takes no time here, and some in a thread of tokio.
        let executor = &self.context.executor;
        executor.allowing_delays(|| system.disk.confirm());
        match input {
            Input::Delivered(from, message) => system.network.delivered(from, message),
            Input::Fired(Wakeup::Sleep) => self.armed = UNARMED,
            Input::Requested(op, request) => {
                self.has_operations = true;
                self.operations.push(op, request);
            }
            Input::Flushed(id) => system.disk.flushed(id),
            Input::Opened { stream, credit } => system.network.opened(stream, credit),
            Input::Arrived(stream, message) => system.network.arrived(stream, message),
            Input::Credit(stream, bytes) => system.network.credited(stream, bytes),
            Input::Closed(stream, why) => system.network.closed(stream, why),
            Input::Quit => {
                if !system.request_stop() {
                    self.ended = Some("was asked to stop");
                }
            }
            Input::Fired(Wakeup::Written) | Input::Resolved(_) | Input::Failed(_) => {}
        }
        let now = system.time();
        system.timers.fire(now, S::on_timeout);
        executor.end_delays(now);
        true
    }

    /// Runs all ready tasks, and turns what they did into effects.
    fn run(&mut self, out: &mut Outbox<Async<S>>) {
        if out.sources().is_some() {
            callers::begin();
        }
        if self.ended.is_some() || self.context.executor.has_ready() {
            self.run_tasks();
        }
        let before = out.effects().len();
        self.add_effects(out);
        if let Some(sources) = out.sources() {
            callers::end(sources);
        }
        for effect in &out.effects()[before..] {
            // A rewrite repeats earlier writes, and is as large as all files.
            if !matches!(effect, Effect::Rewrite(_)) {
                effect.hash(&mut self.trace);
            }
        }
    }

    fn run_tasks(&mut self) {
        let _entered = self.entry.enter();
        if self.ended.is_none() {
            let system = &self.context.system;
            let draw_below = |end| system.borrow_mut().random.below(end);
            let now = system.borrow().time();
            self.context.executor.run(now, draw_below);
        }
        let has_returned = self.context.executor.has_returned.get();
        if has_returned {
            self.ended.get_or_insert("its main future has returned");
        }
        if self.ended.is_some() {
            // Sockets are closed in order, as at the end of a real process.
            self.context.executor.clear();
            if !has_returned {
                // A signal ends a real process without its destructors.
                let calls = &mut self.context.system.borrow_mut().network.calls;
                calls.retain(|it| !matches!(it, Call::Send(..) | Call::Push(_, Message::Data(_))));
            }
        }
    }

    /// Adds the effects of a step. Those of the disk come behind the others, since a failed write drops what is behind it. That
    /// changes nothing: nothing that was sent in this step can have waited for a sync of the same step.
    fn add_effects(&mut self, out: &mut Outbox<Async<S>>) {
        let mut system = self.context.system.borrow_mut();
        let system = &mut *system;
        (self.context.reports.borrow_mut().events.drain(..)).for_each(|event| out.note(event));
        // Taken one by one, since a call may need the network.
        system.network.calls.reverse();
        while let Some(call) = system.network.calls.pop() {
            match call {
                Call::Open(id, node, port) => system.network.open(id, || {
                    let stream = out.open(node);
                    out.ports().push((stream, port));
                    stream
                }),
                Call::Push(stream, message) => out.push(stream, message),
                Call::Close(stream) => out.close(stream),
                Call::Send(node, message) => out.send(node, message),
            }
        }
        if self.has_operations {
            for (op, outcome) in lock(&self.outcomes).drain(..) {
                out.respond(op, outcome);
            }
        }
        if let Some(reason) = self.ended
            && !system.disk.flush_at_exit()
        {
            out.stop(reason);
            return;
        }
        let deadline = system.timers.next_deadline().unwrap_or(Time::NEVER);
        let end_of_delay = self.context.executor.next_end_of_delay();
        let next = (deadline, end_of_delay.unwrap_or(Time::NEVER));
        if next != self.armed {
            self.armed = next;
            match wait_for(next, system.time()) {
                Some(wait) => out.arm(Wakeup::Sleep, wait),
                None => out.disarm(Wakeup::Sleep),
            }
        }
        if std::mem::take(&mut system.disk.wants_input) {
            out.arm(Wakeup::Written, Span::ZERO);
        }
        system.disk.report(out.file_events().as_mut());
        let flushes = system.disk.take_batch().is_some_and(|batch| {
            if let Some(records) = batch.replacement {
                out.rewrite(records);
            }
            for record in batch.records {
                out.write(record);
            }
            batch.flushes
        });
        if flushes {
            system.disk.flushing(out.flush());
        }
    }
}

/// Wait until the deadline of a future or the end of a delay, whichever is first.
fn wait_for((deadline, end_of_delay): (Time, Time), now: Time) -> Option<SpanRange> {
    let earliest = deadline.min(end_of_delay);
    let latest = (deadline + TIMER_RESOLUTION).min(end_of_delay + DELAY_RESOLUTION);
    (earliest < Time::NEVER).then(|| SpanRange::new(earliest.since(now), latest.since(now)))
}

impl<S: Service> Drop for AsyncProcess<S> {
    /// A crash: destructors of the guest still find their process, but what they do has no effect.
    fn drop(&mut self) {
        if std::thread::panicking() {
            // The boot has panicked. The panic of a destructor would be reported in its place, so the tasks are leaked.
            std::mem::forget(Rc::clone(&self.context));
            return;
        }
        let _entered = self.entry.enter();
        self.context.executor.clear();
        let _ = catch_unwind(AssertUnwindSafe(|| drop(self.context.exposed.take())));
        let _ = catch_unwind(AssertUnwindSafe(|| drop(self.context.members.take())));
        let _ = catch_unwind(AssertUnwindSafe(|| drop(self.context.reports.take())));
    }
}

impl<S: Service> Hash for AsyncProcess<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.trace.finish());
    }
}

impl<S: Service> fmt::Debug for AsyncProcess<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reports = self.context.reports.borrow();
        write!(
            f,
            "async process with trace {:016x}{reports:?}",
            self.trace.finish()
        )
    }
}

/// Injected bug: confirms each flush in the step that asks for it, and never does it. The operating system still writes back what a
/// process leaves when it ends by itself.
pub(crate) fn skip_sync<S: Service>(
    process: &mut AsyncProcess<S>,
    now: Now,
    input: Input<Async<S>>,
    out: &mut Outbox<Async<S>>,
) {
    process.step(now, input, out);
    while process.ended.is_none()
        && let Some(id) = take_flush(out)
    {
        process.step(now, Input::Flushed(id), out);
    }
}

fn take_flush<S: Service>(out: &mut Outbox<Async<S>>) -> Option<FlushId> {
    let effects = out.effects_mut();
    let place = effects
        .iter()
        .position(|effect| matches!(effect, Effect::Flush(_)))?;
    match effects.remove(place) {
        Effect::Flush(id) => Some(id),
        _ => None,
    }
}
