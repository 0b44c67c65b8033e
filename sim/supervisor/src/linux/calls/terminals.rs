//! The calls on pseudoterminals: see pty(7) and ioctl_tty(2).

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, value};
use crate::linux::Machine;
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Device, Kind, ObjectId, WRITABLE};
use crate::linux::process::{Id, Pending};
use crate::linux::terminal::{End, Settings, Terminal};

/// The size of a `termios`, which lacks the speeds.
const SHORT_SETTINGS: usize = 36;

impl Machine {
    /// Lets the descriptors of the first process stand for a terminal.
    pub(in crate::linux) fn attach_console(&mut self) {
        let mut terminal = Terminal::new();
        terminal.group = self.process().group;
        self.objects.terminals.insert(0, terminal);
        let descriptors = self.process().descriptors.values();
        self.objects.console = descriptors.map(|descriptor| descriptor.object).collect();
    }

    /// The object for an opening of a device.
    pub(super) fn open_device(&mut self, device: Device) -> Result<Kind> {
        self.free_number(0)?;
        match device {
            Device::Multiplexer => {
                let terminals = &mut self.objects.terminals;
                let free = (0..=u32::MAX).find(|number| !terminals.contains_key(number));
                let end = End {
                    number: free.ok_or(Errno::ENOSPC)?,
                    is_master: true,
                };
                terminals.insert(end.number, Terminal::new());
                return Ok(Kind::Device(Device::Terminal(end)));
            }
            Device::Terminal(end) => match self.objects.terminal(end)? {
                terminal if terminal.is_locked => return fail(Errno::EIO),
                terminal => *terminal.slaves.get_or_insert(0) += 1,
            },
            _ => {}
        }
        Ok(Kind::Device(device))
    }

    /// Writes what fits.
    pub(super) fn write_terminal(&mut self, id: ObjectId, end: End, bytes: &[u8]) -> Answer {
        let terminal = self.objects.terminal(end)?;
        let (length, group) = (bytes.len().min(terminal.room(end)), terminal.group);
        for signal in terminal.write(end, &bytes[..length])? {
            self.signal_group(group, signal);
        }
        match length {
            0 if !bytes.is_empty() => self.would_block(id, WRITABLE),
            _ => value(length),
        }
    }

    fn signal_group(&mut self, group: Id, signal: i32) {
        for process in self
            .processes
            .iter_mut()
            .filter(|process| process.group == group)
        {
            process.send(Pending::new(signal, libc::SI_KERNEL, 0, 0));
        }
    }

    pub(super) fn control_terminal(&mut self, end: End, command: u64, argument: u64) -> Answer {
        let (tracee, own_group) = (self.tracee().clone(), self.process().group);
        let terminal = self.objects.terminal(end)?;
        let length = match command {
            libc::TCGETS..=libc::TCSETSF => SHORT_SETTINGS,
            _ => size_of::<Settings>(),
        };
        match command {
            libc::TCGETS | libc::TCGETS2 => tracee.write(argument, &terminal.settings[..length])?,
            libc::TCSETS | libc::TCSETSW | libc::TCSETS2 | libc::TCSETSW2 => {
                terminal.configure(&tracee.read(argument, length)?)
            }
            libc::TCSETSF | libc::TCSETSF2 => {
                terminal.discard(false);
                terminal.configure(&tracee.read(argument, length)?);
            }
            libc::TCFLSH if argument > libc::TCIOFLUSH as u64 => return fail(Errno::EINVAL),
            // What an end has written is with the other one at once.
            libc::TCFLSH if argument != libc::TCOFLUSH as u64 => terminal.discard(end.is_master),
            libc::TCFLSH | libc::TCSBRK | libc::TCSBRKP | libc::TCXONC | libc::TIOCNOTTY => {}
            libc::TIOCOUTQ => return self.tell_int(argument, 0),
            libc::FIONREAD => tracee.write(
                argument,
                &(terminal.unread(end.is_master) as u32).to_le_bytes(),
            )?,
            libc::TIOCGWINSZ => tracee.write(argument, &terminal.size)?,
            libc::TIOCSWINSZ => {
                let (before, group) = (terminal.size, terminal.group);
                tracee.read_into(argument, &mut terminal.size)?;
                if terminal.size != before {
                    self.signal_group(group, libc::SIGWINCH);
                }
            }
            libc::TIOCSCTTY => terminal.group = own_group,
            libc::TIOCGPGRP if terminal.group == 0 && !end.is_master => return fail(Errno::ENOTTY),
            libc::TIOCGPGRP => tracee.write(argument, &terminal.group.to_le_bytes())?,
            libc::TIOCSPGRP => terminal.group = tracee.read_u32(argument)? as Id,
            libc::TIOCGPTN | libc::TIOCSPTLCK | libc::TIOCGPTPEER if !end.is_master => {
                return fail(Errno::ENOTTY);
            }
            libc::TIOCGPTN => return self.tell_int(argument, end.number),
            libc::TIOCSPTLCK => terminal.is_locked = tracee.read_u32(argument)? != 0,
            libc::TIOCGPTPEER => {
                let slave = self.open_device(Device::Terminal(End {
                    is_master: false,
                    ..end
                }))?;
                return value(self.open(slave, argument as i32)?);
            }
            _ => return self.refuse_as(format!("ioctl {command:#x}"), Errno::ENOTTY),
        }
        DONE
    }
}
