//! `results.edn`, with the keys of Maelstrom. Scripts search it line by line, so it is laid out as there: a key a line, and
//! the overall `:valid?` last.

use netsplit::sorted::SharedSort;
use netsplit_checkers::{Figure, Findings};
use netsplit_program::{MessageCounts, Outcomes, Record};
use netsplit_testbed::run::Verdict;

/// A value in EDN.
enum Edn {
    /// A number, a keyword or another text that is written as it is.
    Plain(String),
    Map(Vec<(String, Edn)>),
}

impl Edn {
    fn plain(value: &(impl ToString + ?Sized)) -> Edn {
        Edn::Plain(value.to_string())
    }

    /// A string. JSON's escapes are those of EDN.
    fn text(text: &str) -> Edn {
        Edn::plain(&serde_json::Value::from(text))
    }

    fn keywords(names: &[&str]) -> Edn {
        let names = Vec::from_iter(names.iter().map(|name| format!(":{name}")));
        Edn::Plain(format!("[{}]", names.join(" ")))
    }

    fn map<'a>(entries: impl IntoIterator<Item = (&'a str, Edn)>) -> Edn {
        Edn::Map(Vec::from_iter(
            entries
                .into_iter()
                .map(|(key, value)| (format!(":{key}"), value)),
        ))
    }

    /// Its text, if it begins in this column.
    fn write(&self, column: usize) -> String {
        let entries = match self {
            Edn::Plain(text) => return text.clone(),
            Edn::Map(entries) => entries.iter(),
        };
        let entry =
            |(key, value): &(String, Edn)| format!("{key} {}", value.write(column + key.len() + 2));
        let separator = format!(",\n{:1$}", "", column + 1);
        format!(
            "{{{}}}",
            Vec::from_iter(entries.map(entry)).join(&separator)
        )
    }
}

/// Whether a run has kept a guarantee of the mode.
fn keeps(record: &Record, guarantee: &str) -> bool {
    let mut violations = record.run.violations.iter();
    violations.all(|it| it.broken != guarantee)
}

/// Why a run without a violation has tested nothing, if it has not. Other seeds can make up for that.
pub(super) fn lack(record: &Record) -> Option<&str> {
    let (run, findings) = (&record.run, &record.findings);
    match run.verdict() {
        Verdict::Violated => None,
        Verdict::Unknown if run.ok > 0 => None,
        _ if findings.lacks_evidence => findings.unknown.as_deref(),
        _ => (run.served == 0).then_some("no operation succeeded within the time limit"),
    }
}

/// The verdict on a run, which is unknown if it has tested nothing.
pub(super) fn verdict(record: &Record) -> Verdict {
    lack(record).map_or(record.run.verdict(), |_| Verdict::Unknown)
}

/// The text of the file.
pub(super) fn text(record: &Record) -> String {
    let (run, all) = (&record.run, total(record));
    let is_available = keeps(record, "availability");
    let ok_fraction = match all.count() {
        0 => "1.0".to_owned(),
        count => ratio(all.ok, count, 6),
    };
    let availability = [
        ("valid?", Edn::plain(&is_available)),
        ("ok-fraction", Edn::Plain(ok_fraction)),
    ];
    let violations = run
        .violations
        .iter()
        .map(|it| (it.broken, Edn::text(&it.text())));
    let mut violations = Vec::from_iter(violations);
    violations.shared_sort_by_key(|it| it.0);
    violations.dedup_by_key(|it| it.0);
    let results = Edn::map([
        ("seed", Edn::plain(&run.seed)),
        ("program", Edn::text(&record.program)),
        ("stats", stats(record)),
        ("availability", Edn::map(availability)),
        ("net", net(record)),
        ("workload", workload(&record.findings)),
        ("violations", Edn::map(violations)),
        ("valid?", validity(verdict(record))),
    ]);
    results.write(0) + "\n"
}

/// Outcomes of the operations of all kinds.
pub(super) fn total(record: &Record) -> Outcomes {
    let mut all = Outcomes::default();
    for (_, outcomes) in &record.operations {
        all.ok += outcomes.ok;
        all.fail += outcomes.fail;
        all.info += outcomes.info;
    }
    all
}

/// A quotient with one decimal place or more, cut off after `places`. So it is below a bound exactly if the quotient is.
pub(super) fn ratio(dividend: u64, divisor: u64, places: u32) -> String {
    let scale = 10_u128.pow(places);
    let scaled = u128::from(dividend) * scale / u128::from(divisor.max(1));
    let fraction = format!("{:01$}", scaled % scale, places as usize);
    format!("{}.{:0<1}", scaled / scale, fraction.trim_end_matches('0'))
}

fn validity(verdict: Verdict) -> Edn {
    Edn::plain(match verdict {
        Verdict::Holds => "true",
        Verdict::Unknown => ":unknown",
        Verdict::Violated => "false",
    })
}

fn stats(record: &Record) -> Edn {
    let counts = |outcomes: Outcomes, is_valid: bool| {
        let is_valid = is_valid || keeps(record, "operations_succeed");
        vec![
            ("valid?", Edn::plain(&is_valid)),
            ("count", Edn::plain(&outcomes.count())),
            ("ok-count", Edn::plain(&outcomes.ok)),
            ("fail-count", Edn::plain(&outcomes.fail)),
            ("info-count", Edn::plain(&outcomes.info)),
        ]
    };
    let kinds = || record.operations.iter().filter(|it| it.1.count() > 0);
    let by_kind =
        kinds().map(|(name, outcomes)| (*name, Edn::map(counts(*outcomes, outcomes.ok > 0))));
    let mut entries = counts(total(record), kinds().all(|it| it.1.ok > 0));
    entries.push(("by-f", Edn::map(by_kind)));
    Edn::map(entries)
}

fn net(record: &Record) -> Edn {
    let network = record.network;
    let counts = |messages: MessageCounts, has_rate: bool| {
        let rate = || {
            (
                "msgs-per-op",
                Edn::Plain(ratio(messages.sent, network.operations, 6)),
            )
        };
        let counts = [
            ("send-count", messages.sent),
            ("recv-count", messages.received),
            ("msg-count", messages.sent),
        ];
        let counts = counts.map(|(key, count)| (key, Edn::plain(&count)));
        Edn::map(
            counts
                .into_iter()
                .chain((has_rate && network.operations > 0).then(rate)),
        )
    };
    Edn::map([
        ("all", counts(network.all(), true)),
        ("clients", counts(network.clients, false)),
        ("servers", counts(network.servers, true)),
        ("valid?", Edn::plain("true")),
    ])
}

fn workload(findings: &Findings) -> Edn {
    let verdict = match (findings.anomalies.is_empty(), &findings.unknown) {
        (false, _) => Verdict::Violated,
        (true, Some(_)) => Verdict::Unknown,
        (true, None) => Verdict::Holds,
    };
    let mut entries = vec![("valid?", validity(verdict))];
    if verdict == Verdict::Holds && !findings.unchecked.is_empty() {
        entries.push(("not-checked", Edn::text(&findings.unchecked.join("; "))));
    }
    for (name, figure) in &findings.figures {
        match figure {
            Figure::Number(number) => entries.push((name, Edn::plain(number))),
            Figure::Quantiles(values) => {
                let quantiles = ["0", "0.5", "0.95", "0.99", "1"].into_iter().zip(values);
                let quantiles = quantiles.map(|(key, value)| (key.to_owned(), Edn::plain(value)));
                entries.push((name, Edn::Map(quantiles.collect())));
            }
            _ => {}
        }
    }
    if verdict == Verdict::Violated {
        let names = Vec::from_iter(findings.anomalies.iter().map(|it| it.name));
        let examples = findings.anomalies.iter().map(|it| {
            let entries = [
                ("count", Edn::plain(&it.count)),
                ("example", Edn::text(&it.evidence.text)),
            ];
            (it.name, Edn::map(entries))
        });
        entries.extend([
            ("anomaly-types", Edn::keywords(&names)),
            ("anomalies", Edn::map(examples)),
        ]);
    }
    for (key, models) in [
        ("not", &findings.ruled_out),
        ("also-not", &findings.also_ruled_out),
    ] {
        entries.extend((!models.is_empty()).then(|| (key, Edn::keywords(models))));
    }
    Edn::map(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_is_cut_off_and_has_a_decimal_place() {
        assert_eq!(ratio(1781, 206, 6), "8.645631");
        assert_eq!(ratio(29_999, 1000, 2), "29.99");
        assert_eq!(ratio(101, 100, 2), "1.01");
        assert_eq!(ratio(6, 2, 6), "3.0");
    }

    #[test]
    fn nested_map_has_a_key_a_line_and_escapes_text() {
        let inner = Edn::map([("a", Edn::plain(&1)), ("b", Edn::text("\"\n"))]);
        let map = Edn::map([("net", inner), ("valid?", Edn::plain("true"))]);
        assert_eq!(
            map.write(0),
            "{:net {:a 1,\n       :b \"\\\"\\n\"},\n :valid? true}"
        );
    }
}
