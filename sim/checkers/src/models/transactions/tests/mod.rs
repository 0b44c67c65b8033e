//! Histories for tests, and what every result must satisfy.

mod anomalies;
mod brute_force;

use super::{Options, Step, Transaction, Transactions, list_append, rw_register};
use crate::{Findings, Numbers, Outcome};

#[derive(Clone, Debug)]
enum Action {
    Write(u64, u64),
    /// A register shows the last element.
    Read(u64, Vec<u64>),
}

type History = Vec<(Transaction, Vec<Action>)>;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Data {
    Lists,
    Registers,
}

fn options(model: &str) -> Options {
    Options::default().with_models([model]).unwrap()
}

fn check(data: Data, history: &History, options: &Options) -> Findings {
    let mut transactions = Transactions::default();
    for (transaction, actions) in history {
        let steps = actions.iter().map(|action| match (data, action) {
            (Data::Lists, Action::Write(key, value)) => Step::Append(*key, *value),
            (Data::Lists, Action::Read(key, list)) => Step::ReadList(*key, Some(list)),
            (Data::Registers, Action::Write(key, value)) => Step::Write(*key, *value),
            (Data::Registers, Action::Read(key, list)) => Step::Read(*key, list.last().copied()),
        });
        transactions.push(transaction.clone(), steps);
    }
    let findings = match data {
        Data::Lists => list_append(&transactions, options, &Numbers),
        Data::Registers => rw_register(&transactions, options, &Numbers),
    };
    for anomaly in &findings.anomalies {
        let cycle = &anomaly.cycle;
        for (place, edge) in cycle.iter().enumerate() {
            assert_eq!(
                edge.to,
                cycle[(place + 1) % cycle.len()].from,
                "{anomaly:?}"
            );
            assert!(
                cycle[..place].iter().all(|it| it.from != edge.from),
                "{anomaly:?}"
            );
        }
    }
    assert_eq!(findings.ruled_out.is_empty(), findings.anomalies.is_empty());
    findings
}

/// Reads transactions such as `w1=5 r2=7,8 r3=`, separated by `|` if they are concurrent and by `;` if not. Among its steps a
/// transaction may have `failed`, `unknown`, and a process such as `p0`.
fn parse(text: &str) -> History {
    let mut history = History::new();
    for (round, concurrent) in (0..).zip(text.split(';')) {
        for words in concurrent.split('|') {
            let mut transaction =
                Transaction::new(history.len(), Outcome::Ok(())).between(2 * round, 2 * round + 1);
            let mut actions = Vec::new();
            for word in words.split_whitespace() {
                match (word, word[1..].split_once('=')) {
                    ("failed", _) => transaction.outcome = Outcome::Failed,
                    ("unknown", _) => transaction.outcome = Outcome::Unknown,
                    (_, None) => transaction.process = word[1..].parse().ok(),
                    (_, Some((key, values))) => {
                        let key = key.parse().unwrap();
                        let values: Vec<u64> = values
                            .split_terminator(',')
                            .map(|it| it.parse().unwrap())
                            .collect();
                        actions.push(if word.starts_with('w') {
                            Action::Write(key, values[0])
                        } else {
                            Action::Read(key, values)
                        });
                    }
                }
            }
            history.push((transaction, actions));
        }
    }
    history
}
