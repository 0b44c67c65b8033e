//! The checkers against a search through all executions, which knows no graph.

use proptest::prelude::*;

use super::{Action, Data, History, Transaction, check, options};
use crate::Outcome;

const KEYS: u64 = 3;

/// A history from a store that is mostly right: its snapshots are often old, or of another age for each key, and
/// now and then a read is damaged.
fn history(dice: &[u8]) -> History {
    let mut dice = dice.iter().cycle();
    let mut roll = |sides: u64| u64::from(*dice.next().unwrap()) % sides;
    let mut states = vec![vec![Vec::new(); KEYS as usize]];
    let (mut history, mut value, mut idle_from) = (History::new(), 0, [0; 3]);
    let (keys, staleness, is_faulty) = (1 + roll(KEYS), 1 + roll(4), roll(3) == 0);
    let is_sharded = roll(2) == 0;
    for index in 0..2 + roll(5) {
        let outcome = [Outcome::Failed, Outcome::Unknown]
            .get(roll(12) as usize)
            .cloned()
            .unwrap_or(Outcome::Ok(()));
        let mut latest = states[states.len() - 1].clone();
        let mut view = states[(states.len() - 1).saturating_sub(roll(staleness) as usize)].clone();
        if is_sharded {
            for (key, list) in view.iter_mut().enumerate() {
                list.clone_from(
                    &states[states.len() - 1 - roll(states.len() as u64) as usize][key],
                );
            }
        }
        let mut actions = Vec::new();
        for _ in 0..=roll(4) {
            let key = roll(keys);
            if roll(2) == 0 {
                value += 1;
                [&mut latest, &mut view]
                    .into_iter()
                    .for_each(|it| it[key as usize].push(value));
                actions.push(Action::Write(key, value));
                continue;
            }
            let mut list = view[key as usize].clone();
            match roll(16) {
                0 if is_faulty => _ = list.pop(),
                1 if is_faulty => list.reverse(),
                2 if is_faulty => list.push(value + roll(3)),
                3 if is_faulty && !list.is_empty() => _ = list.remove(0),
                4 | 5 if is_faulty => list.clone_from(&latest[key as usize]),
                _ => {}
            }
            actions.push(Action::Read(key, list));
        }
        if outcome == Outcome::Ok(()) || roll(2) == 0 && (outcome == Outcome::Unknown || is_faulty)
        {
            states.push(latest);
        }
        let process = roll(3) as usize;
        let invoked = idle_from[process].max(index + roll(6));
        idle_from[process] = invoked + 2 + roll(8);
        let transaction = Transaction::new(index as usize, outcome).by(process as u32);
        history.push((
            transaction.between(invoked, idle_from[process] - 1),
            actions,
        ));
    }
    let turn = roll(history.len() as u64);
    history.rotate_left(turn as usize);
    history
}

#[derive(Clone, Copy, PartialEq)]
enum Level {
    ReadCommitted,
    MonotonicAtomicView,
    /// Each transaction sees some of those before it, in full. These must include: what they saw; all that commit before them; all
    /// earlier writers of its own keys.
    Atomic {
        is_transitive: bool,
        is_prefix: bool,
        has_no_conflict: bool,
    },
    Snapshot,
    Serializable,
}

type Entry = (Transaction, Vec<Action>);
type Precedes = fn(&Transaction, &Transaction) -> bool;

fn in_real_time(a: &Transaction, b: &Transaction) -> bool {
    a.is_ok() && a.span.unwrap().1 < b.span.unwrap().0
}

fn in_session(a: &Transaction, b: &Transaction) -> bool {
    a.process == b.process && in_real_time(a, b)
}

fn models() -> impl Iterator<Item = (String, Level, Precedes)> {
    let orders: [(&str, Precedes); 3] = [
        ("", |_, _| false),
        ("strong-session-", in_session),
        ("strong-", in_real_time),
    ];
    let levels = [
        ("read-committed", Level::ReadCommitted),
        ("snapshot-isolation", Level::Snapshot),
        ("serializable", Level::Serializable),
    ];
    let atomic = |is_transitive, is_prefix, has_no_conflict| Level::Atomic {
        is_transitive,
        is_prefix,
        has_no_conflict,
    };
    let weak = [
        ("monotonic-atomic-view", Level::MonotonicAtomicView),
        ("read-atomic", atomic(false, false, false)),
        ("update-atomic", atomic(false, false, true)),
        ("causal-cerone", atomic(true, false, false)),
        ("prefix", atomic(true, true, false)),
        ("parallel-snapshot-isolation", atomic(true, false, true)),
    ];
    let ordered = orders.into_iter().flat_map(move |(prefix, precedes)| {
        levels.map(|(name, level)| (format!("{prefix}{name}"), level, precedes))
    });
    ordered.chain(weak.map(|(name, level)| (name.to_owned(), level, orders[0].1)))
}

fn written(actions: &[Action], key: u64) -> impl Iterator<Item = u64> {
    actions.iter().filter_map(move |action| match action {
        Action::Write(to, value) if *to == key => Some(*value),
        _ => None,
    })
}

fn conflict(a: &Entry, b: &Entry) -> bool {
    (0..KEYS).any(|key| written(&a.1, key).count() * written(&b.1, key).count() > 0)
}

struct Executions<'a> {
    data: Data,
    history: &'a History,
    level: Level,
    precedes: Precedes,
}

impl<'a> Executions<'a> {
    /// Whether the commits so far can be continued until every transaction that says so has committed. `seen` has, as bits, the
    /// commits that each has seen.
    fn exist(&self, done: &mut Vec<&'a Entry>, seen: &mut Vec<u32>) -> bool {
        let open: Vec<_> = self
            .history
            .iter()
            .filter(|it| !it.0.is_failed() && done.iter().all(|other| other.0 != it.0))
            .collect();
        open.iter().all(|it| !it.0.is_ok())
            || open.iter().any(|next| {
                if open.iter().any(|it| (self.precedes)(&it.0, &next.0))
                    || !self.may_commit(done, next)
                {
                    return false;
                }
                let Some(view) = self.least_view(done, seen, next) else {
                    return false;
                };
                done.push(next);
                seen.push(view);
                let exists = self.exist(done, seen);
                done.pop();
                seen.pop();
                exists
            })
    }

    fn shows(&self, state: &[u64], list: &[u64]) -> bool {
        match self.data {
            Data::Lists => state == list,
            Data::Registers => state.last() == list.last(),
        }
    }

    /// The fewest commits that a transaction can have seen, if the level lets it choose them.
    fn least_view(&self, done: &[&Entry], seen: &[u32], entry: &Entry) -> Option<u32> {
        let (transaction, actions) = entry;
        let Level::Atomic {
            is_transitive,
            is_prefix,
            has_no_conflict,
        } = self.level
        else {
            return Some(0);
        };
        (0..1_u32 << done.len()).find(|view| {
            let has = |place: usize| view >> place & 1 == 1;
            let members = || (0..done.len()).filter(|it| has(*it));
            let is_right = |(place, action): (usize, &Action)| match action {
                Action::Read(key, list) if transaction.is_ok() => {
                    let others = members().flat_map(|it| written(&done[it].1, *key));
                    let state = others.chain(written(&actions[..place], *key));
                    self.shows(&Vec::from_iter(state), list)
                }
                _ => true,
            };
            (!is_transitive || members().all(|it| seen[it] & !view == 0))
                && (!is_prefix || (view + 1).is_power_of_two())
                && (0..done.len())
                    .all(|it| has(it) || !(has_no_conflict && conflict(done[it], entry)))
                && actions.iter().enumerate().all(is_right)
        })
    }

    /// The number of commits up to the last that wrote this key and that one of these steps shows.
    fn seen_writers(&self, done: &[&Entry], earlier: &[Action], key: u64) -> usize {
        let is_shown = |other: &Entry| {
            earlier.iter().any(|action| match action {
                Action::Read(key, list) => written(&other.1, *key).any(|value| match self.data {
                    Data::Lists => list.contains(&value),
                    Data::Registers => list.last() == Some(&value),
                }),
                Action::Write(..) => false,
            })
        };
        let counts = |it: &&Entry| written(&it.1, key).count() > 0 && is_shown(it);
        done.iter().rposition(counts).map_or(0, |it| it + 1)
    }

    fn may_commit(&self, done: &[&Entry], entry: &Entry) -> bool {
        let (transaction, actions) = entry;
        let shows = |seen: usize, own: usize, key: u64, list: &[u64]| {
            let others = done[..seen].iter().flat_map(|it| written(&it.1, key));
            let state: Vec<_> = others.chain(written(&actions[..own], key)).collect();
            self.shows(&state, list)
        };
        let all_reads = |is_right: &dyn Fn(usize, u64, &[u64]) -> bool| {
            actions
                .iter()
                .enumerate()
                .all(|(place, action)| match action {
                    Action::Read(key, list) if transaction.is_ok() => is_right(place, *key, list),
                    _ => true,
                })
        };
        let may_miss = |other: &&Entry| {
            self.level == Level::Snapshot
                && !conflict(other, entry)
                && !(self.precedes)(&other.0, transaction)
        };
        if !matches!(self.level, Level::Snapshot | Level::Serializable) {
            return all_reads(&|place, key, list| {
                let least = match self.level {
                    Level::MonotonicAtomicView => self.seen_writers(done, &actions[..place], key),
                    _ => 0,
                };
                (least..=done.len()).any(|seen| shows(seen, 0, key, list))
                    || (0..=place).any(|own| shows(done.len(), own, key, list))
            });
        }
        (0..=done.len()).any(|seen| {
            done[seen..].iter().all(may_miss)
                && all_reads(&|place, key, list| shows(seen, place, key, list))
        })
    }
}

fn is_possible(data: Data, history: &History, level: Level, precedes: Precedes) -> bool {
    Executions {
        data,
        history,
        level,
        precedes,
    }
    .exist(&mut Vec::new(), &mut Vec::new())
}

fn has_cycle<T: Copy + PartialEq>(mut edges: Vec<(T, T)>) -> bool {
    while let Some(place) = edges
        .iter()
        .position(|edge| edges.iter().all(|it| it.1 != edge.0))
    {
        edges.swap_remove(place);
    }
    !edges.is_empty()
}

/// Whether Elle's rules find a cycle among the committed transactions over registers, with `wfr-keys` and keys in the given order.
fn elle_finds_cycle(history: &History, precedes: Precedes) -> bool {
    let ok: Vec<_> = history.iter().filter(|it| it.0.is_ok()).collect();
    let pairs = || ok.iter().flat_map(|a| ok.iter().map(move |b| (*a, *b)));
    let mut edges: Vec<_> = pairs()
        .filter(|(a, b)| precedes(&a.0, &b.0))
        .map(|(a, b)| (a.0.index, b.0.index))
        .collect();
    for key in 0..KEYS {
        let write = |entry: &Entry| written(&entry.1, key).last().map(Some);
        let read = |entry: &Entry| match entry
            .1
            .iter()
            .find(|it| matches!(it, Action::Read(k, _) | Action::Write(k, _) if *k == key))
        {
            Some(Action::Read(_, list)) => Some(list.last().copied()),
            _ => None,
        };
        let mut versions: Vec<_> = ok
            .iter()
            .flat_map(|it| [Some(None).zip(write(it)), read(it).zip(write(it))])
            .flatten()
            .collect();
        for (a, b) in pairs().filter(|(a, b)| precedes(&a.0, &b.0)) {
            versions.extend(
                write(a)
                    .or(read(a))
                    .zip(read(b).or(write(b)))
                    .filter(|it| it.0 != it.1),
            );
        }
        for (a, b) in pairs().filter(|(a, b)| a.0 != b.0) {
            let is_before = |version: Option<_>| {
                version
                    .zip(write(b))
                    .is_some_and(|it| versions.contains(&it))
            };
            if write(a).is_some() && write(a) == read(b)
                || is_before(write(a))
                || is_before(read(a))
            {
                edges.push((a.0.index, b.0.index));
            }
        }
        if has_cycle(versions) {
            return true;
        }
    }
    has_cycle(edges)
}

fn histories() -> impl Strategy<Value = History> {
    prop::collection::vec(any::<u8>(), 128).prop_map(|dice| history(&dice))
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn full_verdict_equals_brute_force_on_small_histories(history in histories()) {
        for (model, level, precedes) in models() {
            for data in [Data::Lists, Data::Registers] {
                let findings = check(data, &history, &options(&model));
                let is_possible = is_possible(data, &history, level, precedes);
                let may_be_partial = match level {
                    Level::Atomic { is_prefix, has_no_conflict, .. } => has_no_conflict || is_prefix && data == Data::Registers,
                    Level::Snapshot | Level::Serializable => data == Data::Registers,
                    Level::ReadCommitted | Level::MonotonicAtomicView => false,
                };
                prop_assert!(findings.unchecked.is_empty() || may_be_partial, "{:?} {}", data, model);
                if findings.unchecked.is_empty() {
                    prop_assert_eq!(findings.anomalies.is_empty(), is_possible, "{:?} {}: {:?}", data, model, findings);
                }
            }
        }
    }

    #[test]
    fn model_above_read_atomic_convicts_what_that_does(history in histories()) {
        for data in [Data::Lists, Data::Registers] {
            for model in check(data, &history, &options("read-atomic")).also_ruled_out {
                prop_assert_eq!(check(data, &history, &options(model)).is_valid(), Some(false), "{:?} {}", data, model);
            }
        }
    }

    #[test]
    fn no_possible_model_is_ruled_out_on_small_histories(history in histories()) {
        for data in [Data::Lists, Data::Registers] {
            let possible: Vec<_> = models().filter(|it| is_possible(data, &history, it.1, it.2)).map(|it| it.0).collect();
            for (model, ..) in models() {
                let findings = check(data, &history, &options(&model));
                let mut ruled_out = findings.ruled_out.iter().chain(&findings.also_ruled_out);
                prop_assert!(ruled_out.all(|it| !possible.contains(&it.to_string())), "{:?} {}: {:?}", data, model, findings);
                prop_assert!(findings.anomalies.is_empty() || !possible.contains(&model), "{:?} {}: {:?}", data, model, findings);
            }
        }
    }

    #[test]
    fn rw_register_finds_what_elle_finds_on_small_histories(history in histories()) {
        for (model, _, precedes) in models().filter(|it| it.1 == Level::Serializable && elle_finds_cycle(&history, it.2)) {
            prop_assert!(!is_possible(Data::Registers, &history, Level::Serializable, precedes));
            prop_assert_eq!(check(Data::Registers, &history, &options(&model)).is_valid(), Some(false), "{}", model);
        }
    }
}
