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
    /// Position that the replica must reach before replies wait for it again.
    catch_up_to: Option<LogPosition>,
}

impl ReplicaStatus {
    /// Records that an entry was appended to the master's log.
    pub fn on_append(&mut self, position: LogPosition, now: Time) {
        // A master that is alone needs the age of entries only if no backup has them.
        if self.sync_from.is_none() {
            self.drop_missing(self.backed_up_to);
        }
        self.missing.push_back((position, now));
    }

    /// Records that a majority of the backup stores has a snapshot of this position.
    pub fn on_backup(&mut self, position: LogPosition) {
        self.backed_up_to = self.backed_up_to.max(position);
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
        let is_young = |(_, since): &(LogPosition, Time), most| now.since(*since) <= most;
        if self.sync_from.is_none() {
            let first = self
                .missing
                .partition_point(|(position, _)| *position <= self.backed_up_to);
            let oldest = self.missing.get(first).filter(|_| options.restore);
            return oldest.is_none_or(|oldest| is_young(oldest, options.backup * 2));
        }
        let oldest = self.missing.front();
        !options.synchronous_commit && oldest.is_none_or(|oldest| is_young(oldest, options.max_lag))
    }

    /// Returns whether the replica may become master: it has all entries from before replies waited for it.
    pub fn is_complete(&self) -> bool {
        self.sync_from.is_some_and(|from| self.position >= from)
    }
}
