//! Names that scenario files of release 0.1.0 use, each with the present one.

pub(super) const NAMES: &[(&str, &str)] = &[
    // Messages.
    ("ask", "request"),
    ("answer", "response"),
    // Events.
    ("asks again", "resends request"),
    ("finds it decided", "already decided"),
    ("finds rot", "corrupt record"),
    ("finds itself wiped", "disk is empty"),
    ("gives up", "client timeout"),
    // Invariants.
    ("what_is_chosen_stays", "chosen_is_stable"),
    ("what_is_answered_is_chosen", "answered_is_chosen"),
    // Injected bugs.
    ("goes_by_its_own_value", "ignores_highest_accepted"),
    ("changes_twice", "applies_change_twice"),
    ("looks_alone", "reads_locally"),
    ("concludes_early", "treats_proposed_as_chosen"),
];

pub(super) const OPTIONS: &[(&str, &str)] = &[("give_up", "operation_timeout")];
