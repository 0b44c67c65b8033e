//! Makes one call for each line of stdin, and prints one line with its result or its errno.
//!
//! A line is a verb and its arguments, such as `send c hello`. Descriptors have names, and `x*3` stands for the bytes `xxx`.

mod copies;
mod files;
mod ip;
mod sockets;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use nix::errno::Errno;
use nix::sys::epoll::Epoll;
use nix::sys::inotify::Inotify;

type Result<T = String> = std::result::Result<T, Box<dyn Error>>;

#[derive(Default)]
struct Script {
    descriptors: BTreeMap<String, File>,
    /// An edge-triggered instance for each descriptor that has been asked for its edges.
    epolls: BTreeMap<String, Epoll>,
    watches: BTreeMap<String, Inotify>,
    child: Option<Child>,
}

pub(crate) fn run() -> Result<()> {
    let mut script = Script::default();
    for line in io::stdin().lines() {
        let result = script.call(&Vec::from_iter(line?.split_whitespace()));
        println!("{}", result.unwrap_or_else(|error| describe(&*error)));
    }
    Ok(())
}

fn describe(error: &(dyn Error + 'static)) -> String {
    let raw = error.downcast_ref().and_then(io::Error::raw_os_error);
    match raw.map(Errno::from_raw).or(error.downcast_ref().copied()) {
        Some(errno) => format!("{errno:?}"),
        None => format!("failed: {error}"),
    }
}

fn done<T, E: Into<Box<dyn Error>>>(result: std::result::Result<T, E>) -> Result {
    result.map(|_| "ok".to_owned()).map_err(Into::into)
}

fn bytes(word: &str) -> Result<Vec<u8>> {
    let (text, count) = word.split_once('*').unwrap_or((word, "1"));
    Ok(text.repeat(count.parse()?).into_bytes())
}

/// Bytes in quotes, with `_` for a zero, and a long run as `x*512`.
fn show(bytes: &[u8]) -> String {
    let runs = bytes.chunk_by(|one, other| one == other).map(|run| {
        let letter = match run[0] {
            0 => "_".to_owned(),
            byte => byte.escape_ascii().to_string(),
        };
        match run.len() {
            length @ ..8 => letter.repeat(length),
            length => format!("{letter}*{length} "),
        }
    });
    format!("'{}'", String::from_iter(runs).trim_end())
}

/// The sum of the flags that the words name.
fn flags(words: &[&str], known: &[(&str, i32)]) -> Result<i32> {
    words.iter().try_fold(0, |sum, word| {
        let flag = known.iter().find(|it| it.0 == *word);
        Ok(sum | flag.ok_or("unknown flag")?.1)
    })
}

impl Script {
    fn call(&mut self, words: &[&str]) -> Result {
        match *words {
            ["close", name] => {
                self.epolls.remove(name);
                done(self.descriptors.remove(name).ok_or(Errno::EBADF))
            }
            ["dup", name, new] => self.keep(new, self.get(name)?.try_clone()?),
            ["run", program, ref arguments @ ..] => {
                let output = Command::new(program).args(arguments).output()?;
                Ok(format!("{} {}", output.status, show(&output.stdout)))
            }
            ["child", "kill"] => {
                let mut child = self.child.take().ok_or("no child")?;
                done(child.kill().and_then(|()| child.wait()))
            }
            ["child", "begin", ref line @ ..] => self.tell_child(line),
            ["child", "end"] => self.hear_child(),
            ["child", ref line @ ..] => self.tell_child(line).and_then(|_| self.hear_child()),
            _ => self.copy_call(words),
        }
    }

    fn get(&self, name: &str) -> Result<&File> {
        Ok(self.descriptors.get(name).ok_or(Errno::EBADF)?)
    }

    fn keep(&mut self, name: &str, descriptor: impl Into<File>) -> Result {
        self.descriptors.insert(name.to_owned(), descriptor.into());
        Ok("ok".to_owned())
    }

    /// Hands a line to a second process, which starts with the first one.
    fn tell_child(&mut self, line: &[&str]) -> Result {
        if self.child.is_none() {
            let mut command = Command::new(std::env::current_exe()?);
            command.arg("script").stdin(Stdio::piped());
            self.child = Some(command.stdout(Stdio::piped()).spawn()?);
        }
        let stdin = self.child.as_mut().and_then(|it| it.stdin.as_mut());
        done(writeln!(stdin.ok_or("no child")?, "{}", line.join(" ")))
    }

    fn hear_child(&mut self) -> Result {
        let stdout = self.child.as_mut().and_then(|it| it.stdout.as_mut());
        let line = BufReader::new(stdout.ok_or("no child")?).lines().next();
        Ok(line.ok_or("the child has ended")??)
    }
}
