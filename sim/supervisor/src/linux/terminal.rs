//! A pseudoterminal: the bytes between its master and its slave, and the editing of lines. See termios(3).

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc;

use super::failure::{Result, fail};
use super::objects::{
    Device, HUNG_UP, Kind, ObjectId, Objects, PIPE_CAPACITY, READABLE, Readiness, WRITABLE, when,
};
use super::process::Id;

/// The kernel's `termios2`: four words of flags, the discipline, the control characters, and two speeds.
pub(crate) type Settings = [u8; 44];
const INPUT_FLAGS: usize = 0;
const OUTPUT_FLAGS: usize = 4;
const LOCAL_FLAGS: usize = 12;
const CHARACTERS: usize = 17;
/// Those of a new terminal on Linux.
const USUAL: &Settings = b"\0\x05\0\0\x05\0\0\0\xbf\0\0\0\x3b\x8a\0\0\0\
    \x03\x1c\x7f\x15\x04\0\x01\0\x11\x13\x1a\0\x12\x0f\x17\x16\0\0\0\0\x96\0\0\0\x96\0\0";
/// Linux drops what is typed beyond this.
const LONGEST_LINE: usize = 4095;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct End {
    pub(crate) number: u32,
    pub(crate) is_master: bool,
}

impl End {
    /// The path of the slave.
    pub(crate) fn path(self) -> String {
        format!("/dev/pts/{}", self.number)
    }
}

#[derive(Clone)]
pub(crate) struct Terminal {
    pub(crate) settings: Settings,
    /// Its `winsize`.
    pub(crate) size: [u8; 8],
    /// The group of processes that gets its signals.
    pub(crate) group: Id,
    pub(crate) is_locked: bool,
    has_master: bool,
    /// How many open files its slave has. None until it has had one.
    pub(crate) slaves: Option<u32>,
    /// The line that is being typed, and what the slave can read. An empty line is an end of file.
    line: Vec<u8>,
    input: VecDeque<Vec<u8>>,
    /// What the master can read.
    output: VecDeque<u8>,
    changes: u64,
}

impl Terminal {
    pub(crate) fn new() -> Self {
        Self {
            settings: *USUAL,
            size: [0; 8],
            group: 0,
            is_locked: true,
            has_master: true,
            slaves: None,
            line: Vec::new(),
            input: VecDeque::new(),
            output: VecDeque::new(),
            changes: 0,
        }
    }

    /// Whether the word of flags at this place has all of these.
    fn has(&self, place: usize, flags: u32) -> bool {
        let word = self.settings[place..]
            .first_chunk()
            .copied()
            .unwrap_or_default();
        u32::from_le_bytes(word) & flags == flags
    }

    fn is_canonical(&self) -> bool {
        self.has(LOCAL_FLAGS, libc::ICANON)
    }

    fn is(&self, byte: u8, character: usize) -> bool {
        byte != 0 && self.settings[CHARACTERS + character] == byte
    }

    /// Takes new settings, or their beginning.
    pub(crate) fn configure(&mut self, settings: &[u8]) {
        self.settings[..settings.len()].copy_from_slice(settings);
        if !self.is_canonical() && !self.line.is_empty() {
            self.end_line();
        }
    }

    /// The number of bytes that an end can read.
    pub(crate) fn unread(&self, is_master: bool) -> usize {
        match is_master {
            true => self.output.len(),
            false => self.input.iter().map(Vec::len).sum(),
        }
    }

    /// Drops them.
    pub(crate) fn discard(&mut self, is_master: bool) {
        match is_master {
            true => self.output.clear(),
            false => (self.line, self.input) = Default::default(),
        }
        self.changes += 1;
    }

    fn is_hung_up(&self, end: End) -> bool {
        if end.is_master {
            self.slaves == Some(0)
        } else {
            !self.has_master
        }
    }

    /// Returns `None` if the reader has to wait.
    pub(crate) fn read(&mut self, end: End, most: usize) -> Result<Option<Vec<u8>>> {
        let mut bytes = Vec::new();
        if end.is_master {
            bytes.extend(self.output.drain(..most.min(self.output.len())));
        }
        while let Some(line) = self
            .input
            .front_mut()
            .filter(|_| !end.is_master && bytes.len() < most)
        {
            bytes.extend(line.drain(..line.len().min(most - bytes.len())));
            self.input.pop_front_if(|line| line.is_empty());
            if self.is_canonical() {
                self.changes += 1;
                return Ok(Some(bytes));
            }
        }
        self.changes += u64::from(!bytes.is_empty());
        let needs_none =
            !end.is_master && !self.is_canonical() && self.settings[CHARACTERS + libc::VMIN] == 0;
        match self.is_hung_up(end) {
            _ if !bytes.is_empty() || most == 0 || needs_none => Ok(Some(bytes)),
            true if end.is_master => fail(Errno::EIO),
            is_over => Ok(is_over.then_some(bytes)),
        }
    }

    /// How many bytes an end can write.
    pub(crate) fn room(&self, end: End) -> usize {
        PIPE_CAPACITY.saturating_sub(self.unread(!end.is_master))
    }

    /// Takes bytes from an end. Returns the signals that they stand for.
    pub(crate) fn write(&mut self, end: End, bytes: &[u8]) -> Result<Vec<i32>> {
        self.changes += 1;
        if end.is_master {
            return Ok(bytes.iter().filter_map(|byte| self.press(*byte)).collect());
        }
        if !self.has_master {
            return fail(Errno::EIO);
        }
        self.show(bytes);
        Ok(Vec::new())
    }

    fn show(&mut self, bytes: &[u8]) {
        for byte in bytes {
            if *byte == b'\n' && self.has(OUTPUT_FLAGS, libc::OPOST | libc::ONLCR) {
                self.output.push_back(b'\r');
            }
            self.output.push_back(*byte);
        }
    }

    /// Shows what is typed, unless nobody reads that.
    fn echo(&mut self, bytes: &[u8]) {
        if self.has(LOCAL_FLAGS, libc::ECHO) && self.output.len() < PIPE_CAPACITY {
            self.show(bytes);
        }
    }

    fn echo_key(&mut self, byte: u8) {
        let is_control = byte.is_ascii_control() && !b"\t\n".contains(&byte);
        match is_control && self.has(LOCAL_FLAGS, libc::ECHOCTL) {
            true => self.echo(&[b'^', byte ^ 0x40]),
            false => self.echo(&[byte]),
        }
    }

    fn end_line(&mut self) {
        self.input.push_back(std::mem::take(&mut self.line));
    }

    fn erase(&mut self, most: usize) {
        for _ in 0..most.min(self.line.len()) {
            self.line.pop();
            self.echo(b"\x08 \x08");
        }
    }

    fn press(&mut self, byte: u8) -> Option<i32> {
        let keys = [(libc::VINTR, libc::SIGINT), (libc::VQUIT, libc::SIGQUIT)];
        let signal = keys.into_iter().find(|(key, _)| self.is(byte, *key));
        if let Some((_, signal)) = signal.filter(|_| self.has(LOCAL_FLAGS, libc::ISIG)) {
            self.discard(false);
            self.echo_key(byte);
            return Some(signal);
        }
        let byte = match byte {
            b'\r' if self.has(INPUT_FLAGS, libc::IGNCR) => return None,
            b'\r' if self.has(INPUT_FLAGS, libc::ICRNL) => b'\n',
            b'\n' if self.has(INPUT_FLAGS, libc::INLCR) => b'\r',
            byte => byte,
        };
        match byte {
            _ if !self.is_canonical() => {
                self.echo_key(byte);
                match self.input.back_mut() {
                    Some(last) => last.push(byte),
                    None => self.input.push_back(vec![byte]),
                }
            }
            _ if self.is(byte, libc::VERASE) => self.erase(1),
            _ if self.is(byte, libc::VKILL) => self.erase(usize::MAX),
            _ if self.is(byte, libc::VEOF) => self.end_line(),
            _ if byte == b'\n' || self.is(byte, libc::VEOL) => {
                self.echo_key(byte);
                self.line.push(byte);
                self.end_line();
            }
            _ => {
                self.echo_key(byte);
                self.line
                    .extend((self.line.len() < LONGEST_LINE).then_some(byte));
            }
        }
        None
    }
}

impl Objects {
    pub(crate) fn terminal(&mut self, end: End) -> Result<&mut Terminal> {
        self.terminals.get_mut(&end.number).ok_or(Errno::EIO.into())
    }

    /// The end of a terminal that an object is, or stands for.
    pub(crate) fn terminal_end(&self, id: ObjectId) -> Option<End> {
        match self.get(id).ok()?.kind {
            Kind::Device(Device::Terminal(end)) => Some(end),
            _ => self.console.contains(&id).then_some(End {
                number: 0,
                is_master: false,
            }),
        }
    }

    /// The slave with this name in `/dev/pts`. The console has none.
    pub(crate) fn slave_named(&self, name: &str) -> Option<End> {
        let number = name
            .parse()
            .ok()
            .filter(|number| *number > 0 || self.console.is_empty())?;
        let has_master = self.terminals.get(&number)?.has_master;
        has_master.then_some(End {
            number,
            is_master: false,
        })
    }

    pub(crate) fn close_terminal(&mut self, end: End) {
        let Ok(terminal) = self.terminal(end) else {
            return;
        };
        match &mut terminal.slaves {
            Some(slaves) if !end.is_master => *slaves -= 1,
            _ => {
                terminal.has_master = false;
                terminal.discard(false);
            }
        }
        terminal.changes += 1;
        if !terminal.has_master && terminal.slaves.unwrap_or(0) == 0 {
            self.terminals.remove(&end.number);
        }
    }

    pub(crate) fn terminal_readiness(&self, end: End) -> Readiness {
        let Some(terminal) = self.terminals.get(&end.number) else {
            return Readiness::default();
        };
        let has_bytes = match end.is_master {
            true => !terminal.output.is_empty(),
            false => !terminal.input.is_empty() || !terminal.has_master,
        };
        Readiness {
            events: when(has_bytes, READABLE)
                | when(terminal.room(end) > 0, WRITABLE)
                | when(terminal.is_hung_up(end), HUNG_UP),
            version: terminal.changes,
        }
    }
}
