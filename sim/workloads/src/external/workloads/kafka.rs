//! `kafka`: steps `[:send k v]` and `[:poll]`, which return with their offsets, and `assign`, `subscribe` and `crash`.

use netsplit_checkers::Findings;
use netsplit_checkers::kafka::{self, Input, Options, Output, Step};
use netsplit_format::source::ScenarioError;

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};
use crate::external::CheckOptions;
use crate::external::read::edn::{Form, FormKind, bare};

const EXAMPLE: &str =
    "[[:send k 7]], [[:send k [offset 7]]], [[:poll]] and [[:poll {k [[offset 7]]}]]";

pub(super) struct Adapter<'o>(pub(super) &'o CheckOptions);

impl Workload for Adapter<'_> {
    type Part = List<Input, Output>;

    fn guarantee(&self) -> String {
        "no message is lost, repeated, skipped or reordered".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
        let mut keys = || {
            let keys = call.elements(call.input, "a list of keys", "[\"4\" \"5\"]")?;
            Ok::<_, ScenarioError>(keys.iter().map(|key| words.key_number(key)).collect())
        };
        let input = match call.f() {
            "assign" => {
                let rewind = call
                    .part("seek-to-beginning?")
                    .is_some_and(|it| it.kind == FormKind::Plain("true"));
                Input::Assign {
                    keys: keys()?,
                    rewind,
                }
            }
            "subscribe" => Input::Subscribe(keys()?),
            "crash" => Input::Crash,
            "send" | "poll" | "txn" | "" => {
                // An operation that has not succeeded may still show what its client learnt.
                let ended = call.output.is_none().then(|| call.last_value()).flatten();
                let value = call.output.or(ended.as_ref()).filter(|it| it.is_steps());
                let steps = steps(call, value.unwrap_or(call.input), words)?;
                part.push_with(call, Input::Steps(steps.clone()), || Output::Steps(steps));
                return Ok(());
            }
            _ => return Err(call.unknown()),
        };
        part.push_with(call, input, || Output::Done);
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        let mut options = Options::default();
        options.strict = self.0.settings.is_of_netsplit;
        part.check(names, |history, names| {
            kafka::check(history, &options, names)
        })
    }
}

fn steps<'a>(
    call: &Call<'_, 'a>,
    value: &Form<'a>,
    words: &mut Words,
) -> Result<Vec<Step>, ScenarioError> {
    let mut steps = Vec::new();
    if let Some(log) = call.part("rebalance-log") {
        let keys = log
            .elements()
            .iter()
            .filter_map(|event| event.get("keys"))
            .flat_map(Form::elements);
        steps.push(Step::Rebalance(
            keys.map(|key| words.key_number(key)).collect(),
        ));
    }
    for step in call.steps(value, EXAMPLE)? {
        let name = step.elements().first().and_then(Form::name).map(bare);
        steps.push(match (name, step.elements()) {
            (Some("send"), [_, key, message]) => {
                let (offset, message) = match message.pair() {
                    Some((offset, message)) if offset.is_nil() => (None, message),
                    Some((offset, message)) => (Some(call.integer(offset)?), message),
                    None => (None, message),
                };
                Step::Send {
                    key: words.key_number(key),
                    value: words.number(message),
                    offset,
                }
            }
            (Some("poll"), [_]) => Step::UnrecordedPoll,
            (Some("poll"), [_, polled])
                if matches!(polled.kind, FormKind::Map(_) | FormKind::Nil) =>
            {
                let of_key = |(key, pairs): &(Form<'a>, Form<'a>)| {
                    Ok((words.key_number(key), messages(call, pairs, words)?))
                };
                Step::Poll(
                    polled
                        .entries()
                        .iter()
                        .map(of_key)
                        .collect::<Result<_, ScenarioError>>()?,
                )
            }
            _ => return Err(call.refuse(step, "a step :send or :poll", EXAMPLE)),
        });
    }
    Ok(steps)
}

/// The offsets and messages that a poll returned for a key.
fn messages<'a>(
    call: &Call<'_, 'a>,
    pairs: &Form<'a>,
    words: &mut Words,
) -> Result<Vec<(i64, u64)>, ScenarioError> {
    let (expected, example) = ("pairs of an offset and a message", "[[0 7] [1 8]]");
    let message = |pair: &Form<'a>| match pair.pair() {
        Some((offset, message)) => Ok((call.integer(offset)?, words.number(message))),
        None => Err(call.refuse(pair, expected, example)),
    };
    call.elements(pairs, expected, example)?
        .iter()
        .map(message)
        .collect()
}
