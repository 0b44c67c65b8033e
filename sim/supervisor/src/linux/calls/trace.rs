//! The trace of a guest's calls, in the manner of strace. It only reads, so it changes no run.
//!
//! Its lines are `tracing` events of the target `syscall`. They leave after the step, since a subscriber may read a clock.

use nix::errno::Errno;
use tracing::{Level, enabled, trace};

use super::arguments::Argument;
use super::row::{Row, call_name};
use super::{Answer, Outcome};
use crate::linux::Machine;
use crate::linux::process::Id;

fn result_text(result: u64) -> String {
    match result as i64 {
        error @ -4095..0 => format!("= -1 {:?}", Errno::from_raw(-error as i32)),
        ..0xffff_ffff => format!("= {result}"),
        _ => format!("= {result:#x}"),
    }
}

impl Machine {
    /// Does the work of a step, and traces its calls if a subscriber asks for them.
    pub(in crate::linux) fn traced<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        self.trace = enabled!(target: "syscall", Level::TRACE).then(Vec::new);
        let result = work(self);
        for (thread, line) in self.trace.take().into_iter().flatten() {
            trace!(target: "syscall", "[{thread}] {line}");
        }
        result
    }

    /// Answers a call that the current thread has just made.
    pub(in crate::linux) fn answer_new(&mut self) -> Answer {
        if self.trace.is_none() {
            return self.answer(None);
        }
        // The call may close its descriptor, replace the memory or end the thread.
        let (thread, name) = (self.thread().id, call_name(self.request(None).number));
        let mut arguments = self.show_arguments(None);
        let outcome = self.answer(None);
        let end = match outcome {
            Ok(Outcome::Return(result)) => {
                let pairs = arguments.iter_mut().zip(self.show_arguments(Some(result)));
                pairs
                    .filter(|(before, _)| before.0.is_filled())
                    .for_each(|(before, after)| *before = after);
                result_text(result)
            }
            Ok(Outcome::Block(..)) => "waits".to_owned(),
            _ => "= ?".to_owned(),
        };
        self.trace_call(thread, &name, arguments, &end);
        outcome
    }

    /// Ends the call in which the current thread has waited, if it has. Without a result, the call is made again.
    pub(in crate::linux) fn trace_end_of_wait(&mut self, result: Option<u64>) {
        if std::mem::take(&mut self.thread_mut().has_blocked) && self.trace.is_some() {
            let name = format!("resumes {}", call_name(self.request(None).number));
            let end = result.map_or("= ?".to_owned(), result_text);
            self.trace_call(self.thread().id, &name, self.show_arguments(result), &end);
        }
    }

    pub(super) fn trace_signal(&mut self, signal: i32) {
        if let Some(mut trace) = self.trace.take() {
            let name = self.show(Argument::Sig, signal as u64, 0, None);
            trace.push((self.thread().id, format!("gets {name}")));
            self.trace = Some(trace);
        }
    }

    fn trace_call(
        &mut self,
        thread: Id,
        name: &str,
        arguments: Vec<(Argument, String)>,
        end: &str,
    ) {
        let arguments = Vec::from_iter(arguments.into_iter().map(|(_, text)| text)).join(", ");
        let line = format!("{name}({arguments}) {end}");
        self.trace.get_or_insert_default().push((thread, line));
    }

    fn show_arguments(&self, result: Option<u64>) -> Vec<(Argument, String)> {
        let (request, result) = (
            self.request(None),
            result.filter(|result| *result as i64 >= 0),
        );
        let value = |index: usize| request.arguments.get(index).copied().unwrap_or(0);
        let kinds = Row::of(request.number).arguments.iter().enumerate();
        Vec::from_iter(kinds.map(|(index, kind)| {
            (
                *kind,
                self.show(*kind, value(index), value(index + 1), result),
            )
        }))
    }
}
