//! The table of descriptors, and the calls that make pipes and events.

use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, has, value};
use crate::linux::Machine;
use crate::linux::disk::Disk;
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Kind, Object, ObjectId};
use crate::linux::process::Descriptor;

/// The flags that `F_SETFL` changes, and those that only `open` looks at.
const CHANGEABLE: i32 = libc::O_NONBLOCK | libc::O_APPEND | libc::O_DIRECT;
const TRANSIENT: i32 =
    libc::O_CLOEXEC | libc::O_CREAT | libc::O_EXCL | libc::O_TRUNC | libc::O_NOCTTY;

impl Machine {
    pub(super) fn close_range(&mut self, range: RangeInclusive<u32>, flags: u64) -> Answer {
        let numbers = self.process().descriptors.keys().map(|it| *it as u32);
        for number in Vec::from_iter(numbers.filter(|number| range.contains(number))) {
            if has(flags, libc::CLOSE_RANGE_CLOEXEC as i32) {
                self.descriptor(number.into())?.close_on_exec = true;
            } else {
                self.close(number.into())?;
            }
        }
        DONE
    }

    fn descriptor(&mut self, number: u64) -> Result<&mut Descriptor> {
        self.process_mut()
            .descriptors
            .get_mut(&(number as i32))
            .ok_or(Errno::EBADF.into())
    }

    pub(super) fn object_id(&self, number: u64) -> Result<ObjectId> {
        self.process()
            .descriptors
            .get(&(number as i32))
            .map(|descriptor| descriptor.object)
            .ok_or(Errno::EBADF.into())
    }

    pub(in crate::linux) fn object(&self, number: u64) -> Result<&Object> {
        self.objects.get(self.object_id(number)?)
    }

    pub(super) fn object_mut(&mut self, number: u64) -> Result<&mut Object> {
        let id = self.object_id(number)?;
        self.objects.get_mut(id)
    }

    pub(super) fn free_number(&self, least: i32) -> Result<i32> {
        let mut number = least;
        for taken in self
            .process()
            .descriptors
            .range(least..)
            .map(|(taken, _)| *taken)
        {
            if taken != number {
                break;
            }
            number += 1;
        }
        if (number as u64) < self.limit(libc::RLIMIT_NOFILE)[0] {
            Ok(number)
        } else {
            fail(Errno::EMFILE)
        }
    }

    /// Makes an object, and gives it the lowest free descriptor.
    pub(in crate::linux) fn open(&mut self, kind: Kind, flags: i32) -> Result<u64> {
        self.free_number(0)?;
        let id = self.objects.add(kind, flags & !TRANSIENT);
        self.install(id, 0, flags & libc::O_CLOEXEC != 0)
    }

    /// Gives an object the lowest free descriptor from `least` on.
    pub(super) fn install(
        &mut self,
        object: ObjectId,
        least: i32,
        close_on_exec: bool,
    ) -> Result<u64> {
        let number = self.free_number(least)?;
        self.objects.retain(object);
        self.process_mut().descriptors.insert(
            number,
            Descriptor {
                object,
                close_on_exec,
            },
        );
        Ok(number as u64)
    }

    pub(super) fn close(&mut self, number: u64) -> Result<()> {
        if number as i32 == 0 {
            self.stop_direct_stdin()?;
        }
        let descriptor = self
            .process_mut()
            .descriptors
            .remove(&(number as i32))
            .ok_or(Errno::EBADF)?;
        self.unlock_file(descriptor.object)?;
        if let Kind::File(open) = &self.objects.get(descriptor.object)?.kind {
            self.overlay.on_disk(open, Disk::on_close).transpose()?;
        }
        self.objects.release(descriptor.object);
        Ok(())
    }

    /// Only `dup3` has flags.
    pub(super) fn duplicate_to(&mut self, from: u64, to: u64, flags: Option<u64>) -> Answer {
        let id = self.object_id(from)?;
        if from as i32 == to as i32 {
            return flags.map_or(value(to as i32), |_| fail(Errno::EINVAL));
        }
        if u64::from(to as u32) >= self.limit(libc::RLIMIT_NOFILE)[0] {
            return fail(Errno::EBADF);
        }
        if self.object_id(to).is_ok() {
            self.close(to)?;
        }
        value(self.install(id, to as i32, has(flags.unwrap_or(0), libc::O_CLOEXEC))?)
    }

    pub(super) fn event(&mut self, count: u64, flags: i32) -> Answer {
        let kind = Kind::Event {
            count: u64::from(count as u32),
            is_semaphore: flags & libc::EFD_SEMAPHORE != 0,
            changes: 0,
        };
        value(self.open(kind, libc::O_RDWR | flags & !libc::EFD_SEMAPHORE)?)
    }

    fn set_flags(&mut self, number: u64, mask: i32, flags: i32) -> Answer {
        let object = self.object_mut(number)?;
        object.flags = object.flags & !mask | flags & mask;
        if object.kind.is_stdin() && flags & libc::O_NONBLOCK == 0 {
            self.stop_direct_stdin()?;
        }
        DONE
    }

    pub(super) fn control(&mut self, number: u64, command: i32, argument: u64) -> Answer {
        let id = self.object_id(number)?;
        match command {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC if (argument as i32) < 0 => fail(Errno::EINVAL),
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => {
                value(self.install(id, argument as i32, command == libc::F_DUPFD_CLOEXEC)?)
            }
            libc::F_GETFD => value(self.descriptor(number)?.close_on_exec),
            libc::F_SETFD => {
                self.descriptor(number)?.close_on_exec = has(argument, libc::FD_CLOEXEC);
                DONE
            }
            libc::F_GETFL => value(self.objects.get(id)?.flags),
            libc::F_SETFL => self.set_flags(number, CHANGEABLE, argument as i32),
            libc::F_GETLK..=libc::F_SETLKW | libc::F_OFD_GETLK..=libc::F_OFD_SETLKW => {
                self.record_lock(number, command, argument)
            }
            // No object ever sends SIGIO.
            libc::F_SETOWN | libc::F_GETOWN => DONE,
            libc::F_GETPIPE_SZ => self.size_pipe(id, None),
            libc::F_SETPIPE_SZ => self.size_pipe(id, Some(argument as u32)),
            _ => self.refuse_as(format!("fcntl {command}"), Errno::EINVAL),
        }
    }

    pub(super) fn device_control(&mut self, number: u64, command: u64, address: u64) -> Answer {
        match (command, &self.object(number)?.kind) {
            (libc::FIONBIO, _) => {
                let flags = libc::O_NONBLOCK * i32::from(self.tracee().read_u32(address)? != 0);
                self.set_flags(number, libc::O_NONBLOCK, flags)
            }
            (libc::FIOCLEX | libc::FIONCLEX, _) => {
                self.descriptor(number)?.close_on_exec = command == libc::FIOCLEX;
                DONE
            }
            (
                libc::FIONREAD,
                &Kind::Stream {
                    incoming: Some(pipe),
                    ..
                },
            ) => {
                self.stop_direct_stdin()?;
                let length = self.objects.pipe(pipe).bytes.len() as u32;
                self.tell_int(address, length)
            }
            (libc::FIONREAD, Kind::File(open)) => {
                let length = open.file.metadata()?.len().saturating_sub(open.position) as u32;
                self.tell_int(address, length)
            }
            (libc::FIONREAD, Kind::Socket(_)) => {
                let socket = self.socket(number)?;
                let length = match socket.inbox.front() {
                    Some(first) if socket.is_datagram() => first.bytes.len(),
                    _ => socket.unread,
                };
                self.tell_int(address, length as u32)
            }
            (libc::TIOCOUTQ, Kind::Socket(_)) => {
                self.tell_int(address, self.socket(number)?.send_queue() as u32)
            }
            (libc::FIOASYNC, Kind::Socket(_)) => DONE,
            (libc::SIOCGIFNAME..=libc::SIOCGIFINDEX, Kind::Socket(_)) => {
                self.interface_control(command, address)
            }
            _ if let Some(end) = self.objects.terminal_end(self.object_id(number)?) => {
                self.control_terminal(end, command, address)
            }
            // Linux too refuses these for what is no terminal.
            _ if (command >> 8) as u8 == b'T' => fail(Errno::ENOTTY),
            _ => self.refuse_as(format!("ioctl {command:#x}"), Errno::ENOTTY),
        }
    }
}
