//! `netsplit bench`: measures each mode or a scenario, or compares it with committed results.

use std::ops::Range;
use std::path::{Path, PathBuf};

use clap::Args;
use miette::Report;
use netsplit_histories::InputLimit;
use netsplit_testbed::scenario::{Source, scenario_seeds};

use super::bench_report::FIGURES;
use super::exit_code::{SUCCESS, VIOLATION};
use super::experiment::ExperimentArgs;
use super::{Testbed, files, print, progress, threads};
use netsplit_search::bench::baseline::{Baseline, Changes, Entry};
use netsplit_search::bench::case::Case;
use netsplit_search::bench::slo::Slo;
use netsplit_search::bench::{self, Results};

#[derive(Args)]
pub(super) struct BenchArgs {
    /// Only this mode. Or a scenario file, or a folder of them: finds the highest rate within --slo, the peak rate, and what a write
    /// costs. Of the file's faults, the search keeps those that last the whole run.
    #[arg(value_name = "MODE_OR_FILE")]
    mode: Option<String>,
    /// Write the page, its chart and the results into this folder. They cover all modes, so not with MODE_OR_FILE.
    #[arg(long, value_name = "FOLDER", conflicts_with = "mode")]
    out: Option<PathBuf>,
    /// Measure the base cases again, and print how they differ from these results as a Markdown table; exit code 1 if any differs. For a
    /// scenario, FILE is what --json has written, and the exit code is 1 if a figure is worse beyond the tolerance or a case is missing.
    #[arg(long, value_name = "FILE", conflicts_with = "out", num_args = 0..=1, default_missing_value = "reports/throughput.json")]
    pub(super) check: Option<PathBuf>,
    /// With --check, fail only if a figure is worse by more than this. Default: 5% for a scenario, and exact equality for modes.
    #[arg(long, value_name = "PERCENT", requires = "check", value_parser = tolerance)]
    pub(super) tolerance: Option<f64>,
    /// For a scenario, the most that the 99th percentiles of latency and of replication lag may be. With lag=none only what clients see
    /// counts. Default: p99=100ms,lag=2s, or the bound of the baseline.
    #[arg(long, value_name = "p99=TIME,lag=TIME")]
    pub(super) slo: Option<Slo>,
    /// For a scenario, search under each of these seeds, without the last: 0..5. Default: the first seed of the file.
    #[arg(long, value_parser = scenario_seeds, value_name = "A..B")]
    pub(super) seeds: Option<Range<u64>>,
    #[command(flatten)]
    pub(super) experiment: ExperimentArgs,
    /// Number of threads. Default: all cores.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) jobs: Option<u16>,
}

/// Parses a percentage. Without its sign, 0.05 could mean five percent or a twentieth of one.
fn tolerance(text: &str) -> Result<f64, &'static str> {
    let percent = text.strip_suffix('%').or((text == "0").then_some(text));
    let percent = percent.and_then(|it| it.trim().parse::<f64>().ok());
    let percent = percent.filter(|it| it.is_finite() && *it >= 0.0);
    percent
        .map(|it| it / 100.0)
        .ok_or("write a percentage, such as 5% or 0.5%")
}

impl Testbed<'_> {
    pub(super) fn bench(&self, args: &BenchArgs) -> Result<u8, Report> {
        if let Some(name) = args.mode.as_deref().filter(|name| self.is_scenario(name)) {
            return self.bench_file(self.sources(&[name.into()])?, args);
        }
        if let Some(source) = super::in_test::benchmark() {
            return self.bench_file(vec![source], args);
        }
        let one = args
            .mode
            .as_deref()
            .map(|name| self.mode(name))
            .transpose()?;
        if !args.experiment.is_empty() || args.seeds.is_some() || args.slo.is_some() {
            miette::bail!(
                help = format!(
                    "name one first: {} bench FILE --vary nodes=3,5",
                    self.program
                ),
                "--option, --vary, --seeds, --slo, --json, --csv and --html need a scenario file"
            );
        }
        let modes = self.chosen_modes(one, |mode| mode.refuses_bench().is_none());
        for mode in &modes {
            if let Some(reason) = mode.refuses_bench() {
                miette::bail!("{} cannot be benchmarked: {reason}", mode.name());
            }
        }
        let mut cases = Vec::from_iter(modes.iter().flat_map(|mode| Case::all(*mode)));
        let Some(path) = &args.check else {
            args.out.as_deref().map(super::try_folder).transpose()?;
            let results = measure(&cases, args)?;
            return self.write_bench_report(&modes, &results, args.out.as_deref());
        };
        cases.retain(|case| case.is_checked);
        let baseline = Baseline::of_modes(&self.read_baseline(path, args)?, &mut cases)?;
        let results = measure(&cases, args)?;
        let measured = results.iter().map(|(name, it)| Entry::of_case(name, it));
        let changes = baseline.compare(&Vec::from_iter(measured), args.tolerance);
        let remark = (!changes.passes() && args.tolerance.is_none()).then(|| {
            format!(
                "If that is intended, replace {} by the {FIGURES} of `{} bench --out FOLDER`.",
                path.display(),
                self.program
            )
        });
        Ok(print_changes(&changes, remark))
    }

    /// Whether the argument names scenarios. `raft` is the mode, although `scenarios/raft` is a folder.
    fn is_scenario(&self, name: &str) -> bool {
        let is_path = name == "-" || name.contains(['/', '\\', '.']);
        self.mode(name).is_err() && (is_path || files::locate(Path::new(name)).exists())
    }

    /// Reads the file of `--check`. It may not be an output too, or a failed check would pass when it is repeated.
    pub(super) fn read_baseline(&self, path: &Path, args: &BenchArgs) -> Result<Source, Report> {
        let name = path.to_string_lossy();
        // The option also takes a mode that follows it for its file.
        if !path.is_file() && self.mode(&name).is_ok() {
            miette::bail!(
                help = format!("put the mode first: {} bench {name} --check", self.program),
                "--check takes a file of results, but `{name}` is a mode"
            );
        }
        let source = files::read(path, InputLimit::RESULTS).map_err(|error| {
            let help = "write a baseline with `bench FILE --json BASELINE`, or for whole modes with `bench --out FOLDER`";
            miette::miette!(help = help, "{error}")
        })?;
        let full = path.canonicalize().ok().filter(|_| path.is_file());
        let is_baseline = |output: &PathBuf| full.is_some() && output.canonicalize().ok() == full;
        if args.experiment.outputs().any(is_baseline) {
            miette::bail!(
                help = "write the new figures to another file, or leave out --check",
                "{name} is the baseline, which the output would overwrite"
            );
        }
        Ok(source)
    }
}

fn measure(cases: &[Case<'_>], args: &BenchArgs) -> Result<Results, Report> {
    let (bar, mut results) = (progress(cases.len() as u64), Results::new());
    let take = |case: &Case<'_>, figures| {
        bar.inc(1);
        results.insert(case.name.clone(), figures);
    };
    let ended = bench::measure_each(cases, (threads(args.jobs), &|| false), Case::measure, take);
    bar.finish_and_clear();
    ended?;
    Ok(results)
}

/// Prints a comparison with a baseline, and returns its exit code.
pub(super) fn print_changes(changes: &Changes, remark: Option<String>) -> u8 {
    let remark = remark.map(|text| format!("\n{text}\n"));
    print(&(changes.markdown() + &remark.unwrap_or_default()));
    if changes.passes() { SUCCESS } else { VIOLATION }
}
