//! `long-fork`: transactions of one step `[:w k 1]`, or of steps `[:r k v]` for a group of keys.

use netsplit_checkers::Findings;
use netsplit_checkers::long_fork::{self, Input, Options, Output};
use netsplit_format::source::ScenarioError;

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};
use crate::external::CheckOptions;

const EXAMPLE: &str = "[[:w 3 1]] and [[:r 2 nil] [:r 3 1]]";

pub(super) struct Adapter<'o>(pub(super) &'o CheckOptions);

impl Workload for Adapter<'_> {
    type Part = List<Input, Output>;

    fn guarantee(&self) -> String {
        "no two reads each show a write that the other lacks".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
        let steps = call.last_steps(EXAMPLE)?;
        let mut read = Vec::new();
        for step in steps {
            match call.step(step, EXAMPLE)? {
                ("r", key, value) => read.push((
                    words.number(key),
                    (!value.is_nil()).then(|| words.number(value)),
                )),
                ("w", key, value) if steps.len() == 1 => {
                    let (key, value) = (words.number(key), words.number(value));
                    part.push(call, Input::Write { key, value }, None);
                    return Ok(());
                }
                _ => return Err(call.refuse(step, "one write by itself, or only reads", EXAMPLE)),
            }
        }
        part.push(call, Input::Read, Some(read));
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        let mut options = Options::default();
        options.group_size = self.0.group_size;
        part.check(names, |history, names| {
            long_fork::check(history, &options, names)
        })
    }
}
