//! Reader of a history file: finds its format, orders its events, and finds their keys.

use netsplit::SortedSet;
use netsplit_format::source::{ScenarioError, Source};

use super::edn::parse;
use super::events::{self, Event, Skipped};
use super::form::{Form, FormKind};
use super::history::{Operation, Outcome, RecordedHistory, lines, unit};
use super::pairing::{MISMATCH_HELP, Pairing, WRITES, names_another};
use super::porcupine;
use super::stream::Pass;
use super::timestamp::Timestamp;
use super::vocabulary::Vocabulary;

/// Reads a history: EDN or JSON, as one value that holds all events or one value for each; lines of text; or
/// operations of Porcupine. The content shows which of them it is.
pub(crate) fn read(
    source: &Source,
    names: Vocabulary,
) -> Result<RecordedHistory<'_>, ScenarioError> {
    if events::is_lines(source, names) {
        let mut skipped = Skipped::new(names);
        let events = events::from_lines(source, &mut skipped)?;
        return pair_events(source, events, "line", skipped);
    }
    read_in_one_pass(source, names).map_or_else(|| read_values(source, names), Ok)
}

/// Parses the whole file, and then reads the events or operations in its values.
fn read_values(source: &Source, names: Vocabulary) -> Result<RecordedHistory<'_>, ScenarioError> {
    let mut forms = parse(source)?;
    if let [Form { kind, .. }] = &mut forms[..]
        && let FormKind::List(all) = kind
    {
        forms = std::mem::take(all).into_vec();
    }
    if forms.first().is_some_and(porcupine::is_operation) {
        return porcupine::read(source, &forms);
    }
    let unit = unit(source, &forms, "event");
    let mut skipped = Skipped::new(names);
    let events = events::from_values(source, forms, &mut skipped)?;
    pair_events(source, events, unit, skipped)
}

/// Reads events in the order of the file, and keeps one at a time in memory: all of them need eight times as much as the file.
///
/// None for any other file, and for one with an error, which [`read_values`] then finds again.
fn read_in_one_pass(source: &Source, names: Vocabulary) -> Option<RecordedHistory<'_>> {
    let mut pass = Pass::new(source, names);
    while pass.read_event()? {}
    pass.finish()
}

/// Pairs each invocation with the next event of its process, in the order of their times if need be.
fn pair_events<'a>(
    source: &'a Source,
    mut events: Vec<Event<'a>>,
    unit: &'static str,
    mut skipped: Skipped<'a>,
) -> Result<RecordedHistory<'a>, ScenarioError> {
    let lines = lines(source, events.iter().map(|event| event.at.start));
    for (event, line) in events.iter_mut().zip(lines) {
        event.line = line;
        if unit == "line" {
            event.number = line;
        }
    }
    let times = sort_by_time(source, &mut events, unit, &mut skipped.notes)?;
    let is_return: Vec<bool> = events.iter().map(|event| event.kind != "invoke").collect();
    let mut pairing = Pairing::new(source, unit, skipped.names);
    for event in events {
        pairing.add(event).map_err(|error| match times {
            Some(_) => {
                error.label("after sorting by `time`, which goes back; are these several runs?")
            }
            None => error,
        })?;
    }
    let has_invocations = pairing.has_invocations();
    let (operations, places) = pairing.finish()?;
    let mut recorded = RecordedHistory {
        operations,
        places,
        unit,
        notes: skipped.notes,
        skipped: skipped.invoked,
        unchecked: Vec::new(),
        is_one_object: false,
        has_invocations,
    };
    if let Some(times) = times.filter(|_| has_invocations) {
        let times: Vec<_> = times.into_iter().zip(is_return).collect();
        recorded.reorder(&times);
    }
    Ok(recorded)
}

/// Sorts the events by their `time` if it goes back, and returns the times in the new order.
fn sort_by_time<'a>(
    source: &Source,
    events: &mut Vec<Event<'a>>,
    unit: &str,
    notes: &mut Vec<String>,
) -> Result<Option<Vec<Timestamp>>, ScenarioError> {
    let time = |event: &Event<'a>| event.time.as_ref().and_then(Timestamp::of);
    let timed: Vec<(usize, Timestamp)> = events
        .iter()
        .enumerate()
        .filter_map(|(index, event)| Some((index, time(event)?)))
        .collect();
    let mut written = events.iter().filter_map(|event| event.time.as_ref());
    if let Some(form) = written.find(|form| !form.is_nil() && Timestamp::of(form).is_none()) {
        notes.push(format!(
            "the time {form} is neither a number nor a date, so the order of the file counts"
        ));
    }
    if !timed.iter().all(|(_, time)| time.is_comparable(timed[0].1)) {
        notes.push("the times are of several kinds, so the order of the file counts".to_owned());
        return Ok(None);
    }
    let goes_back = |pair: &&[(usize, Timestamp)]| pair[1].1 < pair[0].1;
    let Some(back) = timed.windows(2).find(goes_back) else {
        return Ok(None);
    };
    let at = events[back[1].0].number;
    if let Some(without) = events.iter().find(|event| time(event).is_none()) {
        let (cause, place) = match without.time.as_ref().filter(|form| !form.is_nil()) {
            Some(form) => (
                format!("the time {form} is neither a number nor a date"),
                &form.at,
            ),
            None => ("this event has no `time`".to_owned(), &without.at),
        };
        let message = format!("{cause}, and the times go back in {unit} {at}");
        return Err(ScenarioError::new(source, Some(place.clone()), message)
            .help("with a time in every event they are sorted; without any, the order of the file counts"));
    }
    notes.push(format!(
        "the times go back in {unit} {at}, so the events are sorted by `time`"
    ));
    let mut sorted: Vec<(Timestamp, Event<'a>)> = timed
        .into_iter()
        .map(|(_, time)| time)
        .zip(events.drain(..))
        .collect();
    sorted.sort_by_key(|(time, _)| *time);
    let (mut times, mut open) = (Vec::with_capacity(sorted.len()), SortedSet::new());
    let mut sorted = sorted.into_iter().peekable();
    while let Some((now, first)) = sorted.next() {
        // Among events of the same time an invocation of a process may stand after its response.
        let mut waiting = vec![first];
        while let Some((_, event)) = sorted.next_if(|(time, _)| *time == now) {
            waiting.push(event);
        }
        while !waiting.is_empty() {
            let before = waiting.len();
            let mut rest = Vec::new();
            for event in waiting {
                let is_next = match event.kind {
                    "invoke" => open.insert(event.process),
                    _ => open.remove(event.process),
                };
                match is_next {
                    true => events.push(event),
                    false => rest.push(event),
                }
            }
            waiting = rest;
            if waiting.len() == before {
                events.append(&mut waiting);
            }
        }
        times.resize(events.len(), now);
    }
    Ok(Some(times))
}

/// Gives each operation its key, if the history has keys without `:key`: Jepsen writes its independent keys as pairs of
/// a key and a value.
///
/// The pairs are keys if every invocation has a pair for its value, and every compare-and-set a pair within that pair,
/// or all three values in one vector.
///
/// # Errors
/// If only some operations have a key, or a response has another one than its invocation.
pub fn find_keys<'a>(
    source: &Source,
    recorded: &mut RecordedHistory<'a>,
) -> Result<(), ScenarioError> {
    let operations = &mut recorded.operations;
    let has_key = |operation: &Operation<'_>| match operation.input.elements() {
        [_, value] => operation.f != "cas" || value.pair().is_some(),
        [_, _, _] => operation.f == "cas",
        _ => false,
    };
    if operations.iter().any(|operation| operation.key.is_some()) {
        let without = operations.iter().find(|operation| operation.key.is_none());
        return without.map_or(Ok(()), |without| {
            let message = "this operation has no `key`, and others have one";
            Err(
                ScenarioError::new(source, Some(without.at.clone()), message)
                    .help("either every operation says which key it is about, or none does"),
            )
        });
    }
    if let Some(without) = operations.iter().find(|operation| !has_key(operation)) {
        // A read has no value of its own, so a pair in its place must be a key.
        let is_read = |operation: &&Operation<'_>| matches!(operation.f, "read" | "get");
        let mut reads = operations.iter().filter(is_read);
        if recorded.has_invocations
            && let Some(with) = reads.find(|operation| has_key(operation))
        {
            let message = format!("this has no key, and {} has one", with.input);
            let at = Some(without.input.at.clone());
            return Err(ScenarioError::new(source, at, message)
                .help("either every value is a pair of a key and a value, or none is"));
        }
        return Ok(());
    }
    for operation in operations {
        let (key, mut input) = match operation.input.elements() {
            [key, value] => (key.clone(), value.clone()),
            [key, change @ ..] => {
                let (kind, at) = (FormKind::List(change.into()), operation.input.at.clone());
                (key.clone(), Form { kind, at })
            }
            [] => continue,
        };
        if let Outcome::Done(answer) = &mut operation.end
            && let Some((returned, value)) = answer.pair()
        {
            // The response to a write matters only if it has the value. Otherwise it may be any pair, such as the old and the new value.
            let lacks_value = input.is_nil() && WRITES.contains(&operation.f);
            let is_read = matches!(operation.f, "read" | "get");
            if (is_read || lacks_value) && names_another(&key, returned) {
                let message =
                    format!("this response is for key {returned}, and its invocation for {key}");
                let at = Some(returned.at.clone());
                return Err(ScenarioError::new(source, at, message).help(MISMATCH_HELP));
            }
            if lacks_value {
                input = value.clone();
            }
            *answer = value.clone();
        }
        (operation.key, operation.input) = (Some(Box::new(key)), input);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NAMES: Vocabulary = Vocabulary(&["read", "write", "add"]);

    const HISTORIES: [&str; 3] = [
        "{:process 0, :type :invoke, :f :write, :value [k +7N]}\n{:process 0 :type :ok :f :write :value nil}",
        "[#jepsen.history.Op{:process 0, :type :invoke, :f :read} {:Process 0, :type :OK, :f :read, :value é1}]",
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"add\",\"value\":1}\n{\"process\": \"nemesis\", \"type\": 1, \"f\": null}",
    ];

    const INSERTIONS: [&str; 14] = [
        "#_x ",
        "#tag ",
        "{",
        "}",
        "]",
        ";x\n",
        "\n",
        ",",
        "\u{a0}",
        "é",
        "N",
        ":",
        " :value 2 ",
        "//\n",
    ];

    #[test]
    fn usual_events_are_read_in_one_pass() {
        for text in HISTORIES {
            let source = Source::new("history", text);
            let operations = read_in_one_pass(&source, NAMES).map(|read| read.operations.len());
            assert_eq!(operations, Some(1), "{text}");
        }
    }

    proptest! {
        #[test]
        fn one_pass_reads_what_the_values_hold(
            text in prop::sample::select(&HISTORIES[..]),
            insertion in prop::sample::select(&INSERTIONS[..]),
            place: prop::sample::Index,
        ) {
            let (before, after) = text.split_at(text.floor_char_boundary(place.index(text.len() + 1)));
            let source = Source::new("history", format!("{before}{insertion}{after}"));
            if let Some(in_one_pass) = read_in_one_pass(&source, NAMES) {
                let of_values = read_values(&source, NAMES).expect("it is valid");
                prop_assert_eq!(format!("{in_one_pass:?}"), format!("{of_values:?}"));
            }
        }
    }
}
