//! The calls of a guest that are not simulated, and whether it gets by without them.
//!
//! Many programs probe for a call and fall back, and others die of the same error. A failure after a probe is the program's, and
//! the other one is the supervisor's. So a refused call counts as *survived* at the first sign that the program goes on:
//!
//! - all its threads have waited, and input wakes one of them;
//! - the thread that made the call prepares to serve, as by `listen`;
//! - the process that made the call exits with 0.
//!
//! A file that a guest misses in `/proc`, `/sys` or `/dev` is treated as a call whose name is its path.

use std::collections::BTreeSet;

use super::process::Id;
use crate::Report;

/// Who has made a call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Caller {
    pub(crate) process: Id,
    pub(crate) thread: Id,
}

#[derive(Clone, Default)]
pub(crate) struct Refusals {
    /// The names of the calls that no sign of life has followed.
    open: BTreeSet<(String, Caller)>,
    survived: BTreeSet<String>,
    while_serving: BTreeSet<String>,
    has_served: bool,
    /// The limits at which a call has failed.
    limits: BTreeSet<String>,
}

impl Refusals {
    pub(crate) fn refuse(&mut self, name: String, caller: Caller) {
        (self.while_serving).extend(self.has_served.then(|| name.clone()));
        self.open.insert((name, caller));
    }

    pub(crate) fn exceed(&mut self, limit: String) {
        self.limits.insert(limit);
    }

    pub(crate) fn on_preparation(&mut self, caller: Caller) {
        self.survive(|it| it == caller);
    }

    pub(crate) fn on_clean_exit(&mut self, process: Id) {
        self.survive(|it| it.process == process);
    }

    pub(crate) fn on_awaited_input(&mut self) {
        self.has_served = true;
        self.survive(|_| true);
    }

    fn survive(&mut self, goes_on: impl Fn(Caller) -> bool) {
        let survived = self.open.extract_if(.., |it| goes_on(it.1));
        self.survived.extend(survived.map(|it| it.0));
    }

    pub(crate) fn report(&self) -> Report {
        let all = self.open.iter().map(|it| &it.0).chain(&self.survived);
        let (missing_files, unsupported_calls) = all.cloned().partition(|it| it.starts_with('/'));
        Report {
            calls_while_serving: &self.while_serving & &unsupported_calls,
            unsupported_calls,
            missing_files,
            survived: self.survived.clone(),
            has_served: self.has_served,
            exceeded_limits: self.limits.clone(),
            ..Report::default()
        }
    }
}
