//! Definitions of the JSON Schema in which modes differ.

use netsplit::SpanRange;
use netsplit_format::option_docs;
use netsplit_format::schema::{LENGTH, RANGE};
use netsplit_format::source::key;
use serde_json::{Map, Value, json};

use super::mode_info::{ModeInfo, USUAL_SERVERS};
use crate::faults::world_event::WorldEvent;
use crate::name::{Class, texts};

/// Definitions in which a mode differs.
pub(crate) fn of_mode(mode: &ModeInfo) -> Map<String, Value> {
    let bugs: Vec<&str> = mode.bugs.iter().map(|(name, _)| *name).collect();
    let operations = mode.operations.iter();
    let mix = operations.map(|operation| {
        let weight = json!({ "type": "integer", "minimum": 0, "description": operation.about });
        (operation.name.to_string(), weight)
    });
    let mix: Map<String, Value> = mix.collect();
    let mut violable = mode.violable(&(mode.contract)(USUAL_SERVERS));
    violable.extend((mode.optional_guarantees)().iter().map(|it| it.name));
    let mut options = option(mode, &[], &(mode.options)());
    option_docs::describe(&mut options, mode.option_docs);
    let words = [
        ("Nodes", numbers(&mode.servers)),
        ("Options", options),
        (
            "Mix",
            json!({ "properties": mix, "additionalProperties": false }),
        ),
        ("Message", one_of(mode.messages)),
        ("Event", one_of(&WorldEvent::after(&mode.events))),
        ("Queue", one_of(&mode.queues)),
        ("BugName", one_of(&bugs)),
        ("Promises", one_or_more_of(&violable)),
        ("Notes", one_or_more_of(&texts(&mode.events))),
    ];
    let words = words.map(|(name, schema)| (name.to_owned(), schema));
    let mut definitions = words.into_iter().collect();
    (mode.amend_schema)(&mut definitions);
    definitions
}

/// Number of servers, or of each class.
fn numbers(classes: &[Class]) -> Value {
    let number = |class: &Class| {
        let (least, most) = (class.number.start(), class.number.end());
        json!({ "type": "integer", "minimum": least, "maximum": most })
    };
    let keys: Map<String, Value> = classes
        .iter()
        .map(|class| (class.name.to_string(), number(class)))
        .collect();
    let names: Vec<&str> = classes.iter().map(|class| &*class.name).collect();
    let table = json!({
        "type": "object", "properties": keys, "required": names, "additionalProperties": false,
    });
    match classes {
        [class] => number(class),
        _ => table,
    }
}

/// Schema of the option at a path of keys, derived from its default.
fn option(mode: &ModeInfo, path: &[&str], default: &Value) -> Value {
    let mut schema = match default {
        Value::Null => return json!({}),
        Value::Bool(_) => json!({ "type": "boolean" }),
        Value::Number(number) if number.is_f64() => json!({ "type": "number" }),
        Value::Number(_) => json!({ "type": "integer" }),
        Value::String(text) if text.parse::<SpanRange>().is_ok() => {
            // A range of one length is written as a length, so the default does not show the type.
            let name: Vec<_> = path.iter().map(|name| key(name)).collect();
            let accepts = |value| (mode.is_well_typed)(&format!("{} = '{value}'", name.join(".")));
            let is_length = accepts("1s") && !accepts("1s..2s");
            json!({ "type": "string", "pattern": if is_length { LENGTH } else { RANGE } })
        }
        Value::String(_) => json!({ "type": "string" }),
        Value::Array(_) => json!({ "type": "array" }),
        Value::Object(table) => {
            let keys = table.iter().map(|(name, default)| {
                let path = [path, &[name.as_str()]].concat();
                (name.clone(), option(mode, &path, default))
            });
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
