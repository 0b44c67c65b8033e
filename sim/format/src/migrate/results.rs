//! What result lines and baselines of earlier releases have under other names, and what they lack.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde_json::Value;

use super::{pairs, present, table};

/// Figures of whole modes by case and name.
type Baseline = BTreeMap<String, BTreeMap<String, u64>>;

/// Renames the violations in a result line of release 0.1.0. A line that has its scenario is later. Only names of shipped modes
/// change, since a line does not say which names its mode has.
pub fn violations(mode: &str, scenario: Option<&str>, violated: &mut [(String, String)]) {
    for (name, _) in violated {
        if scenario.is_none()
            && table(&["modes", mode]).is_some()
            && let Some(today) = present(&["modes", mode, "invariants"], name)
                .or_else(|| present(&["guarantees"], name))
        {
            today.clone_into(name);
        }
    }
}

/// How to get the scenario of a failure whose line has none. The present generator may give another one for its seed.
pub fn how_to_get_scenario(mode: &str, seed: u64) -> String {
    format!(
        "an earlier release wrote it; with that one, `sweep {mode} --print-scenario {seed}` prints the scenario"
    )
}

/// Renames the cases and figures of a baseline of release 0.1.0, which is told by the name of its base cases.
pub fn baseline(stored: Baseline) -> Baseline {
    if !stored.keys().any(|case| case.ends_with(": usual")) {
        return stored;
    }
    let renamed = stored.iter().map(|(case, figures)| {
        let mut words = case.split(' ');
        let mode = words.next().unwrap_or_default();
        let words = words.map(|word| present(&["baseline", "cases"], word).unwrap_or(word));
        let case = format!("{mode} {}", Vec::from_iter(words).join(" "));
        let name = |former: &String| figure(mode, former).unwrap_or_else(|| former.clone());
        let figures = figures.iter().map(|(former, value)| (name(former), *value));
        (case, figures.collect())
    });
    renamed.collect()
}

/// The present name of a figure, if it has another one.
fn figure(mode: &str, name: &str) -> Option<String> {
    match name.rsplit_once(' ') {
        None => present(&["baseline", "counts"], name).map(str::to_owned),
        Some((_, "us")) => pairs(&["baseline", "durations"])
            .find_map(|(former, today)| Some(format!("{today}{}", name.strip_prefix(former)?))),
        Some((kind, unit)) => {
            present(&["modes", mode, "messages"], kind).map(|kind| format!("{kind} {unit}"))
        }
    }
}

/// Whether a case was not measured yet when a baseline was written. Releases before 0.3.0 searched for no rate, and
/// later ones only for that of a mode with `REPLICATION`. Such a baseline keeps its verdict, so the case is left out.
pub fn predates(stored: &Baseline, mode: &str, case: &str) -> bool {
    let search = format!("{mode} sync");
    case.starts_with(&search) && !stored.keys().any(|name| name.starts_with(&search))
}

/// How far the figures in a line of a baseline can be compared with those of today.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Comparable {
    /// They were measured in the same way.
    #[default]
    Fully,
    /// The search of release 0.3.0 had no bound, and so another end and other clients. Near its end, a small change of the rate moves
    /// the times far.
    Roughly,
}

impl Comparable {
    /// Whether the change of a figure says something of the system. A cost is a time or a size.
    pub fn can_judge(self, is_cost: bool, [was, now]: [Option<f64>; 2]) -> bool {
        self == Comparable::Fully || is_cost && now > was.map(|it| it * 2.0 + 1.0)
    }

    /// What the reader of a comparison must know, if the present rates are within this bound.
    pub fn remark(self, bound: impl Display) -> Option<String> {
        (self == Comparable::Roughly).then(|| {
            format!(
                "The baseline has no bound, and the present rates are within {bound}. So only a time that has doubled counts: write the baseline anew."
            )
        })
    }
}

/// Gives a line of `bench FILE --json` the keys of today.
pub fn baseline_line(line: &mut Value) -> Comparable {
    let (offered, has_bound) = (line["offered_per_s"].clone(), line["slo"].is_string());
    if let Some(line) = line.as_object_mut() {
        line.entry("asked_per_s").or_insert(offered);
    }
    match has_bound {
        true => Comparable::Fully,
        false => Comparable::Roughly,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn violation_is_renamed_only_for_a_shipped_mode_without_its_scenario() {
        for (mode, scenario, former, today) in [
            ("raft", None, "genuine", "no_phantom_reads"),
            ("raft", Some(""), "genuine", "genuine"),
            ("mine", None, "fresh", "fresh"),
        ] {
            let mut violated = [(former.to_owned(), String::new())];
            violations(mode, scenario, &mut violated);
            assert_eq!(violated[0].0, today);
        }
    }

    #[test]
    fn line_without_a_bound_counts_only_a_cost_that_has_doubled() {
        let mut line = json!({ "offered_per_s": 50 });
        let comparable = baseline_line(&mut line);
        assert_eq!(line["asked_per_s"], 50);
        assert!(comparable.can_judge(true, [Some(10.0), Some(22.0)]));
        assert!(!comparable.can_judge(true, [Some(10.0), Some(20.0)]));
        assert!(!comparable.can_judge(false, [Some(10.0), Some(1.0)]));
    }

    #[test]
    fn baseline_of_the_first_release_gets_the_present_names() {
        let former = json!({
            "raft steady: usual": { "done": 1, "seen after p50 us": 2, "ask messages": 3, "ask bytes": 4, "vote bytes": 5 },
            "session_data main dies": { "done messages": 6, "longest wait longest us": 7, "promised us": 8, "window us": 9 },
        });
        let today = json!({
            "raft steady: base": { "ok": 1, "staleness p50 us": 2, "request messages": 3, "request bytes": 4, "vote bytes": 5 },
            "session_data primary dies": { "batch_ack messages": 6, "max latency longest us": 7, "recovery timeout us": 8, "window us": 9 },
        });
        let later = json!({ "raft main dies": { "ask messages": 1 } });
        for (stored, expected) in [(former, today), (later.clone(), later)] {
            let stored = serde_json::from_value(stored).unwrap();
            assert_eq!(json!(baseline(stored)), expected);
        }
    }
}
