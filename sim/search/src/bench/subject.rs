//! What gets a row in the report on sync throughput: a mode with its options.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use netsplit::Span;
use netsplit_testbed::modes::AnyMode;
use serde::Deserialize;

use super::case::{self, BASE, Case};
use super::metric::{Metric, catch_up};
use super::question::{QUESTIONS, Question};
use super::setting::Setting;

/// A row of `shipped.toml`, which describes the fields.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Row {
    variant: Option<String>,
    options: Vec<String>,
    skips: Vec<String>,
}

static SHIPPED: LazyLock<BTreeMap<String, Vec<Row>>> =
    LazyLock::new(|| toml::from_str(include_str!("shipped.toml")).expect("the file is valid"));

/// The rows of any other mode.
static PLAIN: LazyLock<Vec<Row>> = LazyLock::new(|| vec![Row::default()]);

/// Whether every shipped mode is among these.
pub fn has_all_shipped(modes: &[&dyn AnyMode]) -> bool {
    let is_there = |name: &String| modes.iter().any(|mode| mode.name() == name);
    SHIPPED.keys().all(is_there)
}

/// A mode with its default options, or a variant of it.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    /// The mode.
    pub mode: &'a dyn AnyMode,
    row: &'static Row,
}

impl<'a> Subject<'a> {
    /// The mode, followed by its variants.
    pub fn all(mode: &'a dyn AnyMode) -> impl Iterator<Item = Subject<'a>> {
        let rows = SHIPPED.get(mode.name()).unwrap_or(&PLAIN);
        rows.iter().map(move |row| Subject { mode, row })
    }

    /// Words behind the name of the mode, with a space before them; empty for the mode itself.
    pub fn suffix(&self) -> String {
        String::from_iter(self.row.variant.iter().map(|words| format!(" {words}")))
    }

    /// The questions by which it is varied.
    pub fn questions(&self) -> impl Iterator<Item = &'static Question> + use<> {
        let skips = &self.row.skips;
        (QUESTIONS.iter()).filter(move |question| skips.iter().all(|key| key != question.key))
    }

    pub(super) fn case(&self, variant: &str, setting: Setting<'a>, metric: Metric) -> Case<'a> {
        Case::new(&format!("sync{}", self.suffix()), variant, setting, metric)
    }

    /// The search from which all others differ in one parameter.
    pub fn base(&self) -> Case<'a> {
        let setting = Setting {
            megabits: 1_000,
            queue: None,
            // The cost of a search grows with its rate.
            slowdown: Some(10),
            options: self.row.options.iter().map(String::as_str).collect(),
            // So many that a newer write hardly ever replaces one on its way.
            keys: 1_000_000,
            awaits_warm_up: true,
            // The search sets the load itself.
            clients: 20,
            per_second: 1,
            length: Span::millis(1),
            ..Setting::steady(self.mode)
        };
        self.case(BASE, setting, Metric::Rate)
    }

    /// A server is partitioned from the others while clients write, and then gets what it has missed.
    pub fn catch_up(&self) -> Case<'a> {
        let base = self.base().setting;
        let at = base.warm_up() + catch_up::BEFORE;
        let cut = case::partition(self.mode, catch_up::CUT);
        let setting = Setting {
            clients: 30,
            per_second: 100,
            length: catch_up::BEFORE + catch_up::CUT + catch_up::AFTER,
            fault: Some(format!("at = \"{at}\"\n{cut}")),
            ..base
        };
        self.case("partition", setting, Metric::CatchUp)
    }
}
