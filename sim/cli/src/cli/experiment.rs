//! Flags that `run` and `bench FILE` share: keys to set or to vary, and files for the figures.

use std::path::{Path, PathBuf};

use clap::Args;
use miette::Report;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::Source;

use super::{Testbed, stdout, write};
use crate::experiment::{Experiment, csv, json, page};
use netsplit_search::settings::{Cell, Matrix};

#[derive(Args)]
pub(super) struct OptionArgs {
    /// Set a key of `[options]`, such as `interval=100ms`, or any other by its path: `nodes=5`, `network.latency=10ms`,
    /// `fault.0.for=2s`. The value `default` leaves the key out. Can be repeated.
    #[arg(long = "option", value_name = "KEY=VALUE")]
    pub(super) options: Vec<String>,
}

#[derive(Args)]
pub(super) struct ExperimentArgs {
    #[command(flatten)]
    pub(super) fixed: OptionArgs,
    /// Measure the scenario with each of these values of a key, which is named as for --option: `nodes=3,5,7`. Several make a matrix
    /// of at most 1000 scenarios. With `+` keys move together: `nodes+workload.clients=3+30,5+50`.
    #[arg(long, value_name = "KEY=A,B,C")]
    vary: Vec<String>,
    /// Write the figures as JSON, a line for each scenario or cell of the matrix. Without FILE, to standard output.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-")]
    json: Option<PathBuf>,
    /// Write the figures as CSV. Without FILE, to standard output.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-")]
    csv: Option<PathBuf>,
    /// Write the figures as an HTML page with a table and plots.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl ExperimentArgs {
    pub(super) fn matrix(&self) -> Result<Matrix, Report> {
        Matrix::parse(&self.fixed.options, &self.vary)
    }

    pub(super) fn outputs(&self) -> impl Iterator<Item = &PathBuf> {
        self.json.iter().chain(&self.csv).chain(&self.html)
    }

    pub(super) fn varies(&self) -> bool {
        !self.vary.is_empty()
    }

    pub(super) fn asks_for_figures(&self) -> bool {
        self.varies() || self.outputs().next().is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.asks_for_figures() && self.fixed.options.is_empty()
    }

    /// Tries whether the files can be written, together with other outputs of the command.
    pub(super) fn prepare<'a>(
        &'a self,
        others: impl Iterator<Item = &'a PathBuf>,
    ) -> Result<(), Report> {
        let all: Vec<&PathBuf> = self.outputs().chain(others).collect();
        let is_standard = |path: &&PathBuf| *path == Path::new("-");
        let to_standard = all.iter().copied().filter(is_standard).count();
        if to_standard > 1 && self.outputs().any(|path| is_standard(&path)) {
            miette::bail!(
                help = "name a file for all but one",
                "{to_standard} outputs would go to standard output"
            );
        }
        super::try_reports(all)
    }

    /// Writes the requested files.
    pub(super) fn write(&self, experiment: &Experiment) -> Result<(), Report> {
        let forms: [fn(&Experiment) -> String; 3] = [json::lines, csv::records, page::html];
        for (path, form) in [&self.json, &self.csv, &self.html].into_iter().zip(forms) {
            if let Some(path) = path {
                write(path, &form(experiment))?;
            }
        }
        Ok(())
    }
}

/// Scenarios, and the cell that each is made from.
pub(super) type Scenarios = (Vec<Cell>, Vec<Box<dyn Runnable>>);

impl Testbed<'_> {
    /// Reads each file with each combination of values, or returns each distinct error.
    pub(super) fn read_matrix(
        &self,
        matrix: &Matrix,
        files: Vec<Source>,
    ) -> Result<Scenarios, Vec<Report>> {
        let cells = matrix.cells(files).map_err(|error| vec![error])?;
        let (mut scenarios, mut errors, mut told) = (Vec::new(), Vec::new(), Vec::new());
        for cell in &cells {
            match matrix.read(self.modes, cell) {
                Ok(scenario) => scenarios.push(scenario),
                // A wrong key is wrong with each of its values, so the first error of a file stands for its other cells.
                Err(_) if !cell.varied.is_empty() && told.contains(&&cell.file.path) => {}
                Err(error) => {
                    told.push(&cell.file.path);
                    errors.push(error.into());
                }
            }
        }
        match errors.is_empty() {
            true => Ok((cells, scenarios)),
            false => Err(errors),
        }
    }

    /// One scenario, with the keys of `--option`. Of a file of results it is that of the failure with this seed.
    pub(super) fn one_with(
        &self,
        path: &Path,
        seed: Option<u64>,
        args: &OptionArgs,
    ) -> Result<Source, Report> {
        let matrix = Matrix::parse(&args.options, &[])?;
        let file = match super::stored_failure::is_results(path) {
            true => super::stored_failure::scenario(path, seed)?,
            false => self.one(path)?,
        };
        if args.options.is_empty() {
            return Ok(file);
        }
        let varied = Vec::new();
        let scenario = matrix.read(self.modes, &Cell { file, varied })?;
        Ok(scenario.source().clone())
    }
}

/// Number of columns of the terminal, if standard output is one.
pub(super) fn terminal_width() -> Option<usize> {
    let size = stdout::undiverted(|| console::Term::stdout().size_checked());
    size.map(|(_, columns)| columns.into())
}
