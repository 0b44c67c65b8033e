//! Futexes. The seed decides which waiters wake.

use std::ops::RangeBounds;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, Outcome, Request, UNSUPPORTED, has, value};
use crate::linux::Machine;
use crate::linux::failure::Result;
use crate::linux::failure::fail;
use crate::linux::process::Id;
use crate::linux::process::Reason;
use crate::linux::x86_64::PAGE_SIZE;

const ANY: u32 = u32::MAX;

/// The most entries of a list of robust futexes that Linux follows.
const ROBUST_LIST_LIMIT: usize = 2048;

impl Machine {
    pub(super) fn futex(&mut self, request: &Request) -> Answer {
        let [address, operation, count, _, _, third] = request.arguments;
        let command = operation as i32 & libc::FUTEX_CMD_MASK;
        if matches!(command, libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET)
            && !has(operation, libc::FUTEX_PRIVATE_FLAG)
        {
            self.wake_other_processes(address);
        }
        match command {
            libc::FUTEX_WAIT => self.futex_wait(request, None),
            libc::FUTEX_WAIT_BITSET => self.futex_wait(request, Some(third as u32)),
            libc::FUTEX_WAKE => value(self.wake(address, ANY, count as u32)),
            libc::FUTEX_WAKE_BITSET => value(self.wake(address, third as u32, count as u32)),
            libc::FUTEX_CMP_REQUEUE if self.tracee().read_u32(address)? != third as u32 => {
                fail(Errno::EAGAIN)
            }
            // A waiter must expect to wake without a cause, so those that would be moved wake too.
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                value(self.wake(address, ANY, u32::MAX))
            }
            libc::FUTEX_WAKE_OP => self.futex_wake_op(request),
            libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => {
                self.futex_lock(request, command)
            }
            libc::FUTEX_UNLOCK_PI => {
                if self.tracee().read_u32(address)? & libc::FUTEX_TID_MASK
                    != self.thread().id as u32
                {
                    return fail(Errno::EPERM);
                }
                self.objects.unlocks += 1;
                self.tracee().write(address, &[0; 4]).and(DONE)
            }
            _ => UNSUPPORTED,
        }
    }

    /// Takes a futex that names its owner. All waiters try again after each unlock, since there are no priorities to inherit.
    fn futex_lock(&mut self, request: &Request, command: i32) -> Answer {
        let [address, operation, _, timeout, ..] = request.arguments;
        let (word, own) = (self.tracee().read_u32(address)?, self.thread().id as u32);
        let owner = word & libc::FUTEX_TID_MASK;
        let mut threads = self.processes.iter().flat_map(|it| &it.threads);
        if !threads.any(|it| it.id as u32 == owner) {
            let death = libc::FUTEX_OWNER_DIED * u32::from(owner != 0);
            let word = word & !libc::FUTEX_TID_MASK | death | own;
            return self.tell_int(address, word);
        }
        if owner == own {
            return fail(Errno::EDEADLK);
        }
        if command == libc::FUTEX_TRYLOCK_PI {
            return fail(Errno::EAGAIN);
        }
        let is_wall = command == libc::FUTEX_LOCK_PI || has(operation, libc::FUTEX_CLOCK_REALTIME);
        let deadline =
            (request.again).map_or_else(|| self.absolute_deadline(timeout, is_wall), Ok)?;
        if deadline.at <= self.clocks.now {
            return fail(Errno::ETIMEDOUT);
        }
        (self.tracee()).write(address, &(word | libc::FUTEX_WAITERS).to_le_bytes())?;
        Ok(Outcome::Block(Reason::Lock(self.objects.unlocks), deadline))
    }

    /// With `bits`, the timeout is absolute.
    fn futex_wait(&mut self, request: &Request, bits: Option<u32>) -> Answer {
        let [address, operation, expected, timeout, ..] = request.arguments;
        let deadline = match bits {
            Some(_) => {
                self.absolute_deadline(timeout, has(operation, libc::FUTEX_CLOCK_REALTIME))?
            }
            None => self.relative_deadline(timeout, 1)?,
        };
        if self.tracee().read_u32(address)? != expected as u32 {
            return fail(Errno::EAGAIN);
        }
        if deadline.at <= self.clocks.now {
            self.thread_mut().polls += 1;
            return fail(Errno::ETIMEDOUT);
        }
        Ok(Outcome::Block(
            Reason::Futex {
                address,
                bits: bits.unwrap_or(ANY),
                is_shared: !has(operation, libc::FUTEX_PRIVATE_FLAG),
            },
            deadline,
        ))
    }

    fn futex_wake_op(&mut self, request: &Request) -> Answer {
        let [first, _, count, _, second, encoded] = request.arguments;
        let encoded = encoded as u32;
        let operand = ((encoded << 8) as i32 >> 20) as u32;
        let operand = if encoded >> 31 == 1 {
            1 << (operand & 31)
        } else {
            operand
        };
        let old = self.tracee().read_u32(second)?;
        let new = match (encoded >> 28 & 7) as i32 {
            libc::FUTEX_OP_SET => operand,
            libc::FUTEX_OP_ADD => old.wrapping_add(operand),
            libc::FUTEX_OP_OR => old | operand,
            libc::FUTEX_OP_ANDN => old & !operand,
            libc::FUTEX_OP_XOR => old ^ operand,
            _ => return UNSUPPORTED,
        };
        self.tracee().write(second, &new.to_le_bytes())?;
        // The condition for the second futex is skipped, since its waiters too may wake without a cause.
        value(self.wake(first, ANY, count as u32) + self.wake(second, ANY, u32::MAX))
    }

    /// Marks the robust futexes that these threads of the current process hold as those of a dead owner: see set_robust_list(2).
    pub(in crate::linux) fn release_robust_futexes(&mut self, threads: impl RangeBounds<usize>) {
        let all = self.process().threads.iter().enumerate();
        let ending = all.filter(|(index, it)| threads.contains(index) && it.robust_list != 0);
        for (owner, head) in Vec::from_iter(ending.map(|(_, it)| (it.id, it.robust_list))) {
            // Linux too gives up at a bad address.
            let _ = self.walk_robust_list(owner, head);
        }
    }

    fn walk_robust_list(&mut self, owner: Id, head: u64) -> Result<()> {
        let [first, offset, pending] = self.tracee().read_words(head)?;
        // The lowest bit of a link says that its futex passes on priority.
        let next = |entry: &u64| Some(self.tracee().read_words::<1>(*entry).ok()?[0] & !1);
        let listed = std::iter::successors(Some(first & !1), next).take_while(|it| *it != head);
        for entry in Vec::from_iter(
            listed
                .take(ROBUST_LIST_LIMIT)
                .chain((pending != 0).then_some(pending & !1)),
        ) {
            let address = entry.wrapping_add(offset);
            let word = self.tracee().read_u32(address)?;
            if word & libc::FUTEX_TID_MASK == owner as u32 {
                self.tracee().write(
                    address,
                    &(word & libc::FUTEX_WAITERS | libc::FUTEX_OWNER_DIED).to_le_bytes(),
                )?;
                self.objects.unlocks += 1;
            }
            self.wake_other_processes(address);
            self.wake(address, ANY, 1);
        }
        Ok(())
    }

    /// Wakes all who may wait for this word of shared memory. Another process may have it at another address, but not at another
    /// place within its page.
    fn wake_other_processes(&mut self, at: u64) {
        self.wake_neighbours(at);
        let own = self.process().id;
        let others = self.processes.iter_mut().filter(|it| it.id != own);
        for thread in others.flat_map(|it| &mut it.threads) {
            if matches!(thread.reason(), Some(Reason::Futex { address, is_shared: true, .. }) if address % PAGE_SIZE == at % PAGE_SIZE)
            {
                thread.complete(0);
            }
        }
    }

    /// Wakes at most `most` waiters of the current process, and returns their number.
    pub(super) fn wake(&mut self, at: u64, wanted: u32, most: u32) -> usize {
        let threads = &mut self.processes[self.current.0].threads;
        let is_waiter = |index: &usize| matches!(threads[*index].reason(), Some(Reason::Futex { address, bits, .. }) if *address == at && bits & wanted != 0);
        let mut waiters: Vec<usize> = (0..threads.len()).filter(is_waiter).collect();
        let woken = waiters.len().min(most.max(1) as usize);
        for _ in 0..woken {
            let index =
                waiters.swap_remove(self.scheduler.order.below(waiters.len() as u64) as usize);
            threads[index].complete(0);
        }
        woken
    }
}
