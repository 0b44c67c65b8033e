//! Events as lines of text, as in `history.txt` and in logs.

use std::ops::Range;

use netsplit_format::source::{ScenarioError, Source};

use super::{EVENT_HELP, Event, Parts, Skipped, TYPES, client_and_type, is_nemesis, is_number};
use crate::Vocabulary;
use crate::edn::Reader;
use crate::form::{Form, FormKind};

/// The loggers that print events in a Jepsen log: `jepsen.print` since version 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// Returns true for a text with one event a line, which begins with a process or with the prefix of a log.
pub fn is_lines(source: &Source, names: Vocabulary) -> bool {
    let text = source.text.trim_start();
    let mut characters = text.chars();
    match (characters.next(), characters.next()) {
        // A log may begin with a date in brackets, or with a colour.
        (Some('['), Some('0'..='9')) => names_logger(text),
        (Some(':' | '\u{1b}'), _) => true,
        (Some('{') | None, _) => false,
        (Some(first), _) => {
            first.is_alphanumeric() || !begins_with_map(source) && is_log(text, names)
        }
    }
}

/// Returns true if the first value, or the first element of a list, is a map. The rest of the file is not read.
fn begins_with_map(source: &Source) -> bool {
    let mut reader = Reader::of(source, 0..source.text.len());
    reader.enter_list();
    reader.map(&mut Parts::default()).is_some()
}

/// Returns true if a logger prints an event. Its name alone may be part of an error message in a `history.txt`.
fn is_log(text: &str, names: Vocabulary) -> bool {
    let is_logged =
        |line| event_in(line, true, names).is_some() && event_in(line, false, names).is_none();
    names_logger(text) && text.lines().any(is_logged)
}

fn names_logger(text: &str) -> bool {
    LOGGERS.iter().any(|logger| text.contains(logger))
}

/// Reads the events in lines of text. Other lines are skipped.
pub(crate) fn from_lines<'a>(
    source: &'a Source,
    skipped: &mut Skipped<'a>,
) -> Result<Vec<Event<'a>>, ScenarioError> {
    let is_log = is_log(&source.text, skipped.names);
    let mut events = Vec::new();
    let mut end = 0;
    for (line, number) in source.text.split_inclusive('\n').zip(1..) {
        let start = end;
        end += line.len();
        let line = without_final_colours(line);
        if let Some(offset) = event_in(line, is_log, skipped.names) {
            let at = start + offset..start + line.len();
            // An error message may follow, as free text.
            let mut forms = Reader::of(source, at.clone());
            if let (Some(process), Some(kind), Some(f)) =
                (forms.next()?, forms.next()?, forms.next()?)
            {
                if !is_number(&source.text[process.at.clone()])
                    && !skipped.names.knows(&source.text[f.at.clone()])
                {
                    skipped.add(&process, &kind, &f);
                    continue;
                }
                let value = match f.name() {
                    Some("echo") => echo_column(source, f.at.end..at.end)
                        .map_or_else(|| forms.next(), |it| Ok(Some(it)))?,
                    _ => forms.next()?,
                };
                let known = client_and_type(source, &process, &kind, &f, skipped)?;
                if let (Some(value), Some((_, "invoke" | "ok"))) = (&value, known) {
                    check_column(source, value, at.end)?;
                }
                events.extend(known.map(|(process, kind)| Event {
                    process,
                    kind,
                    f,
                    key: None,
                    value,
                    time: None,
                    at,
                    number,
                    line: number,
                    is_final: false,
                    unread: Vec::new(),
                }));
            }
        }
    }
    if is_log {
        check_single_test(source, &events)?;
    }
    if events.is_empty() && !names_logger(&source.text) {
        let message = "no line of this file is an event of a history";
        return Err(ScenarioError::new(source, None, message).help(EVENT_HELP));
    }
    Ok(events)
}

/// The payload of an `echo` in the rest of a line with tabs. Jepsen writes strings there without quotes, even within the reply.
pub(super) fn echo_column(source: &Source, rest: Range<usize>) -> Option<Form<'_>> {
    let start = rest.start + 1;
    let column = source.text[rest].strip_prefix('\t')?.split('\t').next()?;
    let reply = column.strip_prefix('{').and_then(|it| it.strip_suffix('}'));
    let payload = match reply.and_then(|reply| reply.split_once(":echo ")) {
        Some((_, after)) => after.split(", :").next()?,
        None => column,
    };
    let is_words = payload.starts_with(char::is_alphabetic) && payload != "nil";
    is_words.then(|| Form {
        kind: FormKind::Text(payload),
        at: start..start + column.len(),
    })
}

/// Refuses an unquoted string that is only the first word of its column, in a line with tabs that ends at `line_end`.
fn check_column(source: &Source, value: &Form<'_>, line_end: usize) -> Result<(), ScenarioError> {
    let rest = source.text[value.at.end..line_end]
        .split('\t')
        .next()
        .unwrap_or("");
    let is_word = matches!(value.kind, FormKind::Plain(word)
        if word.starts_with(char::is_alphabetic) && !matches!(word, "true" | "false"));
    if !is_word || !source.text[..value.at.start].ends_with('\t') || rest.trim().is_empty() {
        return Ok(());
    }
    let at = value.at.start..value.at.end + rest.len();
    Err(
        ScenarioError::new(source, Some(at), "this value has several words")
            .help("put a string in double quotes, and a tab before any further text"),
    )
}

/// Refuses a log with the events of several tests, since each starts with a new database.
fn check_single_test(source: &Source, events: &[Event<'_>]) -> Result<(), ScenarioError> {
    let [first, .., last] = events else {
        return Ok(());
    };
    let mut start = first.at.end;
    for line in source.text[start..last.at.start].split_inclusive('\n') {
        if line.contains("jepsen.core") && line.contains("Running test") {
            let at = start..start + line.trim_end().len();
            return Err(
                ScenarioError::new(source, Some(at), "a second test begins here")
                    .help("check the log or the history.edn of each test by itself"),
            );
        }
        start += line.len();
    }
    Ok(())
}

/// A line without the blanks and the escape sequences of a terminal at its end, such as `ESC[0m`.
fn without_final_colours(line: &str) -> &str {
    let mut line = line.trim_end();
    let is_parameter = |c: char| c.is_ascii_digit() || c == ';';
    while let Some(rest) = line.strip_suffix(['m', 'K'])
        && let Some(rest) = rest.trim_end_matches(is_parameter).strip_suffix("\u{1b}[")
    {
        line = rest.trim_end();
    }
    line
}

/// The offset of the event in a line, as in `0 :invoke :read nil`; none if there is none.
fn event_in(line: &str, is_log: bool, names: Vocabulary) -> Option<usize> {
    let message = match is_log {
        true => {
            let after = |logger: &&str| line.find(*logger).map(|at| at + logger.len());
            &line[LOGGERS.iter().filter_map(after).min()?..]
        }
        false => line,
    };
    let message = message.trim_start_matches(|c: char| c.is_whitespace() || "-:".contains(c));
    let (process, rest) = message.split_once(char::is_whitespace)?;
    let mut words = rest.split_whitespace();
    let (kind, f) = (words.next()?, words.next().unwrap_or(""));
    let is_event = if is_number(process) {
        kind.starts_with(':') || TYPES.contains(&kind) && f.starts_with(':')
    } else {
        kind.strip_prefix(':')
            .is_some_and(|kind| TYPES.contains(&kind))
            && (names.knows(f) || kind == ":invoke" && f.starts_with(':'))
            && !is_nemesis(process)
    };
    is_event.then(|| line.len() - message.len())
}
