//! A guest's part in a shared storage: it reads what the [others](super::peers) have left before a step, and leaves its own after it.

use std::path::Path;

use super::Machine;
use super::calls::Lock;
use super::failure::Result;
use super::objects::Kind;
use super::overlay::OpenFile;
use super::peers::{Notice, Peers};
use super::process::{Reason, all_threads};
use super::x86_64::PAGE_SIZE;

/// What a guest knows of the others during a step.
#[derive(Clone, Default)]
pub(crate) struct Neighbours {
    /// Whether its node has a shared storage.
    pub(super) exist: bool,
    pub(super) locks: Vec<Lock>,
    pub(super) are_watching: bool,
    /// If one waits for a lock: how many shared locks this guest had when it last looked.
    held_locks: Option<usize>,
    /// Whether it has given up such a lock in this step.
    pub(super) owes_turn: bool,
    /// Whether it has mapped a shared file, in which a futex may lie.
    share_memory: bool,
}

impl Machine {
    /// Does something to what the shared storage knows of its guests, if the node has one.
    pub(super) fn with_peers<T>(&self, work: impl FnOnce(&mut Peers, usize) -> T) -> Option<T> {
        let (storage, sharer) = self.neighbours.exist.then(|| self.overlay.0.sharing())??;
        let peers = &mut storage.ledger().mounts.peers;
        peers.as_mut().map(|peers| work(peers, sharer.number))
    }

    pub(super) fn post_notice(&self, notice: &Notice) {
        self.with_peers(|peers, number| peers.post(Some(number), notice));
    }

    fn shared_locks(&self) -> impl Iterator<Item = &Lock> {
        self.objects.locks.iter().filter(|lock| lock.is_shared())
    }

    /// Begins a step.
    pub(super) fn learn_of_neighbours(&mut self) -> Result<()> {
        let (wall_ns, held_locks) = (self.clocks.wall(), || self.shared_locks().count());
        let Some((notices, neighbours)) = self.with_peers(|peers, number| {
            peers.wall_ns = wall_ns;
            let others = || peers.others(number);
            let neighbours = Neighbours {
                locks: others().flat_map(|peer| &peer.locks).cloned().collect(),
                are_watching: others().any(|peer| !peer.watched.is_empty()),
                held_locks: others().any(|peer| peer.waits_for_lock).then(held_locks),
                owes_turn: false,
                ..self.neighbours
            };
            let own = peers.guests.entry(number).or_default();
            (std::mem::take(&mut own.notices), neighbours)
        }) else {
            return Ok(());
        };
        self.neighbours = neighbours;
        if let Some((storage, sharer)) = self.overlay.0.sharing()
            && let Some(shared) = &mut storage.ledger().disk
            && let Some(own) = &mut self.overlay.0.ledger().disk
        {
            shared.lend(sharer.number, own);
        }
        notices
            .iter()
            .try_for_each(|notice| self.read_notice(notice))
    }

    fn read_notice(&mut self, notice: &Notice) -> Result<()> {
        match notice {
            Notice::Event(path, event, cookie) => {
                for path in self.overlay.paths_of_shared(path) {
                    self.tell_watchers(&path, *event, *cookie);
                }
            }
            Notice::Rename(from, to) => self.follow_shared_rename(from, to),
            Notice::Renewal => self.renew_open_files()?,
            Notice::Unlock => self.objects.unlocks += 1,
            Notice::Futex(place) => {
                for thread in all_threads(&mut self.processes) {
                    if shared_futex(thread.reason()) == Some(*place) {
                        thread.complete(0);
                    }
                }
            }
        }
        Ok(())
    }

    /// What is moved out of a mount keeps its path, which still leads to the storage.
    fn follow_shared_rename(&mut self, from: &Path, to: &Path) {
        if let Some(to) = self.overlay.0.visible_path(to) {
            for from in self.overlay.paths_of_shared(from) {
                self.follow_rename(&from, &to);
            }
        }
    }

    /// Lets its open files of the storage show what is written to them from now on.
    pub(super) fn renew_open_files(&mut self) -> Result<()> {
        let mut files = self.objects.open_files();
        files.try_for_each(|open| self.overlay.renew(open))
    }

    /// Prepares a shared mapping of the file behind a descriptor, which must show what other nodes write to that.
    pub(super) fn share_mapping(&mut self, number: u64) -> Result<()> {
        let Kind::File(
            open @ OpenFile {
                shared_inode: Some(_),
                ..
            },
        ) = &self.object(number)?.kind
        else {
            return Ok(());
        };
        self.overlay.depend_on(&open.path);
        if let Some(real) = self.overlay.find(&open.path).filter(|_| open.own.is_none()) {
            self.overlay.copy_up(&open.path, &real, true)?;
            self.renew_open_files()?;
            // The kernel may have the former file open.
            let mapped = &mut self.process_mut().mapped;
            *mapped = mapped.map(|(_, descriptor)| (u64::MAX, descriptor));
        }
        self.neighbours.share_memory = true;
        Ok(())
    }

    /// Wakes those threads of other nodes that may wait for this word of memory.
    pub(super) fn wake_neighbours(&self, address: u64) {
        if self.neighbours.share_memory {
            self.post_notice(&Notice::Futex(address % PAGE_SIZE));
        }
    }

    /// Ends a step.
    pub(super) fn tell_neighbours(&mut self) {
        if !self.neighbours.exist {
            return;
        }
        let threads = self.processes.iter().flat_map(|process| &process.threads);
        let reasons = || threads.clone().map(|thread| thread.reason());
        let places = self.watches.paths().map(|path| self.overlay.place(path));
        let shared = places.filter(|place| place.sharer.is_some());
        let watched = shared.map(|place| place.path.into_owned()).collect();
        let locks = Vec::from_iter(self.shared_locks().cloned());
        self.with_peers(|peers, number| {
            let own = peers.guests.entry(number).or_default();
            let has_unlocked = own.locks.iter().any(|lock| !locks.contains(lock));
            own.waits_for_lock = reasons().any(|reason| matches!(reason, Some(Reason::Lock(_))));
            own.futexes = match self.neighbours.share_memory {
                true => reasons().filter_map(shared_futex).collect(),
                false => Vec::new(),
            };
            (own.locks, own.watched) = (locks, watched);
            if has_unlocked {
                peers.post(Some(number), &Notice::Unlock);
            }
        });
    }

    /// Whether it has just given up a lock for which another node may wait. A step takes no time, so that one would never get a lock
    /// that this guest takes again at once.
    pub(super) fn owes_neighbours_a_turn(&mut self) -> bool {
        let Some(before) = self.neighbours.held_locks else {
            return false;
        };
        let held = self.shared_locks().count();
        self.neighbours.held_locks = Some(held);
        self.neighbours.owes_turn |= held < before;
        held < before
    }
}

/// The place within its page of the futex at which a thread waits, if other processes can wake that.
fn shared_futex(reason: Option<&Reason>) -> Option<u64> {
    match reason? {
        Reason::Futex {
            address,
            is_shared: true,
            ..
        } => Some(address % PAGE_SIZE),
        _ => None,
    }
}
