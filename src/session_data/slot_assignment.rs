//! Assignment of slots to data servers by the meta leader, and rebalancing when servers join or leave.

use netsplit::{NodeId, SortedMap};

use super::ids::Epoch;
use super::options::Options;
use super::slot_table::{SlotAssignment, SlotTable};

/// For each data server, the number of slots that it leads, and the number that it holds in any role.
struct SlotLoad(SortedMap<NodeId, (usize, usize)>);

impl SlotLoad {
    fn of(table: &SlotTable, data: &[NodeId]) -> SlotLoad {
        let mut load: SortedMap<NodeId, (usize, usize)> =
            data.iter().map(|node| (*node, (0, 0))).collect();
        for slot in &table.slots {
            for (node, leads) in holders(slot) {
                if let Some((led, held)) = load.get_mut(&node) {
                    *led += usize::from(leads);
                    *held += 1;
                }
            }
        }
        SlotLoad(load)
    }

    fn add(&mut self, node: NodeId, led: usize, held: usize) {
        if let Some(load) = self.0.get_mut(&node) {
            load.0 += led;
            load.1 += held;
        }
    }

    /// Server that leads the fewest slots; the first one of several.
    fn leads_fewest(&self, of: impl Iterator<Item = NodeId>) -> Option<NodeId> {
        of.min_by_key(|node| self.0.get(node).map(|(led, _)| *led))
    }

    /// Server that holds the fewest slots; the first one of several.
    fn holds_fewest(&self, of: impl Iterator<Item = NodeId>) -> Option<NodeId> {
        of.min_by_key(|node| self.0.get(node).map(|(_, held)| *held))
    }
}

fn holders(slot: &SlotAssignment) -> impl Iterator<Item = (NodeId, bool)> {
    let leader = slot.leader.into_iter().map(|node| (node, true));
    leader.chain(slot.followers.iter().map(|node| (*node, false)))
}

/// Assigns a leader and followers to every slot, and rebalances leaders if `is_quiet`. Returns whether the table changed.
/// Without any data server, the table stays as it is.
pub fn assign_slots(
    table: &mut SlotTable,
    data: &[NodeId],
    options: &Options,
    is_quiet: bool,
    epochs: &mut impl FnMut() -> Epoch,
) -> bool {
    if data.is_empty() {
        return false;
    }
    let before = table.slots.clone();
    table
        .slots
        .resize(options.slots as usize, SlotAssignment::default());
    let mut load = SlotLoad::of(table, data);
    let followers = (options.replicas as usize)
        .min(data.len())
        .saturating_sub(1);
    let mut has_led = false;
    for slot in &mut table.slots {
        slot.followers.retain(|node| data.contains(node));
        slot.leader = slot.leader.filter(|node| data.contains(node));
        if slot.leader.is_none() {
            has_led = true;
            assign_leader(slot, data, &mut load, epochs);
        }
        while slot.followers.len() < followers {
            let free = data.iter().copied();
            let free = free.filter(|node| holders(slot).all(|(holder, _)| holder != *node));
            let Some(node) = load.holds_fewest(free) else {
                break;
            };
            slot.followers.push(node);
            load.add(node, 0, 1);
        }
        while slot.followers.len() > followers {
            slot.followers.pop();
        }
    }
    if !has_led && is_quiet && before == table.slots {
        rebalance(table, data, options, epochs);
    }
    before != table.slots
}

/// Assigns a leader to a slot: one of its followers if there is any, else the server that leads the fewest slots.
fn assign_leader(
    slot: &mut SlotAssignment,
    data: &[NodeId],
    load: &mut SlotLoad,
    epochs: &mut impl FnMut() -> Epoch,
) {
    let follower = load.leads_fewest(slot.followers.iter().copied());
    let leader = follower.or_else(|| load.leads_fewest(data.iter().copied()));
    slot.leader = leader;
    slot.leader_epoch = epochs();
    if let Some(leader) = leader {
        slot.followers.retain(|node| *node != leader);
        load.add(leader, 1, usize::from(follower.is_none()));
    }
}

/// Whether each of these data servers leads about as many slots as the others. Convergence checks read it.
pub(super) fn is_balanced(table: &SlotTable, data: &[NodeId]) -> bool {
    let load = SlotLoad::of(table, data);
    let led = || load.0.values().map(|(led, _)| *led);
    let (least, most) = (led().min().unwrap_or(0), led().max().unwrap_or(0));
    let average = table.slots.len() / data.len().max(1);
    let tenth = (average / 10).max(1);
    most <= least + 1 || (most <= average + tenth && least + tenth >= average)
}

/// Moves slots from the server that leads the most to the one that leads the fewest, `meta.moves` at most, while one of the
/// two deviates from the average by more than a tenth.
fn rebalance(
    table: &mut SlotTable,
    data: &[NodeId],
    options: &Options,
    epochs: &mut impl FnMut() -> Epoch,
) {
    let average = table.slots.len() / data.len();
    let tenth = (average / 10).max(1);
    let (low, high) = (average.saturating_sub(tenth), average + tenth);
    for _ in 0..options.meta.moves {
        let load = SlotLoad::of(table, data);
        let most = load.0.iter().max_by_key(|(_, (led, _))| *led);
        let fewest = load.leads_fewest(data.iter().copied());
        let (Some((most, (led, _))), Some(fewest)) = (most, fewest) else {
            return;
        };
        let least = load.0.get(&fewest).map_or(0, |(led, _)| *led);
        if (*led <= high && least >= low) || *led <= least + 1 {
            return;
        }
        let led_by = |slot: &&mut SlotAssignment| slot.leader == Some(*most);
        let mut slots: Vec<&mut SlotAssignment> = table.slots.iter_mut().filter(led_by).collect();
        // Prefer a slot that the new leader already follows: it has less to fetch.
        let copied = slots
            .iter()
            .position(|slot| slot.followers.contains(&fewest));
        let Some(slot) = slots.get_mut(copied.unwrap_or_default()) else {
            return;
        };
        match slot.followers.iter_mut().find(|node| **node == fewest) {
            Some(place) => *place = *most,
            None => {
                if let Some(last) = slot.followers.last_mut() {
                    *last = *most;
                }
            }
        }
        slot.leader = Some(fewest);
        slot.leader_epoch = epochs();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::DATA;

    fn data(numbers: impl IntoIterator<Item = u32>) -> Vec<NodeId> {
        numbers
            .into_iter()
            .map(|number| NodeId::new(DATA, number))
            .collect()
    }

    fn assigned(table: &mut SlotTable, data: &[NodeId]) -> bool {
        let mut given = table
            .slots
            .iter()
            .map(|slot| slot.leader_epoch.count)
            .max()
            .unwrap_or(0);
        let mut epochs = || {
            given += 1;
            Epoch {
                term: 1,
                count: given,
            }
        };
        assign_slots(table, data, &Options::default(), true, &mut epochs)
    }

    fn led(table: &SlotTable, node: NodeId) -> usize {
        table.led_by(node).count()
    }

    #[test]
    fn slots_are_assigned_evenly_and_stay_assigned() {
        let mut table = SlotTable::default();
        let all = data(1..=4);
        assert!(assigned(&mut table, &all));
        assert!(all.iter().all(|node| led(&table, *node) == 64));
        assert!(table.slots.iter().all(|slot| slot.followers.len() == 1));
        let copies = |node| {
            let slots = table.slots.iter();
            slots.filter(|slot| slot.followers.contains(node)).count()
        };
        assert!(all.iter().all(|node| copies(node) == 64));
        assert!(
            table
                .slots
                .iter()
                .all(|slot| !slot.followers.contains(&slot.leader.unwrap()))
        );
        assert!(!assigned(&mut table, &all));
    }

    #[test]
    fn follower_replaces_evicted_leader_with_higher_epoch() {
        let mut table = SlotTable::default();
        assigned(&mut table, &data(1..=4));
        let before = table.clone();
        assert!(assigned(&mut table, &data(2..=4)));
        for (slot, was) in table.slots.iter().zip(&before.slots) {
            if was.leader == Some(NodeId::new(DATA, 1)) {
                assert_eq!(slot.leader, was.followers.first().copied());
                assert!(slot.leader_epoch > was.leader_epoch);
            } else {
                assert_eq!(
                    (slot.leader, slot.leader_epoch),
                    (was.leader, was.leader_epoch)
                );
            }
        }
    }

    #[test]
    fn joining_server_receives_a_few_slots_at_a_time() {
        let mut table = SlotTable::default();
        assigned(&mut table, &data(1..=3));
        let newcomer = NodeId::new(DATA, 4);
        assert!(assigned(&mut table, &data(1..=4)));
        assert_eq!(led(&table, newcomer), 6);
        while assigned(&mut table, &data(1..=4)) {}
        assert!(led(&table, newcomer) >= 57, "{}", led(&table, newcomer));
    }

    #[test]
    fn empty_server_list_changes_no_assignment() {
        let mut table = SlotTable::default();
        assigned(&mut table, &data(1..=1));
        assert!(table.slots.iter().all(|slot| slot.followers.is_empty()));
        let before = table.clone();
        assert!(!assigned(&mut table, &[]));
        assert_eq!(table, before);
    }
}
