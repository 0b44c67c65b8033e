//! Names of nodes in a scenario that has lost some of them.

use netsplit::{NodeId, SortedMap, SortedSet};
use netsplit_testbed::scenario::document::Document;
use toml::Value;

/// Variants of a scenario in which zones and faults name no node of a class above `number`. A target gets a number that no fault
/// has, or leaves its list.
///
/// Only the mode knows the letter of a class, so there is a variant for each letter.
pub(super) fn without_nodes_above(document: &Document, number: i64) -> Vec<Document> {
    let named_in = |key| document.at(&[key]).map(nodes_in).unwrap_or_default();
    let (targets, members) = (named_in("fault"), named_in("zones"));
    let is_above = |node: &&NodeId| i64::from(node.number()) > number;
    let above: SortedSet<NodeId> = targets
        .iter()
        .chain(&members)
        .filter(is_above)
        .copied()
        .collect();
    let letters: SortedSet<char> = above.iter().map(|node| node.letter()).collect();
    let variant = |letter: char| {
        let removed = || above.iter().filter(|node| node.letter() == letter);
        let lower = (1..=number).filter_map(|number| format!("{letter}{number}").parse().ok());
        let mut unused = lower.filter(|node| !targets.contains(node));
        let in_faults = removed().filter(|node| targets.contains(node));
        let in_faults = in_faults.map(|node| (*node, unused.next())).collect();
        let in_zones = removed().map(|node| (*node, None)).collect();
        let with = |document: &Document, key, names| {
            document.with(
                &[key],
                document.at(&[key]).and_then(|it| renamed(it, &names)),
            )
        };
        with(&with(document, "fault", in_faults), "zones", in_zones)
    };
    letters.into_iter().map(variant).collect()
}

fn nodes_in(value: &Value) -> Vec<NodeId> {
    match value {
        Value::String(name) => name.parse().into_iter().collect(),
        Value::Array(all) => all.iter().flat_map(nodes_in).collect(),
        Value::Table(table) => table.values().flat_map(nodes_in).collect(),
        _ => Vec::new(),
    }
}

/// The value with new names for nodes, and without those that get none.
fn renamed(value: &Value, names: &SortedMap<NodeId, Option<NodeId>>) -> Option<Value> {
    Some(match value {
        Value::String(name) => match name.parse().ok().and_then(|node: NodeId| names.get(&node)) {
            Some(new) => (*new)?.to_string().into(),
            None => value.clone(),
        },
        Value::Array(all) => Value::Array(all.iter().filter_map(|it| renamed(it, names)).collect()),
        Value::Table(table) => {
            // The key stays, since a link without `from` would begin at every node.
            let or_nobody = |value| renamed(value, names).unwrap_or(Value::Array(Vec::new()));
            Value::Table(
                table
                    .iter()
                    .map(|(key, it)| (key.clone(), or_nobody(it)))
                    .collect(),
            )
        }
        _ => value.clone(),
    })
}
