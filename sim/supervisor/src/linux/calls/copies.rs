//! The calls that move bytes from one descriptor to another. Each looks at its source, and takes only what the other end has accepted.

use nix::errno::Errno;
use nix::libc;

use super::transfer::Manner;
use super::{Answer, Outcome, Request, has, value};
use crate::WINDOW_BYTES;
use crate::linux::Machine;
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Kind, READABLE};
use crate::linux::process::Reason;

/// A descriptor, and the address of its offset or 0.
type End = [u64; 2];

impl Machine {
    fn is_pipe(&self, number: u64) -> Result<bool> {
        Ok(matches!(
            self.object(number)?.kind,
            Kind::Stream { .. } | Kind::Output(_)
        ))
    }

    fn is_file(&self, number: u64) -> Result<bool> {
        Ok(matches!(self.object(number)?.kind, Kind::File(_)))
    }

    fn appends(&self, number: u64) -> Result<bool> {
        Ok(self.object(number)?.flags & libc::O_APPEND != 0 && self.is_file(number)?)
    }

    pub(super) fn send_file(
        &mut self,
        request: &Request,
        from: End,
        to: u64,
        count: u64,
    ) -> Answer {
        self.accessible(from[0], libc::O_WRONLY, request.onward())?;
        self.accessible(to, libc::O_RDONLY, request.onward())?;
        match self.is_file(from[0])? && !self.appends(to)? {
            true => self.copy(request, from, [to, 0], count),
            false => fail(Errno::EINVAL),
        }
    }

    pub(super) fn copy_file_range(
        &mut self,
        request: &Request,
        from: End,
        to: End,
        count: u64,
    ) -> Answer {
        match self.is_file(from[0])? && self.is_file(to[0])? {
            true if self.appends(to[0])? => fail(Errno::EBADF),
            true => self.copy(request, from, to, count),
            false => fail(Errno::EINVAL),
        }
    }

    pub(super) fn splice(
        &mut self,
        request: &Request,
        from: End,
        to: End,
        count: u64,
        flags: u64,
    ) -> Answer {
        let source = self.accessible(from[0], libc::O_WRONLY, request.onward())?;
        let sink = self.accessible(to[0], libc::O_RDONLY, request.onward())?;
        if !self.is_pipe(from[0])? && !self.is_pipe(to[0])? || self.appends(to[0])? {
            return fail(Errno::EINVAL);
        }
        let outcome = self.copy(request, from, to, count)?;
        // The flag is about the pipes only.
        if let Outcome::Block(Reason::Ready(watched), _) = &outcome
            && has(flags, libc::SPLICE_F_NONBLOCK as i32)
        {
            let waits_for = |id| watched.iter().any(|it| it.0 == id);
            if waits_for(source) && self.is_pipe(from[0])?
                || waits_for(sink) && self.is_pipe(to[0])?
            {
                self.thread_mut().polls += 1;
                return fail(Errno::EAGAIN);
            }
        }
        Ok(outcome)
    }

    fn manner_at(&self, request: &Request, [number, address]: End) -> Result<Manner> {
        match address {
            0 => Ok(request.onward()),
            _ if request.number == libc::SYS_splice && self.socket(number).is_ok() => {
                fail(Errno::EINVAL)
            }
            _ => Ok(request.at(self.tracee().read_words::<1>(address)?[0])),
        }
    }

    fn copy(&mut self, request: &Request, from: End, to: End, count: u64) -> Answer {
        let (reading, writing) = (self.manner_at(request, from)?, self.manner_at(request, to)?);
        let source = self.accessible(from[0], libc::O_WRONLY, reading)?;
        self.accessible(to[0], libc::O_RDONLY, writing)?;
        let (kind, most) = (
            self.objects.get(source)?.kind.clone(),
            count.min(WINDOW_BYTES.into()) as usize,
        );
        if kind.is_stdin() {
            self.stop_direct_stdin()?;
        }
        let bytes = match kind {
            Kind::File(ref open) => self.take_bytes(
                source,
                most,
                request.at(reading.offset.unwrap_or(open.position)),
            )?,
            Kind::Stream {
                incoming: Some(pipe),
                ..
            } => self.peek_pipe(pipe, most),
            Kind::Socket(id) if self.socket(from[0])?.kind == libc::SOCK_STREAM => {
                if let Some(wait) = self.await_bytes(reading.on_socket(from[0]))? {
                    return Ok(wait);
                }
                Some(self.objects.sockets.take(id, most, true)?.bytes.into())
            }
            _ => return fail(Errno::EINVAL),
        };
        let outcome = match bytes {
            None => return self.would_block(source, READABLE),
            Some(bytes) if bytes.is_empty() => return value(0),
            Some(bytes) => self.write_bytes(to[0], bytes, writing)?,
        };
        let (Outcome::Return(length) | Outcome::Block(Reason::Sync { result: length, .. }, _)) =
            outcome
        else {
            return Ok(outcome);
        };
        match kind {
            Kind::Stream {
                incoming: Some(pipe),
                ..
            } => self.drain_pipe(pipe, length as usize),
            Kind::Socket(id) => drop(self.objects.sockets.take(id, length as usize, false)?),
            _ if reading.offset.is_none() => {
                drop(self.seek(from[0], length as i64, libc::SEEK_CUR)?)
            }
            _ => {}
        }
        for ([_, address], manner) in [(from, reading), (to, writing)] {
            (manner.offset.iter())
                .try_for_each(|offset| self.tracee().write_words(address, &[offset + length]))?;
        }
        Ok(outcome)
    }
}
