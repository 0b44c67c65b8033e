//! Locks on files, among the processes of a guest and those of its neighbours: `flock`, and those of `fcntl` for processes and for open files.

use std::ops::Range;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, Outcome, has};
use crate::linux::Machine;
use crate::linux::clocks::{Deadline, MILLISECOND};
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Kind, ObjectId};
use crate::linux::peers::SHARED_INODE;
use crate::linux::process::{Id, Reason};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lock {
    /// The inode number that the guest is told.
    file: u64,
    pub(crate) owner: Owner,
    bytes: Range<u64>,
    is_exclusive: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    Process(Id),
    Object(ObjectId),
    /// An object, by `flock`. These locks and the others do not see each other.
    Flock(ObjectId),
}

impl Lock {
    /// Whether its file is in a storage that nodes share.
    pub(crate) fn is_shared(&self) -> bool {
        self.file & SHARED_INODE != 0
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.file == other.file
            && self.bytes.start < other.bytes.end
            && other.bytes.start < self.bytes.end
    }

    /// Whether two owners cannot have both.
    fn conflicts(&self, other: &Self) -> bool {
        let is_flock = |lock: &Self| matches!(lock.owner, Owner::Flock(_));
        self.overlaps(other)
            && is_flock(self) == is_flock(other)
            && (self.is_exclusive || other.is_exclusive)
    }
}

impl Machine {
    /// The locks that keep one from being taken, each with whether it is of this guest.
    fn conflicts(&self, lock: &Lock) -> impl Iterator<Item = (&Lock, bool)> {
        let own = self
            .objects
            .locks
            .iter()
            .filter(|held| held.owner != lock.owner);
        let others = self.neighbours.locks.iter().map(|held| (held, false));
        let all = own.map(|held| (held, true)).chain(others);
        all.filter(|(held, _)| held.conflicts(lock))
    }

    pub(super) fn flock(&mut self, number: u64, operation: u64) -> Answer {
        let id = self.object_id(number)?;
        let lock = Lock {
            file: self.object_status(id)?.inode,
            owner: Owner::Flock(id),
            bytes: 0..u64::MAX,
            is_exclusive: has(operation, libc::LOCK_EX),
        };
        let kind = operation as i32 & !libc::LOCK_NB;
        if !matches!(kind, libc::LOCK_SH | libc::LOCK_EX | libc::LOCK_UN) {
            return fail(Errno::EINVAL);
        }
        // A conversion gives the old lock up first, even if it then fails: see flock(2).
        (self.objects).unlock(|it| it.owner == lock.owner && it.is_exclusive != lock.is_exclusive);
        let waits = !has(operation, libc::LOCK_NB);
        self.set_lock(lock, has(operation, libc::LOCK_UN), waits)
    }

    /// The commands of `fcntl` that take a `struct flock`.
    pub(super) fn record_lock(&mut self, number: u64, command: i32, address: u64) -> Answer {
        let id = self.object_id(number)?;
        let [head, start, length] = self.tracee().read_words(address)?;
        let kind = i32::from(head as i16);
        let is_of_object = (libc::F_OFD_GETLK..=libc::F_OFD_SETLKW).contains(&command);
        let lock = Lock {
            file: self.object_status(id)?.inode,
            owner: match is_of_object {
                true => Owner::Object(id),
                false => Owner::Process(self.process().id),
            },
            bytes: self.locked_bytes(number, i32::from((head >> 16) as i16), start, length)?,
            is_exclusive: kind == libc::F_WRLCK,
        };
        let asks = matches!(command, libc::F_GETLK | libc::F_OFD_GETLK);
        match kind {
            libc::F_RDLCK | libc::F_WRLCK => {}
            libc::F_UNLCK if command != libc::F_GETLK => {}
            _ => return fail(Errno::EINVAL),
        }
        if asks {
            let Some((held, is_own)) = self
                .conflicts(&lock)
                .min_by_key(|(held, _)| held.bytes.start)
            else {
                let free = (libc::F_UNLCK as i16).to_le_bytes();
                return self.tracee().write(address, &free).and(DONE);
            };
            let Range { start, end } = held.bytes;
            let length = if end == u64::MAX { 0 } else { end - start };
            let owner = match held.owner {
                // A process of another container has no id here.
                Owner::Process(id) => id as u64 * u64::from(is_own),
                _ => u32::MAX.into(),
            };
            let words = [held.is_exclusive.into(), start, length, owner];
            return self.tracee().write_words(address, &words).and(DONE);
        }
        match (kind, self.object(number)?.flags & libc::O_ACCMODE) {
            (libc::F_WRLCK, libc::O_RDONLY) | (libc::F_RDLCK, libc::O_WRONLY) => fail(Errno::EBADF),
            _ => {
                let waits = matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW);
                self.set_lock(lock, kind == libc::F_UNLCK, waits)
            }
        }
    }

    fn locked_bytes(
        &self,
        number: u64,
        whence: i32,
        start: u64,
        length: u64,
    ) -> Result<Range<u64>> {
        let base = match (&self.object(number)?.kind, whence) {
            (Kind::File(open), libc::SEEK_CUR) => open.position,
            (Kind::File(open), libc::SEEK_END) => open.file.metadata()?.size(),
            _ => 0,
        };
        let start = base.checked_add_signed(start as i64).ok_or(Errno::EINVAL)?;
        let end = (start.checked_add_signed(length as i64)).ok_or(Errno::EINVAL)?;
        Ok(match length {
            0 => start..u64::MAX,
            _ => start.min(end)..start.max(end),
        })
    }

    fn set_lock(&mut self, mut lock: Lock, unlocks: bool, waits: bool) -> Answer {
        if !unlocks && self.conflicts(&lock).next().is_some() {
            self.thread_mut().polls += 1;
            return match waits {
                true => Ok(Outcome::Block(
                    Reason::Lock(self.objects.unlocks),
                    Deadline::NEVER,
                )),
                false => fail(Errno::EAGAIN),
            };
        }
        // A signal can end the hold that follows an unlock, and another process can take the lock meanwhile.
        if waits && !unlocks && lock.is_shared() && self.neighbours.owes_turn {
            let turn = Deadline::at(self.clocks.now + MILLISECOND);
            return Ok(Outcome::Block(Reason::Lock(self.objects.unlocks), turn));
        }
        // Locks of one owner and kind that touch become one.
        for held in self.objects.locks.iter().filter(|_| !unlocks) {
            let key = |it: &Lock| (it.file, it.owner, it.is_exclusive);
            let Range { start, end } = lock.bytes;
            if key(held) == key(&lock) && held.bytes.start <= end && start <= held.bytes.end {
                lock.bytes = start.min(held.bytes.start)..end.max(held.bytes.end);
            }
        }
        let is_replaced = |held: &Lock| held.owner == lock.owner && held.overlaps(&lock);
        for held in self.objects.unlock(is_replaced) {
            let rests = [
                held.bytes.start..lock.bytes.start,
                lock.bytes.end..held.bytes.end,
            ];
            let rests = rests.into_iter().filter(|it| !it.is_empty());
            (self.objects.locks).extend(rests.map(|bytes| Lock { bytes, ..held }));
        }
        self.objects.locks.extend((!unlocks).then_some(lock));
        DONE
    }

    /// A process loses its locks on a file when it closes any descriptor of it.
    pub(super) fn unlock_file(&mut self, id: ObjectId) -> Result<()> {
        let owner = Owner::Process(self.process().id);
        if self.objects.locks.iter().any(|it| it.owner == owner) {
            let file = self.object_status(id)?.inode;
            (self.objects).unlock(|it| it.owner == owner && it.file == file);
        }
        Ok(())
    }
}
