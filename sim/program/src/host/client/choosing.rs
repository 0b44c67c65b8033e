//! The server that a client asks next.

use netsplit::{NodeId, Outbox, Span};

use super::Client;
use crate::clients::Effects;
use crate::output::trace_exchange;
use crate::system::mode::{System, Timer};
use crate::system::shared::{Aim, Run};

/// Time from an operation without success to the next request.
const BACKOFF: Span = Span::millis(10);
/// The same after a refused login. PostgreSQL forks for each, which would be most of the cost of a run with a long recovery.
const LOGIN_BACKOFF: Span = Span::millis(250);

impl Client {
    /// The server to which it goes back. A trial of the requests stays at one, since servers may differ.
    pub(super) fn next_own_server(&mut self, run: &Run) -> NodeId {
        let (asked, clients) = (
            &self.system.asked,
            run.nodes.len() - self.system.servers.len(),
        );
        if clients < asked.len() && run.aim != Aim::Requests && !self.stays(run) {
            self.turns += 1;
        }
        asked[(self.me.number() as usize - 1 + self.turns * clients) % asked.len()]
    }

    /// Whether it is one of the readers, and has been served. They ask another server only after a failure.
    pub(super) fn stays(&self, run: &Run) -> bool {
        self.me.number() > run.last_writer && !run.complaints.contains_key(&self.me)
    }

    /// Waits, and turns to another server.
    pub(super) fn back_off(
        &mut self,
        run: &mut Run,
        asked: &str,
        why: &str,
        effects: &Effects,
        out: &mut Outbox<System>,
    ) {
        trace_exchange(format_args!("{why}"));
        let complaint = format!("{} had no success{asked}: {why}", self.me);
        run.complaints.insert(self.me, complaint);
        let others = Vec::from_iter(self.system.asked.iter().filter(|it| **it != self.server));
        let other = others.get(self.draws.next_draw().below(others.len() as u64) as usize);
        self.server = other.map_or(self.server, |it| **it);
        self.is_backing_off = true;
        let wait = if effects.is_turned_away {
            LOGIN_BACKOFF
        } else {
            BACKOFF
        };
        out.arm(Timer::Poll, wait);
    }
}
