//! Standard output: text for people, unless a file named `-` is written there.
//!
//! Programs read this output, `--check-determinism` among them. So on Unix the prints of the code under test are diverted to standard
//! error.

use std::fs::File;
use std::io::{self, LineWriter, Write};
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use netsplit_format::ci_log;

use crate::terminal::{Filtered, for_log};

/// First error of [`print()`].
static ERROR: OnceLock<String> = OnceLock::new();

/// Whether the command writes a file to standard output.
static IS_RESERVED: AtomicBool = AtomicBool::new(false);

/// Standard output as it was before [`divert`].
static ORIGINAL: OnceLock<File> = OnceLock::new();

/// Whether descriptor 1 leads to standard error.
static IS_DIVERTED: AtomicBool = AtomicBool::new(false);

/// Sends all prints of this process to standard error until [`restore`], except those of this module.
pub fn divert() {
    #[cfg(unix)]
    if let Ok(copy) = std::os::fd::AsFd::as_fd(&io::stdout()).try_clone_to_owned() {
        let _ = io::stdout().flush();
        ORIGINAL.get_or_init(|| copy.into());
        let diverted = rustix::stdio::dup2_stdout(io::stderr());
        IS_DIVERTED.store(diverted.is_ok(), Ordering::Relaxed);
    }
}

/// Ends the diversion, and returns whether there was one.
pub fn restore() -> bool {
    let was_diverted = IS_DIVERTED.swap(false, Ordering::Relaxed);
    #[cfg(unix)]
    if was_diverted && let Some(original) = ORIGINAL.get() {
        // A `print!` without a line end is still in the buffer.
        let _ = io::stdout().flush();
        let _ = rustix::stdio::dup2_stdout(original);
    }
    was_diverted
}

/// Runs `work` with the original descriptor 1, as `/dev/stdout` and the size of the terminal need it. Call it between runs.
pub fn undiverted<R>(work: impl FnOnce() -> R) -> R {
    let was_diverted = restore();
    let result = work();
    if was_diverted {
        divert();
    }
    result
}

/// Standard output itself.
fn original() -> Box<dyn Write + Send> {
    match ORIGINAL.get() {
        Some(file) => Box::new(LineWriter::new(file)),
        None => Box::new(io::stdout()),
    }
}

/// Reserves standard output for a file, so that a program can read it. Text goes to standard error from now on.
pub fn reserve() {
    IS_RESERVED.store(true, Ordering::Relaxed);
}

/// The standard stream that a path such as `-` or `/dev/stderr` names, for a file that is written there.
pub fn named_by(path: &Path) -> Option<Box<dyn Write + Send>> {
    let stream: Box<dyn Write + Send> = if path == Path::new("-") {
        reserve();
        original()
    } else {
        Box::new(undiverted(|| descriptor_of(path))?)
    };
    Some(Box::new(LineWriter::new(Filtered(stream, ci_log::inert))))
}

/// A copy of descriptor 1 or 2, if the path leads to its file. Opened anew, that file would be written from another position.
#[cfg(unix)]
fn descriptor_of(path: &Path) -> Option<File> {
    use std::os::fd::AsFd;
    use std::os::unix::fs::MetadataExt;

    let identity = |file: io::Result<std::fs::Metadata>| file.map(|it| (it.dev(), it.ino())).ok();
    let wanted = identity(path.metadata())?;
    let (out, error) = (io::stdout(), io::stderr());
    let copies = [out.as_fd(), error.as_fd()].map(|it| it.try_clone_to_owned());
    let mut files = copies.into_iter().flatten().map(File::from);
    files.find(|file| identity(file.metadata()) == Some(wanted))
}

#[cfg(not(unix))]
fn descriptor_of(_: &Path) -> Option<File> {
    None
}

/// Where text for people goes.
pub fn for_text() -> Box<dyn Write + Send> {
    match IS_RESERVED.load(Ordering::Relaxed) {
        true => Box::new(Filtered(io::stderr(), for_log)),
        false => Box::new(Filtered(original(), for_log)),
    }
}

/// Prints a line to standard error.
pub fn print_error(line: &str) {
    let _nobody_to_tell = writeln!(io::stderr(), "{}", for_log(line));
}

/// Prints a text. The reader may have closed the pipe, as `head` does; any other error ends the program with exit code 3.
pub fn print(text: &str) {
    let mut out = for_text();
    let printed = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    if let Err(error) = printed
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        ERROR.get_or_init(|| error.to_string());
    }
}

/// Ends the output of a command, and returns its first error.
pub fn finish() -> Option<&'static String> {
    IS_RESERVED.store(false, Ordering::Relaxed);
    ERROR.get()
}
