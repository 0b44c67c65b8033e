//! The flags of `netsplit check` that choose a model and its rules. Those that elle-cli has too have its names.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, TypedValueParser};
use clap::{Arg, Args, Command};
use netsplit_checkers::BUDGET;
use netsplit_workloads::{ALL, CheckOptions, InitialValue, Workload, find};

const REGISTERS: &str = "Registers and keys";
const TRANSACTIONS: &str = "Transactions (list-append, rw-register)";
const OTHERS: &str = "Other models";

#[derive(Args)]
pub(super) struct ModelArgs {
    /// Model of the recorded object. Without it, the one that the test in `store/` names, or else the one that fits the operations; if
    /// several do, the one that the path names.
    /// Independent keys are in `:key`, or each value is `[key value]`.
    #[arg(long, short, value_parser = ModelParser)]
    model: Option<&'static Workload>,
    /// Largest number of states that the search for a linearization visits, for each key.
    #[arg(long, value_name = "STATES", default_value_t = BUDGET, help_heading = REGISTERS)]
    budget: u64,
    /// Value that registers or a counter held before the history, such as `0` or `nil`. Without it they begin as nil, and a history
    /// that only another value explains is unknown. `KEY=VALUE` is for one key. Can be given
    /// several times. A read of nil observed nil: it does not pass anywhere, as it does in Knossos. `kv` compares values as
    /// strings: `1` is `"1"`, and nil is `""`. They differ for a key without appends that has held both, if a read returns `1` or nil.
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true, help_heading = REGISTERS)]
    initial: Vec<InitialValue>,
    /// Consistency models that must hold, under Elle's names and with commas, such as `read-committed` or `snapshot-isolation`.
    /// Without it, those that the test in `store/` names, or else `strict-serializable`.
    #[arg(long, short, value_name = "MODELS", value_delimiter = ',', help_heading = TRANSACTIONS)]
    consistency_models: Vec<String>,
    /// Anomalies that are forbidden in addition, with commas, such as `G1a,lost-update`.
    #[arg(long, short, value_name = "NAMES", value_delimiter = ',', help_heading = TRANSACTIONS)]
    anomalies: Vec<String>,
    /// For rw-register, assume that a write follows the version of its key that the transaction has read.
    #[arg(long, help_heading = TRANSACTIONS)]
    wfr_keys: bool,
    /// Each process must see the versions of a key in their order, whatever the consistency model.
    #[arg(long, help_heading = TRANSACTIONS)]
    sequential_keys: bool,
    /// The versions of each key must be in the order of real time, whatever the consistency model.
    #[arg(long, help_heading = TRANSACTIONS)]
    linearizable_keys: bool,
    /// For set-full, broadcast and g-set: a stale read is a violation. Without it, stale reads are only counted.
    #[arg(long, help_heading = OTHERS)]
    linearizable: bool,
    /// For bank: an account may be below zero.
    #[arg(long, short, help_heading = OTHERS)]
    negative_balances: bool,
    /// For bank: the sum of all accounts. Without it, the one that the test in `store/` names, or else that of the first read.
    #[arg(long, short = 'o', value_name = "AMOUNT", allow_negative_numbers = true, help_heading = OTHERS)]
    total_amount: Option<i64>,
    /// For long-fork: the number of keys in each read.
    #[arg(long, short, value_name = "KEYS", value_parser = clap::value_parser!(u32).range(1..), help_heading = OTHERS)]
    group_size: Option<u32>,
}

impl ModelArgs {
    pub(super) fn options(&self) -> CheckOptions {
        // A list may have spaces after its commas, and keywords as in Clojure.
        let names = |list: &[String]| {
            let names = list.iter().map(|it| it.trim().trim_start_matches(':'));
            names.map(str::to_owned).collect()
        };
        let mut options = CheckOptions::default();
        options.model = self.model;
        options.budget = self.budget;
        options.initial.clone_from(&self.initial);
        options.consistency_models = names(&self.consistency_models);
        options.anomalies = names(&self.anomalies);
        options.wfr_keys = self.wfr_keys;
        options.sequential_keys = self.sequential_keys;
        options.linearizable_keys = self.linearizable_keys;
        options.linearizable = self.linearizable;
        options.negative_balances = self.negative_balances;
        options.total_amount = self.total_amount;
        options.group_size = self.group_size.map(|it| it as usize);
        options
    }
}

/// Parses the name of a model, and lists all of them in the help.
#[derive(Clone)]
struct ModelParser;

impl TypedValueParser for ModelParser {
    type Value = &'static Workload;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<&'static Workload, clap::Error> {
        find.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(ALL.iter().map(|model| {
            let others = model.other_name.iter().map(|it| format!("; also `{it}`"));
            PossibleValue::new(model.name).help(model.about.to_owned() + &String::from_iter(others))
        })))
    }
}

/// The model that the first of these names of files or folders has among its words, as `etcd list-append` has. Of several in one
/// name the longest counts, so `pn-counter` is no `counter`.
pub(super) fn model_hint(names: &[String]) -> Option<&'static Workload> {
    let words = |name: &str| {
        format!(
            "-{}-",
            name.to_lowercase()
                .replace(|c: char| !c.is_alphanumeric(), "-")
        )
    };
    names.iter().map(|it| words(it)).find_map(|name| {
        let known = ALL.iter().flat_map(|model| {
            let names = model.names();
            names.map(move |it| (it, *model))
        });
        // Jepsen's tests that are called `set` may use the checker `set-full`, which allows more.
        let known = known.filter(|it| it.1.name != "set");
        let found = known.filter(|it| name.contains(&words(it.0)));
        found.max_by_key(|it| it.0.len()).map(|it| it.1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hint_is_the_longest_model_in_the_nearest_name() {
        let hint = |path: &str| {
            let names = Vec::from_iter(path.rsplit('/').map(str::to_owned));
            model_hint(&names).map(|it| it.name)
        };
        assert_eq!(hint("g-set/20240101T000000/history.edn"), Some("g-set"));
        assert_eq!(hint("lin-kv/1/history.edn"), Some("cas-register"));
        assert_eq!(hint("etcd 3.5 set-full/1/history.edn"), Some("set-full"));
        assert_eq!(hint("bank/PN_counter_2.edn"), Some("pn-counter"));
        assert_eq!(hint("embankment/encounter.edn"), None);
        assert_eq!(hint("etcd set/1/history.edn"), None);
    }
}
