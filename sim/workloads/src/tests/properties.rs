//! Random histories: the checkers agree with simple definitions.

use netsplit_checkers::text_register::{Effect, Register, RegisterOp};
use netsplit_histories::{Form, Operation, Outcome, RecordedHistory};
use proptest::prelude::*;

use super::*;

/// An operation of a random history: its kind, its value, and its outcome.
type PlannedOp = (u8, u8, u8);

/// A history of concurrent clients with some wrong responses.
fn events_of(
    ops: &[PlannedOp],
    line: impl Fn(&PlannedOp) -> (&'static str, String, String),
) -> String {
    // Four clients take turns; each completes its operation at its next turn.
    let mut open: [Option<(String, u8)>; 4] = Default::default();
    let mut lines = String::new();
    let mut number = 0;
    for op in ops {
        let (client, fate) = (usize::from(op.2 % 4), op.2 / 4);
        let (f, input, answer) = line(op);
        if let Some((end, _)) = open[client].take() {
            lines += &end;
            continue;
        }
        number += 4;
        let process = number + client;
        lines += &format!("{process} invoke {f} {input}\n");
        let kind = ["ok", "ok", "ok", "ok", "info", "fail"][usize::from(fate % 6)];
        open[client] = Some((format!("{process} {kind} {f} {answer}\n"), fate));
    }
    lines.extend(open.into_iter().flatten().map(|(end, _)| end));
    events(&lines)
}

fn on_a_register((kind, value, _): &PlannedOp) -> (&'static str, String, String) {
    let (one, other) = (value % 3, value / 3 % 3);
    match kind % 5 {
        0 | 1 => ("write", one.to_string(), one.to_string()),
        2 => (
            "cas",
            format!("[{one} {other}]"),
            format!("[{one} {other}]"),
        ),
        _ => ("read", "nil".into(), one.to_string()),
    }
}

/// Operations on a store where clients append letters and read words.
fn on_a_text((kind, value, fate): &PlannedOp) -> (&'static str, String, String) {
    const WORDS: [&str; 9] = ["", "a", "b", "ab", "ba", "abc", "cab", "c", "ac"];
    let letter = format!("\"{}\"", ["a", "b", "c"][usize::from(value % 3)]);
    let word = |at: u8| WORDS[usize::from(at % 9)];
    match kind % 8 {
        0 | 4 => ("append", letter.clone(), letter),
        1 if fate % 3 == 0 => ("put", letter.clone(), letter),
        5 if fate % 3 == 0 => ("delete", "nil".into(), "nil".into()),
        6 => {
            let change = format!("[\"{}\" {letter}]", word(*value));
            ("cas", change.clone(), change)
        }
        _ => ("get", "nil".into(), format!("\"{}\"", word(*value))),
    }
}

fn on_a_set((kind, value, _): &PlannedOp) -> (&'static str, String, String) {
    match kind % 2 {
        0 => ("add", (value % 3).to_string(), (value % 3).to_string()),
        _ => {
            let shown = (0..3).filter(|element| value >> element & 1 == 1);
            let shown: Vec<String> = shown.map(|element| element.to_string()).collect();
            ("read", "nil".into(), format!("#{{{}}}", shown.join(" ")))
        }
    }
}

/// The definition of linearizability, on texts with real appends: it tries every order.
fn can_finish(rest: &[&Operation<'_>], held: &str) -> bool {
    if rest.iter().all(|one| one.output().is_none()) {
        return true;
    }
    (0..rest.len()).any(|index| {
        let one = rest[index];
        let mut others = rest.to_vec();
        others.remove(index);
        let may_be_next = others.iter().all(|other| other.returned > one.invoked);
        let text = |form: &Form<'_>| form.to_string().trim_matches('"').to_owned();
        let after = match (one.f, one.output(), one.input.pair()) {
            ("read" | "get", None, _) => Some(held.to_owned()),
            ("read" | "get", Some(seen), _) => (text(seen) == held).then(|| held.to_owned()),
            ("cas", _, Some((old, new))) => (text(old) == held).then(|| text(new)),
            ("append", ..) => Some(format!("{held}{}", text(&one.input))),
            ("delete", ..) => Some(String::new()),
            _ => Some(text(&one.input)),
        };
        may_be_next && after.is_some_and(|after| can_finish(&others, &after))
    })
}

fn all_of(source: &Source) -> RecordedHistory<'_> {
    let mut history = crate::check::history_of(source);
    history.in_memory().expect("it is a history").clone()
}

fn read(source: &Source) -> RecordedHistory<'_> {
    let mut recorded = all_of(source);
    recorded.operations.retain(|one| one.end != Outcome::Failed);
    recorded
}

fn register(source: &Source, model: Model, recorded: &RecordedHistory<'_>) -> Register {
    let all: Vec<usize> = (0..recorded.operations.len()).collect();
    let register = crate::list::register::convert::register(
        source,
        model,
        &recorded.operations,
        &all,
        None,
        false,
    );
    register.expect("the model knows it")
}

/// The operations as a history has them that ends at this position.
fn until(register: &Register, end: u64) -> Vec<RegisterOp> {
    let mut begun = Vec::from_iter(register.ops.iter().copied().filter(|op| op.invoked < end));
    begun.retain(|op| op.returned <= end || !matches!(op.effect, Effect::Read(_)));
    for op in begun.iter_mut().filter(|op| op.returned > end) {
        op.returned = u64::MAX;
    }
    begun
}

proptest! {
    #[test]
    fn register_and_append_checkers_agree_with_the_definition(
        ops in prop::collection::vec(any::<PlannedOp>(), 1..14)
    ) {
        for (model, text, start) in [
            (&CAS_REGISTER, events_of(&ops, on_a_register), "nil"),
            (&KV, events_of(&ops, on_a_text), ""),
        ] {
            let source = Source::new("history", text);
            let recorded = read(&source);
            let all: Vec<&Operation<'_>> = recorded.operations.iter().collect();
            let register = register(&source, model, &recorded);
            let truth = can_finish(&all, start);
            let result = register.check(&register.ops, Some(register.start), BUDGET);
            prop_assert_eq!(result.holds(), truth, "{}", model);
            let found = register.has_order(&register.ops, Some(register.start), BUDGET);
            prop_assert_eq!(found, Some(truth), "{}", model);
        }
    }

    #[test]
    fn counterexample_ends_at_the_first_violation_and_is_contradictory(
        ops in prop::collection::vec(any::<PlannedOp>(), 1..30)
    ) {
        let source = Source::new("history", events_of(&ops, on_a_register));
        let recorded = read(&source);
        let register = register(&source, &CAS_REGISTER, &recorded);
        let start = Some(register.start);
        let holds = |ops: &[RegisterOp]| register.check(ops, start, BUDGET).holds();
        if !holds(&register.ops) {
            let counterexample = register.counterexample(BUDGET).ok().flatten().expect("it is violated");
            prop_assert!(!holds(&until(&register, counterexample.end)));
            prop_assert!(holds(&until(&register, counterexample.end - 1)));
            let impossible = |ops: &[RegisterOp]| match counterexample.from_start {
                true => !holds(ops),
                false => (0..register.values.len() as u32).map(Some).chain([None])
                    .all(|start| register.check(ops, start, BUDGET).is_violated()),
            };
            prop_assert!(impossible(&counterexample.ops));
        }
    }

    #[test]
    fn set_checker_agrees_with_one_register_for_each_element(
        ops in prop::collection::vec(any::<PlannedOp>(), 1..40)
    ) {
        let source = Source::new("history", events_of(&ops, on_a_set));
        let recorded = all_of(&source);
        let mut all_hold = true;
        for element in ["0", "1", "2"] {
            // An element is a register that is only ever written with one value.
            let mut lines = String::new();
            let mut events: Vec<(u64, String)> = Vec::new();
            for (one, process) in recorded.operations.iter().zip(0..) {
                let (f, input, answer) = match one.output() {
                    _ if one.f == "add" && one.input.to_string() != element => continue,
                    _ if one.f == "add" => ("write", "1", "1"),
                    Some(shown) if shown.to_string().contains(element) => ("read", "nil", "1"),
                    _ => ("read", "nil", "nil"),
                };
                events.push((one.invoked, format!("{process} invoke {f} {input}\n")));
                let end = match one.end {
                    Outcome::Done(_) => "ok",
                    Outcome::Failed => "fail",
                    Outcome::Unknown => continue,
                };
                events.push((one.returned, format!("{process} {end} {f} {answer}\n")));
            }
            events.sort();
            lines.extend(events.into_iter().map(|(_, line)| line));
            all_hold &= !found(&REGISTER, &super::events(&lines)).is_violated();
        }
        prop_assert_eq!(found(&SET, &source.text).is_violated(), !all_hold);
    }

    #[test]
    fn order_in_the_file_does_not_matter_with_times(
        ops in prop::collection::vec(any::<PlannedOp>(), 1..30), order in any::<[u8; 64]>()
    ) {
        let text = events_of(&ops, on_a_register);
        let timed = text.lines().zip(1..).map(|(line, time)| line.replace('}', &format!(", :time {time}}}")));
        let mut shuffled: Vec<String> = timed.collect();
        for (at, other) in order.into_iter().enumerate() {
            let len = shuffled.len();
            shuffled.swap(at % len, usize::from(other) % len);
        }
        let is_violated = |text: &str| found(&CAS_REGISTER, text).is_violated();
        prop_assert_eq!(is_violated(&shuffled.join("\n")), is_violated(&text));
    }

    #[test]
    fn any_input_gives_a_result_or_an_error(
        pieces in prop::collection::vec(0..30usize, 0..40), model in 0..5usize
    ) {
        const PIECES: [&str; 30] = [
            "{", "}", "[", "]", "(", ")", "#{", "#", "\"", "\\", ":", ";", "\n", " ", "nil", "1", ":process",
            ":type", ":invoke", ":ok", ":f", ":read", "é", "{:process 1, :type :invoke, :f :add, :value 1}",
            "0 :invoke :write 1\n", "\"Input\":", "\"Call\":", "\"Op\":\"get\"",
            "{\"Input\":{\"Op\":\"put\",\"Value\":1},\"Call\":1,\"Output\":{},\"Return\":2}",
            "{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":1,\"time\":1}",
        ];
        let text: String = pieces.into_iter().map(|piece| PIECES[piece]).collect();
        let model = [&REGISTER, &CAS_REGISTER, &KV, &SET, &IDS][model];
        if let Err(problem) = check_as(&Source::new("history", text), model, BUDGET) {
            let _ = diagnostic::plain(&problem);
        }
    }
}
