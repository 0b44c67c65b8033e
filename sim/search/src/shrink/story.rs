//! Description of a run in a few lines, for the top of its scenario file.

use netsplit_testbed::run::Run;

/// Width of a line, without the comment mark.
const WIDTH: usize = 116;

/// Largest number of faults that are listed.
const TOLD: usize = 12;

/// Faults in order, and the violation.
pub(super) fn tell(run: &Run) -> String {
    let mut said: Vec<String> = run
        .faults
        .iter()
        .take(TOLD)
        .map(|fault| format!("{} at {}", fault.text, short(fault.at)))
        .collect();
    if run.faults.len() > TOLD {
        said.push(format!("{} more", run.faults.len() - TOLD));
    }
    let found = run.violations.first().map(|found| {
        let first = found.evidence.text.lines().next().unwrap_or_default();
        format!(
            "`{}` is violated at {}: {first}.",
            found.broken,
            short(found.at)
        )
    });
    let found = found.unwrap_or_default();
    let story = match said.is_empty() {
        true => found,
        false => format!("{}. Then {found}", said.join("; ")),
    };
    textwrap::fill(&story, WIDTH)
}

/// An instant in milliseconds.
fn short(at: netsplit::Time) -> String {
    let millis = at.as_nanos() / 1_000_000;
    netsplit::Span::millis(millis).to_string()
}
