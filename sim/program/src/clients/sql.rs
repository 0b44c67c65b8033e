//! What the clients of SQL databases share. An operation is one transaction, whose statements are sent one by one.
//!
//! So it has certainly failed, whatever the error, until its `COMMIT` is sent, if [`Transaction`] shows that the server has one. A file beside each dialect has the statements of all
//! workloads. A client that misses a table makes it.

mod transaction;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use minijinja::Value;
use netsplit_histories::Op;
use netsplit_testbed::random::{self, Purpose, Stream};
use netsplit_testbed::scenario::ScenarioError;
use netsplit_workloads::calls::steps;
use serde_json::Map;

use self::transaction::Transaction;
use super::requests::{Reading, Requests};
use super::table::{Key, Kind, Table};
use super::{Answer, Call, Client, Input, Io, Protocol, Tcp};
use crate::templates::{Variables, fixed};
use crate::text::{joined, printable};

const LEVELS: [&str; 4] = [
    "read uncommitted",
    "read committed",
    "repeatable read",
    "serializable",
];

/// The keys of a dialect, behind the one that chooses it.
pub(super) const fn keys(port: Key) -> [Key; 6] {
    [
        port,
        Key::new(
            "isolation",
            Kind::Text,
            "Isolation level of SQL. Default: `serializable` for transactions with steps, and else the server's.",
        ),
        Key::new(
            "user",
            Kind::Text,
            "User for SQL. Default: `postgres`, or `root` for MySQL.",
        ),
        Key::new("password", Kind::Text, "Password of that user."),
        Key::new(
            "database",
            Kind::Text,
            "Database for SQL. Default: `postgres`, or none for MySQL.",
        ),
        Key::new(
            "schema",
            Kind::Text,
            "Statements that make the tables, when one is missing. Default: those of the ready statements.",
        ),
    ]
}

/// The protocol and the SQL of a database. A value is the state of one login.
pub(super) trait Dialect: Clone + Default + Send + Sync + 'static {
    const KEYS: &'static [Key];
    /// A table for each group of workloads, with their `schema` and the request for each type of message.
    const STATEMENTS: &'static str;
    /// The consistency model that it promises at each of the four isolation levels.
    const MODELS: [&'static str; 4];

    /// The first bytes on a connection.
    fn greeting(login: &Login) -> Vec<u8>;
    /// What follows from the bytes that a server has sent while the client logs in; none if they are incomplete.
    fn log_in(
        &mut self,
        bytes: &[u8],
        login: &Login,
        noise: &mut Noise,
    ) -> Result<Option<Entry>, String>;
    /// The statements that begin a transaction.
    fn begin(isolation: Option<&str>) -> Vec<String>;
    fn query(statement: &str) -> Vec<u8>;
    /// The response to a statement, if it is complete.
    fn response(bytes: &[u8]) -> Result<Option<Response>, String>;
}

/// The parts of a login that a scenario has set. The others are empty.
#[derive(Default)]
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
}

/// The random bytes of logins, which come from the seed.
#[derive(Clone)]
pub(super) struct Noise(Stream);

impl Noise {
    pub(super) fn new(seed: u64) -> Noise {
        Noise(random::Key::new(seed, Purpose::Process(2)).stream())
    }

    pub(super) fn fill(&mut self, bytes: &mut [u8]) {
        bytes.fill_with(|| self.0.next_draw().bits() as u8);
    }
}

/// A step of a login.
#[derive(PartialEq, Debug)]
pub(super) enum Entry {
    Send(Vec<u8>),
    Done,
    /// The server takes no login now, as while it starts, for this reason.
    Refused(String),
    /// It takes none with this user, password or database.
    Denied(String),
}

pub(super) type Response = Result<Rows, Refusal>;

#[derive(Clone, Default, PartialEq, Debug)]
pub(super) struct Rows {
    /// None if the statement has no columns.
    pub(super) rows: Option<Vec<Vec<Option<String>>>>,
    /// The number of rows that it has found or changed.
    pub(super) count: u64,
    /// Whether the server says that a transaction is open after it.
    pub(super) is_in_transaction: bool,
}

/// An error of a statement.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Refusal {
    pub(super) text: String,
    /// Whether it says that the transaction is rolled back, even as the response to `COMMIT`.
    pub(super) is_definite: bool,
    pub(super) lacks_table: bool,
    /// Whether a transaction is open after it, if the protocol says that.
    pub(super) is_in_transaction: Option<bool>,
}

/// What the response that a client waits for is to.
#[derive(Clone)]
enum Phase {
    Login,
    Statements,
    Commit,
    /// The operation has failed, as the text says.
    Rollback(String),
}

#[derive(Clone)]
pub(super) struct Sql<D> {
    tcp: Tcp,
    requests: Requests,
    login: Arc<Login>,
    isolation: Option<String>,
    schema: Arc<str>,
    phase: Phase,
    /// The statements that are not sent yet.
    statements: VecDeque<String>,
    /// How many of them only begin the transaction.
    preamble: usize,
    transaction: Transaction,
    /// The number of statements in the present request, and its responses behind those that begin the transaction.
    length: usize,
    results: Vec<Rows>,
    dialect: D,
    noise: Noise,
}

/// The consistency model that the database promises, if these keys of `[options.client]` choose the dialect.
pub(super) fn promised<D: Dialect>(
    keys: &BTreeMap<String, serde_json::Value>,
) -> Option<&'static str> {
    keys.get(D::KEYS[0].name).filter(|port| **port != 0)?;
    let isolation = keys.get("isolation").and_then(|it| level(it.as_str()?));
    Some(D::MODELS[isolation.unwrap_or(LEVELS.len() - 1)])
}

fn level(name: &str) -> Option<usize> {
    LEVELS
        .iter()
        .position(|it| name.replace(['-', '_'], " ").eq_ignore_ascii_case(it))
}

/// The table of the ready statements for the workload of an operation.
fn ready<'a>(all: &'a serde_json::Value, call: &Call) -> &'a serde_json::Value {
    let mut groups = all.as_object().into_iter().flatten();
    let group = groups.find(|(names, _)| names.split(' ').any(|it| it == call.workload.name));
    group.map_or(&serde_json::Value::Null, |it| it.1)
}

impl<D: Dialect> Protocol for Sql<D> {
    const KEYS: &'static [Key] = D::KEYS;
    const REQUEST_KEYS: Option<&'static [Key]> = Some(&[]);

    fn read(table: &Table<'_>) -> Result<Sql<D>, ScenarioError> {
        let (isolation, schema): (String, String) = (table.get("isolation"), table.get("schema"));
        if !isolation.is_empty() && level(&isolation).is_none() {
            return Err(table.invalid(
                &["isolation"],
                format!("write one of: {}", LEVELS.join(", ")),
            ));
        }
        let all: serde_json::Value = toml::from_str(D::STATEMENTS).expect("a test reads this file");
        let default = |call: &Call| match &ready(&all, call)
            [call.operation().map_or("", |it| it.message_type())]
        {
            serde_json::Value::Object(request) => request.clone(),
            serde_json::Value::Null => Map::new(),
            text => Map::from_iter([("request".to_owned(), text.clone())]),
        };
        let ready_schema = table
            .samples
            .first()
            .and_then(|call| ready(&all, call)["schema"].as_str());
        Ok(Sql {
            tcp: Tcp::new(table.get(D::KEYS[0].name)),
            requests: Requests::read_with(table, &variables(&[]), &default)?,
            login: Arc::new(Login {
                user: table.get("user"),
                password: table.get("password"),
                database: table.get("database"),
            }),
            isolation: level(&isolation).map(|it| LEVELS[it].to_owned()),
            schema: ready_schema
                .filter(|_| schema.is_empty())
                .unwrap_or(&schema)
                .into(),
            phase: Phase::Login,
            statements: VecDeque::new(),
            preamble: 0,
            transaction: Transaction::default(),
            length: 0,
            results: Vec::new(),
            dialect: D::default(),
            noise: Noise::new(0),
        })
    }

    fn begin(&self, seed: u64) -> Sql<D> {
        Sql {
            noise: Noise::new(seed),
            ..self.clone()
        }
    }
}

impl<D: Dialect> Client for Sql<D> {
    fn invoke(&mut self, op: &Op, io: &mut Io<'_>) {
        let isolation = (self.isolation.as_deref()).or(steps(&op.value).map(|_| "serializable"));
        self.statements = D::begin(isolation).into();
        self.preamble = self.statements.len();
        self.transaction.begin();
        self.requests.begin();
        if !self.add_request(io) {
            return;
        }
        if self.tcp.is_connected(io) {
            return self.go_on(io);
        }
        (self.phase, self.dialect) = (Phase::Login, D::default());
        self.send_login(D::greeting(&self.login), io);
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        let has_no_effect = !matches!(self.phase, Phase::Commit) && self.has_no_effect(io);
        let received = self.tcp.receive(input, io);
        if has_no_effect {
            io.rule_out_effect();
        }
        let Some(received) = received.filter(|_| io.op().is_some()) else {
            return;
        };
        let text = received.text();
        let understood = match self.phase {
            Phase::Login => (self
                .dialect
                .log_in(received.bytes, &self.login, &mut self.noise))
            .map(|entry| entry.into_iter().for_each(|entry| self.enter(entry, io))),
            _ => D::response(received.bytes)
                .map(|response| response.into_iter().for_each(|it| self.take(it, io))),
        };
        if let Err(why) = understood {
            io.end(Answer::Invalid, format_args!("{text}, and {why}"));
        }
    }
}

impl<D: Dialect> Sql<D> {
    /// A report does not quote these bytes, which may hold the password.
    fn send_login(&mut self, bytes: Vec<u8>, io: &mut Io<'_>) {
        self.tcp.send(bytes, io);
        io.effects.sent = Some("log in".to_owned());
    }

    fn enter(&mut self, entry: Entry, io: &mut Io<'_>) {
        let (why, hint) = match entry {
            Entry::Send(bytes) => return self.send_login(bytes, io),
            Entry::Done => return self.go_on(io),
            Entry::Refused(why) => (why, ""),
            Entry::Denied(why) => (
                why,
                ": check `user`, `password` and `database` under [options.client]",
            ),
        };
        let (server, why) = (self.tcp.peer(io).0, printable(why, 200));
        self.tcp.close(io);
        io.effects.is_turned_away = true;
        io.end(
            Answer::Failed,
            format_args!("{server} answered `{why}`{hint}"),
        );
    }

    /// Whether the statements that have been sent leave nothing behind, unless a `COMMIT` succeeds.
    fn has_no_effect(&self, io: &Io<'_>) -> bool {
        self.transaction.holds_all() || io.call().is_some_and(Call::is_read)
    }

    /// Ends an operation whose transaction is rolled back.
    fn end_rolled_back(&self, why: &str, io: &mut Io<'_>) {
        match self.has_no_effect(io) {
            true => io.end(Answer::Failed, why),
            false => io.end(
                Answer::Unknown,
                format_args!("{why}, and a statement may have run outside of a transaction"),
            ),
        }
    }

    /// Adds the statements of the present request. Returns false if the operation has ended.
    fn add_request(&mut self, io: &mut Io<'_>) -> bool {
        let filling = self.requests.filling(self.tcp.peer(io).0, io);
        match filling.and_then(|it| it.text("request")) {
            Ok(text) => {
                (self.length, self.results) = (split(&text).count(), Vec::new());
                self.statements.extend(split(&text));
            }
            Err((answer, why)) => io.end(answer, why),
        }
        self.length > 0 && io.effects.answer.is_none()
    }

    fn send(&mut self, statement: &str, io: &mut Io<'_>) {
        self.tcp.send(D::query(statement), io);
        // A report shows the last statement that the scenario has written.
        let is_own = matches!(self.phase, Phase::Statements);
        io.effects.sent = is_own.then(|| printable(joined(statement.split_whitespace(), " "), 300));
    }

    /// Sends the next statement of the transaction.
    fn go_on(&mut self, io: &mut Io<'_>) {
        self.phase = Phase::Statements;
        if let Some(statement) = self.statements.pop_front() {
            match self.preamble.checked_sub(1) {
                Some(left) => self.preamble = left,
                None => self.transaction.send(&statement),
            }
            return self.send(&statement, io);
        }
        if self.requests.is_last(io) {
            self.phase = Phase::Commit;
            return self.send("COMMIT", io);
        }
        io.effects.answer = None;
        if self.end_request(io) && self.add_request(io) {
            return self.go_on(io);
        }
        if self.has_no_effect(io) {
            io.rule_out_effect();
        }
        self.tcp.close(io);
    }

    fn take(&mut self, response: Response, io: &mut Io<'_>) {
        let server = self.tcp.peer(io).0;
        let said =
            |refusal: &Refusal| format!("{server} answered `{}`", printable(&refusal.text, 200));
        match (&self.phase, response) {
            (Phase::Rollback(why), _) => match self.statements.pop_front() {
                Some(statement) => self.send(&statement, io),
                None => self.end_rolled_back(why, io),
            },
            (Phase::Commit, Ok(_)) => drop(self.end_request(io)),
            (Phase::Commit, Err(refusal)) => {
                self.tcp.close(io);
                match refusal.is_definite {
                    true => self.end_rolled_back(&said(&refusal), io),
                    false => io.end(Answer::Unknown, said(&refusal)),
                }
            }
            (_, Ok(rows)) => {
                self.transaction.succeed(rows.is_in_transaction);
                self.results.push(rows);
                self.go_on(io);
            }
            (_, Err(refusal)) => {
                self.transaction.fail(&refusal);
                self.statements = split(&self.schema)
                    .filter(|_| refusal.lacks_table)
                    .collect();
                self.phase = Phase::Rollback(said(&refusal));
                self.send("ROLLBACK", io);
            }
        }
    }

    /// Returns whether the operation has another request.
    fn end_request(&mut self, io: &mut Io<'_>) -> bool {
        let results = &self.results[self.results.len().saturating_sub(self.length)..];
        let has_steps = io.op().is_some_and(|op| steps(&op.value).is_some());
        let value = match results.iter().rfind(|it| it.rows.is_some()) {
            _ if has_steps => results.iter().map(Rows::value).collect(),
            last => last.map_or(().into(), Rows::value),
        };
        let count = results.last().map_or(0, |it| it.count);
        let reading = Reading {
            text: printable(
                format!("{}, for {count} rows", serde_json::json!(value)),
                200,
            ),
            variables: variables(results),
            is_ok: true,
            has_swapped: Some(count > 0),
            value,
            ..Reading::default()
        };
        self.requests.end(reading, self.tcp.peer(io).0, io)
    }
}

/// A statement ends with a semicolon at the end of a line.
fn split(text: &str) -> impl Iterator<Item = String> + use<> {
    let lines = joined(text.lines().map(str::trim_end), "\n") + "\n";
    let all = lines
        .split(";\n")
        .map(str::trim)
        .filter(|it| !it.is_empty());
    Vec::from_iter(all.map(str::to_owned)).into_iter()
}

fn variables(results: &[Rows]) -> Variables {
    let last = results.last().cloned().unwrap_or_default();
    fixed([
        ("rows", last.table()),
        ("count", last.count.into()),
        ("results", results.iter().map(Rows::table).collect()),
    ])
}

/// A list is written as JSON, or as an array of PostgreSQL.
fn cell(text: &Option<String>) -> Value {
    let Some(text) = text else { return ().into() };
    let list = serde_json::from_str::<Vec<i64>>(&text.replace('{', "[").replace('}', "]"));
    let number = || {
        text.parse::<i64>()
            .map_or_else(|_| text.into(), Value::from)
    };
    list.map_or_else(|_| number(), Value::from)
}

impl Rows {
    fn table(&self) -> Value {
        let row = |row: &Vec<_>| Value::from_iter(row.iter().map(cell));
        self.rows.iter().flatten().map(row).collect()
    }

    /// Nothing, the only cell, the only column, or all rows.
    fn value(&self) -> Value {
        match self.rows.as_deref().unwrap_or_default() {
            [] => ().into(),
            [row, ..] if row.len() != 1 => self.table(),
            [row] => cell(&row[0]),
            rows => rows.iter().flatten().map(cell).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::{mysql::Wire as MySql, postgres::Wire as Postgres};

    #[test]
    fn each_dialect_has_statements_for_every_workload() {
        for text in [Postgres::STATEMENTS, MySql::STATEMENTS] {
            let all = toml::from_str(text).unwrap();
            for workload in netsplit_workloads::generated().map(|it| it.outside_maelstrom()) {
                for operation in workload.generated_operations() {
                    let call = Call::sample(workload.name, operation.name);
                    assert!(
                        !ready(&all, &call)[operation.message_type()].is_null(),
                        "{workload} {call}"
                    );
                }
            }
        }
    }

    #[test]
    fn statements_end_only_at_the_end_of_a_line() {
        let all = Vec::from_iter(split("a ';' b; \r\n\n c\n d;\ne;"));
        assert_eq!(all, ["a ';' b", "c\n d", "e"]);
    }

    #[test]
    fn value_has_the_shape_of_the_rows() {
        for (rows, expected) in [
            (vec![], "null"),
            (vec![vec!["7"]], "7"),
            (vec![vec!["{1,2}"]], "[1,2]"),
            (vec![vec!["a"], vec!["[3]"]], r#"["a",[3]]"#),
            (vec![vec!["1", "2"]], "[[1,2]]"),
        ] {
            let row = |row: Vec<&str>| row.into_iter().map(|it| Some(it.to_owned())).collect();
            let rows = Some(rows.into_iter().map(row).collect());
            assert_eq!(
                serde_json::json!(
                    Rows {
                        rows,
                        ..Rows::default()
                    }
                    .value()
                )
                .to_string(),
                expected
            );
        }
    }
}
