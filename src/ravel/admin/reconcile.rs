//! Reconciliation: commands by which an admin brings the clusters in line with the directory, and their results.

use std::sync::Arc;

use netsplit::{NodeId, Now, Outbox};
use raft::membership::Members;
use raft::shard_ownership::{Epoch, ShardState};
use raft::snapshot::SnapshotItem;

use super::{Admin, assign};
use crate::Ravel;
use crate::directory::{ClusterSpec, Directory, Migration};
use crate::message::{Message, MigrationCommand, TransferId, is_large};
use crate::placement::ClusterId;

/// Data of a migration on its way from or to a leader. Until that leader answers a probe or is replaced, the data is not requested again.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Transfer {
    pub(super) id: TransferId,
    leader: NodeId,
    command: MigrationCommand,
}

impl Admin {
    /// Returns true unless the clusters are known to be in line with the directory, and the directory with the placement.
    pub(super) fn has_work(&mut self) -> bool {
        let is_in_line = |(cluster, spec): (&ClusterId, &ClusterSpec)| {
            let leader = self.leaders.get(cluster);
            leader.is_some_and(|leader| leader.members == Members::of(spec.members.iter()))
        };
        !self.directory.migrations.is_empty()
            || !self.directory.clusters.iter().all(is_in_line)
            || self.next_directory().is_some()
    }

    /// Sends the commands that bring the clusters in line with the directory.
    pub(super) fn reconcile(&mut self, out: &mut Outbox<Ravel>) {
        let active: Vec<Migration> = self.directory.active_migrations().copied().collect();
        for migration in &active {
            // Each step of any migration leads here. Sending the data of all others each time would congest a slow link.
            let has_leader = |cluster| self.leaders.contains_key(&cluster);
            let moves_data = !migration.served
                && migration.from.is_some_and(has_leader)
                && has_leader(migration.to);
            if !moves_data || self.requested.insert(migration.epoch) {
                self.advance_migration(migration, out);
            }
        }
        for (cluster, spec) in &self.directory.clusters {
            self.reconcile_members(*cluster, spec, out);
        }
    }

    /// Asks a cluster for the next stage of a migration.
    fn advance_migration(&mut self, migration: &Migration, out: &mut Outbox<Ravel>) {
        let (cluster, stage) = match migration.from {
            None => (migration.to, ShardState::Serving),
            Some(from) if migration.served => (from, ShardState::Dropped),
            // Frozen shards are not served, and a new cluster may never form.
            Some(_) if !self.leaders.contains_key(&migration.to) => return,
            Some(from) => (from, ShardState::Frozen),
        };
        match self.transfer_of(migration.epoch) {
            Some(Transfer {
                id,
                leader,
                command,
            }) if stage == ShardState::Frozen => {
                let (items, probe) = (Arc::default(), Some(id));
                out.send(
                    leader,
                    Message::Migrate {
                        command,
                        items,
                        probe,
                    },
                );
            }
            _ => self.send_migrate(migration, cluster, stage, &Arc::default(), out),
        }
    }

    /// Transfer of a migration, unless its cluster has another leader by now.
    fn transfer_of(&self, epoch: Epoch) -> Option<Transfer> {
        let transfer = *self.transfers.get(&epoch)?;
        let leader = self.leaders.get(&transfer.command.cluster)?;
        (leader.id == transfer.leader).then_some(transfer)
    }

    fn send_migrate(
        &mut self,
        migration: &Migration,
        cluster: ClusterId,
        stage: ShardState,
        items: &Arc<[SnapshotItem]>,
        out: &mut Outbox<Ravel>,
    ) {
        let Migration { epoch, shards, .. } = *migration;
        if let Some(leader) = self.leaders.get(&cluster) {
            let command = MigrationCommand {
                cluster,
                epoch,
                stage,
                shards,
            };
            // The size of the data is unknown until it arrives.
            if stage == ShardState::Frozen || is_large(items) {
                self.last_transfer.0 += 1;
                let (id, leader) = (self.last_transfer, leader.id);
                self.transfers.insert(
                    epoch,
                    Transfer {
                        id,
                        leader,
                        command,
                    },
                );
            } else {
                self.transfers.remove(&epoch);
            }
            let (items, probe) = (Arc::clone(items), None);
            out.send(
                leader.id,
                Message::Migrate {
                    command,
                    items,
                    probe,
                },
            );
        }
    }

    /// Asks a cluster to change its members to those of the directory. A cluster without a leader may be a new one: its members
    /// are told to join.
    fn reconcile_members(&self, cluster: ClusterId, spec: &ClusterSpec, out: &mut Outbox<Ravel>) {
        let Some(leader) = self.leaders.get(&cluster) else {
            for id in spec.members.iter() {
                assign(id, cluster, spec, out);
            }
            return;
        };
        if leader.members != Members::of(spec.members.iter()) {
            let request = raft::request::AdminRequest::ChangeVoters(spec.members);
            let (life, seq) = (self.life, self.last_change);
            let request = raft::Message::AdminRequest { life, seq, request };
            out.send(leader.id, Message::Raft(cluster, request));
        }
    }

    /// Handles the report that a cluster has brought a migration to a stage.
    pub(super) fn on_migrated(
        &mut self,
        now: Now,
        command: MigrationCommand,
        items: &Arc<[SnapshotItem]>,
        out: &mut Outbox<Ravel>,
    ) {
        let mut migrations = self.directory.migrations.iter();
        let Some(migration) = migrations.find(|migration| migration.epoch == command.epoch) else {
            return;
        };
        if command.stage == ShardState::Frozen {
            // The target cluster imports the data of the source cluster.
            let transfer = self.transfer_of(command.epoch);
            let is_forwarded = transfer.is_some_and(|one| one.command.cluster == migration.to);
            if !migration.served && !is_forwarded {
                let migration = *migration;
                self.send_migrate(&migration, migration.to, ShardState::Serving, items, out);
            }
            return;
        }
        let stage = self.progress.entry(command.epoch).or_insert(command.stage);
        *stage = command.stage.max(*stage);
        self.record_progress(now, out);
    }

    /// Records the progress of migrations in the directory, and plans the next ones.
    pub(super) fn record_progress(&mut self, now: Now, out: &mut Outbox<Ravel>) {
        if !self.is_changing
            && let Some(next) = self.next_directory()
        {
            self.update_directory(now, next, out);
        }
    }

    /// The directory with the progress of migrations and the next ones, if it differs.
    fn next_directory(&mut self) -> Option<Directory> {
        if self.settled.0 == Some(self.version) {
            return None;
        }
        let next = self.directory.advance(&self.progress, &self.config.options);
        if next != self.directory {
            return Some(next);
        }
        if next.migrations.is_empty() {
            self.settled.0 = Some(self.version);
        }
        None
    }
}
