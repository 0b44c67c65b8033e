//! The state of the primary, and the log from which a restart rebuilds it.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Write};
use std::time::{Duration, SystemTime};
use std::{fmt, thread};

use crate::bug::{Bug, STALE_LAG};
use crate::http::{BAD_REQUEST, Response};
use crate::state::{Operation, State};

const LOG: &str = "log";

/// An operation with the time at which the primary executed it. Leases depend on that time, so the log has it.
#[derive(Clone)]
struct Entry {
    time: Duration,
    request: String,
}

impl Entry {
    /// The entry in a line of the log, unless a power loss has torn that line.
    fn parse(line: &str) -> Option<Entry> {
        let (text, sum) = line.rsplit_once(' ')?;
        let (millis, request) = text.split_once(' ')?;
        let entry = Entry {
            time: Duration::from_millis(millis.parse().ok()?),
            request: request.to_owned(),
        };
        (sum.parse() == Ok(checksum(text))).then_some(entry)
    }

    fn apply_to(&self, state: &mut State) -> Response {
        match Operation::parse(&self.request) {
            Some(operation) => state.apply(&operation, self.time),
            None => Response::new(BAD_REQUEST, "null"),
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{} {}", self.time.as_millis(), self.request);
        write!(f, "{text} {}", checksum(&text))
    }
}

/// The hash FNV-1a.
fn checksum(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// A state that follows the log at a distance of [`STALE_LAG`].
struct OldState {
    state: State,
    unapplied: VecDeque<Entry>,
}

impl OldState {
    /// The response that the old state would give to an entry.
    fn answer(&mut self, entry: &Entry) -> Response {
        let is_due = |earlier: &mut Entry| earlier.time + STALE_LAG <= entry.time;
        while let Some(earlier) = self.unapplied.pop_front_if(is_due) {
            earlier.apply_to(&mut self.state);
        }
        self.unapplied.push_back(entry.clone());
        entry.apply_to(&mut self.state.clone())
    }
}

pub(crate) struct Store {
    log: File,
    state: State,
    /// The bug that acts in this life.
    bug: Option<Bug>,
    /// Only [`Bug::Stale`] has this.
    old: Option<OldState>,
}

impl Store {
    /// Opens the log in the working directory, and replays it.
    pub(crate) fn open(bug: Option<Bug>) -> io::Result<Store> {
        let has_restarted = fs::exists(LOG)?;
        let bug = bug.filter(|bug| has_restarted || !bug.needs_restart());
        let log = File::options().append(true).create(true).open(LOG)?;
        if bug == Some(Bug::Forgets) {
            log.set_len(0)?;
        }
        // A crash can leave an entry that is not synced. Reads are about to show it, so no later power loss may take it.
        log.sync_all()?;
        File::open(".")?.sync_all()?;
        let (bytes, mut state) = (fs::read(LOG)?, State::default());
        for entry in String::from_utf8_lossy(&bytes)
            .lines()
            .filter_map(Entry::parse)
        {
            entry.apply_to(&mut state);
        }
        let old = (bug == Some(Bug::Stale)).then(|| OldState {
            state: state.clone(),
            unapplied: VecDeque::new(),
        });
        Ok(Store {
            log,
            state,
            bug,
            old,
        })
    }

    /// Executes a request. A write is on the disk when this returns.
    pub(crate) fn execute(&mut self, request: &str) -> io::Result<Response> {
        while self.bug == Some(Bug::Hangs) {
            thread::park();
        }
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        // The log has whole milliseconds and one line for each entry, and a replay must come to the same state.
        let entry = Entry {
            time: Duration::from_millis(now.map_err(io::Error::other)?.as_millis() as u64),
            request: Vec::from_iter(request.split_whitespace()).join(" "),
        };
        let response = entry.apply_to(&mut self.state);
        if let Some(operation) = Operation::parse(&entry.request).filter(Operation::is_write) {
            // The first line end separates the entry from a torn one before it.
            let mut lines = format!("\n{entry}\n");
            // A dequeue that took two elements would hide that each enqueue has added two.
            if self.bug == Some(Bug::Duplicates) && !matches!(operation, Operation::Dequeue(_)) {
                entry.apply_to(&mut self.state);
                lines = lines.repeat(2);
            }
            self.log.write_all(lines.as_bytes())?;
            self.log.sync_data()?;
        }
        Ok(self.old.as_mut().map_or(response, |old| old.answer(&entry)))
    }
}
