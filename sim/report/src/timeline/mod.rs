//! A run as an HTML page: a lane for each node, with messages, faults, operations and violations, and plots of latency,
//! throughput and lag over time.
//!
//! The page is one file that loads nothing. Data of the run are embedded as JSON, and the script shows them as text, never
//! as markup.

mod difference;
mod events;
mod explanation;
mod outline;
mod plots;
mod rows;
mod scatter;
mod size;

use netsplit::{Time, Violation};
use netsplit_testbed::run::{Measures, Run, RunOptions, Runnable, Verdict};
use netsplit_testbed::world::FaultRecord;
use netsplit_testbed::world::runtime::{Backend, on_fresh_thread};
use serde::Serialize;

use self::events::Recording;
use self::explanation::Explanation;
use self::plots::Plots;
use self::size::{Subject, micros};
use super::{TimeRange, steps, tested, verdict};
use netsplit_search::moment::Curve;

const PAGE: &str = include_str!("page.html");
const PAIR: &str = include_str!("pair.html");
const STYLE: &str = include_str!("page.css");
/// Scripts, in the order of their dependencies.
const SCRIPTS: &[&str] = &[
    include_str!("model.js"),
    include_str!("elements.js"),
    include_str!("filter.js"),
    include_str!("roles.js"),
    include_str!("traffic.js"),
    include_str!("scene.js"),
    include_str!("labels.js"),
    include_str!("canvas.js"),
    include_str!("overview.js"),
    include_str!("window.js"),
    include_str!("evidence.js"),
    include_str!("lost.js"),
    include_str!("notes.js"),
    include_str!("log.js"),
    include_str!("filter_controls.js"),
    include_str!("state_tree.js"),
    include_str!("step.js"),
    include_str!("steps.js"),
    include_str!("curve.js"),
    include_str!("plot_model.js"),
    include_str!("plot_canvas.js"),
    include_str!("plot_controls.js"),
    include_str!("address.js"),
    include_str!("controls.js"),
    include_str!("head.js"),
    include_str!("start.js"),
];

/// Runs a scenario, and makes a page that shows the part of the run around the violation or the faults.
pub fn of(scenario: &dyn Runnable, seed: u64, program: &str) -> (Run, String) {
    of_range(scenario, seed, program, TimeRange::default())
}

/// Makes the page of [`of`] for a range of time.
pub fn of_range(
    scenario: &dyn Runnable,
    seed: u64,
    program: &str,
    range: TimeRange,
) -> (Run, String) {
    with_curve(scenario, seed, program, range, None)
}

/// Makes the page of [`of_range`]. With a curve of the moment of loss it opens at its jump.
pub fn with_curve(
    scenario: &dyn Runnable,
    seed: u64,
    program: &str,
    range: TimeRange,
    curve: Option<&Curve>,
) -> (Run, String) {
    let (run, mut recording) = record(scenario, seed);
    let explanation = Explanation::of(scenario, &run, curve);
    let mut subject = Subject::of(&run, &recording, run.ended, range);
    subject
        .instants
        .splice(..0, explanation.as_ref().and_then(Explanation::jump));
    recording.fit(&subject, scenario.nodes().len());
    let page = page(&Shown {
        explanation,
        ..Shown::of(scenario, &run, program, &recording)
    });
    (run, page)
}

/// Makes a page of the run that `work` makes on this thread, and that `run` finds in its result. The page has plots only if that
/// run has measured its performance.
pub fn of_work<T, E>(
    scenario: &dyn Runnable,
    program: &str,
    work: impl FnOnce() -> Result<T, E>,
    run: impl Fn(&T) -> &Run,
) -> Result<(T, String), E> {
    let (result, mut recording) = events::record(&scenario.nodes(), work);
    let result = result?;
    let run = run(&result);
    let subject = Subject::of(run, &recording, run.ended, TimeRange::default());
    recording.fit(&subject, scenario.nodes().len());
    let page = page(&Shown::of(scenario, run, program, &recording));
    Ok((result, page))
}

/// Runs a failing scenario and a passing variant under the same seed, and makes a page with both, which marks the first
/// difference.
pub fn beside(
    [scenario, passing]: [&dyn Runnable; 2],
    without: &str,
    seed: u64,
    program: &str,
    range: TimeRange,
) -> (Run, String) {
    let (run, mut one) = record(scenario, seed);
    let (passed, mut other) = record(passing, seed);
    let differ = one.differs(&other);
    // Both pages hold the same part, which is that of the failing run.
    let subject = Subject::of(&run, &one, run.ended.max(passed.ended), range);
    for recording in [&mut one, &mut other] {
        recording.fit(&subject, scenario.nodes().len());
    }
    let mut shown = [
        Shown::of(scenario, &run, program, &one),
        Shown::of(passing, &passed, program, &other),
    ];
    let page_command = format!("{} --compare", shown[0].page_command);
    for shown in &mut shown {
        shown.differs = differ;
        shown.opens_on_plots = false;
        shown.compared = Some(
            run.violations
                .iter()
                .map(netsplit::Violation::text)
                .collect(),
        );
        shown.shared_kinds = Some(one.kinds_with(&other));
        // The passing scenario has no file of its own.
        shown.page_command.clone_from(&page_command);
    }
    shown[1].command = None;
    shown[1].title = format!("the same without {without}");
    let pages = shown.each_ref().map(page);
    (run, PAIR.replace("{pages}", &json(&pages)))
}

/// Makes a run, with its events for the timeline and its performance for the plots.
fn record(scenario: &dyn Runnable, seed: u64) -> (Run, Recording) {
    let measured_run = || {
        let mut options = RunOptions::on(Backend::Inline).measuring(Measures::Performance);
        options.probe = Some(steps::with_sources(scenario));
        scenario.run_with(seed, options)
    };
    events::record(&scenario.nodes(), || on_fresh_thread(measured_run))
}

fn names(scenario: &dyn Runnable) -> Vec<String> {
    scenario.nodes().iter().map(ToString::to_string).collect()
}

/// Puts everything into one file.
fn page(shown: &Shown<'_>) -> String {
    // The data comes last, so that no text in it is taken for a placeholder.
    PAGE.replace("{style}", STYLE)
        .replace("{script}", &SCRIPTS.concat())
        .replace("{data}", &json(shown))
}

/// JSON that can stand in a page: no `</script>` ends it early, and no `<!--` hides the rest.
fn json(data: &impl Serialize) -> String {
    let data = serde_json::to_string(data).unwrap_or_else(|error| {
        unreachable!("text, numbers and lists of them can be written as JSON: {error}")
    });
    data.replace('<', "\\u003c")
}

/// Data of the page. Times are in microseconds, nodes are indices.
#[derive(Serialize)]
struct Shown<'a> {
    title: String,
    seed: u64,
    mode: &'static str,
    story: &'a str,
    scenario: &'a str,
    /// Command that replays the run; `None` for the passing run of a comparison.
    command: Option<String>,
    /// Command that makes a page of another part.
    page_command: String,
    /// Command that replays the run, to which any flags can be added.
    replay_command: String,
    identity: String,
    verdict: &'static str,
    violations: Vec<Broken>,
    unknown: &'a [String],
    /// What a passing run has not tested.
    untested: Vec<String>,
    /// Operations that each guarantee has judged, faults that struck, and operations that succeeded.
    tested: Vec<(String, String)>,
    summary: String,
    nodes: Vec<String>,
    /// Number of the first nodes, which are no clients.
    servers: usize,
    ended: u64,
    /// Time of the first difference from the other run.
    #[serde(skip_serializing_if = "Option::is_none")]
    differs: Option<u64>,
    /// Kinds of messages of both runs, in the order of their colours.
    #[serde(skip_serializing_if = "Option::is_none")]
    shared_kinds: Option<Vec<&'a str>>,
    /// Evidence of the failing one of both runs. Each shows only the clients that it names.
    #[serde(skip_serializing_if = "Option::is_none")]
    compared: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    explanation: Option<Explanation>,
    faults: Vec<Fault<'a>>,
    /// None if the run could not be measured.
    plots: Option<Plots>,
    /// Whether the plots come first, as they do if no violation and no chosen part leads into the timeline.
    opens_on_plots: bool,
    #[serde(flatten)]
    recording: &'a Recording,
}

#[derive(Serialize)]
struct Broken {
    name: &'static str,
    at: u64,
    evidence: String,
}

#[derive(Serialize)]
struct Fault<'a> {
    at: u64,
    text: &'a str,
    /// Index of its `[[fault]]` in the scenario file; none if it persists in the recovery phase.
    spec: Option<usize>,
    parts: Vec<Part>,
}

/// Nodes that a fault affected, with its beginning and end; no end if it was instantaneous.
#[derive(Serialize)]
struct Part {
    groups: Vec<Vec<String>>,
    from: u64,
    until: Option<u64>,
}

impl<'a> Shown<'a> {
    fn of(
        scenario: &'a dyn Runnable,
        run: &'a Run,
        program: &str,
        recording: &'a Recording,
    ) -> Shown<'a> {
        let plots = run.performance.as_deref().map(Plots::of);
        let source = scenario.source();
        let has_subject = !run.violations.is_empty() || recording.chosen.is_some();
        Shown {
            title: verdict::title(source),
            seed: run.seed,
            mode: scenario.mode(),
            story: scenario.story(),
            scenario: &source.text,
            command: Some(verdict::command(
                program,
                source,
                run.seed,
                Backend::Default,
            )),
            replay_command: verdict::open_command(program, source, run.seed),
            page_command: verdict::page_command(program, source, run.seed),
            identity: verdict::identity(source),
            verdict: match run.verdict() {
                Verdict::Holds => "pass",
                Verdict::Unknown => "unknown",
                Verdict::Violated => "fail",
            },
            violations: tested::all_violations(run).map(Broken::of).collect(),
            unknown: &run.unknown,
            untested: tested::gaps_of_run(scenario, run),
            tested: tested::counts(&run.tested),
            summary: verdict::service(scenario, run).join("; "),
            nodes: names(scenario),
            servers: scenario.nodes().iter().filter(|id| !id.is_client()).count(),
            ended: micros(run.ended),
            differs: None,
            shared_kinds: None,
            compared: None,
            explanation: None,
            faults: run
                .faults
                .iter()
                .map(|it| Fault::of(it, run.ended))
                .collect(),
            opens_on_plots: plots.is_some() && !has_subject,
            plots,
            recording,
        }
    }
}

impl Broken {
    fn of(violation: &Violation) -> Broken {
        Broken {
            name: violation.broken,
            at: micros(violation.at),
            evidence: violation.text(),
        }
    }
}

impl<'a> Fault<'a> {
    fn of(record: &'a FaultRecord, ended: Time) -> Fault<'a> {
        // A crash point has affected no node until a process reaches it, and gets another record then.
        let happened = record.parts.iter().filter(|part| part.from < Time::NEVER);
        let names = |group: &Vec<_>| group.iter().map(ToString::to_string).collect();
        let part = |part: &netsplit_testbed::world::FaultPart| Part {
            groups: part.groups.iter().map(names).collect(),
            from: micros(part.from),
            until: match record.spec {
                Some(_) => (part.until < Time::NEVER).then(|| micros(part.until)),
                None => Some(micros(ended)),
            },
        };
        Fault {
            at: micros(record.at),
            text: &record.text,
            spec: record.spec,
            parts: happened.map(part).collect(),
        }
    }
}
