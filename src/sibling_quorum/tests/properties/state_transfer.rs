//! State transfers with updates at any point: the joining node ends with the primary's resources.

use std::collections::VecDeque;

use super::*;

/// Keys of the two initial resources. Each is a part of the state transfer.
const FIRST: u32 = 1 << 24;
const SECOND: u32 = FIRST + 1;
/// Key of a resource that does not exist at first. It is ordered before the others.
const NEW: u32 = 7;

/// For each update, the number of messages that arrive before it, and its key.
type Schedule = Vec<(usize, u32)>;

/// Primary with one backup, a joining node, and the messages in flight between the two.
struct Transfer {
    primary: TestNode<Server>,
    joining: TestNode<Server>,
    in_flight: VecDeque<(NodeId, Payload)>,
    updates: u64,
}

impl Transfer {
    fn new(options: Options) -> Transfer {
        let options = Options {
            backups: 1,
            resources: 2,
            copy_batch: 1,
            batch: 2,
            ..options
        };
        let boot = |me| {
            let (node, _) = TestNode::boot_among(config(3, 1, options.clone()), me, &[]);
            node
        };
        let mut transfer = Transfer {
            primary: boot(m(1)),
            joining: boot(m(3)),
            in_flight: VecDeque::new(),
            updates: 0,
        };
        let primary = &mut transfer.primary;
        primary.receive(l(1), Payload::Promote(Box::new(group_config(1, 1))));
        primary.flushed(EPOCH_FLUSH);
        let hash = primary.replica().machine.hash();
        primary.receive(m(2), confirmed_by(1, 1, 0, hash, CopyId::default()));
        let (node, anew) = (m(3), false);
        let output = primary.receive(l(1), Payload::AddBackup { node, anew });
        transfer.put_in_flight(&output);
        transfer
    }

    /// Puts the messages between the primary and the joining node in flight.
    fn put_in_flight(&mut self, output: &StepOutput) {
        let between = output
            .messages()
            .filter(|(to, _)| [m(1), m(3)].contains(to));
        let between = between.map(|(to, message)| (to, message.payload.clone()));
        self.in_flight.extend(between);
    }

    /// Logs an update and confirms it by the backup. It is accepted, unless the joining node must confirm it too.
    fn update(&mut self, key: u32) {
        self.updates += 1;
        let output = self
            .primary
            .receive(c(1), request(self.updates, put(key, self.updates)));
        self.put_in_flight(&output);
        let output = self.primary.flushed(u64::MAX);
        self.put_in_flight(&output);
        let last = self.primary.replica().durable.log.last().seq.0;
        let (executed, hash) = (u64::MAX, 0);
        let payload = confirmed_by(1, last, executed, hash, CopyId::default());
        let output = self.primary.receive(m(2), payload);
        self.put_in_flight(&output);
    }

    /// Delivers the next message; fires the primary's resend timer if there is none.
    fn next(&mut self) {
        let output = match self.in_flight.pop_front() {
            Some((to, payload)) if to == m(1) => self.primary.receive(m(3), payload),
            Some((_, payload)) => self.joining.receive(m(1), payload),
            None => self.primary.fire(Timer::Resend(GROUP, m(3))),
        };
        self.put_in_flight(&output);
    }

    /// True if the joining node is a backup and has executed all accepted entries.
    fn is_done(&mut self) -> bool {
        let accepted = self.primary.accepted();
        self.joining.role() == "backup" && self.joining.accepted() == accepted
    }

    /// State machines of the primary and the joining node at the end of a schedule.
    fn run(mut self, schedule: &Schedule) -> (StateMachine, StateMachine) {
        let mut due = schedule.iter().peekable();
        for delivered in 0.. {
            while let Some((_, key)) = due.next_if(|(when, _)| *when <= delivered) {
                self.update(*key);
            }
            if due.peek().is_none() && self.is_done() {
                break;
            }
            assert!(delivered < 200, "the schedule never ends");
            if self.in_flight.is_empty() {
                // A heartbeat tells the joining node what is accepted.
                let output = self.primary.fire(Timer::Heartbeat(GROUP));
                self.put_in_flight(&output);
            }
            self.next();
        }
        let (primary, joining) = (self.primary.replica(), self.joining.replica());
        (primary.machine.clone(), joining.machine.clone())
    }
}

/// All schedules of a number of updates of these keys, none after more than `latest` messages.
fn schedules(updates: usize, keys: &[u32], latest: usize) -> Vec<Schedule> {
    let mut all: Vec<Schedule> = vec![Vec::new()];
    for _ in 0..updates {
        let longer = all.iter().flat_map(|schedule| {
            let earliest = schedule.last().map_or(0, |(when, _)| *when);
            let whens = earliest..=latest;
            whens.flat_map(move |when| {
                keys.iter().map(move |key| {
                    let mut longer = schedule.clone();
                    longer.push((when, *key));
                    longer
                })
            })
        });
        all = longer.collect();
    }
    all
}

/// Number of schedules after which the joining node differs from the primary, and of all schedules.
fn differing(options: &Options, schedules: &[Schedule]) -> (usize, usize) {
    let differs = |schedule: &&Schedule| {
        let (primary, joining) = Transfer::new(options.clone()).run(schedule);
        primary != joining
    };
    let differing = schedules.iter().filter(differs).count();
    (differing, schedules.len())
}

#[test]
fn joining_node_converges_for_any_schedule_of_updates() {
    let all = schedules(3, &[NEW, FIRST, SECOND], 10);
    assert_eq!(differing(&Options::default(), &all), (0, 7_722));
}

/// Default rules without one, and without the comparison of hashes, which would repair the difference.
fn without(rule: fn(&mut Rules)) -> Options {
    let mut options = Options::default();
    options.rules.hashes = false;
    rule(&mut options.rules);
    options
}

#[test]
fn joining_node_can_diverge_without_any_one_rule() {
    let all = schedules(2, &[NEW, FIRST, SECOND], 10);
    let differing = |rule| differing(&without(rule), &all).0;
    assert_eq!(differing(|_| ()), 0);
    assert_ne!(differing(|rules| rules.filter_replay = false), 0);
    assert_ne!(differing(|rules| rules.record_before_copy = false), 0);
    assert_ne!(differing(|rules| rules.replay_before_active = false), 0);
}
