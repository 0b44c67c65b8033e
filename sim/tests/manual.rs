//! Schema and manual of scenario files: the committed files are up to date, and agree with the reader.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::Command;

use netsplit_report::{editor_schema, schema};
use netsplit_sim::{modes, shipped};
use serde_json::{Map, Value};

use crate::manual_examples::{all_pages, complete, examples, first_accepting_mode, manual, read};

fn printed(args: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_netsplit"))
        .args(args)
        .output()
        .expect("the binary runs");
    assert_eq!(output.status.code(), Some(0));
    String::from_utf8(output.stdout).expect("the form is text")
}

fn committed(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../scenarios")
        .join(file);
    fs::read_to_string(path).expect("the form is committed")
}

fn schema() -> Value {
    serde_json::from_str(&printed(&["schema"])).expect("the schema is JSON")
}

#[test]
fn committed_schema_is_up_to_date() {
    let (printed, committed) = (printed(&["schema"]), committed("scenario.schema.json"));
    let again = "cargo run --release -- schema > scenarios/scenario.schema.json";
    assert!(
        printed == committed,
        "scenarios/scenario.schema.json is stale: {again}"
    );
}

#[test]
fn committed_manual_is_up_to_date() {
    let again = "cargo run --release -- schema --readme > scenarios/README.md";
    assert!(
        printed(&["schema", "--readme"]) == committed("README.md"),
        "scenarios/README.md is stale: {again}"
    );
    for mode in modes::all() {
        let page = format!("{}/README.md", mode.name().replace("system", "systems"));
        let again = format!("schema --readme {} > scenarios/{page}", mode.name());
        assert!(
            printed(&["schema", "--readme", mode.name()]) == committed(&page),
            "scenarios/{page} is stale: cargo run --release -- {again}"
        );
    }
}

/// Calls a function with each table of a JSON document.
fn each_table(part: &Value, seen: &mut impl FnMut(&Map<String, Value>)) {
    match part {
        Value::Object(table) => {
            seen(table);
            table.values().for_each(|part| each_table(part, seen));
        }
        Value::Array(all) => all.iter().for_each(|part| each_table(part, seen)),
        _ => {}
    }
}

/// The engine of Even Better TOML overflows its stack at an `allOf`, and ignores the text beside a `$ref`.
#[test]
fn schema_for_editors_has_no_keyword_that_taplo_fails_at() {
    let of_one = modes::SHIPPED.map(|mode| editor_schema::of(&[mode]));
    for schema in of_one.iter().chain([&schema()]) {
        let mut references = 0;
        each_table(schema, &mut |table| {
            assert!(!table.contains_key("allOf"), "{table:?}");
            references += usize::from(table.contains_key("$ref"));
        });
        assert_eq!(references, 3, "one for each array of tables");
        let top = schema["properties"].as_object().expect("a file has keys");
        for (name, part) in top {
            let texts = ["description", "markdownDescription"];
            let has_text = texts.iter().any(|text| part[text].is_string());
            assert!(has_text, "{name} has no text");
        }
    }
}

#[test]
fn examples_in_manual_are_valid() {
    assert!(!examples().is_empty());
}

#[test]
fn every_fault_is_in_manual_and_list() {
    let (manual, form) = (manual(), schema::docs(&modes::SHIPPED));
    let list = printed(&["list"]);
    let common = form.of_every_fault();
    let table = form.named("Fault")["properties"]
        .as_object()
        .expect("faults have keys");
    assert_eq!(common.len() + form.faults().len(), table.len());
    for key in &common {
        assert!(
            manual.contains(&format!("| `{}`", key.name)),
            "{}",
            key.name
        );
        assert!(
            list.contains(&format!("\n    {}", key.name)),
            "{}",
            key.name
        );
    }
    for fault in form.faults() {
        let name = fault.key.name;
        assert!(
            [
                "network", "process", "disk", "clock", "dns", "queue", "client", "operator"
            ]
            .contains(&fault.kind),
            "{name}"
        );
        assert!(!fault.key.examples().is_empty(), "{name} has an example");
        assert!(manual.contains(&format!("#### `{name}`\n")), "{name}");
        assert!(list.contains(&format!("\n    {name} = ")), "{name}");
    }
    assert!(
        !manual.contains("{{"),
        "every mark in the prose is replaced"
    );
}

#[test]
fn tables_in_manual_have_rows() {
    let pages = all_pages();
    let empty = pages.find("---|\n\n").map(|at| &pages[..at]);
    let heading = empty.and_then(|before| before.rsplit("\n#").next());
    assert_eq!(heading, None, "a table has no rows");
    let is_unexplained = |row: &&str| row.ends_with("` |  |");
    assert_eq!(pages.lines().find(is_unexplained), None);
}

#[test]
fn flap_is_accepted_except_where_manual_excludes_it() {
    let (form, modes) = (schema::docs(&modes::SHIPPED), modes::SHIPPED);
    let common = form.of_every_fault();
    let flap = common
        .iter()
        .find(|key| key.name == "flap")
        .expect("faults can flap");
    for fault in form.faults() {
        let name = fault.key.name;
        let lasts = if fault.is_instant {
            ""
        } else {
            "for = \"1s\"\n"
        };
        for example in fault.key.examples() {
            let snippet =
                |flap| format!("[[fault]]\nat = \"2s\"\n{flap}{name} = {example}\n{lasts}");
            let Some(mode) = first_accepting_mode(&modes, &snippet("")) else {
                continue;
            };
            let is_read = read(&complete(mode, &snippet("flap = \"1ms\"\n"))).is_ok();
            assert_eq!(
                is_read,
                !flap.about.contains(&format!("`{name}`")),
                "{name}"
            );
        }
    }
}

#[test]
fn every_key_has_a_description() {
    let docs = schema::docs(&modes::SHIPPED);
    let schema = docs.root();
    let definitions = schema["definitions"]
        .as_object()
        .expect("the schema has definitions");
    let tables = definitions
        .iter()
        .map(|(name, table)| (name.as_str(), table));
    for (name, table) in tables.chain([("the file", schema)]) {
        for (key, part) in table["properties"].as_object().into_iter().flatten() {
            let about = part["description"].as_str().unwrap_or_default();
            assert!(about.ends_with('.'), "`{key}` of {name}: {about}");
        }
    }
    let distributions = &schema["definitions"]["Distribution"]["oneOf"];
    for distribution in distributions.as_array().expect("there are distributions") {
        assert!(distribution["description"].is_string(), "{distribution}");
    }
}

#[test]
fn every_option_has_a_description() {
    let mut options = 0;
    for mode in modes::SHIPPED {
        let schema = printed(&["schema", mode.name()]);
        let schema: Value = serde_json::from_str(&schema).expect("it is JSON");
        let mut bare = Vec::new();
        each_table(&schema["properties"]["options"], &mut |table| {
            let keys = table.get("properties").and_then(Value::as_object);
            for (key, option) in keys.into_iter().flatten() {
                options += 1;
                if option.get("properties").is_none() && option.get("description").is_none() {
                    bare.push(key.clone());
                }
            }
        });
        assert!(
            bare.is_empty(),
            "`OPTION_DOCS` of {} lacks doc comments: {bare:?}",
            mode.name()
        );
    }
    assert!(options > 0);
}

#[test]
fn every_invariant_has_a_description() {
    for mode in modes::SHIPPED {
        let lines = mode
            .describe()
            .into_iter()
            .find(|(heading, _)| *heading == "invariants");
        for line in lines.expect("each mode lists them").1 {
            assert!(
                line.contains(": "),
                "`Invariants::DOCS` of {} has no row for {line}",
                mode.name()
            );
        }
    }
}

#[test]
fn schema_comment_is_not_part_of_story() {
    let scenario = complete(modes::SHIPPED[0], "");
    for top in [
        "#:schema ../scenario.schema.json\n",
        "#:schema ../scenario.schema.json\n\n",
        "",
    ] {
        let text = format!("{top}# Nothing goes wrong.\n# All is well.\n{scenario}");
        let story = read(&text).ok().map(|scenario| scenario.story().to_owned());
        assert_eq!(
            story.as_deref(),
            Some("Nothing goes wrong.\nAll is well."),
            "{text}"
        );
    }
}

#[test]
fn folder_of_scenarios_may_contain_other_files() {
    assert!(
        shipped::all()
            .iter()
            .all(|source| source.path.ends_with(".toml"))
    );
    let folder = tempfile::tempdir().expect("a folder for scenarios");
    let files = [
        ("README.md", manual()),
        ("scenario.schema.json", schema().to_string()),
        (
            "quiet.toml",
            complete(
                modes::SHIPPED[0],
                "duration = '1s'\nexpect.untested = 'workload'",
            ),
        ),
    ];
    for (name, text) in files {
        fs::write(folder.path().join(name), text).expect("the file is written");
    }
    let text = printed(&["run", &folder.path().display().to_string()]);
    assert!(text.contains("quiet") && !text.contains("README"), "{text}");
}
