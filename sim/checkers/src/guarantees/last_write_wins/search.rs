//! The choice of a version for each open read, such that the graph stays without a cycle.
//!
//! The reads are taken in the order of their invocation, so all that precede one have their versions. A choice puts the versions before the
//! read below the chosen one, and that below the nodes after the read. The latest write is tried first, and is nearly always right.
//! Three rules keep the search small:
//!
//! * A read that follows only one version, and may show it, does. No other choice leaves more freedom to later reads.
//! * Versions without any edge, such as deletes of unknown outcome, are alike once they are invoked. Only one of them is tried.
//! * If no version fits a read, the search goes back to the last choice that has excluded one, and skips those between. That is
//!   conflict-directed backjumping.

use std::collections::BTreeSet;

use super::constraints::{Constraints, Node};
use super::graph::{Graph, Paths, Place, Reason};

/// So many visits of nodes take about as long as one state of a search for a linearization, and count as one against the budget.
const VISITS_PER_STATE: u64 = 8;

pub(super) enum Failure {
    /// No choice of versions fits.
    Refuted(Conflict),
    OutOfBudget,
}

/// Why some open reads cannot all have versions.
#[derive(Default)]
pub(super) struct Conflict {
    /// The earlier reads on whose versions that depends.
    choices: BTreeSet<Node>,
    /// The reads that have run out of versions.
    pub(super) reads: BTreeSet<Node>,
    /// The edges of the constraints by which those reads follow the nearest versions that matter.
    pub(super) lower_bounds: BTreeSet<usize>,
    /// The same for the versions that follow them.
    pub(super) upper_bounds: BTreeSet<usize>,
}

impl Conflict {
    fn add(&mut self, other: Conflict) {
        self.choices.extend(other.choices);
        self.reads.extend(other.reads);
        self.lower_bounds.extend(other.lower_bounds);
        self.upper_bounds.extend(other.upper_bounds);
    }
}

/// The state of the choice for one read.
struct Choice {
    /// The number of its candidates that are left. They are tried from the last to the first.
    untried: usize,
    has_tried_spare: bool,
    /// The number of edges that earlier choices have added.
    earlier_edges: usize,
    /// Why the versions so far have failed.
    conflict: Conflict,
}

struct Search<'a> {
    constraints: &'a Constraints<'a>,
    graph: Graph,
    below: Paths,
    above: Paths,
    visits: u64,
}

/// Searches for versions of all open reads, and gives up after `budget` states.
pub(super) fn choose_versions(
    constraints: &Constraints<'_>,
    graph: Graph,
    budget: u64,
) -> Result<(), Failure> {
    let mut search = Search {
        constraints,
        graph,
        below: Paths::new(constraints),
        above: Paths::new(constraints),
        visits: 0,
    };
    let (mut made, mut resumed) = (Vec::new(), None);
    while let read = constraints.versions + made.len()
        && read < constraints.calls.len()
    {
        search.visits += VISITS_PER_STATE;
        if search.visits / VISITS_PER_STATE > budget {
            return Err(Failure::OutOfBudget);
        }
        let mut choice = resumed.take().unwrap_or_else(|| Choice {
            untried: search.candidates(read).len(),
            has_tried_spare: false,
            earlier_edges: search.graph.added(),
            conflict: Conflict::default(),
        });
        if let Some(version) = search.next_version(read, &mut choice) {
            search.assign(read, version);
            made.push(choice);
            continue;
        }
        let mut conflict = choice.conflict;
        search.blame(read, &mut conflict);
        let culprit = conflict.choices.pop_last();
        let revised = culprit.and_then(|read| made.drain(read - constraints.versions..).next());
        let Some(mut revised) = revised else {
            return Err(Failure::Refuted(conflict));
        };
        search.graph.undo(revised.earlier_edges);
        revised.conflict.add(conflict);
        resumed = Some(revised);
    }
    Ok(())
}

impl<'a> Search<'a> {
    fn candidates(&self, read: Node) -> &'a [Node] {
        self.constraints.candidates(self.constraints.calls[read])
    }

    /// The versions that directly precede a read. Those of earlier open reads are among them.
    fn versions_before(&self, read: Node) -> impl Iterator<Item = (Node, Reason)> {
        let all = self.graph.before[read].iter().copied();
        all.filter(|(node, _)| *node < self.constraints.versions)
    }

    /// The only version that precedes a read, if the read may show it.
    fn inherited(&self, read: Node) -> Option<Node> {
        let mut before = self.versions_before(read).map(|(version, _)| version);
        let first = before.next()?;
        let may_show = self.candidates(read).binary_search(&first).is_ok();
        (may_show && before.all(|version| version == first)).then_some(first)
    }

    /// Whether nothing binds a version, and this read and all later ones began after it.
    fn is_spare(&self, version: Node, read: Node) -> bool {
        let calls = &self.constraints.calls;
        self.graph.before[version].is_empty()
            && self.graph.after[version].is_empty()
            && calls[version].invoked < calls[read].invoked
    }

    /// The next candidate of a read that closes no cycle.
    fn next_version(&mut self, read: Node, choice: &mut Choice) -> Option<Node> {
        if let Some(version) = self.inherited(read) {
            return (std::mem::take(&mut choice.untried) > 0).then_some(version);
        }
        let (candidates, own) = (self.candidates(read), self.graph.levels[read]);
        // The distances in levels up to which paths are known. They double, so that all candidates cost as much as the farthest.
        let (mut down, mut up) = (None, None);
        while let Some(&version) = candidates[..choice.untried].last() {
            choice.untried -= 1;
            if self.is_spare(version, read) {
                match std::mem::replace(&mut choice.has_tried_spare, true) {
                    true => continue,
                    false => return Some(version),
                }
            }
            let level = self.graph.levels[version];
            let distance = own.abs_diff(level);
            if level <= own && down < Some(distance) {
                self.explore_below(read, own.saturating_sub(*down.insert(2 * distance)));
            }
            if level >= own && up < Some(distance) {
                self.explore_above(read, own + *up.insert(2 * distance));
            }
            let is_too_old = level <= own && self.too_old(version).is_some();
            let is_too_new = level >= own && self.too_new(version).is_some();
            if !is_too_old && !is_too_new {
                return Some(version);
            }
        }
        None
    }

    fn explore_below(&mut self, read: Node, lowest: usize) {
        let Graph { before, levels, .. } = &self.graph;
        self.visits += self
            .below
            .explore(read, before, |node| levels[node] >= lowest);
    }

    fn explore_above(&mut self, read: Node, highest: usize) {
        let Graph { after, levels, .. } = &self.graph;
        self.visits += self
            .above
            .explore(read, after, |node| levels[node] <= highest);
    }

    /// The end of a path by which a version is older than another one that precedes the explored read.
    fn too_old(&self, node: Node) -> Option<Place> {
        let place = Place {
            node,
            is_behind_version: true,
        };
        self.below.reaches(place).then_some(place)
    }

    /// The end of a path by which a version follows the explored read.
    fn too_new(&self, node: Node) -> Option<Place> {
        let places = [false, true].map(|is_behind_version| Place {
            node,
            is_behind_version,
        });
        places.into_iter().find(|place| self.above.reaches(*place))
    }

    fn assign(&mut self, read: Node, version: Node) {
        let older = self
            .versions_before(read)
            .map(|(older, reason)| (older, version, Reason::Chosen(read, reason.last_choice())));
        let newer = self.graph.after[read].iter();
        let newer = newer.map(|(newer, _)| (version, *newer, Reason::Chosen(read, None)));
        for (from, to, reason) in Vec::from_iter(older.chain(newer)) {
            if from != to {
                self.visits += self.graph.add(from, to, reason);
            }
        }
    }

    /// Adds the reasons why a read had no further versions to try.
    fn blame(&mut self, read: Node, conflict: &mut Conflict) {
        if self.inherited(read).is_some() {
            let reasons = self.versions_before(read).map(|(_, reason)| reason);
            return conflict
                .choices
                .extend(reasons.filter_map(Reason::last_choice));
        }
        conflict.reads.insert(read);
        let candidates = self.candidates(read);
        let levels = candidates.iter().map(|version| self.graph.levels[*version]);
        let (lowest, highest) = (levels.clone().min(), levels.max());
        self.explore_below(read, lowest.unwrap_or(usize::MAX));
        self.explore_above(read, highest.unwrap_or(0));
        let too_old = Vec::from_iter(candidates.iter().filter_map(|it| self.too_old(*it)));
        let too_new = Vec::from_iter(candidates.iter().filter_map(|it| self.too_new(*it)));
        if too_old.is_empty() {
            // Any version before the read excludes the initial absence.
            let given = self
                .versions_before(read)
                .filter_map(|(_, reason)| match reason {
                    Reason::Given(edge) => Some(edge),
                    Reason::Chosen(..) => None,
                });
            conflict.lower_bounds.extend(given.last());
        }
        for (paths, ends, bounds) in [
            (&mut self.below, too_old, &mut conflict.lower_bounds),
            (&mut self.above, too_new, &mut conflict.upper_bounds),
        ] {
            for end in ends {
                for (place, reason) in paths.take_path(end) {
                    let is_nearest =
                        place.node < self.constraints.versions && !place.is_behind_version;
                    match reason {
                        Reason::Given(edge) => bounds.extend(is_nearest.then_some(edge)),
                        Reason::Chosen(read, earlier) => {
                            conflict.choices.extend([read].into_iter().chain(earlier))
                        }
                    }
                }
            }
        }
    }
}
