//! The report of `netsplit bench` on whole modes.

use std::path::Path;

use miette::Report;
use netsplit_testbed::modes::AnyMode;

use super::exit_code::SUCCESS;
use super::{Testbed, print, write};
use crate::bench::Results;
use crate::report::throughput;

/// Name of the results in a folder of reports.
pub(super) const FIGURES: &str = "throughput.json";

impl Testbed<'_> {
    /// Prints the page, or writes it into a folder with its chart and the results.
    pub(super) fn write_bench_report(
        &self,
        modes: &[&dyn AnyMode],
        results: &Results,
        out: Option<&Path>,
    ) -> Result<u8, Report> {
        let page = throughput::page(modes, results);
        let Some(folder) = out else {
            print(&page);
            return Ok(SUCCESS);
        };
        draw(&folder.join("throughput.svg"), modes, results)?;
        write(&folder.join("throughput.md"), &page)?;
        write(&folder.join(FIGURES), &in_lines(results))?;
        Ok(SUCCESS)
    }
}

/// Draws the chart.
#[cfg(feature = "plot")]
fn draw(path: &Path, modes: &[&dyn AnyMode], results: &Results) -> Result<(), Report> {
    let picture = throughput::draw(modes, results)
        .map_err(|error| miette::miette!("the chart could not be drawn: {error}"))?;
    write(path, &picture)
}

/// Says that there is no picture.
#[cfg(not(feature = "plot"))]
fn draw(path: &Path, _: &[&dyn AnyMode], _: &Results) -> Result<(), Report> {
    print(&format!(
        "{} is not drawn: this program was built without its feature `plot`\n",
        path.display()
    ));
    Ok(())
}

/// JSON with one line for each case, so that a change of a case is a change of one line.
fn in_lines(results: &Results) -> String {
    let line = |(name, figures)| {
        format!(
            "{}: {}",
            serde_json::json!(name),
            serde_json::json!(figures)
        )
    };
    let lines: Vec<String> = results.iter().map(line).collect();
    format!("{{\n{}\n}}\n", lines.join(",\n"))
}
