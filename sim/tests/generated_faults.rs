//! Generated faults are able to take effect.
#![cfg(feature = "modes")]

use netsplit::raft::Raft;
use netsplit::sibling_quorum::SiblingQuorum;
use netsplit::zone_sync::ZoneSync;
use netsplit_sim::AnyMode;
use toml::{Table, Value};

/// Faults of the scenarios of 400 seeds, in order.
fn faults_of(mode: &dyn AnyMode) -> Vec<Table> {
    let of_seed = |seed| {
        let mut scenario: Table = mode
            .draw(seed, None)
            .expect("it is drawn")
            .text
            .parse()
            .expect("it is TOML");
        Some(
            scenario
                .remove("fault")?
                .try_into::<Vec<Table>>()
                .expect("tables"),
        )
    };
    (0..400).filter_map(of_seed).flatten().collect()
}

#[test]
fn no_link_leads_from_a_node_to_itself() {
    let faults = faults_of(&Raft);
    let values = faults.iter().flat_map(Table::values);
    let links: Vec<_> = values
        .filter_map(|it| Some([it.get("from")?.as_str()?, it.get("to")?.as_str()?]))
        .collect();
    assert!(links.contains(&["any"; 2]));
    assert!(!links.contains(&["leader"; 2]) && !links.contains(&["that_node"; 2]));
}

#[test]
fn class_may_crash_but_not_lose_all_its_disks() {
    let faults = faults_of(&SiblingQuorum);
    let class = Value::from("controllers");
    let hits_class = |key| faults.iter().any(|fault| fault.get(key) == Some(&class));
    assert!(hits_class("crash"));
    assert!(!hits_class("wipe") && !hits_class("corrupt_disk"));
}

#[test]
fn stale_dns_reaches_clients_and_begins_with_the_removal_of_a_server() {
    let faults = faults_of(&ZoneSync);
    let is_stale = |dns: &Value| dns["answer"].as_str() == Some("stale");
    let pairs = faults.iter().zip(&faults[1..]);
    let mut pairs = pairs
        .filter(|(it, _)| it.get("dns_fault").is_some_and(is_stale))
        .peekable();
    assert!(pairs.peek().is_some());
    for (stale, removal) in pairs {
        assert_eq!(stale["dns_fault"]["on"], vec!["all", "clients"].into());
        assert!(removal.contains_key("dns_remove"));
        for key in ["at", "delay", "every"] {
            assert_eq!(stale.get(key), removal.get(key));
            let time = stale.get(key).and_then(Value::as_str);
            assert!(time.is_none_or(|it| !it.contains("..")), "{stale:?}");
        }
    }
}
