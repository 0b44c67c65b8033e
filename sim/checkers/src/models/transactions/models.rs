//! Consistency models: what each forbids, and which are stronger than which.

use std::sync::LazyLock;

use netsplit::sorted::SharedSort;

use super::anomalies::{Kinds, NAMES, Order};

/// A model forbids its own anomalies, and those of the models that it implies.
struct Model {
    name: &'static str,
    implies: &'static [&'static str],
    forbids: &'static [&'static str],
}

const fn model(
    name: &'static str,
    implies: &'static [&'static str],
    forbids: &'static [&'static str],
) -> Model {
    Model {
        name,
        implies,
        forbids,
    }
}

/// Each model stands after those that it implies.
#[rustfmt::skip]
const MODELS: [Model; 25] = [
    model("read-uncommitted", &[], &["G0", "duplicate-elements", "cyclic-versions", "garbage-read"]),
    model("read-committed", &["read-uncommitted"], &["G1"]),
    model("monotonic-atomic-view", &["read-committed"], &["OTV"]),
    model("monotonic-view", &["monotonic-atomic-view"], &[]),
    model("monotonic-snapshot-read", &["monotonic-atomic-view"], &[]),
    model("read-atomic", &["monotonic-atomic-view"], &["internal", "fractured-read"]),
    model("causal-cerone", &["read-atomic"], &["causality-violation"]),
    model("prefix", &["causal-cerone"], &["long-fork"]),
    model("cursor-stability", &["read-committed"], &["lost-update"]),
    model("update-atomic", &["read-atomic"], &["lost-update"]),
    model("consistent-view", &["cursor-stability", "monotonic-view"], &["G-single-item"]),
    model("parallel-snapshot-isolation", &["causal-cerone", "consistent-view", "update-atomic"], &[]),
    model("forward-consistent-view", &["consistent-view"], &[]),
    model("update-serializable", &["forward-consistent-view"], &[]),
    model("repeatable-read", &["cursor-stability", "monotonic-atomic-view"], &["G2-item"]),
    model("snapshot-isolation", &["forward-consistent-view", "monotonic-snapshot-read", "parallel-snapshot-isolation", "prefix"], &["G-nonadjacent-item"]),
    model("serializable", &["repeatable-read", "snapshot-isolation", "update-serializable"], &[]),
    model("strong-session-read-uncommitted", &["read-uncommitted"], &["G0-process"]),
    model("strong-session-read-committed", &["read-committed", "strong-session-read-uncommitted"], &["G1c-process"]),
    model("strong-session-snapshot-isolation", &["snapshot-isolation", "strong-session-read-committed"], &["G-nonadjacent-item-process"]),
    model("strong-session-serializable", &["serializable", "strong-session-snapshot-isolation"], &["G2-item-process"]),
    model("strong-read-uncommitted", &["strong-session-read-uncommitted"], &["G0-realtime"]),
    model("strong-read-committed", &["strong-session-read-committed", "strong-read-uncommitted"], &["G1c-realtime"]),
    model("strong-snapshot-isolation", &["strong-session-snapshot-isolation", "strong-read-committed"], &["G-nonadjacent-item-realtime"]),
    model("strong-serializable", &["strong-session-serializable", "strong-snapshot-isolation"], &["G2-item-realtime"]),
];

/// The models that demand more than the absence of their anomalies, each with the rest of what it demands.
#[rustfmt::skip]
const PARTIAL_MODELS: [(&str, &str); 8] = [
    ("monotonic-view", "that a read shows all that the earlier reads of its transaction depend on"),
    ("monotonic-snapshot-read", "that the reads of a transaction are from ever newer snapshots"),
    ("cursor-stability", "updates that are lost to a write without a read"),
    ("update-atomic", "that writers of one key see each other, unless both read it first"),
    ("consistent-view", "the order of writes that no read shows"),
    ("parallel-snapshot-isolation", "the order of writes that no read shows"),
    ("forward-consistent-view", "cycles that depend on when a transaction took its snapshot"),
    ("update-serializable", "cycles with several rw edges among transactions that write"),
];

const ALIASES: [(&str, &str); 20] = [
    ("strict-serializable", "strong-serializable"),
    ("conflict-serializable", "serializable"),
    ("PL-1", "read-uncommitted"),
    ("PL-2", "read-committed"),
    ("PL-2L", "monotonic-view"),
    ("PL-MSR", "monotonic-snapshot-read"),
    ("PL-CS", "cursor-stability"),
    ("PL-2+", "consistent-view"),
    ("PL-FCV", "forward-consistent-view"),
    ("PL-3U", "update-serializable"),
    ("PL-2.99", "repeatable-read"),
    ("PL-SI", "snapshot-isolation"),
    ("PL-3", "serializable"),
    ("PL-SS", "strong-serializable"),
    ("strong-session-PL-1", "strong-session-read-uncommitted"),
    ("strong-session-PL-2", "strong-session-read-committed"),
    ("strong-PL-1", "strong-read-uncommitted"),
    ("strong-PL-2", "strong-read-committed"),
    ("strict-1SR", "strong-serializable"),
    ("strong-1SR", "strong-serializable"),
];

/// Names that Elle accepts although they forbid nothing, each with the nearest model that does.
const EMPTY_MODELS: [(&str, &str); 11] = [
    ("linearizable", "strict-serializable"),
    ("sequential", "strong-session-serializable"),
    ("session-serializable", "strong-session-serializable"),
    ("view-serializable", "serializable"),
    ("1SR", "serializable"),
    ("causal", "strong-session-snapshot-isolation"),
    ("PRAM", "strong-session-snapshot-isolation"),
    ("read-your-writes", "strong-session-snapshot-isolation"),
    ("monotonic-reads", "strong-session-snapshot-isolation"),
    ("monotonic-writes", "strong-session-read-uncommitted"),
    ("writes-follow-reads", "strong-session-read-committed"),
];

/// For each model: what the models that it implies forbid, and what it forbids.
static FORBIDDEN: LazyLock<Vec<(Kinds, Kinds)>> = LazyLock::new(|| {
    let mut table: Vec<(Kinds, Kinds)> = Vec::new();
    for model in &MODELS {
        let mut inherited = Kinds::default();
        model
            .implies
            .iter()
            .filter_map(|it| place_of(it))
            .for_each(|it| inherited.add_all(table[it].1));
        let mut all = inherited;
        model
            .forbids
            .iter()
            .filter_map(|it| Kinds::named(it))
            .for_each(|it| all.add_all(it));
        table.push((inherited, all));
    }
    table
});

/// The place of a model in [`MODELS`].
fn place_of(name: &str) -> Option<usize> {
    let name = look_up(&ALIASES, name).unwrap_or(name);
    MODELS
        .iter()
        .position(|it| it.name.eq_ignore_ascii_case(name))
}

fn look_up(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    table
        .iter()
        .find(|it| it.0.eq_ignore_ascii_case(name))
        .map(|it| it.1)
}

/// The weakest models that forbid one of `found`, and the other models that do.
pub(super) fn ruled_out(found: Kinds) -> (Vec<&'static str>, Vec<&'static str>) {
    let (mut weakest, mut others) = (Vec::new(), Vec::new());
    for (model, (inherited, _)) in MODELS
        .iter()
        .zip(&*FORBIDDEN)
        .filter(|it| it.1.1.meets(found))
    {
        match inherited.meets(found) {
            true => others.push(model.name),
            false => weakest.push(model.name),
        }
    }
    weakest.shared_sort();
    others.shared_sort();
    (weakest, others)
}

/// What the user knows about the order of a key's versions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Assumptions {
    pub(super) writes_follow_reads: bool,
    pub(super) sequential: bool,
    pub(super) linearizable: bool,
}

impl Assumptions {
    /// The orders of transactions in which no key goes back.
    pub(super) fn orders(self) -> impl Iterator<Item = Order> {
        let sequential = self.sequential.then_some(Order::Process);
        sequential
            .into_iter()
            .chain(self.linearizable.then_some(Order::Realtime))
    }
}

/// What a history of transactions is checked for. The default is strict serializability.
///
/// Names are Elle's, in any case, with or without the colon of a keyword. An error is a sentence that says what would be right.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Options {
    models: Vec<&'static str>,
    anomalies: Kinds,
    pub(super) assumptions: Assumptions,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            models: vec!["strict-serializable"],
            anomalies: Kinds::default(),
            assumptions: Assumptions::default(),
        }
    }
}

fn bare(name: &str) -> &str {
    name.trim().trim_start_matches(':')
}

impl Options {
    /// Replaces the consistency models. The history must satisfy all of them.
    pub fn with_models(
        mut self,
        names: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Options, String> {
        self.models.clear();
        for name in names {
            let name = bare(name.as_ref());
            if let Some(nearest) = look_up(&EMPTY_MODELS, name) {
                return Err(format!(
                    "the consistency model `{name}` forbids no anomaly of transactions, so every history would pass; the nearest that does is `{nearest}`"
                ));
            }
            let Some(model) = place_of(name).map(|it| &MODELS[it]) else {
                let known: Vec<_> = Options::model_names().collect();
                return Err(format!(
                    "`{name}` is no consistency model; use one of {}",
                    known.join(", ")
                ));
            };
            let is_strict = name.eq_ignore_ascii_case("strict-serializable");
            self.models.push(if is_strict {
                "strict-serializable"
            } else {
                model.name
            });
        }
        if self.models.is_empty() {
            return Err(
                "no consistency model is named; the weakest is `read-uncommitted`".to_owned(),
            );
        }
        Ok(self)
    }

    /// Forbids anomalies besides those of the models. A cycle brings the worse ones with it: `G-single` forbids `G1c` and `G0` too.
    pub fn with_anomalies(
        mut self,
        names: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Options, String> {
        for name in names {
            let name = bare(name.as_ref());
            let Some(kinds) = Kinds::named(name) else {
                return Err(format!(
                    "`{name}` is no anomaly; use G1, or one of {}",
                    NAMES.join(", ")
                ));
            };
            self.anomalies.add_all(kinds);
        }
        Ok(self)
    }

    /// Assumes an order of each key's versions: `wfr-keys`, `sequential-keys` or `linearizable-keys`. What follows from the
    /// models is used without being named here. A history that contradicts an assumption has an anomaly.
    pub fn with_assumptions(
        mut self,
        names: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Options, String> {
        for name in names {
            match bare(name.as_ref()).trim_end_matches('?') {
                "wfr-keys" => self.assumptions.writes_follow_reads = true,
                "sequential-keys" => self.assumptions.sequential = true,
                "linearizable-keys" => self.assumptions.linearizable = true,
                name => {
                    return Err(format!(
                        "`{name}` is no order of versions; use wfr-keys, sequential-keys or linearizable-keys"
                    ));
                }
            }
        }
        Ok(self)
    }

    /// The models that are checked.
    pub fn models(&self) -> &[&'static str] {
        &self.models
    }

    /// All models that can be checked, the weaker ones first.
    pub fn model_names() -> impl Iterator<Item = &'static str> {
        MODELS
            .iter()
            .map(|it| it.name)
            .chain(["strict-serializable"])
    }

    /// What the models demand besides the absence of their anomalies.
    pub(super) fn beyond_anomalies(&self) -> impl Iterator<Item = &'static str> {
        (self.models.iter()).filter_map(|it| look_up(&PARTIAL_MODELS, it))
    }

    pub(super) fn forbidden(&self) -> Kinds {
        let mut kinds = self.anomalies;
        for place in self.models.iter().filter_map(|it| place_of(it)) {
            kinds.add_all(FORBIDDEN[place].1);
        }
        kinds
    }
}
