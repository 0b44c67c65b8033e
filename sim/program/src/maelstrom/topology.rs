//! The neighbours of each node.

use serde::{Deserialize, Serialize};

use crate::text::joined;

/// The neighbours that the workload `broadcast` suggests to each node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Topology {
    /// A square, filled row by row.
    #[default]
    Grid,
    /// A chain.
    Line,
    /// Every node with every other.
    Total,
    /// A binary tree.
    Tree,
    /// The same.
    Tree2,
    /// A tree with three children at each node.
    Tree3,
    /// A tree with four.
    Tree4,
}

impl Topology {
    /// The names of all.
    pub(crate) const NAMES: [&str; 7] =
        ["grid", "line", "total", "tree", "tree2", "tree3", "tree4"];

    /// The neighbours of a node among `count`, in Maelstrom's order.
    fn neighbours(self, node: usize, count: usize) -> Vec<usize> {
        let tree = |width: usize| {
            let parent = node.checked_sub(1).map(|it| it / width);
            let children = node * width + 1..=node * width + width;
            parent.into_iter().chain(children).collect()
        };
        let mut all: Vec<usize> = match self {
            Topology::Grid => {
                let side = (count - 1).isqrt() + 1;
                let column = node % side;
                let right = (column + 1 < side).then_some(node + 1);
                let left = (column > 0).then(|| node - 1);
                let around = [Some(node + side), node.checked_sub(side), right, left];
                around.into_iter().flatten().collect()
            }
            Topology::Line => tree(1),
            Topology::Total => (0..count).collect(),
            Topology::Tree | Topology::Tree2 => tree(2),
            Topology::Tree3 => tree(3),
            Topology::Tree4 => tree(4),
        };
        all.retain(|other| *other < count && *other != node);
        all
    }

    /// The JSON object from each of `count` nodes to its neighbours.
    pub(crate) fn json(self, count: usize) -> String {
        let entry = |node| format!("\"n{node}\":{}", node_list(self.neighbours(node, count)));
        format!("{{{}}}", joined((0..count).map(entry), ","))
    }
}

/// The JSON list of the names of these nodes.
pub(crate) fn node_list(nodes: impl IntoIterator<Item = usize>) -> String {
    let names = nodes.into_iter().map(|node| format!("\"n{node}\""));
    format!("[{}]", joined(names, ","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grid_of_five_is_that_of_maelstrom() {
        assert_eq!(
            Topology::Grid.json(5),
            r#"{"n0":["n3","n1"],"n1":["n4","n2","n0"],"n2":["n1"],"n3":["n0","n4"],"n4":["n1","n3"]}"#
        );
    }

    #[test]
    fn trees_are_filled_level_by_level() {
        assert_eq!(Topology::Tree3.neighbours(1, 6), [0, 4, 5]);
        assert_eq!(Topology::Line.neighbours(1, 6), [0, 2]);
    }

    #[test]
    fn every_topology_is_symmetric_and_connected() {
        let all =
            Topology::NAMES.map(|name| serde_json::from_value::<Topology>(name.into()).unwrap());
        for (topology, count) in all.iter().flat_map(|it| (1..30).map(move |n| (it, n))) {
            for node in 0..count {
                let neighbours = topology.neighbours(node, count);
                let knows_it = |other: &usize| topology.neighbours(*other, count).contains(&node);
                assert!(neighbours.iter().all(knows_it), "{topology:?} of {count}");
                assert!(node == 0 || neighbours.iter().any(|other| *other < node));
            }
        }
    }
}
