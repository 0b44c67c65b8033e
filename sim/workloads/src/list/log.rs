//! `log`: Kafka's log with one key in each operation. `send` of a message returns its offset, and `poll` from an offset returns the next
//! messages as `[offset message]`. Each client keeps its own offsets.

use std::ops::Range;

use netsplit::{OpKind, SortedMap, SortedSet};
use netsplit_checkers::kafka::{self, Input, Options, Output, Step};

use super::*;

const SEND: Operation = Operation::write(
    "send",
    "append a message to a log, and get its offset",
    |turn| turn.fresh().into(),
)
.with_fields(|message| vec![("msg", message.clone())])
.returning(Reply::INTEGER.in_field("offset"));

const POLL: Operation = Operation::write(
    "poll",
    "read the messages of a log from an offset",
    |turn| turn.remembered().unwrap_or(0).into(),
)
.with_fields(|offset| vec![("offset", offset.clone())])
.returning(Reply::ENTRIES.in_field("msgs"))
.of_kind(OpKind::Read)
.of_elements()
.remembering(|messages, from| messages.and_then(next_offset).or(from))
.followed_by(|messages| next_offset(messages).map(Datum::Int));

pub(crate) static LOG: Workload = Workload {
    final_reads: &["poll"],
    final_value: Some(0),
    ..Workload::new(
        "log",
        "The same for a log whose clients keep their offsets",
        &[SEND, POLL],
        check,
        KEEPS_DATA,
    )
};

fn next_offset(messages: &Datum) -> Option<i64> {
    Reply::last_position(messages).map(|it| it.saturating_add(1))
}

#[derive(Default)]
struct Part {
    operations: Converted<Input, Output>,
    /// The offset at which the last poll of each process has ended.
    positions: SortedMap<Option<u32>, i64>,
    /// The index, the end and the offset of each acknowledged send.
    sent: Vec<(usize, u64, i64)>,
    final_polls: Vec<FinalPoll>,
}

struct FinalPoll {
    index: usize,
    invoked: u64,
    /// The offsets that it covers: all further ones if it has returned nothing.
    covered: Range<i64>,
    returned: SortedSet<i64>,
}

fn add(part: &mut Part, call: &Call<'_, '_>, words: &mut Words) -> Result<(), ScenarioError> {
    let key = call.key.map_or(0, |it| words.key_number(it));
    let step = match call.f() {
        "send" => {
            let offset = call.output.map(|it| call.integer(it)).transpose()?;
            part.sent
                .extend(offset.map(|it| (call.index, call.operation.returned, it)));
            Step::Send {
                key,
                value: words.number(call.input),
                offset,
            }
        }
        "poll" => {
            let from = call.integer(call.input)?;
            let Some(output) = call.output else {
                return Ok(());
            };
            let messages = call.entries(output, words, "pairs of an offset and a message")?;
            let end = messages.last().map_or(from, |it| it.0.saturating_add(1));
            if part.positions.insert(call.process, end) != Some(from) {
                let seek = Input::Assign {
                    keys: vec![key],
                    rewind: true,
                };
                part.operations.push(call, seek, Outcome::Ok(Output::Done));
            }
            if call.is_final() {
                part.final_polls.push(FinalPoll {
                    index: call.index,
                    invoked: call.operation.invoked,
                    covered: from..if messages.is_empty() { i64::MAX } else { end },
                    returned: messages.iter().map(|it| it.0).collect(),
                });
            }
            Step::Poll(vec![(key, messages)])
        }
        _ => return Err(call.unknown()),
    };
    let outcome = call.outcome(|| Output::Steps(vec![step.clone()]));
    part.operations
        .push(call, Input::Steps(vec![step]), outcome);
    Ok(())
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let (is_prefix, mut options) = (history.options.is_prefix, Options::default());
    // Only the final polls have to reach the end of a log.
    (options.strict, options.allow_unseen) = (true, true);
    history.fold("no message is lost, repeated, skipped or reordered", add, |part, names| {
        let mut findings = (part.operations).check(names, |history, names| kafka::check(history, &options, names));
        for poll in part.final_polls.iter().filter(|_| !is_prefix) {
            let is_missing = |offset| poll.covered.contains(offset) && !poll.returned.contains(offset);
            for (send, _, offset) in part.sent.iter().filter(|it| it.1 < poll.invoked && is_missing(&it.2)) {
                findings.report("incomplete-final-poll", || {
                    let (poller, sender) = (names.operation(poll.index), names.operation(*send));
                    let text = format!("expected the final poll {poller} to have offset {offset}, which {sender} got, but it lacks it");
                    (text, vec![*send, poll.index])
                });
            }
        }
        findings
    })
}
