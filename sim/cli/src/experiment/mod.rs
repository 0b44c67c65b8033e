//! Results of an experiment: figures of scenarios, or of the cells of a matrix, over their seeds. `run` and `bench FILE` fill it, and
//! each module below writes it in one form.

pub(crate) mod csv;
pub(crate) mod json;
pub(crate) mod page;
pub(crate) mod table;

use netsplit::Span;
use netsplit_testbed::run::{Runnable, Summary, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use netsplit_report::{tested, verdict};
use netsplit_search::bench::baseline::{EVERYWHERE, Entry, RESPONSE};
use netsplit_search::bench::slo::Slo;
use netsplit_search::bench::sustainable::Sustainable;
use netsplit_search::figures::{Figure, Figures, Spread};
use netsplit_search::settings::{Cell, Setting};

/// Results of one command.
pub(crate) struct Experiment {
    /// Settings of all rows.
    pub(crate) fixed: Vec<Setting>,
    pub(crate) rows: Vec<Row>,
    /// The bound of its searches.
    pub(crate) slo: Option<Slo>,
}

/// Results of one scenario or cell.
pub(crate) struct Row {
    /// Title of the file.
    scenario: String,
    /// The file as it is.
    file: Source,
    mode: &'static str,
    varied: Vec<Setting>,
    /// Operations a second that its clients should begin; none if the load has phases, or a search sets it.
    offered: Option<u64>,
    /// Figures of each seed, and the same at the rate of a baseline.
    runs: Vec<Figures>,
    at_baseline: Vec<Figures>,
    outcome: Outcome,
    /// What a reader must know to interpret the figures.
    notes: Vec<String>,
    /// What the runs have tested, if they were checked.
    tested: Option<TestedRow>,
}

/// What the runs of a row have tested, in the forms that the outputs need.
struct TestedRow {
    /// What they have not tested, and violations beside the expected ones.
    remarks: Vec<String>,
    counts: Vec<(String, String)>,
    members: Vec<(&'static str, serde_json::Value)>,
    failure: Option<Failure>,
}

/// Why a row does not pass.
struct Failure {
    /// The violations of its first failing seed, or else the expectations that its runs have not met.
    findings: Vec<String>,
    /// That seed, and the command that replays it.
    replay: Option<(u64, String)>,
}

impl Failure {
    fn of(summary: &Summary, command: impl Fn(u64) -> String) -> Option<Failure> {
        let first = summary.first_failing.as_ref();
        (summary.verdict != Verdict::Holds).then(|| Failure {
            findings: first.map_or(&summary.why, |(_, findings)| findings).clone(),
            replay: first.map(|(seed, _)| (*seed, command(*seed))),
        })
    }
}

/// What a command has found beside the figures.
enum Outcome {
    /// The verdict of `run`, and its word in tables.
    Checked(Verdict, &'static str),
    /// The search of `bench`, for the seed with the median rate.
    Searched(Box<Sustainable>),
}

impl Row {
    fn new(cell: &Cell, scenario: &dyn Runnable, runs: Vec<Figures>, outcome: Outcome) -> Row {
        let lacks = |figure| Spread::of(&runs, figure).is_none();
        let mode = scenario.mode();
        let note = match (lacks(Figure::Ok), lacks(Figure::Replicated)) {
            (true, _) => Some("has no performance that could be measured"),
            (false, true) => Some("does not measure replication"),
            (false, false) => None,
        };
        Row {
            scenario: verdict::title(&cell.file),
            file: cell.file.clone(),
            mode,
            varied: cell.varied.clone(),
            offered: None,
            runs,
            at_baseline: Vec::new(),
            outcome,
            notes: Vec::from_iter(note.map(|note| format!("{mode} {note}"))),
            tested: None,
        }
    }

    /// Row of `run`, which has used this program and backend.
    pub(crate) fn checked(
        cell: &Cell,
        (scenario, summary): &(&dyn Runnable, Summary),
        runs: Vec<Figures>,
        (program, backend): (&str, Backend),
    ) -> Row {
        let outcome = Outcome::Checked(summary.verdict, verdict::word(summary));
        let notes = summary
            .why
            .iter()
            .filter(|_| tested::has_notes_only(summary));
        let others = summary.tested.also_violated.iter();
        let tested = TestedRow {
            remarks: notes
                .cloned()
                .chain(others.map(|it| format!("also violated: {it}")))
                .collect(),
            counts: tested::counts(&summary.tested),
            members: tested::members(summary),
            failure: Failure::of(summary, |seed| {
                verdict::command(program, scenario.source(), seed, backend)
            }),
        };
        Row {
            tested: Some(tested),
            offered: Some(scenario.rate()).filter(|rate| *rate > 0),
            ..Row::new(cell, *scenario, runs, outcome)
        }
    }

    /// Row of `bench`, from the search of at least one seed.
    pub(crate) fn searched(cell: &Cell, scenario: &dyn Runnable, seeds: &[Sustainable]) -> Row {
        let rate = |it: &Sustainable| it.figures.get(Figure::Ok).unwrap_or(0.0);
        let mut sorted: Vec<&Sustainable> = seeds.iter().collect();
        sorted.sort_by(|one, other| rate(one).total_cmp(&rate(other)));
        let median = sorted[(sorted.len() - 1) / 2];
        let runs = seeds.iter().map(|it| it.figures).collect();
        let outcome = Outcome::Searched(Box::new(median.clone()));
        let mut row = Row::new(cell, scenario, runs, outcome);
        row.at_baseline = seeds.iter().filter_map(|it| it.at_baseline).collect();
        let warnings = scenario.warnings().iter();
        let warnings = warnings.filter(|it| it.is_misconfiguration());
        row.notes.extend(warnings.map(|it| it.in_one_line()));
        row.notes.extend_from_slice(&median.notes);
        row
    }

    /// What is compared with a baseline: the rates within the bound, and all else at the rate of the baseline. A row is known by its
    /// file and its varied keys, so `--option` shows as a change.
    pub(crate) fn entry(&self) -> Entry {
        let median = |figure| match figure {
            Figure::Ok | Figure::Replicated => self.median(figure),
            _ if self.at_baseline.is_empty() => self.median(figure),
            _ => Some(Spread::of(&self.at_baseline, figure)?.median),
        };
        let cost = self.search().and_then(|it| it.cost);
        let light = cost
            .into_iter()
            .flat_map(|it| [(RESPONSE, it.latency), (EVERYWHERE, it.everywhere)]);
        let figures = Figure::all()
            .map(|figure| (figure.key(), median(figure)))
            .chain(light.map(|(key, time)| (key, time.map(Span::as_millis_f64))))
            .filter_map(|(key, value)| Some((key.to_owned(), rounded(value?))));
        Entry {
            title: self.scenario.clone(),
            varied: json::settings(&self.varied),
            figures: figures.collect(),
        }
    }

    fn spread(&self, figure: Figure) -> Option<Spread> {
        Spread::of(&self.runs, figure)
    }

    fn median(&self, figure: Figure) -> Option<f64> {
        Some(self.spread(figure)?.median)
    }

    fn search(&self) -> Option<&Sustainable> {
        match &self.outcome {
            Outcome::Checked(..) => None,
            Outcome::Searched(search) => Some(search),
        }
    }

    /// File and varied keys, in one line.
    fn label(&self) -> String {
        label(&Cell {
            file: self.file.clone(),
            varied: self.varied.clone(),
        })
    }
}

/// File and varied keys, in one line.
pub(crate) fn label(cell: &Cell) -> String {
    verdict::title(&cell.file)
        + &String::from_iter(cell.varied.iter().map(|it| format!(" {}", it.argument())))
}

impl Experiment {
    fn is_search(&self) -> bool {
        self.rows.iter().any(|row| row.search().is_some())
    }

    /// One setting of each varied key.
    fn keys(&self) -> &[Setting] {
        self.rows.first().map_or(&[], |row| &row.varied)
    }

    /// Whether rows need the name of their file to be told apart.
    fn names_files(&self) -> bool {
        let is_other = |row: &Row| row.scenario != self.rows[0].scenario;
        self.keys().is_empty() || self.rows.iter().any(is_other)
    }
}

/// A figure as files have it: to a thousandth, which is a microsecond.
fn rounded(value: f64) -> f64 {
    (value * 1e3).round() / 1e3
}
