//! Asynchronous IO behaves as that of the kernel does, and its events wait for the disk.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use netsplit_supervisor::{Directory, DiskAccess, SyncId};
use nix::libc::{self, *};

use crate::caller::{Caller, compare};
use crate::support::{Folder, Run, SECOND, shell, start};

const PGETEVENTS: i64 = 333;
const READ: i64 = 0;
const WRITE: i64 = 1;
const SYNC: i64 = 2;
const SYNC_DATA: i64 = 3;
const POLL: i64 = 5;
const READ_VECTOR: i64 = 7;
const WRITE_VECTOR: i64 = 8;

/// An `iocb`.
#[derive(Clone, Copy, Default)]
struct Request {
    command: i64,
    file: i64,
    buffer: i64,
    length: i64,
    offset: i64,
    flags: i32,
    event: Option<i64>,
}

impl Request {
    fn of(command: i64, file: i64, [buffer, length, offset]: [i64; 3]) -> Self {
        Self {
            command,
            file,
            buffer,
            length,
            offset,
            ..Self::default()
        }
    }

    fn with(self, flags: i32) -> Self {
        Self { flags, ..self }
    }

    fn notifying(self, event: i64) -> Self {
        Self {
            event: Some(event),
            ..self
        }
    }
}

impl Caller {
    fn context(&mut self) -> i64 {
        let name = self.room(8);
        self.check(SYS_io_setup, &[8, name]);
        self.words(name, 1)[0]
    }

    /// Returns the address of the first request.
    #[track_caller]
    fn submit(&mut self, context: i64, requests: &[Request]) -> i64 {
        let addresses = Vec::from_iter(requests.iter().map(|request| {
            let (flags, target) = (
                i64::from(request.flags) << 32,
                request.command | request.file << 32,
            );
            let event = request.event.map_or(0, |event| 1 | event << 32);
            self.put_words(&[
                77,
                flags,
                target,
                request.buffer,
                request.length,
                request.offset,
                0,
                event,
            ])
        }));
        let list = self.put_words(&addresses);
        self.check(SYS_io_submit, &[context, requests.len() as i64, list]);
        addresses[0]
    }

    /// Takes so many events, or with 0 those that are there, and returns their results.
    #[track_caller]
    fn reap(&mut self, context: i64, least: i64) -> Vec<i64> {
        let events = self.room(512);
        let count = self.check(SYS_io_getevents, &[context, least, 16, events, 0]);
        let mut events = self
            .words(events, 4 * count.max(0))
            .as_chunks::<4>()
            .0
            .to_vec();
        events.sort_unstable();
        self.note(&events);
        events.iter().map(|event| event[2]).collect()
    }
}

#[test]
fn transfers_and_syncs_give_events() {
    compare(|caller| {
        let (context, file) = (caller.context(), caller.open("f", O_RDWR | O_CREAT));
        let (text, room) = (caller.put(b"abcdef"), caller.room(16));
        let [texts, rooms] = [text, room].map(|at| caller.put_words(&[at + 4, 2, at, 3]));
        for request in [
            Request::of(WRITE, file, [text, 6, 2]),
            Request::of(WRITE_VECTOR, file, [texts, 2, 9]).with(RWF_DSYNC),
            Request::of(WRITE, file, [text, 2, 0]).with(RWF_APPEND),
            Request::of(SYNC, file, [0; 3]),
            Request::of(SYNC_DATA, file, [0; 3]),
            Request::of(READ, file, [room, 16, 7]),
            Request::of(READ_VECTOR, file, [rooms, 2, 3]),
            Request::of(READ, file, [room, 16, 99]),
            Request::of(READ, file, [8, 1, 0]),
        ] {
            caller.submit(context, &[request]);
            assert_eq!(caller.reap(context, 1).len(), 1);
            let bytes = caller.get(room, 16);
            caller.note(bytes);
        }
        assert_eq!(caller.read(file, 99), b"\0\0abcdef\0efabcab");
        caller.check(SYS_io_destroy, &[context]);
        caller.check(SYS_io_destroy, &[context]);
    });
}

#[test]
fn usual_mistakes_fail_alike() {
    compare(|caller| {
        let (context, file) = (caller.context(), caller.open("f", O_WRONLY | O_CREAT));
        let (folder, [pipe, _]) = (caller.open(".", O_RDONLY), caller.pipe(0));
        let (room, taken) = (caller.room(512), caller.put_words(&[1]));
        for arguments in [[0, room], [8, taken], [8, 0], [1 << 30, room]] {
            caller.check(SYS_io_setup, &arguments);
        }
        let write = Request::of(WRITE, file, [room, 1, 0]);
        for request in [
            Request::of(READ, file, [room, 1, 0]),
            Request::of(READ, folder, [room, 1, 0]),
            Request::of(WRITE, 99, [room, 1, 0]),
            Request::of(WRITE, file, [room, 1, -1]),
            Request::of(WRITE, file, [room, -1, 0]),
            Request::of(WRITE_VECTOR, file, [8, 1, 0]),
            Request::of(SYNC, file, [room, 0, 0]),
            Request::of(6, file, [0; 3]),
            Request::of(SYNC, pipe, [0; 3]),
            write.with(1 << 30),
            write.notifying(file),
            write.notifying(99),
        ] {
            let address = caller.submit(context, &[request]);
            caller.check(SYS_io_cancel, &[context, address, room]);
            caller.submit(context, &[write, request, write]);
            assert_eq!(caller.reap(context, 1), [1]);
        }
        caller.submit(room, &[write]);
        caller.check(SYS_io_submit, &[context, -1, room]);
        caller.check(SYS_io_submit, &[context, 0, 0]);
        for [name, least, most] in [[room, 0, 1], [context, 2, 1], [context, -1, 1]] {
            caller.check(SYS_io_getevents, &[name, least, most, room, 0]);
        }
    });
}

#[test]
fn events_reach_the_ring_and_the_eventfd_and_waits_time_out() {
    compare(|caller| {
        let (context, file) = (caller.context(), caller.open("f", O_RDWR | O_CREAT));
        let (event, room) = (caller.call(SYS_eventfd2, &[0, 0]), caller.room(512));
        caller.submit(
            context,
            &[Request::of(WRITE, file, [room, 5, 0]).notifying(event); 3],
        );
        assert_eq!(caller.read(event, 8), 3_u64.to_le_bytes());
        // The head and the tail, and the first event.
        let ring = caller.words(context, 8);
        caller.note((ring[1], &ring[4..]));
        let (short, mask) = (caller.put_words(&[0, 1000]), caller.put_words(&[room, 8]));
        assert_eq!(caller.check(SYS_io_getevents, &[context, 1, 1, room, 0]), 1);
        assert_eq!(
            caller.check(PGETEVENTS, &[context, 3, 9, room, short, mask]),
            2
        );
        assert_eq!(
            caller.check(SYS_io_getevents, &[context, 1, 9, room, short]),
            0
        );
        let ring = caller.words(context, 2);
        caller.note(ring[1]);
    });
}

#[test]
fn poll_ends_with_readiness_or_is_cancelled() {
    compare(|caller| {
        let (context, [reader, writer], room) = (caller.context(), caller.pipe(0), caller.room(32));
        let poll = Request::of(POLL, reader, [POLLIN.into(), 0, 0]);
        let first = caller.submit(context, &[poll, poll]);
        assert_eq!(caller.reap(context, 0), []);
        caller.check(SYS_io_cancel, &[context, first, room]);
        assert_eq!(caller.reap(context, 1), [0]);
        caller.write(writer, b"x");
        // Linux adds `POLLRDNORM` to an event that comes later.
        caller.check(SYS_io_getevents, &[context, 1, 1, room, 0]);
        assert_eq!(caller.words(room, 3)[2] as i16 & POLLIN, POLLIN);
        caller.read(reader, 1);
        caller.submit(context, &[poll]);
        caller.check(SYS_io_destroy, &[context]);
    });
}

#[test]
fn ring_wraps_and_refuses_requests_while_it_is_full() {
    let mut caller = Caller::in_guest(&Folder::new(), &start(0));
    let (context, file) = (caller.context(), caller.open("/dev/null", O_RDWR));
    let room = caller.room(8192);
    let request = caller.submit(context, &[Request::of(WRITE, file, [room, 3, 0])]);
    let list = caller.put_words(&[request; 200]);
    assert_eq!(caller.call(SYS_io_submit, &[context, 200, list]), 125);
    for _ in 0..3 {
        assert_eq!(
            caller.call(SYS_io_submit, &[context, 1, list]),
            -i64::from(EAGAIN)
        );
        assert_eq!(
            caller.call(SYS_io_getevents, &[context, 1, 100, room, 0]),
            100
        );
        assert_eq!(caller.words(room, 400), [77, request, 3, 0].repeat(100));
        assert_eq!(caller.call(SYS_io_submit, &[context, 200, list]), 100);
    }
    // A program that polls lets time pass.
    while caller.now < SECOND / 100 {
        caller.call(SYS_io_getevents, &[context, 0, 200, room, 0]);
    }
}

fn last_sync(directory: &Directory) -> SyncId {
    let syncs = directory
        .take_accesses()
        .into_iter()
        .filter_map(|access| match access {
            DiskAccess::Sync(_, id) => Some(id),
            _ => None,
        });
    syncs.max().unwrap()
}

#[test]
fn synced_write_ends_with_the_disk_and_survives_a_power_loss() {
    let is_lost = |seed| {
        let directory = Directory::with_disk();
        directory.put_file("/f".as_ref(), &[b'.'; 8192]).unwrap();
        directory.persist_all().unwrap();
        let mut caller = Caller::in_guest(&Folder::new(), &start(0).directory(&directory));
        let (context, file) = (caller.context(), caller.open("/f", O_RDWR | O_DIRECT));
        let text = caller.put(&[b'x'; 512]);
        let write = |offset| Request::of(WRITE, file, [text, 512, offset]);
        for (succeeds, result) in [(false, -i64::from(libc::EIO)), (true, 512)] {
            caller.submit(context, &[write(0).with(RWF_DSYNC | RWF_NOWAIT)]);
            assert_eq!(caller.reap(context, 0), []);
            let sync = last_sync(&directory);
            directory.persist(sync);
            caller.guest().end_syncs(sync, succeeds);
            assert_eq!(caller.reap(context, 1), [result]);
        }
        caller.submit(context, &[write(1), write(4096)]);
        assert_eq!(caller.reap(context, 2), [-i64::from(EINVAL), 512]);
        drop(caller);
        directory.lose_power(seed).unwrap();
        let text = Run::new(&shell("cat /f"), &start(0).directory(&directory)).stdout;
        assert_eq!(text[..512], "x".repeat(512));
        text[4096..].starts_with('.')
    };
    assert!((0..8).any(is_lost), "a write without a sync was never lost");
}
