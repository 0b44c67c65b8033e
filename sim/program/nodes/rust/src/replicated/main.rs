//! A replicated server with a switch for each way to be broken, and its test commands. `tests/matrix/` runs it under every check.
//!
//! One fixed primary keeps a synced log of operations, and the other servers forward each request to it. So the system is strictly
//! serializable under pauses, crashes and power losses, and it serves nobody while the primary is down.
//!
//! - `primary ADDRESS [BUG]` and `follower ADDRESS PRIMARY [BUG]` listen at `ADDRESS`. [`bug::Bug`] lists the switches.
//! - `idle` is the first process of the container that has the test commands.
//! - Under the name of a test command, such as `finally_check`, the program is that command. See [`commands`].

#![expect(
    clippy::disallowed_methods,
    reason = "a guest gets its clock, its sleeps and its variables from the supervisor"
)]

mod bug;
mod commands;
mod http;
mod server;
mod state;
mod store;

use std::path::Path;
use std::{env, io, process};

use crate::bug::Bug;

const USAGE: &str = "use `primary ADDRESS [BUG]`, `follower ADDRESS PRIMARY [BUG]` or `idle`";

fn run(program: &str, arguments: &[&str]) -> io::Result<()> {
    if let Some(command) = commands::named(program) {
        return command();
    }
    let (address, primary, bug) = match *arguments {
        ["idle"] => return commands::idle(),
        ["primary", address] => (address, None, None),
        ["primary", address, bug] => (address, None, Some(bug)),
        ["follower", address, primary] => (address, Some(primary), None),
        ["follower", address, primary, bug] => (address, Some(primary), Some(bug)),
        _ => return Err(io::Error::other(USAGE)),
    };
    server::serve(address, primary, bug.map(Bug::named).transpose()?)
}

/// Ends the process from any thread, with the error in its log.
fn fail(error: &io::Error) -> ! {
    eprintln!("{error}");
    process::exit(1)
}

fn main() {
    let mut words = env::args();
    let (path, arguments) = (words.next().unwrap_or_default(), Vec::from_iter(words));
    let program = Path::new(&path).file_name().unwrap_or_default();
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    run(&program.to_string_lossy(), &arguments).unwrap_or_else(|error| fail(&error));
}
