//! Guarantees of the mode to its clients.

use netsplit::{Guarantee, NodeId, ServerFault, Span};
use netsplit_common::availability;

use super::StickySession;
use super::ids::{BACKUP, BALANCER, CACHE, DATABASE, SERVER};
use super::options::{Client, Options};
use super::request;

/// The guarantees with these options.
pub(super) fn of(options: &Options) -> Vec<Guarantee<StickySession>> {
    let recovery = options.recovery();
    let view = request::log_call;
    let by_expiry = options.cache.ttl + options.cache.lease;
    let mut guarantees = vec![
        Guarantee::ExactlyOnce(view),
        Guarantee::BoundedLoss {
            view,
            window: options.loss_window(),
            recovery,
        },
        Guarantee::Fresh {
            view,
            cached: options.cache_staleness().min(by_expiry),
            told: options.notification_lag(),
            recovery,
        },
        Guarantee::Presence {
            view: request::presence_call,
            lag: options.notification_lag(),
            gone: options.presence_lag(),
            recovery,
        },
        Guarantee::UniqueIds(request::generated_id),
    ];
    let client = &options.client;
    let within = availability::bound(client.give_up, Client::default().give_up, recovery)
        .max(shortest_bound(client));
    // A new master grants the first worker ids after twice their lease, and a client waits for a part of that time.
    let has_ids = options.failover() + options.ids.worker_id_lease * 2 + client.resend_max;
    let settled = recovery.max(has_ids - within.min(client.give_up));
    guarantees.push(Guarantee::available(request::any_call, within, settled));
    // A client whose address changes connects again and again, and a replica that is updated periodically holds writes up.
    if options.database.synchronous_commit && !client.changes_address {
        guarantees.push(Guarantee::prompt(request::any_call, 12, 6, recovery));
    }
    guarantees
}

/// Whether one operation can time out without a fault, by a few lost packets.
pub(super) fn gives_up_early(client: &Client) -> bool {
    client.give_up < shortest_bound(client)
}

fn shortest_bound(client: &Client) -> Span {
    client.resend_max * 2
}

/// Whether the bounds of a guarantee hold during a fault.
pub(super) fn holds_despite(guarantee: &Guarantee<StickySession>, fault: ServerFault) -> bool {
    let is_about_loss = matches!(guarantee, Guarantee::BoundedLoss { .. });
    let has_disk = |node: NodeId| [DATABASE, BACKUP].contains(&node.letter());
    // Only the databases and the backup stores replicate, and the list of clients is never cached.
    let is_needless = |node: NodeId| match guarantee {
        Guarantee::BoundedLoss { .. } => !has_disk(node),
        Guarantee::Presence { .. } => node.letter() == CACHE,
        _ => false,
    };
    match fault {
        ServerFault::Down(node) if is_about_loss => is_needless(node),
        // A read waits for its cache before it asks the master.
        ServerFault::Down(node) => {
            node.letter() != CACHE || !matches!(guarantee, Guarantee::Prompt { .. })
        }
        ServerFault::Clock(_) => true,
        ServerFault::Disk(node) => !has_disk(node),
        ServerFault::Other(node) => is_needless(node),
        ServerFault::Link(one, other) => {
            is_needless(one)
                || is_needless(other)
                || never_talk(one, other)
                || never_talk(other, one)
        }
        _ => false,
    }
}

/// Whether no message passes between two nodes.
fn never_talk(one: NodeId, other: NodeId) -> bool {
    matches!(
        (one.letter(), other.letter()),
        (BALANCER, DATABASE | BACKUP | CACHE) | (BACKUP, SERVER | CACHE)
    )
}
