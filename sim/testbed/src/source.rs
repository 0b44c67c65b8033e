//! Errors in scenario files: what is wrong, where, and what would be right.

use std::fmt;
use std::ops::Range;

use miette::{Diagnostic, LabeledSpan, NamedSource, SourceCode};

use super::schema_docs::SchemaDocs;
use super::{Source, schema};

/// An error in a scenario file.
#[derive(Clone, Debug)]
pub struct ScenarioError(Box<Parts>);

#[derive(Clone, Debug)]
struct Parts {
    message: String,
    place: Option<Range<usize>>,
    label: String,
    help: Option<String>,
    source: NamedSource<String>,
}

impl ScenarioError {
    /// An error at a position of the file.
    pub fn new(
        source: &Source,
        place: Option<Range<usize>>,
        message: impl Into<String>,
    ) -> ScenarioError {
        ScenarioError(Box::new(Parts {
            message: message.into(),
            place,
            label: "here".into(),
            help: None,
            source: NamedSource::new(&source.path, source.text.clone()).with_language("toml"),
        }))
    }

    /// Adds the correction.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> ScenarioError {
        self.0.help = Some(help.into());
        self
    }

    /// Sets the text at the position.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> ScenarioError {
        self.0.label = label.into();
        self
    }

    /// Names the part of the file that holds the error, where its line does not tell.
    #[must_use]
    pub(crate) fn within(mut self, part: impl fmt::Display) -> ScenarioError {
        self.0.message = format!("{part}: {}", self.0.message);
        self
    }

    /// The error in one line: the number of its line, the message, and the correction.
    pub fn in_one_line(&self) -> String {
        let Parts { message, place, .. } = &*self.0;
        let text = self.0.source.inner();
        let line = place
            .as_ref()
            .map_or(1, |place| 1 + text[..place.start].matches('\n').count());
        let help = self.0.help.as_ref();
        let help = help.map_or_else(String::new, |help| format!("; {help}"));
        format!("line {line}: {message}{help}")
    }

    /// The position in the file.
    pub(crate) fn place(&self) -> Option<&Range<usize>> {
        self.0.place.as_ref()
    }

    /// An unknown name, with the nearest known one.
    pub fn unknown<'a>(
        source: &Source,
        place: Option<Range<usize>>,
        what: &str,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) -> ScenarioError {
        let known: Vec<&str> = known.into_iter().collect();
        let article = if what.starts_with(['a', 'e', 'i', 'o']) {
            "an"
        } else {
            "a"
        };
        let problem =
            ScenarioError::new(source, place, format!("`{name}` is not {article} {what}"));
        match nearest(name, &known) {
            Some(near) => problem.label(format!("did you mean `{near}`?")),
            None => problem.label(format!("not {article} {what}")),
        }
        .help(match &known[..] {
            [] => "there are none".into(),
            known => format!("known: {}", known.join(", ")),
        })
    }

    /// An error of the TOML parser.
    pub fn toml(source: &Source, error: &toml::de::Error) -> ScenarioError {
        let place = error.span();
        let begins = place
            .as_ref()
            .and_then(|place| source.text.get(place.start..));
        match begins
            .and_then(|rest| rest.chars().next())
            .and_then(lookalike)
        {
            Some((message, help)) => ScenarioError::new(source, place, message).help(help),
            None => ScenarioError::from_deserialiser(source, error.message(), place),
        }
    }

    /// Translates an error of a deserialiser into the terms of scenario files.
    pub(super) fn from_deserialiser(
        source: &Source,
        message: &str,
        place: Option<Range<usize>>,
    ) -> ScenarioError {
        let message = message.trim();
        if let Some((name, known)) = unknown_name(message) {
            if let Some(help) = misplaced(&name, &known) {
                let message = format!("`{name}` is not a key here");
                return ScenarioError::new(source, place, message).help(help);
            }
            return ScenarioError::unknown(
                source,
                place,
                "key here",
                &name,
                known.iter().map(String::as_str),
            );
        }
        let begins = |text| {
            let rest = place
                .as_ref()
                .and_then(|place| source.text.get(place.start..));
            rest.is_some_and(|rest: &str| rest.starts_with(text))
        };
        if begins("[fault]") {
            let message = "a scenario has a list of faults, and this is a single table";
            return ScenarioError::new(source, place, message).help("write [[fault]]");
        }
        if let Some(field) = message
            .strip_prefix("missing field `")
            .and_then(|rest| rest.strip_suffix('`'))
        {
            let place = place.filter(|place| place.len() < source.text.len());
            return ScenarioError::new(source, place, format!("the key `{field}` is missing"))
                .help(format!("add `{field} = ...`"));
        }
        // Rust's names for numbers are not the user's.
        let message = message.replace(
            "expected u32",
            "expected a whole number from 0 to 4294967295",
        );
        let message = message.replace("expected usize", "expected a whole number, 0 or more");
        let message = message.replace("expected f64", "expected a number");
        // These say nothing of the form that a text or a number is to have.
        let bare = ["expected a string", "expected a number"];
        let is_bare = bare.iter().any(|end| message.ends_with(end));
        let begins = place.as_ref().filter(|_| is_bare).map(|place| place.start);
        let key = begins.and_then(|begins| key_before(&source.text, begins));
        let problem = ScenarioError::new(source, place, message);
        match key.and_then(|key| Some((key, schema::about(key)?))) {
            Some((key, about)) => problem.help(format!("`{key}` is {about}")),
            None => problem,
        }
    }
}

/// Message and correction for a character that looks like another one, as word processors and web pages put it there.
fn lookalike(c: char) -> Option<(String, &'static str)> {
    let code = u32::from(c);
    let (what, help) = match c {
        '\u{201c}'..='\u{201f}' | '\u{ab}' | '\u{bb}' | '\u{2018}'..='\u{201b}' => {
            (format!("`{c}` is a typographic quotation mark"), "write \"")
        }
        '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' | '\u{ad}' => (
            format!("here is an invisible character, U+{code:04X}"),
            "delete it",
        ),
        _ if c.is_whitespace() && !c.is_ascii() => (
            format!("here is a special space, U+{code:04X}"),
            "write an ordinary space",
        ),
        _ if c.is_control() && !c.is_whitespace() => (
            format!("here is a control character, U+{code:04X}"),
            "delete it",
        ),
        _ => return None,
    };
    Some((what, help))
}

/// Correction for a key that is known, but not in this table.
fn misplaced(name: &str, known_here: &[String]) -> Option<String> {
    let docs = SchemaDocs::of(&[]);
    let is_here = known_here.iter().any(|known| known == name);
    let is_of_file = docs.keys(docs.root()).iter().any(|key| key.name == name);
    let is_fault = known_here.iter().any(|known| known == "partition");
    match name {
        "restart" | "kill" | "reboot" if is_fault => Some(
            "a process that goes down and is restarted is `crash`, a machine `power_loss`, all in turn `rolling`".into(),
        ),
        _ if is_here || !is_of_file => None,
        "duration" if is_fault => Some("the duration of a fault is `for`".into()),
        _ => Some(format!(
            "`{name}` belongs to the whole file: write it above the first [table]"
        )),
    }
}

/// Key whose value begins here.
fn key_before(text: &str, place: usize) -> Option<&str> {
    let before = text.get(..place)?.trim_end().strip_suffix('=')?.trim_end();
    let begins = before.rfind(|c: char| !c.is_alphanumeric() && c != '_' && c != '-');
    before.get(begins.map_or(0, |other| other + 1)..)
}

/// Parts of serde's message "unknown field `x`, expected one of `a`, `b`".
fn unknown_name(message: &str) -> Option<(String, Vec<String>)> {
    let prefixes = ["unknown field `", "unknown variant `"];
    let mut rest = prefixes
        .iter()
        .filter_map(|prefix| message.strip_prefix(prefix));
    let rest = rest.next()?;
    let (name, rest) = rest.split_once('`')?;
    let known = rest
        .split('`')
        .skip(1)
        .step_by(2)
        .map(str::to_owned)
        .collect();
    Some((name.to_owned(), known))
}

/// Nearest known name, if any is similar.
pub fn nearest<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let near = |known: &str| strsim::jaro_winkler(&name.to_lowercase(), known);
    let best = known.iter().max_by(|a, b| near(a).total_cmp(&near(b)))?;
    (near(best) > 0.7).then_some(best)
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // With a place, the file is named beside it.
        match self.0.place {
            Some(_) => f.write_str(&self.0.message),
            None => write!(f, "{}: {}", self.0.source.name(), self.0.message),
        }
    }
}

impl std::error::Error for ScenarioError {}

impl Diagnostic for ScenarioError {
    fn help(&self) -> Option<Box<dyn fmt::Display + '_>> {
        self.0
            .help
            .as_ref()
            .map(|help| Box::new(help) as Box<dyn fmt::Display>)
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&self.0.source)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let place = self.0.place.clone()?;
        Some(Box::new(std::iter::once(LabeledSpan::at(
            place,
            &self.0.label,
        ))))
    }
}
