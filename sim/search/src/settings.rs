//! Keys of a scenario that the command line sets: `--option KEY=VALUE`, and `--vary KEY=A,B,C`, which makes a matrix of scenarios.

mod edit;
mod syntax;

use netsplit_format::source::{key, nearest, shell_word};
use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{ScenarioError, Source};
use serde::{Deserialize, Serialize};
use toml::Value;

/// Largest number of scenarios that `--vary` may make.
const MOST_CELLS: usize = 1000;

/// Keys at the top of a scenario file. A path that begins otherwise is below `[options]`.
const TOP: [&str; 19] = [
    "mode",
    "nodes",
    "seeds",
    "prefix_seed",
    "duration",
    "heal",
    "machine",
    "zones",
    "network",
    "disk",
    "cpu",
    "clock",
    "workload",
    "options",
    "fault",
    "step",
    "load",
    "expect",
    "bug",
];

/// Start of the last line of a changed scenario, a comment that holds its [`Origin`].
const ORIGIN: &str = "\n#: command line ";

/// A value for one key.
#[derive(Clone, PartialEq, Debug)]
pub struct Setting {
    /// Flag that it comes from.
    flag: &'static str,
    /// Key as the user wrote it.
    pub name: String,
    /// Key from the top of the file.
    path: Vec<String>,
    /// Value as the user wrote it.
    pub text: String,
    /// The value; none to leave the key out.
    pub value: Option<Value>,
}

impl Setting {
    /// Key from the top of the file, with dots.
    pub fn key(&self) -> String {
        let path: Vec<String> = self.path.iter().map(|name| key(name)).collect();
        path.join(".")
    }

    /// Whether it sets this key or one below it.
    fn is_within(&self, path: &[impl AsRef<str>]) -> bool {
        let mut pairs = self.path.iter().zip(path);
        path.len() <= self.path.len() && pairs.all(|(one, other)| one == other.as_ref())
    }

    /// Key at the top of a file that the first name differs from by a letter or so. That name was taken for an option.
    fn misspelt_top(&self) -> Option<&'static str> {
        let first = self.name.split('.').next().filter(|it| !TOP.contains(it))?;
        let top = nearest(first, &TOP)?;
        (first.get(..3) == top.get(..3) && first.len().abs_diff(top.len()) <= 1).then_some(top)
    }

    /// As `--set` takes it.
    pub fn argument(&self) -> String {
        format!("{}={}", self.name, self.text)
    }

    fn as_typed(&self) -> String {
        format!("{} {}", self.flag, shell_word(&self.argument()))
    }
}

/// Settings that have made a scenario from its file. They travel in its text, so every command that replays it can repeat them.
#[derive(Serialize, Deserialize, Default)]
pub struct Origin {
    /// The file. A copy of the text under another name has the values in it, and needs no flags.
    path: String,
    /// Arguments of `--option`.
    pub fixed: Vec<String>,
    /// The same for the values of `--vary`.
    pub varied: Vec<String>,
}

impl Origin {
    /// Origin of a scenario; without settings if it is its file.
    pub fn of(source: &Source) -> Origin {
        let line = source.text.rsplit_once(ORIGIN);
        let origin = line.and_then(|(_, json)| serde_json::from_str::<Origin>(json).ok());
        let origin = origin.filter(|it| it.path == source.path);
        origin.unwrap_or_default()
    }

    /// Flags that make the scenario again, each behind a space.
    pub fn flags(&self) -> String {
        let all = self.fixed.iter().chain(&self.varied);
        all.map(|it| format!(" --option {}", shell_word(it)))
            .collect()
    }
}

/// All settings of a command.
#[derive(Default)]
pub struct Matrix {
    /// The settings that all cells have.
    pub fixed: Vec<Setting>,
    /// For each `--vary`, the values that its keys have together.
    pub axes: Vec<Vec<Vec<Setting>>>,
}

/// A file with one value for each varied key.
#[derive(Clone)]
pub struct Cell {
    /// The file as it is.
    pub file: Source,
    /// The values that this cell has.
    pub varied: Vec<Setting>,
}

impl Matrix {
    /// Parses the arguments of `--option` and of `--vary`.
    pub fn parse(options: &[String], vary: &[String]) -> Result<Matrix, miette::Report> {
        let mut matrix = Matrix::default();
        for argument in options {
            matrix
                .fixed
                .extend(settings("--option", argument)?.concat());
        }
        for argument in vary {
            matrix.axes.push(settings("--vary", argument)?);
        }
        let keys: Vec<&Setting> = matrix.keys().collect();
        for (place, one) in keys.iter().enumerate() {
            let overlaps = |it: &&&Setting| one.is_within(&it.path) || it.is_within(&one.path);
            if let Some(other) = keys[..place].iter().find(overlaps) {
                let (other, one) = (other.as_typed(), one.as_typed());
                miette::bail!(help = "keep one", "{other} and {one} set the same key");
            }
        }
        Ok(matrix)
    }

    /// One setting of each key.
    fn keys(&self) -> impl Iterator<Item = &Setting> {
        self.fixed
            .iter()
            .chain(self.axes.iter().flat_map(|it| &it[0]))
    }

    /// The first setting at or below one of these paths, as it was typed.
    pub fn first_within(&self, paths: &[&[&str]]) -> Option<String> {
        let is_within = |it: &&Setting| paths.iter().any(|path| it.is_within(path));
        self.keys().find(is_within).map(Setting::as_typed)
    }

    /// Each file with each combination of values. The last key changes fastest.
    pub fn cells(&self, files: Vec<Source>) -> Result<Vec<Cell>, miette::Report> {
        let sizes = self.axes.iter().map(Vec::len);
        let size = sizes.fold(files.len(), usize::saturating_mul);
        if size > MOST_CELLS && !self.axes.is_empty() {
            miette::bail!(
                help = format!("at most {MOST_CELLS}: name fewer values, keys or files"),
                "--vary makes {size} scenarios"
            );
        }
        let whole = |file| Cell {
            file,
            varied: Vec::new(),
        };
        let mut cells: Vec<Cell> = files.into_iter().map(whole).collect();
        for axis in &self.axes {
            let pairs = cells
                .iter()
                .flat_map(|it| axis.iter().map(move |v| (it, v)));
            let with = |(cell, value): (&Cell, &Vec<Setting>)| {
                let mut cell = cell.clone();
                cell.varied.extend_from_slice(value);
                cell
            };
            cells = pairs.map(with).collect();
        }
        Ok(cells)
    }

    /// Reads the scenario of a cell. An error names the settings that cause it.
    pub fn read(
        &self,
        modes: &[&dyn AnyMode],
        cell: &Cell,
    ) -> Result<Box<dyn Runnable>, ScenarioError> {
        let all: Vec<&Setting> = self.fixed.iter().chain(&cell.varied).collect();
        if all.is_empty() {
            return modes::read(modes, &cell.file);
        }
        let arguments = |all: &[Setting]| all.iter().map(Setting::argument).collect();
        let origin = serde_json::json!(Origin {
            path: cell.file.path.clone(),
            fixed: arguments(&self.fixed),
            varied: arguments(&cell.varied),
        });
        // TOML allows no DEL in a comment, and JSON does not escape it.
        let origin = origin.to_string().replace('\u{7f}', "\\u007f");
        let read = |settings: &[&Setting]| {
            let mut source = cell.file.clone();
            for setting in settings {
                source.text = edit::with(&source, &setting.path, setting.value.as_ref())?;
            }
            source.text = format!("{}{ORIGIN}{origin}\n", source.text);
            modes::read(modes, &source)
        };
        read(&all).map_err(|error| {
            let is_cause = |setting: &&&Setting| {
                let others = Vec::from_iter(all.iter().copied().filter(|it| it != *setting));
                read(&others).err().map(|it| it.to_string()) != Some(error.to_string())
            };
            let causes: Vec<&&Setting> = all.iter().filter(is_cause).collect();
            let typed = Vec::from_iter(causes.iter().map(|it| it.as_typed())).join(" with ");
            match causes.iter().find_map(|it| it.misspelt_top()) {
                _ if causes.is_empty() => error,
                Some(top) => error
                    .within(typed)
                    .label(format!("did you mean `{top}`, outside of `[options]`?")),
                None => error.within(typed),
            }
        })
    }
}

/// Settings of one argument: one for `--option`, and for each value of `--vary` one for each of its keys, which `+` joins.
fn settings(flag: &'static str, argument: &str) -> Result<Vec<Vec<Setting>>, miette::Report> {
    let is_list = flag == "--vary";
    let wrong = |why: String| {
        let help = match is_list {
            true => "write KEY=A,B,C, such as `nodes=3,5` or `network.latency=1ms,10ms..20ms`",
            false => {
                "write KEY=VALUE, such as `retry=50ms`, `network.loss=0.01` or `workload.mix={put=1}`"
            }
        };
        miette::miette!(help = help, "{flag} {}: {why}", shell_word(argument))
    };
    let (names, values) = (argument.split_once('=')).ok_or_else(|| wrong("no `=`".into()))?;
    let (names, texts) = match is_list {
        true => (
            syntax::split(names, '+').map_err(wrong)?,
            syntax::split(values, ',').map_err(wrong)?,
        ),
        false => (vec![names.trim()], vec![values.trim()]),
    };
    let setting = |name: &str, text: &str| {
        let mut path = syntax::path(name)?;
        if !TOP.contains(&path[0].as_str()) {
            path.insert(0, "options".into());
        }
        let value = (text != "default")
            .then(|| syntax::value(text))
            .transpose()?;
        Ok(Setting {
            flag,
            name: name.to_owned(),
            path,
            text: text.to_owned(),
            value,
        })
    };
    let mut all: Vec<Vec<Setting>> = Vec::new();
    for text in texts {
        let parts = if names.len() > 1 {
            syntax::split(text, '+').map_err(wrong)?
        } else {
            vec![text]
        };
        if parts.len() > 1 && parts.len() != names.len() {
            return Err(wrong(format!(
                "`{text}` needs one value for all {} keys, or one for each",
                names.len()
            )));
        }
        let together = names
            .iter()
            .zip(parts.iter().cycle())
            .map(|(name, text)| setting(name, text));
        let together = together
            .collect::<Result<Vec<_>, String>>()
            .map_err(wrong)?;
        if all.iter().any(|it| {
            it.iter()
                .map(|it| &it.value)
                .eq(together.iter().map(|it| &it.value))
        }) {
            return Err(wrong(format!("`{text}` is there twice")));
        }
        all.push(together);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn top_has_the_keys_of_the_schema() {
        let schema = modes::schema::of(&[]);
        let keys = schema["properties"].as_object().unwrap().keys();
        // A file has the keys of its base before a setting changes it.
        let keys = keys.filter(|key| *key != "extends");
        let (mut keys, mut top) = (Vec::from_iter(keys.map(String::as_str)), TOP);
        keys.sort_unstable();
        top.sort_unstable();
        assert_eq!(keys, top);
    }
}
