//! The cause that shrinking keeps for real servers.
//!
//! A guarantee can break in several ways, and a smaller scenario often breaks it in another one. No code of a real server tells which, so
//! the cause is what can be seen from outside: whether writes are lost, whether power failed between the operations that contradict each
//! other, and what a server logged before it exited.

use netsplit::{OpId, Time, Violation};
use netsplit_checkers::history::AnyHistory;

/// Words of a line in which a server says why it gives up.
const FATAL_WORDS: [&str; 6] = ["panic", "fatal", "assert", "exception", "corrupt", "error"];

/// The cause of a violation by real servers, in a run with these power losses and lost writes.
pub(super) fn of_programs(
    violation: &Violation,
    history: AnyHistory<'_>,
    power_losses: &[Time],
    lost: &[OpId],
) -> String {
    let evidence = &violation.evidence;
    if !evidence.log.is_empty() {
        return last_words(&evidence.log);
    }
    let named = evidence.operation_ids();
    let invoked = named
        .chain(lost.iter().copied())
        .filter_map(|it| history.entry(it));
    let Some(since) = invoked.map(|it| it.0.invoked.at).min() else {
        return String::new();
    };
    let what = if lost.is_empty() {
        "wrong answer"
    } else {
        "lost write"
    };
    match power_losses
        .iter()
        .any(|it| (since..=violation.at).contains(it))
    {
        true => format!("{what} across a power loss"),
        false => what.to_owned(),
    }
}

/// The line of a log that tells most of an exit, without the words that have digits: times, addresses and indexes differ between runs.
fn last_words(log: &str) -> String {
    let log = log.to_lowercase();
    let line = FATAL_WORDS
        .iter()
        .find_map(|word| log.lines().find(|it| it.contains(word)));
    let words = line
        .unwrap_or_default()
        .split(|it: char| !it.is_alphanumeric());
    let is_stable = |it: &&str| !it.is_empty() && it.chars().all(char::is_alphabetic);
    Vec::from_iter(words.filter(is_stable)).join(" ")
}

#[cfg(test)]
mod tests {
    use netsplit::{NodeId, Span, kv};
    use netsplit_checkers::history::History;

    use super::*;
    use crate::kv_mode::KvMode;

    #[test]
    fn power_loss_is_part_of_the_cause_only_between_the_operations() {
        let second = |count| Time::ZERO + Span::secs(count);
        let mut history = History::<KvMode>::default();
        let write = history.invoke(
            second(2),
            NodeId::client(1),
            kv::Request::Delete(kv::Key(0)),
        );
        let evidence = netsplit::counterexample!(StaleRead, [write], "a read has missed a write");
        let violation = Violation::new("linearizable", second(4), evidence);
        let cause = |power, lost| of_programs(&violation, history.erased(), &[second(power)], lost);
        assert_eq!(cause(1, &[]), "wrong answer");
        assert_eq!(cause(3, &[]), "wrong answer across a power loss");
        assert_eq!(cause(5, std::slice::from_ref(&write)), "lost write");
    }

    #[test]
    fn exits_have_one_cause_if_only_numbers_differ() {
        let cause = last_words("12:01 n1 starts\n12:02 PANIC: entry 17 is missing\nbye");
        assert_eq!(cause, "panic entry is missing");
        assert_eq!(last_words("09:00 PANIC: entry 4 is missing"), cause);
        assert_ne!(last_words("09:00 PANIC: the checksum is wrong"), cause);
    }
}
