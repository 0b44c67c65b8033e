//! Schema and manual of scenario files: the committed files are up to date, and agree with the reader.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::Command;

use jsonschema::Validator;
use netsplit_report::{editor_schema, schema};
use netsplit_sim::shipped;
use netsplit_sim::{AnyMode, modes};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{ScenarioError, Source};
use serde_json::{Map, Value, json};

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

fn manual() -> String {
    netsplit_report::manual::render(&modes::SHIPPED)
}

/// The manual with the pages of all modes.
fn all_pages() -> String {
    let pages = modes::SHIPPED.map(netsplit_report::manual::page);
    manual() + &pages.concat()
}

fn validator(schema: &Value) -> Validator {
    jsonschema::validator_for(schema).expect("the schema is one")
}

fn conforms(validator: &Validator, scenario: &str) -> Result<(), String> {
    let scenario: Value = toml::from_str(scenario).expect("the scenario is TOML");
    let errors: Vec<String> = validator
        .iter_errors(&scenario)
        .map(|error| format!("{}: {error}", error.instance_path()))
        .collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(errors.join("\n"))
    }
}

fn read(text: &str) -> Result<Box<dyn Runnable>, ScenarioError> {
    let source = Source {
        path: "manual.toml".into(),
        text: text.into(),
    };
    modes::read(&modes::SHIPPED, &source)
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

#[test]
fn shipped_scenarios_match_schema_of_all_modes_and_of_their_own() {
    let of_all = validator(&schema());
    let of_modes = modes::SHIPPED.map(|mode| validator(&editor_schema::of(&[mode])));
    for source in shipped::all() {
        assert_eq!(conforms(&of_all, &source.text), Ok(()), "{}", source.path);
        let mut valid = of_modes.iter().map(|one| conforms(one, &source.text));
        assert!(valid.any(|result| result.is_ok()), "{}", source.path);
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
fn other_spellings_are_valid_for_schema_and_reader() {
    let schema = validator(&schema());
    for (from, to) in [
        ("\"5s\"", "\"1m30s\""),
        ("\"5s\"", "\"2min\""),
        ("\"5s\"", "\"3 seconds\""),
        ("\"1s\"", "\"1s .. 1500 ms\""),
        ("\"50/s\"", "\"200/sec\""),
        ("\"50/s\"", "\"0.5/s\""),
        ("\"50/s\"", "\"30 / minute\""),
    ] {
        let text = VALID.replacen(from, to, 1);
        assert_eq!(conforms(&schema, &text), Ok(()), "{to}");
        let problem = read(&text).err().map(|problem| problem.to_string());
        assert_eq!(problem, None, "{to}");
    }
}

const VALID: &str = r#"
mode = "raft"
nodes = 5
seeds = "0..2"
duration = "5s"
bug = "forgets_vote"

[options]
heartbeat = "50ms"
batch = 8

[workload]
clients = 2
rate = "50/s"
mix = { put = 3 }

[[fault]]
at = "1s"
partition = "halves"
for = "2s"

[expect]
sometimes = ["becomes leader"]
"#;

#[test]
fn invalid_scenarios_fail_schema_and_reader() {
    let schema = validator(&schema());
    assert_eq!(conforms(&schema, VALID), Ok(()));
    assert_eq!(
        read(VALID)
            .map(|_| ())
            .map_err(|problem| problem.to_string()),
        Ok(())
    );
    for (change, to) in [
        ("nodes = 5", "nodes = 5\nduratoin = \"1s\""),
        ("partition =", "partitoin ="),
        ("duration = \"5s\"", "duration = \"5\""),
        ("duration = \"5s\"", "duration = 5"),
        ("at = \"1s\"", "at = \"1s..\""),
        ("seeds = \"0..2\"\n", ""),
        ("seeds = \"0..2\"", "seeds = \"2\""),
        ("\"halves\"", "\"half\""),
        ("\"halves\"", "[\"leader\"]"),
        ("heartbeat = \"50ms\"", "heartbeat = 50"),
        ("heartbeat = \"50ms\"", "heartbeat = \"40ms..50ms\""),
        ("heartbeat = \"50ms\"", "hartbeat = \"50ms\""),
        ("batch = 8", "batch = \"8\""),
        ("\"raft\"", "\"rafd\""),
        ("\"raft\"", "\"\""),
        ("nodes = 5", "nodes = 50"),
        ("clients = 2", "clients = 0"),
        ("{ put = 3 }", "{ putt = 3 }"),
        ("\"forgets_vote\"", "\"forgets_votes\""),
        ("\"becomes leader\"", "\"become leader\""),
        ("for = \"2s\"\n", ""),
        ("partition = \"halves\"", "drop = { message = \"apend\" }"),
        (
            "partition = \"halves\"",
            "drop_queue = { on = \"any\", queue = \"reads\" }",
        ),
        (
            "partition = \"halves\"",
            "crash_at = { on = \"any\", after = \"nothing\" }",
        ),
        ("partition = \"halves\"", "flaky_link = { loss = 1.5 }"),
        (
            "[options]",
            "[network]\nlatency = { normal = { mean = \"1ms\" } }\n[options]",
        ),
    ] {
        assert!(
            VALID.contains(change),
            "`{change}` is in the valid scenario"
        );
        let bad = VALID.replacen(change, to, 1);
        assert!(conforms(&schema, &bad).is_err(), "valid with `{to}`");
        assert!(read(&bad).is_err(), "read with `{to}`");
    }
}

/// A complete scenario around a snippet.
fn complete(mode: &dyn AnyMode, snippet: &str) -> String {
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
fn first_accepting_mode<'a>(modes: &[&'a dyn AnyMode], snippet: &str) -> Option<&'a dyn AnyMode> {
    let mut modes = modes.iter().copied();
    modes.find(|mode| read(&complete(*mode, snippet)).is_ok())
}

#[test]
fn examples_in_manual_are_valid() {
    let (manual, schema, modes) = (all_pages(), validator(&schema()), modes::SHIPPED);
    let mut whole = 0;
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
                problem.contains("does not use the name service"),
                "{problem}"
            );
            continue;
        };
        let text = if table.contains_key("workload") {
            whole += 1;
            let source = Source::new("example.toml", *block);
            assert_eq!(crate::ineffective_scenarios::warnings(&source), None);
            (*block).to_owned()
        } else {
            complete(mode, block)
        };
        let problem = read(&text).err().map(|problem| problem.to_string());
        assert_eq!(problem, None, "\n{text}");
        assert_eq!(conforms(&schema, &text), Ok(()), "\n{text}");
    }
    assert_eq!(whole, 2, "examples that are whole");
    assert!(
        blocks.len() > schema::docs(&modes).faults().len(),
        "{} examples",
        blocks.len()
    );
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
            ["network", "process", "disk", "clock", "dns", "queue"].contains(&fault.kind),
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
