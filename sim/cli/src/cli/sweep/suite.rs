//! The flags and the first lines of a sweep whose workload is a test suite.

use clap::Args;
use netsplit_format::source::quoted;
use netsplit_testbed::scenario::Setup;

use crate::cli::print;

#[derive(Args)]
pub(super) struct SuiteArgs {
    /// The service of a compose file that runs the tests. Default: the one that nothing depends on and that ends by itself.
    #[arg(long, value_name = "SERVICE")]
    test: Option<String>,
    /// With --test, the command that runs the tests in a new container of that service, as with `docker compose run`.
    #[arg(last = true, requires = "test")]
    command: Vec<String>,
}

impl SuiteArgs {
    /// The lines of `[options]` that they stand for.
    pub(super) fn options(&self) -> impl Iterator<Item = String> {
        let words = Vec::from_iter(self.command.iter().map(|word| quoted(word)));
        let command = (!words.is_empty()).then(|| format!("test.command = [{}]", words.join(", ")));
        let service = self
            .test
            .iter()
            .map(|name| format!("test.service = {}", quoted(name)));
        service.chain(command)
    }
}

/// Prints what the mode has found out about a swept file. Returns why the sweep can test nothing, if that is so.
pub(super) fn introduce(setup: &Setup) -> Option<String> {
    for note in &setup.notes {
        print(&format!("{note}\n"));
    }
    let obstacle = setup.obstacle.as_ref()?;
    print(&format!("UNKNOWN: {obstacle}\n"));
    Some(obstacle.clone())
}
