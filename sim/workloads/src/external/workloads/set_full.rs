//! `set-full`, `g-set` and `broadcast`: `add` or `broadcast` of an element, and `read` of all.

use netsplit_checkers::Findings;
use netsplit_checkers::set_full::{self, Input, Options, Output};
use netsplit_format::source::ScenarioError;

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};
use crate::external::CheckOptions;

pub(super) struct Adapter<'o>(pub(super) &'o CheckOptions);

impl Workload for Adapter<'_> {
    type Part = List<Input, Output>;

    fn guarantee(&self) -> String {
        match self.0.linearizable {
            true => "no element is lost, and no read is stale".to_owned(),
            false => "no element is lost".to_owned(),
        }
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
        match call.f() {
            "add" | "broadcast" => part.push(call, Input::Add(words.number(call.argument())), None),
            "read" => {
                let elements = call
                    .output
                    .map(|it| call.elements(it, "a read to return its elements", "#{1 2 3}"));
                let elements = elements
                    .transpose()?
                    .map(|all| all.iter().map(|it| words.number(it)).collect());
                let input = if call.operation.is_final {
                    Input::FinalRead
                } else {
                    Input::Read
                };
                part.push(call, input, elements);
            }
            _ => return Err(call.unknown()),
        }
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        let mut options = Options::default();
        options.linearizable = self.0.linearizable;
        options.strict = self.0.settings.is_of_netsplit;
        part.check(names, |history, names| {
            set_full::check(history, &options, names)
        })
    }
}
