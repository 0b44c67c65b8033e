use netsplit::NodeId;
use netsplit_format::words;

use super::*;
use crate::faults::target::Target;
use crate::random::{Key, Purpose};

fn bind(fault: &Fault, ordinal: u32) -> Option<Vec<Vec<usize>>> {
    let role = |name, rank| Some(target::HeldRole { name, rank });
    let servers = [
        (NodeId::server(1), role("leader", 3)),
        (NodeId::server(2), role("leader", 5)),
        (NodeId::server(3), role("follower", 5)),
        (NodeId::server(4), role("follower", 5)),
        (NodeId::server(5), None),
    ];
    let candidates = Candidates {
        servers: &servers,
        clients: &[NodeId::client(1)],
        up: &[true, true, true, true, false],
        completed: &[],
        zones: &[Some(0), Some(1), Some(1), None, Some(0), Some(1)],
        that_node: None,
        that_peer: None,
    };
    fault.bind(
        &candidates,
        &mut Key::new(2, Purpose::Fault(ordinal)).stream(),
    )
}

#[test]
fn role_target_binds_claimant_of_highest_rank() {
    let fault = Fault::Partition(vec![
        vec![Target::Role("leader".into())],
        vec![Target::Others],
    ]);
    assert_eq!(bind(&fault, 0), Some(vec![vec![1], vec![0, 2, 3, 4]]));
}

#[test]
fn others_target_is_bound_last_in_any_position() {
    let fault = Fault::OneWayPartition {
        from: vec![Target::Others],
        to: vec![Target::Any, Target::Node(NodeId::client(1))],
    };
    let bound = bind(&fault, 0).unwrap();
    assert_eq!(bound[0].len(), 4);
    assert_eq!(bound[1].len(), 2);
    assert_eq!(bound[1][0], 5);
    assert!(!bound[0].contains(&bound[1][1]));
}

#[test]
fn class_leaves_its_servers_to_a_role_except_in_a_partition() {
    let (from, to) = (
        vec![Target::Class('n', "node".into())],
        vec![Target::Role("leader".into())],
    );
    assert_eq!(
        bind(&Fault::Partition(vec![from.clone(), to.clone()]), 0),
        None
    );
    assert_eq!(
        bind(&Fault::OneWayPartition { from, to }, 0).unwrap()[1],
        [1]
    );
}

#[test]
fn minority_of_five_is_two_and_majority_is_three() {
    for ordinal in 0..20 {
        let fault = Fault::Partition(vec![vec![Target::Minority], vec![Target::Others]]);
        let sizes: Vec<usize> = bind(&fault, ordinal)
            .unwrap()
            .iter()
            .map(Vec::len)
            .collect();
        assert_eq!(sizes, [2, 3]);
        let fault = Fault::Pause(vec![Target::Majority]);
        assert_eq!(bind(&fault, ordinal).unwrap()[0].len(), 3);
    }
}

#[test]
fn any_target_binds_each_running_server_in_some_draw() {
    let picked: std::collections::BTreeSet<usize> = (0..100)
        .map(|ordinal| bind(&Fault::Pause(vec![Target::Any]), ordinal).unwrap()[0][0])
        .collect();
    assert_eq!(picked.into_iter().collect::<Vec<_>>(), [0, 1, 2, 3]);
}

#[test]
fn zone_target_binds_all_its_nodes_and_any_zone_each_zone() {
    let zone = Fault::Pause(vec![Target::Zone(1, "b".into())]);
    assert_eq!(bind(&zone, 0), Some(vec![vec![1, 2, 5]]));
    let any = |ordinal| bind(&Fault::Pause(vec![Target::AnyZone(2)]), ordinal).unwrap();
    let seen: std::collections::BTreeSet<_> = (0..50).map(any).collect();
    assert_eq!(
        seen.into_iter().collect::<Vec<_>>(),
        [[vec![0, 4]], [vec![1, 2, 5]]]
    );
}

#[test]
fn link_rule_takes_bound_groups_in_order() {
    let links = |from: Option<&str>, to: Option<&str>| {
        let group = |name: &str| vec![Target::Node(NodeId::server(name.parse().unwrap()))];
        let (from, to) = (from.map(group), to.map(group));
        let fault = Fault::Links {
            from,
            to,
            kind: Some((3, "x")),
            port: None,
            effect: LinkFault::Clog,
        };
        let rule = fault.link_rule(&bind(&fault, 0).unwrap()).unwrap();
        assert_eq!((rule.kind, rule.effect), (Some(3), LinkFault::Clog));
        (rule.from, rule.to)
    };
    assert_eq!(links(Some("2"), Some("3")), (Some(vec![1]), Some(vec![2])));
    assert_eq!(links(Some("2"), None), (Some(vec![1]), None));
    assert_eq!(links(None, Some("3")), (None, Some(vec![2])));
    assert_eq!(links(None, None), (None, None));
}

#[test]
fn one_way_partition_needs_two_nodes() {
    let to = |number| Fault::OneWayPartition {
        from: vec![Target::Role("leader".into())],
        to: vec![Target::Node(NodeId::server(number))],
    };
    assert_eq!(bind(&to(2), 0), None);
    assert_eq!(bind(&to(3), 0), Some(vec![vec![1], vec![2]]));
}

#[test]
fn all_leaves_servers_to_a_random_choice_but_not_to_others() {
    let senders = |from| {
        let (from, to) = (vec![from], vec![Target::All]);
        bind(&Fault::OneWayPartition { from, to }, 0).map(|groups| groups[0].len())
    };
    assert_eq!(senders(Target::Any), Some(1));
    assert_eq!(senders(Target::Majority), Some(3));
    assert_eq!(senders(Target::Others), None);
}

#[test]
fn random_zones_of_a_fault_differ() {
    let fault = Fault::Partition(vec![vec![Target::AnyZone(2)]; 2]);
    assert!((0..16).all(|ordinal| bind(&fault, ordinal).is_some()));
}

#[test]
fn schema_lists_the_words_that_validation_accepts() {
    assert_eq!(crash_at::POINTS.map(|it| it.0), words::CRASH_POINTS);
    assert_eq!(streams::DIRECTIONS.map(|it| it.0), words::DIRECTIONS);
    assert_eq!(dns::ANSWERS.map(|it| it.0), words::DNS_ANSWERS);
    assert_eq!(names::WORDS.map(|it| it.0), words::TARGETS);
    assert_eq!(PartitionShape::ALL.map(|it| it.0), words::PARTITION_SHAPES);
}
