//! Injected bugs.

mod admin;
pub(super) mod real;
mod replica;
mod shared;

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Cloneable, FavoriteClient, InjectedBug};
use netsplit::kv::{self, Revision};
use netsplit::{Effect, Input, Now, Process};
use raft::membership::ServerSet;
use raft::shard_ownership::{Shard, ShardSet, ShardState};
use raft::snapshot::SnapshotItem;

use self::shared::{In, Out, leader_of};
use super::message::{Message, MigrationCommand};
use super::server::Server;

/// The bugs that a scenario can inject.
pub(super) static ALL: &[InjectedBug<Server>] = netsplit::bugs! {
    forgets_to_flush: "a follower does not flush entries before it acknowledges them",
    handoff_without_one_key: "a cluster omits a key when it hands a shard over",
    handoff_without_dedup: "a cluster hands the keys of a shard over, but not the deduplication records of clients",
    serves_after_handoff: "a cluster hands a shard over without freezing it, and goes on serving it",
    drops_shard_early: "an admin has the source cluster drop a shard before the target cluster serves it",
    never_drops_shard: "a cluster reports that it has dropped a shard, and keeps the data",
    reads_after_handoff: "a leader keeps the data of shards that it has handed over, and answers reads from it",
    answers_early: "a leader acknowledges a write before a majority has it",
    bootstraps_alone: "a replica that creates a cluster with others takes itself for the only initial member",
    starves_clients: "an admin ignores clients while one with a lower id is active" => Cloneable(StarvesClients::default()),
    admin::removes_cluster_before_migration: "an admin removes a cluster that is to be dissolved before its shards have migrated",
    admin::repeats_operator_requests: "an admin does not record which request of an operator it has applied, and applies a repeated one again",
    admin::reuses_cluster_numbers: "an admin gives a new cluster the number of a dissolved one",
    admin::takes_new_cluster_for_dissolved: "an admin with an old directory takes a cluster that it does not know for a dissolved one",
    admin::acknowledges_lost_changes: "an admin tells an operator that its change is done, although that of another admin came first",
    admin::assigns_current_members: "an admin tells a replica that joins a cluster its present members instead of the initial ones",
    admin::ignores_load_limit: "an admin places shards without a limit for the load of a cluster",
    admin::directory_without_flush: "an admin does not flush what it promises and accepts of the directory",
    replica::compaction_without_dissolved_clusters: "a replica that compacts its disk forgets which clusters are dissolved",
    replica::compaction_without_left_clusters: "a replica that compacts its disk forgets its votes in clusters that it has left",
    replica::serves_before_commit: "a cluster reports that it serves shards before a majority has the log entry",
    replica::hands_over_before_freeze: "a cluster hands a shard over before earlier writes in its log are applied",
    replica::confuses_flushes: "a replica takes the flush of one cluster for the next one on the same disk",
    replica::keeps_migrations_when_deposed: "a replica that no longer leads its cluster keeps its migration commands",
    replica::joins_without_members: "a replica joins a cluster without its initial members",
    replica::keeps_dissolved_clusters: "a replica ignores that a cluster is dissolved, and keeps its data",
    admin::divides_points_on_the_ring: "an admin gives each cluster fewer points on the hash ring the more clusters there are, so shards migrate without need",
};

fn forgets_to_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_append = matches!(
        &input,
        Input::Delivered(_, Message::Raft(_, raft::Message::Append { .. }))
    );
    server.step(now, input, out);
    if is_append {
        let is_flush = |effect: &mut Effect<_>| matches!(effect, Effect::Flush(_));
        let dropped = out.effects_mut().extract_if(.., is_flush).count();
        // Their ids go too, or the replica would wait for them as for a slow disk.
        out.last_flush().0 -= dropped as u64;
    }
}

/// Changes the data that a cluster hands over.
fn change_handoff(out: &mut Out, change: impl Fn(&mut Vec<SnapshotItem>)) {
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::Migrated { items, .. },
            ..
        } = effect
        {
            let mut changed = items.to_vec();
            change(&mut changed);
            *items = changed.into();
        }
    }
}

fn handoff_without_one_key(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    change_handoff(out, |items| {
        if matches!(items.first(), Some(SnapshotItem::Pair(..))) {
            items.remove(0);
        }
    });
}

fn handoff_without_dedup(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    change_handoff(out, |items| {
        items.retain(|item| matches!(item, SnapshotItem::Pair(..)));
    });
}

fn serves_after_handoff(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(admin, Message::Migrate { command, .. }) = &input
        && command.stage == ShardState::Frozen
        && let Some(leader) = leader_of(server, command.cluster)
    {
        let machine = &leader.state_machine;
        let items = machine.pairs_of(&command.shards).chain(machine.sessions());
        let (command, items) = (*command, items.collect());
        return out.send(*admin, Message::Migrated { command, items });
    }
    server.step(now, input, out);
}

fn drops_shard_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let handoff = match &input {
        Input::Delivered(leader, Message::Migrated { command, .. }) => {
            (command.stage == ShardState::Frozen).then_some((*leader, *command))
        }
        _ => None,
    };
    server.step(now, input, out);
    if let Some((leader, command)) = handoff {
        let command = MigrationCommand {
            stage: ShardState::Dropped,
            ..command
        };
        let items = Arc::default();
        out.send(
            leader,
            Message::Migrate {
                command,
                items,
                probe: None,
            },
        );
    }
}

fn never_drops_shard(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(admin, Message::Migrate { command, .. }) = &input
        && command.stage == ShardState::Dropped
    {
        let (command, items) = (*command, Arc::default());
        return out.send(*admin, Message::Migrated { command, items });
    }
    server.step(now, input, out);
}

fn reads_after_handoff(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        _,
        Message::Forward {
            cluster,
            client,
            life,
            seq,
            request: kv::Request::Get(key),
        },
    ) = &input
        && let Some(leader) = leader_of(server, *cluster)
        && leader.state_machine.get(*key).is_none()
    {
        let shard = ShardSet::from_iter([Shard::of(*key)]);
        let mut pairs = leader.state_machine.pairs_of(&shard);
        let held = pairs.find_map(|item| match item {
            SnapshotItem::Pair(one, value, revision) if one == *key => Some((value, revision)),
            _ => None,
        });
        if let Some((value, revision)) = held {
            let answer = raft::Message::Response {
                life: *life,
                seq: *seq,
                response: kv::Response::Found(value, revision),
            };
            return out.send(*client, Message::Raft(*cluster, answer));
        }
    }
    never_drops_shard(server, now, input, out);
}

fn answers_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        _,
        Message::Forward {
            cluster,
            client,
            life,
            seq,
            request: kv::Request::Put(key, _),
        },
    ) = &input
        && let Some(leader) = leader_of(server, *cluster)
        && !leader.state_machine.shards().is_unassigned()
        && let Some(epoch) = leader.state_machine.shards().serves(*key)
    {
        let index = leader.durable.log.last().index.next();
        let revision = Revision(u64::from(epoch.0) << 32 | index.0);
        let answer = raft::Message::Response {
            life: *life,
            seq: *seq,
            response: kv::Response::Written(revision),
        };
        out.send_past_flush(*client, Message::Raft(*cluster, answer));
    }
    server.step(now, input, out);
}

fn bootstraps_alone(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Server::Replica(replica) = &*server
        && let Input::Delivered(
            _,
            Message::AssignCluster {
                initial_members, ..
            },
        ) = &mut input
    {
        *initial_members = ServerSet::default().with(replica.me);
    }
    server.step(now, input, out);
}

#[derive(Clone, Default)]
struct StarvesClients(FavoriteClient);

impl Bug<Server> for StarvesClients {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let is_ignored = match &input {
            Input::Delivered(from, Message::ClientRequest { .. }) => self.0.ignores(*from, now),
            _ => false,
        };
        if !is_ignored {
            server.step(now, input, out);
        }
    }
}
