//! What descriptors refer to. All of it exists in the supervisor only, so a guest's numbers are as small as on Linux.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::path::PathBuf;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;

use super::calls::{Contexts, Lock, Owner};
use super::clocks::{NEVER, Timer};
use super::failure::Result;
use super::net::{SocketId, Sockets};
use super::overlay::OpenFile;
use super::terminal::{End, Terminal};

/// Ids are never used twice.
pub(crate) type ObjectId = u64;
pub(crate) type PipeId = u64;

/// The pipe that the caller feeds.
pub(crate) const STDIN: PipeId = 0;
pub(crate) const PIPE_CAPACITY: usize = 65_536;
/// The greatest count of an `eventfd`.
pub(crate) const FULL_EVENT: u64 = u64::MAX - 1;

/// Events, with the values that `poll` and `epoll` share.
pub(crate) const READABLE: u32 = libc::EPOLLIN as u32;
pub(crate) const WRITABLE: u32 = libc::EPOLLOUT as u32;
pub(crate) const BROKEN: u32 = libc::EPOLLERR as u32;
pub(crate) const HUNG_UP: u32 = libc::EPOLLHUP as u32;
pub(crate) const PEER_DONE: u32 = libc::EPOLLRDHUP as u32;

/// An open file description: what `dup` and `fork` share.
#[derive(Clone)]
pub(crate) struct Object {
    pub(crate) kind: Kind,
    /// The access mode and the status flags.
    pub(crate) flags: i32,
    references: u32,
}

#[derive(Clone)]
pub(crate) enum Kind {
    /// An end of a pipe.
    Stream {
        incoming: Option<PipeId>,
        outgoing: Option<PipeId>,
    },
    Socket(SocketId),
    /// A `signalfd` for this set of signals.
    Signals(u64),
    /// The guest's stdout (0) or stderr (1).
    Output(usize),
    Event {
        count: u64,
        is_semaphore: bool,
        /// How often it has been written, or read while it was full.
        changes: u64,
    },
    /// Its state is in [`Objects::timers`].
    Timer,
    Epoll(Interests),
    Device(Device),
    File(OpenFile),
    /// A directory, with the names and types (`DT_REG` or the like) that it had at the first reading.
    Folder {
        path: PathBuf,
        entries: Option<Rc<[(OsString, u8)]>>,
        position: usize,
    },
    /// A file of `/proc`, or one that stands in for a file of `/etc`.
    Text {
        bytes: Rc<[u8]>,
        position: usize,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Device {
    Null,
    Zero,
    Random,
    /// The file for assertions (0) or for a history (1).
    Report(usize),
    /// `/dev/ptmx`. What is opened there is the master of a new terminal.
    Multiplexer,
    Terminal(End),
}

pub(crate) type Interests = BTreeMap<(i32, ObjectId), Interest>;

#[derive(Clone, Copy)]
pub(crate) struct Interest {
    /// With `None`, a one-shot interest has fired.
    pub(crate) events: Option<u32>,
    pub(crate) data: u64,
    /// The object's version at the last report, for an edge-triggered interest.
    pub(crate) reported: Option<u64>,
    /// When it was last reported. The oldest goes first, so that a short list starves none.
    pub(crate) turn: u64,
}

#[derive(Clone, Default)]
pub(crate) struct Pipe {
    pub(crate) bytes: VecDeque<u8>,
    /// How many open files read it, and how many write it.
    pub(crate) readers: u32,
    pub(crate) writers: u32,
    /// The inode and the mode of a named one.
    pub(crate) file: Option<(u64, u32)>,
    /// How often a named one has been opened for reading, and for writing.
    pub(crate) openings: [u64; 2],
    /// How often something has happened that wakes the reader, and the writer.
    pub(crate) arrivals: u64,
    pub(crate) departures: u64,
    /// Whether bytes may be in the kernel's pipe, from which the guest reads without a stop.
    pub(crate) has_direct_bytes: bool,
    /// The capacity that the guest has set.
    pub(crate) size: Option<usize>,
}

impl Pipe {
    pub(crate) fn capacity(&self) -> usize {
        self.size.unwrap_or(PIPE_CAPACITY)
    }
}

/// The events that an object has, and a number that grows whenever something happens to it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Readiness {
    pub(crate) events: u32,
    pub(crate) version: u64,
}

#[derive(Clone, Default)]
pub(crate) struct Objects {
    objects: BTreeMap<ObjectId, Object>,
    pub(crate) pipes: BTreeMap<PipeId, Pipe>,
    /// The pipes that have a name, by its inode.
    pub(crate) named_pipes: BTreeMap<u64, PipeId>,
    pub(crate) timers: BTreeMap<ObjectId, Timer>,
    pub(crate) sockets: Sockets,
    pub(crate) contexts: Contexts,
    /// By their numbers in `/dev/pts`.
    pub(crate) terminals: BTreeMap<u32, Terminal>,
    /// The guest's stdin, stdout and stderr, if they stand for the terminal 0.
    pub(crate) console: Vec<ObjectId>,
    pub(crate) locks: Vec<Lock>,
    /// How often a lock has been given up.
    pub(crate) unlocks: u64,
    /// The signals that wait for the process whose descriptors are being polled.
    pub(crate) pending_signals: Cell<u64>,
    /// How many signals have been read from descriptors.
    pub(crate) signals_taken: u64,
    next_id: u64,
}

pub(crate) fn when(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}

impl Objects {
    fn fresh_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }

    pub(crate) fn add_pipe(&mut self) -> PipeId {
        let id = self.fresh_id();
        self.pipes.insert(
            id,
            Pipe {
                readers: 1,
                writers: 1,
                openings: [1; 2],
                ..Pipe::default()
            },
        );
        id
    }

    /// A pipe is forgotten when both its ends are closed, and so a forgotten one is that.
    pub(crate) fn pipe(&mut self, id: PipeId) -> &mut Pipe {
        self.pipes.entry(id).or_default()
    }

    /// The pipe behind a name, by its inode.
    pub(crate) fn named_pipe(&mut self, inode: u64) -> PipeId {
        let id = self.fresh_id();
        *self.named_pipes.entry(inode).or_insert(id)
    }

    /// How often the other end of a named pipe has been opened, for an object that is one end of it.
    pub(crate) fn partners(&self, id: ObjectId) -> u64 {
        match self.objects.get(&id).map(|it| &it.kind) {
            Some(Kind::Stream { incoming, outgoing }) => {
                let pipe = incoming.or(*outgoing).and_then(|it| self.pipes.get(&it));
                pipe.map_or(0, |it| it.openings[usize::from(incoming.is_some())])
            }
            _ => 0,
        }
    }

    /// Adds an object that no descriptor refers to yet.
    pub(crate) fn add(&mut self, kind: Kind, flags: i32) -> ObjectId {
        let id = self.fresh_id();
        self.objects.insert(
            id,
            Object {
                kind,
                flags,
                references: 0,
            },
        );
        id
    }

    pub(crate) fn get(&self, id: ObjectId) -> Result<&Object> {
        self.objects.get(&id).ok_or(Errno::EBADF.into())
    }

    pub(crate) fn get_mut(&mut self, id: ObjectId) -> Result<&mut Object> {
        self.objects.get_mut(&id).ok_or(Errno::EBADF.into())
    }

    pub(crate) fn open_files(&mut self) -> impl Iterator<Item = &mut OpenFile> {
        self.objects
            .values_mut()
            .filter_map(|object| match &mut object.kind {
                Kind::File(file) => Some(file),
                _ => None,
            })
    }

    /// Whether the node's file with this real inode is open for writing.
    pub(crate) fn is_open_for_writing(&self, real_inode: u64) -> bool {
        let is_it = |object: &Object| matches!(&object.kind, Kind::File(open) if open.own == Some(real_inode));
        self.objects
            .values()
            .any(|it| is_it(it) && it.flags & libc::O_ACCMODE != libc::O_RDONLY)
    }

    /// The paths of all open files and directories, which follow a rename.
    pub(crate) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        (self.objects.values_mut()).filter_map(|object| match &mut object.kind {
            Kind::File(OpenFile { path, .. }) | Kind::Folder { path, .. } => Some(path),
            _ => None,
        })
    }

    pub(crate) fn retain(&mut self, id: ObjectId) {
        self.objects
            .entry(id)
            .and_modify(|object| object.references += 1);
    }

    /// Drops a reference, and with the last one closes the object.
    pub(crate) fn release(&mut self, id: ObjectId) {
        let Some(object) = self.objects.get_mut(&id) else {
            return;
        };
        object.references -= 1;
        if object.references > 0 {
            return;
        }
        if let Kind::File(_) = object.kind {
            netsplit_raw::go_home();
        }
        match self.objects.remove(&id).map(|object| object.kind) {
            Some(Kind::Stream { incoming, outgoing }) => {
                self.shut_down(incoming, outgoing);
                self.pipes.retain(|_, pipe| pipe.readers + pipe.writers > 0);
            }
            Some(Kind::Socket(socket)) => {
                self.sockets.close(socket);
                while let Some(passed) = self.sockets.undelivered.pop() {
                    self.release(passed);
                }
            }
            Some(Kind::Device(Device::Terminal(end))) => self.close_terminal(end),
            _ => drop(self.unlock(|it| [Owner::Object(id), Owner::Flock(id)].contains(&it.owner))),
        }
        self.timers.remove(&id);
        for object in self.objects.values_mut() {
            if let Kind::Epoll(interests) = &mut object.kind {
                interests.retain(|(_, watched), _| *watched != id);
            }
        }
    }

    /// Takes these locks away, and returns them.
    pub(crate) fn unlock(&mut self, is_meant: impl Fn(&Lock) -> bool) -> Vec<Lock> {
        let taken = Vec::from_iter(self.locks.extract_if(.., |lock| is_meant(lock)));
        self.unlocks += taken.len() as u64;
        taken
    }

    /// Closes the reading end of one pipe and the writing end of another.
    fn shut_down(&mut self, incoming: Option<PipeId>, outgoing: Option<PipeId>) {
        if let Some(pipe) = incoming.map(|id| self.pipe(id)) {
            pipe.readers -= 1;
            pipe.departures += 1;
        }
        if let Some(pipe) = outgoing.map(|id| self.pipe(id)) {
            pipe.writers -= 1;
            pipe.arrivals += 1;
        }
    }

    pub(crate) fn readiness(&self, id: ObjectId, now: u64) -> Readiness {
        let Some(object) = self.objects.get(&id) else {
            return Readiness {
                events: BROKEN,
                version: 0,
            };
        };
        match &object.kind {
            Kind::Stream { incoming, outgoing } => self.stream_readiness(*incoming, *outgoing),
            Kind::Socket(socket) => (self.sockets.get(*socket))
                .map(|it| it.readiness())
                .unwrap_or_default(),
            Kind::Signals(set) => Readiness {
                events: when(self.pending_signals.get() & set != 0, READABLE),
                version: self
                    .pending_signals
                    .get()
                    .wrapping_add(self.signals_taken << 40),
            },
            Kind::Output(_) => Readiness {
                events: WRITABLE,
                version: 0,
            },
            Kind::Event { count, changes, .. } => Readiness {
                events: when(*count > 0, READABLE) | when(*count < FULL_EVENT, WRITABLE),
                version: *changes,
            },
            Kind::Device(Device::Terminal(end)) => self.terminal_readiness(*end),
            Kind::Timer => {
                let next = self.timers.get(&id).map_or(NEVER, |timer| timer.next);
                Readiness {
                    events: when(next <= now, READABLE),
                    version: next,
                }
            }
            Kind::Epoll(interests) => {
                interests
                    .iter()
                    .fold(Readiness::default(), |sum, ((_, watched), interest)| {
                        let due = self.due(*watched, interest, now);
                        Readiness {
                            events: sum.events | when(due.events != 0, READABLE),
                            version: sum.version.wrapping_add(due.version),
                        }
                    })
            }
            Kind::Device(_) | Kind::File(_) | Kind::Folder { .. } | Kind::Text { .. } => {
                Readiness {
                    events: READABLE | WRITABLE,
                    version: 0,
                }
            }
        }
    }

    fn stream_readiness(&self, incoming: Option<PipeId>, outgoing: Option<PipeId>) -> Readiness {
        let is_over = |id: PipeId| {
            self.pipes
                .get(&id)
                .is_none_or(|pipe| pipe.readers == 0 || pipe.writers == 0 && pipe.openings[1] > 0)
        };
        let mut readiness = Readiness::default();
        if let Some(pipe) = incoming.and_then(|id| self.pipes.get(&id)) {
            readiness.version += pipe.arrivals;
            readiness.events |= when(!pipe.bytes.is_empty() || pipe.has_direct_bytes, READABLE);
        }
        if let Some(pipe) = outgoing.and_then(|id| self.pipes.get(&id)) {
            readiness.version += pipe.departures;
            readiness.events |= when(pipe.bytes.len() < pipe.capacity(), WRITABLE);
        }
        readiness.events |= match (incoming.is_some_and(is_over), outgoing.is_some_and(is_over)) {
            (true, _) => HUNG_UP,
            (_, true) => BROKEN,
            (false, false) => 0,
        };
        readiness
    }

    /// What `epoll_wait` would report for an interest.
    pub(crate) fn due(&self, watched: ObjectId, interest: &Interest, now: u64) -> Readiness {
        let Readiness { events, version } = self.readiness(watched, now);
        match interest.events {
            Some(wanted) if interest.reported != Some(version) => Readiness {
                events: events & (wanted | BROKEN | HUNG_UP),
                version,
            },
            _ => Readiness { events: 0, version },
        }
    }

    /// Whether `id` is the object that `test` asks for, or an epoll instance that watches it.
    pub(crate) fn leads_to(&self, id: ObjectId, test: &impl Fn(ObjectId, &Kind) -> bool) -> bool {
        self.objects
            .get(&id)
            .is_some_and(|object| match &object.kind {
                kind if test(id, kind) => true,
                Kind::Epoll(interests) => interests
                    .keys()
                    .any(|(_, watched)| self.leads_to(*watched, test)),
                _ => false,
            })
    }
}

impl Kind {
    pub(crate) fn is_stdin(&self) -> bool {
        matches!(
            self,
            Self::Stream {
                incoming: Some(STDIN),
                ..
            }
        )
    }
}
