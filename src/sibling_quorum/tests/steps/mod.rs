//! Effects of single inputs, by role.

use super::*;

mod backup;
mod client;
mod controller;
mod failover;
mod failsafe;
mod fence;
mod join;
mod membership;
mod primary;
mod reads;
mod step_down;

/// Default duration of a lease.
const LEASE: Span = Span::secs(5);

fn with_backups(backups: u32) -> Options {
    Options {
        backups,
        ..Options::default()
    }
}

/// `l1`, the only controller of a system with this number of managing nodes. `m1` is the primary.
fn controller_with(managing: u32, options: Options) -> TestNode<Server> {
    let (controller, _) = TestNode::boot_among(config(managing, 1, options), l(1), &[]);
    controller
}

fn controller() -> TestNode<Server> {
    controller_with(4, Options::default())
}

/// `m3`, a non-member.
fn non_member() -> TestNode<Server> {
    node_with(m(3), 3, with_backups(1), &[])
}

/// `m2` with entries of these epochs, which has promised epoch 3.
fn promised_backup(epochs: &[u64]) -> TestNode<Server> {
    let disk = [logged(1, epochs), promised(3, 0, Some(CopyId::default()))];
    node(m(2), 4, &disk)
}

/// `m1`, primary with one backup, which has accepted a put of `c1` at position 2.
fn with_accepted_update() -> TestNode<Server> {
    let mut primary = serving(1);
    primary.receive(c(1), request(1, put(7, 70)));
    primary.flushed(2);
    primary.receive(m(2), confirmed(1, 2, 1));
    primary
}

/// Promotion of `m1`.
fn promote(epoch: u64, backups: u32) -> Payload {
    Payload::Promote(Box::new(group_config(epoch, backups)))
}

fn records_written(output: &StepOutput) -> Vec<Record> {
    let records = output.effects().iter().filter_map(|effect| match effect {
        Effect::Write(record) => Some(record.clone()),
        _ => None,
    });
    records.collect()
}
