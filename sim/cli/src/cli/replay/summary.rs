//! The lines with which `replay` ends: the faults of a run, its service and its verdict.

use netsplit_testbed::run::{Run, Runnable, Verdict};
use netsplit_testbed::world::GracefulStops;

use netsplit_report::steps::brief::Brief;
use netsplit_report::{list_item, tested, verdict};

/// Says how far clients stayed behind the rate of the scenario, if it is more than a tenth.
fn missed_rate(scenario: &dyn Runnable, run: &Run) -> Option<String> {
    let phase = scenario.fault_phase().min(run.ended.since(run.origin));
    let asked = u128::from(scenario.rate()) * u128::from(phase.as_nanos()) / 1_000_000_000;
    let (begun, rate) = (run.begun as u128, scenario.rate());
    (begun + 1 < asked - asked / 10).then(|| {
        format!("  clients began {begun} of the {asked} operations that {rate}/s would be: each has one at a time, and waits before its first")
    })
}

/// What a run without a violation has not tested, and whether it passes for all that.
fn without_violation(scenario: &dyn Runnable, run: &Run) -> impl Iterator<Item = String> {
    let verdict = match tested::ledger_of_run(scenario, run).verdict(Some(Verdict::Holds)) {
        Verdict::Holds => "  no violation",
        _ => "  UNKNOWN no violation, but this run proves nothing",
    };
    let gaps = tested::gaps_of_run(scenario, run).into_iter();
    let gaps = gaps.map(|gap| format!("  not tested: {gap}"));
    gaps.chain([verdict.to_owned()])
}

/// A run in a few lines.
pub(super) fn summary(
    scenario: &dyn Runnable,
    run: &Run,
    replication: Option<String>,
    is_verbose: bool,
) -> String {
    let mut lines = vec![format!(
        "{}, seed {}",
        verdict::title(scenario.source()),
        run.seed
    )];
    let end = run.origin + scenario.fault_phase();
    lines.extend(run.faults.iter().map(|fault| {
        let lasted = fault.lasted(run.ended).map_or_else(String::new, |lasted| {
            let cut = if run.ended >= end && fault.lasted_until(end) {
                ", until the fault phase ended"
            } else {
                ""
            };
            format!(", for {lasted}{cut}")
        });
        format!("  {}  {}{lasted}", fault.at, fault.text)
    }));
    // Those of a run that passes are among its gaps.
    lines.extend(run.idle_faults.iter().filter(|_| run.verdict() != Verdict::Holds).map(|line| {
        format!(
            "  the [[fault]] in line {line} affected nothing: no message, disk access or lookup that it applies to occurred"
        )
    }));
    lines.extend(run.stop_warnings().iter().map(|line| format!("  {line}")));
    let killed = GracefulStops::warning([run.graceful_stops]);
    lines.extend(killed.map(|warning| format!("  {warning}")));
    lines.extend(scenario.program().map(|it| format!("  started {it}")));
    lines.extend(
        scenario
            .setup()
            .notes
            .iter()
            .map(|note| format!("  {note}")),
    );
    let warnings = scenario.warnings().iter();
    lines.extend(warnings.map(|warning| format!("  {}", warning.in_one_line())));
    lines.extend(missed_rate(scenario, run));
    let service = verdict::service(scenario, run);
    lines.extend(
        service
            .iter()
            .chain(&replication)
            .map(|line| format!("  {line}")),
    );
    lines.extend(verdict::gauges(run));
    lines.extend(times_to_recover(run));
    if is_verbose {
        lines.extend(tested::aligned(&tested::counts(&run.tested)));
    }
    lines.extend(run.tested.properties.table());
    let mut brief = Brief::of_run(scenario, run);
    lines.extend(
        tested::all_violations(run).map(|violation| match brief.take() {
            Some(brief) => brief.item(&format!(
                "VIOLATED {} at {}: ",
                violation.broken, violation.at
            )),
            None => list_item(&format!("VIOLATED {violation}")),
        }),
    );
    lines.extend(run.unknown.iter().map(|why| format!("  UNKNOWN {why}")));
    if run.verdict() == Verdict::Holds {
        lines.extend(without_violation(scenario, run));
    }
    lines.push(format!(
        "  digest {:016x}, {}",
        run.digest,
        verdict::identity(scenario.source())
    ));
    lines.join("\n") + "\n"
}

/// Lines on how long the system took to recover, and its replicas to agree.
fn times_to_recover(run: &Run) -> impl Iterator<Item = String> {
    let [recovered, agreed] =
        [run.converged, run.agreed_after].map(|time| time.map(|it| it.as_millis_f64()));
    let recovered = recovered.map(|took| format!("  recovered {took:.1} ms after the fault phase"));
    let agreed = agreed.filter(|_| run.violations.is_empty());
    let agreed = agreed.map(|took| format!("  the replicas took at most {took:.1} ms to agree"));
    recovered.into_iter().chain(agreed)
}
