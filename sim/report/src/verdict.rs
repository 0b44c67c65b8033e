//! The table of results, and each failure with the command that replays it.

use std::fmt::Write as _;
use std::hash::Hasher;

use comfy_table::{CellAlignment, Table, presets};
use netsplit::Span;
use netsplit_format::source::shell_word;
use netsplit_testbed::run::{
    BUILD, Run, Runnable, Summary, Verdict, percentile, served_per_second,
};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use super::steps::brief::Brief;
use super::{counted, list_item, tested};
use netsplit_search::settings::Origin;

/// Columns of the table after the name of the scenario and its result, with their smallest widths.
const COLUMNS: [(&str, usize); 11] = [
    ("seeds", 5),
    ("ok", 7),
    ("ok/s", 6),
    ("unknown", 7),
    ("p50 ms", 6),
    ("p99 ms", 7),
    ("start ms", 8),
    ("recovery ms", 11),
    ("outage", 9),
    ("msg/op", 6),
    ("first failing", 13),
];

/// Columns that a narrow terminal goes without, the first one first.
const DISPENSABLE: [&str; 9] = [
    "msg/op",
    "start ms",
    "recovery ms",
    "ok/s",
    "p50 ms",
    "unknown",
    "ok",
    "p99 ms",
    "outage",
];

/// Form of a table whose rows are printed one after another.
pub struct Rows {
    /// Widths of the names and results.
    widths: (usize, usize),
    /// Columns that are left out.
    hidden: &'static [&'static str],
}

impl Rows {
    /// Form of a table for these scenarios, on a terminal with this number of columns if there is one.
    pub fn of<'a>(
        scenarios: impl IntoIterator<Item = &'a dyn Runnable>,
        terminal: Option<usize>,
    ) -> Rows {
        let mut widths = ("scenario".len(), "UNKNOWN".len());
        for scenario in scenarios {
            widths.0 = widths.0.max(title(scenario.source()).chars().count());
            if !scenario.violated().is_empty() {
                widths.1 = "expected failure".len();
            }
        }
        let mut rows = Rows {
            widths,
            hidden: &[],
        };
        let most = terminal.unwrap_or(usize::MAX);
        while rows.head().len() > most && rows.hidden.len() < DISPENSABLE.len() {
            rows.hidden = &DISPENSABLE[..=rows.hidden.len()];
        }
        rows
    }

    fn line(&self, name: &str, result: &str, values: [String; COLUMNS.len()]) -> String {
        let (names, results) = self.widths;
        let mut line = format!(" {name:names$}  {result:results$}");
        let shown = values.iter().zip(COLUMNS);
        for (value, (_, width)) in shown.filter(|(_, (column, _))| !self.hidden.contains(column)) {
            let _ = write!(line, "  {value:>width$}");
        }
        line
    }

    /// First line.
    pub fn head(&self) -> String {
        self.line("scenario", "result", COLUMNS.map(|(name, _)| name.into()))
    }

    /// Line of a scenario. Latencies, the longest time to the first success and the median recovery time are in virtual
    /// milliseconds. Violations beside the expected ones follow the last column.
    pub fn row(&self, scenario: &dyn Runnable, summary: &Summary) -> String {
        let millis = |span: Option<Span>| {
            span.map_or("-".into(), |span| format!("{:.1}", span.as_millis_f64()))
        };
        let per_op = match summary.ok {
            0 => "-".into(),
            ok => format!("{:.1}", summary.messages as f64 / ok as f64),
        };
        let values = [
            summary.seeds.to_string(),
            summary.ok.to_string(),
            format!("{:.0}", summary.served_per_second),
            summary.open.to_string(),
            millis(percentile(&summary.latencies, 50)),
            millis(percentile(&summary.latencies, 99)),
            millis(summary.waits.first_success),
            millis(percentile(&summary.converged, 50)),
            summary.outages.to_string(),
            per_op,
            first(summary),
        ];
        let line = self.line(&title(scenario.source()), word(summary), values);
        match &tested::also_violated(summary)[..] {
            [] => line,
            names => format!("{line}  also violated: {}", names.join(", ")),
        }
    }
}

/// Table of all scenarios.
pub fn table(rows: &[(&dyn Runnable, Summary)]) -> String {
    let form = Rows::of(rows.iter().map(|(scenario, _)| *scenario), None);
    let lines = rows
        .iter()
        .map(|(scenario, summary)| form.row(*scenario, summary));
    let lines: Vec<String> = std::iter::once(form.head()).chain(lines).collect();
    lines.join("\n")
}

/// First seed with an unexpected result and the number of them, or else the first seed with an expected violation.
fn first(summary: &Summary) -> String {
    match (&summary.first_failing, summary.first_convicted) {
        (Some((seed, _)), _) if summary.failing > 1 => {
            format!("seed {seed}, {} in all", summary.failing)
        }
        (Some((seed, _)), _) => format!("seed {seed}"),
        (None, Some(seed)) => format!("seed {seed}"),
        (None, None) => "-".into(),
    }
}

/// `pass`, `FAIL`, `UNKNOWN` or `expected failure`.
pub fn word(summary: &Summary) -> &'static str {
    match summary.verdict {
        Verdict::Holds if summary.convicted => "expected failure",
        Verdict::Holds => "pass",
        Verdict::Unknown => "UNKNOWN",
        Verdict::Violated => "FAIL",
    }
}

/// Path of the file within `scenarios/`: `raft/leader_cut_off`. In a cell of a matrix, the varied keys follow.
pub fn title(source: &Source) -> String {
    let path = source
        .path
        .rsplit_once("scenarios/")
        .map_or(source.path.as_str(), |(_, path)| path);
    let name = match path.rsplit_once('.') {
        Some((name, end)) if end.eq_ignore_ascii_case("toml") => name,
        _ => path,
    };
    // A slash in a title separates folders.
    let varied = Origin::of(source).varied.into_iter();
    let varied = varied.map(|it| format!(" {}", it.replace('/', " per ")));
    (name.to_owned() + &varied.collect::<String>()).replace('\n', "\\n")
}

/// Acknowledged writes that were lost, stale answers and outages of some clients, as far as the runs measured them: a line for each scenario and kind.
pub fn losses(rows: &[(&dyn Runnable, Summary)]) -> String {
    let mut text = String::new();
    for (scenario, summary) in rows {
        let title = title(scenario.source());
        let lost = summary
            .lost
            .map(|(seed, lost)| (seed, netsplit_testbed::quality::describe_loss(lost)));
        let stale = summary
            .stalest
            .map(|(seed, stale)| (seed, stale.to_string()));
        let partial = summary.waits.of_some_clients.as_ref();
        let partial = partial.map(|it| (it.seed, it.to_string()));
        for (seed, worst) in lost.into_iter().chain(stale).chain(partial) {
            let _ = writeln!(text, "\n{title}, worst seed {seed}: {worst}");
        }
    }
    text
}

/// Guarantees, faults and steps that passing scenarios have not tested, and the warnings of their files: a block for each such scenario.
pub fn unchecked_guarantees(rows: &[(&dyn Runnable, Summary)]) -> String {
    tested::notes(rows)
}

/// Everything that is not as expected, with the command that replays it.
///
/// The first `most` violations also get their operations and last steps. Each of these takes another run.
pub fn failures(
    rows: &[(&dyn Runnable, Summary)],
    program: &str,
    backend: Backend,
    mut most: usize,
) -> String {
    let mut text = String::new();
    for (scenario, summary) in rows {
        for why in summary
            .why
            .iter()
            .filter(|_| !tested::has_notes_only(summary))
        {
            let _ = writeln!(text, "\n{}: {why}", title(scenario.source()));
        }
        if let Some((seed, found)) = &summary.first_failing {
            let _ = writeln!(text, "\n{}, seed {seed}:", title(scenario.source()));
            let is_wanted =
                most > 0 && summary.verdict == Verdict::Violated && backend != Backend::Madsim;
            let brief = is_wanted
                .then(|| Brief::of_seed(*scenario, *seed, found.first()?))
                .flatten();
            most -= usize::from(is_wanted);
            for (place, what) in found.iter().enumerate() {
                let item = brief.as_ref().filter(|_| place == 0).cloned();
                let _ = writeln!(text, "{}", item.unwrap_or_else(|| list_item(what)));
            }
            let again = replay(program, scenario.source(), *seed, backend);
            let _ = writeln!(text, "  {again}");
        }
    }
    text
}

/// Command that replays a run, with the build and the file that it is valid for.
pub fn replay(program: &str, source: &Source, seed: u64, backend: Backend) -> String {
    let command = command(program, source, seed, backend);
    format!("replay: {command}    # {}", identity(source))
}

/// A program with its arguments. That of a test has `{}` in their place.
pub fn invocation(program: &str, arguments: &str) -> String {
    match program.contains("{}") {
        true => program.replacen("{}", arguments, 1),
        false => format!("{program} {arguments}"),
    }
}

/// The command alone.
pub fn command(program: &str, source: &Source, seed: u64, backend: Backend) -> String {
    let flags = backend.flags().iter().map(|flag| format!(" {flag}"));
    let flags: String = flags.collect();
    invocation(
        program,
        &format!(
            "replay {} --seed {seed} --trace{flags}",
            file_and_options(source)
        ),
    )
}

/// The command that makes a page of the run, to which `--from` and `--until` can be added.
pub fn page_command(program: &str, source: &Source, seed: u64) -> String {
    open_command(program, source, seed) + " --html part.html"
}

/// The command that replays a run, to which any flags can be added.
pub fn open_command(program: &str, source: &Source, seed: u64) -> String {
    let program = match program.contains("{}") {
        true => &format!("sh -c '{}' -", invocation(program, "$*")),
        false => program,
    };
    format!(
        "{program} replay {} --seed {seed}",
        file_and_options(source)
    )
}

/// Words of a command that name a scenario.
fn file_and_options(source: &Source) -> String {
    shell_word(&source.path) + &Origin::of(source).flags()
}

/// Fingerprints of this program and of the file.
pub fn identity(source: &Source) -> String {
    let mut hasher = rustc_hash::FxHasher::default();
    hasher.write(source.text.as_bytes());
    let (version, build) = (env!("CARGO_PKG_VERSION"), *BUILD);
    let input = if source.path == "-" {
        " on standard input"
    } else {
        ""
    };
    format!(
        "netsplit {version}, build {build:08x}, file {:08x}{input}",
        hasher.finish() >> 32
    )
}

/// Service that clients had, in lines: operations, outages, losses and stale answers.
pub fn service(scenario: &dyn Runnable, run: &Run) -> Vec<String> {
    let mut lines = vec![format!(
        "{} ok ({:.1}/s in the fault phase), {} failed, {} unknown; {}; ended at {}",
        counted(run.ok, "operation"),
        served_per_second(scenario, std::slice::from_ref(run)),
        run.failed,
        run.open,
        counted(run.messages, "message"),
        run.ended
    )];
    lines.extend(tested::members_judged(&run.tested));
    lines.extend(
        run.tested
            .allowed
            .iter()
            .map(|what| format!("allowed: {what}")),
    );
    lines.extend(run.waits.first_success.map(|it| {
        format!(
            "clients were first served after {:.1} ms",
            it.as_millis_f64()
        )
    }));
    if let Some(outage) = run.outages.longest {
        let share = run.outages.share.div_ceil(10);
        lines.push(format!(
            "no operation succeeded for {} from {} on; {share}% of the fault phase without service",
            outage.lasted, outage.from
        ));
    }
    lines.extend(run.waits.of_some_clients.iter().map(ToString::to_string));
    lines.extend(run.service.to_string().lines().map(str::to_owned));
    lines
}

/// Largest number of servers in a table of gauges.
const SHOWN: usize = 10;

/// Gauges of one server.
type ServerGauges = (netsplit::NodeId, Vec<(&'static str, u64)>);

/// Gauges of the servers at the end of a run: a table for each set of gauges.
pub fn gauges(run: &Run) -> Vec<String> {
    let names = |(_, gauges): &ServerGauges| Vec::from_iter(gauges.iter().map(|(name, _)| *name));
    let mut tables: Vec<Vec<&ServerGauges>> = Vec::new();
    for server in &run.gauges {
        match tables.iter_mut().find(|it| names(it[0]) == names(server)) {
            Some(table) => table.push(server),
            None => tables.push(vec![server]),
        }
    }
    tables.iter().flat_map(|it| gauge_table(it)).collect()
}

/// Table of servers with the same gauges, a row each.
fn gauge_table(servers: &[&ServerGauges]) -> Vec<String> {
    let Some((_, first)) = servers.first() else {
        return Vec::new();
    };
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    let names = first.iter().map(|(name, _)| name.replace(['_', '.'], " "));
    table.set_header(std::iter::once(" at the end".to_owned()).chain(names));
    for (id, shown) in servers.iter().take(SHOWN) {
        let values = shown.iter().map(|(_, value)| value.to_string());
        table.add_row(std::iter::once(format!(" {id}")).chain(values));
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    let text = table.trim_fmt();
    text.lines().map(str::to_owned).collect()
}
