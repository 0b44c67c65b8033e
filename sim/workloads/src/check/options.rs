//! Options of a check, and the models to which each applies.

use netsplit_checkers::BUDGET;
use netsplit_format::source::{ScenarioError, Source};

use super::InitialValue;
use crate::list::names_of;
use crate::{ALL, Workload};

/// What the files beside a history say about the test that recorded it. [`CheckOptions`] that are set take precedence.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct TestSettings {
    /// The name of the file that has them.
    pub file: &'static str,
    /// The model of the workload.
    pub model: Option<&'static Workload>,
    /// The consistency models, if the workload has transactions.
    pub consistency_models: Vec<String>,
    /// The sum of all accounts, if it is a bank.
    pub total_amount: Option<i64>,
    /// Whether the test is a scenario of the mode `program`. Its objects begin empty, and its rules are stricter than Maelstrom's.
    pub is_of_netsplit: bool,
}

/// Options of [`check`](crate::check()). One that does not apply to the model is an error.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct CheckOptions {
    /// The model; without one it is taken from the operations.
    pub model: Option<&'static Workload>,
    /// The model to take if several fit the operations, such as the one that names a folder of `store/`.
    pub model_hint: Option<&'static Workload>,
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
    /// Sets and counters: all final reads must return the same.
    pub replicas_agree: bool,
    /// Whether the history is the beginning of a longer one. An anomaly that a later operation can refute is then none.
    pub(crate) is_prefix: bool,
    /// Whether the run ends with the closing reads of its workload, if that has any. No other read is final then.
    pub(crate) has_closing_reads: bool,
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
            replicas_agree: false,
            is_prefix: false,
            has_closing_reads: false,
        }
    }
}

impl CheckOptions {
    /// The flags that are set, under their names on the command line.
    pub fn flags(&self) -> impl Iterator<Item = &'static str> + use<> {
        let all = [
            ("--initial", !self.initial.is_empty()),
            ("--consistency-models", !self.consistency_models.is_empty()),
            ("--anomalies", !self.anomalies.is_empty()),
            ("--linearizable", self.linearizable),
            ("--negative-balances", self.negative_balances),
            ("--total-amount", self.total_amount.is_some()),
            ("--group-size", self.group_size.is_some()),
            ("--wfr-keys", self.wfr_keys),
            ("--sequential-keys", self.sequential_keys),
            ("--linearizable-keys", self.linearizable_keys),
        ];
        all.into_iter().filter(|it| it.1).map(|it| it.0)
    }

    /// The flags that are set and do not apply to this model.
    ///
    /// # Errors
    /// If there is one, unless the options are shared among histories of any models.
    pub(crate) fn unused(
        &self,
        source: &Source,
        model: &Workload,
    ) -> Result<Vec<&'static str>, ScenarioError> {
        let mut unused = self.flags().filter(|flag| !model.flags.contains(flag));
        if self.is_shared && self.model.is_none() {
            return Ok(unused.collect());
        }
        let Some(flag) = unused.next() else {
            return Ok(Vec::new());
        };
        let message = match flag {
            "--initial" => format!("the model `{model}` has no initial value"),
            _ => format!("`{flag}` does not apply to the model `{model}`"),
        };
        let models = ALL.iter().copied().filter(|it| it.flags.contains(&flag));
        let help = format!("`{flag}` is for `--model` {}", names_of(models));
        Err(ScenarioError::new(source, None, message).help(help))
    }

    /// The options for a history of this model, completed from the settings of its test, and whether these have added any.
    pub(crate) fn for_model(&self, model: &Workload) -> (CheckOptions, bool) {
        let (mut options, settings) = (self.clone(), &self.settings);
        let takes = |flag| model.flags.contains(&flag);
        if !takes("--initial") {
            options.initial.clear();
        }
        options.wfr_keys &= takes("--wfr-keys");
        let given = options.clone();
        if takes("--consistency-models") && self.consistency_models.is_empty() {
            (options.consistency_models).clone_from(&settings.consistency_models);
        }
        if takes("--total-amount") {
            options.total_amount = self.total_amount.or(settings.total_amount);
        }
        if settings.is_of_netsplit {
            // Maelstrom assumes it of registers.
            options.wfr_keys |= takes("--wfr-keys");
            if takes("--initial") {
                options.initial.insert(0, InitialValue::nil());
            }
        }
        let is_completed = options != given || self.model.is_none() && settings.model.is_some();
        (options, is_completed)
    }
}
