//! Partitions: no message passes between groups, in both directions or in one.

use netsplit::SortedSet;
use netsplit_format::alternatives::Apart;

use super::prelude::*;

kinds! {
    partition: Links => read,
        is_possible = |system| system.servers.len() > 1, generate = generate, timing = Timing::Flapping, pin = pin,
        does = &[(TakesAway, 3)], aim = |_, target| isolation(target);
    partition_one_way: Links => |reader, it| reader.ends(&it.from, &it.to).map(|(from, to)| Fault::OneWayPartition { from, to }),
        is_possible = |system| system.servers.len() > 1, comes_with = &[],
        generate = |sampler| sampler.two_sides(false).into(), timing = Timing::Flapping,
        does = &[(TakesAway, 1)], aim = |rng, target| either_way(rng, target).into();
}

/// Shape of a partition of unnamed servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PartitionShape {
    /// One server is isolated.
    One,
    /// Two halves; with an odd number of servers, one is a majority.
    Halves,
    /// Two sides that cannot reach each other, and one server that reaches both.
    Bridge,
    /// Each server reaches a majority, and no two reach the same one: servers reach their neighbours on a ring.
    MajoritiesRing,
}

impl PartitionShape {
    /// Name of each shape, with its minimum number of servers.
    pub const ALL: [(&'static str, PartitionShape, usize); 4] = [
        ("one", PartitionShape::One, 2),
        ("halves", PartitionShape::Halves, 2),
        ("bridge", PartitionShape::Bridge, 3),
        ("majorities_ring", PartitionShape::MajoritiesRing, 4),
    ];

    /// Divides the servers in random order: into two sides, two sides with the bridge between them, or one ring.
    pub fn divide(self, candidates: &Candidates<'_>, draws: &mut Stream) -> Vec<Vec<usize>> {
        let order = draws.shuffled(candidates.running().collect());
        let middle = order.len() / 2;
        match self {
            PartitionShape::One => vec![order[..1].to_vec(), order[1..].to_vec()],
            PartitionShape::Halves => vec![order[..middle].to_vec(), order[middle..].to_vec()],
            PartitionShape::Bridge => {
                vec![
                    order[..middle].to_vec(),
                    vec![order[middle]],
                    order[middle + 1..].to_vec(),
                ]
            }
            PartitionShape::MajoritiesRing => vec![order],
        }
    }
}

fn read(reader: &Reader, apart: &Spanned<Apart>) -> Read {
    let place = apart.span();
    match apart.get_ref() {
        Apart::Shape(name) => {
            let shapes = PartitionShape::ALL.map(|(name, ..)| name);
            if !shapes.contains(&name.as_str()) && reader.target(name, place.clone()).is_ok() {
                let help = format!("write partition = [\"{name}\", \"others\"]");
                let message = "a partition needs two groups or more";
                return Err(reader.at(place, message).help(help));
            }
            let shape = reader.find(name, place.clone(), "shape of a partition", &shapes)?;
            let (_, shape, least) = PartitionShape::ALL[shape];
            if reader.servers.len() < least {
                let message = format!("too few nodes for `{name}`: {}", reader.servers.len());
                return Err(reader
                    .at(place, message)
                    .help(format!("it takes {least} or more")));
            }
            Ok(Fault::ShapedPartition(shape))
        }
        Apart::Groups(groups) if groups.len() < 2 => {
            let help = format!("write partition = [\"{}\", \"others\"]", reader.some_role());
            Err(reader
                .at(place, "a partition needs two groups or more")
                .help(help))
        }
        Apart::Groups(groups) => {
            let mut sides: Vec<Group> = Vec::new();
            for names in groups {
                let side = reader.group(names)?;
                let is_taken = |target: &Target| {
                    matches!(target, Target::Node(_)) && sides.concat().contains(target)
                };
                if side.iter().all(is_taken) {
                    let message =
                        "this side is empty: a node belongs to the first side that names it";
                    let help = "name a node that no earlier side has, or write \"others\"";
                    return Err(reader.at(names.span(), message).help(help));
                }
                sides.push(side);
            }
            reader.check_links(place, &sides);
            Ok(Fault::Partition(sides))
        }
    }
}

fn generate(sampler: &mut Sampler) -> Value {
    let servers = sampler.system.servers.len();
    let shapes = PartitionShape::ALL;
    let possible = shapes.iter().filter(|(_, _, least)| servers >= *least);
    let names = Vec::from_iter(possible.map(|(name, ..)| *name));
    match sampler.rng.often(50) {
        true => sampler.rng.one(&names).into(),
        false => isolation(sampler.target()),
    }
}

/// The sides that part a target from the other servers.
fn isolation(target: Value) -> Value {
    vec![target, "others".into()].into()
}

fn pin(key: &str, value: &Value, groups: &[Vec<NodeId>]) -> Pinned {
    let sides = groups.iter().map(|group| names(group));
    let value = match value.as_str() {
        // No other value describes the links of a ring.
        Some("majorities_ring") => value.clone(),
        Some("bridge") => Value::Array(sides.step_by(2).collect()),
        _ => Value::Array(sides.collect()),
    };
    vec![(key.into(), value)]
}

fn all_pairs(groups: &[Vec<usize>]) -> Pairs {
    let pairs = (0..groups.len()).flat_map(|n| (n + 1..groups.len()).map(move |m| (n, m)));
    let sides = |(n, m): (usize, usize)| (groups[n].clone(), groups[m].clone());
    pairs.map(sides).collect()
}

/// Each server of a ring, with the later ones that it does not reach.
fn far_on_ring(groups: &[Vec<usize>]) -> Pairs {
    let (ring, servers) = (&groups[0], groups[0].len());
    // Number of neighbours on each side that make a majority together with the server itself.
    let reach = (servers / 2).div_ceil(2);
    let is_far = |n: usize, m: usize| (m - n).min(servers - (m - n)) > reach;
    let far = |n: usize| {
        let others = (n + 1..servers).filter(move |m| is_far(n, *m));
        others.map(|m| ring[m]).collect()
    };
    (0..servers).map(|n| (vec![ring[n]], far(n))).collect()
}

pub(super) struct Partition;

impl Behavior for Partition {
    fn describe(&self, on: Labels) -> String {
        format!("partition {}", on.0.join(" | "))
    }

    fn action(&self) -> FaultAction {
        FaultAction::Cut(all_pairs)
    }

    /// A node can only be on one side: the first group that names it takes it.
    fn bind(&self, groups: &[&Group], among: &Candidates, draws: &mut Stream) -> Option<Bound> {
        let mut groups = target::bind(groups, among, draws)?;
        let mut taken = SortedSet::new();
        for group in &mut groups {
            group.retain(|slot| taken.insert(*slot));
        }
        (!groups.iter().any(Vec::is_empty)).then_some(groups)
    }

    fn why_unbound(&self) -> &'static str {
        "no node matched its target, or earlier groups took all nodes of a later one"
    }
}

impl Behavior for PartitionShape {
    fn describe(&self, on: Labels) -> String {
        match self {
            PartitionShape::One => format!("isolate {}", on.0.join(" | ")),
            PartitionShape::Halves => format!("halves {}", on.0.join(" | ")),
            PartitionShape::Bridge => format!("bridge {}", on.0.join(" - ")),
            PartitionShape::MajoritiesRing => format!("ring of majorities {}", &on[0]),
        }
    }

    fn action(&self) -> FaultAction {
        FaultAction::Cut(match self {
            PartitionShape::One | PartitionShape::Halves => all_pairs,
            PartitionShape::Bridge => |groups| vec![(groups[0].clone(), groups[2].clone())],
            PartitionShape::MajoritiesRing => far_on_ring,
        })
    }

    fn bind(&self, _: &[&Group], among: &Candidates, draws: &mut Stream) -> Option<Bound> {
        let (.., least) = PartitionShape::ALL.iter().find(|row| row.1 == *self)?;
        (among.completed.is_empty() || among.running().count() >= *least)
            .then(|| self.divide(among, draws))
    }
}

pub(super) struct OneWay;

impl Behavior for OneWay {
    fn describe(&self, on: Labels) -> String {
        format!("one-way partition {} -> {}", &on[0], &on[1])
    }

    fn action(&self) -> FaultAction {
        FaultAction::CutOneWay
    }

    fn bind(&self, groups: &[&Group], among: &Candidates, draws: &mut Stream) -> Option<Bound> {
        target::bind(groups, among, draws).filter(|it| it[0].len() > 1 || it[0] != it[1])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{Key, Purpose};

    /// For each server, the slots of the servers that it can exchange messages with, under a partition of this shape.
    fn hears(shape: PartitionShape, servers: usize, ordinal: u32) -> Vec<Vec<usize>> {
        let all: Vec<_> = (1..=servers as u32)
            .map(|number| (NodeId::server(number), None))
            .collect();
        let candidates = Candidates {
            servers: &all,
            clients: &[],
            up: &vec![true; servers],
            completed: &[],
            zones: &[],
            that_node: None,
            that_peer: None,
        };
        let fault = Fault::ShapedPartition(shape);
        let groups = fault
            .bind(
                &candidates,
                &mut Key::new(4, Purpose::Fault(ordinal)).stream(),
            )
            .unwrap();
        let FaultAction::Cut(pairs) = fault.behavior().action() else {
            panic!("a partition cuts links");
        };
        let apart = pairs(&groups);
        let cut = |a: usize, b: usize| {
            let mut sides = apart.iter();
            sides.any(|(one, other)| one.contains(&a) && other.contains(&b))
        };
        let hears = |a: usize, b: usize| !cut(a, b) && !cut(b, a);
        (0..servers)
            .map(|a| (0..servers).filter(|b| hears(a, *b)).collect())
            .collect()
    }

    #[test]
    fn ring_partition_gives_each_server_a_different_majority() {
        for servers in 4..=9 {
            let hears = hears(PartitionShape::MajoritiesRing, servers, servers as u32);
            assert!(
                hears.iter().all(|heard| heard.len() > servers / 2),
                "{servers}: {hears:?}"
            );
            let different: std::collections::BTreeSet<_> = hears.iter().collect();
            assert_eq!(different.len(), servers, "{hears:?}");
        }
    }

    #[test]
    fn only_the_bridge_reaches_all_servers() {
        for servers in 3..=7 {
            let hears = hears(PartitionShape::Bridge, servers, 1);
            assert_eq!(
                hears.iter().filter(|heard| heard.len() == servers).count(),
                1,
                "{hears:?}"
            );
        }
    }

    #[test]
    fn halves_partition_puts_any_server_in_either_half() {
        let hears_of = |ordinal| hears(PartitionShape::Halves, 5, ordinal);
        for ordinal in 0..20 {
            let mut sizes: Vec<usize> = hears_of(ordinal).iter().map(Vec::len).collect();
            sizes.sort_unstable();
            assert_eq!(sizes, [2, 2, 3, 3, 3]);
        }
        let with_first: std::collections::BTreeSet<usize> =
            (0..20).map(|ordinal| hears_of(ordinal)[0].len()).collect();
        assert_eq!(with_first.len(), 2);
    }
}
