//! `mutex`: `acquire` and `release`.

use netsplit_checkers::Findings;
use netsplit_checkers::mutex::{self, Input, Options, Output};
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
        "linearizable".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        _: &mut Words,
    ) -> Result<(), ScenarioError> {
        match call.f() {
            "acquire" => part.push(call, Input::Acquire, None),
            "release" => part.push(call, Input::Release, None),
            _ => return Err(call.unknown()),
        }
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        let mut options = Options::default();
        options.budget = self.0.budget;
        part.check(names, |history, names| {
            mutex::check(history, &options, names)
        })
    }
}
