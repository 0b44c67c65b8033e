//! `kafka`: steps `[:send k v]` and `[:poll]`, which return with their offsets, and `assign`, `subscribe` and `crash`.
//!
//! The client of a run keeps its own offsets, and commits them. Its history has more than Maelstrom's: `:committed` with the offsets
//! that an `assign` was told, `:commit` with the outcome of the commit that follows a `poll`, and the `:node` of each final poll.

use netsplit::{OpKind, SortedMap, SortedSet};
use netsplit_checkers::kafka::{self, Input, Options, Output, Step};
use netsplit_histories::bare;

use super::*;

const EXAMPLE: &str =
    "[[:send k 7]], [[:send k [offset 7]]], [[:poll]] and [[:poll {k [[offset 7]]}]]";

const SEND: Operation = Operation::write("send", "append a message to a log", |turn| {
    let (key, message) = turn.key_and_new_value();
    [[
        Datum::Keyword("send"),
        Datum::Text(key.to_string()),
        message.into(),
    ]]
    .into()
})
.with_fields(|steps| {
    let parts = steps
        .elements()
        .iter()
        .flat_map(|it| it.elements().iter().skip(1));
    ["key", "msg"].into_iter().zip(parts.cloned()).collect()
})
.returning(Reply {
    field: "offset",
    read: |op, offset| {
        let [name, key, message] = op.value.elements().first()?.elements() else {
            return None;
        };
        let placed = [offset.int()?.into(), message.clone()].into();
        Some([[name.clone(), key.clone(), placed]].into())
    },
    ..Reply::INTEGER
});

const POLL: Operation = Operation::write(
    "poll",
    "read the next messages of the assigned logs",
    |_| [[Datum::Keyword("poll")]].into(),
)
.with_fields(|_| Vec::new())
.returning(Reply {
    field: "msgs",
    expected: "a list of [offset, msg] for each key",
    read: |op, logs| {
        let logs = by_key(logs, |log| (Reply::ENTRIES.read)(op, log));
        Some([[Datum::Keyword("poll"), logs?]].into())
    },
})
.of_kind(OpKind::Read);

/// Its request asks for the committed offsets of the keys.
const ASSIGN: Operation = Operation::write("assign", "choose the logs to poll", |turn| {
    let keys = SortedSet::from_iter((0..turn.length()).map(|_| turn.some_key()));
    keys.iter().map(|it| Datum::Text(it.to_string())).collect()
})
.sent_as("list_committed_offsets")
.with_fields(|keys| vec![("keys", keys.clone())])
.returning(Reply {
    field: "offsets",
    expected: "an integer for each key",
    read: |_, offsets| by_key(offsets, |it| it.int().map(Datum::Int)),
})
.of_kind(OpKind::Write);

pub(crate) static KAFKA: Workload = Workload {
    keys: Keys::InValue,
    plain: Some(&log::LOG),
    // A client assigns when it needs keys.
    choose: Some(|turn| if turn.below(2) == 0 { "poll" } else { "send" }),
    ..Workload::new(
        "kafka",
        "Logs lose, repeat and reorder no message",
        &[
            SEND,
            POLL,
            Operation::recorded("txn"),
            ASSIGN,
            Operation::recorded("subscribe"),
            Operation::recorded("crash"),
        ],
        check,
        KEEPS_DATA,
    )
};

/// A map from the numbers of keys to what `read` makes of their values, in the order of the numbers. An empty one may be `null`.
fn by_key(map: Datum, read: impl Fn(Datum) -> Option<Datum>) -> Option<Datum> {
    let entries = match map {
        Datum::Nil => Vec::new(),
        Datum::Map(entries) => entries,
        _ => return None,
    };
    let entry = |(key, value): (Datum, Datum)| Some((key.name()?.parse().ok()?, read(value)?));
    let entries: SortedMap<u64, Datum> = entries.into_iter().map(entry).collect::<Option<_>>()?;
    let named = |(key, value): (u64, Datum)| (Datum::Text(key.to_string()), value);
    Some(Datum::Map(entries.into_iter().map(named).collect()))
}

#[derive(Default)]
struct Part {
    operations: Converted<Input, Output>,
    /// Whether a poll is still open, or its client has crashed. It may have committed any offset.
    has_unknown_poll: bool,
    /// Of a run: the index, the key and the offset of each acknowledged message, and those that the final polls of each node returned.
    sent: Vec<(usize, (u64, i64))>,
    shown: SortedMap<String, SortedSet<(u64, i64)>>,
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let (given, is_run) = (history.options, history.run.is_some());
    let is_strict = given.settings.is_of_netsplit;
    // A list of assigned keys may be a pair.
    history.has_pairs = Some(false);
    let add = |part: &mut Part, call: &Call<'_, '_>, words: &mut Words| {
        let (input, output) = convert(call, words)?;
        let offsets = is_strict
            .then(|| part.note(call, &input, words))
            .transpose()?;
        part.operations.push(call, input, call.outcome(|| output));
        if let Some((input, outcome)) = offsets.flatten() {
            part.operations.push(call, input, outcome);
        }
        Ok(())
    };
    let guarantee = "no message is lost, repeated, skipped or reordered";
    history.fold(guarantee, add, |part, names| {
        // In a run only the final polls reach the ends of the logs.
        let may_go_on = is_run && (given.is_prefix || part.shown.is_empty());
        let mut options = Options::default();
        (options.strict, options.allow_unseen) = (is_strict, may_go_on);
        let check = |history: &[_], names: &dyn Names| kafka::check(history, &options, names);
        let mut findings = part.operations.check(names, check);
        findings.anomalies.retain(|it| match it.name {
            "lost-write" | "unseen" => !may_go_on,
            "uncommitted-offset" | "nonmonotonic-commit" => !part.has_unknown_poll,
            _ => true,
        });
        if is_run && !may_go_on && !findings.is_violated() {
            check_final_polls(part.sent, &part.shown, names, &mut findings);
        }
        findings
    })
}

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Result<(Input, Output), ScenarioError> {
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
            return Ok((Input::Steps(steps.clone()), Output::Steps(steps)));
        }
        _ => return Err(call.unknown()),
    };
    Ok((input, Output::Done))
}

impl Part {
    /// Takes what only the histories of netsplit have. Returns the exchange of offsets, which is an operation of its own to the checker.
    fn note(
        &mut self,
        call: &Call<'_, '_>,
        input: &Input,
        words: &mut Words,
    ) -> Result<Option<(Input, Outcome<Output>)>, ScenarioError> {
        self.has_unknown_poll |= call.f() == "poll" && call.outcome(|| ()) == Outcome::Unknown;
        let node = call.is_final().then(|| call.part("node")).flatten();
        let node = node.and_then(|it| it.name()).map(str::to_owned);
        let shown = node.map(|node| self.shown.entry(node).or_default());
        match (input, call.output) {
            (Input::Assign { keys, .. }, Some(_)) => {
                let Some(offsets) = call.part("committed") else {
                    return Ok(None);
                };
                let entry = |(key, offset): &(Form<'_>, Form<'_>)| {
                    Ok((words.key_number(key), call.integer(offset)?))
                };
                let offsets = offsets.entries().iter().map(entry);
                let output = Output::Committed(offsets.collect::<Result<_, ScenarioError>>()?);
                Ok(Some((
                    Input::ListCommitted(keys.clone()),
                    Outcome::Ok(output),
                )))
            }
            (Input::Steps(steps), Some(_)) => match &steps[..] {
                &[
                    Step::Send {
                        key,
                        offset: Some(offset),
                        ..
                    },
                ] => {
                    self.sent.push((call.index, (key, offset)));
                    Ok(None)
                }
                [Step::Poll(logs)] => {
                    let offsets = logs
                        .iter()
                        .flat_map(|(key, log)| log.iter().map(|it| (*key, it.0)));
                    if let Some(shown) = shown {
                        shown.extend(offsets);
                    }
                    Ok(commit(call, logs))
                }
                _ => Ok(None),
            },
            _ => Ok(None),
        }
    }
}

/// The commit of the highest offsets of a poll, if one has followed it.
fn commit(
    call: &Call<'_, '_>,
    logs: &[(u64, Vec<(i64, u64)>)],
) -> Option<(Input, Outcome<Output>)> {
    let outcome = match call.part("commit")?.name()? {
        "ok" => Outcome::Ok(Output::Done),
        "fail" => Outcome::Failed,
        _ => Outcome::Unknown,
    };
    let logs = logs.iter();
    let highest = logs.filter_map(|(key, log)| Some((*key, log.iter().map(|it| it.0).max()?)));
    Some((Input::Commit(highest.collect()), outcome))
}

/// Reports the nodes whose final polls lack an acknowledged message.
fn check_final_polls(
    mut sent: Vec<(usize, (u64, i64))>,
    shown: &SortedMap<String, SortedSet<(u64, i64)>>,
    names: &dyn Names,
    findings: &mut Findings,
) {
    sent.sort_unstable();
    for (index, (key, offset)) in sent {
        if let Some((node, _)) = shown.iter().find(|it| !it.1.contains(&(key, offset))) {
            findings.report("incomplete-final-poll", || {
                let (send, key) = (names.operation(index), names.key(key));
                let text = format!("expected the final polls at {node} to have offset {offset} of {key}, which {send} got, but they lack it");
                (text, vec![index])
            });
        }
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
                    let expected = "pairs of an offset and a message";
                    Ok((words.key_number(key), call.entries(pairs, words, expected)?))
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
