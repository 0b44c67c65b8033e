//! `counter`, `g-counter` and `pn-counter`: `add` of a number, and `read` of the sum.

use netsplit_checkers::{Findings, Operation, Outcome, counter, eventual_counter};
use netsplit_format::source::{ScenarioError, Source};

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};
use crate::external::CheckOptions;

/// Jepsen's counter, of which every read is judged, with its initial value if that is given.
pub(super) struct Bounded(pub(super) Option<i64>);

/// The same for Maelstrom's counters, of which the reads with `:final? true` are judged.
pub(super) struct Eventual(pub(super) Option<i64>);

/// The value that the options give the counter at first.
pub(super) fn initial(
    source: &Source,
    options: &CheckOptions,
) -> Result<Option<i64>, ScenarioError> {
    let mut last = None;
    for given in &options.initial {
        let number = match given.parts() {
            (None, "nil") => Some(0),
            (None, value) => value.parse().ok(),
            (Some(_), _) => None,
        };
        let message = "the initial value of a counter is one whole number for all keys";
        let refusal = || ScenarioError::new(source, None, message).help("as in `--initial 10`");
        last = Some(number.ok_or_else(refusal)?);
    }
    Ok(last)
}

/// The value that a read returned, if it was done. A counter that was never written reads as nil in most stores.
fn sum(call: &Call<'_, '_>) -> Result<Option<i64>, ScenarioError> {
    let sum = call.output.map(|sum| match sum.is_nil() {
        true => Ok(0),
        false => call.integer(sum),
    });
    sum.transpose()
}

/// Checks a counter from the given value, or else from 0. In that case a read before every add may show another beginning, and the
/// result is unknown if the history holds from there.
fn from_initial<I>(
    history: &[Operation<I, i64>],
    given: Option<i64>,
    is_add: impl Fn(&I) -> bool,
    check: impl Fn(i64) -> Findings,
) -> Findings {
    let mut findings = check(given.unwrap_or(0));
    let may_count = |it: &&Operation<I, i64>| is_add(&it.input) && it.outcome != Outcome::Failed;
    let first_add = history
        .iter()
        .find(may_count)
        .map_or(u64::MAX, |it| it.invoked);
    let mut early = history
        .iter()
        .filter(|it| !is_add(&it.input) && it.returned < first_add);
    if given.is_none()
        && !findings.anomalies.is_empty()
        && let Some(&start) = early.find_map(Operation::output)
        && check(start).anomalies.is_empty()
    {
        super::doubt(&mut findings, &[("", &start.to_string())]);
    }
    findings
}

impl Workload for Bounded {
    type Part = List<counter::Input, counter::Output>;

    fn guarantee(&self) -> String {
        "every read lies between the acknowledged and the attempted adds".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        _: &mut Words,
    ) -> Result<(), ScenarioError> {
        match call.f() {
            "add" => part.push(
                call,
                counter::Input::Add(call.integer(call.argument())?),
                None,
            ),
            "read" => part.push(call, counter::Input::Read, sum(call)?),
            _ => return Err(call.unknown()),
        }
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        part.check(names, |history, names| {
            let is_add = |it: &_| matches!(it, counter::Input::Add(_));
            from_initial(history, self.0, is_add, |initial| {
                let mut options = counter::Options::default();
                options.initial = initial;
                counter::check(history, &options, names)
            })
        })
    }
}

impl Workload for Eventual {
    type Part = List<eventual_counter::Input, eventual_counter::Output>;

    fn guarantee(&self) -> String {
        "final reads return the sum of the adds".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        _: &mut Words,
    ) -> Result<(), ScenarioError> {
        use eventual_counter::Input;
        match call.f() {
            "add" => part.push(call, Input::Add(call.integer(call.argument())?), None),
            "read" if call.operation.is_final => part.push(call, Input::FinalRead, sum(call)?),
            "read" => part.push(call, Input::Read, sum(call)?),
            _ => return Err(call.unknown()),
        }
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        part.check(names, |history, names| {
            let is_add = |it: &_| matches!(it, eventual_counter::Input::Add(_));
            from_initial(history, self.0, is_add, |initial| {
                let mut options = eventual_counter::Options::default();
                options.initial = initial;
                eventual_counter::check(history, &options, names)
            })
        })
    }
}
