//! Names of nodes in a scenario that has lost some of them.

use netsplit::{NodeId, SortedMap, SortedSet};
use netsplit_testbed::scenario::document::Document;
use toml::Value;

/// New name of each node that changes; none if it leaves its list.
type Names = SortedMap<NodeId, Option<NodeId>>;

/// Variants of a scenario in which zones and faults name only `count` nodes of a class, whose numbers start at `first`. In one
/// variant a target above them gets a number that no fault has, or leaves its list. In another all names move down and the lowest
/// leave, which keeps the side of a partition that has the last nodes.
///
/// Only the mode knows the letter of a class, so there are variants for each letter.
pub(super) fn without_nodes_above(document: &Document, first: i64, count: i64) -> Vec<Document> {
    let named_in = |key| document.at(&[key]).map(nodes_in).unwrap_or_default();
    let (targets, members) = (named_in("fault"), named_in("zones"));
    let named: SortedSet<NodeId> = targets.iter().chain(&members).copied().collect();
    let (last, number) = (first + count - 1, |node: &NodeId| i64::from(node.number()));
    let is_above = |node: &&NodeId| number(node) > last;
    let letters: SortedSet<char> = named
        .iter()
        .filter(is_above)
        .map(|it| it.letter())
        .collect();
    let with = |in_faults: &Names, in_zones: &Names| {
        let value = |key, names| document.at(&[key]).and_then(|it| renamed(it, names));
        let document = document.with(&["fault"], value("fault", in_faults));
        document.with(&["zones"], value("zones", in_zones))
    };
    let mut variants = Vec::new();
    for letter in letters {
        let class = || named.iter().filter(|node| node.letter() == letter);
        let node = |number: i64| {
            let name = (number >= first).then(|| format!("{letter}{number}"));
            name?.parse::<NodeId>().ok()
        };
        let mut unused = (first..=last)
            .filter_map(node)
            .filter(|it| !targets.contains(it));
        let in_faults = class().filter(is_above).filter(|it| targets.contains(it));
        let in_faults = in_faults.map(|it| (*it, unused.next())).collect();
        let in_zones = class().filter(is_above).map(|it| (*it, None)).collect();
        variants.push(with(&in_faults, &in_zones));
        let excess = class().map(number).max().unwrap_or(last) - last;
        let lower = class().map(|it| (*it, node(number(it) - excess))).collect();
        variants.push(with(&lower, &lower));
    }
    variants.dedup();
    variants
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
fn renamed(value: &Value, names: &Names) -> Option<Value> {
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
