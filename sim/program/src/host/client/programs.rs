//! Starts and ends the programs on a client's machine, and feeds the one that stands in for its requests.

use netsplit::{NodeId, Now, Outbox};

use super::Client;
use crate::clients;
use crate::host::hosted::Hosted;
use crate::host::links::Owner;
use crate::output::trace_exchange;
use crate::system::mode::System;
use crate::system::shared::Run;
use crate::text::{joined, printable};
use crate::values::Words;

impl Client {
    /// Starts a command for the servers that a step names. Returns it with its words.
    pub(super) fn start(
        &self,
        run: &mut Run,
        owner: Owner,
        (command, named): (&Words, &[NodeId]),
        now: Now,
    ) -> Option<(Hosted, String)> {
        let found = self
            .system
            .client_command(command, (&run.nodes, self.me), named);
        let found = found
            .map_err(|why| run.give_up(format!("{} cannot run a command: {why}", self.me)))
            .ok()?;
        let words = printable(joined(&found.words, " "), 300);
        trace_exchange(format_args!("runs {words}"));
        Some((
            Hosted::start(run, (self.me, owner), &found, None, now)?,
            words,
        ))
    }

    pub(super) fn run_program(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        while let Some(hosted) = &mut self.program {
            let mut output = hosted.step(run, &self.links, now, out);
            hosted.send(run, &mut self.links, &mut output, out);
            hosted.log.add(output.stderr);
            let is_fed = self.call(run, now, Some(clients::Input::Output(output.stdout)), out);
            if let Some(ending) = output.ending {
                let why = self.end_program(run, ending.to_string(), out);
                self.call(run, now, Some(clients::Input::Exited(why)), out);
            } else if !is_fed {
                return;
            }
        }
    }

    /// Ends its program, if it has one, and adds that to the reason. The next operation gets a new one.
    pub(super) fn end_program(
        &mut self,
        run: &mut Run,
        why: String,
        out: &mut Outbox<System>,
    ) -> String {
        match self.program.take() {
            Some(hosted) => format!("its program {why}{}", hosted.end(run, &mut self.links, out)),
            None => why,
        }
    }
}
