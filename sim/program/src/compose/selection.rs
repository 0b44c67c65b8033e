//! Which files a project is made of: what the flags and the variables of `docker compose` choose.

use std::path::{Path, PathBuf};

use netsplit_testbed::scenario::ScenarioError;

use super::file::{File, of_shell, read_text, read_variables};

/// The files that Compose takes from a folder: the first of each list that is there.
const DEFAULT_NAMES: [&str; 4] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yml",
    "docker-compose.yaml",
];
const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

#[derive(Clone, Default)]
pub(crate) struct Selection {
    /// There is at least one. Each overrides those before it.
    pub(crate) files: Vec<PathBuf>,
    /// Whether these are all, as with `-f`. Otherwise a file has the company that `docker compose up` gives it in its folder.
    pub(crate) is_complete: bool,
    /// As `--profile`, in place of `COMPOSE_PROFILES`.
    pub(crate) profiles: Vec<String>,
    /// As `--env-file`, in place of `.env`.
    pub(crate) env_files: Vec<PathBuf>,
}

impl<P: AsRef<Path> + ?Sized> From<&P> for Selection {
    fn from(file: &P) -> Selection {
        Selection {
            files: vec![file.as_ref().to_owned()],
            ..Selection::default()
        }
    }
}

fn first_in(folder: &Path, names: [&str; 4]) -> Option<PathBuf> {
    let mut paths = names.into_iter().map(|name| folder.join(name));
    paths.find(|path| path.is_file())
}

impl Selection {
    /// The folder of the project, as the user would type it.
    pub(super) fn folder(&self) -> &Path {
        self.files[0].parent().unwrap_or(Path::new(""))
    }

    /// Reads the variables of the project into `file`.
    pub(super) fn read_env_files(
        &self,
        file: &mut File,
        missing: &dyn Fn(String) -> ScenarioError,
    ) -> Result<(), ScenarioError> {
        let mut paths = self.env_files.clone();
        if paths.is_empty() {
            let named = of_shell("COMPOSE_ENV_FILES").unwrap_or_default();
            let named = named.split(',').filter(|name| !name.is_empty());
            paths.extend(named.map(|name| self.folder().join(name)));
        }
        let is_disabled = of_shell("COMPOSE_DISABLE_ENV_FILE")
            .is_some_and(|text| ["1", "t", "true"].contains(&&*text.to_ascii_lowercase()));
        if paths.is_empty() && !is_disabled {
            paths.extend(Some(self.folder().join(".env")).filter(|path| path.is_file()));
        }
        for path in paths {
            let source = read_text(&path, missing)?;
            read_variables(&source, (&of_shell, &file.used), &mut file.variables)?;
        }
        Ok(())
    }

    /// Tells the user of the files that were added to those of `given`.
    pub(super) fn note(&self, given: &Selection) -> Option<String> {
        let names = self
            .files
            .iter()
            .map(|path| format!("`{}`", path.display()));
        (self.files.len() > given.files.len()).then(|| {
            let names = crate::text::joined(names, ", ");
            format!("As under `docker compose up`, the project is merged from {names}. With -f you name the files yourself.")
        })
    }

    /// Adds the files that go with a single one: the others of `COMPOSE_FILE` if that names it, or else its override file.
    pub(super) fn complete(&mut self, file: &File) {
        if std::mem::replace(&mut self.is_complete, true) {
            return;
        }
        let (folder, named) = (self.folder().to_owned(), self.files[0].clone());
        let variable = |name| {
            file.value_of(name, &file.variables)
                .filter(|text| !text.is_empty())
        };
        if let Some(list) = variable("COMPOSE_FILE") {
            let separator = variable("COMPOSE_PATH_SEPARATOR").unwrap_or_else(|| ":".to_owned());
            let files = Vec::from_iter(list.split(&separator).map(|name| folder.join(name)));
            let real = named.canonicalize().ok();
            if files.iter().any(|path| path.canonicalize().ok() == real) {
                self.files = files;
            }
        } else if first_in(&folder, DEFAULT_NAMES).is_some_and(|first| first == named) {
            self.files.extend(first_in(&folder, OVERRIDE_NAMES));
        }
    }
}
