//! Finds out whether the values of a system are opaque to it, so that a sweep can send large ones though the requests have no `padding`.

use netsplit::Span;
use netsplit_testbed::Source;
use netsplit_testbed::run::{Measures, Run, Verdict, without_faults};
use netsplit_testbed::scenario::document::Document;
use toml::Value;

use super::calm::Trials;
use super::scenario::SystemScenario;
use super::shared::Aim;
use crate::templates::uses;

/// The padding in the trial. It is small, so that a bug with large values does not pass for a server that needs numbers.
const TRIED_SIZE: &str = "8B";

/// A file whose values are larger than this has not meant to send them.
const LARGEST_BYTES: u32 = 1 << 20;

/// The beginning of a template that gives each of these variables its padding.
const PADDED: [(&str, &str); 2] = [
    ("value", "{% set value = value ~ padding %}"),
    (
        "old",
        "{% set old = old if old is none else old ~ padding %}",
    ),
];

const SIZES: &[&str] = &["workload", "other_values"];

static TRIALS: Trials<bool> = Trials::new();

/// Whether the requests of a file have no padding, and its servers keep values that have some. A run without faults shows that.
pub(super) fn accepts_padding(file: &SystemScenario) -> bool {
    let setup = file.setup();
    let is_wanted = setup.contract.converges_within.is_some()
        && !file.has_padding()
        && setup.largest_value() <= LARGEST_BYTES;
    let Some(plain) = without_faults(setup).filter(|_| is_wanted) else {
        return false;
    };
    let mut trial = plain.clone();
    pad_requests(&mut trial);
    // Ready statements and programs have no templates.
    if trial.0 == plain.0 {
        return false;
    }
    trial.set(&["workload", "value"], Some(TRIED_SIZE.into()));
    trial.set(SIZES, None);
    let source = Source::new(setup.source.path.clone(), trial.write(""));
    let passes = || {
        let trial = SystemScenario::read_whole(&source, None).map_err(|it| it.without_place())?;
        // A server that refuses every write would take the whole time of a recovery to fail. So a run without one comes first.
        let traffic = Measures::Traffic { from: Span::ZERO };
        let shows_padding = trial.run_for((0, Aim::Requests), traffic, |shared, _| {
            shared.calls.0.contents.has_shown_padding()
        });
        let holds = |_: &_, run: &Run| run.verdict() == Verdict::Holds;
        Ok(shows_padding && trial.run_for((0, Aim::Test), Measures::Nothing, holds))
    };
    TRIALS.result(source.text.clone(), passes) == Ok(true)
}

/// The edit that pads the requests of each generated scenario with other sizes of values than the file has.
pub(super) fn padding_edit(file: &SystemScenario) -> impl Fn(&mut Document) + use<> {
    let document = Document::read(&file.setup().source).unwrap_or_default();
    let own = document.at(SIZES).cloned();
    move |generated| {
        if generated
            .at(SIZES)
            .is_some_and(|it| Some(it) != own.as_ref())
        {
            pad_requests(generated);
        }
    }
}

fn pad_requests(document: &mut Document) {
    for operation in ["put", "cas"] {
        let path = ["options", "client", operation];
        if let Some(mut request) = document.at(&path).cloned() {
            pad(&mut request);
            document.set(&path, Some(request));
        }
    }
}

/// Pads all templates in a request. An expression has no braces, and so uses no variable as a template.
fn pad(request: &mut Value) {
    match request {
        Value::String(template) => {
            let used = PADDED.iter().filter(|(name, _)| uses(template, name));
            let beginning = String::from_iter(used.map(|(_, beginning)| *beginning));
            template.insert_str(0, &beginning);
        }
        Value::Array(requests) => requests.iter_mut().for_each(pad),
        Value::Table(keys) => keys.iter_mut().for_each(|(_, value)| pad(value)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::templates::{fixed, render};

    #[test]
    fn padded_template_has_the_padding_behind_each_value_that_is_there() {
        let mut request = Value::from("{{ old }} {{ value | base64 }}");
        pad(&mut request);
        for (old, expected) in [(Some(6), "6xx N3h4"), (None, "null N3h4")] {
            let (value, padding) = (("value", 7.into()), ("padding", "xx".into()));
            let variables = fixed([("old", old.into()), value, padding]);
            let filled = render(request.as_str().unwrap(), &variables);
            assert_eq!(filled.as_deref(), Ok(expected));
        }
        let mut expression = Value::from("json.value");
        pad(&mut expression);
        assert_eq!(expression.as_str(), Some("json.value"));
    }
}
