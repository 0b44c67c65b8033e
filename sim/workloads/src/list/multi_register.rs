//! `multi-register`: transactions of steps `[:read k v]` and `[:write k v]`, or `:r` and `:w`. A read of `nil` found an absent key.

use netsplit::SortedMap;
use netsplit_checkers::multi_register::{self, Input, Options, Output, Step};
use netsplit_format::source::Source;
use netsplit_histories::parse;

use super::*;
use crate::check::initial::withdraw;

const EXAMPLE: &str = "[[:write :x 1] [:read :y 2]]";

/// The texts that a word of `--initial` may have in the file; none for nil. A shell drops the quotes of a string.
type Texts = Vec<String>;

pub(crate) static MULTI_REGISTER: Workload = Workload {
    flags: &["--initial"],
    ..Workload::new(
        "multi-register",
        "Transactions on registers are linearizable; values may repeat",
        &[
            Operation::recorded("txn"),
            Operation::recorded("read"),
            Operation::recorded("write"),
        ],
        check,
        KEEPS_DATA,
    )
};

fn texts(word: &str) -> Result<Texts, ScenarioError> {
    let source = Source::new("--initial", word);
    let forms = parse(&source)?;
    Ok(match &forms[..] {
        [form] if form.is_nil() => Vec::new(),
        [form] => vec![form.to_string(), format!("\"{word}\"")],
        _ => vec![format!("\"{word}\"")],
    })
}

fn add(
    part: &mut Converted<Input, Output>,
    call: &Call<'_, '_>,
    words: &mut Words,
) -> Result<(), ScenarioError> {
    let steps = call.last_steps(EXAMPLE)?.iter();
    let steps: Vec<Step> = steps
        .map(|it| step(call, it, words))
        .collect::<Result<_, _>>()?;
    part.push(call, steps.clone(), call.outcome(|| steps));
    Ok(())
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    // The initial values, each with its register unless it is that of all.
    let (mut initial, budget) = (Vec::new(), history.options.budget);
    for (key, value) in history.options.initial.iter().map(|it| it.parts()) {
        initial.push((key.map(texts).transpose()?, texts(value)?));
    }
    history.fold("linearizable", add, |part, names| {
        let mut options = Options::default();
        (options.budget, options.strict) = (budget, true);
        // A word that the history does not have differs from all that it has.
        let number = |texts: &Texts| {
            let known = texts.iter().find_map(|text| names.words.known(text));
            (!texts.is_empty()).then_some(known.unwrap_or(u64::MAX))
        };
        for (key, value) in &initial {
            match key.as_ref().and_then(number) {
                Some(key) => _ = options.initial_by_key.insert(key, number(value)),
                None => options.initial = number(value),
            }
        }
        let is_given = initial.iter().any(|it| it.0.is_none());
        part.check(names, |history, names| {
            let mut findings = multi_register::check(history, &options, names);
            if !is_given && !findings.anomalies.is_empty() {
                try_initial_values(history, &options, names, &mut findings);
            }
            findings
        })
    })
}

/// Makes the result unknown if the registers may have held what their first reads show, and that explains the history.
fn try_initial_values(
    history: &[Judged<Input, Output>],
    options: &Options,
    names: &dyn Names,
    findings: &mut Findings,
) {
    // For each register: the first end of a transaction that uses it, and the value that a transaction found which began before that.
    let (mut first_ends, mut found) = (SortedMap::new(), SortedMap::new());
    for operation in history {
        for step in operation.output().into_iter().flatten() {
            let (&Step::Read { key, .. } | &Step::Write { key, .. }) = step else {
                continue;
            };
            let first_end = first_ends.entry(key).or_insert(u64::MAX);
            *first_end = operation.returned.min(*first_end);
            if let Step::Read { value, .. } = *step
                && operation.invoked < *first_end
                && !options.initial_by_key.contains_key(&key)
                && found
                    .get(&key)
                    .is_none_or(|it| may_be_written(history, key, *it, operation))
            {
                found.insert(key, value);
            }
        }
    }
    let Some(common) = found.values().flatten().next().copied() else {
        return;
    };
    let (mut for_all, mut by_key) = (options.clone(), options.clone());
    for_all.initial = Some(common);
    by_key.initial_by_key.extend(&found);
    let holds = |options| {
        multi_register::check(history, options, names)
            .anomalies
            .is_empty()
    };
    if holds(&for_all) {
        withdraw(findings, &[("", &names.value(common))]);
    } else if holds(&by_key) {
        let named =
            |(key, value): (&u64, &Option<u64>)| Some((names.key(*key), names.value((*value)?)));
        let named = Vec::from_iter(found.iter().filter_map(named));
        withdraw(
            findings,
            &Vec::from_iter(named.iter().map(|it| (&*it.0, &*it.1))),
        );
    }
}

/// Whether a write that began before the end of `reader`, and did not fail, gives this value to a register.
fn may_be_written(
    history: &[Judged<Input, Output>],
    key: u64,
    value: Option<u64>,
    reader: &Judged<Input, Output>,
) -> bool {
    let begun = history.iter().take_while(|it| it.invoked < reader.returned);
    let mut steps = begun
        .filter(|it| it.outcome != Outcome::Failed)
        .flat_map(|it| &it.input);
    value.is_some_and(|value| steps.any(|it| *it == Step::Write { key, value }))
}

fn step<'a>(
    call: &Call<'_, 'a>,
    form: &Form<'a>,
    words: &mut Words,
) -> Result<Step, ScenarioError> {
    let (name, key, value) = call.step(form, EXAMPLE)?;
    let (key, number) = (
        words.number(key),
        (!value.is_nil()).then(|| words.number(value)),
    );
    match (name, number) {
        ("r", value) => Ok(Step::Read { key, value }),
        ("w", Some(value)) => Ok(Step::Write { key, value }),
        ("w", None) => Err(call.refuse(value, "a write of another value than nil", EXAMPLE)),
        _ => Err(call.refuse(form, "a step :read or :write", EXAMPLE)),
    }
}
