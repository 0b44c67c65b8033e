//! Refuses what a test or a sweep would otherwise drop in silence.

use netsplit_testbed::faults::{self, PACKET_FAULTS};
use netsplit_testbed::performance::PerformanceBounds;
use netsplit_workloads::calls::{GUARANTEES, LAST_WRITE_WINS};
use netsplit_workloads::{CheckOptions, Workload, find_generated};

use crate::clients::Clients;
use crate::plan::Plan;

/// Keys of scenarios that `Sim` sets by itself, each with the way to change it.
const RESERVED: [(&str, &str); 3] = [
    ("mode", "`servers` or `binaries` chooses it"),
    ("seeds", "call `seeds`"),
    (
        "expect.violated",
        "a violation always fails a test, so mark it `#[should_panic]`",
    ),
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
                "a sweep needs something to check: call `kv_clients`, `workload` or `membership`",
            ),
            (
                is_sweep && self.time_limit.is_some(),
                "`time_limit` is for the code of a `test`, and a sweep has none: remove the call",
            ),
            (
                self.patience.is_some() && self.clients.is_none(),
                "`client_timeout` has no effect without `kv_clients`",
            ),
            (
                self.binaries.is_none()
                    && (!self.log_patterns.is_empty()
                        || matches!(self.clients, Some(Clients::Ready(_)))),
                "`log_role`, `log_event` and `ready_clients` are for `binaries`",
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
        self.check_guarantees()?;
        self.check_keys()
    }

    fn check_guarantees(&self) -> Result<(), String> {
        if self.clients.is_none() && (self.guarantees.is_some() || self.convergence.is_some()) {
            return Err(
                "`guarantees` and `converges_within` need clients: call `kv_clients`".to_owned(),
            );
        }
        let mut named = self.guarantees.iter().flatten();
        if self.durable_writes.is_some() && named.all(|name| name != LAST_WRITE_WINS) {
            return Err(format!(
                "`durable_writes` has no effect without `{LAST_WRITE_WINS}`: name that in `guarantees`"
            ));
        }
        if !self.consistency_models.is_empty()
            && !find_generated(&self.workload).is_ok_and(Workload::has_transactions)
        {
            return Err(
                "`consistency_models` needs the `workload` list-append or rw-register".to_owned(),
            );
        }
        if !self.workload.is_empty() {
            let workload =
                find_generated(&self.workload).map_err(|why| format!("`workload`: {why}"))?;
            let mut rules = CheckOptions::default();
            rules
                .consistency_models
                .clone_from(&self.consistency_models);
            workload
                .validate(&rules)
                .map_err(|why| format!("`consistency_models`: {why}"))?;
            let workload = workload.outside_maelstrom();
            return match (&self.guarantees, self.convergence) {
                (Some(_), _) => Err(format!(
                    "`guarantees` is for `kv_clients`: `{workload}` has its own"
                )),
                (_, Some(_)) if !workload.has_final_reads() => Err(format!(
                    "`converges_within` has no effect: `{workload}` allows no stale reads"
                )),
                _ => Ok(()),
            };
        }
        let known = Vec::from_iter(GUARANTEES.iter().filter(|it| it.1 == "kv").map(|it| it.0));
        match &self.guarantees {
            Some(names) if names.is_empty() || names.iter().any(|it| !known.contains(&&**it)) => {
                Err(format!(
                    "`guarantees` has {names:?}: name one or more of {}, or call `workload`",
                    known.join(", ")
                ))
            }
            _ => Ok(()),
        }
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
