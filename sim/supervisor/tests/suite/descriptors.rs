//! Sizes of pipes, full events, terminals, niceness and timers of processor time behave as those of the kernel do.

use nix::libc::*;

use crate::caller::{Caller, compare};

#[test]
fn pipe_holds_as_much_as_its_size() {
    compare(|caller| {
        let ([reader, writer], room) = (caller.pipe(O_NONBLOCK), caller.room(1 << 18));
        let (get, set) = (F_GETPIPE_SZ.into(), F_SETPIPE_SZ.into());
        caller.check(SYS_fcntl, &[reader, get]);
        for size in [0, 5000, 32_768, 100_000] {
            caller.check(SYS_fcntl, &[writer, set, size]);
            let size = caller.check(SYS_fcntl, &[reader, get]);
            assert_eq!(caller.check(SYS_write, &[writer, room, 1 << 18]), size);
            caller.poll(writer);
            caller.check(SYS_fcntl, &[writer, set, 4096]);
            caller.check(SYS_read, &[reader, room, 1 << 18]);
        }
        let file = caller.open("/dev/null", O_RDONLY);
        caller.check(SYS_fcntl, &[file, get]);
    });
}

#[test]
fn full_event_refuses_a_write() {
    compare(|caller| {
        let event = caller.call(SYS_eventfd2, &[1, O_NONBLOCK.into()]);
        for added in [u64::MAX, u64::MAX - 1, u64::MAX - 3, 2, 1, 1, 0] {
            caller.write(event, &added.to_le_bytes());
            caller.poll(event);
        }
        assert_eq!(caller.read(event, 8), (u64::MAX - 1).to_le_bytes());
        caller.poll(event);
    });
}

#[test]
fn niceness_is_kept() {
    compare(|caller| {
        for niceness in [19, 99] {
            caller.check(SYS_setpriority, &[0, 0, niceness]);
            assert_eq!(caller.check(SYS_getpriority, &[0, 0]), 1);
        }
        for arguments in [[9, 0], [0, 1 << 30], [1, 1 << 30]] {
            caller.check(SYS_getpriority, &arguments);
        }
    });
}

#[test]
fn timers_of_processor_time_fire_in_work_and_not_in_sleep() {
    for (which, signal) in [(ITIMER_VIRTUAL, SIGVTALRM), (ITIMER_PROF, SIGPROF)] {
        compare(|caller| {
            let (set, room) = (caller.put_words(&[1 << (signal - 1)]), caller.room(32));
            caller.check(SYS_rt_sigprocmask, &[SIG_BLOCK.into(), set, 0, 8]);
            let (timer, sleep) = (
                caller.put_words(&[9, 0, 0, 20_000]),
                caller.put_words(&[0, 30_000_000]),
            );
            caller.check(SYS_setitimer, &[3, timer, 0]);
            caller.check(SYS_setitimer, &[which.into(), timer, 0]);
            assert_eq!(
                caller.check(SYS_rt_sigtimedwait, &[set, 0, sleep, 8]),
                -i64::from(EAGAIN)
            );
            while caller.call(SYS_rt_sigtimedwait, &[set, 0, room, 8]) != signal.into() {}
            caller.check(SYS_getitimer, &[which.into(), room]);
            assert!(matches!(caller.words(room, 3)[..], [9, 0, 8 | 9]));
        });
    }
}

impl Caller {
    #[track_caller]
    fn control(&mut self, descriptor: i64, command: u64, argument: i64) -> i64 {
        self.check(SYS_ioctl, &[descriptor, command as i64, argument])
    }

    /// The master and the slave of a new terminal.
    fn terminal(&mut self) -> [i64; 2] {
        let (master, word) = (self.open("/dev/ptmx", O_RDWR | O_NOCTTY), self.room(8));
        let zero = self.room(8);
        self.control(master, TIOCGPTN, word);
        let path = format!("/dev/pts/{}", self.words(word, 1)[0]);
        assert_eq!(self.open(&path, O_RDWR | O_NOCTTY), -i64::from(EIO));
        self.control(master, TIOCSPTLCK, zero);
        let peer = self.call(
            SYS_ioctl,
            &[master, TIOCGPTPEER as i64, (O_RDWR | O_NOCTTY).into()],
        );
        let slave = self.open(&path, O_RDWR | O_NOCTTY);
        self.check(SYS_close, &[peer]);
        [master, slave]
    }

    /// Reads byte by byte, since the kernel hands them over in any pieces.
    #[track_caller]
    fn expect(&mut self, descriptor: i64, text: &[u8]) {
        for byte in text {
            assert_eq!(self.read(descriptor, 1), [*byte]);
        }
    }
}

#[test]
fn terminal_edits_and_echoes_lines() {
    compare(|caller| {
        let [master, slave] = caller.terminal();
        caller.write(master, b"ax\x7fb\rcd\x04\x04e\x01\n");
        for line in [&b"ab\n"[..], b"cd", b"", b"e\x01\n"] {
            assert_eq!(caller.read(slave, 99), line);
        }
        caller.expect(master, b"ax\x08 \x08b\r\ncde^A\r\n");
        caller.poll(slave);
        caller.write(slave, b"out\n");
        caller.check(SYS_lseek, &[slave, 0, 0]);
        caller.check(SYS_close, &[slave]);
        caller.expect(master, b"out\r\n");
        caller.read(master, 9);
        caller.poll(master);
    });
}

#[test]
fn terminal_keeps_its_settings_and_passes_raw_bytes() {
    compare(|caller| {
        let ([master, slave], room) = (caller.terminal(), caller.room(64));
        caller.control(slave, TCGETS2, room);
        let mut settings = caller.get(room, 44);
        caller.note(&settings);
        for flags in [0..8, 12..16] {
            settings[flags].fill(0);
        }
        let (raw, size) = (caller.put(&settings), caller.put_words(&[24 | 80 << 16]));
        caller.control(slave, TCSETSW, raw);
        caller.control(master, TIOCSWINSZ, size);
        for command in [TCGETS, TIOCGWINSZ, TIOCGPTN, TIOCGPGRP] {
            caller.control(slave, command, room);
            let bytes = caller.get(room, 44);
            caller.note(bytes);
        }
        for [from, to] in [[master, slave], [slave, master]] {
            caller.write(from, b"a\r\x03\n");
            caller.expect(to, b"a\r\x03\n");
        }
        caller.check(SYS_close, &[master]);
        caller.read(slave, 9);
        caller.write(slave, b"x");
    });
}
