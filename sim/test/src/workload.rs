//! Clients of any workload, which do its operations by one function of the user.

use netsplit_histories::Datum;
use netsplit_workloads::calls;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::clients::Clients;
use crate::plan::Task;
use crate::sim::Sim;

/// Asks a server. `None` is an error.
pub(crate) type Ask = Box<dyn Fn(String, Op) -> Task<Option<Answer>> + Send + Sync>;

/// An operation of a workload, in Jepsen's shape. `netsplit list workloads` describes them.
#[derive(Clone, Debug)]
pub struct Op {
    /// Its name, such as `add`, `read` or `txn`.
    pub f: &'static str,
    /// The object that it is about; none if its value names the keys.
    pub key: Option<u64>,
    pub(crate) value: Datum,
}

impl Op {
    /// Its argument: a `u64` for `add`, or a `Vec<(String, u64, serde_json::Value)>` for `txn`.
    ///
    /// # Panics
    /// If it is not of this type.
    #[track_caller]
    #[must_use]
    pub fn value<T: DeserializeOwned>(&self) -> T {
        let json = self.value.json();
        match serde_json::from_str(&json) {
            Ok(value) => value,
            Err(error) => panic!("the value of `{}` is {json}: {error}", self.f),
        }
    }
}

/// How an operation has ended. An error in its place says that the outcome is unknown.
#[derive(Clone, Debug)]
pub struct Answer(pub(crate) calls::Answer);

impl Answer {
    /// It is done, with this result: `()` for a write.
    ///
    /// # Panics
    /// If the result has no form in JSON.
    #[track_caller]
    pub fn done(result: impl Serialize) -> Answer {
        let json = serde_json::to_string(&result).ok();
        let datum = json.as_deref().and_then(Datum::from_json);
        Answer(calls::Answer::Done(
            datum.expect("a result consists of numbers, texts, lists and maps"),
        ))
    }

    /// It was certainly not done, and never will be.
    #[must_use]
    pub fn failed() -> Answer {
        Answer(calls::Answer::Failed)
    }
}

impl Sim {
    /// Adds clients of a workload, such as `g-set`, `bank`, `queue`, `lock` or `list-append`, whose checker then judges each run.
    /// `ask` takes the name of a server of the first class.
    pub fn workload<F, E>(
        mut self,
        name: &str,
        ask: impl Fn(String, Op) -> F + Send + Sync + 'static,
    ) -> Sim
    where
        F: Future<Output = Result<Answer, E>> + 'static,
    {
        name.clone_into(&mut self.plan.workload);
        self.plan.clients = Some(Clients::Workload(Box::new(move |server, op| {
            let future = ask(server, op);
            Box::pin(async { future.await.ok() })
        })));
        self
    }

    /// The consistency models that the transactions of its workload satisfy, by Elle's names. Default: `strict-serializable`.
    pub fn consistency_models(mut self, names: &[&str]) -> Sim {
        self.plan.consistency_models = names.iter().map(ToString::to_string).collect();
        self
    }
}
