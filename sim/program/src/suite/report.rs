//! What one run of a suite has reported: its JUnit XML, or else its exit code and its output.

use std::sync::LazyLock;

use netsplit::{Span, Time};
use netsplit_supervisor::Ending;
use regex_lite::Regex;
use roxmltree::{Document, Node};

use super::wire::Wire;
use crate::text::printable;

const LONGEST_NAME: usize = 200;
const LONGEST_MESSAGE: usize = 1 << 16;
/// The lines of a message that a failure shows.
const SHOWN_LINES: usize = 12;
const LINE_WIDTH: usize = 300;

/// The line with which a runner reports a failed test.
static FAILURE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\W*(FAIL|FAILED|not ok)\b|^\s*[●✕✖] ").expect("the pattern is valid")
});
/// The sequences by which a runner colours its output.
static COLOURS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(\x1b|#x1B)\[[0-9;]*[A-Za-z]").expect("the pattern is valid"));

/// One test in one run of the suite. A skipped test is none.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) took: Span,
    /// Its message, if it has failed.
    pub(crate) failure: Option<String>,
    /// Whether it stands for the whole run, since no report tells of its tests or explains its exit code.
    pub(crate) is_whole: bool,
}

/// One run of the suite that has ended. Its times are those of the suite's own clock.
#[derive(Clone)]
pub(crate) struct Finished {
    /// How many runs have started before it.
    pub(crate) number: usize,
    pub(crate) started: Time,
    pub(crate) ended: Time,
    /// Whether another run has overlapped it.
    pub(crate) had_company: bool,
    /// Whether the system had had all its time to recover when it started.
    pub(crate) is_decisive: bool,
    /// Whether it was killed, since it did not end.
    pub(crate) hangs: bool,
    pub(crate) cases: Vec<Case>,
    pub(crate) wire: Wire,
}

impl Finished {
    /// A test of another run, if it has failed in this one.
    pub(crate) fn failure_of(&self, case: &Case) -> Option<&Case> {
        let mut cases = self.cases.iter();
        cases.find(|own| own.name == case.name && own.failure.is_some())
    }
}

impl Case {
    /// Its message for a report, with each line on a new one. Of the output of a whole run that is the first failure, or
    /// else the end.
    pub(crate) fn quoted(&self) -> String {
        let lines = self.failure.iter().flat_map(|message| message.lines());
        let lines = Vec::from_iter(lines.filter(|line| !line.trim().is_empty()));
        let shown = match (self.is_whole, lines.split_last()) {
            (true, Some((last, output))) => {
                let end = output.len().saturating_sub(SHOWN_LINES);
                let failure = output[..end].iter().position(|line| FAILURE.is_match(line));
                let from = failure.unwrap_or(end);
                Vec::from_iter(output[from..].iter().take(SHOWN_LINES).chain([last]))
            }
            _ => Vec::from_iter(lines.iter().take(SHOWN_LINES)),
        };
        let shown = shown.into_iter();
        String::from_iter(shown.map(|line| format!("\n    {}", printable(line, LINE_WIDTH))))
    }

    /// The line of its message that says the most, and the others as [`quoted`](Self::quoted) has them.
    pub(crate) fn headline(&self) -> (String, String) {
        let quoted = self.quoted();
        let mut lines = Vec::from_iter(quoted.lines().skip(1));
        let line = match self.is_whole {
            true => lines.pop(),
            false => (!lines.is_empty()).then(|| lines.remove(0)),
        };
        let others = lines.iter().map(|line| format!("\n{line}"));
        (line.unwrap_or_default().trim().to_owned(), others.collect())
    }

    /// How a sentence names it.
    pub(crate) fn subject(&self) -> String {
        match self.is_whole {
            true => format!("the suite `{}`", self.name),
            false => format!("the test `{}`", self.name),
        }
    }
}

fn name_of(case: Node) -> String {
    let name = case.attribute("name").unwrap_or_default().trim();
    let suite = case.parent().and_then(|suite| suite.attribute("name"));
    // Node.js gives all tests the class `test`, and Jest repeats the name as the class.
    let class = case.attribute("classname").filter(|class| *class != "test");
    match class.or(suite).map(str::trim) {
        Some(class) if !class.is_empty() && !name.starts_with(class) => format!("{class}::{name}"),
        _ => name.to_owned(),
    }
}

/// The message of a `failure` or an `error`. pytest adds the source of the test as text, whose words would mislead, and others have the
/// message only there.
fn message_of(failure: Node, case: Node) -> String {
    let [kind, message] = ["type", "message"].map(|key| failure.attribute(key).unwrap_or_default());
    let text = failure.text().unwrap_or_default().trim();
    let errors = case
        .children()
        .find(|child| child.has_tag_name("system-err"));
    let errors = errors.and_then(|errors| errors.text()).unwrap_or_default();
    let is_source = text.lines().any(|line| line.starts_with("E  "));
    let whole = match (message, text) {
        ("", "") => format!("{kind}\n{errors}"),
        ("" | "Failed", _) => text.to_owned(),
        _ if is_source || text.is_empty() => format!("{kind} {message}"),
        _ if text.contains(message) => text.to_owned(),
        _ => format!("{kind} {message}\n{text}"),
    };
    let whole = whole.trim();
    whole[..whole.floor_char_boundary(LONGEST_MESSAGE)].to_owned()
}

/// The tests of the JUnit XML within a text; none if it has none that can be read.
fn read_junit(text: &str) -> Option<Vec<Case>> {
    let (from, last) = (text.find("<testsuite")?, text.rfind("</testsuite")?);
    let xml = text.get(from..=last + text[last..].find('>')?)?;
    // Runners copy the colours of a terminal into messages, which XML does not allow.
    let xml = COLOURS.replace_all(xml, "").replace(
        |letter: char| letter.is_control() && !letter.is_whitespace(),
        "",
    );
    let document = Document::parse(&xml).ok()?;
    let has = |case: Node, tag| case.children().any(|child| child.has_tag_name(tag));
    let all = document
        .descendants()
        .filter(|node| node.has_tag_name("testcase"));
    let read = |case: Node| {
        let seconds = case
            .attribute("time")
            .and_then(|time| time.parse::<f64>().ok());
        let mut failures = case.children();
        let failure =
            failures.find(|child| child.has_tag_name("failure") || child.has_tag_name("error"));
        Case {
            name: printable(name_of(case), LONGEST_NAME),
            took: Span::micros((seconds.unwrap_or(0.0).clamp(0.0, 1e6) * 1e6) as u64),
            failure: failure.map(|failure| message_of(failure, case)),
            is_whole: false,
        }
    };
    Some(
        all.filter(|case| !has(*case, "skipped"))
            .map(read)
            .collect(),
    )
}

/// The tests of a run of the suite `name`, from the XML files that it has written or else from its output. One that hangs has no ending.
pub(crate) fn cases(
    name: &str,
    files: &[String],
    output: &str,
    (ending, took): (Option<&Ending>, Span),
) -> Vec<Case> {
    let reports = Vec::from_iter(files.iter().filter_map(|text| read_junit(text)));
    let reported = (!reports.is_empty())
        .then(|| reports.concat())
        .or_else(|| read_junit(output).filter(|_| ending.is_some()));
    let (has_report, has_failed) = (reported.is_some(), ending != Some(&Ending::Exit(0)));
    let mut cases = Vec::<Case>::new();
    let mut places = std::collections::BTreeMap::new();
    // A test that fails in its teardown too is listed twice, and so are those of a report that was copied.
    for case in reported.into_iter().flatten() {
        let place = *places.entry(case.name.clone()).or_insert(cases.len());
        match cases.get_mut(place) {
            Some(known) => known.failure = known.failure.take().or(case.failure),
            None => cases.push(case),
        }
    }
    if !has_report || has_failed && cases.iter().all(|case| case.failure.is_none()) {
        let end =
            &output[output.ceil_char_boundary(output.len().saturating_sub(LONGEST_MESSAGE))..];
        let end = COLOURS.replace_all(end, "");
        cases.push(Case {
            name: name.to_owned(),
            took,
            failure: has_failed
                .then(|| ending.map_or(end.to_string(), |ending| format!("{end}\nit {ending}"))),
            is_whole: true,
        });
    }
    cases
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(xml: &str, code: i32) -> Vec<(String, Option<String>)> {
        let cases = cases(
            "tests",
            &[xml.to_owned()],
            "log",
            (Some(&Ending::Exit(code)), Span::ZERO),
        );
        cases
            .into_iter()
            .map(|case| (case.name, case.failure))
            .collect()
    }

    fn failed(name: &str, message: &str) -> (String, Option<String>) {
        (name.to_owned(), Some(message.to_owned()))
    }

    #[test]
    fn reports_of_each_runner_give_names_and_messages() {
        let pytest = "<?xml version='1.0'?><testsuites><testsuite name='pytest'><testcase classname='t.orders' name='test_pay' time='1.5'>\
            <failure message='assert 2 == 1'>except ConnectionError:\nE   assert 2 == 1</failure></testcase>\
            <testcase classname='t.orders' name='test_pay'><error message='teardown'/></testcase>\
            <testcase classname='t.orders' name='test_old'><skipped/></testcase></testsuite></testsuites>";
        assert_eq!(
            read(pytest, 1),
            [failed("t.orders::test_pay", "assert 2 == 1")]
        );
        let jest = "<testsuite><testcase classname='cart adds' name='cart adds'><failure>\x1b[2mExpected: 1</failure></testcase></testsuite>";
        assert_eq!(read(jest, 1), [failed("cart adds", "Expected: 1")]);
        let go = "<testsuite><testcase classname='shop/api' name='TestPay'><failure message='Failed'>got 2</failure></testcase></testsuite>";
        assert_eq!(read(go, 1), [failed("shop/api::TestPay", "got 2")]);
        let nextest = "<testsuite><testcase classname='shop' name='pays'><failure type='test failure'/><system-err>left: 2</system-err></testcase></testsuite>";
        assert_eq!(
            read(nextest, 100),
            [failed("shop::pays", "test failure\nleft: 2")]
        );
    }

    #[test]
    fn exit_code_that_no_report_explains_is_a_failure() {
        let whole = failed("tests", "log\nit exited with code 2");
        assert_eq!(
            read("<testsuite><testcase", 2),
            std::slice::from_ref(&whole)
        );
        let passing = "<testsuite><testcase name='a'/></testsuite>";
        assert_eq!(read(passing, 2), [("a".to_owned(), None), whole]);
        assert_eq!(read("<coverage/>", 0), [("tests".to_owned(), None)]);
    }
}
