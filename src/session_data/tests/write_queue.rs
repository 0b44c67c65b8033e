//! Queues of changes and of failed batches.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::{Incarnation, NodeId};
use proptest::prelude::*;

use crate::ids::{CallId, RegisterId, SlotId, Stamp};
use crate::message::BatchItem;
use crate::write_queue::{FailedBatch, RetryQueue, WriteQueue};

/// Change of a service.
fn item(service: u32) -> BatchItem {
    let id = RegisterId {
        service: Key(service),
        client: NodeId::client(1),
        incarnation: Incarnation(0),
    };
    let stamp = Stamp {
        version: 1,
        connection: 1,
        time: 0,
    };
    BatchItem::ClientOff([(id, stamp)].into())
}

#[test]
fn full_write_queue_rejects_changes_and_loses_newest_first() {
    let mut writes = WriteQueue::new(3);
    let slots = [1, 0, 1, 1].map(SlotId);
    assert_eq!(
        slots.map(|slot| writes.push(slot, item(0))),
        [true, true, true, false]
    );
    writes.lose(1);
    assert_eq!(writes.waiting(), 2);
    assert_eq!(writes.take(SlotId(1), 9).len(), 1);
    assert_eq!(writes.take(SlotId(1), 9).len(), 0);
    assert_eq!(writes.slots().collect::<Vec<_>>(), [SlotId(0)]);
    writes.lose(9);
    assert!(writes.waiting() == 0 && writes.slots().next().is_none());
}

#[test]
fn full_retry_queue_drops_oldest_batch() {
    let mut retries = RetryQueue::new(1);
    let batch = |slot| FailedBatch {
        slot: SlotId(slot),
        items: Arc::default(),
        tries: 1,
    };
    assert_eq!(retries.push(CallId(1), batch(1)), None);
    assert_eq!(retries.push(CallId(2), batch(2)), Some(batch(1)));
    assert_eq!(retries.take(CallId(2)), Some(batch(2)));
}

#[test]
fn retry_queue_drops_emptied_batches_and_loses_newest_first() {
    let mut retries = RetryQueue::new(3);
    for (call, services) in [(1, [1, 2]), (2, [2, 2]), (3, [3, 4])] {
        let batch = FailedBatch {
            slot: SlotId(0),
            items: services.map(item).into(),
            tries: 1,
        };
        retries.push(CallId(call), batch);
    }
    retries.retain(|it| *it != item(2));
    assert_eq!(retries.waiting(), 2);
    retries.lose(1);
    assert_eq!(retries.items().collect::<Vec<_>>(), [&item(1)]);
}

proptest! {
    #[test]
    fn write_queue_equals_a_list_in_order_of_arrival(
        steps in prop::collection::vec((0..6_u8, 0..3_u32, 0..4_u32), 0..60),
    ) {
        let mut queue = WriteQueue::new(6);
        let mut list: Vec<(SlotId, BatchItem)> = Vec::new();
        for (action, slot, number) in steps {
            let (slot, count, change) = (SlotId(slot), number as usize, item(number));
            match action {
                0 => {
                    queue.lose(count);
                    list.truncate(list.len().saturating_sub(count));
                }
                1 => {
                    queue.retain(|it| *it != change);
                    list.retain(|(_, it)| *it != change);
                }
                2 => {
                    let oldest = list.extract_if(.., |(of, _)| *of == slot).take(count);
                    let oldest: Arc<[BatchItem]> = oldest.map(|(_, it)| it).collect();
                    prop_assert_eq!(queue.take(slot, count), oldest);
                }
                _ => {
                    prop_assert_eq!(queue.push(slot, change.clone()), list.len() < 6);
                    list.push((slot, change));
                    list.truncate(6);
                }
            }
            let mut by_slot = list.clone();
            by_slot.sort_by_key(|(slot, _)| *slot);
            prop_assert_eq!(queue.waiting(), list.len());
            prop_assert!(queue.items().eq(by_slot.iter().map(|(_, it)| it)));
            by_slot.dedup_by_key(|(slot, _)| *slot);
            prop_assert!(queue.slots().eq(by_slot.iter().map(|(slot, _)| *slot)));
        }
    }
}
