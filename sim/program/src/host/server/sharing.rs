//! What a server does for the other nodes of its shared disk, and they for it.

use netsplit::{Outbox, Span, SpanRange};

use super::Server;
use crate::system::mode::{System, Timer};
use crate::system::shared::Run;

/// The time from what a node does on the disk to the step of one that has waited for it. Without it, two could stop the clock.
/// It varies, so that each of several waiters for a lock is sometimes the first.
const WAKE_UP: SpanRange = SpanRange::new(Span::micros(50), Span::micros(150));

impl Server {
    /// Plans a step, since another node has given up a lock or changed a watched file.
    pub(super) fn on_shared_disk(&mut self, out: &mut Outbox<System>) {
        if !std::mem::replace(&mut self.is_woken, true) {
            out.arm(Timer::SharedDisk, self.wake_ups.next_draw().within(WAKE_UP));
        }
    }

    /// Lets the shared files show a power loss of other nodes, which this one has outlived.
    pub(super) fn follow_shared_disk(&mut self, run: &mut Run, out: &mut Outbox<System>) {
        if let Some(storage) = run.storages.get_mut(&self.me)
            && let Err(error) = storage.follow_shared_power(*out.host(), &mut self.draws)
        {
            let me = self.me;
            (run.guests).give_up(format!("the files of {me} cannot be written: {error}"));
        }
    }

    /// Ends a step or a life of its guest.
    pub(super) fn tell_sharers(&mut self, run: &mut Run) {
        if let Some(storage) = run.storages.get_mut(&self.me) {
            storage.tell_sharers(&run.orders);
            self.has_disk_error |= storage.learn_of_shared_faults();
        }
    }
}
