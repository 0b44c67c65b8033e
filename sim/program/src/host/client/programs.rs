//! Starts and ends the programs on a client's machine, and feeds the one that stands in for its requests.

use netsplit::{NodeId, Now, Outbox};

use super::Client;
use crate::clients;
use crate::host::hosted::Hosted;
use crate::host::links::Owner;
use crate::host::sockets;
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
            .map_err(|why| {
                run.guests
                    .give_up(format!("{} cannot run a command: {why}", self.me))
            })
            .ok()?;
        let words = printable(joined(&found.words, " "), 300);
        trace_exchange(format_args!("runs {words}"));
        let node = sockets::node_of_client(run, self.me)?;
        let hosted = sockets::start(run, (self.me, owner), &found, node, now)?;
        Some((hosted, words))
    }

    pub(super) fn run_program(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        while let Some(hosted) = &mut self.program {
            let output = sockets::step(run, (hosted, Owner::Main), &self.links, now, out);
            self.links.depart(run, Owner::Main, output.departures, out);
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
        let Some(hosted) = self.program.take() else {
            return why;
        };
        let log = sockets::end(run, (hosted, Owner::Main), &mut self.links, out);
        format!("its program {why}{log}")
    }
}
