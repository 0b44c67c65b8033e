//! The histories that the arguments of `netsplit check` name: files, folders of them, and the `store/` of Jepsen and Maelstrom.

use std::fs;
use std::path::{Path, PathBuf};

use miette::Report;
use netsplit::SortedMap;
use netsplit::sorted::SharedSort;
use netsplit_histories::InputLimit;
use netsplit_testbed::scenario::Source;
use netsplit_workloads::TestSettings;

use super::{check_store, files};
use netsplit_report::history::is_json_result;
use netsplit_report::output::replaced;

/// Files in which a run of Jepsen has the same history, the best first.
const RUN_HISTORIES: [&str; 4] = [
    "history.edn",
    "history.txt",
    "history.edn.gz",
    "history.txt.gz",
];
/// Files that show a folder to be one run, of which nothing but the history is read.
const RUN_FILES: [&str; 4] = ["results.edn", "jepsen.log", "test.jepsen", "test.fressian"];
/// Links of a store to runs that it has under their own names too.
const RUN_LINKS: [&str; 2] = ["latest", "current"];
/// Folder in which Jepsen repeats the history of a run, key by key.
const BY_KEY: &str = "independent";
/// File of each client of etcd's robustness tests.
const ETCD_OPERATIONS: &str = "operations.json";
/// Extensions of the files that are read in a plain folder, also before `.gz`.
const EXTENSIONS: [&str; 6] = ["edn", "json", "jsonl", "ndjson", "txt", "log"];

/// One history.
pub(super) struct Input {
    /// Its name in results.
    pub(super) name: String,
    /// Its file; several if each client has written its own. None if the argument has no history.
    files: Vec<PathBuf>,
    /// Why there is no file.
    problem: Option<String>,
}

impl Input {
    /// Its text.
    pub(super) fn read(&self) -> Result<Source, Report> {
        if let Some(problem) = &self.problem {
            return Err(miette::miette!(
                help = "name a history, a folder of .edn, .json, .jsonl, .txt or .log files, or the `store` of Jepsen or Maelstrom",
                "{}: {problem}",
                self.name
            ));
        }
        let mut joined = Source::new(&self.name, "");
        for file in &self.files {
            let text = files::read(file, InputLimit::HISTORY)?.text;
            match joined.text.chars().last() {
                None => joined.text = text,
                Some('\n') => joined.text += &text,
                Some(_) => joined.text.extend(["\n", &text]),
            }
        }
        Ok(joined)
    }

    /// The settings of the test, if this is the history of a run and the files beside it name them.
    pub(super) fn settings(&self) -> Result<TestSettings, Report> {
        let is_of_run = |name: &str| RUN_HISTORIES.contains(&name) || RUN_FILES.contains(&name);
        let history = self.files.first().filter(|it| is_of_run(&name(it)));
        let folder = history.and_then(|it| it.parent());
        folder.map_or_else(|| Ok(TestSettings::default()), check_store::settings_in)
    }

    /// Names that can tell the workload, the nearest first: the file's, and those of the two folders of `WORKLOAD/TIME/`.
    pub(super) fn names_in_path(&self) -> Vec<String> {
        let real = self.files.first().and_then(|it| it.canonicalize().ok());
        let parts = real.iter().flat_map(|path| path.iter().rev().take(3));
        parts.map(|it| it.to_string_lossy().into_owned()).collect()
    }
}

/// The histories at these paths, each once. An argument without any gives an input that cannot be read.
pub(super) fn find(paths: &[PathBuf]) -> Vec<Input> {
    let mut found = Found::default();
    for path in paths {
        let before = found.met;
        match path != Path::new("-") && path.is_dir() {
            true => found.walk(path),
            false => found.add(path),
        }
        if found.met == before {
            found.refuse(path, "no history there".into());
        }
    }
    found.inputs
}

#[derive(Default)]
struct Found {
    inputs: Vec<Input>,
    /// Index of the input of each real path: of a file, or of the folder above the clients of etcd.
    known: SortedMap<PathBuf, usize>,
    /// Number of files and problems so far, repeated ones included.
    met: usize,
}

impl Found {
    fn refuse(&mut self, path: &Path, problem: String) {
        self.met += 1;
        self.inputs.push(Input {
            name: path.display().to_string(),
            files: Vec::new(),
            problem: Some(problem),
        });
    }

    fn add(&mut self, file: &Path) {
        self.met += 1;
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        // One client of etcd reads what the others wrote, so its file alone looks like a violation.
        let whole = etcd_run(&real(file)).map_or_else(|| real(file), Path::to_owned);
        let index = *self.known.entry(whole).or_insert(self.inputs.len());
        let Some(input) = self.inputs.get_mut(index) else {
            return self.inputs.push(Input {
                name: file.display().to_string(),
                files: vec![file.to_owned()],
                problem: None,
            });
        };
        if input.files.iter().all(|it| real(it) != real(file)) {
            input.files.push(file.to_owned());
            let clients = etcd_run(file).unwrap_or(Path::new("")).join("client-*");
            input.name = clients.join(ETCD_OPERATIONS).display().to_string();
        }
    }

    fn walk(&mut self, folder: &Path) {
        let entries = fs::read_dir(folder).and_then(|all| all.map(|it| Ok(it?.path())).collect());
        let mut entries: Vec<PathBuf> = match entries {
            Ok(entries) => entries,
            Err(error) => return self.refuse(folder, error.to_string()),
        };
        entries.retain(|it| !name(it).starts_with('.'));
        entries.shared_sort();
        let clients = entries.iter().map(|it| it.join(ETCD_OPERATIONS));
        let clients = Vec::from_iter(clients.filter(|it| etcd_run(it).is_some() && it.is_file()));
        if !clients.is_empty() {
            return clients.iter().for_each(|it| self.add(it));
        }
        let mut histories = RUN_HISTORIES.iter().map(|it| folder.join(it));
        let history = histories.find(|it| it.is_file());
        history.iter().for_each(|it| self.add(it));
        let is_run = RUN_FILES.iter().any(|it| folder.join(it).is_file());
        if is_run && history.is_some() {
            return;
        }
        let before = self.met;
        for path in &entries {
            let name = name(path);
            if !path.is_dir() {
                let is_of_run = RUN_HISTORIES.contains(&&*name) || RUN_FILES.contains(&&*name);
                if !is_of_run && is_named_as_history(path) && !is_json_result(&replaced::head(path))
                {
                    self.add(path);
                }
            } else if path.is_symlink() {
                if !RUN_LINKS.contains(&&*name) {
                    let path = path.display();
                    eprintln!("{path} is skipped: a link to a folder is read only if it is named");
                }
            } else if !(is_run || name == BY_KEY && history.is_some() || is_copy_of_run(path)) {
                self.walk(path);
            }
        }
        if is_run && self.met == before {
            let folder = folder.display();
            eprintln!("{folder} is skipped: this run has no history.edn or history.txt");
        }
    }
}

fn name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// The folder of the run, if this is the file of one client of etcd.
fn etcd_run(file: &Path) -> Option<&Path> {
    let client = file.parent()?;
    let is_of_client = name(file) == ETCD_OPERATIONS && name(client).starts_with("client-");
    client.parent().filter(|_| is_of_client)
}

/// Whether a folder is `latest` or `current`, and repeats a run beside it or one level below. Archives turn links into such copies.
fn is_copy_of_run(folder: &Path) -> bool {
    if !RUN_LINKS.contains(&&*name(folder)) {
        return false;
    }
    let Some(history) = RUN_HISTORIES.iter().find(|it| folder.join(it).is_file()) else {
        return false;
    };
    let (copy, length) = (folder.join(history), |it: &Path| {
        Some(it.metadata().ok()?.len())
    });
    let is_original = |run: walkdir::DirEntry| {
        let file = run.path().join(history);
        !RUN_LINKS.contains(&&*name(run.path()))
            && length(&file) == length(&copy)
            && fs::read(&file).ok() == fs::read(&copy).ok()
    };
    let runs = walkdir::WalkDir::new(folder.join("..")).min_depth(1);
    runs.max_depth(2).into_iter().flatten().any(is_original)
}

fn is_named_as_history(path: &Path) -> bool {
    let name = name(path).to_lowercase();
    let parts = name.strip_suffix(".gz").unwrap_or(&name).rsplit_once('.');
    parts.is_some_and(|(stem, extension)| {
        EXTENSIONS.contains(&extension) && !matches!(stem, "readme" | "license")
    })
}

/// Refuses a history as the target of a report. With the name forgotten, as in `check --json *.edn`, the first would be replaced.
pub(super) fn refuse_as_target(target: &Path, arguments: &[PathBuf]) -> Result<(), Report> {
    if target == Path::new("-") || !target.is_file() {
        return Ok(());
    }
    let head = replaced::head(target).to_lowercase();
    let has_events = ["invoke", ":type", "\"type\"", "\"input\""].map(|it| head.contains(it));
    let is_text_of_history = has_events.contains(&true) && !is_json_result(&head);
    let is_json = name(target).contains(".json") && !name(target).ends_with(".gz");
    let is_other_format = is_named_as_history(target) && !is_json && !is_json_result(&head);
    let real = target.canonicalize().ok();
    let is_argument = arguments.iter().any(|it| it.canonicalize().ok() == real);
    let is_page = head.starts_with("<!doctype");
    match is_argument || !is_page && !head.is_empty() && (is_text_of_history || is_other_format) {
        true => Err(files::would_overwrite(target, "a history")),
        false => Ok(()),
    }
}
