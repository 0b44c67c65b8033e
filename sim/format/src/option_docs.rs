//! Descriptions of a mode's options, from the doc comments of their types ([`netsplit::Mode::OPTION_DOCS`]).

use serde_json::{Value, json};

use super::doc_comments::{Member, members};
use super::schema_docs::{first_sentence, toml};

/// Adds the descriptions in a source file to the schema of its options, and the words that an enum allows.
pub fn describe(schema: &mut Value, source: &str) {
    describe_type(schema, "Options", source);
}

/// As [`describe`], for the schema of any type in the source file.
pub fn describe_type(schema: &mut Value, name: &str, source: &str) {
    fn add(schema: &mut Value, owner: &str, all: &[Member]) {
        for field in all.iter().filter(|field| field.owner == owner) {
            let option = schema["properties"].get_mut(&field.key);
            let Some((option, field_type)) = option.zip(field.field_type) else {
                continue;
            };
            if !field.about.is_empty() {
                option["description"] = json!(field.about);
            }
            let is_word = |word: &&Member| word.owner == field_type && word.field_type.is_none();
            let words = Vec::from_iter(all.iter().filter(is_word).map(|word| &word.key));
            if option.get("properties").is_some() {
                add(option, field_type, all);
            } else if !words.is_empty() {
                option["enum"] = json!(words);
            }
        }
    }
    add(schema, name, &members(source));
}

/// Options with their defaults as lines of TOML, each behind the first sentence of its description.
pub fn lines(table: &str, schema: &Value) -> Vec<String> {
    commented_lines(table, schema, &|about| first_sentence(about).to_owned())
}

/// Options with their defaults as lines of TOML, each behind the lines that `comment` makes of its description.
pub fn commented_lines(
    table: &str,
    schema: &Value,
    comment: &dyn Fn(&str) -> String,
) -> Vec<String> {
    let keys = || schema["properties"].as_object().into_iter().flatten();
    let mut lines = vec![format!("[{table}]")];
    let is_table = |option: &Value| option.get("properties").is_some();
    for (key, option) in keys().filter(|(_, option)| !is_table(option)) {
        if let Some(about) = option["description"].as_str() {
            lines.extend(comment(about).lines().map(|line| format!("# {line}")));
        }
        if let Some(words) = option["enum"].as_array() {
            let words: Vec<String> = words.iter().map(toml).collect();
            lines.push(format!("# One of {}", words.join(", ")));
        }
        lines.push(match option.get("default") {
            Some(default) => format!("{key} = {}", toml(default)),
            None => format!("# {key} is not set by default"),
        });
    }
    for (key, option) in keys().filter(|(_, option)| is_table(option)) {
        lines.push(String::new());
        lines.extend(commented_lines(&format!("{table}.{key}"), option, comment));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{describe, lines};

    #[test]
    fn options_have_the_descriptions_of_their_types() {
        let source = "/// All.\npub struct Options {\n    /// How often. At least 1.\n    ///\n    /// More.\n    pub count: u32,\n    \
                      /// The design.\n    pub design: Design,\n    pub rules: Rules,\n}\n\
                      pub enum Design {\n    /// New.\n    #[serde(rename = \"new\")]\n    V2,\n    #[serde(rename = \"old\")]\n    V1,\n}\n\
                      pub(crate) struct Rules {\n    /// Whether it is strict.\n    strict: bool,\n}\n";
        let mut schema = json!({ "properties": {
            "count": { "default": 3 },
            "design": { "default": "new" },
            "rules": { "properties": { "strict": { "default": true } } },
        } });
        describe(&mut schema, source);
        assert_eq!(
            schema["properties"]["count"]["description"],
            "How often. At least 1."
        );
        let text = "[options]\n# How often\ncount = 3\n# The design\n# One of \"new\", \"old\"\ndesign = \"new\"\n\n\
                    [options.rules]\n# Whether it is strict\nstrict = true";
        assert_eq!(lines("options", &schema).join("\n"), text);
    }

    #[test]
    fn option_without_a_default_is_named_in_a_comment() {
        let source =
            "pub struct Options {\n    /// Most entries.\n    pub limit: Option<u32>,\n}\n";
        let mut schema = json!({ "properties": { "limit": {} } });
        describe(&mut schema, source);
        let text = "[options]\n# Most entries\n# limit is not set by default";
        assert_eq!(lines("options", &schema).join("\n"), text);
    }
}
