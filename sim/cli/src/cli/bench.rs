//! `netsplit bench`: measures each mode, or compares it with committed results.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use miette::Report;
use netsplit_testbed::modes::AnyMode;

use super::bench_report::FIGURES;
use super::exit_code::{SUCCESS, VIOLATION};
use super::{Testbed, print, progress, threads};
use crate::bench::{self, Results, baseline, matrix};
use crate::report::counted;

#[derive(Args)]
pub(super) struct BenchArgs {
    /// Only this mode.
    mode: Option<String>,
    /// Write the page, its chart and the results into this folder. They cover all modes, so not with MODE.
    #[arg(long, value_name = "FOLDER", conflicts_with = "mode")]
    out: Option<PathBuf>,
    /// Measure the base cases again, and compare them with these results; exit code 1 if any differs.
    #[arg(long, value_name = "FILE", conflicts_with = "out", num_args = 0..=1, default_missing_value = "reports/throughput.json")]
    check: Option<PathBuf>,
    /// Number of threads. Default: all cores.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
}

impl Testbed<'_> {
    pub(super) fn bench(&self, args: &BenchArgs) -> Result<u8, Report> {
        let one = args
            .mode
            .as_deref()
            .map(|name| self.mode(name))
            .transpose()?;
        let modes: Vec<&dyn AnyMode> = one.map_or_else(|| self.modes.to_vec(), |one| vec![one]);
        for mode in &modes {
            if let Some(reason) = mode.refuses_bench() {
                miette::bail!("{} cannot be benchmarked: {reason}", mode.name());
            }
        }
        let mut cases: Vec<matrix::Case<'_>> =
            modes.iter().flat_map(|mode| matrix::of(*mode)).collect();
        cases.retain(|case| case.is_watched || args.check.is_none());
        let committed = args
            .check
            .as_deref()
            .map(|path| self.read_baseline(path))
            .transpose()?;
        if let Some(folder) = &args.out {
            super::try_folder(folder)?;
        }
        let bar = progress(cases.len() as u64);
        let results = bench::measure(&cases, threads(args.jobs), || bar.inc(1))?;
        bar.finish_and_clear();
        if let Some((path, committed)) = args.check.as_deref().zip(committed) {
            return Ok(self.compare(path, &committed, &results));
        }
        self.write_bench_report(&modes, &results, args.out.as_deref())
    }

    /// Reads the file of `--check`. That option also takes a mode that follows it for its file.
    fn read_baseline(&self, path: &Path) -> Result<Results, Report> {
        let name = path.to_string_lossy();
        if !path.is_file() && self.mode(&name).is_ok() {
            return Err(miette::miette!(
                help = format!("put the mode first: {} bench {name} --check", self.program),
                "--check takes a file of results, but `{name}` is a mode"
            ));
        }
        read(path)
    }

    fn compare(&self, path: &Path, committed: &Results, results: &Results) -> u8 {
        let changed = baseline::compare(committed, results);
        let cases = counted(results.len(), "case");
        if changed.is_empty() {
            print(&format!("{cases}: as committed\n"));
            return SUCCESS;
        }
        print(&format!(
            "{}\n{} of {cases} {}. If that is intended, replace {} by the {FIGURES} of `{} bench --out FOLDER`\n",
            changed.join("\n"),
            changed.len(),
            if changed.len() == 1 {
                "differs"
            } else {
                "differ"
            },
            path.display(),
            self.program
        ));
        VIOLATION
    }
}

fn read(path: &Path) -> Result<Results, Report> {
    let wrong = |error: String| {
        miette::miette!(
            help = "this is the file that `bench --out FOLDER` writes",
            "{}: {error}",
            path.display()
        )
    };
    let text = fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?;
    serde_json::from_str(&text).map_err(|error| wrong(error.to_string()))
}
