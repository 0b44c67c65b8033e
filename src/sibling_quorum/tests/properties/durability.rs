//! Durability: a node sends only what it could recover.

use netsplit::Process;

use super::*;

/// Input that `m1` can receive in its present state, from any node but a second primary of its own epoch.
fn input(
    node: &mut TestNode<Server>,
    kind: u8,
    some: u64,
    place: sample::Index,
    steps: &[u64],
) -> Input<SiblingQuorum> {
    let flush = *node.out.clone().last_flush();
    let replica = node.replica();
    let promised = replica.durable.promised.0;
    let newer = promised + some + u64::from(replica.primary_epoch().is_some());
    let log = &replica.durable.log;
    let known = (log.last().seq.0 - replica.accepted.0) as usize;
    let prev = Seq(replica.accepted.0 + up_to(known, place) as u64);
    let prev = log.position(prev).expect("the position is in the log");
    let from = |payload| Input::Delivered(m(2 + some as u32 % 2), message(payload));
    let new_copy = copy(newer, 1);
    match kind {
        0 => {
            let mut new = rising(prev.epoch.0.max(1), steps);
            new.iter_mut().for_each(|epoch| *epoch = newer.min(*epoch));
            from(replicate(newer, prev, &new, prev.seq.0))
        }
        1 => {
            let own = replica.durable.copy.unwrap_or_default();
            Input::Delivered(l(1), message(fence(newer.saturating_sub(1), own)))
        }
        2 => {
            let mut group_config = group_config(newer, 3);
            group_config
                .copies
                .extend(replica.durable.copy.map(|copy| (m(1), copy)));
            Input::Delivered(l(1), message(Payload::Promote(Box::new(group_config))))
        }
        3 => from(Payload::StaleEpoch(Epoch(newer))),
        4 => Input::Delivered(c(1), message(request(some, put(7, some)))),
        5 => from(confirmed(promised, prev.seq.0, 0)),
        6 => from(Payload::StateTransfer {
            copy: new_copy,
            part: 0,
            resources: Resources::from([(Key(7), Resource::holding(value(some)))]),
            upto: prev.seq,
            last: true,
        }),
        7 => from(Payload::Replay {
            copy: new_copy,
            prev: prev.seq,
            entries: Entries::default(),
        }),
        8 => from(Payload::Activate {
            copy: new_copy,
            at: prev,
            incarnation: Incarnation(0),
        }),
        _ => Input::Flushed(flush),
    }
}

proptest! {
    #[test]
    fn node_recovers_its_state_and_sends_only_after_a_flush(
        inputs in prop::collection::vec((0..10_u8, 0..3_u64, any::<sample::Index>(), steps()), 0..40),
    ) {
        let config = config(4, 1, Options::default());
        let mut disk: Vec<_> = Server::format(&config, m(1)).into_iter().map(Ok).collect();
        let mut node = node(m(1), 4, &[]);
        for (kind, some, place, steps) in inputs {
            let before = node.replica().durable.promised;
            let input = input(&mut node, kind, some, place, &steps);
            let output = node.step(input);
            let mut cached = false;
            for effect in output.effects() {
                match effect {
                    Effect::Write(record) => {
                        cached = true;
                        disk.push(Ok(record.clone()));
                    }
                    Effect::Flush(_) => cached = false,
                    Effect::Send { pass: false, .. } => prop_assert!(!cached, "{output}"),
                    _ => {}
                }
            }
            prop_assert!(!cached, "{output}");
            let found = recover(&disk).unwrap();
            prop_assert_eq!(&found[&GROUP].durable, &node.replica().durable);
            prop_assert!(node.replica().durable.promised >= before);
        }
    }
}
