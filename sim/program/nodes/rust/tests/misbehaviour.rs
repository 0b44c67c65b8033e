//! A node that breaks the protocol gets a message with the cause.

use libtest_mimic::Trial;

use crate::scenario::Scenario;
use crate::trial;

/// Arguments of the node, the invariant that it violates, and parts of the message.
const CASES: [(&str, &str, &[&str]); 6] = [
    (
        "misbehave no-json",
        "valid_message",
        &["JSON", "got a request"],
    ),
    (
        "misbehave no-init-ok",
        "answers_init",
        &["has not sent `init_ok` within 10s"],
    ),
    (
        "misbehave crash",
        "keeps_running",
        &["exited with code 7", "the table of handlers is empty"],
    ),
    (
        "misbehave endless-loop",
        "no_endless_loop",
        &["is in an endless loop"],
    ),
    ("misbehave storm", "bounded_messages", &["rumour"]),
    (
        "misbehave probe-and-crash",
        "keeps_running",
        &["exited with code 7", "not simulated", "chroot"],
    ),
];

pub(crate) fn all() -> Vec<Trial> {
    let trials = CASES.map(|(arguments, invariant, parts)| {
        let how = arguments.trim_start_matches("misbehave ").replace('-', "_");
        trial(
            format!("{}::{how}_violates_{invariant}", module_path!()),
            move || {
                let run = Scenario::of(arguments).run(0).run;
                let [violation] = &run.violations[..] else {
                    panic!(
                        "expected one violation: {:?} {:?}",
                        run.violations, run.unknown
                    );
                };
                let evidence = &violation.text();
                assert_eq!(violation.broken, invariant, "{evidence}");
                assert!(
                    parts.iter().all(|part| evidence.contains(part)),
                    "{evidence}"
                );
            },
        )
    });
    trials.into()
}
