//! Strongly connected components, by Tarjan's algorithm without recursion.

use super::graph::{Graph, Hop};
use super::store::NONE;

/// The components of a graph that have a cycle.
pub(super) struct Components {
    /// For each state its component, or [`NONE`] if it is on no cycle.
    of: Vec<u32>,
    sizes: Vec<u32>,
}

impl Components {
    /// Each node has `1 << shift` states, numbered `node << shift | n`. `follow` gives the state to which an edge leads from a state, if
    /// it may be taken. Only what is reached from `roots` is looked at.
    pub(super) fn new(
        graph: &Graph,
        shift: u32,
        roots: impl Iterator<Item = u32>,
        follow: impl Fn(u32, Hop) -> Option<u32>,
    ) -> Components {
        let states = (graph.nodes() as usize) << shift;
        let mut components = Components {
            of: vec![NONE; states],
            sizes: Vec::new(),
        };
        // 0 before a state is visited, and `NONE` once its component is complete.
        let mut lows = vec![0; states];
        let (mut open, mut path, mut visits) = (Vec::new(), Vec::new(), 0);
        for root in roots {
            let mut entering = (lows[root as usize] == 0).then_some(root);
            loop {
                if let Some(state) = entering.take() {
                    visits += 1;
                    lows[state as usize] = visits;
                    path.push((state, visits, open.len(), graph.hops(state >> shift).iter()));
                    open.push(state);
                }
                let Some((state, visit, height, hops)) = path.last_mut() else {
                    break;
                };
                let mut low = lows[*state as usize];
                for next in hops.filter_map(|hop| follow(*state, *hop)) {
                    if lows[next as usize] == 0 {
                        entering = Some(next);
                        break;
                    }
                    low = low.min(lows[next as usize]);
                }
                lows[*state as usize] = low;
                if entering.is_some() {
                    continue;
                }
                if low == *visit {
                    components.add(&open[*height..]);
                    open.drain(*height..)
                        .for_each(|it| lows[it as usize] = NONE);
                }
                path.pop();
                if let Some((parent, ..)) = path.last() {
                    lows[*parent as usize] = lows[*parent as usize].min(low);
                }
            }
        }
        components
    }

    fn add(&mut self, members: &[u32]) {
        if members.len() > 1 {
            members
                .iter()
                .for_each(|it| self.of[*it as usize] = self.sizes.len() as u32);
            self.sizes.push(members.len() as u32);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sizes.is_empty()
    }

    pub(super) fn of(&self, state: u32) -> u32 {
        self.of[state as usize]
    }

    /// Number of states in the component of this one; 0 if it is on no cycle.
    pub(super) fn size(&self, state: u32) -> u32 {
        self.sizes.get(self.of(state) as usize).map_or(0, |it| *it)
    }

    /// Whether a cycle passes through both states.
    pub(super) fn joins(&self, a: u32, b: u32) -> bool {
        self.of(a) != NONE && self.of(a) == self.of(b)
    }
}
