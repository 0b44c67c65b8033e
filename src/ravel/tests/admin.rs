//! Changes of the directory, with two admins.

use netsplit::Span;
use netsplit::test_node::StepOutput;
use netsplit_common::register::{self, Version};

use super::super::request::{OperatorError, OperatorRequest, Response};
use super::*;

/// Two of three admins; the third is down.
type Admins = [TestNode<Server>; 2];

/// Delivers the messages from one admin to the other, and all that follow from them. Returns the messages to other nodes.
fn exchange(admins: &mut Admins, from: usize, output: &StepOutput<Ravel>) -> Vec<Message> {
    let to = 1 - from;
    let ids = [a(1), a(2)];
    let mut others = Vec::new();
    for (receiver, message) in output.messages() {
        if receiver == ids[to] {
            let replies = admins[to].deliver(ids[from], message.clone());
            others.extend(exchange(admins, to, &replies));
        } else {
            others.push(message.clone());
        }
    }
    others
}

/// Returns true if the admin starts to read or change the directory.
fn starts_change(output: &StepOutput<Ravel>) -> bool {
    let is_prepare = |message: &Message| {
        matches!(
            message,
            Message::Directory(register::Message::Prepare { .. })
        )
    };
    output.messages().any(|(_, message)| is_prepare(message))
}

fn admins() -> Admins {
    let config = || Config {
        servers: config(3, 6).servers,
        options: Options {
            clusters: 1,
            ..Options::default()
        },
    };
    let [one, two] = [a(1), a(2)].map(|id| TestNode::<Server>::boot_among(config(), id, &[]));
    let mut admins = [one.0, two.0];
    exchange(&mut admins, 0, &one.1);
    exchange(&mut admins, 1, &two.1);
    // Both have read the directory at once, and one was preempted.
    let retry = admins[0].fire(Timer::Register);
    exchange(&mut admins, 0, &retry);
    admins
}

/// Request to create a cluster.
fn create() -> Message {
    Message::OperatorRequest {
        life: Incarnation(0),
        seq: 1,
        request: OperatorRequest::Create,
    }
}

#[test]
fn admin_reads_directory_when_another_has_newer_one() {
    let [mut admin, _] = admins();
    let updated = |version| Message::DirectoryUpdated(Version(version));
    assert!(!starts_change(&admin.deliver(a(2), updated(0))));
    assert!(starts_change(&admin.deliver(a(2), updated(1))));
}

#[test]
fn admin_reads_directory_before_it_acts_if_it_has_accepted_newer_one() {
    let mut admins = admins();
    let output = admins[1].deliver(NodeId::client(1), create());
    exchange(&mut admins, 1, &output);
    assert!(starts_change(&admins[0].fire(Timer::Reconcile)));
}

/// Admins whose first migrations are done.
fn settled_admins() -> Admins {
    let mut admins = admins();
    admins[0].deliver(n(1), leader_announce(1));
    let Server::Admin(admin) = &admins[0].process else {
        panic!("a1 is an admin");
    };
    for migration in admin.directory.migrations.clone() {
        let command = MigrationCommand {
            cluster: migration.to,
            epoch: migration.epoch,
            stage: ShardState::Serving,
            shards: migration.shards,
        };
        let items = Arc::default();
        let output = admins[0].deliver(n(1), Message::Migrated { command, items });
        exchange(&mut admins, 0, &output);
    }
    admins
}

#[test]
fn change_that_creates_a_cluster_also_plans_its_migrations() {
    let mut admins = settled_admins();
    let state = |admins: &Admins| match &admins[0].process {
        Server::Admin(admin) => (admin.version, admin.directory.migrations.is_empty()),
        Server::Replica(_) => panic!("a1 is an admin"),
    };
    let (before, _) = state(&admins);
    let output = admins[0].deliver(NodeId::client(1), create());
    exchange(&mut admins, 0, &output);
    assert_eq!(state(&admins), (before.next(), false));
}

#[test]
fn admin_without_work_does_not_read_directory() {
    let mut admins = settled_admins();
    assert!(!starts_change(&admins[0].fire(Timer::Reconcile)));
    let other_members = Message::LeaderAnnounce {
        cluster: ONE,
        term: Term(2),
        members: Members::of([n(1), n(2)]),
    };
    admins[0].deliver(n(1), other_members);
    assert!(starts_change(&admins[0].fire(Timer::Reconcile)));
}

/// Two admins, of which the second has accepted a change of the first, and its announcement of the version before.
fn standby_that_is_behind() -> (Admins, Message) {
    let mut admins = admins();
    let output = admins[0].deliver(NodeId::client(1), create());
    exchange(&mut admins, 0, &output);
    assert!(!starts_change(&admins[1].fire(Timer::Reconcile)));
    (admins, Message::DirectoryUpdated(Version(0)))
}

#[test]
fn standby_admin_learns_directory_without_a_read() {
    let ([mut acting, mut standby], announcement) = standby_that_is_behind();
    let chosen = acting.deliver(a(2), announcement.clone()).answer();
    assert_eq!(acting.deliver(a(2), announcement).messages().count(), 0);
    assert!(!starts_change(&standby.deliver(a(1), chosen)));
    assert!(matches!(&standby.process, Server::Admin(admin) if admin.version == Version(1)));
    assert!(!starts_change(&standby.fire(Timer::Reconcile)));
}

#[test]
fn standby_admin_reads_directory_if_no_admin_answers() {
    let ([_, mut standby], _) = standby_that_is_behind();
    assert!(starts_change(&standby.fire(Timer::Reconcile)));
}

#[test]
fn repeated_operator_request_is_applied_once() {
    let mut admins = admins();
    let output = admins[1].deliver(NodeId::client(1), create());
    exchange(&mut admins, 1, &output);
    let answer = admins[1].deliver(NodeId::client(1), create()).answer();
    // No replicas are left for a third cluster.
    let done = Message::OperatorResponse {
        life: Incarnation(0),
        seq: 1,
        response: Response::Done,
    };
    assert_eq!(answer, done);
}

/// Delivers a request to the second admin while it reads the directory, and lets the read end after this time. Returns whether
/// the directory was changed.
fn applies_request_after(wait: Span) -> bool {
    let mut admins = admins();
    let read = admins[1].deliver(a(1), Message::DirectoryUpdated(Version(1)));
    assert!(!starts_change(
        &admins[1].deliver(NodeId::client(1), create())
    ));
    admins[1].advance(wait);
    exchange(&mut admins, 1, &read);
    matches!(&admins[1].process, Server::Admin(admin) if admin.version > Version(0))
}

#[test]
fn busy_admin_applies_request_within_the_operation_timeout() {
    let timeout = Options::default().operation_timeout;
    assert!(applies_request_after(timeout));
    assert!(!applies_request_after(timeout + Span::nanos(1)));
}

#[test]
fn waiting_requests_are_applied_in_one_change_and_a_refusal_is_final() {
    let mut admins = admins();
    let (life, seq) = (Incarnation(0), 1);
    let request = OperatorRequest::Dissolve(0);
    let dissolve = Message::OperatorRequest { life, seq, request };
    let read = admins[1].deliver(a(1), Message::DirectoryUpdated(Version(1)));
    admins[1].deliver(NodeId::client(1), dissolve.clone());
    admins[1].deliver(NodeId::client(2), create());
    exchange(&mut admins, 1, &read);
    let Server::Admin(admin) = &admins[1].process else {
        panic!("a2 is an admin");
    };
    assert_eq!(
        (admin.version, admin.directory.clusters.len()),
        (Version(1), 2)
    );
    // A new request could dissolve one of the two clusters.
    let response = Response::Refused(OperatorError::LastCluster);
    assert_eq!(
        admins[1].deliver(NodeId::client(1), dissolve).answer(),
        Message::OperatorResponse {
            life,
            seq,
            response
        }
    );
}

#[test]
fn admin_assigns_asking_replica_that_directory_does_not_list() {
    let [mut admin, _] = admins();
    let assignment = Message::AssignCluster {
        cluster: ONE,
        initial_members: [n(1), n(2), n(3)].into_iter().collect(),
    };
    let output = admin.deliver(n(6), Message::FindCluster(ONE));
    assert_eq!(output.answer(), assignment);
}

#[test]
fn admin_confirms_request_without_effect_only_with_a_majority() {
    let [mut admin, _] = admins();
    let operator = NodeId::client(1);
    let request = Message::OperatorRequest {
        life: Incarnation(0),
        seq: 1,
        request: OperatorRequest::Leave(n(6)),
    };
    let output = admin.deliver(operator, request);
    assert!(starts_change(&output));
    assert!(output.messages().all(|(to, _)| to != operator));
}

#[test]
fn admin_repeats_a_freeze_as_a_probe() {
    let mut admins = settled_admins();
    let output = admins[0].deliver(NodeId::client(1), create());
    exchange(&mut admins, 0, &output);
    let second_leader = Message::LeaderAnnounce {
        cluster: ClusterId(2),
        term: Term(1),
        members: Members::of([n(4), n(5), n(6)]),
    };
    admins[0].deliver(n(4), second_leader);
    let is_probe = |message: &Message| match message {
        Message::Migrate { probe, .. } => Some(probe.is_some()),
        _ => None,
    };
    let mut commands = Vec::new();
    for _ in 0..2 {
        let output = admins[0].fire(Timer::Reconcile);
        commands.extend(exchange(&mut admins, 0, &output).iter().find_map(is_probe));
    }
    assert_eq!(commands, [false, true]);
}
