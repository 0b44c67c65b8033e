//! Documentation of the keys of scenario files, read from their schema.

use serde_json::Value;

use super::schema::{self, name_of};

/// Schema of scenario files.
pub struct SchemaDocs(Value);

/// A key of a table.
#[derive(Clone, Copy, Debug)]
pub struct Key<'a> {
    /// Name.
    pub name: &'a str,
    /// Whether it is required.
    pub required: bool,
    /// Description.
    pub about: &'a str,
    /// Schema of its value.
    pub part: &'a Value,
}

/// A key that selects the effect of a fault.
#[derive(Clone, Copy, Debug)]
pub struct Fault<'a> {
    /// Affected part: network, process, disk, clock, dns or queue.
    pub kind: &'a str,
    /// Key.
    pub key: Key<'a>,
    /// Whether the fault is instantaneous, so that `for` is not allowed.
    pub is_instant: bool,
}

impl SchemaDocs {
    /// Documentation in a schema.
    pub fn new(schema: Value) -> SchemaDocs {
        SchemaDocs(schema)
    }

    /// Documentation of the keys that all modes share.
    pub fn common() -> SchemaDocs {
        SchemaDocs(schema::common())
    }

    /// Schema of the whole file.
    pub fn root(&self) -> &Value {
        &self.0
    }

    /// Definition with this name.
    pub fn named(&self, name: &str) -> &Value {
        &self.0["definitions"][name]
    }

    /// A part of the schema, or the definition that it refers to.
    pub fn resolve<'a>(&'a self, part: &'a Value) -> &'a Value {
        name_of(part).map_or(part, |name| self.named(name))
    }

    /// Keys of a table in their order in the file's type; empty if any name is allowed.
    pub fn keys<'a>(&'a self, table: &'a Value) -> Vec<Key<'a>> {
        let table = self.resolve(table);
        let required = |name: &str| {
            let mut all = table["required"].as_array().into_iter().flatten();
            all.any(|required| required == name)
        };
        let key = |(name, part): (&'a String, &'a Value)| Key {
            name,
            required: required(name),
            about: part["description"].as_str().unwrap_or_default(),
            part,
        };
        let keys = table["properties"].as_object();
        keys.into_iter().flatten().map(key).collect()
    }

    /// Keys of a fault: those that any fault can have, and those that select the effect.
    fn fault_keys(&self) -> (Vec<Key<'_>>, Vec<Fault<'_>>) {
        let table = self.named("Fault");
        let (mut common, mut effects) = (Vec::new(), Vec::new());
        let is_instant = |name: &str| {
            let mut instant = table["if"]["anyOf"].as_array().into_iter().flatten();
            instant.any(|one| one["required"][0] == name)
        };
        for key in self.keys(table) {
            match key.part["x-kind"].as_str() {
                Some(kind) => effects.push(Fault {
                    kind,
                    key,
                    is_instant: is_instant(key.name),
                }),
                None => common.push(key),
            }
        }
        (common, effects)
    }

    /// Keys that any fault can have.
    pub fn of_every_fault(&self) -> Vec<Key<'_>> {
        self.fault_keys().0
    }

    /// Keys that select the effect; a fault has one of them.
    pub fn faults(&self) -> Vec<Fault<'_>> {
        self.fault_keys().1
    }

    /// Named forms of values, with their descriptions.
    pub fn values(&self) -> Vec<(&str, &str)> {
        let all = self.0["definitions"].as_object().into_iter().flatten();
        all.filter_map(|(_, part)| part["title"].as_str().zip(part["description"].as_str()))
            .collect()
    }

    /// Short form of a value: `{ on = NAMES, factor = N }`.
    pub fn write(&self, part: &Value) -> String {
        let part = self.resolve(part);
        if let Some(title) = part["title"].as_str() {
            return title.to_owned();
        }
        if part.get("enum").or(part.get("anyOf")).is_some() {
            return either(self.choices(part));
        }
        match part["type"].as_str() {
            Some("integer") => "N".into(),
            Some("boolean") => "true or false".into(),
            Some("array") => {
                let item = self.write(&part["items"]);
                let least = part["minItems"].as_u64().unwrap_or(1);
                let items: Vec<&str> = (0..least).map(|_| item.as_str()).collect();
                format!("[{}, ...]", items.join(", "))
            }
            Some("object") => self.write_table(part),
            _ => "a text".into(),
        }
    }

    /// Alternatives for a value.
    fn choices(&self, part: &Value) -> Vec<String> {
        if let Some(words) = part["enum"].as_array() {
            return words.iter().map(Value::to_string).collect();
        }
        match part["anyOf"].as_array() {
            Some(all) => all.iter().flat_map(|one| self.choices(one)).collect(),
            None => vec![self.write(part)],
        }
    }

    fn write_table(&self, table: &Value) -> String {
        let keys = self.keys(table);
        if keys.is_empty() {
            return match &table["additionalProperties"] {
                Value::Null => "{ NAME = VALUE, ... }".into(),
                each => format!("{{ NAME = {}, ... }}", self.write(each)),
            };
        }
        let one = |key: &Key<'_>| {
            let optional = if key.required { "" } else { "?" };
            format!("{}{optional} = {}", key.name, self.write(key.part))
        };
        let keys: Vec<String> = keys.iter().map(one).collect();
        format!("{{ {} }}", keys.join(", "))
    }
}

impl Key<'_> {
    /// First sentence of the description, without its full stop.
    pub fn in_short(&self) -> &str {
        first_sentence(self.about)
    }

    /// Example values in TOML.
    pub fn examples(&self) -> Vec<String> {
        let all = self.part["examples"].as_array();
        all.into_iter().flatten().map(toml).collect()
    }
}

/// First sentence of a description, without its full stop.
pub fn first_sentence(about: &str) -> &str {
    let first = about.split_once(". ").map(|(first, _)| first);
    first.unwrap_or(about.trim_end_matches('.'))
}

/// `a, b or c`.
fn either(mut all: Vec<String>) -> String {
    match (all.pop(), all.len()) {
        (None, _) => String::new(),
        (Some(last), 0) => last,
        (Some(last), _) => format!("{} or {last}", all.join(", ")),
    }
}

/// A value in TOML, on one line.
pub fn toml(value: &Value) -> String {
    match value {
        Value::Array(all) => {
            let all: Vec<String> = all.iter().map(toml).collect();
            format!("[{}]", all.join(", "))
        }
        Value::Object(table) => {
            let one = |(key, value)| format!("{key} = {}", toml(value));
            let all: Vec<String> = table.iter().map(one).collect();
            format!("{{ {} }}", all.join(", "))
        }
        // Numbers, truth values, and texts without control characters are written alike in JSON.
        value => value.to_string(),
    }
}
