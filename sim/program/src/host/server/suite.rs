//! A container of the test suite. It is idle until the schedule has a run for it, and begins each run with the files of its image.

use std::path::PathBuf;

use netsplit::{Now, Outbox, Span, Time};
use netsplit_supervisor::{Arrival, Departure, DiskAccess, Ending};

use super::{Phase, Server};
use crate::host::links::Owner;
use crate::host::node::Stepped;
use crate::host::sockets;
use crate::output::trace_note;
use crate::suite::report;
use crate::system::mode::{System, Timer};
use crate::system::shared::{Dial, Run, world_time};

/// The end of the output that is kept. It may be a report.
const KEPT_BYTES: usize = 16 << 20;

/// What the present run of the suite has put out.
#[derive(Default)]
pub(super) struct SuiteOutput {
    text: Vec<u8>,
    /// The XML files that it has written, in that order.
    files: Vec<PathBuf>,
}

impl Server {
    pub(super) fn is_suite(&self) -> bool {
        let service = self.system.services.get(&self.me);
        service.is_some_and(|service| service.is_suite)
    }

    /// Starts the suite when it is due, and ends it when it hangs. Returns whether its guest has something to do.
    pub(super) fn poll_suite(&mut self, run: &mut Run, out: &mut Outbox<System>) -> bool {
        let (me, now, is_waiting) = (self.me, world_time(), run.is_waiting(self.me));
        let Some(suite) = &mut run.suite else {
            // The suite can test nothing.
            if let Some(trouble) = run.guests.trouble.clone() {
                run.guests.give_up(trouble);
            }
            return false;
        };
        if suite.hangs(me, now) {
            self.end_suite(run, None, out);
        } else if !is_waiting && suite.take_due(me, now, out.host().steady_since) {
            trace_note(format_args!("runs the test suite"));
            if let Some(storage) = run.storages.get_mut(&me) {
                storage.is_installed = false;
            }
            match self.prepare_disk(run, out) {
                Ok(first) => self.phase = Phase::Starting(first),
                Err(error) => run
                    .guests
                    .give_up(format!("the files of {me} cannot be written: {error}")),
            }
            out.arm(Timer::Wake(Owner::Main), Span::nanos(1));
        }
        std::mem::take(&mut self.was_held)
    }

    /// The time that its guest sees, and whether that guest stands still.
    pub(super) fn own_time(&mut self, run: &mut Run, mut now: Now) -> (Now, bool) {
        let Some(suite) = run.suite.as_mut().filter(|_| self.is_suite()) else {
            return (now, false);
        };
        let is_held = suite.is_held(self.me, world_time());
        let lag = suite.lag(self.me, world_time()).as_nanos();
        now.mono = Time::from_nanos(now.mono.as_nanos() - lag);
        now.wall = Time::from_nanos(now.wall.as_nanos() - lag);
        (now, is_held)
    }

    pub(super) fn note_arrival(&self, run: &mut Run, arrival: &Arrival) {
        if let Some((wire, now)) = run
            .suite
            .as_mut()
            .and_then(|suite| suite.wire(self.me, world_time()))
        {
            wire.on_arrival(now, arrival);
        }
    }

    /// Takes what a step of the suite has done. Returns whether the suite is to be killed in that step.
    pub(super) fn note_step(&mut self, run: &mut Run, step: &Stepped) -> bool {
        let Some(mut suite) = run.suite.take_if(|_| self.is_suite()) else {
            return false;
        };
        if let Some((wire, now)) = suite.wire(self.me, world_time()) {
            if !step.timeouts_ns.is_empty() {
                wire.on_wait(now);
            }
            for departure in &step.departures {
                match departure {
                    &Departure::Connect(id, from, to) => {
                        let dial = Dial {
                            from,
                            to,
                            is_refused: false,
                        };
                        wire.on_connect(id, run.receiver(self.me, dial, false), to.port());
                    }
                    Departure::Lookup => wire.end_lookup(now),
                    Departure::Segment(id, segment) => wire.on_sent(now, *id, segment),
                    _ => {}
                }
            }
        }
        let is_interrupted = run.suite.insert(suite).interrupts(self.me);
        let SuiteOutput { text, files } = &mut self.suite_output;
        text.extend(step.stdout.iter().chain(&step.stderr));
        if text.len() > 2 * KEPT_BYTES {
            text.drain(..text.len() - KEPT_BYTES);
        }
        for access in &step.accesses {
            if let DiskAccess::Write(path, _) | DiskAccess::Rename(path) = access
                && path.extension().is_some_and(|extension| extension == "xml")
                && !files.contains(path)
            {
                files.push(path.clone());
            }
        }
        is_interrupted
    }

    /// Ends a run of the suite, which hangs if it has no ending.
    pub(super) fn end_suite(
        &mut self,
        run: &mut Run,
        ending: Option<&Ending>,
        out: &mut Outbox<System>,
    ) {
        let SuiteOutput { text, files } = std::mem::take(&mut self.suite_output);
        let (mut text, mut reports) = (text, Vec::new());
        if let Some(hosted) = self.hosted.take() {
            match ending {
                Some(_) => reports = hosted.node.read_files(files),
                None => text.extend(format!("\n{}", hosted.node.waits(None).join("\n")).bytes()),
            }
            sockets::end(run, (hosted, Owner::Main), &mut self.links, out);
        }
        (self.phase, self.lines) = (Phase::Left, Default::default());
        let name = self
            .system
            .options
            .test
            .service
            .as_deref()
            .unwrap_or_default();
        let conceal = |text: &mut String| {
            let concealed = self
                .system
                .conceal_in_log(std::mem::take(text).into_bytes());
            *text = String::from_utf8_lossy(&concealed).into_owned();
        };
        let read = |took| {
            let mut cases = report::cases(
                name,
                &reports,
                &String::from_utf8_lossy(&text),
                (ending, took),
            );
            for case in &mut cases {
                case.failure
                    .iter_mut()
                    .chain([&mut case.name])
                    .for_each(conceal);
            }
            cases
        };
        let suite = run.suite.as_mut();
        if let Some(finished) =
            suite.and_then(|suite| suite.on_end(self.me, world_time(), ending.is_none(), read))
        {
            run.take_suite_run(finished);
        }
    }
}
