//! Baselines of release 0.1.0, whose cases and figures have other names.

use super::{Figures, Results};

/// Former and present beginnings of the names of durations.
const DURATIONS: [(&str, &str); 5] = [
    ("seen after ", "staleness "),
    ("nobody served ", "unavailable "),
    ("longest wait ", "max latency "),
    ("well again ", "recovery "),
    ("promised ", "recovery timeout "),
];

/// Figures of a case under their present names, if the baseline is of release 0.1.0 and has that case.
pub(super) fn figures(committed: &Results, case: &str, measured: &Figures) -> Option<Figures> {
    if !committed.keys().any(|name| name.ends_with(": usual")) {
        return None;
    }
    let former_case = || {
        case.replace(": base", ": usual")
            .replace(" primary ", " main ")
    };
    let former = committed
        .get(case)
        .or_else(|| committed.get(&former_case()))?;
    let mut figures = Figures::new();
    for (name, value) in former {
        // The names of messages belong to the mode, so a renamed kind is recognized by its unchanged figure.
        let is_renamed_to = |other: &&String| {
            let has_unit = |unit: &&str| name.ends_with(unit) && other.ends_with(unit);
            [" messages", " bytes"].iter().any(has_unit)
                && measured[*other] == *value
                && !measured.contains_key(name)
                && !former.contains_key(*other)
                && !figures.contains_key(*other)
        };
        let renamed = measured.keys().find(is_renamed_to).cloned();
        figures.insert(renamed.unwrap_or_else(|| present_name(name)), *value);
    }
    Some(figures)
}

fn present_name(name: &str) -> String {
    match DURATIONS
        .iter()
        .find(|(former, _)| name.starts_with(former))
    {
        Some((former, present)) if name.ends_with(" us") => name.replacen(former, present, 1),
        _ if name == "done" => "ok".to_owned(),
        _ => name.to_owned(),
    }
}
