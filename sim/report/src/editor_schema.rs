//! JSON Schema of scenario files in the form that editors complete keys and show texts from.
//!
//! VS Code's JSON engine reads all of JSON Schema. Taplo (Even Better TOML) validates with all of it too, but completes keys
//! and finds texts with a part. For Taplo
//! - definitions stand where they are used: it ignores the text beside a `$ref`, and overflows its stack at an `allOf`;
//! - alternatives are joined where possible: it lists a key once for each;
//! - the options and operations of all modes are listed beside those of each mode: it follows no `if`.

use netsplit::SortedMap;
use netsplit_format::schema::{DEFINITIONS, name_of};
use netsplit_testbed::modes::AnyMode;
use serde_json::{Map, Value, json};

use super::schema;

/// Schema of scenarios of these modes.
pub fn of(modes: &[&dyn AnyMode]) -> Value {
    let mut schema = schema::of(modes);
    let mut definitions = schema[DEFINITIONS].take();
    let by_mode = schema["allOf"].take();
    if let ([mode], Some(definitions)) = (modes, definitions.as_object_mut()) {
        definitions.extend(mode.schema());
    }
    let mut schema = inline(&schema, &definitions);
    for table in ["fault", "step", "load"] {
        // Taplo looks a key of an array of tables up behind two indices. Validators ignore the items of a table.
        let items = json!({ "$ref": format!("#/properties/{table}/items") });
        schema["properties"][table]["items"]["items"] = items;
    }
    if modes.len() > 1 {
        distinguish(&mut schema, modes, by_mode);
    }
    schema
}

/// Adds what depends on the mode that a scenario names.
fn distinguish(schema: &mut Value, modes: &[&dyn AnyMode], by_mode: Value) {
    let definitions: Vec<_> = modes.iter().map(|mode| mode.schema()).collect();
    let all = |name: &str| {
        let tables = modes.iter().zip(&definitions);
        let tables = tables.filter_map(|(mode, all)| Some((mode.name(), all.get(name)?)));
        of_all_modes(&tables.collect::<Vec<_>>())
    };
    // Taplo lists keys below `properties` in the tables above, too: hundreds of options at the top of the file.
    schema["patternProperties"] = json!({ "^options$": all("Options") });
    schema["properties"]["workload"]["patternProperties"] = json!({ "^mix$": all("Mix") });
    let Value::Array(by_mode) = by_mode else {
        return;
    };
    let chain = by_mode.into_iter().rev().reduce(|rest, mut mode| {
        mode["else"] = rest;
        mode
    });
    if let (Some(schema), Some(Value::Object(chain))) = (schema.as_object_mut(), chain) {
        schema.extend(chain);
    }
}

/// Table with the keys of each mode's table, for Taplo.
fn of_all_modes(tables: &[(&str, &Value)]) -> Value {
    let mut keys: SortedMap<&str, Vec<(&str, &Value)>> = SortedMap::new();
    for (mode, table) in tables {
        for (name, part) in table["properties"].as_object().into_iter().flatten() {
            keys.entry(name).or_default().push((mode, part));
        }
    }
    let keys = keys
        .iter()
        .map(|(name, parts)| ((*name).to_owned(), key_of_all_modes(parts)));
    let keys: Map<String, Value> = keys.collect();
    match keys.is_empty() {
        true => json!({}),
        false => json!({ "properties": keys }),
    }
}

/// Key that some modes have: its text names them. VS Code is told to take it from the mode of the scenario instead.
fn key_of_all_modes(parts: &[(&str, &Value)]) -> Value {
    let mut key = of_all_modes(parts);
    let text = |(mode, part): &(&str, &Value)| {
        let about = part["description"].as_str().unwrap_or_default();
        format!("{mode}: {about}")
    };
    let texts: Vec<String> = parts.iter().map(text).collect();
    key["doNotSuggest"] = json!(true);
    key["x-taplo"] = json!({ "docs": { "main": texts.join("\n\n") } });
    for keyword in ["type", "default"] {
        let mut values = parts.iter().map(|(_, part)| &part[keyword]);
        if let Some(value) = values.next()
            && !value.is_null()
            && values.all(|other| other == value)
        {
            key[keyword] = value.clone();
        }
    }
    key
}

/// Part of a schema, with definitions in the place of references.
fn inline(part: &Value, definitions: &Value) -> Value {
    let Some(keywords) = part.as_object() else {
        return part.clone();
    };
    if let Some(name) = name_of(part) {
        return describe(inline(&definitions[name], definitions), keywords);
    }
    let mut inlined = Map::new();
    for (keyword, value) in keywords {
        let value = match (keyword.as_str(), value) {
            ("properties", Value::Object(keys)) => {
                let keys = keys.iter();
                keys.map(|(name, part)| (name.clone(), inline(part, definitions)))
                    .collect()
            }
            ("items" | "additionalProperties", part) => inline(part, definitions),
            ("anyOf" | "oneOf", Value::Array(all)) => {
                let all: Vec<Value> = all.iter().map(|one| inline(one, definitions)).collect();
                if let Some(joined) = one_of_the_keys(&all).or_else(|| one_of_the_types(&all)) {
                    inlined.extend(joined);
                    continue;
                }
                all.into()
            }
            // Only the manual uses these.
            ("x-kind", _) => continue,
            // Absent where it was taken.
            (_, Value::Null) => continue,
            (_, value) => value.clone(),
        };
        inlined.insert(keyword.clone(), value);
    }
    inlined.into()
}

/// A definition in the place of a reference, whose keywords replace its own. The text says what the key means and how its value
/// is written.
fn describe(mut definition: Value, reference: &Map<String, Value>) -> Value {
    let Some(keywords) = definition.as_object_mut() else {
        return definition;
    };
    let form = match keywords.remove("title") {
        Some(_) => keywords.remove("description"),
        None => None,
    };
    let own = reference.iter();
    let own = own.filter(|(keyword, _)| !["$ref", "allOf", "x-kind"].contains(&keyword.as_str()));
    keywords.extend(own.map(|(keyword, value)| (keyword.clone(), value.clone())));
    let meaning = keywords.get("description").and_then(Value::as_str);
    let text = match (meaning, form.as_ref().and_then(Value::as_str)) {
        (Some(meaning), Some(form)) => format!("{meaning} Write {form}."),
        (Some(text), None) | (None, Some(text)) => text.to_owned(),
        (None, None) => return definition,
    };
    // Taplo takes the text of a key from the items of its list, and that of alternatives from them; VS Code from the whole.
    let all = keywords.get_mut("anyOf").and_then(Value::as_array_mut);
    let lists = all.into_iter().flatten();
    lists
        .filter_map(|one| one.get_mut("items"))
        .for_each(|items| items["description"] = json!(text));
    if let Some(items) = keywords.get_mut("items") {
        items["description"] = json!(text);
    }
    if let Some(first) = keywords.get_mut("anyOf").and_then(|all| all.get_mut(0)) {
        first["description"] = json!(text);
        keywords.remove("description");
        keywords.insert("markdownDescription".into(), text.into());
    } else {
        keywords.insert("description".into(), text.into());
    }
    definition
}

/// One table for alternatives that are tables with one key each.
fn one_of_the_keys(all: &[Value]) -> Option<Map<String, Value>> {
    let mut keys = Map::new();
    for one in all {
        let mut properties = one["properties"].as_object()?.iter();
        let (Some((name, part)), None) = (properties.next(), properties.next()) else {
            return None;
        };
        let mut part = part.clone();
        part["description"] = one["description"].clone();
        keys.insert(name.clone(), part);
    }
    let table = json!({
        "type": "object", "properties": keys, "additionalProperties": false, "minProperties": 1, "maxProperties": 1,
    });
    table.as_object().cloned()
}

/// One schema for alternatives of different types: every keyword but `enum` concerns values of one type.
fn one_of_the_types(all: &[Value]) -> Option<Map<String, Value>> {
    let (mut joined, mut types) = (Map::new(), Vec::new());
    for one in all {
        let keywords = one.as_object()?;
        let of_one = match keywords.get("type")? {
            Value::Array(types) => types.clone(),
            only => vec![only.clone()],
        };
        if keywords.contains_key("enum") || of_one.iter().any(|one| types.contains(one)) {
            return None;
        }
        types.extend(of_one);
        joined.extend(keywords.clone());
    }
    for of_one in ["title", "description"] {
        joined.remove(of_one);
    }
    joined.insert("type".into(), types.into());
    Some(joined)
}
