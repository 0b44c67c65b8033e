//! Lists of faults for tests that must cover every kind.

use netsplit_sim::scenario::schema_docs::SchemaDocs;

/// Key of a fault that is written as `key = value`.
pub(crate) fn key_of(effect: &str) -> &str {
    effect.split_once(" = ").map_or(effect, |(key, _)| key)
}

/// The listed faults, and each other kind at `target`, apart from the `excluded` keys.
///
/// # Panics
/// If a kind that needs more than a target is neither listed nor excluded.
pub(crate) fn complete(listed: &[&str], excluded: &[&str], target: &str) -> Vec<String> {
    let docs = SchemaDocs::common();
    let mut all: Vec<String> = listed.iter().map(ToString::to_string).collect();
    for fault in docs.faults() {
        let key = fault.key.name;
        if !excluded.contains(&key) && !listed.iter().any(|effect| key_of(effect) == key) {
            let value = docs.write(fault.key.part);
            assert_eq!(value, "NAMES", "add `{key}` to the list {listed:#?}");
            all.push(format!("{key} = '{target}'"));
        }
    }
    all
}
