//! Maps and sets do what the standard library's do.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::ops::Bound;

use proptest::prelude::*;

use super::{SharedSort, SortedMap, SortedSet, sort_few};

/// Hasher that keeps each call with its bytes, so that two values have the same record only if every hasher gives them the
/// same hash.
#[derive(Default)]
struct Recorder(Vec<Vec<u8>>);

impl Hasher for Recorder {
    fn write(&mut self, bytes: &[u8]) {
        self.0.push(bytes.to_vec());
    }

    fn finish(&self) -> u64 {
        0
    }
}

fn fed(value: &impl Hash) -> Vec<Vec<u8>> {
    let mut recorder = Recorder::default();
    value.hash(&mut recorder);
    recorder.0
}

/// A change of a map or set. Runs of neighbouring keys fill and empty whole chunks.
#[derive(Clone, Debug)]
enum Change {
    Insert(u16, u8),
    Add(u16, u8),
    Remove(u16),
    InsertRun(u16, u16),
    RemoveRun(u16, u16),
    PopFirst,
    PopLast,
    Retain(u16),
}

/// Keys are drawn from 2000, so that maps have up to some twenty chunks.
fn change() -> impl Strategy<Value = Change> {
    let (key, run) = (0..2_000_u16, 0..400_u16);
    prop_oneof![
        8 => (key.clone(), any::<u8>()).prop_map(|(key, value)| Change::Insert(key, value)),
        4 => (key.clone(), any::<u8>()).prop_map(|(key, value)| Change::Add(key, value)),
        8 => key.clone().prop_map(Change::Remove),
        4 => (key.clone(), run.clone()).prop_map(|(from, len)| Change::InsertRun(from, len)),
        3 => (key, run).prop_map(|(from, len)| Change::RemoveRun(from, len)),
        2 => Just(Change::PopFirst),
        2 => Just(Change::PopLast),
        1 => (2..50_u16).prop_map(Change::Retain),
    ]
}

/// Makes a change in both maps, and compares what they return.
fn change_both(
    change: &Change,
    map: &mut SortedMap<u16, u8>,
    tree: &mut BTreeMap<u16, u8>,
) -> Result<(), TestCaseError> {
    match *change {
        Change::Insert(key, value) => {
            prop_assert_eq!(map.insert(key, value), tree.insert(key, value));
        }
        Change::Add(key, by) => {
            let (sum, expected) = (map.entry(key).or_default(), tree.entry(key).or_default());
            *sum = sum.wrapping_add(by);
            *expected = expected.wrapping_add(by);
            prop_assert_eq!(sum, expected);
        }
        Change::Remove(key) => prop_assert_eq!(map.remove(&key), tree.remove(&key)),
        Change::InsertRun(from, len) => {
            map.extend((from..from + len).map(|key| (key, 1)));
            tree.extend((from..from + len).map(|key| (key, 1)));
        }
        Change::RemoveRun(from, len) => {
            for key in (from..from + len).rev() {
                prop_assert_eq!(map.remove(&key), tree.remove(&key));
            }
        }
        Change::PopFirst => prop_assert_eq!(map.pop_first(), tree.pop_first()),
        Change::PopLast => prop_assert_eq!(map.pop_last(), tree.pop_last()),
        Change::Retain(part) => {
            let (mut asked, mut expected) = (Vec::new(), Vec::new());
            map.retain(|key, value| {
                asked.push((*key, *value));
                *value = value.wrapping_add(1);
                !key.is_multiple_of(part)
            });
            tree.retain(|key, value| {
                expected.push((*key, *value));
                *value = value.wrapping_add(1);
                !key.is_multiple_of(part)
            });
            prop_assert_eq!(asked, expected);
        }
    }
    Ok(())
}

/// Compares all that can be read of two maps.
fn compare(
    map: &mut SortedMap<u16, u8>,
    tree: &mut BTreeMap<u16, u8>,
) -> Result<(), TestCaseError> {
    prop_assert!(map.iter().eq(&*tree));
    prop_assert!(map.iter().rev().eq(tree.iter().rev()));
    prop_assert!(map.keys().eq(tree.keys()));
    prop_assert!(map.values().eq(tree.values()));
    prop_assert!(map.iter_mut().eq(tree.iter_mut()));
    prop_assert!(map.values_mut().eq(tree.values_mut()));
    prop_assert!(map.clone().into_iter().eq(tree.clone()));
    prop_assert!(map.clone().into_values().eq(tree.clone().into_values()));
    prop_assert_eq!((map.len(), map.is_empty()), (tree.len(), tree.is_empty()));
    prop_assert_eq!(map.first_key_value(), tree.first_key_value());
    prop_assert_eq!(format!("{map:?}"), format!("{tree:?}"));
    prop_assert_eq!(fed(map), fed(tree));
    // The same entries in other chunks.
    let copy: SortedMap<u16, u8> = tree
        .iter()
        .rev()
        .map(|(key, value)| (*key, *value))
        .collect();
    prop_assert_eq!(&copy, &*map);
    Ok(())
}

proptest! {
    #[test]
    fn sorted_map_does_what_btree_map_does(
        changes in prop::collection::vec(change(), 0..60),
        key in 0..2_000_u16,
        other in 0..2_000_u16,
    ) {
        let (mut map, mut tree) = (SortedMap::new(), BTreeMap::new());
        for change in changes {
            change_both(&change, &mut map, &mut tree)?;
            prop_assert_eq!(map.get(&key), tree.get(&key));
            prop_assert_eq!(map.get_mut(&key), tree.get_mut(&key));
            prop_assert_eq!(map.contains_key(&key), tree.contains_key(&key));
        }
        compare(&mut map, &mut tree)?;
        let (low, high) = (key.min(other), key.max(other) + 1);
        for start in [Bound::Included(low), Bound::Excluded(low), Bound::Unbounded] {
            for end in [Bound::Included(high), Bound::Excluded(high), Bound::Unbounded] {
                let (range, expected) = (map.range((start, end)), tree.range((start, end)));
                prop_assert!(range.clone().eq(expected.clone()));
                prop_assert!(range.rev().eq(expected.rev()));
            }
        }
    }

    #[test]
    fn sorted_maps_compare_as_btree_maps_do(
        one in prop::collection::btree_map(0..4_u8, 0..3_u8, 0..4),
        other in prop::collection::btree_map(0..4_u8, 0..3_u8, 0..4),
    ) {
        let sorted = |tree: &BTreeMap<u8, u8>| -> SortedMap<u8, u8> { tree.clone().into_iter().collect() };
        prop_assert_eq!(sorted(&one) == sorted(&other), one == other);
        prop_assert_eq!(sorted(&one).cmp(&sorted(&other)), one.cmp(&other));
        prop_assert_eq!(sorted(&one).partial_cmp(&sorted(&other)), one.partial_cmp(&other));
    }

    #[test]
    fn shared_sorts_give_the_order_of_the_stable_ones(items in prop::collection::vec((0..9_u64, any::<u8>()), 0..80)) {
        let sorted = |sort: fn(&mut [(u64, u8)])| {
            let mut items = items.clone();
            sort(&mut items);
            items
        };
        let by_key = sorted(|items| items.sort_by_key(|item| item.0));
        prop_assert_eq!(&sorted(|items| items.sort_by_number(|item| item.0)), &by_key);
        prop_assert_eq!(&sorted(|items| items.shared_sort_by_key(|item| item.0)), &by_key);
        prop_assert_eq!(sorted(SharedSort::shared_sort), sorted(<[_]>::sort));
    }

    #[test]
    fn few_values_are_sorted(mut values in prop::collection::vec(0..9_u8, 0..16)) {
        let mut sorted = values.clone();
        sorted.sort_unstable();
        sort_few(&mut values);
        prop_assert_eq!(values, sorted);
    }

    #[test]
    fn sorted_set_does_what_btree_set_does(
        elements in prop::collection::vec(0..2_000_u16, 0..1_000),
        others in prop::collection::vec(0..2_000_u16, 0..1_000),
    ) {
        let (mut set, mut tree) = (SortedSet::new(), BTreeSet::new());
        for element in &elements {
            prop_assert_eq!(set.insert(*element), tree.insert(*element));
        }
        for other in &others {
            prop_assert_eq!(set.contains(other), tree.contains(other));
        }
        let (more, expected): (SortedSet<u16>, BTreeSet<u16>) =
            (others.iter().copied().collect(), others.iter().copied().collect());
        prop_assert!(set.difference(&more).eq(tree.difference(&expected)));
        for other in others.iter().take(500) {
            prop_assert_eq!(set.remove(other), tree.remove(other));
        }
        prop_assert_eq!(set.pop_last(), tree.pop_last());
        set.retain(|element| element % 3 > 0);
        tree.retain(|element| element % 3 > 0);
        prop_assert!(set.iter().eq(&tree));
        prop_assert!(set.clone().into_iter().eq(tree.clone()));
        prop_assert_eq!((set.len(), set.is_empty()), (tree.len(), tree.is_empty()));
        prop_assert_eq!(format!("{set:?}"), format!("{tree:?}"));
        prop_assert_eq!(fed(&set), fed(&tree));
    }
}
