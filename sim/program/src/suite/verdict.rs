//! Decides whether a test that has failed under faults may have got a wrong answer.
//!
//! Only the first failure in a run of the suite is judged, since later tests may depend on what that test has left undone.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use netsplit::{Span, Time};
use regex_lite::Regex;

use super::options::{Counts, Test};
use super::rehearsal::Rehearsal;
use super::report::{Case, Finished};
use super::schedule::Plan;

/// The words with which the clients of common protocols say that a server did not serve. A bare number such as 500 may be an amount.
static UNAVAILABLE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = concat!(
        r"(?i)connection (was |is |has been |already )?(refused|reset|aborted|closed|terminated|lost|timed out|error|ended)",
        r"|Connect(ion)?\w*(Error|Exception|Timeout|Failure|Lost|Closed)|(could not|couldn't|cannot|can't|unable to|failed to) (connect|resolve)",
        r"|\bE(CONNREFUSED|CONNRESET|CONNABORTED|TIMEDOUT|PIPE|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)\b",
        r"|broken ?pipe|no route to host|(host|network) is unreachable|socket hang up|fetch failed|error sending request",
        r"|no such host|name or service not known|name resolution|could not translate host|UnknownHost|gaierror|bad address|server misbehaving",
        r"|name does not resolve|failed to lookup address|dns error|host not found",
        r"|(read|write|socket|pool)\W?time(d )?out|i/o timeout|Client\.Timeout|TimeoutError: timed out|urlopen error",
        r"|Remote(Disconnected|ProtocolError)|IncompleteRead|unexpected EOF|: EOF\b|server (closed|has gone away|disconnected)|lost connection",
        r"|Internal ?Server ?Error|Bad ?Gateway|Service ?Unavailable|Gateway ?Time-?out|Too Many Requests|(code ?= ?|StatusCode\.|\d+ )UNAVAILABLE",
        r"|(HTTP( Error|/1\.[01])?|status( ?code)?|Response)\W{1,4}(5\d\d|408|429)\b|\b5\d\d Server Error",
        r"|OperationalError|AdminShutdown|terminating connection|database system is (starting|shutting|in recovery|not yet)",
        r"|BusyLoading|LOADING Redis|CLUSTERDOWN|AutoReconnect|ServerSelection|NotPrimary|NoBrokersAvailable|NotLeader",
    );
    Regex::new(pattern).expect("the pattern is valid")
});

/// The output of a runner, which goes on after a failure. A plain script ends at its first.
static OF_RUNNER: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?im)\b\d+ (passed|passing|failed|failing|examples?|tests?|failures?)\b|^\W*(PASS|FAIL|ok|not ok|fail|pass|Tests( run)?:)\s";
    Regex::new(pattern).expect("the pattern is valid")
});

/// Reports round the time of a test, and that of Go to 10 ms.
const ROUNDING: Span = Span::millis(10);

/// What a failure under faults means.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// It does not count, for this reason.
    Tolerated(&'static str),
    /// It counts.
    Wrong,
    /// The test has waited, and the system may only have been late. It counts if it also fails after a long wait at this moment.
    Impatient(Time),
}

/// The user's choice of the failures that count.
pub(crate) struct Policy {
    counts: Counts,
    tolerated: Vec<Regex>,
    convicting: Vec<Regex>,
}

/// When a test has run, as far as the times in its report tell.
struct Window {
    /// It has run at no other time.
    outer: RangeInclusive<Time>,
    /// It had not ended before this.
    earliest_end: Time,
    /// Whether it has ended at about that time.
    is_exact: bool,
}

/// The tests of a run in the order of time. Some runners list failures first, so the order without faults counts if the others have it.
fn in_order<'a>(run: &'a Finished, rehearsal: &Rehearsal) -> Vec<&'a Case> {
    let place = |case: &Case| {
        rehearsal
            .case(run.number, &case.name)
            .map(|(place, _)| *place)
    };
    let mut cases = Vec::from_iter(&run.cases);
    let passed = cases.iter().filter(|case| case.failure.is_none());
    if passed.map(|case| place(case)).is_sorted() && cases.iter().all(|case| place(case).is_some())
    {
        netsplit::sorted::SharedSort::shared_sort_by_key(&mut cases[..], |case| place(case));
    }
    cases
}

/// Whether a test of Go only contains others, whose time and failures it shares.
fn has_subtests(case: &Case, run: &Finished) -> bool {
    let prefix = format!("{}/", case.name);
    run.cases
        .iter()
        .any(|other| other.name.starts_with(&prefix))
}

/// The first failure of a run among the tests that pass without faults.
pub(crate) fn first_failure<'a>(run: &'a Finished, rehearsal: &Rehearsal) -> Option<&'a Case> {
    let mut failed = in_order(run, rehearsal);
    failed.retain(|case| case.failure.is_some() && !rehearsal.is_left_out(run.number, &case.name));
    let innermost = failed.iter().find(|case| !has_subtests(case, run));
    innermost.or(failed.first()).copied()
}

fn window(case: &Case, run: &Finished, rehearsal: &Rehearsal) -> Window {
    let (whole, took) = (run.started..=run.ended, run.ended.since(run.started));
    let unknown = |least: Span| Window {
        outer: whole.clone(),
        earliest_end: run.started + least.min(took),
        is_exact: false,
    };
    if case.is_whole {
        return match case
            .failure
            .as_ref()
            .is_some_and(|output| OF_RUNNER.is_match(output))
        {
            true => unknown(took - rehearsal.took.min(took)),
            false => Window {
                is_exact: true,
                ..unknown(took)
            },
        };
    }
    let mut cases = in_order(run, rehearsal);
    cases.retain(|other| other.name == case.name || !has_subtests(other, run));
    let sum = |cases: &[&Case]| cases.iter().fold(Span::ZERO, |sum, case| sum + case.took);
    let place = cases
        .iter()
        .position(|other| other.name == case.name)
        .unwrap_or_default();
    let (before, after) = (sum(&cases[..place]), sum(&cases[place + 1..]));
    let slack = ROUNDING + Span::micros(500) * cases.len() as u64;
    if before + case.took + after > took + slack {
        return unknown(case.took);
    }
    let latest_end = run.started + (took - after.min(took)) + slack;
    Window {
        outer: run.started + (before - slack.min(before))..=latest_end,
        earliest_end: run.started + before + case.took,
        is_exact: true,
    }
}

/// When a test has begun and ended. If its report does not tell, that is the whole run of the suite.
pub(crate) fn period(case: &Case, run: &Finished, rehearsal: &Rehearsal) -> [Time; 2] {
    let Window {
        earliest_end: end,
        is_exact,
        ..
    } = window(case, run, rehearsal);
    let start = Time::from_nanos(end.as_nanos().saturating_sub(case.took.as_nanos()));
    if is_exact {
        [start, end]
    } else {
        [run.started, run.ended]
    }
}

/// The run of the rehearsal that stands for this one, and the time of a test in it.
fn rehearsed<'a>(
    case: &Case,
    run: &Finished,
    rehearsal: &'a Rehearsal,
) -> Option<(&'a Finished, RangeInclusive<Time>)> {
    let (calm, (_, usual)) = rehearsal
        .run(run.number)
        .zip(rehearsal.case(run.number, &case.name))?;
    Some((calm, window(usual, calm, rehearsal).outer))
}

/// The trial without faults in which a test is as slow as it was in this run; none if nothing has delayed it.
pub(crate) fn slow_plan(case: &Case, run: &Finished, rehearsal: &Rehearsal) -> Option<Plan> {
    let (calm, usual) = rehearsed(case, run, rehearsal)?;
    let delay = run.wire.longest_delay(&window(case, run, rehearsal).outer);
    let requests = calm.wire.requests_in(&usual);
    // Rounding lets the scenarios of a sweep share their trials.
    let rounded = Span::millis((delay.as_nanos() / 1_000_000).next_power_of_two());
    (delay > calm.wire.longest_delay(&usual) + ROUNDING).then_some(Plan::Slow(
        calm.number,
        [requests.start, requests.end],
        rounded,
    ))
}

fn matches(patterns: &[Regex], case: &Case) -> bool {
    let message = case.failure.as_deref().unwrap_or_default();
    patterns
        .iter()
        .any(|pattern| pattern.is_match(&case.name) || pattern.is_match(message))
}

impl Policy {
    /// The error has the key of a wrong pattern, and what would be right.
    pub(crate) fn new(options: &Test) -> Result<Policy, (&'static str, String)> {
        let compile = |key, patterns: &[String]| {
            let all = patterns
                .iter()
                .map(|pattern| Regex::new(pattern))
                .collect::<Result<_, _>>();
            all.map_err(|error| (key, format!("write a list of regular expressions: {error}")))
        };
        Ok(Policy {
            counts: options.counts,
            tolerated: compile("tolerated", &options.tolerated)?,
            convicting: compile("convicting", &options.convicting)?,
        })
    }

    /// Whether the user has chosen that this failure counts.
    pub(crate) fn always_counts(&self, case: &Case) -> bool {
        self.counts == Counts::All || matches(&self.convicting, case)
    }

    /// Judges a test that has failed in a run before the system had to be well again.
    pub(crate) fn judge(&self, case: &Case, run: &Finished, rehearsal: &Rehearsal) -> Verdict {
        let message = case.failure.as_deref().unwrap_or_default();
        let Window {
            outer,
            earliest_end,
            is_exact,
        } = window(case, run, rehearsal);
        let usual = rehearsed(case, run, rehearsal).map(|(calm, during)| calm.wire.usual(&during));
        match self.counts {
            _ if matches(&self.convicting, case) => Verdict::Wrong,
            _ if matches(&self.tolerated, case) => {
                Verdict::Tolerated("a pattern under `tolerated` matches it")
            }
            Counts::All => Verdict::Wrong,
            Counts::None => Verdict::Tolerated("no failure under faults counts"),
            _ if !run.hangs && UNAVAILABLE.is_match(message) => {
                Verdict::Tolerated("its message says that a service was unavailable")
            }
            _ if run.wire.has_setback(&outer, &usual.unwrap_or_default()) => {
                Verdict::Tolerated("one of its requests has failed, and was not repeated")
            }
            _ if run.hangs || run.wire.waits(&outer).is_empty() => Verdict::Wrong,
            _ if is_exact => {
                let own = *outer.start()..=earliest_end + ROUNDING;
                let is_certain = *outer.end() <= earliest_end + case.took.max(ROUNDING * 10);
                match run.wire.last_chance(&own) {
                    Some(moment) => Verdict::Impatient(moment),
                    None if is_certain => Verdict::Wrong,
                    None => Verdict::Impatient(earliest_end),
                }
            }
            _ => Verdict::Impatient(run.started + earliest_end.since(run.started) / 2),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_clients_are_told_from_wrong_answers() {
        let errors = [
            "requests.exceptions.ConnectionError: HTTPConnectionPool(host='api', port=80)",
            "assert 503 == 201\n where 503 = <Response [503]>.status_code",
            "urllib.error.HTTPError: HTTP Error 502: Bad Gateway",
            "AxiosError: Request failed with status code 500",
            "Get \"http://api/\": dial tcp: lookup api: no such host",
            "rpc error: code = Unavailable desc = closing",
            "psycopg2.OperationalError: server closed the connection unexpectedly",
            "httpx.ReadTimeout",
        ];
        for message in errors {
            assert!(UNAVAILABLE.is_match(message), "{message}");
        }
        let wrong = [
            "assert 500 == 1000",
            "assert 404 == 200\n where 404 = <Response [404]>.status_code",
            "TimeoutError: order 7 was not paid within 10 s",
            "Expected: \"in stock\" Received: \"unavailable\"",
            "KeyError: 'total'",
        ];
        for message in wrong {
            assert!(!UNAVAILABLE.is_match(message), "{message}");
        }
    }
}
