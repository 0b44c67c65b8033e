//! JSON Schema of the scenario files of several modes.

use netsplit_format::schema::{DEFINITIONS, common, name_of};
use serde_json::{Map, Value, json};

use crate::modes::AnyMode;
use crate::scenario::schema_docs::SchemaDocs;

/// Schema of scenarios of these modes. A file that extends another needs no key but its mode.
pub fn of(modes: &[&dyn AnyMode]) -> Value {
    let mut schema = of_whole_files(modes);
    let required = std::mem::replace(&mut schema["required"], json!(["mode"]));
    let of_workload =
        std::mem::replace(&mut schema[DEFINITIONS]["Workload"]["required"], json!([]));
    // The workloads of programs have a mix of their own.
    let programs = modes.iter().filter(|mode| mode.info().is_supervised);
    let is_program = Vec::from_iter(
        programs.map(|mode| json!({ "properties": { "mode": { "const": mode.name() } } })),
    );
    let workload = |required| json!({ "properties": { "workload": { "required": required } } });
    let of_whole_file = json!({
        "required": required,
        "if": { "anyOf": ([vec![json!(false)], is_program].concat()) },
        "then": workload(json!(["clients", "rate"])),
        "else": workload(of_workload),
    });
    // Each file has a mode, and the `if` of the top is taken for that.
    schema["dependencies"] =
        json!({ "mode": { "if": { "required": ["extends"] }, "else": of_whole_file } });
    schema
}

fn of_whole_files(modes: &[&dyn AnyMode]) -> Value {
    let mut schema = common();
    let names: Vec<&str> = modes.iter().map(|mode| mode.name()).collect();
    let narrowed = |mode: &&dyn AnyMode| {
        json!({
            "if": { "properties": { "mode": { "const": mode.name() } }, "required": ["mode"] },
            "then": narrowed(&schema, &schema[DEFINITIONS], &mode.schema()),
        })
    };
    let all: Value = modes.iter().map(narrowed).collect();
    schema[DEFINITIONS]["Mode"]["enum"] = json!(names);
    schema["allOf"] = all;
    schema
}

/// Documentation of the keys of scenarios of these modes.
pub fn docs(modes: &[&dyn AnyMode]) -> SchemaDocs {
    SchemaDocs::new(of_whole_files(modes))
}

/// Replacements of a mode for the definitions below a part of the schema.
fn narrowed(part: &Value, definitions: &Value, words: &Map<String, Value>) -> Option<Value> {
    if let Some(name) = name_of(part) {
        return match words.get(name) {
            Some(words) => Some(words.clone()),
            None => narrowed(&definitions[name], definitions, words),
        };
    }
    if let Some(items) = part.get("items") {
        return narrowed(items, definitions, words).map(|items| json!({ "items": items }));
    }
    let narrower = |(key, part): (&String, &Value)| {
        narrowed(part, definitions, words).map(|part| (key.clone(), part))
    };
    let keys = part.get("properties")?.as_object()?.iter();
    let keys: Map<String, Value> = keys.filter_map(narrower).collect();
    (!keys.is_empty()).then(|| json!({ "properties": keys }))
}
