//! Options of a check, and the models to which each applies.

use netsplit_format::source::{ScenarioError, Source};

use super::{HistoryModel, InitialValue};
use netsplit_checkers::BUDGET;

/// What the files beside a history say about the test that recorded it. [`CheckOptions`] that are set take precedence.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct TestSettings {
    /// The name of the file that has them.
    pub file: &'static str,
    /// The model of the workload.
    pub model: Option<HistoryModel>,
    /// The consistency models, if the workload has transactions.
    pub consistency_models: Vec<String>,
    /// The sum of all accounts, if it is a bank.
    pub total_amount: Option<i64>,
    /// Whether the test is a scenario of the mode `program`. Its objects begin empty, and its rules are stricter than Maelstrom's.
    pub is_of_netsplit: bool,
}

/// Options of [`check_with`](super::check_with). One that does not apply to the model is an error.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct CheckOptions {
    /// The model; without one it is taken from the operations.
    pub model: Option<HistoryModel>,
    /// The model to take if several fit the operations, such as the one that names a folder of `store/`.
    pub model_hint: Option<HistoryModel>,
    /// The settings of the test, which stand in for the options that are not set.
    pub settings: TestSettings,
    /// Whether these options serve several histories, so that one may be meant for the model of another. It is then no error, and the
    /// report [names it](super::CheckReport::unused_flags).
    pub is_shared: bool,
    /// Limit of the search for an order of the operations, in states for each key.
    pub budget: u64,
    /// The values that registers or a counter held before the history.
    pub initial: Vec<InitialValue>,
    /// Consistency models that transactions must satisfy, under Elle's names; `strict-serializable` if empty.
    pub consistency_models: Vec<String>,
    /// Anomalies of transactions that are forbidden in addition.
    pub anomalies: Vec<String>,
    /// Whether a stale read of `set-full`, `broadcast` or `g-set` is a violation.
    pub linearizable: bool,
    /// Whether accounts of a `bank` may be below zero.
    pub negative_balances: bool,
    /// The sum of all accounts of a `bank`; by default that of the first read.
    pub total_amount: Option<i64>,
    /// The number of keys that each read of `long-fork` has.
    pub group_size: Option<usize>,
    /// `rw-register`: a write follows the version that its transaction has read.
    pub wfr_keys: bool,
    /// Transactions: each process sees the versions of a key in their order.
    pub sequential_keys: bool,
    /// Transactions: the versions of a key are in the order of real time.
    pub linearizable_keys: bool,
}

impl Default for CheckOptions {
    fn default() -> CheckOptions {
        CheckOptions {
            model: None,
            model_hint: None,
            settings: TestSettings::default(),
            is_shared: false,
            budget: BUDGET,
            initial: Vec::new(),
            consistency_models: Vec::new(),
            anomalies: Vec::new(),
            linearizable: false,
            negative_balances: false,
            total_amount: None,
            group_size: None,
            wfr_keys: false,
            sequential_keys: false,
            linearizable_keys: false,
        }
    }
}

impl CheckOptions {
    /// The flags that are set, under their names on the command line.
    pub fn flags(&self) -> impl Iterator<Item = &'static str> {
        self.scopes().into_iter().filter(|it| it.1).map(|it| it.0)
    }

    /// The flags that are set and do not apply to this model.
    ///
    /// # Errors
    /// If there is one, unless the options are shared among histories of any models.
    pub(super) fn unused(
        &self,
        source: &Source,
        model: HistoryModel,
    ) -> Result<Vec<&'static str>, ScenarioError> {
        let unused = self.scopes().into_iter();
        let mut unused = unused.filter(|(_, is_set, models)| *is_set && !models.contains(&model));
        if self.is_shared && self.model.is_none() {
            return Ok(unused.map(|it| it.0).collect());
        }
        let Some((flag, _, models)) = unused.next() else {
            return Ok(Vec::new());
        };
        let message = match flag {
            "--initial" => format!("the model `{model}` has no initial value"),
            _ => format!("`{flag}` does not apply to the model `{model}`"),
        };
        let names = Vec::from_iter(models.iter().map(|model| model.name()));
        let help = format!("`{flag}` is for `--model` {}", names.join(", "));
        Err(ScenarioError::new(source, None, message).help(help))
    }

    /// The options for a history of this model, completed from the settings of its test, and whether these have added any.
    pub(super) fn for_model(&self, model: HistoryModel) -> (CheckOptions, bool) {
        use HistoryModel as M;
        let (mut options, settings) = (self.clone(), &self.settings);
        let [(_, _, with_initial), ..] = self.scopes();
        if !with_initial.contains(&model) {
            options.initial.clear();
        }
        options.wfr_keys &= model == M::RwRegister;
        let given = options.clone();
        match model {
            M::ListAppend | M::RwRegister if self.consistency_models.is_empty() => {
                (options.consistency_models).clone_from(&settings.consistency_models);
            }
            M::Bank => options.total_amount = self.total_amount.or(settings.total_amount),
            _ => {}
        }
        if settings.is_of_netsplit {
            options.wfr_keys |= model == M::RwRegister;
            if with_initial.contains(&model) {
                options.initial.insert(0, InitialValue::nil());
            }
        }
        let is_completed = options != given || self.model.is_none() && settings.model.is_some();
        (options, is_completed)
    }

    /// Each flag, whether it is set, and the models to which it applies.
    #[rustfmt::skip]
    fn scopes(&self) -> [(&'static str, bool, &'static [HistoryModel]); 10] {
        use HistoryModel as M;
        [
            ("--initial", !self.initial.is_empty(), &[M::Register, M::CasRegister, M::Kv, M::MultiRegister, M::Counter, M::GCounter, M::PnCounter]),
            ("--consistency-models", !self.consistency_models.is_empty(), &[M::ListAppend, M::RwRegister]),
            ("--anomalies", !self.anomalies.is_empty(), &[M::ListAppend, M::RwRegister]),
            ("--linearizable", self.linearizable, &[M::SetFull, M::Broadcast, M::GSet, M::Set]),
            ("--negative-balances", self.negative_balances, &[M::Bank]),
            ("--total-amount", self.total_amount.is_some(), &[M::Bank]),
            ("--group-size", self.group_size.is_some(), &[M::LongFork]),
            ("--wfr-keys", self.wfr_keys, &[M::RwRegister]),
            ("--sequential-keys", self.sequential_keys, &[M::ListAppend, M::RwRegister]),
            ("--linearizable-keys", self.linearizable_keys, &[M::ListAppend, M::RwRegister]),
        ]
    }
}
