//! Checks of histories that other systems recorded, such as those of Jepsen.
//!
//! # Input
//!
//! The history of a [Jepsen](https://jepsen.io) run, as in its `history.edn`: events in EDN, in one vector or one after
//! another. Each event has a `:process`, a `:type` (`:invoke`, and then `:ok`, `:fail` if the operation certainly was
//! not done, or `:info` if its outcome is unknown), a function `:f` and a `:value`. Everything else is ignored: tags,
//! indices, and the events of the nemesis, which injects faults. The order in the file is the order of the
//! events, unless their `:time` goes back, as in a file that was joined from several: then they are sorted by it, and operations that
//! meet at one time count as concurrent, even those of one process.
//!
//! ```text
//! {:process 0, :type :invoke, :f :write, :value 3}
//! {:process 0, :type :ok, :f :write, :value 3}
//! ```
//!
//! The same in JSON, one event a line, which is what `netsplit replay --history` writes of a simulated run:
//!
//! ```text
//! {"process": 0, "type": "invoke", "f": "write", "value": 3}
//! ```
//!
//! The text that Jepsen writes beside it, `history.txt`, and the log of a run, of which only lines count that end in an
//! event: `jepsen.util - 0 :invoke :write 3`. The logger is called `jepsen.print` since version 0.3.12.
//!
//! Operations of [Porcupine](https://github.com/anishathalye/porcupine) in JSON, as etcd's robustness tests write them:
//! see `porcupine` and `etcd`.
//!
//! ```text
//! {"ClientId": 1, "Input": {"Op": "put", "Key": "k", "Value": 3}, "Call": 10, "Output": {}, "Return": 20}
//! ```
//!
//! The format is found by content. [`decode`] unpacks gzip, and reads UTF-8 and UTF-16.
//!
//! A value that is missing is an error, and no `nil`. Names may be written in any letter case. Every process but the
//! nemesis is a client; one named by a keyword only if a model has any of its operations.
//! A response has the operation and the key of its invocation. A write has the value of its invocation, or
//! that of its response if the invocation has `nil`. A keyword or a bare string in an `info` is taken for an error, and is no value.
//!
//! A history can have many keys, each of which is checked by itself. They stand under `:key`, or before every value, as
//! Jepsen's independent keys do: `:value [k 3]`. The model `kv` needs keys.
//!
//! # Models
//!
//! | [`Model`] | operations | guarantee |
//! |---|---|---|
//! | `register` | `read`, `write` | linearizability; the initial value is `nil`, or is given; if only another explains the history, the result is unknown |
//! | `cas-register` | the same, and `cas` with `[old new]` | the same |
//! | `kv` | `get`, `put`, `append`, `delete`, `cas` | the same for each key; `nil` and `""` mean absent; `append` joins strings |
//! | `set` | `add`, `read` of all elements | every known element is in every later read: see `set` |
//! | `ids` | `generate` | no id is issued twice |
//!
//! A read that returned `nil` observed an absent key, as in Porcupine. In Knossos such a read may have observed any
//! value. A `cas` that failed does not show which value it found, as in Knossos: it may have failed for another reason.
//!
//! [`check_with`] has these and all other [`HistoryModel`]s, whose checkers are those of the crate `netsplit-checkers`. It also reads
//! events without `f` or `process`, and histories of completions only.
//!
//! # Modules
//!
//! `read` turns a file into operations. `infer` finds the model that they fit, and `history_model` and `model` name the operations of
//! each. `basic` checks the models of [`Model`] with `registers`, `set` and `unique_ids`, and `results` builds their evidence over all
//! keys. `workloads` has an adapter for each other model. `table` lists all operations for the `report`, and `render` draws them.
//! `json_lines` writes histories.

mod basic;
mod history_model;
mod infer;
pub mod json_lines;
mod model;
mod options;
mod read;
mod registers;
mod render;
mod report;
mod results;
mod set;
mod table;
#[cfg(test)]
mod tests;
mod unique_ids;
mod workloads;

use netsplit_format::source::{ScenarioError, Source};

pub use self::history_model::{HistoryModel, UnknownModel};
use self::infer::Profile;
pub use self::model::Model;
pub use self::options::{CheckOptions, TestSettings};
use self::read::events::Dialect;
pub use self::read::file::decode;
use self::read::history::RecordedHistory;
pub use self::read::input::InputLimit;
use self::read::reader;
use self::read::stream::History;
pub use self::registers::initial::InitialValue;
pub use self::report::CheckReport;
pub use self::table::RecordedOperation;
use netsplit_checkers::CheckResult;

/// Checks a recorded history. `budget` limits the search for an order of the operations, in states for each key.
///
/// ```
/// use netsplit_testbed::Source;
/// use netsplit_testbed::check::CheckResult;
/// use netsplit_testbed::check::external::{Model, check};
///
/// let history = "
///     {:process 0, :type :invoke, :f :write, :value 1}
///     {:process 0, :type :ok, :f :write, :value 1}
///     {:process 1, :type :invoke, :f :read, :value nil}
///     {:process 1, :type :ok, :f :read, :value nil}";
/// let report = check(&Source::new("history.edn", history), Model::Register, 100_000)?;
/// assert!(matches!(report.result, CheckResult::Violated(_)), "{report}");
/// # Ok::<(), netsplit_testbed::scenario::ScenarioError>(())
/// ```
///
/// # Errors
/// If the file does not hold a history of this model: the error, its position, and the expected form.
pub fn check(source: &Source, model: Model, budget: u64) -> Result<CheckReport, ScenarioError> {
    check_from(source, model, budget, &[])
}

/// Checks a recorded history of registers that held these values before it, as [`check`] does.
///
/// # Errors
/// The errors of [`check`], and a value of a key that the history does not have, or of a model without initial values.
pub fn check_from(
    source: &Source,
    model: Model,
    budget: u64,
    initial: &[InitialValue],
) -> Result<CheckReport, ScenarioError> {
    let report = reader::read(source, Dialect::Basic).and_then(|mut recorded| {
        find_keys(source, model, &mut recorded)?;
        basic::check(source, model, &recorded, budget, initial)
    });
    report.map_err(|problem| with_event_number(source, problem))
}

/// Checks a recorded history against any [`HistoryModel`], or against the one that its operations fit.
///
/// ```
/// use netsplit_testbed::Source;
/// use netsplit_testbed::check::external::{CheckOptions, HistoryModel, check_with};
///
/// let history = "
///     {:process 0, :type :ok, :value [[:append :x 1] [:r :y [2]]]}
///     {:process 1, :type :ok, :value [[:append :y 2] [:r :x [1]]]}";
/// let report = check_with(&Source::new("history.edn", history), &CheckOptions::default())?;
/// assert_eq!(report.model(), HistoryModel::ListAppend);
/// assert_eq!(report.findings().anomalies[0].name, "G1c");
/// # Ok::<(), netsplit_testbed::scenario::ScenarioError>(())
/// ```
///
/// # Errors
/// The errors of [`check_from`]; an option that does not apply to the model; operations that fit no model, or several.
pub fn check_with(source: &Source, options: &CheckOptions) -> Result<CheckReport, ScenarioError> {
    check_any(source, options).map_err(|problem| with_event_number(source, problem))
}

fn check_any(source: &Source, options: &CheckOptions) -> Result<CheckReport, ScenarioError> {
    let mut history = History::new(source);
    let mut is_hinted = false;
    let (model, has_pairs) = match options.model.or(options.settings.model) {
        Some(model) if model.basic().is_some() => (model, false),
        given => {
            let (profile, recorded) = history.feed(|| Profile::new(given))?;
            is_hinted = profile.is_ambiguous();
            let inferred = || profile.model(source, recorded, options.model_hint);
            (given.map_or_else(inferred, Ok)?, profile.has_pairs())
        }
    };
    let unused = options.unused(source, model)?;
    let (options, is_completed) = &options.for_model(model);
    if let Some(basic) = model.basic() {
        find_keys(source, basic, history.in_memory()?)?;
    }
    let check = |history: &mut History<'_>| match model.basic() {
        Some(basic) => {
            let recorded = history.in_memory()?;
            basic::check(source, basic, recorded, options.budget, &options.initial)
        }
        None => workloads::check(history, model, has_pairs, options),
    };
    let mut report = check(&mut history)?;
    if !history.has_invocations() {
        // What holds for instants holds for any intervals around them. A violation counts only if it does for the longest ones.
        let has_no_spans = matches!(model, HistoryModel::ListAppend | HistoryModel::RwRegister);
        if !has_no_spans && matches!(report.result, CheckResult::Violated(_)) {
            history.in_memory()?.invoke_early();
            report = check(&mut history)?;
            if report.result == CheckResult::Holds {
                report.findings.unknown = Some(NEEDS_INVOCATIONS.to_owned());
                report.result = CheckResult::Unknown(NEEDS_INVOCATIONS.to_owned());
            }
        }
        if !has_no_spans {
            report.notes.push(NO_INVOCATIONS.to_owned());
        }
    }
    if model == HistoryModel::Set
        && report
            .findings
            .anomalies
            .iter()
            .any(|it| it.name == "stale")
    {
        report.notes.push(STALE_SET.to_owned());
    }
    report.unused_flags = unused;
    if is_hinted {
        report.notes.push(format!("several models fit the operations, and the path names `{model}`; `--model` chooses another"));
    }
    if options.model.or(options.settings.model).is_none() {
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

const STALE_SET: &str = "`set` forbids stale reads. If the set is only eventually consistent, use `--model set-full`, which counts them as Jepsen does";

fn find_keys(
    source: &Source,
    model: Model,
    recorded: &mut RecordedHistory<'_>,
) -> Result<(), ScenarioError> {
    let processes = recorded.operations.iter().map(|it| it.process);
    basic::refuse_skipped_clients(source, model.into(), recorded, processes)?;
    reader::find_keys(source, recorded)
}

/// Adds the number of the event to an error in a line that holds several.
fn with_event_number(source: &Source, problem: ScenarioError) -> ScenarioError {
    let place = problem.place().map(|place| place.start);
    match place.and_then(|place| read::history::number_of_event(&source.text, place)) {
        Some(number) => problem.within(format_args!("event {number}")),
        None => problem,
    }
}
