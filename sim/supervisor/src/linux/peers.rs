//! What a shared storage knows of the guests that have it.
//!
//! Only one guest runs at a time, and all work on the same real files. So they agree on bytes and names without help, also through
//! their mappings. The rest is here: at the end of a step a guest leaves what it holds and waits for, and at the beginning of its next
//! one it reads the [`Notice`]s that others have left for it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::calls::Lock;
use super::random::Digest;
use crate::{SharedNews, Sharer};

/// The bit that the inode numbers of a shared storage have. Each is the same for all its guests.
pub(super) const SHARED_INODE: u64 = 1 << 48;

/// The inode number of a file that the storage begins with. The file keeps it when it is changed.
pub(super) fn first_inode(path: &Path) -> u64 {
    let digest = Digest::default().bytes(path.as_os_str().as_bytes());
    SHARED_INODE | SHARED_INODE >> 1 | digest.value() >> 17
}

/// What one guest has done that others must learn of. The paths are those of the storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// An event of inotify, with the number that the halves of a rename share.
    Event(PathBuf, u32, u32),
    Rename(PathBuf, PathBuf),
    /// Some files have become other real ones.
    Renewal,
    Unlock,
    /// A futex at this place within a page is woken.
    Futex(u64),
}

/// A guest that lives.
#[derive(Clone, Debug, Default)]
pub(super) struct Peer {
    pub(super) locks: Vec<Lock>,
    pub(super) waits_for_lock: bool,
    /// The places within their pages of the futexes at which it waits.
    pub(super) futexes: Vec<u64>,
    pub(super) watched: BTreeSet<PathBuf>,
    /// The inodes of the sockets that it has bound, and of the named pipes that it has opened.
    pub(super) endpoints: BTreeSet<u64>,
    pub(super) notices: Vec<Notice>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Peers {
    /// By [`Sharer::number`].
    pub(super) guests: BTreeMap<usize, Peer>,
    woken: BTreeSet<usize>,
    /// See [`SharedNews::users`].
    pub(super) users: BTreeSet<usize>,
    /// The inodes with changes that a power loss can undo. It leaves the others as they are.
    pub(super) volatile: BTreeSet<u64>,
    /// The driver that has changed each of the others, if one has.
    authors: BTreeMap<u64, usize>,
    /// The guest whose kernel writes to the disk unasked.
    flusher: Option<usize>,
    /// Whether something may be left for that to write.
    is_dirty: bool,
    /// The time of the present step.
    pub(super) wall_ns: u64,
    /// When the entries have last changed in the folders that the storage begins with.
    pub(super) folder_times: BTreeMap<PathBuf, u64>,
}

impl Peer {
    /// Whether a notice is for it, and if so whether it needs a step for that.
    fn is_woken_by(&self, notice: &Notice) -> Option<bool> {
        match notice {
            Notice::Event(path, ..) => {
                let mut paths = path.ancestors().take(2);
                paths
                    .any(|path| self.watched.contains(path))
                    .then_some(true)
            }
            Notice::Rename(..) => Some(false),
            _ if self.notices.last() == Some(notice) => None,
            Notice::Renewal => Some(false),
            Notice::Unlock => self.waits_for_lock.then_some(true),
            Notice::Futex(place) => self.futexes.contains(place).then_some(true),
        }
    }
}

impl Peers {
    /// The guests but this one.
    pub(super) fn others(&self, number: usize) -> impl Iterator<Item = &Peer> {
        let others = self.guests.iter().filter(move |guest| *guest.0 != number);
        others.map(|(_, peer)| peer)
    }

    /// Tells all guests but the sender.
    pub(super) fn post(&mut self, sender: Option<usize>, notice: &Notice) {
        for (number, peer) in &mut self.guests {
            if let Some(wakes) = peer.is_woken_by(notice).filter(|_| Some(*number) != sender) {
                peer.notices.push(notice.clone());
                self.woken.extend(wakes.then_some(*number));
            }
        }
    }

    /// Forgets a guest that has ended, with its locks. Another one takes over its write-back.
    pub(super) fn leave(&mut self, number: usize) {
        let peer = self.guests.remove(&number);
        if peer.is_some_and(|peer| !peer.locks.is_empty()) {
            self.post(None, &Notice::Unlock);
        }
        if self.flusher.take_if(|flusher| *flusher == number).is_some() {
            self.woken.extend(self.guests.keys().next());
        }
    }

    /// Lets a guest do the write-back, if there is work and no other does it. Returns whether that is new.
    pub(super) fn takes_write_back(&mut self, number: usize) -> bool {
        let takes = self.is_dirty && self.flusher.is_none();
        self.flusher = self.flusher.or(takes.then_some(number));
        takes
    }

    /// Lets a guest do a round of write-back, unless another does these. `round` and this return whether something is left.
    pub(super) fn write_back(
        &mut self,
        number: usize,
        round: impl FnOnce() -> io::Result<bool>,
    ) -> io::Result<bool> {
        if self.flusher.is_some_and(|flusher| flusher != number) {
            return Ok(false);
        }
        self.is_dirty = round()?;
        self.flusher = self.is_dirty.then_some(number);
        Ok(self.is_dirty)
    }

    /// Notes that a node has changed these inodes at a path. Returns whether no power loss may undo that.
    pub(super) fn note_change(&mut self, sharer: Sharer, path: &Path, inodes: &[u64]) -> bool {
        self.is_dirty = true;
        // Python writes its cache beside each module that it imports, and nobody relies on that.
        if path.iter().any(|name| name == "__pycache__") {
            return true;
        }
        for inode in inodes {
            if sharer.is_driver {
                self.authors.insert(*inode, sharer.number);
            } else {
                self.volatile.insert(*inode);
                self.users.extend(self.authors.remove(inode));
            }
        }
        self.users
            .extend((!sharer.is_driver).then_some(sharer.number));
        sharer.is_driver
    }

    pub(super) fn note_look(&mut self, sharer: Sharer, inode: u64) {
        if self.volatile.contains(&inode) {
            self.users.insert(sharer.number);
        }
    }

    pub(super) fn take_news(&mut self) -> SharedNews {
        SharedNews {
            woken: std::mem::take(&mut self.woken).into_iter().collect(),
            users: self.users.iter().copied().collect(),
        }
    }
}
