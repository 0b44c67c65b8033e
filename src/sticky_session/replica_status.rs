//! The master's view of its replica: position, liveness, and whether replies wait for it.

use std::collections::VecDeque;

use netsplit::{Incarnation, Time};

use super::ids::LogPosition;
use super::options::Database as Options;

/// State of the replica, as its master knows it.
///
/// The lease may call the replica complete only while every acknowledged write is on it. So replies wait for the replica
/// before the lease says that it is complete, and go on waiting until the lease says that it is not. A replica that has
/// not been heard yet has nothing: the master goes on alone.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ReplicaStatus {
    /// Incarnation that was heard last.
    pub incarnation: Incarnation,
    /// Position up to which the replica has the log on disk.
    pub position: LogPosition,
    /// When the replica was heard last; none if it was not.
    last_heard: Option<Time>,
    /// Position from which on replies wait for the replica; none while the master goes on alone.
    pub sync_from: Option<LogPosition>,
    /// Entries that the replica lacks, each with the time when it was appended.
    missing: VecDeque<(LogPosition, Time)>,
    /// Position that is in the snapshots of a majority of the backup stores.
    pub(super) backed_up_to: LogPosition,
    /// Entries behind that position, each with the time when it was appended.
    not_backed_up: VecDeque<(LogPosition, Time)>,
    /// Position up to which the log is from earlier masters. The age of these entries is unknown.
    pub(super) inherited: LogPosition,
    /// Position that the replica must reach before replies wait for it again.
    catch_up_to: Option<LogPosition>,
}

impl ReplicaStatus {
    /// Records that an entry was appended to the master's log.
    pub fn on_append(&mut self, position: LogPosition, now: Time) {
        // The list must not grow for as long as the master is alone.
        if self.sync_from.is_none() {
            self.drop_missing(self.backed_up_to);
        }
        self.missing.push_back((position, now));
        self.not_backed_up.push_back((position, now));
    }

    /// Records that a majority of the backup stores has a snapshot of this position.
    pub fn on_backup(&mut self, position: LogPosition) {
        self.backed_up_to = self.backed_up_to.max(position);
        let is_there = |(entry, _): &mut (LogPosition, Time)| *entry <= position;
        while self.not_backed_up.pop_front_if(is_there).is_some() {}
    }

    /// Returns whether only the master is known to have entries of earlier masters.
    pub(super) fn has_only_copy_of_inherited(&self) -> bool {
        self.position.max(self.backed_up_to) < self.inherited
    }

    /// Returns whether a restore could lose an entry that is older than two intervals of backups.
    fn is_backup_overdue(&self, now: Time, options: &Options) -> bool {
        let entries = &self.not_backed_up;
        let oldest = entries.get(entries.partition_point(|(entry, _)| *entry <= self.position));
        self.has_only_copy_of_inherited()
            || oldest.is_some_and(|(_, since)| now.since(*since) > options.backup * 2)
    }

    /// Records the position that the replica reports. A report of an earlier incarnation is ignored: the replica may have
    /// lost that data since. What it has lost is missing from now on, or it would keep up as long as nothing is appended.
    pub fn on_report(&mut self, incarnation: Incarnation, position: LogPosition, now: Time) {
        if incarnation < self.incarnation {
            return;
        }
        if incarnation > self.incarnation && position < self.position {
            let since = self.missing.front().map_or(now, |(_, since)| *since);
            self.missing.push_front((self.position, since));
        }
        if incarnation > self.incarnation || position > self.position {
            self.position = position;
        }
        self.incarnation = incarnation;
        self.last_heard = Some(now);
        self.drop_missing(position);
    }

    fn drop_missing(&mut self, up_to: LogPosition) {
        let is_there = |(position, _): &mut (LogPosition, Time)| *position <= up_to;
        while self.missing.pop_front_if(is_there).is_some() {}
    }

    /// Returns whether the replica was heard within its timeout.
    pub fn is_alive(&self, now: Time, options: &Options) -> bool {
        let is_recent = |heard| now.since(heard) <= options.replica_silence();
        self.last_heard.is_some_and(is_recent)
    }

    /// Returns whether the replica is alive, and not too far behind. One that cannot hear the master falls behind.
    pub fn keeps_up(&self, now: Time, options: &Options) -> bool {
        let most = options.max_lag + options.replica_silence();
        let oldest = self.missing.front();
        let is_behind = oldest.is_some_and(|(_, since)| now.since(*since) > most);
        self.is_alive(now, options) && !is_behind
    }

    /// Makes replies wait for the replica again, once it has reached the position that the log had at an earlier call.
    pub fn resync(&mut self, position: LogPosition, now: Time, options: &Options) {
        if self.sync_from.is_some() || !self.is_alive(now, options) {
            self.catch_up_to = None;
        } else if self.position >= *self.catch_up_to.get_or_insert(position) {
            self.sync_from = Some(position);
            self.missing.clear();
            // Replies wait from now on for what the replica still lacks.
            if self.position < position {
                self.missing.push_back((position, now));
            }
        }
    }

    /// Returns whether replies that depend on the log up to a position can be sent.
    ///
    /// A master that goes on alone replies at once. If a restore can replace it, its backups must be recent as well.
    pub fn may_reply(&self, position: LogPosition, now: Time, options: &Options) -> bool {
        if self.position >= position {
            return true;
        }
        if options.restore && self.is_backup_overdue(now, options) {
            return false;
        }
        let is_young = |(_, since): &(LogPosition, Time)| now.since(*since) <= options.max_lag;
        self.sync_from.is_none()
            || (!options.synchronous_commit && self.missing.front().is_none_or(is_young))
    }

    /// Returns whether the replica may become master: it has all entries from before replies waited for it.
    pub fn is_complete(&self) -> bool {
        self.sync_from.is_some_and(|from| self.position >= from)
    }
}
