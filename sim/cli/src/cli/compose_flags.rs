//! The flags of `docker compose` that choose a project. Each stands for an option, so printed commands and stored results repeat it.

use std::path::{Component, Path, PathBuf};

use clap::Args;
use netsplit_format::source::quoted;
use netsplit_testbed::scenario::Source;

/// The id of `-f`, and what the scenario of a command is if only `-f` names files.
pub(super) const FILES: &str = "compose_files";
pub(super) const FIRST_FILE: &str = "the first -f";

#[derive(Args)]
pub(super) struct ComposeFlags {
    /// A compose file, which overrides those before it; can be repeated. No override file is then looked for.
    #[arg(id = FILES, short = 'f', long = "file", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also run the services of this profile of a compose file; can be repeated.
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
    /// Take the variables of a compose file from this file, in place of `.env`; can be repeated.
    #[arg(long = "env-file", value_name = "FILE")]
    env_files: Vec<PathBuf>,
}

/// The folder of a file, without links.
fn folder_of(path: &Path) -> PathBuf {
    let folder = Path::new(".").join(path.parent().unwrap_or(path));
    folder.canonicalize().unwrap_or(folder)
}

/// A path of the command line as one from the folder of a scenario.
fn from_folder(folder: &Path, path: &Path) -> String {
    let path = folder_of(path).join(path.file_name().unwrap_or_default());
    let shared = folder
        .components()
        .zip(path.components())
        .take_while(|(one, other)| one == other)
        .count();
    let up = folder
        .components()
        .skip(shared)
        .map(|_| Component::ParentDir);
    let relative = PathBuf::from_iter(up.chain(path.components().skip(shared)));
    relative.to_string_lossy().into_owned()
}

impl ComposeFlags {
    /// Returns the scenario of a command that names this one, and adds the options for which the flags stand.
    pub(super) fn apply(&self, named: &Path, options: &mut Vec<String>) -> PathBuf {
        let first = self
            .files
            .first()
            .filter(|_| named == Path::new(FIRST_FILE));
        let scenario = first.map_or(named, PathBuf::as_path);
        let is_before_files = !self.files.is_empty() && Source::of_compose_file(named).is_some();
        let files = is_before_files.then_some(named).into_iter();
        let folder = folder_of(scenario);
        let path = |path: &Path| from_folder(&folder, path);
        for (key, texts) in [
            (
                "compose",
                files
                    .chain(self.files.iter().map(PathBuf::as_path))
                    .map(path)
                    .collect(),
            ),
            ("profiles", self.profiles.clone()),
            (
                "env_files",
                self.env_files.iter().map(|file| path(file)).collect(),
            ),
        ] {
            let list = Vec::from_iter(texts.iter().map(|text| quoted(text))).join(",");
            options.extend((!texts.is_empty()).then(|| format!("{key}=[{list}]")));
        }
        scenario.to_owned()
    }
}
