//! JSON Schema of scenario files, for the manual and error messages.
//!
//! It is generated from the types that read the file. Each mode has replacements for the definitions in which modes differ.

use netsplit::{NodeClass, SpanRange};
use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Map, Value, json};

use super::file::File;
use super::mode_info::{ModeInfo, USUAL_SERVERS};
use super::option_docs;
use super::values::RANGE;

/// Path of release 0.1.0.
#[doc(hidden)]
pub use crate::report::schema::of;

/// Schema without a mode.
pub(crate) fn common() -> Value {
    SchemaSettings::draft07()
        .with_transform(RecursiveTransform(as_toml))
        .into_generator()
        .into_root_schema_for::<File>()
        .to_value()
}

/// Key of the definitions.
pub(crate) const DEFINITIONS: &str = "definitions";

/// Adapts a schema to TOML, which has no null: optional values may be left out. Paragraphs become one line.
fn as_toml(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };
    if let Some(Value::String(about)) = schema.get_mut("description") {
        *about = about.replace('\n', " ");
    }
    if let Some(Value::Array(types)) = schema.get_mut("type") {
        types.retain(|kind| kind != "null");
        if let [only] = &types[..] {
            schema["type"] = only.clone();
        }
    }
    let null = json!({ "type": "null" });
    if let Some(Value::Array(mut all)) = schema.get("anyOf").cloned()
        && all.contains(&null)
    {
        all.retain(|one| *one != null);
        schema.remove("anyOf");
        schema.insert("allOf".into(), all.into());
    }
}

/// Name of the definition that a part of the schema refers to.
pub(crate) fn name_of(part: &Value) -> Option<&str> {
    let reference = part
        .get("$ref")
        .or_else(|| part.get("allOf")?.get(0)?.get("$ref"));
    reference?.as_str()?.rsplit('/').next()
}

/// Form of a key's value, if it is the same wherever the key can stand.
pub(super) fn about(key: &str) -> Option<String> {
    let schema = common();
    let definitions = &schema[DEFINITIONS];
    let tables = definitions.as_object()?.values().chain([&schema]);
    let named = tables.filter_map(|table| name_of(table.get("properties")?.get(key)?));
    let mut forms: Vec<&str> = named.collect();
    forms.dedup();
    let [form] = forms[..] else {
        return None;
    };
    Some(definitions[form].get("description")?.as_str()?.to_owned())
}

/// Definitions in which a mode differs.
pub(crate) fn of_mode(mode: &ModeInfo) -> Map<String, Value> {
    let bugs: Vec<&str> = mode.bugs.iter().map(|(name, _)| *name).collect();
    let operations = mode.operations.iter();
    let mix = operations.map(|operation| {
        let weight = json!({ "type": "integer", "minimum": 0, "description": operation.about });
        (operation.name.to_owned(), weight)
    });
    let mix: Map<String, Value> = mix.collect();
    let contract = (mode.contract)(USUAL_SERVERS);
    let mut options = option(&(mode.options)());
    option_docs::describe(&mut options, mode.option_docs);
    let words = [
        ("Nodes", numbers(mode.servers)),
        ("Options", options),
        (
            "Mix",
            json!({ "properties": mix, "additionalProperties": false }),
        ),
        ("Message", one_of(mode.messages)),
        ("Event", one_of(mode.events)),
        ("Queue", one_of(mode.queues)),
        ("BugName", one_of(&bugs)),
        ("Promises", one_or_more_of(&mode.violable(&contract))),
        ("Notes", one_or_more_of(mode.events)),
    ];
    let words = words.map(|(name, schema)| (name.to_owned(), schema));
    words.into_iter().collect()
}

/// Number of servers, or of each class.
fn numbers(classes: &[NodeClass]) -> Value {
    let number = |class: &NodeClass| {
        let (least, most) = (class.number.start(), class.number.end());
        json!({ "type": "integer", "minimum": least, "maximum": most })
    };
    let keys: Map<String, Value> = classes
        .iter()
        .map(|class| (class.name.to_owned(), number(class)))
        .collect();
    let names: Vec<&str> = classes.iter().map(|class| class.name).collect();
    let table = json!({
        "type": "object", "properties": keys, "required": names, "additionalProperties": false,
    });
    match classes {
        [class] => number(class),
        _ => table,
    }
}

/// Schema of an option, derived from its default.
fn option(default: &Value) -> Value {
    let mut schema = match default {
        Value::Null => return json!({}),
        Value::Bool(_) => json!({ "type": "boolean" }),
        Value::Number(number) if number.is_f64() => json!({ "type": "number" }),
        Value::Number(_) => json!({ "type": "integer" }),
        // A range of one length is written as a length.
        Value::String(text) if text.parse::<SpanRange>().is_ok() => {
            json!({ "type": "string", "pattern": RANGE })
        }
        Value::String(_) => json!({ "type": "string" }),
        Value::Array(_) => json!({ "type": "array" }),
        Value::Object(table) => {
            let keys = table
                .iter()
                .map(|(key, default)| (key.clone(), option(default)));
            let keys: Map<String, Value> = keys.collect();
            return json!({ "type": "object", "properties": keys, "additionalProperties": false });
        }
    };
    schema["default"] = default.clone();
    schema
}

/// One of these words.
fn one_of(words: &[&str]) -> Value {
    match words {
        [] => json!({ "not": {} }),
        words => json!({ "enum": words }),
    }
}

fn one_or_more_of(words: &[&str]) -> Value {
    let word = one_of(words);
    json!({ "anyOf": [word, { "type": "array", "items": word }] })
}
