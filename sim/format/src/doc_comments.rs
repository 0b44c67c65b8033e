//! The doc comments of fields and variants in Rust source, such as that of [`netsplit::Mode::OPTION_DOCS`].
//!
//! A mode hands over its source, since a derive would cost more: every protocol would need a crate beside serde, and every enum
//! of messages would have to stand in a macro. One line at a time is enough, as rustfmt puts each field, variant and attribute on
//! a line of its own.

/// A field of a struct, or a variant of an enum.
pub(crate) struct Member<'a> {
    /// Name of the struct or enum.
    pub(crate) owner: &'a str,
    pub(crate) name: &'a str,
    /// Name for serde.
    pub(crate) key: String,
    /// Type of a field; none for a variant.
    pub(crate) field_type: Option<&'a str>,
    /// First paragraph of the doc comment.
    pub(crate) about: String,
}

/// The members of all types in a source.
pub(crate) fn members(source: &str) -> Vec<Member<'_>> {
    let (mut all, mut owner, mut is_snake_case) = (Vec::new(), None, false);
    let (mut docs, mut attributes) = (Vec::new(), String::new());
    for line in source.lines().map(str::trim) {
        if let Some(text) = line.strip_prefix("///") {
            docs.push(text.trim());
            continue;
        }
        if line.starts_with('#') {
            attributes += line;
            continue;
        }
        let restricted = || Some(line.strip_prefix("pub(")?.split_once(") ")?.1);
        let line = line
            .strip_prefix("pub ")
            .or_else(restricted)
            .unwrap_or(line);
        if let Some(name) = line.strip_prefix("struct ").or(line.strip_prefix("enum ")) {
            owner = line.ends_with('{').then(|| word(name));
            is_snake_case = attributes.contains("rename_all = \"snake_case\"");
        } else if line == "}" {
            owner = None;
        } else if let Some(owner) = owner.filter(|_| !word(line).is_empty()) {
            let name = word(line);
            let key = match attributes.split_once("rename = \"") {
                Some((_, rest)) => rest.split('"').next().unwrap_or(rest).to_owned(),
                None if is_snake_case => snake_case(name),
                None => name.to_owned(),
            };
            let paragraph = docs.split(|line| line.is_empty()).next();
            all.push(Member {
                owner,
                name,
                key,
                field_type: line[name.len()..].strip_prefix(": ").map(word),
                about: paragraph.unwrap_or_default().join(" "),
            });
        }
        docs.clear();
        attributes.clear();
    }
    all
}

/// Whether a character cannot be part of a name.
pub(crate) fn ends_word(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

/// The name at the start of a text.
pub(crate) fn word(text: &str) -> &str {
    text.split(ends_word).next().unwrap_or(text)
}

/// `AtConflict` as `at_conflict`.
pub(crate) fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.extend(letter.to_lowercase());
    }
    snake
}
