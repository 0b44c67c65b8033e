//! A graph without cycles, to which the choices of a search add edges, and the search for paths in it.
//!
//! Each node has a *level*, which no edge lowers. Levels follow the time where they can. So a search for a path between two nodes stays
//! among the operations of the time between them.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::constraints::{Constraints, Fact, Node};

/// Why there is an edge.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// It is the edge with this index among the constraints.
    Given(usize),
    /// It follows from the version of this open read, and perhaps from that of an earlier one.
    Chosen(Node, Option<Node>),
}

impl Reason {
    /// The last open read on whose version it depends.
    pub(super) fn last_choice(self) -> Option<Node> {
        match self {
            Reason::Given(_) => None,
            Reason::Chosen(read, _) => Some(read),
        }
    }
}

/// The edges of each node in one direction.
pub(super) type Neighbours = Vec<Vec<(Node, Reason)>>;

pub(super) struct Graph {
    pub(super) before: Neighbours,
    pub(super) after: Neighbours,
    pub(super) levels: Vec<usize>,
    /// The edges that were added, in order.
    added: Vec<(Node, Node)>,
}

impl Graph {
    /// The graph of the constraints, or else a cycle in it.
    pub(super) fn of<'a>(constraints: &Constraints<'a>) -> Result<Graph, Vec<Fact<'a>>> {
        let nodes = constraints.calls.len();
        let mut graph = Graph {
            before: vec![Vec::new(); nodes],
            after: vec![Vec::new(); nodes],
            levels: vec![0; nodes],
            added: Vec::new(),
        };
        for (index, edge) in constraints.edges.iter().enumerate() {
            graph.before[edge.to].push((edge.from, Reason::Given(index)));
            graph.after[edge.from].push((edge.to, Reason::Given(index)));
        }
        // Kahn's algorithm, which takes the earliest node that it can.
        let mut waits_for = Vec::from_iter(graph.before.iter().map(Vec::len));
        let by_time = |node: Node| Reverse((constraints.calls[node].invoked, node));
        let sources = (0..nodes).filter(|node| waits_for[*node] == 0);
        let mut free = BinaryHeap::from_iter(sources.map(by_time));
        let mut level = 0;
        while let Some(Reverse((_, node))) = free.pop() {
            graph.levels[node] = level;
            level += 1;
            for &(next, _) in &graph.after[node] {
                waits_for[next] -= 1;
                free.extend((waits_for[next] == 0).then(|| by_time(next)));
            }
        }
        match level == nodes {
            true => Ok(graph),
            false => Err(cycle(constraints, &waits_for)),
        }
    }

    /// Adds an edge that closes no cycle. Returns the number of nodes whose level that has raised.
    pub(super) fn add(&mut self, from: Node, to: Node, reason: Reason) -> u64 {
        self.before[to].push((from, reason));
        self.after[from].push((to, reason));
        self.added.push((from, to));
        let (level, mut raised, mut pending) = (self.levels[from], 0, vec![to]);
        while let Some(node) = pending.pop() {
            if self.levels[node] < level {
                self.levels[node] = level;
                raised += 1;
                pending.extend(self.after[node].iter().map(|(next, _)| *next));
            }
        }
        raised
    }

    /// The number of edges that were added.
    pub(super) fn added(&self) -> usize {
        self.added.len()
    }

    /// Removes all added edges but the first `kept`. The levels stay right.
    pub(super) fn undo(&mut self, kept: usize) {
        for (from, to) in self.added.drain(kept..).rev() {
            self.before[to].pop();
            self.after[from].pop();
        }
    }
}

/// A cycle among the nodes that a topological sort has left. Each of them waits for another, so a walk backwards finds one.
fn cycle<'a>(constraints: &Constraints<'a>, waits_for: &[usize]) -> Vec<Fact<'a>> {
    let mut incoming = vec![None; waits_for.len()];
    for edge in (constraints.edges.iter()).filter(|edge| waits_for[edge.from] > 0) {
        incoming[edge.to].get_or_insert(edge);
    }
    let mut node = waits_for.iter().position(|count| *count > 0).unwrap_or(0);
    let mut walk = Vec::new();
    while let Some(edge) = incoming[node].take() {
        walk.push(edge);
        node = edge.from;
    }
    let on_cycle = walk.iter().skip_while(|edge| edge.to != node);
    let mut facts = Vec::from_iter(on_cycle.map(|edge| edge.fact));
    facts.reverse();
    facts
}

/// A node on a path from an open read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) node: Node,
    /// Whether a version lies between the two.
    pub(super) is_behind_version: bool,
}

impl Place {
    fn index(self) -> usize {
        2 * self.node + usize::from(self.is_behind_version)
    }
}

/// The last edge of a path, and the place that it comes from.
type Step = (Place, Reason);

/// The paths from one open read in one direction. Each depends on choices that are as early as possible.
pub(super) struct Paths {
    versions: usize,
    steps: Vec<Option<Step>>,
    reached: Vec<Place>,
}

impl Paths {
    pub(super) fn new(constraints: &Constraints<'_>) -> Paths {
        Paths {
            versions: constraints.versions,
            steps: vec![None; 2 * constraints.calls.len()],
            reached: Vec::new(),
        }
    }

    /// Finds the paths from a read through the nodes that `is_near` accepts. Returns the number of places that they reach.
    pub(super) fn explore(
        &mut self,
        read: Node,
        neighbours: &Neighbours,
        is_near: impl Fn(Node) -> bool,
    ) -> u64 {
        for place in self.reached.drain(..) {
            self.steps[place.index()] = None;
        }
        // An edge that depends on a later choice than all paths so far is put off.
        let (mut pending, mut put_off, mut last_choice) = (Vec::new(), BinaryHeap::new(), None);
        let mut place = Place {
            node: read,
            is_behind_version: false,
        };
        loop {
            let is_behind_version = place.is_behind_version || place.node < self.versions;
            for &(node, reason) in neighbours[place.node].iter().filter(|it| is_near(it.0)) {
                let next = Place {
                    node,
                    is_behind_version,
                };
                match reason.last_choice() {
                    choice if choice <= last_choice => pending.push((next, (place, reason))),
                    choice => put_off.push(Reverse((choice, next, (place, reason)))),
                }
            }
            let mut arrivals = std::iter::from_fn(|| {
                pending.pop().or_else(|| {
                    let Reverse((choice, next, step)) = put_off.pop()?;
                    last_choice = choice;
                    Some((next, step))
                })
            });
            let Some((next, step)) = arrivals.find(|(next, _)| !self.reaches(*next)) else {
                return self.reached.len() as u64;
            };
            self.steps[next.index()] = Some(step);
            self.reached.push(next);
            place = next;
        }
    }

    pub(super) fn reaches(&self, place: Place) -> bool {
        self.steps[place.index()].is_some()
    }

    /// Removes the path to a place, as far as it is still there. Yields each of its places with the edge that leads to it.
    pub(super) fn take_path(&mut self, mut place: Place) -> impl Iterator<Item = (Place, Reason)> {
        std::iter::from_fn(move || {
            let (previous, reason) = self.steps[place.index()].take()?;
            Some((std::mem::replace(&mut place, previous), reason))
        })
    }
}
