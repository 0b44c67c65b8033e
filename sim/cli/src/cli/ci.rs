//! Files that a run leaves for CI.

use std::path::PathBuf;

use clap::Args;
use miette::Report;
use netsplit_format::diagnostic;
use netsplit_testbed::run::{Runnable, Summary, Verdict};
use netsplit_testbed::world::runtime::Backend;

use super::files::refuse_toml;
use super::{Testbed, write};
use netsplit_report::output::write_placeholder;
use netsplit_report::{ci, results};

#[derive(Args)]
pub(super) struct CiArgs {
    /// Write the verdicts as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// With --junit, leave out `disabled` and `properties`, which the schema of Jenkins' xunit plugin refuses.
    #[arg(long, requires = "junit")]
    junit_plain: bool,
    /// Write a summary in Markdown: unexpected results, and how to reproduce them.
    #[arg(long, value_name = "FILE")]
    summary: Option<PathBuf>,
    /// Write the scenario, the trace and an HTML page of the first failing seed of each scenario into this folder. Not with --host.
    #[arg(long, value_name = "FOLDER", conflicts_with = "host")]
    artifacts: Option<PathBuf>,
    /// Write a page for each mode into this folder: unexpected results, passing scenarios, and known limitations.
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["seed", "seeds", "host", "options", "vary"])]
    report_dir: Option<PathBuf>,
}

impl CiArgs {
    /// JUnit XML in the requested form.
    fn junit_text(&self, xml: Result<String, std::fmt::Error>) -> Result<String, Report> {
        let xml = xml.map_err(no_xml)?;
        Ok(match self.junit_plain {
            true => ci::plain_junit(&xml),
            false => xml,
        })
    }

    /// Files that are written.
    pub(super) fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.junit.iter().chain(&self.summary)
    }
}

impl Testbed<'_> {
    /// Tries whether all files can be written, and marks the reports as unfinished.
    pub(super) fn prepare_reports(&self, args: &CiArgs) -> Result<(), Report> {
        super::try_reports(args.junit.iter().chain(&args.summary))?;
        self.write_unfinished(args)?;
        let mut folders = args.artifacts.iter().chain(&args.report_dir);
        folders.try_for_each(|folder| super::try_folder(folder))
    }

    /// Writes errors in the input into the requested reports, so that a CI does not show those of an earlier run.
    pub(super) fn write_errors(&self, args: &CiArgs, errors: &[Report]) -> Result<(), Report> {
        let mut targets = args.junit.iter().chain(&args.summary);
        super::try_reports(targets.clone())?;
        targets.try_for_each(|path| refuse_toml(path))?;
        let plain = |error: &Report| diagnostic::plain(error.as_ref());
        let errors: Vec<String> = errors.iter().map(plain).collect();
        if let Some(path) = &args.junit {
            let xml = ci::junit_of_errors(&errors, &self.program);
            write(path, &args.junit_text(xml)?)?;
        }
        if let Some(path) = &args.summary {
            write(path, &ci::summary_of_errors(&errors))?;
        }
        Ok(())
    }

    /// Marks the reports as unfinished, so that a program that aborts leaves no passing ones of an earlier run.
    fn write_unfinished(&self, args: &CiArgs) -> Result<(), Report> {
        let text = "the runs have not finished: see the output of the command";
        if let Some(path) = &args.junit {
            let missing = ci::Missing {
                interruption: Some(text),
                skipped: &[],
            };
            let xml = ci::junit(&[], &self.program, Backend::Default, missing);
            write_placeholder(path, &args.junit_text(xml)?)?;
        }
        if let Some(path) = &args.summary {
            write_placeholder(path, &format!("## netsplit\n\n### {text}\n"))?;
        }
        Ok(())
    }

    /// Writes JUnit XML and the summary. After an interruption they name it.
    pub(super) fn write_reports(
        &self,
        args: &CiArgs,
        rows: &[(&dyn Runnable, Summary)],
        backend: Backend,
        missing: ci::Missing<'_>,
    ) -> Result<(), Report> {
        if let Some(path) = &args.junit {
            let xml = ci::junit(rows, &self.program, backend, missing);
            write(path, &args.junit_text(xml)?)?;
        }
        if let Some(path) = &args.summary {
            let summary = ci::summary(rows, &self.program, backend);
            write(path, &(summary + &missing.summary()))?;
        }
        Ok(())
    }

    /// Writes the files for which runs are repeated. After an interruption the pages of modes stay as they were.
    pub(super) fn write_slow_reports(
        &self,
        args: &CiArgs,
        rows: &[(&dyn Runnable, Summary)],
        is_interrupted: bool,
    ) -> Result<(), Report> {
        if let (Some(folder), false) = (&args.report_dir, is_interrupted) {
            if !rows.iter().any(|row| results::is_told(row.0)) {
                eprintln!("no page is written: --report-dir leaves out scenarios below must_fail/");
            }
            for mode in self.modes {
                let is_of = |row: &&(&dyn Runnable, Summary)| {
                    row.0.mode() == mode.name() && results::is_told(row.0)
                };
                let of_mode: Vec<_> = rows.iter().filter(is_of).collect();
                if !of_mode.is_empty() {
                    let page = results::render(folder, mode.name(), mode.about(), &of_mode);
                    write(&folder.join(format!("{}.md", mode.name())), &page)?;
                }
            }
        }
        let Some(folder) = &args.artifacts else {
            return Ok(());
        };
        let mut failures = Vec::new();
        for (scenario, summary) in rows {
            if let (Verdict::Violated, Some((seed, _))) = (summary.verdict, &summary.first_failing)
            {
                failures.push((*scenario, *seed));
            }
        }
        self.keep_runs(folder, &failures)
    }
}

fn no_xml(error: std::fmt::Error) -> Report {
    miette::miette!("the verdicts are no XML: {error}")
}
