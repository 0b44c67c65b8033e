//! The test commands. Drivers append new elements to one list and remember those that were acknowledged, and the last command
//! looks for them at every server.
//!
//! The variable `SERVERS` has the addresses of the servers, with commas. The commands set no timeouts, as many real tests do not, so
//! a server that hangs makes them hang.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;
use std::{env, process, thread};

use crate::http::{Connection, OK};

/// The file with the acknowledged elements, one on each line.
const ACKNOWLEDGED: &str = "acknowledged";

/// The number of elements that one run of a driver appends.
const ELEMENTS: u32 = 4;

/// The time between two requests of a driver, and between two attempts of the last command.
const GAP: Duration = Duration::from_millis(100);

/// The time that the last command gives the servers to catch up.
const CONVERGENCE: Duration = Duration::from_secs(1);

/// The command that has this file name.
pub(crate) fn named(name: &str) -> Option<fn() -> io::Result<()>> {
    match name {
        "parallel_driver_append" => Some(|| drive(false)),
        "serial_driver_append_and_read" => Some(|| drive(true)),
        "eventually_check" | "finally_check" => Some(check),
        _ => None,
    }
}

/// Reports that the setup is complete, and keeps the container running.
pub(crate) fn idle() -> io::Result<()> {
    let path = Path::new(&variable("ANTITHESIS_OUTPUT_DIR")?).join("sdk.jsonl");
    File::create(ACKNOWLEDGED)?;
    append_line(&path, r#"{"antithesis_setup": {"status": "complete"}}"#)?;
    loop {
        thread::park();
    }
}

/// Appends new elements at the servers in turn. A request may fail, since faults are active.
fn drive(reads_back: bool) -> io::Result<()> {
    let servers = variable("SERVERS")?;
    for (index, server) in (0..ELEMENTS).zip(servers.split(',').cycle()) {
        // No two runs of a driver have the same process id.
        let element = (process::id() * ELEMENTS + index).to_string();
        if ask(server, &format!("append elements {element}")).is_some() {
            append_line(ACKNOWLEDGED.as_ref(), &element)?;
            if reads_back && let Some(list) = ask(server, "list elements") {
                expect_once(server, &list, &element)?;
            }
        }
        thread::sleep(GAP);
    }
    Ok(())
}

/// Fails unless every server has every acknowledged element exactly once.
fn check() -> io::Result<()> {
    thread::sleep(CONVERGENCE);
    let acknowledged = fs::read_to_string(ACKNOWLEDGED)?;
    if acknowledged.is_empty() {
        return Err(io::Error::other("no append was acknowledged"));
    }
    for server in variable("SERVERS")?.split(',') {
        let list = loop {
            match ask(server, "list elements") {
                Some(list) => break list,
                None => thread::sleep(GAP),
            }
        };
        for element in acknowledged.lines() {
            expect_once(server, &list, element)?;
        }
    }
    Ok(())
}

fn expect_once(server: &str, list: &str, element: &str) -> io::Result<()> {
    let items = list.split(['[', ',', ']']);
    match items.filter(|item| *item == element).count() {
        1 => Ok(()),
        count => Err(io::Error::other(format!(
            "{server} has the acknowledged element {element} {count} times: {list}"
        ))),
    }
}

/// The body of the response, if the request has succeeded.
fn ask(server: &str, request: &str) -> Option<String> {
    let response = Connection::open(server).ok()?.ask(request).ok()?;
    (response.status == OK).then_some(response.body)
}

/// Appends a line in one call, so that the lines of parallel drivers do not mix.
fn append_line(path: &Path, line: &str) -> io::Result<()> {
    let mut file = File::options().append(true).create(true).open(path)?;
    file.write_all(format!("{line}\n").as_bytes())
}

fn variable(name: &str) -> io::Result<String> {
    env::var(name).map_err(|error| io::Error::other(format!("{name}: {error}")))
}
