//! The report of `netsplit bench` on whole modes.

use std::path::Path;

use miette::Report;
use netsplit_testbed::modes::AnyMode;

use super::exit_code::SUCCESS;
use super::{Testbed, print, write};
use netsplit_report::chart::{self, NotDrawn};
use netsplit_report::throughput::Page;
use netsplit_search::bench::Results;

/// Name of the results in a folder of reports.
pub(super) const FIGURES: &str = "throughput.json";

impl Testbed<'_> {
    /// Prints the page, or writes it into a folder with its charts and the results.
    pub(super) fn write_bench_report(
        &self,
        modes: &[&dyn AnyMode],
        results: &Results,
        out: Option<&Path>,
    ) -> Result<u8, Report> {
        let Page {
            text: page,
            pictures,
            ..
        } = Page::new(modes, results);
        let Some(folder) = out else {
            print(&without_pictures(&page));
            return Ok(SUCCESS);
        };
        let mut is_drawn = true;
        for (file, charts) in pictures {
            let path = folder.join(file);
            match chart::panels(&charts) {
                Ok(svg) => write(&path, &svg)?,
                Err(reason @ NotDrawn::Failed(_)) => {
                    miette::bail!("{} could not be drawn: {reason}", path.display());
                }
                Err(reason) => {
                    print(&format!("{} is not drawn: {reason}\n", path.display()));
                    is_drawn &= reason != NotDrawn::FeatureOff;
                }
            }
        }
        let page = if is_drawn {
            page
        } else {
            without_pictures(&page)
        };
        write(&folder.join("throughput.md"), &page)?;
        write(&folder.join(FIGURES), &in_lines(results))?;
        Ok(SUCCESS)
    }
}

/// A page without the paragraphs that show a picture.
fn without_pictures(page: &str) -> String {
    let paragraphs = page.split_inclusive("\n\n");
    paragraphs.filter(|text| !text.starts_with("![")).collect()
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
