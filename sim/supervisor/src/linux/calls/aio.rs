//! The kernel's asynchronous IO: see io_submit(2).
//!
//! A transfer is done when it is submitted, as its synchronous call would be. Only its event waits for the disk. Events go to a ring in
//! the guest's memory, from which some programs take them without a call. The ring lacks the kernel's magic number: libaio then makes a
//! call where it would look at the ring, so that time passes for a program that polls.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, Outcome, Request, has, value};
use crate::SyncId;
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::disk::WHOLE;
use crate::linux::failure::{Failure, Result, fail};
use crate::linux::objects::{BROKEN, HUNG_UP, Kind, ObjectId, Objects};
use crate::linux::process::{Id, Reason};
use crate::linux::tracee::Tracee;
use crate::linux::x86_64::{Call, PAGE_SIZE};

#[expect(
    non_upper_case_globals,
    reason = "the table takes a call's name from its constant, which `libc` lacks"
)]
pub(super) const SYS_io_pgetevents: i64 = 333;

/// The size of an `io_event`, and of the header of a ring.
const EVENT_BYTES: u64 = 32;
/// The places in that header of the index of the first event that has not been taken, and of the next free one.
const HEAD: u64 = 8;
const TAIL: u64 = 12;

/// The commands of an `iocb`, and its flag that names an `eventfd`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const SYNC_DATA: u16 = 3;
const POLL: u16 = 5;
const READ_VECTOR: u16 = 7;
const WRITE_VECTOR: u16 = 8;
const NOTIFIES: i32 = 1;

/// A process and the address of a ring in it, which is the guest's name for a context.
type Key = (Id, u64);

#[derive(Clone, Default)]
pub(crate) struct Contexts {
    rings: BTreeMap<Key, Ring>,
    /// The requests that have no event yet, the oldest first.
    open: Vec<Submitted>,
    /// How often a request has ended, or a context.
    pub(crate) completions: u64,
}

#[derive(Clone, Copy)]
struct Ring {
    /// The number of events that the guest has asked for, and the number of its places, of which one stays free.
    wanted: u32,
    places: u32,
    tail: u32,
}

/// A request. It keeps its file and its `eventfd` open.
#[derive(Clone, Copy)]
struct Submitted {
    context: Key,
    /// The address of its `iocb`, and the guest's own word in that.
    address: u64,
    data: u64,
    file: ObjectId,
    event: Option<ObjectId>,
    state: State,
}

#[derive(Clone, Copy)]
enum State {
    /// It has this result.
    Done(u64),
    /// It has that once the sync has ended, unless that fails.
    Syncing(SyncId, u64),
    /// It waits for one of these events.
    Polling(u32),
}

/// The fields of an `iocb` that say what to do.
struct Order {
    command: u16,
    number: u64,
    buffer: u64,
    length: u64,
    offset: u64,
    flags: u64,
}

impl Contexts {
    /// The most events of all contexts together.
    pub(crate) const MOST_EVENTS: u32 = 65_536;

    /// Gives the requests their results that wait for this sync or an earlier one. Their events follow when the guest runs.
    pub(super) fn end_syncs(
        &mut self,
        last: SyncId,
        mut outcome: impl FnMut(Option<ObjectId>, u64) -> u64,
    ) {
        for request in &mut self.open {
            if let State::Syncing(id, result) = request.state
                && id <= last
            {
                request.state = State::Done(outcome(Some(request.file), result));
            }
        }
    }

    fn open_in(&mut self, context: Key) -> impl Iterator<Item = &mut Submitted> {
        (self.open.iter_mut()).filter(move |request| request.context == context)
    }
}

impl Ring {
    fn bytes(self) -> u64 {
        (u64::from(self.places) + 1) * EVENT_BYTES
    }

    /// The index of the first event that the guest has not taken, and the number of such events.
    fn unread(self, tracee: &Tracee, address: u64) -> Result<(u32, u32)> {
        let head = tracee.read_u32(address + HEAD)? % self.places;
        Ok((head, (self.tail + self.places - head) % self.places))
    }

    fn push(&mut self, tracee: &Tracee, address: u64, event: [u64; 4]) -> Result<()> {
        tracee.write_words(place(address, self.tail), &event)?;
        self.tail = (self.tail + 1) % self.places;
        tracee.write(address + TAIL, &self.tail.to_le_bytes())
    }
}

fn place(ring: u64, index: u32) -> u64 {
    ring + (u64::from(index) + 1) * EVENT_BYTES
}

impl Objects {
    /// Drops the contexts of a process whose memory has gone.
    pub(super) fn forget_contexts(&mut self, process: Id) {
        self.contexts.rings.retain(|key, _| key.0 != process);
        let open = (self.contexts.open).extract_if(.., |request| request.context.0 == process);
        for request in Vec::from_iter(open) {
            self.let_go(&request);
        }
    }

    fn let_go(&mut self, request: &Submitted) {
        self.release(request.file);
        request.event.inspect(|event| self.release(*event));
    }
}

impl Machine {
    fn ring(&self, address: u64) -> Result<(Key, Ring)> {
        let key = (self.process().id, address);
        Ok((
            key,
            *self.objects.contexts.rings.get(&key).ok_or(Errno::EINVAL)?,
        ))
    }

    pub(super) fn set_up_context(&mut self, wanted: u32, to: u64) -> Answer {
        let taken: u32 = self
            .objects
            .contexts
            .rings
            .values()
            .map(|ring| ring.wanted)
            .sum();
        if self.tracee().read_words(to)? != [0] || !(1..1 << 22).contains(&wanted) {
            return fail(Errno::EINVAL);
        }
        if taken + wanted > Contexts::MOST_EVENTS {
            return self.exceed(
                format!("{} events of AIO", Contexts::MOST_EVENTS),
                Errno::EAGAIN,
            );
        }
        // Linux makes room for twice as many, and some programs rely on that.
        let bytes = ((2 * u64::from(wanted) + 3) * EVENT_BYTES).next_multiple_of(PAGE_SIZE);
        let (protection, flags) = (
            libc::PROT_READ | libc::PROT_WRITE,
            libc::MAP_PRIVATE | libc::MAP_ANONYMOUS,
        );
        let call = Call {
            number: libc::SYS_mmap,
            arguments: [0, bytes, protection as u64, flags as u64, u64::MAX, 0],
        };
        let (address, places) = (
            self.tracee().map_memory(call, bytes)?,
            bytes / EVENT_BYTES - 1,
        );
        self.tracee()
            .write_words(address, &[places << 32, 0, 0, EVENT_BYTES << 32])?;
        let ring = Ring {
            wanted,
            places: places as u32,
            tail: 0,
        };
        let key = (self.process().id, address);
        self.objects.contexts.rings.insert(key, ring);
        self.tell(to, &[address])
    }

    /// Cancels the polls of a context, and waits for its syncs.
    pub(super) fn destroy_context(&mut self, address: u64) -> Answer {
        let (key, ring) = self.ring(address)?;
        for request in self.objects.contexts.open_in(key) {
            if let State::Polling(_) = request.state {
                request.state = State::Done(0);
            }
        }
        self.complete_requests();
        let contexts = &mut self.objects.contexts;
        if contexts.open_in(key).next().is_some() {
            return Ok(Outcome::Block(
                Reason::Completion(contexts.completions),
                Deadline::NEVER,
            ));
        }
        contexts.rings.remove(&key);
        contexts.completions += 1;
        self.tracee()
            .inject(libc::SYS_munmap, &[address, ring.bytes()])
            .and(DONE)
    }

    /// As on Linux, only a poll can be cancelled, and its event goes to the ring.
    pub(super) fn cancel(&mut self, context: u64, address: u64) -> Answer {
        self.tracee().read_words::<2>(address)?;
        let (key, _) = self.ring(context)?;
        let is_meant = |request: &&mut Submitted| {
            request.address == address && matches!(request.state, State::Polling(_))
        };
        let request = self.objects.contexts.open_in(key).find(is_meant);
        request.ok_or(Errno::EINVAL)?.state = State::Done(0);
        self.complete_requests();
        fail(Errno::EINPROGRESS)
    }

    /// Submits requests until one is refused, whose error counts only if it is the first.
    pub(super) fn submit_all(&mut self, context: u64, count: u64, list: u64) -> Answer {
        self.ring(context)?;
        if (count as i64) < 0 {
            return fail(Errno::EINVAL);
        }
        for index in 0..count {
            let address = self.tracee().read_words(list.wrapping_add(8 * index));
            match address.and_then(|[address]| self.submit(context, address)) {
                Err(Failure::Errno(_)) if index > 0 => return value(index),
                result => result?,
            }
        }
        value(count)
    }

    fn submit(&mut self, context: u64, address: u64) -> Result<()> {
        let [
            data,
            flags,
            target,
            buffer,
            length,
            offset,
            reserved,
            notice,
        ] = self.tracee().read_words(address)?;
        if reserved != 0 || (length as i64) < 0 {
            return fail(Errno::EINVAL);
        }
        let (key, ring) = self.ring(context)?;
        let (_, unread) = ring.unread(self.tracee(), context)?;
        if unread + self.objects.contexts.open_in(key).count() as u32 + 1 >= ring.places {
            self.thread_mut().polls += 1;
            return fail(Errno::EAGAIN);
        }
        let order = Order {
            command: target as u16,
            number: target >> 32,
            buffer,
            length,
            offset,
            flags: flags >> 32,
        };
        let file = self.object_id(order.number)?;
        let event = match has(notice, NOTIFIES)
            .then(|| self.object(notice >> 32))
            .transpose()?
        {
            Some(object) if !matches!(object.kind, Kind::Event { .. }) => {
                return fail(Errno::EINVAL);
            }
            Some(_) => Some(self.object_id(notice >> 32)?),
            None => None,
        };
        let state = self.begin_request(&order)?;
        [file]
            .into_iter()
            .chain(event)
            .for_each(|id| self.objects.retain(id));
        self.objects.contexts.open.push(Submitted {
            context: key,
            address,
            data,
            file,
            event,
            state,
        });
        self.complete_requests();
        Ok(())
    }

    /// An error of this function refuses the request. That of the transfer is its result.
    fn begin_request(&mut self, order: &Order) -> Result<State> {
        let is_plain = (order.length, order.offset, order.flags) == (0, 0, 0);
        let answer = match order.command {
            READ | WRITE | READ_VECTOR | WRITE_VECTOR => self.begin_transfer(order)?,
            SYNC | SYNC_DATA if is_plain && order.buffer == 0 => {
                Ok(self.sync_descriptor(order.number, WHOLE, 0)?)
            }
            POLL if is_plain && order.buffer <= u16::MAX.into() => {
                return Ok(State::Polling(order.buffer as u32 | BROKEN | HUNG_UP));
            }
            _ => return fail(Errno::EINVAL),
        };
        Ok(match answer {
            Ok(Outcome::Block(Reason::Sync { id, result, .. }, _)) => State::Syncing(id, result),
            Ok(Outcome::Return(result)) => State::Done(result),
            Ok(_) => State::Done(-libc::EAGAIN as u64),
            Err(Failure::Errno(errno)) => State::Done(-(errno as i64) as u64),
            Err(lost) => return Err(lost),
        })
    }

    fn begin_transfer(&mut self, order: &Order) -> Result<Answer> {
        let writes = matches!(order.command, WRITE | WRITE_VECTOR);
        let mut manner =
            (self.request(None)).flagged(0, order.flags & !(libc::RWF_NOWAIT as u64))?;
        let forbidden = if writes {
            libc::O_RDONLY
        } else {
            libc::O_WRONLY
        };
        manner.offset = None;
        let object = self
            .objects
            .get(self.accessible(order.number, forbidden, manner)?)?;
        let is_direct = object.flags & libc::O_DIRECT != 0;
        match object.kind {
            Kind::File(_) | Kind::Text { .. } | Kind::Device(_) if order.offset as i64 >= 0 => {}
            Kind::Stream { .. } | Kind::Socket(_) | Kind::Output(_) => {
                self.refuse_as("io_submit for a pipe or a socket", Errno::EINVAL)?;
            }
            _ => return fail(Errno::EINVAL),
        }
        let buffers = match order.command {
            READ | WRITE => vec![[order.buffer, order.length]],
            _ => self.buffers(order.buffer, order.length)?,
        };
        manner.offset = Some(order.offset);
        Ok(match writes {
            // ext4 promises not to wait only for a direct write.
            true if has(order.flags, libc::RWF_NOWAIT) && !is_direct => {
                return fail(Errno::EOPNOTSUPP);
            }
            true => self.write(order.number, &buffers, manner),
            false => self.read(order.number, &buffers, manner),
        })
    }

    /// Gives each request that has ended its event.
    pub(in crate::linux) fn complete_requests(&mut self) {
        let mut index = 0;
        while let Some(&request) = self.objects.contexts.open.get(index) {
            let ready =
                |wanted: u32| self.objects.readiness(request.file, self.clocks.now).events & wanted;
            let result = match request.state {
                State::Done(result) => result,
                State::Polling(wanted) if ready(wanted) != 0 => ready(wanted).into(),
                _ => {
                    index += 1;
                    continue;
                }
            };
            self.objects.contexts.open.remove(index);
            self.post_completion(&request, result);
            // Its `eventfd` may be what an earlier request polls.
            index = 0;
        }
    }

    fn post_completion(&mut self, request: &Submitted, result: u64) {
        netsplit_raw::go_home();
        let ((id, address), contexts) = (request.context, &mut self.objects.contexts);
        let process = self.processes.iter().find(|process| process.id == id);
        if let Some((process, ring)) = process.zip(contexts.rings.get_mut(&request.context)) {
            // A guest that has unmapped its ring loses the event.
            let _ = ring.push(
                &process.tracee,
                address,
                [request.data, request.address, result, 0],
            );
        }
        contexts.completions += 1;
        let event = request.event.and_then(|id| self.objects.get_mut(id).ok());
        if let Some(Kind::Event { count, changes, .. }) = event.map(|object| &mut object.kind) {
            (*count, *changes) = (count.saturating_add(1), *changes + 1);
        }
        self.objects.let_go(request);
    }

    /// Takes events from a ring. It waits under the signal mask at `mask`, unless that is null.
    pub(super) fn reap(&mut self, request: &Request, mask: u64) -> Answer {
        let [address, least, most, to, timeout, _] = request.arguments;
        self.complete_requests();
        let (_, ring) = self.ring(address)?;
        if (least as i64) < 0 || (most as i64) < least as i64 {
            return fail(Errno::EINVAL);
        }
        let (head, unread) = ring.unread(self.tracee(), address)?;
        let deadline = (request.again).map_or_else(|| self.relative_deadline(timeout, 1), Ok)?;
        if u64::from(unread) < least && deadline.at > self.clocks.now {
            if mask != 0 {
                self.wait_under_mask(mask)?;
            }
            return Ok(Outcome::Block(
                Reason::Completion(self.objects.contexts.completions),
                deadline,
            ));
        }
        let count = u64::from(unread).min(most) as u32;
        for index in 0..count {
            let event: [u64; 4] = self
                .tracee()
                .read_words(place(address, (head + index) % ring.places))?;
            self.tracee()
                .write_words(to.wrapping_add(u64::from(index) * EVENT_BYTES), &event)?;
        }
        self.thread_mut().polls += u32::from(count == 0 && request.again.is_none());
        self.tell_int(address + HEAD, (head + count) % ring.places)
            .and(value(count))
    }
}
