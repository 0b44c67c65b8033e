//! Guarantees that a mode gives with its default options, and not with those of a scenario; and the reverse.
//!
//! A mode says only which guarantees it gives. The cause and the remedy are found by asking it again with other options, so they
//! cannot disagree with its code.

use netsplit::sorted::SharedSort;
use netsplit::{Config, Mode};
use serde::Deserialize;
use serde_json::Value;

use super::option_remedy::{self, Change, advice, causes, list};
use crate::panics;
use crate::setup::{Contract, DisabledGuarantee};
use netsplit_checkers::final_reads::SAMPLE;
use netsplit_checkers::{Checkers, history::Exchange};

/// The checks that a mode has of one guarantee.
struct Coverage {
    checks: usize,
    /// For each operation of the mode, whether one of the checks is known to judge it.
    operations: Vec<bool>,
}

impl Coverage {
    /// `None` if the mode panics: other options than those of the scenario need not suit its servers.
    fn of<M: Mode>(config: &Config<M>, name: &str, requests: &[M::Request]) -> Option<Coverage> {
        let mut coverage = None;
        let requests = Vec::from_iter(requests.iter().map(|it| Exchange::of(it)));
        panics::of(&mut || coverage = Some(Coverage::by(&Checkers::of(config), name, &requests)));
        coverage
    }

    fn by(checkers: &Checkers, name: &str, requests: &[Exchange<'_>]) -> Coverage {
        let all = || checkers.iter().filter(|it| it.name == name);
        let is_judged =
            |request: &Exchange<'_>| all().any(|it| it.profile.operations.translates(*request));
        Coverage {
            checks: all().count(),
            operations: requests.iter().map(is_judged).collect(),
        }
    }

    /// Indexes of the operations that only the other one judges.
    fn lacks<'a>(&'a self, other: &'a Coverage) -> impl Iterator<Item = usize> + 'a {
        (0..self.operations.len()).filter(|it| other.operations[*it] && !self.operations[*it])
    }

    fn includes(&self, other: &Coverage) -> bool {
        self.checks >= other.checks && self.lacks(other).next().is_none()
    }
}

/// The guarantees that have more checks with the default options, ordered by name.
pub(super) fn of<M: Mode>(config: &Config<M>) -> Vec<DisabledGuarantee> {
    let with = |options| Config::<M> {
        servers: config.servers.clone(),
        options,
    };
    let defaults = with(M::Options::default());
    if defaults.options == config.options {
        return Vec::new();
    }
    let (mut names, mut requests) = (Vec::new(), Vec::new());
    panics::of(&mut || {
        names = Checkers::of(&defaults).iter().map(|it| it.name).collect();
        let operations = M::OPERATIONS.iter();
        requests = operations.map(|it| (it.request)(config, SAMPLE)).collect();
    });
    names.shared_sort();
    names.dedup();
    let json = |it: &Config<M>| serde_json::to_value(&it.options).unwrap_or_default();
    let disabled = |name: &'static str| {
        let coverage = |config: &Config<M>| Coverage::of(config, name, &requests);
        let (given, full) = (coverage(config)?, coverage(&defaults)?);
        if given.includes(&full) {
            return None;
        }
        let restores = |options: &Value, must_be_valid: bool| {
            let options = M::Options::deserialize(options).ok();
            let valid = options.filter(|it| !must_be_valid || is_valid::<M>(it));
            let found = valid.and_then(|it| coverage(&with(it)));
            found.is_some_and(|it| it.includes(&full))
        };
        let remedy = option_remedy::find(&json(config), &json(&defaults), &restores);
        let lacking = given.lacks(&full).map(|it| M::OPERATIONS[it].name);
        let is_partial = given.checks > 0;
        Some(describe(name, is_partial, lacking.collect(), &remedy))
    };
    names.into_iter().filter_map(disabled).collect()
}

/// A guarantee that a scenario asks for by turning an option on.
pub(crate) struct OptionalGuarantee {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    pub(crate) option: String,
}

/// The guarantees that the default options lack, and that one switch among them adds.
pub(super) fn optional<M: Mode>(defaults: &Config<M>) -> Vec<OptionalGuarantee> {
    let guarantees = |options: &Value| {
        let mut all = Vec::new();
        if let Ok(options) = M::Options::deserialize(options) {
            let servers = defaults.servers.clone();
            let config = Config::<M> { servers, options };
            panics::of(&mut || all = Contract::of_enabled(&config).guarantees);
        }
        all
    };
    let options = serde_json::to_value(&defaults.options).unwrap_or_default();
    added_by_switches(&options, &guarantees)
}

fn added_by_switches(
    defaults: &Value,
    guarantees: &dyn Fn(&Value) -> Vec<(&'static str, &'static str)>,
) -> Vec<OptionalGuarantee> {
    let (mut known, mut added) = (guarantees(defaults), Vec::new());
    let options = defaults.as_object().into_iter().flatten();
    for (option, _) in options.filter(|(_, value)| **value == false) {
        let mut changed = defaults.clone();
        changed[option] = true.into();
        for (name, about) in guarantees(&changed) {
            if known.iter().all(|it| it.0 != name) {
                known.push((name, about));
                let option = option.clone();
                added.push(OptionalGuarantee {
                    name,
                    about,
                    option,
                });
            }
        }
    }
    added
}

pub(super) fn is_valid<M: Mode>(options: &M::Options) -> bool {
    let mut is_valid = false;
    panics::of(&mut || is_valid = (M::EXTRAS.validate)(options).is_ok());
    is_valid
}

fn describe(
    guarantee: &'static str,
    is_partial: bool,
    operations: Vec<&'static str>,
    remedy: &[Change],
) -> DisabledGuarantee {
    let extent = match (is_partial, operations.is_empty()) {
        (false, _) => "is not checked".to_owned(),
        (true, true) => "is checked only in part".to_owned(),
        (true, false) => {
            let names = operations.iter().map(|it| format!("`{it}`"));
            format!("is not checked for {}", list(names))
        }
    };
    let text = if remedy.is_empty() {
        format!("`{guarantee}` {extent} with these options. Use the default ones.")
    } else {
        let causes = causes(remedy);
        format!("`{guarantee}` {extent}, since {causes}.{}", advice(remedy))
    };
    DisabledGuarantee {
        guarantee,
        text,
        operations,
    }
}
