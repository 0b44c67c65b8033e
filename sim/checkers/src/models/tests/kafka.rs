use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;

use super::{assert_shows, names, outcome, seeded, sequence};
use crate::Outcome::{Failed, Ok, Unknown};
use crate::kafka::{Input, Options, Output, Step, check};
use crate::{Findings, Numbers, Operation, Outcome};

type Call = (Input, Outcome<Output>);
type History = Vec<Operation<Input, Output>>;

fn send(offset: i64, value: u64) -> Step {
    let (key, offset) = (0, Some(offset));
    Step::Send { key, value, offset }
}

fn poll(messages: &[(i64, u64)]) -> Step {
    Step::Poll(vec![(0, messages.to_vec())])
}

fn all(steps: &[Step]) -> Call {
    (
        Input::Steps(steps.to_vec()),
        Ok(Output::Steps(steps.to_vec())),
    )
}

fn one(step: Step) -> Call {
    all(&[step])
}

fn run(calls: &[Call], strict: bool) -> Findings {
    let options = Options {
        strict,
        ..Options::default()
    };
    check(&sequence(calls.to_vec()), &options, &Numbers)
}

/// Sends the messages 10, 12 and 13 to the offsets 0, 2 and 3, as operations 0 to 2, and then makes these calls.
fn after_sends(calls: &[Call], strict: bool) -> Findings {
    let sends = [send(0, 10), send(2, 12), send(3, 13)].map(one);
    run(&[&sends, calls].concat(), strict)
}

/// Two processes send and poll one log, in which message `m` is mostly at offset `m`.
fn logs() -> impl Strategy<Value = History> {
    let offset = |value: u64, wrong: u8| if wrong == 0 { 1 } else { value as i64 };
    let senders = vec((0..2_u32, 0..12_u8, 0..16_u8), 3);
    let messages = vec((0..3_u64, 0..24_u8), 0..3);
    let polls = vec((0..2_u32, messages, 0..3_u8), 0..4);
    let order = Just(vec![0, 1, 2]).prop_shuffle();
    (senders, order, polls, 2..4_usize).prop_map(move |(senders, order, polls, early)| {
        let mut calls = Vec::new();
        for (value, (process, kind, wrong)) in order.into_iter().zip(senders) {
            let (sent, key) = (Output::Steps(vec![send(offset(value, wrong), value)]), 0);
            let asked = Step::Send {
                key,
                value,
                offset: None,
            };
            calls.push((process, (Input::Steps(vec![asked]), outcome(kind, sent))));
        }
        let late = calls.split_off(early);
        for (process, mut messages, kind) in polls {
            if kind > 0 {
                messages.sort_unstable();
                messages.dedup_by_key(|it| it.0);
            }
            let messages: Vec<_> = messages
                .iter()
                .map(|it| (offset(it.0, it.1), it.0))
                .collect();
            calls.push((process, one(poll(&messages))));
        }
        calls.extend(late);
        let mut history = sequence(calls.iter().map(|it| it.1.clone()));
        for (operation, call) in history.iter_mut().zip(calls) {
            operation.process = call.0;
        }
        history
    })
}

/// Whether the history is a run of a log in which the three messages have these offsets, and which is polled to its end.
fn is_run_of(history: &History, offsets: [Option<i64>; 3]) -> bool {
    let mut log: Vec<(i64, u64)> = (0..3)
        .filter_map(|it| Some((offsets[it]?, it as u64)))
        .collect();
    log.sort_unstable();
    let (mut sent, mut polled) = ([None; 2], [Vec::new(), Vec::new()]);
    let mut begun = BTreeSet::new();
    for operation in history {
        let process = operation.process as usize;
        let Input::Steps(steps) = &operation.input else {
            return false;
        };
        let is_right = match (&steps[0], &operation.outcome) {
            (Step::Poll(batches), _) => {
                polled[process].extend(&batches[0].1);
                batches[0].1.iter().all(|it| begun.contains(&it.1))
            }
            (&Step::Send { value, .. }, outcome) => {
                let at = offsets[value as usize];
                begun.insert(value);
                match (outcome, at) {
                    (Ok(output), Some(offset)) => {
                        *output == Output::Steps(vec![send(offset, value)])
                            && sent[process].replace(offset) < at
                    }
                    (Unknown, Some(_)) => sent[process] < at,
                    (Ok(_), None) | (Failed, Some(_)) => false,
                    (_, None) => true,
                }
            }
            _ => false,
        };
        if !is_right {
            return false;
        }
    }
    log.windows(2).all(|it| it[0].0 < it[1].0)
        && (polled.iter()).all(|it| it.is_empty() || log.windows(it.len()).any(|part| part == it))
        && log.iter().all(|it| polled.concat().contains(it))
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn kafka_equals_brute_force_on_small_histories(history in logs()) {
        let places = [None, Some(0), Some(1), Some(2)];
        let expected = (0..64).any(|it| is_run_of(&history, [it % 4, it / 4 % 4, it / 16].map(|it| places[it])));
        let findings = check(&history, &Options { strict: true, ..Options::default() }, &Numbers);
        prop_assert_eq!(findings.is_valid() == Some(true) || findings.lacks_evidence && findings.anomalies.is_empty(), expected, "{:?}", findings);
    }

    #[test]
    fn kafka_cycles_equal_brute_force_on_small_histories(history in super::histories((0..32_u64, Just(())), 6)) {
        // Operation `i` sends to key `i`, and polls the keys of up to two others.
        let count = history.len();
        let polls = |to: usize, from: usize| from != to && [history[to].input % 8, history[to].input / 2].contains(&(from as u64));
        let transactions: History = history.iter().enumerate().map(|(at, it)| {
            let batches = (0..count).filter(|&from| polls(at, from)).map(|key| (key as u64, vec![(0, 0)]));
            let (input, outcome) = all(&[Step::Send { key: at as u64, value: 0, offset: Some(0) }, Step::Poll(batches.collect())]);
            Operation::new(it.process, input, outcome, it.invoked, it.returned)
        }).collect();
        let has_cycle = |with_time: bool| {
            let precedes = |a: usize, b: usize| polls(b, a) || (with_time && history[a].returned < history[b].invoked);
            let operations: Vec<usize> = (0..count).collect();
            super::subsets(&operations).any(|set| !set.is_empty() && set.iter().all(|&b| set.iter().any(|&a| precedes(a, b))))
        };
        let findings = check(&transactions, &Options { allow_unseen: true, ..Options::default() }, &Numbers);
        prop_assert_eq!(names(&findings).contains("G1c"), has_cycle(false));
        prop_assert_eq!(!findings.anomalies.is_empty(), has_cycle(true));
        for cycle in findings.anomalies.iter().map(|it| &it.cycle) {
            prop_assert!(cycle.iter().zip(cycle.iter().cycle().skip(1)).all(|(a, b)| a.to == b.from));
        }
    }
}

#[test]
fn kafka_finds_wrong_content() {
    let polled = |messages: &[(i64, u64)]| after_sends(&[one(poll(messages))], false);
    assert_eq!(polled(&[(0, 10), (2, 12), (3, 13)]).is_valid(), Some(true));
    let shows = |messages: &[(i64, u64)], name: &str, operations: &[usize], words: &str| {
        assert_shows(&polled(messages), name, operations, words);
    };
    shows(&[(0, 12)], "inconsistent-offsets", &[0, 3], "offset 0");
    shows(&[(4, 13)], "duplicate", &[2, 3], "at 3 and #3 at 4");
    shows(&[(2, 12), (3, 13)], "lost-write", &[0, 3], "message 10");
    shows(&[(0, 10), (2, 12)], "unseen", &[2], "message 13");
    shows(&[(4, 99)], "garbage-read", &[3], "message 99");
    let aborted = [
        (Input::Steps(vec![send(0, 10)]), Failed),
        one(poll(&[(0, 10)])),
    ];
    assert_shows(&run(&aborted, false), "G1a", &[0, 1], "#0 failed");
    let own = [all(&[send(0, 10), poll(&[(0, 10)])])];
    assert_shows(&run(&own, false), "precommitted-read", &[0], "message 10");
}

#[test]
fn kafka_finds_wrong_order_within_and_between_operations() {
    let (first, last) = (poll(&[(0, 10)]), poll(&[(3, 13)]));
    let (skip, back) = ([first.clone(), last.clone()], [last, first]);
    let both_ways = |steps: [Step; 2]| [steps.clone().map(one).to_vec(), vec![all(&steps)]];
    let [between, within] = both_ways(skip).map(|calls| after_sends(&calls, false));
    assert_shows(&between, "poll-skip", &[1, 3, 4], "at offset 2");
    assert_shows(&within, "int-poll-skip", &[1, 3], "to offset 3");
    let [between, within] = both_ways(back).map(|calls| after_sends(&calls, false));
    assert_shows(&between, "nonmonotonic-poll", &[3, 4], "polled offset 0");
    assert_shows(&within, "int-nonmonotonic-poll", &[3], "polled offset 0");
    let [between, within] = both_ways([send(5, 15), send(4, 14)]).map(|calls| run(&calls, false));
    assert_shows(&between, "nonmonotonic-send", &[0, 1], "above 5");
    assert_shows(&within, "int-nonmonotonic-send", &[0], "at offset 4");
    let early = [poll(&[(0, 10)]), send(0, 10)].map(one);
    assert_shows(&run(&early, false), "G1c-realtime", &[1, 0], "began later");
}

#[test]
fn kafka_forgets_positions_when_the_client_does() {
    let everything = one(poll(&[(0, 10), (2, 12), (3, 13)]));
    let goes_back = |between: Call, strict| {
        let findings = after_sends(&[everything.clone(), between, everything.clone()], strict);
        assert!(names(&findings).is_subset(&["nonmonotonic-poll"].into()));
        !findings.anomalies.is_empty()
    };
    let assign = |keys, rewind| (Input::Assign { keys, rewind }, Ok(Output::Done));
    assert!(goes_back(assign(vec![0, 1], false), false));
    assert!(!goes_back(assign(vec![0], true), true));
    assert!(!goes_back(assign(vec![1], false), true));
    assert!(!goes_back((Input::Crash, Unknown), true));
    assert!(!goes_back(
        (Input::Subscribe(vec![0]), Ok(Output::Done)),
        true
    ));
    assert!(!goes_back(one(poll(&[])), false));
    assert!(goes_back(one(poll(&[])), true));
}

#[test]
fn strict_kafka_judges_committed_offsets() {
    let commit = |offset| (Input::Commit(vec![(0, offset)]), Ok(Output::Done));
    let list = |offset| {
        (
            Input::ListCommitted(vec![0]),
            Ok(Output::Committed(vec![(0, offset)])),
        )
    };
    // Kafka lists -1 without a commit, and otherwise the offset at which to go on.
    for valid in [
        [list(-1), commit(0), list(-1)],
        [commit(2), list(3), list(3)],
    ] {
        assert_eq!(run(&valid, true).anomalies, []);
    }
    assert_shows(
        &run(&[commit(2), list(4)], true),
        "uncommitted-offset",
        &[1],
        "listed 4",
    );
    let back = [commit(2), commit(5), list(2)];
    assert_shows(
        &run(&back, true),
        "nonmonotonic-commit",
        &[1, 2],
        "at least offset 5",
    );
    assert!(run(&back, false).anomalies.is_empty());
    for kept in [2, 5] {
        let lowered = [list(0), commit(5), commit(2), list(kept)];
        assert_eq!(run(&lowered, true).anomalies, []);
    }
}

#[test]
fn kafka_excuses_unseen_messages_if_a_poll_has_no_recorded_result() {
    let check = |call| after_sends(&[call], false);
    assert_eq!(names(&check(one(Step::Poll(vec![])))), ["unseen"].into());
    let timed_out = (Input::Steps(vec![Step::UnrecordedPoll]), Unknown);
    assert_eq!(check(timed_out).is_valid(), None);
    let excused = after_sends(&[one(poll(&[(0, 10)])), one(Step::UnrecordedPoll)], false);
    assert_eq!(excused.is_valid(), Some(true));
    assert!(excused.unchecked[0].contains("2 acknowledged messages"));
}
