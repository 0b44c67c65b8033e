//! The manual of scenario files, and its examples. The package in `editor_schema/` includes this file too.

use netsplit_report::schema;
use netsplit_sim::run::Runnable;
use netsplit_sim::{AnyMode, ScenarioError, Source, modes};
use serde_json::{Value, json};

pub(crate) fn manual() -> String {
    netsplit_report::manual::render(&modes::SHIPPED)
}

/// The manual with the pages of all modes.
pub(crate) fn all_pages() -> String {
    let pages = modes::SHIPPED.map(netsplit_report::manual::page);
    manual() + &pages.concat()
}

pub(crate) fn read(text: &str) -> Result<Box<dyn Runnable>, ScenarioError> {
    let source = Source {
        path: "manual.toml".into(),
        text: text.into(),
    };
    modes::read(&modes::SHIPPED, &source)
}

/// A complete scenario around a snippet.
pub(crate) fn complete(mode: &dyn AnyMode, snippet: &str) -> String {
    let schema = mode.schema();
    let operations = schema["Mix"]["properties"]
        .as_object()
        .expect("a mode has operations");
    let operation = operations.keys().next().expect("a mode has an operation");
    // Five servers, or five of each class where the mode allows it.
    let classes = schema["Nodes"]["properties"].as_object();
    let nodes = classes.map_or(json!(5), |classes| {
        let number = |class: &Value| class["maximum"].as_u64().map_or(5, |most| most.min(5));
        classes
            .iter()
            .map(|(name, class)| (name.clone(), json!(number(class))))
            .collect()
    });
    let base = json!({
        "mode": mode.name(),
        "nodes": nodes,
        "seeds": "0..1",
        "duration": "20s",
        "machine": "gce_8_vcpu",
        "zones": 2,
        "workload": { "clients": 2, "rate": "10/s", "mix": { operation: 1 } },
    });
    let mut whole: toml::Table = toml::Table::try_from(base).expect("the scenario is TOML");
    let snippet: toml::Table = toml::from_str(snippet).expect("the snippet is TOML");
    // Faults beyond the fault model are accepted only if a violation is expected.
    if snippet
        .get("fault")
        .is_some_and(|faults| faults.to_string().contains("lying_fsync"))
    {
        let expect = json!({ "violated": "recovers" });
        whole.extend([(
            "expect".to_owned(),
            toml::Value::try_from(expect).expect("it is TOML"),
        )]);
    }
    whole.extend(snippet);
    toml::to_string(&whole).expect("the scenario is written")
}

/// The first mode that accepts a snippet. Some modes use no name service or no streams.
pub(crate) fn first_accepting_mode<'a>(
    modes: &[&'a dyn AnyMode],
    snippet: &str,
) -> Option<&'a dyn AnyMode> {
    let mut modes = modes.iter().copied();
    modes.find(|mode| read(&complete(*mode, snippet)).is_ok())
}

/// Each example of the manual as a whole scenario, which the reader has accepted.
pub(crate) fn examples() -> Vec<String> {
    let (manual, modes) = (all_pages(), modes::SHIPPED);
    let (mut whole, mut examples) = (0, Vec::new());
    let blocks: Vec<&str> = manual
        .split("```toml\n")
        .skip(1)
        .filter_map(|rest| Some(rest.split_once("```")?.0))
        .collect();
    for block in &blocks {
        let table: toml::Table = toml::from_str(block).expect("the example is TOML");
        let named = |mode: &&&dyn AnyMode| {
            table
                .get("mode")
                .is_some_and(|name| name.as_str() == Some(mode.name()))
        };
        let named = modes.iter().find(named).copied();
        let Some(mode) = named.or_else(|| first_accepting_mode(&modes, block)) else {
            let problem = read(&complete(modes[0], block)).err();
            let problem = problem.expect("no mode uses the name service").to_string();
            assert!(
                problem.contains("does not use the name service")
                    || problem.contains("has no real servers"),
                "{problem}"
            );
            continue;
        };
        let text = if table.contains_key("workload") {
            whole += 1;
            let warnings = read(block).map(|it| it.warnings().len());
            assert_eq!(
                warnings.ok(),
                Some(0),
                "
{block}"
            );
            (*block).to_owned()
        } else {
            complete(mode, block)
        };
        let problem = read(&text).err().map(|problem| problem.to_string());
        assert_eq!(problem, None, "\n{text}");
        examples.push(text);
    }
    assert_eq!(whole, 2, "examples that are whole");
    assert!(
        blocks.len() > schema::docs(&modes).faults().len(),
        "{} examples",
        blocks.len()
    );
    examples
}
