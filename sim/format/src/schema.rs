//! JSON Schema of scenario files without a mode. It is generated from the types that read the file.

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Value, json};

use super::file::File;
pub use super::values::{LENGTH, RANGE};

/// Schema without a mode.
pub fn common() -> Value {
    SchemaSettings::draft07()
        .with_transform(RecursiveTransform(as_toml))
        .into_generator()
        .into_root_schema_for::<File>()
        .to_value()
}

/// Key of the definitions.
pub const DEFINITIONS: &str = "definitions";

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
pub fn name_of(part: &Value) -> Option<&str> {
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
