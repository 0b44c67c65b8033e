//! The calls of a script on pipes, and those that move bytes in other ways than `read` and `write`. `-` stands for no offset.

use std::io::{IoSlice, IoSliceMut, Write};

use nix::fcntl::{OFlag, SpliceFFlags, copy_file_range, splice};
use nix::libc;
use nix::sys::stat::Mode;
use nix::unistd::{mkfifo, pipe2};
use rustix::io::{ReadWriteFlags, preadv2, pwritev2};

use super::{Result, Script, bytes, done, flags, show};

const VECTOR_FLAGS: &[(&str, i32)] = &[
    ("append", libc::RWF_APPEND),
    ("dsync", libc::RWF_DSYNC),
    ("unknown", 1 << 30),
];

impl Script {
    pub(super) fn copy_call(&mut self, words: &[&str]) -> Result {
        match *words {
            ["pipe", reader, writer] => {
                let ends = pipe2(OFlag::O_CLOEXEC)?;
                self.keep(reader, ends.0).and(self.keep(writer, ends.1))
            }
            ["mkfifo", path] => done(mkfifo(path, Mode::from_bits_truncate(0o666))),
            [verb @ ("splice" | "copy"), from, from_at, to, to_at, count] => {
                let [mut from_at, mut to_at] = [from_at, to_at].map(|it| it.parse().ok());
                let (from, to, count) = (self.get(from)?, self.get(to)?, count.parse()?);
                let moved = match verb {
                    "copy" => copy_file_range(from, from_at.as_mut(), to, to_at.as_mut(), count)?,
                    _ => splice(
                        from,
                        from_at.as_mut(),
                        to,
                        to_at.as_mut(),
                        count,
                        SpliceFFlags::SPLICE_F_NONBLOCK,
                    )?,
                };
                Ok(format!("{moved} {from_at:?} {to_at:?}"))
            }
            ["writev2", name, text, at, ref words @ ..] => {
                let (text, flags) = (
                    bytes(text)?,
                    ReadWriteFlags::from_bits_retain(flags(words, VECTOR_FLAGS)? as u32),
                );
                let parts = [IoSlice::new(&text); 2];
                let written = pwritev2(
                    self.get(name)?,
                    &parts,
                    at.parse().unwrap_or(u64::MAX),
                    flags,
                );
                Ok(written.map_err(std::io::Error::from)?.to_string())
            }
            ["readv2", name, most, at] => {
                let mut buffer = vec![0; most.parse()?];
                let parts = &mut [IoSliceMut::new(&mut buffer)];
                let length = preadv2(
                    self.get(name)?,
                    parts,
                    at.parse().unwrap_or(u64::MAX),
                    ReadWriteFlags::empty(),
                );
                Ok(show(&buffer[..length.map_err(std::io::Error::from)?]))
            }
            // Linux varies in how many bytes fit.
            ["flood", name, count] => {
                let bytes = vec![b'x'; count.parse()?];
                Ok(format!(
                    "whole: {}",
                    self.get(name)?.write(&bytes)? == bytes.len()
                ))
            }
            _ => self.socket_call(words),
        }
    }
}
