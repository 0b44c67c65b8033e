//! Servers that are binaries: the test becomes a scenario of the mode `system`.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use netsplit_testbed::AnyMode;
use netsplit_testbed::scenario::document::merge;
use toml::Table;

use crate::bridge::Bridge;
use crate::clients::Clients;
use crate::node::Node;
use crate::plan::{GUARANTEES, TestMode};
use crate::service::PLAIN;
use crate::sim::Sim;

/// What sweeps of binaries inject, as scenario files and as the option `survives` name it.
const FAULTS: &str = "partition partition_one_way slow_link clog flaky_link reset_streams pause crash stop power_loss slow_disk \
    stall_disk disk_full fail_writes failed_fsync step_clock";

/// The directory of a server.
const DIRECTORY: &str = "/node";

/// A template that has a text for each server.
fn template(texts: impl Iterator<Item = (u32, String)>) -> String {
    let part = |(number, text)| {
        let text = serde_json::Value::String(text);
        format!("{{% if number == {number} %}}{{{{ {text} }}}}{{% endif %}}")
    };
    texts.map(part).collect()
}

fn text(word: &OsStr) -> Result<&str, String> {
    let text = word.to_str();
    text.ok_or_else(|| format!("{word:?} is not UTF-8"))
}

/// The table of the class of these servers.
fn class(commands: &[(u32, Command)]) -> Result<Table, String> {
    let (mut lines, mut variables) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for (number, command) in commands {
        if let Some(other) = command
            .get_current_dir()
            .filter(|it| *it != Path::new(DIRECTORY))
        {
            let other = other.display();
            return Err(format!(
                "a server starts in `node.dir()`, and cannot start in {other}"
            ));
        }
        let words = [command.get_program()]
            .into_iter()
            .chain(command.get_args());
        let words = words.map(text).collect::<Result<Vec<_>, _>>()?;
        lines.push((
            *number,
            shlex::try_join(words).map_err(|error| error.to_string())?,
        ));
        for (name, value) in command.get_envs() {
            if let Some(value) = value {
                let values = variables.entry(text(name)?).or_default();
                values.push((*number, text(value)?.to_owned()));
            }
        }
    }
    // A server for which the name is empty does not get the variable.
    let variables = variables.into_iter().map(|(name, values)| {
        let names = values.iter().map(|(number, _)| (*number, name.to_owned()));
        (template(names), template(values.into_iter()).into())
    });
    Ok(Table::from_iter([
        ("command".to_owned(), template(lines.into_iter()).into()),
        ("env".to_owned(), Table::from_iter(variables).into()),
    ]))
}

/// The table `[options]` for a class.
pub(crate) fn options(class: &Table, mode: &TestMode) -> Table {
    let (plan, chosen) = (&mode.plan, mode.service_options());
    let faults = FAULTS
        .split(' ')
        .filter(|it| !plan.excluded_faults.contains(it));
    let faults = faults.map(|it| it.replace("flaky_link", "loss"));
    let survives = Vec::from_iter(faults.filter(|it| !plan.excluded_faults.contains(&it.as_str())));
    let mut class = class.clone();
    merge(&mut class, plan.log_patterns.clone());
    let classes = Table::from_iter([("server".to_owned(), class.into())]);
    let mut client = match &plan.clients {
        Some(Clients::Ready(table)) => table.clone(),
        _ => Table::new(),
    };
    client
        .entry("timeout")
        .or_insert(format!("{}ms", plan.patience().as_millis()).into());
    let guarantees = if plan.clients.is_some() {
        chosen.guarantees
    } else {
        GUARANTEES.map(str::to_owned).to_vec()
    };
    Table::from_iter([
        ("guarantees".to_owned(), guarantees.into()),
        (
            "durable_writes".to_owned(),
            (!chosen.has_volatile_writes).into(),
        ),
        ("workload".to_owned(), chosen.workload.into()),
        (
            "consistency_models".to_owned(),
            chosen.consistency_models.into(),
        ),
        (
            "convergence".to_owned(),
            format!("{}ms", chosen.convergence_ms).into(),
        ),
        ("survives".to_owned(), survives.into()),
        ("recovery".to_owned(), "30s".into()),
        ("nodes".to_owned(), classes.into()),
        ("client".to_owned(), client.into()),
    ])
}

/// The mode `system`, with the code of a test as its clients.
pub(crate) fn system(mode: TestMode) -> Box<dyn AnyMode> {
    let start = move |start| Box::new(Bridge::start(start, mode.clone())) as _;
    Box::new(netsplit_program::driver::system_with(start))
}

impl Sim {
    /// Adds so many servers that are unchanged binaries, such as `env!("CARGO_BIN_EXE_store")`, in place of [`servers`](Sim::servers).
    /// They and their dependencies use tokio, threads and files as they like. It needs the feature `binaries`, and Linux on x86-64.
    ///
    /// Of each command, the program, the arguments and the variables count. The test begins when all servers listen.
    ///
    /// # Panics
    /// If a command is not UTF-8, or sets another working directory than that of its node.
    #[track_caller]
    pub fn binaries(mut self, count: u32, command: impl Fn(Node) -> Command) -> Sim {
        let servers = Vec::from_iter((1..=count).map(|it| format!("n{it}")));
        let command = |(number, name): (u32, &String)| {
            let (name, servers, dir) = (name.clone(), Vec::clone(&servers), DIRECTORY.into());
            (
                number,
                command(Node {
                    name,
                    number,
                    peers: servers.clone(),
                    servers,
                    dir,
                    life: (netsplit::NodeId::server(number), 0),
                }),
            )
        };
        self.plan.classes.push((PLAIN.to_owned(), count));
        match class(&Vec::from_iter((1..).zip(&servers).map(command))) {
            Ok(class) => self.plan.binaries = Some(class),
            Err(error) => panic!("`binaries`: {error}"),
        }
        self
    }

    /// Gives a binary this role from each line of its log that matches a regular expression. A number in the first group is its term.
    pub fn log_role(self, name: &str, pattern: &str) -> Sim {
        self.with_pattern("roles", name, pattern)
    }

    /// The same for an event.
    pub fn log_event(self, name: &str, pattern: &str) -> Sim {
        self.with_pattern("events", name, pattern)
    }

    fn with_pattern(mut self, key: &str, name: &str, pattern: &str) -> Sim {
        let patterns = Table::from_iter([(name.to_owned(), pattern.into())]);
        merge(
            &mut self.plan.log_patterns,
            Table::from_iter([(key.to_owned(), patterns.into())]),
        );
        self
    }

    /// Adds clients of binaries that need no code, by the keys under `[options.client]` of a scenario file:
    ///
    /// ```toml
    /// http = 8080
    /// get = "GET /{{ key }}"
    /// put = { request = "PUT /{{ key }}", body = "{{ value }}" }
    /// ```
    ///
    /// A further key `workload = "list-append"` chooses another workload than keys with values.
    ///
    /// # Panics
    /// If the text is no TOML.
    #[track_caller]
    pub fn ready_clients(mut self, keys: &str) -> Sim {
        let mut table: Table = match keys.parse() {
            Ok(table) => table,
            Err(error) => panic!("the keys of these clients are no TOML: {error}"),
        };
        if let Some(name) = table.remove("workload") {
            self.plan.workload = name
                .as_str()
                .map_or_else(|| name.to_string(), str::to_owned);
        }
        self.plan.clients = Some(Clients::Ready(table));
        self
    }
}
