//! Tests of links: order, packet faults, rules, capacity and cuts.

use netsplit::SpanRange;
use proptest::prelude::*;

use super::*;

fn arrivals(network: &mut Network, count: usize) -> Vec<Delivery> {
    (0..count)
        .map(|n| network.send(Time::from_nanos(n as u64), 0, 1, 0, 0))
        .collect()
}

fn network(packet_faults: PacketFaults) -> Network {
    let latency = SpanRange::new(Span::nanos(100), Span::nanos(200));
    let setup = NetworkSetup {
        latency: Latency::Uniform(latency),
        client_latency: Latency::Uniform(latency),
        packet_faults,
        ..NetworkSetup::default()
    };
    Network::new(9, &setup, &[None; 2], 2, 1)
}

fn instant(delivery: Delivery) -> u64 {
    match delivery {
        Delivery::Arrives(at, _) => at.as_nanos(),
        other => panic!("{other:?}"),
    }
}

fn arrival_times(network: &mut Network, count: usize) -> Vec<u64> {
    arrivals(network, count).into_iter().map(instant).collect()
}

fn on_all_links(effect: LinkFault) -> LinkRule {
    LinkRule {
        port: None,
        from: None,
        to: None,
        kind: None,
        effect,
    }
}

#[test]
fn link_keeps_order_and_latency_range() {
    let mut network = network(PacketFaults::default());
    let times = arrival_times(&mut network, 500);
    assert!(times.is_sorted());
    assert!(
        times
            .iter()
            .zip(0..)
            .all(|(at, sent)| (100..=700).contains(&(at - sent)))
    );
}

#[test]
fn late_duplicates_arrive_up_to_a_thousand_latencies_later() {
    let mut network = network(PacketFaults {
        late_duplicate: Chance(1_000_000),
        ..PacketFaults::default()
    });
    let delays: Vec<u64> = arrivals(&mut network, 500)
        .into_iter()
        .map(|delivery| match delivery {
            Delivery::Arrives(first, Some(second)) => second.since(first).as_nanos(),
            other => panic!("{other:?}"),
        })
        .collect();
    let longest = 200 * LATE_FACTOR;
    assert!(delays.iter().all(|delay| (100..=longest).contains(delay)));
    // As many are near as far.
    for range in [100..3_000, 3_000..longest] {
        let count = delays.iter().filter(|delay| range.contains(delay)).count();
        assert!((150..350).contains(&count), "{count} in {range:?}");
    }
}

#[test]
fn reordered_messages_are_overtaken() {
    let mut network = network(PacketFaults {
        reorder: Chance(300_000),
        ..PacketFaults::default()
    });
    let times = arrival_times(&mut network, 500);
    assert!(!times.is_sorted());
    let longest = 200 * (REORDER_FACTOR + 1) + 500;
    assert!(
        times
            .iter()
            .zip(0..)
            .all(|(at, sent)| (100..=longest).contains(&(at - sent)))
    );
}

#[test]
fn enabling_loss_changes_no_latency() {
    let lossless: Vec<Delivery> = arrivals(
        &mut network(PacketFaults {
            reorder: Chance(1_000_000),
            ..PacketFaults::default()
        }),
        200,
    );
    let lossy = PacketFaults {
        loss: Chance(500_000),
        reorder: Chance(1_000_000),
        ..PacketFaults::default()
    };
    let lossy: Vec<Delivery> = arrivals(&mut network(lossy), 200);
    let kept = lossless
        .iter()
        .zip(&lossy)
        .filter(|(_, delivery)| **delivery != Delivery::Lost);
    assert!(kept.clone().count() > 50);
    assert!(kept.into_iter().all(|(one, other)| one == other));
}

fn three_servers(setup: &NetworkSetup, kinds: usize) -> Network {
    Network::new(1, setup, &[None; 3], 3, kinds)
}

fn arrives(network: &mut Network, from: usize, to: usize, kind: usize) -> bool {
    let delivery = network.send(Time::ZERO, from, to, kind, 0);
    assert!(
        matches!(delivery, Delivery::Arrives(..) | Delivery::Lost),
        "{delivery:?}"
    );
    delivery != Delivery::Lost
}

#[test]
fn link_rule_applies_to_its_scope_until_it_ends() {
    let rule = |from: Option<usize>, to: Option<usize>, kind| LinkRule {
        port: None,
        from: from.map(|slot| vec![slot]),
        to: to.map(|slot| vec![slot]),
        kind,
        effect: LinkFault::Drop,
    };
    // Whether the rule applies to (0 -> 1, 1 -> 0, 0 -> 2) x (kind 0, kind 1).
    let cases = [
        (rule(None, None, None), [true; 6]),
        (
            rule(None, None, Some(1)),
            [false, true, false, true, false, true],
        ),
        (
            rule(Some(0), None, None),
            [true, true, false, false, true, true],
        ),
        (
            rule(None, Some(1), None),
            [true, true, false, false, false, false],
        ),
        (
            rule(Some(0), Some(2), Some(0)),
            [false, false, false, false, true, false],
        ),
    ];
    for (rule, expected) in cases {
        let mut network = three_servers(&NetworkSetup::default(), 2);
        let lost = |network: &mut Network| {
            [
                (0, 1, 0),
                (0, 1, 1),
                (1, 0, 0),
                (1, 0, 1),
                (0, 2, 0),
                (0, 2, 1),
            ]
            .map(|(from, to, kind)| !arrives(network, from, to, kind))
        };
        network.begin((7, 0), rule.clone());
        assert_eq!(lost(&mut network), expected, "{rule:?}");
        network.end((7, 0), Time::ZERO);
        assert_eq!(lost(&mut network), [false; 6]);
    }
}

#[test]
fn faults_do_not_apply_between_healed_nodes() {
    let mut network = three_servers(&NetworkSetup::default(), 1);
    network.begin((0, 0), on_all_links(LinkFault::Drop));
    network.cut(&[0], &[1]);
    network.cut(&[0], &[2]);
    network.heal_between(vec![true, true, false], Time::ZERO);
    assert!(arrives(&mut network, 0, 1, 0));
    assert!(!arrives(&mut network, 1, 2, 0));
    assert!(network.is_cut(0, 2));
}

#[test]
fn greatest_slowdown_factor_of_a_link_applies() {
    let mut network = network(PacketFaults::default());
    let slow = |factor| on_all_links(LinkFault::Slow(factor));
    network.begin((0, 0), slow(10));
    network.begin((0, 1), slow(3));
    let times = arrival_times(&mut network, 200);
    assert!(
        times
            .iter()
            .zip(0..)
            .all(|(at, sent)| *at >= 1000 + sent && *at <= 2000 + 199)
    );
}

#[test]
fn delayed_message_is_overtaken_after_slowdown_ends() {
    let mut network = network(PacketFaults::default());
    let rule = on_all_links(LinkFault::Slow(1000));
    network.begin((0, 0), rule);
    let late = instant(network.send(Time::ZERO, 0, 1, 0, 0));
    network.end((0, 0), Time::from_nanos(10));
    let next = instant(network.send(Time::from_nanos(10), 0, 1, 0, 0));
    assert!(
        late >= 100_000 && (110..=210).contains(&next),
        "{late} {next}"
    );
}

#[test]
fn slow_link_keeps_order_when_slowdown_of_another_link_or_one_kind_ends() {
    let slow = |from, kind| LinkRule {
        port: None,
        from: Some(vec![from]),
        to: None,
        kind,
        effect: LinkFault::Slow(1000),
    };
    for other in [slow(1, None), slow(0, Some(1))] {
        let mut network = network(PacketFaults::default());
        network.begin((0, 0), slow(0, None));
        let arrivals = (0..50).map(Time::from_nanos).map(|now| {
            network.begin((1, 0), other.clone());
            network.end((1, 0), now);
            instant(network.send(now, 0, 1, 0, 0))
        });
        assert!(arrivals.is_sorted());
    }
}

#[test]
fn latency_between_zones_applies_in_both_directions() {
    let exactly = |nanos| Latency::Uniform(SpanRange::exactly(Span::nanos(nanos)));
    let setup = NetworkSetup {
        latency: exactly(1),
        client_latency: exactly(2),
        between: vec![(0, 1, exactly(50)), (1, 1, exactly(5))],
        ..NetworkSetup::default()
    };
    // Servers in zones 0, 1, 1 and without a zone; a client in zone 0 and one without a zone.
    let zones = [Some(0), Some(1), Some(1), None, Some(0), None];
    let mut network = Network::new(1, &setup, &zones, 4, 1);
    let mut takes = |from, to| instant(network.send(Time::ZERO, from, to, 0, 0));
    assert_eq!([takes(0, 1), takes(1, 0), takes(2, 0)], [50; 3]);
    assert_eq!([takes(1, 2), takes(2, 1)], [5; 2]);
    assert_eq!([takes(0, 3), takes(3, 1)], [1; 2]);
    assert_eq!([takes(4, 1), takes(1, 4)], [50; 2]);
    assert_eq!([takes(4, 0), takes(0, 5)], [2; 2]);
}

/// 8 bits in 1 ns: one byte a nanosecond. Latency 0.
fn with_capacity(queue: u64) -> Network {
    let setup = NetworkSetup {
        latency: Latency::Uniform(SpanRange::exactly(Span::ZERO)),
        capacity: Some(LinkCapacity {
            bandwidth: 8_000_000_000,
            queue,
        }),
        ..NetworkSetup::default()
    };
    three_servers(&setup, 1)
}

#[test]
fn link_transmits_messages_one_after_another() {
    let mut network = with_capacity(u64::MAX);
    let mut send = |at, to| instant(network.send(Time::from_nanos(at), 0, to, 0, 22));
    assert_eq!([send(0, 1), send(0, 1), send(150, 1)], [100, 200, 300]);
    assert_eq!(send(0, 2), 100, "another link has a wire of its own");
    assert_eq!(send(1000, 1), 1100, "a wire that is idle is free at once");
}

#[test]
fn link_queue_accepts_exact_fit_and_drops_one_byte_more() {
    // One message is in transmission when the next two arrive. Each has 100 bytes, and the first counts with what is left
    // of it.
    let mut exact = with_capacity(200);
    let mut tight = with_capacity(199);
    let send = |network: &mut Network| network.send(Time::ZERO, 0, 1, 0, 22);
    assert!(matches!(send(&mut exact), Delivery::Arrives(..)));
    assert!(matches!(send(&mut exact), Delivery::Arrives(..)));
    assert_eq!(send(&mut exact), Delivery::QueueFull);
    assert!(matches!(send(&mut tight), Delivery::Arrives(..)));
    assert_eq!(send(&mut tight), Delivery::QueueFull);
    let later = tight.send(Time::from_nanos(1), 0, 1, 0, 22);
    assert!(
        matches!(later, Delivery::Arrives(..)),
        "one byte has left: {later:?}"
    );
}

#[test]
fn cut_is_one_way_and_two_cuts_need_two_heals() {
    let mut network = network(PacketFaults::default());
    network.cut(&[0], &[1]);
    network.cut(&[0], &[1]);
    assert_eq!(network.send(Time::ZERO, 0, 1, 0, 0), Delivery::Cut);
    assert!(matches!(
        network.send(Time::ZERO, 1, 0, 0, 0),
        Delivery::Arrives(..)
    ));
    network.heal(&[0], &[1]);
    assert!(network.is_cut(0, 1));
    network.heal(&[0], &[1]);
    assert!(!network.is_cut(0, 1));
}

#[test]
fn only_used_links_of_100k_clients_are_created() {
    let servers = 5;
    let zones = vec![None; 100_000 + servers];
    let mut network = Network::new(1, &NetworkSetup::default(), &zones, servers, 1);
    let clients: Vec<usize> = (servers..zones.len()).collect();
    let (some, others) = clients.split_at(50_000);
    network.cut(some, others);
    let deliveries = [(5, 60_000), (60_000, 5), (5, 6), (5, 0)]
        .map(|(from, to)| network.send(Time::ZERO, from, to, 0, 0));
    assert_eq!(deliveries[0], Delivery::Cut);
    assert!(!deliveries[1..].contains(&Delivery::Cut), "{deliveries:?}");
    assert_eq!(
        network.links.all.len(),
        servers * servers + deliveries.len()
    );
}

proptest! {
    /// Reference: all nodes are servers, so that all links exist from the start.
    #[test]
    fn link_created_on_first_use_behaves_like_existing_link(
        steps in prop::collection::vec((0..4, 0..6_usize, 0..6_usize, 0..64_u8, 0..64_u8), 0..100),
    ) {
        let setup = NetworkSetup {
            capacity: Some(LinkCapacity { bandwidth: 8_000_000_000, queue: 1_000 }),
            packet_faults: PacketFaults { reorder: Chance(300_000), ..PacketFaults::default() },
            ..NetworkSetup::default()
        };
        let mut networks = [6, 2].map(|servers| Network::new(9, &setup, &[None; 6], servers, 2));
        let mut cuts = Vec::new();
        for (now, (what, from, to, some, others)) in (0..).zip(steps) {
            let [some, others] = [some, others]
                .map(|bits| (0..6).filter(|slot| bits >> slot & 1 > 0).collect::<Vec<usize>>());
            match what {
                0 => {
                    networks.iter_mut().for_each(|network| network.cut(&some, &others));
                    cuts.push((some, others));
                }
                1 => {
                    if let Some((some, others)) = cuts.pop() {
                        networks.iter_mut().for_each(|network| network.heal(&some, &others));
                    }
                }
                _ => {}
            }
            let [dumb, clever] = networks.each_mut().map(|network| {
                let now = Time::from_nanos(now);
                let delivery = network.send(now, from, to, 1, 10);
                (delivery, network.segment(now, from, to, (None, 0), 10), network.is_cut(to, from))
            });
            prop_assert_eq!(dumb, clever);
        }
    }
}
