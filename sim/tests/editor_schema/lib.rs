//! The schema for editors accepts and refuses what the reader of scenarios does.
#![cfg(test)]

#[path = "../manual_examples.rs"]
mod manual_examples;

use jsonschema::Validator;
use netsplit_report::editor_schema;
use netsplit_sim::{modes, shipped};
use serde_json::Value;

use self::manual_examples::{examples, read};

/// The suite compares this file with what `netsplit schema` prints.
fn schema() -> Value {
    let text = include_str!("../../../scenarios/scenario.schema.json");
    serde_json::from_str(text).expect("the schema is JSON")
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

#[test]
fn examples_in_manual_match_schema() {
    let schema = validator(&schema());
    for text in examples() {
        assert_eq!(conforms(&schema, &text), Ok(()), "\n{text}");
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
