//! Checks of histories: of runs, and of files that other systems such as Jepsen have recorded. `netsplit_histories` has the formats.
//!
//! `infer` finds the workload that the operations fit. That gets a [`Check`], and has it convert the operations: `stream` hands over each
//! as a `call` when it ends, numbers its `words`, and keeps it `converted`; `whole` is for the checks that need the file's values to the end.
//! `table` lists all operations for the `report`, and `render` draws them. `options` and `initial` have what a user can set.

mod call;
mod converted;
mod infer;
pub(crate) mod initial;
mod options;
pub(crate) mod render;
mod report;
mod stream;
mod table;
mod whole;
mod words;

use std::sync::LazyLock;

use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{History, RunOperation, Vocabulary, number_of_event};

pub(crate) use self::call::{Call, unknown_operation};
pub(crate) use self::converted::{Converted, renumber};
use self::infer::Profile;
pub use self::initial::InitialValue;
pub use self::options::{CheckOptions, TestSettings};
pub use self::report::CheckReport;
pub(crate) use self::stream::sum;
pub use self::table::RecordedOperation;
pub(crate) use self::whole::Whole;
pub(crate) use self::words::Words;
use crate::{ALL, Workload};

/// The report on a history, or why the file holds none of this workload.
pub(crate) type Checked = Result<CheckReport, ScenarioError>;

/// An operation for a checker: its input, and its output if it has one.
pub(crate) type Conversion<I, O> = Result<(I, Option<O>), ScenarioError>;

/// A history that a workload is to check.
pub(crate) struct Check<'c, 'a> {
    history: &'c mut History<'a>,
    pub(crate) source: &'a Source,
    pub(crate) workload: &'static Workload,
    pub(crate) options: &'c CheckOptions,
    /// Whether its values are pairs of an independent key and a value, once that is known.
    pub(crate) has_pairs: Option<bool>,
    /// Whether the checker itself knows what a history of only completions lacks.
    pub(crate) needs_no_invocations: bool,
    /// The operations, if the history is that of a simulated run.
    pub(crate) run: Option<&'a [RunOperation<'a>]>,
}

impl<'c, 'a> Check<'c, 'a> {
    pub(crate) fn new(
        history: &'c mut History<'a>,
        workload: &'static Workload,
        options: &'c CheckOptions,
        has_pairs: Option<bool>,
    ) -> Check<'c, 'a> {
        Check {
            source: history.source,
            run: history.run,
            history,
            workload,
            options,
            has_pairs,
            needs_no_invocations: false,
        }
    }
}

/// The history in a file, for a reader that knows the operations of all workloads.
pub(crate) fn history_of(source: &Source) -> History<'_> {
    static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let operations = ALL.iter().flat_map(|workload| workload.operations);
        operations.map(|it| it.name).collect()
    });
    History::new(source, Vocabulary(&NAMES))
}

/// Checks a recorded history against a workload, or against the one that its operations fit.
///
/// ```
/// use netsplit_format::source::Source;
/// use netsplit_workloads::{CheckOptions, check};
///
/// let history = "
///     {:process 0, :type :ok, :value [[:append :x 1] [:r :y [2]]]}
///     {:process 1, :type :ok, :value [[:append :y 2] [:r :x [1]]]}";
/// let report = check(&Source::new("history.edn", history), &CheckOptions::default())?;
/// assert_eq!(report.model().name, "list-append");
/// assert_eq!(report.findings().anomalies[0].name, "G1c");
/// # Ok::<(), netsplit_format::source::ScenarioError>(())
/// ```
///
/// # Errors
/// If the file does not hold a history of the workload: the error, its position, and the expected form. Also an option that does not
/// apply to the workload, and operations that fit none, or several.
pub fn check(source: &Source, options: &CheckOptions) -> Result<CheckReport, ScenarioError> {
    check_any(source, options).map_err(|problem| with_event_number(source, problem))
}

fn check_any(source: &Source, options: &CheckOptions) -> Checked {
    let mut history = history_of(source);
    let given = options.model.or(options.settings.model);
    let (model, has_pairs, is_hinted) = match given {
        Some(model) => (model, None, false),
        None => {
            let (profile, recorded) = history.feed(|| Profile::new(false))?;
            let model = profile.model(source, recorded, options.model_hint)?;
            (model, Some(profile.has_pairs()), profile.is_ambiguous())
        }
    };
    let unused = options.unused(source, model)?;
    let (options, is_completed) = &options.for_model(model);
    let mut check = Check::new(&mut history, model, options, has_pairs);
    let mut report = (model.check)(&mut check)?;
    if !check.history.has_invocations() && !check.needs_no_invocations {
        // What holds for instants holds for any intervals around them. A violation counts only if it does for the longest ones.
        if report.findings.is_violated() {
            check.history.in_memory()?.invoke_early();
            report = (model.check)(&mut check)?;
            if report.findings.holds() {
                report.findings.unknown = Some(NEEDS_INVOCATIONS.to_owned());
            }
        }
        report.notes.push(NO_INVOCATIONS.to_owned());
    }
    report.unused_flags = unused;
    if is_hinted {
        report.notes.push(format!("several models fit the operations, and the path names `{model}`; `--model` chooses another"));
    }
    if given.is_none() {
        report.is_inferred = true;
        report.summary += ", inferred from the operations";
    }
    if *is_completed {
        report.summary += &format!(", with the settings in {}", options.settings.file);
    }
    Ok(report)
}

const NO_INVOCATIONS: &str = "the history has only completions, so no verdict rests on real time";

const NEEDS_INVOCATIONS: &str = "the responses contradict each other in the order of the file, and only invocations would show whether they overlap";

/// Adds the number of the event to an error in a line that holds several.
fn with_event_number(source: &Source, problem: ScenarioError) -> ScenarioError {
    let place = problem.place().map(|place| place.start);
    match place.and_then(|place| number_of_event(&source.text, place)) {
        Some(number) => problem.within(format_args!("event {number}")),
        None => problem,
    }
}
