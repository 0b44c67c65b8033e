//! Clients of a run whose performance is measured. The last ones are observers, which read replicas again and again.

use netsplit::{NodeId, OpId, Outbox, Outcome, Span};
use netsplit_workloads::calls::{Call, Request, Response};

use super::{Client, own_server};
use crate::system::mode::{System, Timer};
use crate::system::shared::{Run, world_time};

impl Client {
    /// What it does for an operation, and at which server; none if it is an observer that has nothing to read now.
    pub(super) fn observed(
        &mut self,
        run: &mut Run,
        (op, call, server): (OpId, Call, Option<NodeId>),
        out: &mut Outbox<System>,
    ) -> Option<(Call, Option<NodeId>)> {
        let Some(observers) = &mut run.observers else {
            return Some((call, server));
        };
        if !observers.has(self.me) {
            observers.begun(&call, world_time());
            return Some((
                call,
                Some(observers.server_for(self.me, own_server(&self.system, self.me))),
            ));
        }
        match observers.next_read(self.me, world_time()) {
            Ok((read, look)) => {
                self.look = Some(look);
                Some((read, Some(look.replica)))
            }
            Err(wait) => {
                self.held = Some((op, Request::Call(call, server)));
                out.arm(Timer::Poll, wait);
                None
            }
        }
    }

    /// Tells the observers how an operation has ended. Returns whether it was a read of theirs, which the world knows nothing of.
    pub(super) fn tell_observers(
        &mut self,
        run: &mut Run,
        (op, call): (OpId, &Call),
        outcome: &Outcome<Response>,
        out: &mut Outbox<System>,
    ) -> bool {
        let Some(observers) = &mut run.observers else {
            return false;
        };
        let response = match outcome {
            Outcome::Ok(response) => Some(response),
            _ => None,
        };
        let Some(look) = self.look.take() else {
            observers.ended(call, self.asked, response, world_time());
            return false;
        };
        observers.answered(look, response, world_time());
        self.held = Some((op, Request::Call(call.clone(), None)));
        out.arm(Timer::Poll, Span::ZERO);
        true
    }
}
