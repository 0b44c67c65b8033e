//! What gets a row in the report: a mode with its options, and the scenarios of it.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use netsplit::Span;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::Source;
use serde::Deserialize;

use super::question::{Question, Setting};
use crate::bench::matrix::{self, FLUSH};

/// So many keys that a newer write hardly ever replaces one on its way.
const KEYS: u64 = 1_000_000;

/// The cost of a search grows with its rate, so the processors are so many times slower than those of `gce_8_vcpu`.
const SLOWER: u64 = 10;

/// A table of `shipped.toml`, which describes the fields.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Extras {
    options: Vec<String>,
    pub(super) intervals: Vec<String>,
    is_costly: bool,
    variants: BTreeMap<String, Vec<String>>,
}

static SHIPPED: LazyLock<BTreeMap<String, Extras>> =
    LazyLock::new(|| toml::from_str(include_str!("shipped.toml")).expect("the file is valid"));

/// Whether every shipped mode is among these.
pub fn has_all_shipped(modes: &[&dyn AnyMode]) -> bool {
    let is_there = |name: &String| modes.iter().any(|mode| mode.name() == name);
    SHIPPED.keys().all(is_there)
}

/// Key of a line of `[options]`.
fn key(line: &str) -> Option<&str> {
    line.split('=').next().map(str::trim)
}

/// A mode with its default options, or a variant of it.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    /// The mode.
    pub mode: &'a dyn AnyMode,
    /// Words behind the name of the mode, and lines of `[options]`.
    variant: Option<(&'static String, &'static Vec<String>)>,
}

/// Load of a run.
pub(super) struct Workload {
    pub(super) clients: u64,
    pub(super) per_second: u64,
    /// Time for which the clients write, after the mode's warm-up.
    pub(super) length: Span,
}

impl Workload {
    /// For the search, which sets the load itself.
    pub(super) const SEARCH: Workload = Workload {
        clients: 20,
        per_second: 1,
        length: Span::millis(1),
    };
}

impl<'a> Subject<'a> {
    /// The modes, each followed by its variants.
    pub fn all(modes: &[&'a dyn AnyMode]) -> Vec<Subject<'a>> {
        let of = |mode: &'a dyn AnyMode| {
            let variants = SHIPPED.get(mode.name()).into_iter();
            let variants = variants.flat_map(|it| &it.variants).map(Some);
            let variants = [None].into_iter().chain(variants);
            variants.map(move |variant| Subject { mode, variant })
        };
        modes.iter().copied().flat_map(of).collect()
    }

    pub(super) fn extras(&self) -> Option<&'static Extras> {
        SHIPPED.get(self.mode.name())
    }

    /// Words behind the name of the mode, with a space before them; empty for the mode itself.
    pub fn suffix(&self) -> String {
        let words = self.variant.map(|(words, _)| format!(" {words}"));
        words.unwrap_or_default()
    }

    /// Name of the case with a setting, which is `base` or says what differs.
    pub fn case_name(&self, setting: &str) -> String {
        format!("{} sync{}: {setting}", self.mode.name(), self.suffix())
    }

    /// Lines of `[options]` in the base case, besides those of the profile.
    pub(super) fn options(&self) -> impl Iterator<Item = &'static str> {
        let of_mode = self.extras().into_iter().flat_map(|it| &it.options);
        let of_variant = self.variant_options();
        let of_mode = of_mode.filter(move |line| of_variant.iter().all(|it| key(it) != key(line)));
        of_mode.chain(of_variant).map(String::as_str)
    }

    fn variant_options(&self) -> &'static [String] {
        self.variant.map_or(&[], |(_, lines)| lines)
    }

    /// Whether it is varied by a parameter. A variant that is defined by its interval is not varied by that.
    pub(super) fn answers(&self, question: Question) -> bool {
        let Some(extras) = self.extras() else {
            return true;
        };
        match question {
            Question::Interval => !self
                .variant_options()
                .iter()
                .any(|it| extras.intervals.contains(it)),
            _ => self.variant.is_some() || !extras.is_costly,
        }
    }

    /// Time from which the clients write.
    pub(super) fn warm_up(&self) -> Span {
        Span::secs(self.mode.load().warm_up)
    }

    /// A scenario in which the clients write after the warm-up. It ends with `faults`.
    pub(super) fn source(&self, setting: &Setting, load: &Workload, faults: &str) -> Source {
        let (mode, profile, warm_up) = (self.mode, self.mode.load(), self.warm_up());
        let Setting {
            size,
            latency,
            megabits,
            loss,
            option,
            ..
        } = setting;
        let nodes = match size.nodes {
            "" => size.servers.to_string(),
            nodes => nodes.to_owned(),
        };
        let options = self.options().filter(|line| key(line) != key(option));
        let options: Vec<&str> = [profile.options, option]
            .into_iter()
            .chain(options)
            .collect();
        let (message, kib) = (matrix::MESSAGE * SLOWER, matrix::KIB.as_nanos() * SLOWER);
        let client_latency = matrix::CLIENT;
        let silence = match profile.warm_up {
            0 => String::new(),
            _ => format!("[[load]]\nat = \"0s\"\nfor = \"{warm_up}\"\nrate = \"0/s\"\n"),
        };
        let text = format!(
            "mode = \"{}\"\nnodes = {nodes}\nseeds = \"0..1\"\nduration = \"{}\"\n\
             [network]\nlatency = \"{latency}\"\nclient_latency = \"{client_latency}\"\nbandwidth = \"{megabits}Mbit/s\"\nloss = {loss}\n\
             [disk]\nflush = \"{FLUSH}\"\nbandwidth = \"240MiB/s\"\n\
             [cpu]\nmessage = \"{message}\"\nkib = \"{kib}ns\"\n\
             [options]\n{}\n{}{silence}{faults}",
            mode.name(),
            warm_up + load.length,
            options.join("\n"),
            matrix::workload(
                (load.clients, load.per_second, KEYS),
                &matrix::mix(mode, profile.writes, false),
                "256B"
            ),
        );
        Source::new(format!("{}.toml", self.case_name(&setting.name)), text)
    }
}
