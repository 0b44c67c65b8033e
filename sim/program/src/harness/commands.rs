//! The test commands of a folder, and what their prefixes mean.

use std::path::{Path, PathBuf};
use std::{fs, io};

use netsplit::sorted::SharedSort;
use netsplit_supervisor::Root;

use crate::container::resolve;
use crate::text::joined;

/// Where an image has a folder for each template.
pub(crate) const TEMPLATES: &str = "/opt/antithesis/test/v1";
/// The template of the commands that a class names by `tests`.
pub(crate) const OWN_TEMPLATE: &str = "tests";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Eventually,
    Finally,
}

const PREFIXES: [(&str, Kind); 7] = [
    ("first_", Kind::First),
    ("parallel_driver_", Kind::Parallel),
    ("serial_driver_", Kind::Serial),
    ("singleton_driver_", Kind::Singleton),
    ("anytime_", Kind::Anytime),
    ("eventually_", Kind::Eventually),
    ("finally_", Kind::Finally),
];

/// The file of a test command.
pub(crate) struct TestFile {
    pub(crate) template: String,
    pub(crate) kind: Kind,
    pub(crate) path: PathBuf,
}

impl TestFile {
    /// As the table of properties has it.
    pub(crate) fn name(&self) -> String {
        format!(
            "{}/{}",
            self.template,
            self.path.file_name().unwrap_or_default().display()
        )
    }
}

fn names_in(folder: &Path) -> io::Result<Vec<String>> {
    let names =
        fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<_>>>()?;
    names.shared_sort();
    Ok(names)
}

/// The commands in a real folder, which a guest knows as `folder`. Other files are helpers.
fn of_template(template: &str, real: &Path, folder: &Path) -> io::Result<Vec<TestFile>> {
    let test = |name: String| {
        let (_, kind) = PREFIXES
            .iter()
            .find(|(prefix, _)| name.starts_with(prefix) && !name.ends_with('~'))?;
        Some(TestFile {
            template: template.to_owned(),
            kind: *kind,
            path: folder.join(name),
        })
    };
    Ok(names_in(real)?.into_iter().filter_map(test).collect())
}

/// The commands of a folder of the machine. The error says what would be right.
pub(crate) fn in_folder(folder: &Path) -> Result<Vec<TestFile>, String> {
    let tests = of_template(OWN_TEMPLATE, folder, folder)
        .map_err(|error| format!("name a folder; {}: {error}", folder.display()))?;
    let prefixes = joined(PREFIXES.map(|(prefix, _)| prefix), ", ");
    let help = format!(
        "the name of a test command begins with one of {prefixes}; {} has none",
        folder.display()
    );
    (!tests.is_empty()).then_some(tests).ok_or(help)
}

/// The commands of all templates of a container, also those that are mounted.
pub(crate) fn in_root(root: &Root) -> Vec<TestFile> {
    let real = |path: &Path| Ok::<_, io::Error>(root.real_path(&resolve(root, path)?).into_owned());
    let mut templates = real(TEMPLATES.as_ref())
        .and_then(|folder| names_in(&folder))
        .unwrap_or_default();
    let mounted = Vec::from_iter(
        root.mounts
            .iter()
            .filter_map(|(target, _)| target.strip_prefix(TEMPLATES).ok()),
    );
    templates.extend(
        mounted
            .iter()
            .filter_map(|path| Some(path.iter().next()?.to_string_lossy().into_owned())),
    );
    templates.shared_sort();
    templates.dedup();
    let tests = |template: &String| {
        let folder = Path::new(TEMPLATES).join(template);
        let mut tests = real(&folder)
            .and_then(|real| of_template(template, &real, &folder))
            .unwrap_or_default();
        for file in mounted
            .iter()
            .filter_map(|path| path.strip_prefix(template).ok()?.to_str())
        {
            let kind = PREFIXES
                .iter()
                .find(|(prefix, _)| file.starts_with(prefix) && !file.contains('/'));
            tests.retain(|test| test.path != folder.join(file));
            tests.extend(kind.map(|(_, kind)| TestFile {
                template: template.clone(),
                kind: *kind,
                path: folder.join(file),
            }));
        }
        tests
    };
    templates.iter().flat_map(tests).collect()
}
