//! Standard output: text for people, unless a file named `-` is written there.

use std::io::{self, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// First error of [`print()`].
static ERROR: OnceLock<String> = OnceLock::new();

/// Whether the command writes a file to standard output.
static IS_RESERVED: AtomicBool = AtomicBool::new(false);

/// Reserves standard output for a file, so that a program can read it. Text goes to standard error from now on.
pub(super) fn reserve() {
    IS_RESERVED.store(true, Ordering::Relaxed);
}

/// Where text for people goes.
pub(super) fn for_text() -> Box<dyn Write + Send> {
    match IS_RESERVED.load(Ordering::Relaxed) {
        true => Box::new(io::stderr()),
        false => Box::new(io::stdout()),
    }
}

/// Prints a text. The reader may have closed the pipe, as `head` does; any other error ends the program with exit code 3.
pub(super) fn print(text: &str) {
    let mut out = for_text();
    let printed = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    if let Err(error) = printed
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        ERROR.get_or_init(|| error.to_string());
    }
}

/// Ends the output of a command, and returns its first error.
pub(super) fn finish() -> Option<&'static String> {
    IS_RESERVED.store(false, Ordering::Relaxed);
    ERROR.get()
}
