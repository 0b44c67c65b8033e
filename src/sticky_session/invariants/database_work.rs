//! Work that each database repeats, master or replica: reports, backups, and snapshots of its log.

use netsplit::{Cluster, InvariantViolation, NodeId, SortedMap, Time};

use super::super::StickySession;
use super::super::database::Database;
use super::super::ids::ProcessId;
use super::super::log::CHEAP_SNAPSHOT_BYTES;
use super::super::message::Timer;
use super::NOTHING_OVERDUE;

/// Renewals of the lease at which a timer is overdue before it counts as lost. After a pause, timers expire late.
const RENEWALS: u32 = 4;

/// Timers of each database.
#[derive(Clone, Debug, Default)]
pub(super) struct DatabaseTimers(SortedMap<NodeId, Timers>);

#[derive(Clone, Debug)]
struct Timers {
    process: ProcessId,
    pull: LastRun,
    backup: LastRun,
}

/// When a timer has expired last, and the renewals of the lease since it has been overdue.
#[derive(Clone, Copy, Debug)]
struct LastRun(Time, u32);

impl DatabaseTimers {
    /// A database goes on to ask for entries and to send backups, whatever its role.
    pub(super) fn check(
        &mut self,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some((timer, now)) = database.last_timer.0 else {
            return;
        };
        let new = || Timers {
            process: me,
            pull: LastRun(now, 0),
            backup: LastRun(now, 0),
        };
        let timers = self.0.entry(me.node).or_insert_with(new);
        if timers.process != me {
            *timers = new();
        }
        match timer {
            Timer::PullLog => timers.pull = LastRun(now, 0),
            Timer::SendBackup => timers.backup = LastRun(now, 0),
            Timer::RenewLease => {
                let options = &database.config.options.database;
                let all = [
                    (&mut timers.pull, options.replication_interval, "a report"),
                    (&mut timers.backup, options.backup, "a backup"),
                ];
                for (LastRun(last, overdue), interval, work) in all {
                    let since = now.since(*last);
                    *overdue = if since > interval { *overdue + 1 } else { 0 };
                    if *overdue == RENEWALS {
                        let evidence = format!(
                            "{me} has not sent {work} for {since}, but must each {interval}"
                        );
                        found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
                    }
                }
            }
            _ => {}
        }
    }
}

/// Entries that a database may have on disk beyond those that a snapshot replaces: it gets many at once when it is behind.
const AT_ONCE: usize = 1_000;

/// Least bytes of an entry that a snapshot frees: its position.
const FREED_BYTES: usize = 12;

/// A snapshot replaces the entries on disk again and again: a large one at the latest when it frees as much as it writes.
pub(super) fn check_disk_size(
    cluster: &impl Cluster<StickySession>,
    me: NodeId,
    database: &Database,
    found: &mut Vec<InvariantViolation>,
) {
    let records = cluster.disk(me).records.len();
    let mut most = database.config.options.database.compact;
    let post_bytes = database.log.state.post_bytes();
    if post_bytes > CHEAP_SNAPSHOT_BYTES {
        most = most.max(post_bytes / FREED_BYTES);
    }
    if records > most.saturating_add(AT_ONCE) {
        let evidence =
            format!("{me} has {records} records on disk, but a snapshot is due at {most}");
        found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
    }
}
