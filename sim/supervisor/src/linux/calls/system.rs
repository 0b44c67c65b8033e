//! What a guest learns of its machine: one processor, 4 GiB of memory, its own name, and entropy from the seed.

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, LONGEST_TRANSFER, Request, UNSUPPORTED, value};
use crate::linux::Machine;
use crate::linux::clocks::{MILLISECOND, SECOND};
use crate::linux::failure::fail;
use crate::linux::kernel_files::MEMORY_BYTES;
use crate::linux::launch::STACK_BYTES;
use crate::linux::tracee::bytes_of;

pub(super) const USAGE_SIZE: usize = size_of::<libc::rusage>();

/// Whether a call that sets these ids of a user or group leaves all as they are.
fn keeps(ids: &[u64], own: u32) -> bool {
    ids.iter().all(|id| [own, u32::MAX].contains(&(*id as u32)))
}

impl Machine {
    pub(super) fn system_call(&mut self, request: &Request) -> Answer {
        let [first, second, third, ..] = request.arguments;
        let tracee = self.tracee().clone();
        match request.number {
            libc::SYS_getrandom => {
                let length = second.min(LONGEST_TRANSFER);
                tracee
                    .write(first, &self.entropy.bytes(length as usize))
                    .and(value(length))
            }
            libc::SYS_uname => {
                let fields = ["Linux", &self.name, "6.1.0", "#1 SMP", "x86_64", "(none)"];
                let padded = fields
                    .iter()
                    .flat_map(|field| field.bytes().take(64).chain(std::iter::repeat(0)).take(65));
                tracee.write(first, &padded.collect::<Vec<u8>>()).and(DONE)
            }
            libc::SYS_sysinfo => {
                let (uptime, processes, unit) = (self.clocks.now / SECOND, 1, 1);
                tracee
                    .write_words(
                        first,
                        &[
                            uptime,
                            0,
                            0,
                            0,
                            MEMORY_BYTES,
                            MEMORY_BYTES / 2,
                            0,
                            0,
                            0,
                            0,
                            processes,
                            0,
                            0,
                            unit,
                        ],
                    )
                    .and(DONE)
            }
            libc::SYS_sched_getaffinity => tracee.write_words(third, &[1]).and(value(8)),
            libc::SYS_getcpu => tracee
                .write_optional(first, &[0; 4])
                .and(tracee.write_optional(second, &[0; 4]))
                .and(DONE),
            libc::SYS_sched_getparam => tracee.write(second, &[0; 4]).and(DONE),
            libc::SYS_sched_getscheduler
            | libc::SYS_sched_get_priority_min
            | libc::SYS_sched_get_priority_max => DONE,
            // The kernel's form of a niceness of 0.
            libc::SYS_getpriority => value(20),
            libc::SYS_getrusage => tracee.write(second, &[0; USAGE_SIZE]).and(DONE),
            libc::SYS_times => tracee
                .write_optional(first, &[0; 32])
                .and(value(self.clocks.now / (10 * MILLISECOND))),
            libc::SYS_capget => tracee.write_optional(second, &[0; 12]).and(DONE),
            _ => self.setting_call(request),
        }
    }

    /// The calls by which a process changes its own limits and rights.
    fn setting_call(&mut self, request: &Request) -> Answer {
        let [first, second, third, fourth, ..] = request.arguments;
        match request.number {
            libc::SYS_getrlimit => self.exchange_limit(first as u32, 0, second),
            libc::SYS_setrlimit => self.exchange_limit(first as u32, second, 0),
            libc::SYS_prlimit64 => self.exchange_limit(second as u32, third, fourth),
            libc::SYS_prctl => match first as i32 {
                libc::PR_GET_NAME => self
                    .tracee()
                    .write(second, b"guest\0\0\0\0\0\0\0\0\0\0\0")
                    .and(DONE),
                libc::PR_SET_PDEATHSIG if second <= 64 => {
                    self.process_mut().orphan_signal = second as i32;
                    DONE
                }
                libc::PR_GET_DUMPABLE => value(1),
                libc::PR_SET_VMA
                | libc::PR_SET_KEEPCAPS
                | libc::PR_SET_PTRACER
                | libc::PR_SET_DUMPABLE
                | libc::PR_SET_TIMERSLACK
                | libc::PR_SET_THP_DISABLE
                | libc::PR_SET_NO_NEW_PRIVS => DONE,
                // libcap asks this when it is loaded, and takes the error for an old kernel. That is not worth a report.
                libc::PR_CAPBSET_READ | libc::PR_CAP_AMBIENT => fail(Errno::EINVAL),
                option => self.refuse_as(format!("prctl {option}"), Errno::EINVAL),
            },
            libc::SYS_getuid | libc::SYS_geteuid => value(self.owner[0]),
            libc::SYS_getgid | libc::SYS_getegid => value(self.owner[1]),
            libc::SYS_getresuid | libc::SYS_getresgid => {
                let id = self.owner[usize::from(request.number == libc::SYS_getresgid)];
                let mut places = [first, second, third].into_iter();
                (places.try_for_each(|it| self.tracee().write(it, &id.to_le_bytes()))).and(DONE)
            }
            libc::SYS_setuid if first as u32 == self.owner[0] => DONE,
            libc::SYS_setgid if first as u32 == self.owner[1] => DONE,
            libc::SYS_setreuid if keeps(&[first, second], self.owner[0]) => DONE,
            libc::SYS_setregid if keeps(&[first, second], self.owner[1]) => DONE,
            libc::SYS_setresuid if keeps(&[first, second, third], self.owner[0]) => DONE,
            libc::SYS_setresgid if keeps(&[first, second, third], self.owner[1]) => DONE,
            libc::SYS_ptrace
            | libc::SYS_setreuid
            | libc::SYS_setregid
            | libc::SYS_setresuid
            | libc::SYS_setresgid
            | libc::SYS_setuid
            | libc::SYS_setgid
            | libc::SYS_setgroups
            | libc::SYS_chroot => self.refuse(request, Errno::EPERM),
            _ => UNSUPPORTED,
        }
    }

    /// The soft and the hard limit. Only that of descriptors has an effect.
    pub(super) fn limit(&self, resource: u32) -> [u64; 2] {
        self.process()
            .limits
            .get(&resource)
            .copied()
            .unwrap_or(match resource {
                libc::RLIMIT_STACK => [STACK_BYTES, libc::RLIM_INFINITY],
                libc::RLIMIT_NOFILE => [1024, 65_536],
                libc::RLIMIT_CORE => [0, libc::RLIM_INFINITY],
                _ => [libc::RLIM_INFINITY; 2],
            })
    }

    fn exchange_limit(&mut self, resource: u32, new: u64, old: u64) -> Answer {
        let before = self.limit(resource);
        if new != 0 {
            match self.tracee().read_words(new)? {
                [soft, hard] if soft > hard => return fail(Errno::EINVAL),
                [_, hard] if hard > before[1] => return fail(Errno::EPERM),
                limit => self.process_mut().limits.insert(resource, limit),
            };
        }
        self.tracee()
            .write_optional(old, &bytes_of(&before))
            .and(DONE)
    }
}
