//! Nodes in the text of a violation.

use netsplit::NodeId;

/// Names of nodes of any class: `n1 m2`, or `none`.
pub fn node_list<'a>(nodes: impl IntoIterator<Item = &'a NodeId>) -> String {
    let names: Vec<String> = nodes.into_iter().map(ToString::to_string).collect();
    if names.is_empty() {
        return "none".into();
    }
    names.join(" ")
}
