//! The graph of dependencies between transactions.
//!
//! Some relations have quadratic size, such as "ended before the other began". They pass through *junctions*: nodes that are no
//! transactions, and whose edges add nothing to the length of a path. So the graph is linear in size, and has every edge of the relation.

use super::anomalies::Order;
use super::store::{NONE, Transactions};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Dependency {
    Ww,
    Wr,
    Rw,
    Process,
    Realtime,
    /// Leaves a junction, and continues the edge that led there.
    Onward,
}

impl Dependency {
    pub(super) fn order(self) -> Order {
        match self {
            Dependency::Process => Order::Process,
            Dependency::Realtime => Order::Realtime,
            _ => Order::None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) dependency: Dependency,
    /// The step of `from` that causes it, or [`NONE`].
    pub(super) cause: u32,
    /// What `to` contributes: its step for a list or a wr edge, else the number of a fact about versions.
    pub(super) effect: u32,
}

impl Link {
    pub(super) fn new(dependency: Dependency, (from, cause): End, (to, effect): End) -> Link {
        Link {
            from,
            to,
            dependency,
            cause,
            effect,
        }
    }

    /// The edges of a walk, given from the last to the first. Those through junctions are joined into one.
    pub(super) fn joined(backwards: impl Iterator<Item = Link>) -> Vec<Link> {
        let mut walk: Vec<Link> = Vec::new();
        for link in backwards {
            match walk.last_mut() {
                Some(later) if later.dependency == Dependency::Onward => {
                    *later = Link {
                        to: later.to,
                        effect: later.effect,
                        ..link
                    }
                }
                _ => walk.push(link),
            }
        }
        walk.reverse();
        walk
    }
}

/// A node, and its part in an edge.
pub(super) type End = (u32, u32);

/// A graph under construction.
pub(super) struct Builder {
    transactions: u32,
    nodes: u32,
    links: Vec<Link>,
}

impl Builder {
    pub(super) fn new(transactions: usize) -> Builder {
        Builder {
            transactions: transactions as u32,
            nodes: transactions as u32,
            links: Vec::new(),
        }
    }

    /// Adds an edge, unless it would join a node to itself.
    pub(super) fn add(&mut self, dependency: Dependency, from: End, to: End) {
        if from.0 != to.0 {
            self.links.push(Link::new(dependency, from, to));
        }
    }

    /// Adds a chain of junctions, from each of which its target and all later ones are reached. Returns the first junction.
    pub(super) fn chain(&mut self, targets: impl Iterator<Item = End>) -> u32 {
        let first = self.nodes;
        for target in targets {
            if self.nodes > first {
                self.add(
                    Dependency::Onward,
                    (self.nodes - 1, NONE),
                    (self.nodes, NONE),
                );
            }
            self.add(Dependency::Onward, (self.nodes, NONE), target);
            self.nodes += 1;
        }
        first
    }

    /// Adds an rw edge from each reader to each writer but itself. The writers are sorted and distinct.
    pub(super) fn add_overwrites(
        &mut self,
        readers: impl ExactSizeIterator<Item = End>,
        writers: &[End],
    ) {
        if readers.len().min(writers.len()) <= 3 {
            for reader in readers {
                writers
                    .iter()
                    .for_each(|writer| self.add(Dependency::Rw, reader, *writer));
            }
            return;
        }
        let count = writers.len() as u32;
        let upward = self.chain(writers.iter().copied());
        let downward = self.chain(writers.iter().rev().copied());
        for reader in readers {
            let below = writers.partition_point(|it| it.0 < reader.0) as u32;
            let above = writers.partition_point(|it| it.0 <= reader.0) as u32;
            if below > 0 {
                self.add(Dependency::Rw, reader, (downward + count - below, NONE));
            }
            if above < count {
                self.add(Dependency::Rw, reader, (upward + above, NONE));
            }
        }
    }

    /// Adds the edges of an order among the committed transactions. None leaves a transaction of unknown outcome, since that may
    /// commit at any later time.
    pub(super) fn add_order(&mut self, history: &Transactions, committed: &[bool], order: Order) {
        let dependency = match order {
            Order::None => return,
            Order::Process => Dependency::Process,
            Order::Realtime => Dependency::Realtime,
        };
        let members = history.numbers().filter(|it| committed[*it as usize]);
        let mut slots: Vec<_> = members
            .filter_map(|it| Some((Slot::of(history, it, order)?, it)))
            .collect();
        slots.sort_unstable();
        for line in slots.chunk_by(|a, b| a.0.line == b.0.line) {
            let first = self.chain(line.iter().map(|it| (it.1, NONE)));
            for (place, (slot, transaction)) in line.iter().enumerate() {
                // The successor is mostly near, so the range grows from here before it is halved.
                let mut reach = 1;
                while line
                    .get(place + reach)
                    .is_some_and(|it| !slot.precedes(it.0))
                {
                    reach *= 2;
                }
                let near = &line[place..line.len().min(place + reach)];
                let next = place + near.partition_point(|it| !slot.precedes(it.0));
                if next < line.len() {
                    self.add(
                        dependency,
                        (*transaction, NONE),
                        (first + next as u32, NONE),
                    );
                }
            }
        }
    }

    pub(super) fn finish(self) -> Graph {
        let mut starts = vec![0; self.nodes as usize + 1];
        for link in &self.links {
            starts[link.from as usize + 1] += 1;
        }
        for node in 0..self.nodes as usize {
            starts[node + 1] += starts[node];
        }
        let mut free = starts.clone();
        let mut hops = vec![
            Hop {
                to: 0,
                dependency: Dependency::Onward,
                link: 0
            };
            self.links.len()
        ];
        for (number, link) in self.links.iter().enumerate() {
            let place = &mut free[link.from as usize];
            hops[*place as usize] = Hop {
                to: link.to,
                dependency: link.dependency,
                link: number as u32,
            };
            *place += 1;
        }
        Graph {
            transactions: self.transactions,
            starts,
            hops,
            links: self.links,
        }
    }
}

/// The place of a transaction in an order: an interval on the line of its process, or on the one line of real time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Slot {
    pub(super) line: u32,
    pub(super) begin: u64,
    /// `u64::MAX` if the outcome is unknown.
    pub(super) end: u64,
}

impl Slot {
    pub(super) fn of(history: &Transactions, number: u32, order: Order) -> Option<Slot> {
        let transaction = history.get(number);
        let (line, (begin, end)) = match order {
            Order::None => return None,
            Order::Process if history.has_real_time() => (transaction.process?, transaction.span?),
            Order::Process => (transaction.process?, (number.into(), number.into())),
            Order::Realtime => (0, transaction.span?),
        };
        let end = if transaction.is_ok() {
            end.max(begin)
        } else {
            u64::MAX
        };
        Some(Slot { line, begin, end })
    }

    pub(super) fn precedes(self, other: Slot) -> bool {
        self.line == other.line && self.end < other.begin
    }
}

/// An edge as a search needs it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hop {
    pub(super) to: u32,
    pub(super) dependency: Dependency,
    pub(super) link: u32,
}

impl Hop {
    /// Whether it is an edge of the data, or of this order.
    pub(super) fn is_within(self, order: Order) -> bool {
        [Order::None, order].contains(&self.dependency.order())
    }
}

/// The transactions are the first nodes, and the junctions follow.
pub(super) struct Graph {
    pub(super) transactions: u32,
    starts: Vec<u32>,
    hops: Vec<Hop>,
    pub(super) links: Vec<Link>,
}

impl Graph {
    pub(super) fn nodes(&self) -> u32 {
        self.starts.len() as u32 - 1
    }

    pub(super) fn hops(&self, node: u32) -> &[Hop] {
        &self.hops[self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize]
    }

    pub(super) fn is_junction(&self, node: u32) -> bool {
        node >= self.transactions
    }
}
