//! Defects of admins: what they write into the directory, and what they tell others of it.

use std::sync::Arc;

use netsplit::{Effect, Input, Now, Process};
use netsplit_common::register::Change;
use netsplit_common::register::proposer::Phase;

use super::shared::{In, Out};
use crate::admin::Admin;
use crate::directory::Directory;
use crate::message::Message;
use crate::options::Options;
use crate::placement::ClusterId;
use crate::request::Response;
use crate::server::Server;

/// Lets the server take a step, and then changes the directory that it proposes, before any other admin sees it. `change`
/// gets the present directory and the proposed one.
fn change_proposal(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
    change: impl Fn(&Directory, &mut Directory),
) {
    server.step(now, input, out);
    if let Server::Admin(admin) = server {
        let Admin {
            register,
            directory,
            ..
        } = &mut **admin;
        if let Some(proposal) = &mut register.proposer.proposal
            && matches!(proposal.phase, Phase::Preparing { .. })
            && let Change::Swap { to, .. } = &mut proposal.pending.change
        {
            change(directory, to);
        }
    }
}

/// Removes a cluster that is to be dissolved at once, with the shards that it still serves.
pub(super) fn removes_cluster_before_migration(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    change_proposal(server, now, input, out, |_, next| {
        next.clusters.retain(|_, spec| !spec.dissolving);
    });
}

/// Does not record which request of an operator it has applied, so a repeated one is applied again.
pub(super) fn repeats_operator_requests(server: &mut Server, now: Now, input: In, out: &mut Out) {
    change_proposal(server, now, input, out, |present, next| {
        next.operator_requests
            .clone_from(&present.operator_requests);
    });
}

/// Gives a new cluster the number behind the highest one that exists, which a dissolved cluster may have had.
pub(super) fn reuses_cluster_numbers(server: &mut Server, now: Now, input: In, out: &mut Out) {
    change_proposal(server, now, input, out, |present, next| {
        let highest = present.clusters.keys().map(|cluster| cluster.0).max();
        let number = highest.unwrap_or(0) + 1;
        if next.created > present.created
            && number < next.created
            && let Some(spec) = next.clusters.remove(&ClusterId(next.created))
        {
            next.clusters.insert(ClusterId(number), spec);
            next.created = number;
        }
    });
}

/// Takes a cluster that its directory does not have yet for a dissolved one.
pub(super) fn takes_new_cluster_for_dissolved(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    if let Server::Admin(admin) = server
        && let Input::Delivered(
            from,
            Message::FindCluster(cluster) | Message::LeaderAnnounce { cluster, .. },
        ) = &input
        && !admin.directory.clusters.contains_key(cluster)
    {
        return out.send(*from, Message::ClusterDissolved(*cluster));
    }
    server.step(now, input, out);
}

/// Tells an operator that its change is done, although another admin has changed the directory first.
pub(super) fn acknowledges_lost_changes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let waiting = |server: &Server| match server {
        Server::Admin(admin) => Some((admin.proposed_requests.first()?.0.id, admin.last_change)),
        Server::Replica(_) => None,
    };
    let before = waiting(server);
    server.step(now, input, out);
    let Some(((operator, life, seq), _)) = before.filter(|_| waiting(server) != before) else {
        return;
    };
    let is_response = |effect: &Effect<_>| {
        matches!(
            effect,
            Effect::Send {
                message: Message::OperatorResponse { .. },
                ..
            }
        )
    };
    if !out.effects().iter().any(is_response) {
        let response = Response::Done;
        let message = Message::OperatorResponse {
            life,
            seq,
            response,
        };
        out.send(operator, message);
    }
}

/// Tells a replica that joins the present members of the cluster, and not those with which it was created.
pub(super) fn assigns_current_members(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let Server::Admin(admin) = server else {
        return;
    };
    for effect in out.effects_mut() {
        if let Effect::Send {
            message:
                Message::AssignCluster {
                    cluster,
                    initial_members,
                },
            ..
        } = effect
            && let Some(spec) = admin.directory.clusters.get(cluster)
        {
            *initial_members = spec.members;
        }
    }
}

/// Lets an admin take a step with other options.
fn with_options(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
    change: impl Fn(&Directory, &mut Options),
) {
    let config = match server {
        Server::Admin(admin) => Some(Arc::clone(&admin.config)),
        Server::Replica(_) => None,
    };
    if let Server::Admin(admin) = server {
        let Admin {
            config, directory, ..
        } = &mut **admin;
        change(directory, &mut Arc::make_mut(config).options);
    }
    server.step(now, input, out);
    if let (Server::Admin(admin), Some(config)) = (server, config) {
        admin.config = config;
    }
}

/// Places shards on the ring without a limit for the load of a cluster.
pub(super) fn ignores_load_limit(server: &mut Server, now: Now, input: In, out: &mut Out) {
    with_options(server, now, input, out, |_, options| {
        options.max_load_percent = 100_000;
    });
}

/// Divides a fixed number of points on the ring among the clusters. With each new cluster, points of all others disappear.
pub(super) fn divides_points_on_the_ring(server: &mut Server, now: Now, input: In, out: &mut Out) {
    with_options(server, now, input, out, |directory, options| {
        let clusters = directory.clusters.values();
        let open = clusters.filter(|spec| !spec.dissolving).count() as u32;
        options.virtual_nodes = 120 / open.clamp(1, 120);
    });
}

/// Does not flush what it has promised and accepted of the directory.
pub(super) fn directory_without_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if matches!(server, Server::Admin(_)) {
        let effects = out.effects_mut();
        effects.retain(|effect| !matches!(effect, Effect::Flush(_)));
    }
}
