//! A client that gives up an operation while the server works on it, or in the middle of a large request.

use netsplit::{Now, Outbox, Span};
use netsplit_supervisor::{Departure, Segment};
use netsplit_testbed::world::Abandonment;

use super::Client;
use crate::clients::{self, Effects};
use crate::host::links::SEGMENT_BYTES;
use crate::system::mode::{System, Timer};
use crate::system::shared::Run;

/// One abandoned connection in so many is reset, and one large request in so many is cut.
const RESETS: u64 = 4;
const CUTS: u64 = 2;

/// How far a client is with giving up its operation.
#[derive(Clone, Copy)]
pub(super) enum Abandoning {
    /// It has sent nothing yet.
    Planned(Abandonment),
    /// Its timer runs.
    Timed { resets: bool },
    /// It ends the operation now.
    Closing { resets: bool },
}

impl Client {
    /// Begins the wait when the first request leaves, and changes what leaves as the abandonment wants it.
    pub(super) fn follow_abandonment(&mut self, effects: &mut Effects, out: &mut Outbox<System>) {
        let mut segments = effects.departures.iter_mut().filter_map(|it| match it {
            Departure::Segment(_, segment) => Some(segment),
            _ => None,
        });
        match self.abandoning {
            // A driver keeps its own time.
            _ if self.system.client.is_driver || self.open.is_none() => {}
            Some(Abandoning::Planned(Abandonment { after, draw, .. })) => {
                let request = segments.rfind(|segment| matches!(segment, Segment::Data(_)));
                let after = match request {
                    // A request in one segment arrives whole or not at all.
                    Some(Segment::Data(bytes))
                        if bytes.len() > SEGMENT_BYTES && draw.also(1).below(CUTS) == 0 =>
                    {
                        let whole_segments = (bytes.len() - 1) / SEGMENT_BYTES;
                        let sent = 1 + draw.also(2).below(whole_segments as u64) as usize;
                        bytes.truncate(sent * SEGMENT_BYTES);
                        Span::ZERO
                    }
                    None if effects.stdin.is_empty() => return,
                    _ => after,
                };
                let resets = draw.below(RESETS) == 0;
                self.abandoning = Some(Abandoning::Timed { resets });
                out.arm(Timer::Abandon, after);
            }
            Some(Abandoning::Closing { resets: true }) => segments
                .filter(|segment| **segment == Segment::Close)
                .for_each(|segment| *segment = Segment::Reset),
            _ => {}
        }
    }

    /// Gives up the open operation as after a timeout, unless it has ended.
    pub(super) fn abandon(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        if let (Some(Abandoning::Timed { resets }), Some(_)) = (self.abandoning, &self.open) {
            self.abandoning = Some(Abandoning::Closing { resets });
            let why = self.end_program(run, "was not waited for".to_owned(), out);
            self.call(run, now, Some(clients::Input::Timeout(why)), out);
        }
    }

    /// Whether it has given up its last operation of its own accord, which says nothing against the server.
    pub(super) fn has_abandoned(&self) -> bool {
        matches!(self.abandoning, Some(Abandoning::Closing { .. }))
    }
}
