//! `total-queue`: `enqueue` and `dequeue` of an element, and `drain` of all.

use netsplit_checkers::Findings;
use netsplit_checkers::total_queue::{self, Input, Options, Output};
use netsplit_format::source::ScenarioError;

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};

pub(super) struct Adapter;

impl Workload for Adapter {
    type Part = List<Input, Output>;

    fn guarantee(&self) -> String {
        "what was enqueued is dequeued, and nothing else".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
        match call.f() {
            "enqueue" => part.push(call, Input::Enqueue(words.number(call.argument())), None),
            "dequeue" => {
                // An empty queue returns nil.
                let element = call.output.filter(|it| !it.is_nil());
                part.push(
                    call,
                    Input::Dequeue,
                    element.map(|it| vec![words.number(it)]),
                );
            }
            "drain" => {
                let elements = call
                    .output
                    .map(|it| call.elements(it, "a drain to return its elements", "[1 2 3]"));
                let elements = elements
                    .transpose()?
                    .map(|all| all.iter().map(|it| words.number(it)).collect());
                part.push(call, Input::Drain, elements);
            }
            _ => return Err(call.unknown()),
        }
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        part.check(names, |history, names| {
            total_queue::check(history, &Options::default(), names)
        })
    }
}
