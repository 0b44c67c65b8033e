//! Benchmarks of what single protocols do in virtual time: failover, repair, catch-up, scale. Results are the same on every
//! machine. `netsplit bench` measures what all modes have in common: throughput, latency and cost of a write.
//!
//! ```text
//! cargo run --release -p netsplit-benchmarks -- raft --out reports
//! ```
//!
//! The first argument is a mode. Its page is printed while it is measured; `--out FOLDER` also writes it there, with its pictures.
//! `--redraw FOLDER` measures nothing, and draws the pictures of the page in that folder again.
//!
//! In place of these options, a second argument selects a section of the page (`failover`). The section `scale` takes a
//! number of clients as well; `time -v` then shows what a run of that size needs in time and memory. `famous_bugs` instead of a
//! mode sweeps with the injected bugs that repeat those of real systems.

mod famous_bugs;
mod pictures;
mod raft;
mod run;
mod session_data;
mod sibling_quorum;
mod sticky_session;
mod zone_sync;

use std::fs;
use std::path::Path;
use std::process::ExitCode;

const USAGE: &str = "the arguments are famous_bugs, or MODE [SECTION [CLIENTS]], MODE --out FOLDER or MODE --redraw FOLDER; \
    MODE is raft, session_data, sibling_quorum, sticky_session or zone_sync";

/// The page of a mode, as far as it is measured.
#[derive(Default)]
struct Page {
    /// The only section to measure.
    section: Option<String>,
    /// Number of clients in the section `scale`.
    number: Option<u32>,
    text: String,
}

impl Page {
    /// Appends a text and prints it, since a page can take half an hour.
    fn add(&mut self, text: &str) {
        print!("{text}");
        self.text.push_str(text);
    }

    /// Adds the heading and the introduction of a section if it is selected, and returns whether it is.
    fn starts(&mut self, section: &str, title: &str, introduction: &str) -> bool {
        let is_selected = self.section.as_deref().is_none_or(|name| name == section);
        if is_selected {
            self.add(&format!("\n## {title}\n\n{introduction}\n"));
        }
        is_selected
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match execute(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(3)
        }
    }
}

fn execute(arguments: &[&str]) -> Result<(), String> {
    let (&mode, rest) = arguments.split_first().ok_or(USAGE)?;
    let measure = match mode {
        "famous_bugs" if rest.is_empty() => {
            famous_bugs::print();
            return Ok(());
        }
        "raft" => raft::measure,
        "session_data" => session_data::measure,
        "sibling_quorum" => sibling_quorum::measure,
        "sticky_session" => sticky_session::measure,
        "zone_sync" => zone_sync::measure,
        _ => return Err(USAGE.to_owned()),
    };
    let mut page = Page::default();
    match *rest {
        ["--out", folder] => {
            // A wrong folder should not cost the measurement.
            create_folder(&Path::new(folder).join(mode))?;
            measure(&mut page);
            write_report(mode, &page.text, Path::new(folder))
        }
        ["--redraw", folder] => {
            let path = Path::new(folder).join(format!("{mode}.md"));
            let text = fs::read_to_string(&path).map_err(|error| about(&path, error))?;
            write_report(mode, &text, Path::new(folder))
        }
        _ if rest.iter().any(|argument| argument.starts_with('-')) => Err(USAGE.to_owned()),
        _ => {
            page.section = rest.first().map(|section| (*section).to_owned());
            page.number = rest.get(1).and_then(|it| it.replace('_', "").parse().ok());
            measure(&mut page);
            Ok(())
        }
    }
}

/// Writes a page and its pictures.
fn write_report(mode: &str, page: &str, folder: &Path) -> Result<(), String> {
    let files = pictures::files(mode, page);
    let files = files.map_err(|error| about(&folder.join(format!("{mode}.md")), error))?;
    create_folder(&folder.join(mode))?;
    for (file, text) in files {
        let path = folder.join(file);
        fs::write(&path, text).map_err(|error| about(&path, error))?;
    }
    Ok(())
}

fn create_folder(path: &Path) -> Result<(), String> {
    fs::create_dir_all(path).map_err(|error| about(path, error))
}

fn about(path: &Path, error: impl std::fmt::Display) -> String {
    format!("{}: {error}", path.display())
}
