//! `list-append` and `rw-register`: steps such as `[:append k v]`, `[:w k v]` and `[:r k v]`. As in Elle, `f` is not looked at.

use netsplit_checkers::transactions::{self, Options, Step, Transaction, Transactions};
use netsplit_checkers::{Findings, Outcome};
use netsplit_format::source::{ScenarioError, Source};

use super::Workload;
use super::call::Call;
use super::words::{FileNames, Words};
use crate::external::read::edn::{Form, FormKind};
use crate::external::read::{history, pairing};
use crate::external::{CheckOptions, HistoryModel};

const OTHER_STEPS: &str = "the steps that were asked for, where a response has others";

pub(super) struct Adapter {
    has_lists: bool,
    options: Options,
    guarantee: String,
}

#[derive(Default)]
pub(super) struct Part {
    transactions: Transactions,
    /// The elements of the read that is being converted.
    elements: Vec<u64>,
}

impl Adapter {
    pub(super) fn new(
        source: &Source,
        model: HistoryModel,
        given: &CheckOptions,
    ) -> Result<Adapter, ScenarioError> {
        let has_lists = model == HistoryModel::ListAppend;
        let assumptions = [
            ("wfr-keys", given.wfr_keys),
            ("sequential-keys", given.sequential_keys),
            ("linearizable-keys", given.linearizable_keys),
        ];
        let assumptions = assumptions.iter().filter(|it| it.1).map(|it| it.0);
        let options = match &given.consistency_models[..] {
            [] => Ok(Options::default()),
            models => Options::default().with_models(models),
        };
        let options = options
            .and_then(|it| it.with_anomalies(&given.anomalies))
            .and_then(|it| it.with_assumptions(assumptions))
            .map_err(|message| ScenarioError::new(source, None, message))?;
        let keys = [
            (given.sequential_keys, "each key sequential"),
            (given.linearizable_keys, "each key linearizable"),
        ];
        let parts = (options.models().iter().map(|it| (*it).to_owned()))
            .chain(given.anomalies.iter().map(|it| format!("no {it}")))
            .chain(keys.iter().filter(|it| it.0).map(|it| it.1.to_owned()));
        Ok(Adapter {
            has_lists,
            guarantee: Vec::from_iter(parts).join(", "),
            options,
        })
    }

    fn example(&self) -> &'static str {
        match self.has_lists {
            true => "[[:append 3 7] [:r 3 [5 7]]]; `--model rw-register` has [:w 3 7]",
            false => "[[:w 3 7] [:r 4 5]]; `--model list-append` has [:append 3 7]",
        }
    }
}

impl Workload for Adapter {
    type Part = Part;

    fn guarantee(&self) -> String {
        self.guarantee.clone()
    }

    fn add(
        &self,
        part: &mut Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
        let (example, recorded) = (self.example(), call.operation);
        let steps = call.last_steps(example)?;
        let outcome = match recorded.end {
            history::Outcome::Done(_) => Outcome::Ok(()),
            history::Outcome::Failed => Outcome::Failed,
            history::Outcome::Unknown => Outcome::Unknown,
        };
        let mut transaction = Transaction::new(call.index, outcome);
        transaction.process = call.process;
        // A completion that stands for its own invocation has no span.
        if recorded.stamps[0] != recorded.stamps[1] {
            transaction = transaction.between(recorded.invoked, recorded.returned);
        }
        part.transactions.push(transaction, []);
        for form in steps {
            let (name, key, value) = call.step(form, example)?;
            let key = words.number(key);
            let step = match (name, self.has_lists, &value.kind) {
                ("r", true, FormKind::Nil) => Step::ReadList(key, None),
                ("r", true, FormKind::List(elements)) => {
                    part.elements.clear();
                    part.elements
                        .extend(elements.iter().map(|it| words.number(it)));
                    Step::ReadList(key, Some(&part.elements))
                }
                ("r", true, _) => {
                    return Err(call.refuse(value, "a read to return a list or nil", example));
                }
                ("r", false, FormKind::Nil) => Step::Read(key, None),
                ("r", false, _) => Step::Read(key, Some(words.number(value))),
                ("append", true, _) => Step::Append(key, words.number(value)),
                ("w", false, FormKind::Nil) => {
                    return Err(call.refuse(
                        value,
                        "a write of another value than nil, with which keys begin",
                        example,
                    ));
                }
                ("w", false, _) => Step::Write(key, words.number(value)),
                (_, true, _) => return Err(call.refuse(form, "a step :append or :r", example)),
                (_, false, _) => return Err(call.refuse(form, "a step :w or :r", example)),
            };
            part.transactions.push_step(step);
        }
        if call.output.is_some() && !call.input.is_nil() && !are_same(call.input.elements(), steps)
        {
            words.make_remark(call.index, OTHER_STEPS);
        }
        Ok(())
    }

    fn check(&self, part: Part, names: &FileNames<'_>) -> Findings {
        match self.has_lists {
            true => transactions::list_append(&part.transactions, &self.options, names),
            false => transactions::rw_register(&part.transactions, &self.options, names),
        }
    }
}

/// Whether a response has the steps that were asked for. A read is asked for with `nil`.
fn are_same(asked: &[Form<'_>], done: &[Form<'_>]) -> bool {
    let is_same = |(asked, done): (&Form<'_>, &Form<'_>)| {
        let mut parts = asked.elements().iter().zip(done.elements());
        parts.all(|(asked, done)| !pairing::names_another(done, asked))
    };
    asked.len() == done.len() && asked.iter().zip(done).all(is_same)
}
