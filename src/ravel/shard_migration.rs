//! Shard migration at a replica: the leader of a cluster brings a migration to the stage that an admin asks for.

use std::sync::Arc;

use netsplit::{NodeId, Now, Outbox};
use raft::shard_ownership::{MigrationStep, ShardSet, ShardState};
use raft::snapshot::SnapshotItem;

use super::Ravel;
use super::events::Event;
pub use super::message::MigrationCommand;
use super::message::{Message, is_large};
use super::placement::ClusterId;
use super::replica::{Replica, is_leader};

impl Replica {
    /// Returns true if this leader can answer a repeated command only by sending large data, or after receiving it.
    pub(super) fn needs_large_data(&self, command: MigrationCommand) -> bool {
        let server = self.clusters.get(&command.cluster);
        let Some(server) = server.filter(|server| is_leader(server)) else {
            return false;
        };
        let MigrationCommand {
            epoch,
            stage,
            shards,
            ..
        } = command;
        let has_reached = server
            .state_machine
            .shards()
            .has_reached(epoch, stage, &shards);
        if stage == ShardState::Frozen {
            let would_send = has_reached || !self.config.options.freeze_before_handoff;
            return would_send && is_large(&data_of(server, &shards));
        }
        let mut pending = self.migration_commands.iter();
        !has_reached && !pending.any(|(known, _)| *known == command)
    }

    /// Handles a command. A replica that does not lead the cluster ignores it, since the admin sends it again.
    pub(super) fn on_migrate(
        &mut self,
        now: Now,
        admin: NodeId,
        command: MigrationCommand,
        items: &[SnapshotItem],
        out: &mut Outbox<Ravel>,
    ) {
        let MigrationCommand {
            cluster,
            epoch,
            stage,
            shards,
        } = command;
        let server = self.clusters.get(&cluster);
        let Some(server) = server.filter(|server| is_leader(server)) else {
            return;
        };
        if stage == ShardState::Frozen && !self.config.options.freeze_before_handoff {
            // As in the source: the data is read without a log entry, and the cluster goes on serving the shards.
            let items = server.state_machine.pairs_of(&shards).collect();
            return out.send_past_flush(admin, Message::Migrated { command, items });
        }
        let mut pending = self.migration_commands.iter_mut();
        if let Some((_, sender)) = pending.find(|(known, _)| *known == command) {
            *sender = admin;
            return;
        }
        let mut logged = true;
        if !server
            .state_machine
            .shards()
            .has_reached(epoch, stage, &shards)
        {
            let last = match stage {
                ShardState::Importing | ShardState::Serving => MigrationStep::Activate(shards),
                ShardState::Frozen => MigrationStep::Freeze(shards),
                ShardState::Dropped => MigrationStep::Drop(shards),
            };
            // An import that outlasts its leader goes on where that one has stopped.
            let mut missing = items.to_vec();
            missing.retain(|item| !server.state_machine.has_imported(epoch, item));
            let steps = missing.into_iter().map(MigrationStep::Import).chain([last]);
            self.run(cluster, out, |server, effects| {
                logged = server.propose_migration(now, epoch, steps, effects);
            });
        }
        if logged {
            self.migration_commands.push((command, admin));
            self.report_migrations(cluster, out);
        }
    }

    /// Reports the commands whose stage is reached to the admins that sent them.
    ///
    /// A replica that has lost the leadership drops its commands: the entries that it had logged may never be committed.
    pub(super) fn report_migrations(&mut self, cluster: ClusterId, out: &mut Outbox<Ravel>) {
        if self.migration_commands.is_empty() {
            return;
        }
        let server = self.clusters.get(&cluster);
        let Some(server) = server.filter(|server| is_leader(server)) else {
            let commands = &mut self.migration_commands;
            return commands.retain(|(command, _)| command.cluster != cluster);
        };
        let machine = &server.state_machine;
        self.migration_commands.retain(|(command, admin)| {
            let MigrationCommand {
                epoch,
                stage,
                shards,
                ..
            } = command;
            if command.cluster != cluster || !machine.shards().has_reached(*epoch, *stage, shards) {
                return true;
            }
            let command = *command;
            let items = if *stage == ShardState::Frozen {
                data_of(server, shards)
            } else {
                Arc::default()
            };
            out.note(Event::MigratesShards(command));
            // Past the flush: the state machine has applied committed entries only.
            out.send_past_flush(*admin, Message::Migrated { command, items });
            false
        });
    }
}

/// Data that migrates with these shards.
fn data_of(server: &raft::Server, shards: &ShardSet) -> Arc<[SnapshotItem]> {
    let machine = &server.state_machine;
    machine.pairs_of(shards).chain(machine.sessions()).collect()
}
