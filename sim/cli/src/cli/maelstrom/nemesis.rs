//! The faults of `--nemesis`, drawn from a seed with the shapes and the timing of Jepsen's `nemesis.combined`.
//!
//! The first fault begins with the test. Beginnings and ends alternate, at gaps that are uniform from zero to twice the interval.
//! Partitions have such a schedule of their own. Kills and pauses share one, in which each turn goes to either.
//!
//! Each fault becomes a `[[fault]]` with fixed times and nodes. So the scenario tells what happened, and shrinking can remove any one.

use netsplit::Span;
use netsplit::sorted::SharedSort;
use netsplit_testbed::random::{Draw, Key, Purpose, Stream};
use toml::{Table, Value};

use super::flags::Nemeses;

/// Time of the first fault, by which the nodes have been initialised. Histories of Maelstrom have it after 10 to 70 ms.
const FIRST_MILLIS: u64 = 20;

/// What is common to the faults of all seeds.
pub(super) struct Nemesis {
    pub(super) kinds: Nemeses,
    pub(super) servers: u32,
    pub(super) interval_millis: u64,
    pub(super) limit_millis: u64,
}

/// Key and value of a `[[fault]]`.
type Effect = (&'static str, Value);

/// One turn of the nemesis, and its times in milliseconds.
struct Fault {
    at: u64,
    until: u64,
    effects: Vec<Effect>,
}

impl Nemesis {
    /// The `[[fault]]` tables of a seed, in the order of time.
    pub(super) fn faults(&self, seed: u64) -> Vec<Table> {
        let of = |kinds: &[(&'static str, bool)], schedule| {
            let keys = Vec::from_iter(kinds.iter().filter(|it| it.1).map(|it| it.0));
            self.schedule(&keys, Key::new(seed, Purpose::Scenario(schedule)).stream())
        };
        let mut faults = of(&[("partition", self.kinds.partition)], 0);
        faults.extend(of(
            &[("crash", self.kinds.kill), ("pause", self.kinds.pause)],
            1,
        ));
        faults.retain(|fault| fault.until > fault.at);
        faults.sort_by_number(|fault| fault.at);
        faults.into_iter().flat_map(Fault::tables).collect()
    }

    /// Faults of these kinds, which begin and end in turns.
    fn schedule(&self, keys: &[&'static str], mut draws: Stream) -> Vec<Fault> {
        let mut active: Vec<Option<usize>> = vec![None; keys.len()];
        let (mut faults, mut at) = (Vec::<Fault>::new(), FIRST_MILLIS);
        while at < self.limit_millis && !keys.is_empty() {
            let kind = draws.next_draw().below(keys.len() as u64) as usize;
            if let Some(ended) = active[kind].take() {
                faults[ended].until = at;
            } else {
                let order = draws.shuffled(Vec::from_iter(0..self.servers));
                let effects = match keys[kind] {
                    "partition" => partition(&order, draws.next_draw()),
                    key => Vec::from_iter(victims(&order, draws.next_draw()).map(|it| (key, it))),
                };
                active[kind] = Some(faults.len());
                let until = self.limit_millis;
                faults.push(Fault { at, until, effects });
            }
            at += draws.next_draw().below(2 * self.interval_millis + 1);
        }
        faults
    }
}

/// A partition of servers in random order: one server, less than a third, halves, or a ring of majorities. In a small cluster a
/// shape can cut nothing.
fn partition(order: &[u32], draw: Draw) -> Vec<Effect> {
    let all = order.len();
    let size = match draw.below(4) {
        0 => 1,
        1 => (all - 1) / 3,
        2 => all / 2,
        _ => return ring(order),
    };
    let (one, other) = order.split_at(size);
    let sides = || ("partition", Value::Array(vec![names(one), names(other)]));
    Vec::from_iter((size > 0 && size < all).then(sides))
}

/// A ring on which each server hears a majority, and no two the same. Of three servers each hears one other, which does not hear it.
fn ring(order: &[u32]) -> Vec<Effect> {
    let one_way = |(from, to)| {
        let ends = [("from", from), ("to", to)].map(|(key, end)| (key.to_owned(), names(&[end])));
        ("partition_one_way", Value::Table(Table::from_iter(ends)))
    };
    match *order {
        [] | [_] | [_, _] => Vec::new(),
        [a, b, c] => [(a, b), (b, c), (c, a)].map(one_way).into(),
        _ => vec![("partition", "majorities_ring".into())],
    }
}

/// The servers that are killed or paused: any number, one, less than a third, a minority, a majority, or all.
fn victims(order: &[u32], draw: Draw) -> Option<Value> {
    let all = order.len();
    let any = 1 + draw.also(1).below(all as u64) as usize;
    let sizes = [any, 1, (all - 1) / 3, (all - 1) / 2, all / 2 + 1, all];
    let size = sizes[draw.below(sizes.len() as u64) as usize];
    (size > 0).then(|| names(&order[..size]))
}

impl Fault {
    fn tables(self) -> impl Iterator<Item = Table> {
        let span = |millis| Value::String(Span::millis(millis).to_string());
        self.effects.into_iter().map(move |(key, value)| {
            Table::from_iter([
                ("at".to_owned(), span(self.at)),
                (key.to_owned(), value),
                ("for".to_owned(), span(self.until - self.at)),
            ])
        })
    }
}

/// The servers with these numbers, as the target of a fault.
fn names(numbers: &[u32]) -> Value {
    let mut numbers = numbers.to_vec();
    numbers.shared_sort();
    let name = |number: &u32| Value::String(format!("n{number}"));
    match &numbers[..] {
        [only] => name(only),
        _ => Value::Array(numbers.iter().map(name).collect()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn nemesis(servers: u32, partition: bool) -> Nemesis {
        let (kill, pause) = (!partition, !partition);
        Nemesis {
            kinds: Nemeses {
                partition,
                kill,
                pause,
            },
            servers,
            interval_millis: 10_000,
            limit_millis: 600_000,
        }
    }

    fn millis(fault: &Table, key: &str) -> u64 {
        let span: Span = fault[key].as_str().unwrap().parse().unwrap();
        span.as_nanos() / 1_000_000
    }

    #[test]
    fn partitions_alternate_with_gaps_of_up_to_twice_the_interval() {
        let faults = nemesis(7, true).faults(1);
        assert_eq!(millis(&faults[0], "at"), FIRST_MILLIS);
        assert!((20..40).contains(&faults.len()), "{}", faults.len());
        for pair in faults.windows(2) {
            let end = millis(&pair[0], "at") + millis(&pair[0], "for");
            assert!(millis(&pair[0], "for") <= 20_000);
            assert!((end..=end + 20_000).contains(&millis(&pair[1], "at")));
        }
    }

    #[test]
    fn partitions_of_seven_have_all_four_shapes() {
        let smaller_side = |fault: &Table| match &fault["partition"] {
            Value::Array(sides) => sides[0].as_array().map_or(1, Vec::len),
            _ => 0,
        };
        let faults = nemesis(7, true).faults(1);
        let shapes = BTreeSet::from_iter(faults.iter().map(smaller_side));
        assert_eq!(shapes, BTreeSet::from([0, 1, 2, 3]));
    }

    #[test]
    fn faults_name_the_servers_from_zero() {
        let faults = nemesis(1, false).faults(0);
        let mut victims = faults.iter().filter_map(|fault| fault.get("crash"));
        assert_eq!(victims.next().and_then(Value::as_str), Some("n0"));
    }

    #[test]
    fn single_server_is_killed_and_paused_but_never_partitioned() {
        assert_eq!(nemesis(1, true).faults(0), []);
        let faults = nemesis(1, false).faults(0);
        for key in ["crash", "pause"] {
            assert!(faults.iter().any(|fault| fault.contains_key(key)), "{key}");
        }
    }
}
