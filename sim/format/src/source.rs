//! Files that a user gives, and errors in them: what is wrong, where, and what would be right.

use std::fmt;
use std::ops::Range;

use miette::{Diagnostic, LabeledSpan, NamedSource, SourceCode};

/// Text of a scenario file, or of a recorded history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Source {
    /// Path as the user named it.
    pub path: String,
    /// Content.
    pub text: String,
}

impl Source {
    /// The scenario that a path stands for if it is that of a compose file: one that names it.
    pub fn of_compose_file(path: &std::path::Path) -> Option<Source> {
        let extension = path.extension()?.to_ascii_lowercase();
        let name = quoted(&path.file_name()?.to_string_lossy());
        let text = format!("mode = \"system\"\nseeds = \"0..1\"\n\n[options]\ncompose = {name}\n");
        (extension == "yaml" || extension == "yml")
            .then(|| Source::new(path.display().to_string(), text))
    }

    /// A text with its path.
    pub fn new(path: impl Into<String>, text: impl Into<String>) -> Source {
        Source {
            path: path.into(),
            text: text.into(),
        }
    }
}

/// An error in a scenario file, or in a recorded history.
#[derive(Clone, Debug)]
pub struct ScenarioError(Box<Parts>);

#[derive(Clone, Debug)]
struct Parts {
    message: String,
    place: Option<Range<usize>>,
    label: String,
    help: Option<String>,
    is_misconfiguration: bool,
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
            is_misconfiguration: false,
            source: NamedSource::new(&source.path, source.text.clone()).with_language("toml"),
        }))
    }

    /// The same error at a position of another text.
    #[must_use]
    pub fn moved(mut self, source: &Source, place: Option<Range<usize>>) -> ScenarioError {
        let other = ScenarioError::new(source, place, "").0;
        (self.0.source, self.0.place) = (other.source, other.place);
        self
    }

    /// Marks a warning of settings with which a correct protocol can fail.
    #[must_use]
    pub fn misconfiguration(mut self) -> ScenarioError {
        self.0.is_misconfiguration = true;
        self
    }

    /// Whether it is about this text.
    pub fn is_in(&self, source: &Source) -> bool {
        self.0.source.name() == source.path && *self.0.source.inner() == source.text
    }

    /// Whether it warns of settings with which a correct protocol can fail.
    pub fn is_misconfiguration(&self) -> bool {
        self.0.is_misconfiguration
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
    pub fn within(mut self, part: impl fmt::Display) -> ScenarioError {
        self.0.message = format!("{part}: {}", self.0.message);
        self
    }

    /// The error in one line: the number of its line, the message, and the correction.
    pub fn in_one_line(&self) -> String {
        match self.place() {
            Some(_) => format!("line {}: {}", self.line(), self.without_place()),
            None => self.without_place(),
        }
    }

    /// The message and the correction.
    pub fn without_place(&self) -> String {
        match &self.0.help {
            Some(help) => format!("{}; {help}", self.0.message),
            None => self.0.message.clone(),
        }
    }

    /// Number of the line, from 1; the first line if the error has no position.
    pub fn line(&self) -> usize {
        let start = self.place().map_or(0, |place| place.start);
        1 + self.0.source.inner()[..start].matches('\n').count()
    }

    /// The position in the file.
    pub fn place(&self) -> Option<&Range<usize>> {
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
}

/// Nearest known name, if any is similar.
pub fn nearest<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let near = |known: &str| strsim::jaro_winkler(&name.to_lowercase(), known);
    let best = known.iter().max_by(|a, b| near(a).total_cmp(&near(b)))?;
    (near(best) > 0.7).then_some(best)
}

/// A name as a key of TOML: in quotes, if it needs them.
pub fn key(name: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    match name.chars().all(is_bare) {
        true => name.to_owned(),
        false => quoted(name),
    }
}

/// A name as a string of TOML.
pub fn quoted(name: &str) -> String {
    toml::Value::from(name).to_string()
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

/// A path or a value as one word of a command that the user copies into a shell.
pub fn shell_word(text: &str) -> String {
    let quoted = shlex::Quoter::new().allow_nul(true).quote(text);
    quoted.expect("only NUL is ever refused").into_owned()
}

/// The words of a command, as a shell splits them.
///
/// # Errors
/// If a quote is not closed.
pub fn shell_words(command: &str) -> Result<Vec<String>, &'static str> {
    shlex::split(command).ok_or("a quote is not closed")
}
