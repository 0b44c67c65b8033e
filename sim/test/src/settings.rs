//! Refuses what a test or a sweep would otherwise drop in silence.

use netsplit_testbed::faults::{self, PACKET_FAULTS};
use netsplit_testbed::performance::PerformanceBounds;

use crate::plan::Plan;

/// Keys of scenarios that `Sim` sets by itself, each with the way to change it.
const RESERVED: [(&str, &str); 5] = [
    ("mode", "`servers` or `binaries` chooses it"),
    ("seeds", "call `seeds`"),
    (
        "expect.violated",
        "a violation always fails a test, so mark it `#[should_panic]`",
    ),
    ("expect.sometimes", "the servers of a test report no events"),
    ("expect.never", "the servers of a test report no events"),
];

/// Keys that are about the operations of clients.
const OF_CLIENTS: [&str; 5] = [
    "workload",
    "load",
    "step",
    "expect.unavailable",
    "expect.unavailable_with_majority",
];
/// Keys that are about the recovery.
const OF_RECOVERY: [&str; 2] = ["heal", "expect.recovers_within"];

impl Plan {
    /// The first reason why it cannot run as it is described.
    pub(crate) fn check(&self) -> Result<(), String> {
        let is_sweep = self.body.is_none();
        let wrong = [
            (
                self.classes.is_empty(),
                "the test has no servers: call `servers`",
            ),
            (
                self.binaries.is_some() && (self.classes.len() > 1 || self.membership.is_some()),
                "a test with `binaries` has no other servers, and no `membership`",
            ),
            (
                is_sweep && !self.is_checked(),
                "a sweep needs something to check: call `kv_clients` or `membership`",
            ),
            (
                is_sweep && self.time_limit.is_some(),
                "`time_limit` is for the code of a `test`, and a sweep has none: remove the call",
            ),
            (
                self.patience.is_some() && self.clients.is_none(),
                "`client_timeout` has no effect without `kv_clients`",
            ),
        ];
        if let Some((_, message)) = wrong.iter().find(|(is_wrong, _)| *is_wrong) {
            return Err((*message).to_owned());
        }
        let known = Vec::from_iter(faults::kinds().map(|kind| kind.key).chain(PACKET_FAULTS));
        if let Some(name) = self.excluded_faults.iter().find(|it| !known.contains(it)) {
            let known = known.join(", ");
            return Err(format!(
                "`without_faults`: there is no fault `{name}`, only {known}"
            ));
        }
        self.check_keys()
    }

    fn check_keys(&self) -> Result<(), String> {
        for (key, remedy) in RESERVED {
            self.refuse(key, remedy)?;
        }
        if self.binaries.is_none() {
            self.refuse("options", "only `binaries` have options")?;
        }
        for key in OF_CLIENTS.iter().filter(|_| self.clients.is_none()) {
            self.refuse(key, "it needs `kv_clients`")?;
        }
        for key in OF_RECOVERY.iter().filter(|_| !self.is_checked()) {
            self.refuse(key, "it needs `kv_clients` or `membership`")?;
        }
        let is_test = self.body.is_some();
        for bound in PerformanceBounds::NAMES
            .iter()
            .filter(|_| is_test || self.clients.is_none())
        {
            self.refuse(
                &format!("expect.{bound}"),
                "it needs a `sweep` with `kv_clients`",
            )?;
        }
        if is_test {
            self.refuse(
                "duration",
                "a test lasts until its code ends, within `time_limit`",
            )?;
        }
        Ok(())
    }

    /// Fails if the user has set a key, which may have dots.
    fn refuse(&self, key: &str, remedy: &str) -> Result<(), String> {
        match self.settings.at(&Vec::from_iter(key.split('.'))) {
            Some(_) => Err(format!("`settings` cannot set `{key}`: {remedy}")),
            None => Ok(()),
        }
    }
}
