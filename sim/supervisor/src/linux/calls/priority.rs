//! The niceness of threads. It is only kept: the seed alone chooses the next thread.

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, value};
use crate::linux::Machine;
use crate::linux::failure::{Result, fail};
use crate::linux::process::Id;

impl Machine {
    /// The niceness of a thread, of the threads of a group, or of those of a user. The id 0 stands for the caller's.
    fn nicenesses(&mut self, kind: u32, id: Id) -> Result<Vec<&mut i32>> {
        let own = match kind {
            libc::PRIO_PROCESS => self.thread().id,
            libc::PRIO_PGRP => self.process().group,
            libc::PRIO_USER => self.owner()[0] as Id,
            _ => return fail(Errno::EINVAL),
        };
        let (wanted, mut all) = (if id == 0 { own } else { id }, Vec::new());
        for process in &mut self.processes {
            for thread in &mut process.threads {
                let id = match kind {
                    libc::PRIO_PROCESS => thread.id,
                    libc::PRIO_PGRP => process.group,
                    _ => process.ids.owner()[0] as Id,
                };
                all.extend((id == wanted).then_some(&mut thread.niceness));
            }
        }
        if all.is_empty() {
            fail(Errno::ESRCH)
        } else {
            Ok(all)
        }
    }

    /// The kernel's form of a niceness counts down from 40.
    pub(super) fn tell_priority(&mut self, kind: u32, id: Id) -> Answer {
        let least = self.nicenesses(kind, id)?.into_iter().min();
        value(20 - least.map_or(0, |niceness| *niceness))
    }

    /// Anybody may lower it. A server that needs that privilege has it where it is deployed.
    pub(super) fn set_priority(&mut self, kind: u32, id: Id, new: i32) -> Answer {
        for niceness in self.nicenesses(kind, id)? {
            *niceness = new.clamp(-20, 19);
        }
        DONE
    }
}
