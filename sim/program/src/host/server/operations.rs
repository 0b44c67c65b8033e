//! What operators and faults do to the machine of a server.

use std::sync::Arc;

use netsplit::{MachineEvent, Outbox};
use netsplit_format::words::SIGNALS;
use netsplit_supervisor::{CommandId, Ending, Harm};

use super::Server;
use crate::host::node::Node;
use crate::output::trace_note;
use crate::system::mode::System;
use crate::system::shared::Run;
use crate::text::{joined, printable};

/// The signals that ask a server to end, which it may do with any exit code.
const ENDING_SIGNALS: [&str; 3] = ["INT", "QUIT", "TERM"];

impl Server {
    pub(super) fn operate(&mut self, run: &mut Run, event: MachineEvent, out: &mut Outbox<System>) {
        let me = self.me;
        match event {
            MachineEvent::Signal(number) => {
                let result = self.guest().map(|it| it.signal(number));
                self.signals.extend(result.is_ok().then_some(number));
                run.attempt("signal", "", result);
            }
            MachineEvent::Command(name) => {
                if let Err(why) = self.start_operation(&name) {
                    run.attempt("exec", &name, Err(why));
                }
            }
            MachineEvent::NewAddress => {
                run.move_server(me);
                trace_note(format_args!("has the address {}", run.nodes[&me].address));
                self.follow_address(run, out);
            }
            MachineEvent::Damage { files, truncates } => {
                let harm = if truncates {
                    Harm::Truncation
                } else {
                    Harm::FlippedBit
                };
                run.statements.forget(me);
                let storage = run.storages.get_mut(&me);
                match (
                    storage.map_or(Ok(false), |it| {
                        it.damage(files.as_deref(), harm, &mut self.draws)
                    }),
                    files,
                ) {
                    (Err(error), _) => run
                        .guests
                        .give_up(format!("the files of {me} cannot be written: {error}")),
                    (Ok(is_hit), Some(files)) => {
                        let why = || {
                            format!(
                                "{me} had nothing on its disk in a file that matches `{}`",
                                printable(&files, 200)
                            )
                        };
                        run.attempt("corrupt_file", &files, is_hit.then_some(()).ok_or_else(why));
                    }
                    (Ok(_), None) => {}
                }
            }
            _ => {}
        }
    }

    /// The guest, unless that is only a command of `init`.
    pub(super) fn guest(&self) -> Result<&Node, String> {
        let (me, is_installing) = (self.me, self.is_installing());
        let hosted = self.hosted.as_ref().filter(|_| !is_installing);
        hosted
            .map(|it| &it.node)
            .ok_or_else(|| format!("the server of {me} did not run"))
    }

    fn start_operation(&mut self, name: &str) -> Result<(), String> {
        let installation = self.installation.clone();
        let command = installation
            .operations
            .get(name)
            .ok_or("its program is missing")?;
        let id = self.guest()?.run_command(command.program.clone())?;
        trace_note(format_args!(
            "runs {}",
            printable(joined(&command.words, " "), 300)
        ));
        self.operations.insert(id, name.to_owned());
        Ok(())
    }

    pub(super) fn end_operations(
        &mut self,
        run: &mut Run,
        ended: Vec<(CommandId, Ending)>,
        out: &mut Outbox<System>,
    ) {
        for ended in ended {
            if self.end_hook(run, &ended, out) || self.end_own_command(run, &ended, out) {
                continue;
            }
            let (id, ending) = ended;
            let name = self.operations.remove(&id).unwrap_or_default();
            let text = format!("`{}` on {} {ending}", printable(&name, 200), self.me);
            trace_note(format_args!("{text}"));
            run.attempt(
                "exec",
                &name,
                (ending == Ending::Exit(0)).then_some(()).ok_or(text),
            );
        }
    }

    /// Whether a signal of an operator explains its end.
    pub(super) fn is_ended_by_operator(&self, ending: &Ending) -> bool {
        let asks_to_end = |number: &u8| {
            SIGNALS
                .iter()
                .any(|it| it.1 == *number && ENDING_SIGNALS.contains(&it.0))
        };
        self.signals.iter().any(|number| match ending {
            Ending::Signal(signal) => *signal == i32::from(*number),
            Ending::Exit(code) => *code == 0 || asks_to_end(number),
            _ => false,
        })
    }

    /// Fills its templates in anew if it has moved. They keep the first addresses of the others, as a real configuration does.
    pub(super) fn follow_address(&mut self, run: &mut Run, out: &mut Outbox<System>) {
        let node = &run.nodes[&self.me];
        if node.address == self.system.nodes[&self.me].address {
            return;
        }
        let mut nodes = self.system.nodes.clone();
        nodes.insert(self.me, node.clone());
        match self
            .system
            .install(&nodes, self.me, out.host().version as usize)
        {
            Ok(installation) => self.installation = Arc::new(installation),
            Err(error) => run.guests.give_up(error.to_string()),
        }
    }
}
