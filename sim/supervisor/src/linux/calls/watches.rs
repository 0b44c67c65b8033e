//! inotify. The events follow from the guest's own calls, and in a shared storage from those of its neighbours.
//!
//! An instance is the reading end of a pipe. A watch stays with its path, and reading a file causes no event.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;

use super::status::HERE;
use super::{Answer, DONE, value};
use crate::linux::Machine;
use crate::linux::failure::{Result, fail};
use crate::linux::lookup::Entry;
use crate::linux::objects::{Kind, PipeId};
use crate::linux::peers::Notice;

/// The size of an `inotify_event` without its name.
const HEADER: usize = 16;
/// Beyond this, the events that nobody reads are lost.
const QUEUE_BYTES: usize = 1 << 19;

#[derive(Clone, Default)]
pub(crate) struct Watches {
    /// The paths that each instance watches, with the events wanted, by the number of the watch.
    instances: BTreeMap<PipeId, BTreeMap<i32, (PathBuf, u32)>>,
    last_number: i32,
    /// The paths that the present call changes if it succeeds, each with the event for the directory above it.
    expected: Vec<(PathBuf, u32)>,
}

impl Watches {
    pub(crate) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.instances
            .values()
            .flat_map(BTreeMap::values)
            .map(|(path, _)| &**path)
    }
}

/// What a call does to files. A path is given as the descriptor of its base and its address.
pub(super) enum Change {
    /// It causes this event at a path.
    Named(u64, u64, u32),
    /// It opens a path with these flags.
    Opened(u64, u64, i32),
    /// It causes this event, if the descriptor is a file that is open for writing.
    Written(u64, u32),
    Moved([u64; 4]),
}

impl Machine {
    pub(super) fn remove_watch(&mut self, number: u64, watch: i32) -> Answer {
        let pipe = self.instance(number)?;
        let watches = self.watches.instances.entry(pipe).or_default();
        watches.remove(&watch).ok_or(Errno::EINVAL)?;
        self.queue_event(pipe, [watch as u32, libc::IN_IGNORED, 0], b"");
        DONE
    }

    pub(super) fn new_instance(&mut self, flags: i32) -> Answer {
        let pipe = self.objects.add_pipe();
        let kind = Kind::Stream {
            incoming: Some(pipe),
            outgoing: None,
        };
        let number = self.open(kind, libc::O_RDONLY | flags)?;
        self.watches.instances.insert(pipe, BTreeMap::new());
        value(number)
    }

    fn instance(&self, number: u64) -> Result<PipeId> {
        match self.object(number)?.kind {
            Kind::Stream {
                incoming: Some(pipe),
                ..
            } if self.watches.instances.contains_key(&pipe) => Ok(pipe),
            _ => fail(Errno::EINVAL),
        }
    }

    pub(super) fn add_watch(&mut self, number: u64, path: u64, mask: u32) -> Answer {
        let pipe = self.instance(number)?;
        let found = self.look_up(HERE, path, mask & libc::IN_DONT_FOLLOW == 0)?;
        if matches!(found.entry, Entry::Free) {
            return fail(Errno::ENOENT);
        }
        if mask & libc::IN_ONLYDIR != 0 && !found.entry.is_folder() {
            return fail(Errno::ENOTDIR);
        }
        let watches = self.watches.instances.entry(pipe).or_default();
        if let Some((number, (_, wanted))) = watches.iter_mut().find(|it| it.1.0 == found.path) {
            *wanted = mask | (*wanted * u32::from(mask & libc::IN_MASK_ADD != 0));
            return value(*number);
        }
        self.watches.last_number += 1;
        watches.insert(self.watches.last_number, (found.path, mask));
        value(self.watches.last_number)
    }

    /// How many bytes a read of `size` may take. An instance gives whole events only, which a pipe would not.
    pub(super) fn whole_events(&mut self, number: u64, size: u64) -> Result<u64> {
        let is_watching = !self.watches.instances.is_empty();
        let Some(Ok(pipe)) = is_watching.then(|| self.instance(number)) else {
            return Ok(size);
        };
        let queue = self.objects.pipe(pipe).bytes.make_contiguous();
        let mut length = 0;
        while let Some(&[.., low, high, _, _]) = queue[length..].first_chunk::<HEADER>() {
            match length + HEADER + usize::from(u16::from_le_bytes([low, high])) {
                end if end as u64 <= size => length = end,
                _ if length == 0 => return fail(Errno::EINVAL),
                _ => break,
            }
        }
        Ok(if length > 0 { length as u64 } else { size })
    }

    /// Notes what the present call is about to change. Nothing is looked up unless a guest watches something.
    pub(super) fn expect(&mut self, change: Change) -> &mut Self {
        if self.neighbours.are_watching || self.watches.paths().next().is_some() {
            self.watches.expected = self.events_of(change).unwrap_or_default();
        }
        self
    }

    fn events_of(&self, change: Change) -> Option<Vec<(PathBuf, u32)>> {
        let at = |base, path, event| {
            let found = self.look_up(base, path, false).ok()?;
            let kind = libc::IN_ISDIR * u32::from(found.entry.is_folder());
            Some((found.path, event | kind))
        };
        match change {
            Change::Named(base, path, event) => Some(vec![at(base, path, event)?]),
            Change::Opened(base, path, flags) => {
                let found = self.look_up(base, path, true).ok()?;
                match found.entry {
                    Entry::Free => Some(vec![(found.path, libc::IN_CREATE)]),
                    _ => (flags & libc::O_TRUNC != 0).then(|| vec![(found.path, libc::IN_MODIFY)]),
                }
            }
            Change::Written(number, event) => {
                let file = self.writable(number).ok()?;
                Some(vec![(file.path.clone(), event)])
            }
            Change::Moved([from_base, from, to_base, to]) => {
                let from = at(from_base, from, libc::IN_MOVED_FROM)?;
                let to = at(to_base, to, libc::IN_MOVED_TO | from.1 & libc::IN_ISDIR)?;
                Some(vec![from, to])
            }
        }
    }

    /// Ends a call. If it has succeeded, tells the watchers of each expected path.
    pub(super) fn announce(&mut self, has_succeeded: bool) {
        let changes = std::mem::take(&mut self.watches.expected);
        // The two halves of a rename share a number.
        let cookie = (self.stops as u32 | 1 << 31) * u32::from(changes.len() == 2);
        for (path, event) in changes.into_iter().filter(|_| has_succeeded) {
            let place = self.overlay.place(&path);
            if place.sharer.is_none() {
                self.tell_watchers(&path, event, cookie);
                continue;
            }
            for path in self.overlay.paths_of_shared(&place.path) {
                self.tell_watchers(&path, event, cookie);
            }
            self.post_notice(&Notice::Event(place.path.into_owned(), event, cookie));
        }
    }

    /// Tells those of this guest that watch a path, or the directory above it.
    pub(in crate::linux) fn tell_watchers(&mut self, path: &Path, event: u32, cookie: u32) {
        let name = path.file_name().unwrap_or_default().as_bytes();
        let own_event = match event & libc::IN_ALL_EVENTS {
            libc::IN_DELETE | libc::IN_MOVED_TO => libc::IN_DELETE_SELF,
            libc::IN_MOVED_FROM => libc::IN_MOVE_SELF,
            event => event & !libc::IN_CREATE,
        };
        let mut instances = std::mem::take(&mut self.watches.instances);
        instances.retain(|pipe, _| self.objects.pipe(*pipe).readers > 0);
        for (pipe, watches) in &mut instances {
            watches.retain(|number, (watched, wanted)| {
                let (number, is_itself) = (*number as u32, *watched == path);
                if Some(&**watched) == path.parent() && *wanted & event != 0 {
                    self.queue_event(*pipe, [number, event, cookie], name);
                } else if is_itself && *wanted & own_event != 0 {
                    self.queue_event(*pipe, [number, own_event, 0], b"");
                }
                let ends = is_itself && own_event == libc::IN_DELETE_SELF;
                if ends {
                    self.queue_event(*pipe, [number, libc::IN_IGNORED, 0], b"");
                }
                !ends
            });
        }
        self.watches.instances = instances;
    }

    fn queue_event(&mut self, pipe: PipeId, [number, event, cookie]: [u32; 3], name: &[u8]) {
        let length = (name.len() + usize::from(!name.is_empty())).next_multiple_of(HEADER);
        let header = [number, event, cookie, length as u32].map(u32::to_le_bytes);
        let mut bytes = [header.as_flattened(), name].concat();
        bytes.resize(HEADER + length, 0);
        let pipe = self.objects.pipe(pipe);
        if pipe.bytes.len() < QUEUE_BYTES {
            pipe.bytes.extend(bytes);
            pipe.arrivals += 1;
        }
    }
}
