//! `echo`: a payload, which the response has by itself or under `:echo` in the body of the reply.

use netsplit_checkers::Findings;
use netsplit_checkers::echo::{self, Input, Options, Output};
use netsplit_format::source::ScenarioError;

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};

pub(super) struct Adapter;

impl Workload for Adapter {
    type Part = List<Input, Output>;

    fn guarantee(&self) -> String {
        "every request gets its payload back".to_owned()
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
        if call.f() != "echo" {
            return Err(call.unknown());
        }
        let payload = words.number(call.input);
        let [sent, ended] = call.operation.stamps;
        if sent == ended {
            return Err(call.refuse(
                call.input,
                "an invocation before each response, to compare their payloads",
                "{:process 0, :type :invoke, :f :echo, :value \"hello\"}",
            ));
        }
        let reply = call.output.map(|body| match words.number(body) {
            same if same == payload => same,
            other => body.get("echo").map_or(other, |it| words.number(it)),
        });
        part.push(call, payload, reply);
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        part.check(names, |history, names| {
            echo::check(history, &Options::default(), names)
        })
    }
}
