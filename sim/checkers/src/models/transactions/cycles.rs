//! The search for a shortest cycle of each class.
//!
//! Strongly connected components decide in linear time whether a forbidden cycle exists. A breadth-first search from one transaction
//! after another then finds examples. Once the verdict is certain it has a budget of edges, so more anomalies cost no more time.

use std::collections::{BTreeMap, VecDeque};

use super::anomalies::{Class, Kind, Kinds, Order};
use super::components::Components;
use super::graph::{Dependency, Graph, Hop, Link, Slot};
use super::store::{NONE, Transactions};

/// Edges that the search for one kind of cycle may look at, besides half of those in the graph.
const BUDGET: usize = 300_000;

/// A cycle that visits no transaction twice. Its edges join transactions, without junctions.
pub(super) struct Cycle {
    pub(super) class: Class,
    pub(super) order: Order,
    pub(super) links: Vec<Link>,
}

impl Cycle {
    /// Cuts a closed walk down to a cycle. If the walk has no two rw edges in a row, neither has the cycle.
    fn from_walk(walk: Vec<Link>) -> Cycle {
        let mut places = BTreeMap::new();
        let mut links: Vec<Link> = Vec::new();
        for link in walk {
            if let Some(&place) = places.get(&link.from) {
                let inner = links.split_off(place);
                if classify(&inner) != Class::G2 {
                    links = inner;
                    break;
                }
                inner.iter().for_each(|it| _ = places.remove(&it.from));
            }
            places.insert(link.from, links.len());
            links.push(link);
        }
        let first = (0..links.len()).min_by_key(|it| links[*it].from);
        links.rotate_left(first.unwrap_or(0));
        let order = links.iter().map(|it| it.dependency.order()).max();
        Cycle {
            class: classify(&links),
            order: order.unwrap_or(Order::None),
            links,
        }
    }
}

fn classify(links: &[Link]) -> Class {
    let is_rw = |place: usize| links[place % links.len()].dependency == Dependency::Rw;
    match (0..links.len()).filter(|it| is_rw(*it)).count() {
        0 if links.iter().any(|it| it.dependency == Dependency::Wr) => Class::G1c,
        0 => Class::G0,
        1 => Class::Single,
        _ if (0..links.len()).any(|it| is_rw(it) && is_rw(it + 1)) => Class::G2,
        _ => Class::Nonadjacent,
    }
}

/// States of the automaton that accepts the walks of a class. It begins in state 0, with the edge that is typical of the class.
const STATES: usize = 5;
const ACCEPTED: u8 = 4;

fn advance(class: Class, state: u8, dependency: Dependency) -> Option<u8> {
    use Dependency::{Onward, Rw, Wr, Ww};
    match (class, state, dependency) {
        (_, _, Onward) => Some(state),
        (Class::G0, 0, Ww) | (Class::G1c, 0, Wr) | (Class::Single, 0, Rw) => Some(ACCEPTED),
        (Class::Nonadjacent | Class::G2, 0, Rw) => Some(1),
        (_, 0, _) | (Class::G0, _, Wr) | (Class::G0 | Class::G1c | Class::Single, _, Rw) => None,
        (Class::Nonadjacent, 1 | 3, Rw) => None,
        (Class::Nonadjacent, _, Rw) => Some(3),
        (Class::Nonadjacent, 1 | 2, _) => Some(2),
        (Class::G2, 1, other) => (other == Rw).then_some(ACCEPTED),
        _ => Some(ACCEPTED),
    }
}

/// The components of the graph with the edges of one order.
pub(super) fn components(graph: &Graph, order: Order) -> Components {
    Components::new(graph, 0, 0..graph.transactions, |_, hop| {
        hop.is_within(order).then_some(hop.to)
    })
}

/// Finds a shortest cycle of each kind in `wanted`. A class that has a cycle without an order is not searched with one.
///
/// `is_convicted` says that the verdict is certain already.
pub(super) fn find(
    graph: &Graph,
    history: &Transactions,
    wanted: Kinds,
    is_convicted: bool,
) -> Vec<Cycle> {
    let all = Components::new(graph, 0, 0..graph.transactions, |_, hop| Some(hop.to));
    if all.is_empty() {
        return Vec::new();
    }
    let mut search = Search {
        graph,
        history,
        found: Vec::new(),
        parents: vec![(NONE, NONE); graph.nodes() as usize * STATES],
        visited: Vec::new(),
        work: 0,
    };
    for order in Order::ALL {
        if !Class::ALL
            .iter()
            .any(|class| wanted.has_cycle(*class, order))
        {
            continue;
        }
        let region = Region::new(graph, &all, Class::G2, order);
        let narrow = Region::new(graph, &region.components, Class::Nonadjacent, order);
        for class in Class::ALL
            .into_iter()
            .filter(|class| wanted.has_cycle(*class, order))
        {
            if region.components.is_empty() || search.is_superseded(class, order) {
                continue;
            }
            // Components cannot tell one rw edge from several, but it matters to the verdict only if several are allowed.
            let is_decisive =
                class != Class::Single || !wanted.has_cycle(Class::Nonadjacent, order);
            let must_find = is_decisive && !is_convicted;
            match class {
                Class::G0 | Class::G1c => search.run(
                    &Region::new(graph, &region.components, class, order),
                    class,
                    must_find,
                ),
                Class::Single | Class::Nonadjacent => search.run(&narrow, class, must_find),
                Class::G2 => search.run(&region, class, must_find),
            }
        }
    }
    search.found
}

/// Finds a short cycle in a graph that has only ww edges.
pub(super) fn find_any(graph: &Graph) -> Option<Cycle> {
    let mut wanted = Kinds::default();
    wanted.add(Kind::cycle(Class::G0, Order::None));
    find(graph, &Transactions::default(), wanted, false).pop()
}

/// The part of the graph in which the cycles of a class, and the worse ones, lie.
struct Region {
    components: Components,
    /// 1 if a node has a second state, for having been reached by an rw edge.
    shift: u32,
    order: Order,
}

impl Region {
    fn new(graph: &Graph, outer: &Components, class: Class, order: Order) -> Region {
        let shift = u32::from(class == Class::Nonadjacent);
        let roots = (0..graph.transactions)
            .filter(|it| outer.of(*it) != NONE)
            .map(|it| it << shift);
        let components = Components::new(graph, shift, roots, |state, hop| {
            if !hop.is_within(order) || !outer.joins(state >> shift, hop.to) {
                return None;
            }
            match (class, hop.dependency) {
                (Class::G0, Dependency::Wr) | (Class::G0 | Class::G1c, Dependency::Rw) => None,
                (Class::Nonadjacent, Dependency::Rw) if state & 1 == 1 => None,
                _ => Some(Region::target(shift, state, hop)),
            }
        });
        Region {
            components,
            shift,
            order,
        }
    }

    fn target(shift: u32, state: u32, hop: Hop) -> u32 {
        let is_after_rw = match hop.dependency {
            Dependency::Onward => state & 1,
            other => u32::from(other == Dependency::Rw),
        };
        hop.to << shift | is_after_rw & shift
    }
}

/// A place that a search has reached.
#[derive(Clone, Copy)]
struct Visit {
    /// The node with its state in the region.
    place: u32,
    /// State of the automaton.
    state: u8,
    /// Number of edges so far, those from junctions aside.
    length: usize,
}

struct Search<'a> {
    graph: &'a Graph,
    history: &'a Transactions,
    found: Vec<Cycle>,
    /// For each node and state of the automaton: the entry before it, and the link between them.
    parents: Vec<(u32, u32)>,
    visited: Vec<u32>,
    work: usize,
}

impl Search<'_> {
    fn run(&mut self, region: &Region, class: Class, must_find: bool) {
        let size = |start: &u32| region.components.size(start << region.shift);
        let mut starts: Vec<u32> = (0..self.graph.transactions)
            .filter(|it| size(it) > 0)
            .collect();
        starts.sort_by_key(size);
        self.work = 0;
        for start in starts {
            let known = self
                .found
                .iter()
                .find(|it| (it.class, it.order) == (class, region.order));
            let limit = known.map_or(usize::MAX, |it| it.links.len() - 1);
            let is_spent = self.work > BUDGET + self.graph.links.len() / 2;
            if limit < 2 || is_spent && !(must_find && self.found.is_empty()) {
                break;
            }
            if let Some(walk) = self.shortest_walk(region, class, start, limit) {
                self.keep(Cycle::from_walk(walk));
            }
            for entry in self.visited.drain(..) {
                self.parents[entry as usize] = (NONE, NONE);
            }
        }
    }

    /// Whether the class has a cycle with a weaker order.
    fn is_superseded(&self, class: Class, order: Order) -> bool {
        self.found
            .iter()
            .any(|it| it.class == class && it.order < order)
    }

    fn keep(&mut self, cycle: Cycle) {
        if self.is_superseded(cycle.class, cycle.order) {
            return;
        }
        match self
            .found
            .iter_mut()
            .find(|it| (it.class, it.order) == (cycle.class, cycle.order))
        {
            Some(known) if known.links.len() <= cycle.links.len() => {}
            Some(known) => *known = cycle,
            None => self.found.push(cycle),
        }
    }

    /// A shortest closed walk of the class from `start`, of at most `limit` edges.
    fn shortest_walk(
        &mut self,
        region: &Region,
        class: Class,
        start: u32,
        limit: usize,
    ) -> Option<Vec<Link>> {
        let home = start << region.shift;
        let entry =
            |visit: Visit| (visit.place >> region.shift) * STATES as u32 + u32::from(visit.state);
        let mut queue = VecDeque::from([Visit {
            place: home,
            state: 0,
            length: 0,
        }]);
        while let Some(visit) = queue.pop_front() {
            let node = visit.place >> region.shift;
            let length = visit.length + usize::from(!self.graph.is_junction(node));
            if length > limit {
                continue;
            }
            if let Some(link) = self.order_link(node, start, region.order)
                && advance(class, visit.state, link.dependency) == Some(ACCEPTED)
            {
                let mut walk = self.walk_to(entry(visit));
                walk.push(link);
                return Some(walk);
            }
            for &hop in self.graph.hops(node) {
                self.work += 1;
                let place = Region::target(region.shift, visit.place, hop);
                // A last edge of the order is found above, without a walk along all later transactions.
                let is_useless = length == limit && hop.dependency.order() != Order::None;
                if is_useless
                    || !hop.is_within(region.order)
                    || !region.components.joins(home, place)
                {
                    continue;
                }
                let Some(state) = advance(class, visit.state, hop.dependency) else {
                    continue;
                };
                let next = Visit {
                    place,
                    state,
                    length,
                };
                if self.parents[entry(next) as usize].0 != NONE {
                    continue;
                }
                self.parents[entry(next) as usize] = (entry(visit), hop.link);
                self.visited.push(entry(next));
                if hop.to == start && state == ACCEPTED {
                    return Some(self.walk_to(entry(next)));
                }
                // Junctions go first, so transactions enter the queue in the order of their distance.
                match self.graph.is_junction(hop.to) {
                    true => queue.push_front(next),
                    false => queue.push_back(next),
                }
            }
        }
        None
    }

    fn order_link(&self, from: u32, to: u32, order: Order) -> Option<Link> {
        if order == Order::None || self.graph.is_junction(from) {
            return None;
        }
        let dependency = if order == Order::Process {
            Dependency::Process
        } else {
            Dependency::Realtime
        };
        let precedes =
            Slot::of(self.history, from, order)?.precedes(Slot::of(self.history, to, order)?);
        precedes.then(|| Link::new(dependency, (from, NONE), (to, NONE)))
    }

    /// The edges by which an entry was reached, those through junctions joined into one.
    fn walk_to(&self, entry: u32) -> Vec<Link> {
        let parent = |entry: u32| Some(self.parents[entry as usize]).filter(|it| it.0 != NONE);
        let parents = std::iter::successors(parent(entry), |it| parent(it.0));
        Link::joined(parents.map(|it| self.graph.links[it.1 as usize]))
    }
}
