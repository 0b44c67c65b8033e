//! Invariants of a replica's memory: what it takes part in, and what it works on.

use netsplit::NodeId;
use netsplit::invariant::InvariantViolation;
use raft::log::{Command, Entry};
use raft::shard_ownership::MigrationStep;

use crate::message::MigrationCommand;
use crate::replica::{Replica, is_leader};

/// Checks a replica after a step.
pub(super) fn check(node: NodeId, replica: &Replica, found: &mut Vec<InvariantViolation>) {
    let mut clusters = replica.clusters.iter();
    let knows_nobody = |server: &raft::Server| server.members().all().is_empty();
    if let Some((cluster, _)) = clusters.find(|(_, server)| knows_nobody(server)) {
        let evidence = format!("{node} takes part in {cluster}, and knows no member of it");
        found.push(InvariantViolation::new("replicas_know_members", evidence));
    }
    let mut commands = replica.migration_commands.iter();
    if let Some((command, _)) = commands.find(|(command, _)| !is_logged(replica, command)) {
        let evidence = format!(
            "{node} waits for the end of {command}, but does not lead the cluster with an entry for it"
        );
        found.push(InvariantViolation::new(
            "pending_migrations_are_logged",
            evidence,
        ));
    }
}

/// Returns true if the replica leads the cluster, and its log has an entry that is going to complete the command.
fn is_logged(replica: &Replica, command: &MigrationCommand) -> bool {
    let Some(server) = replica.clusters.get(&command.cluster) else {
        return false;
    };
    let is_last_step = |entry: &Entry| match entry.command {
        Command::Migration(epoch, step) => {
            epoch == command.epoch && !matches!(step, MigrationStep::Import(_))
        }
        _ => false,
    };
    let log = &server.durable.log;
    let uncommitted = log.last().index.0.saturating_sub(server.commit.0);
    let entries = log.slice(server.commit.next(), uncommitted as usize);
    is_leader(server) && entries.iter().any(is_last_step)
}
