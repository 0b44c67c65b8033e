//! Replaces the faults of a scenario by those that happened in a run: each once, at a fixed time, with named nodes.

use netsplit::{SortedSet, Span, Time};
use netsplit_testbed::faults::{kinds, pin};
use netsplit_testbed::world::FaultRecord;
use toml::{Table, Value};

use super::identities::id_of;

/// Keys of a fault other than its effect.
pub(super) const WHEN: [&str; 8] = ["at", "after", "delay", "every", "for", "flap", "only", "id"];

/// Replaces the `[[fault]]`s of a scenario by the records of a run whose times count from `origin`; `None` if that changes nothing.
///
/// The first table that a fault becomes keeps its `id`, if it has one. The others get new ones, from `unused` on.
pub(super) fn resolve(
    faults: &[Table],
    records: &[FaultRecord],
    origin: Time,
    unused: i64,
) -> Option<Vec<Table>> {
    let (mut all, mut taken, mut new_ids) = (Vec::new(), SortedSet::new(), unused..);
    for record in records {
        let Some(fault) = record.spec.and_then(|index| faults.get(index)) else {
            continue;
        };
        let Some((key, effect)) = fault.iter().find(|(key, _)| !WHEN.contains(&key.as_str()))
        else {
            continue;
        };
        // A point says more than a time and a node, and stays right when the system changes.
        if fault.get("after").is_some_and(Value::is_table) {
            all.extend((!all.contains(fault)).then(|| fault.clone()));
            continue;
        }
        let is_conditional = kinds().any(|kind| kind.key == key && kind.is_conditional);
        for part in &record.parts {
            // Of its two records, the one in which it was set counts, and not the one in which it struck.
            if is_conditional && part.from < Time::NEVER {
                continue;
            }
            for (key, effect) in pin(key, effect, &part.groups) {
                let mut one = Table::new();
                let at = if is_conditional { record.at } else { part.from };
                one.insert("at".into(), text(at.since(origin)));
                if part.until < Time::NEVER {
                    one.insert("for".into(), text(part.until.since(part.from)));
                } else if let Some(lasts) = fault.get("for") {
                    one.insert("for".into(), lasts.clone());
                }
                if let Some(flap) = fault.get("flap") {
                    one.insert("flap".into(), flap.clone());
                }
                one.insert(key, effect);
                let id = id_of(fault).and_then(|id| match taken.insert(id) {
                    true => Some(id),
                    false => new_ids.next(),
                });
                one.extend(id.map(|id| ("id".to_owned(), id.into())));
                all.push(one);
            }
        }
    }
    (all != faults).then_some(all)
}

fn text(span: Span) -> Value {
    Value::String(span.to_string())
}

#[cfg(test)]
mod tests {
    use netsplit::NodeId;
    use netsplit_testbed::world::FaultPart;

    use super::*;

    fn resolved(text: &str, groups: &[&[u32]]) -> Vec<Table> {
        let fault: Table = text.parse().expect("it is TOML");
        let ids = |group: &&[u32]| {
            group
                .iter()
                .map(|number| NodeId::new('n', *number))
                .collect()
        };
        let at = |millis| Time::ZERO + Span::millis(millis);
        let record = FaultRecord {
            at: at(1500),
            text: String::new(),
            spec: Some(0),
            parts: vec![FaultPart {
                groups: groups.iter().map(ids).collect(),
                from: at(1500),
                until: at(1700),
            }],
        };
        resolve(&[fault], &[record], Time::ZERO, 1).expect("the targets have other names")
    }

    fn line(faults: &[Table]) -> String {
        let lines = faults
            .iter()
            .map(|fault| Value::Table(fault.clone()).to_string());
        lines.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn resolved_faults_name_the_affected_nodes() {
        let when = "at = '1s..2s'\nevery = '5s'\nfor = '1ms..1s'\n";
        let cases = [
            (
                "partition = ['leader', 'others']",
                "partition = [\"n1\", [\"n2\", \"n3\"]]",
            ),
            (
                "partition_one_way = { from = 'leader', to = 'others' }",
                "partition_one_way = { from = \"n1\", to = [\"n2\", \"n3\"] }",
            ),
            (
                "slow_disk = { on = 'any', factor = 3 }",
                "slow_disk = { on = \"n1\", factor = 3 }",
            ),
        ];
        for (effect, expected) in cases {
            let faults = resolved(&format!("{when}{effect}"), &[&[1], &[2, 3]]);
            assert_eq!(
                line(&faults),
                format!("{{ at = \"1.5s\", for = \"200ms\", {expected} }}")
            );
        }
    }

    #[test]
    fn resolved_bridge_has_two_sides_without_the_bridge_node() {
        let when = "at = '1s'\nfor = '1s'\n";
        let faults = resolved(&format!("{when}partition = 'bridge'"), &[&[1], &[2], &[3]]);
        assert!(line(&faults).ends_with("partition = [\"n1\", \"n3\"] }"));
    }
}
