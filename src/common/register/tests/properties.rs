//! Properties: any schedule keeps the register linearizable, and deduplication equals a list of all changes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use netsplit::Span;
use proptest::prelude::*;

use super::super::{
    Action, Answer, Ballot, Change, ChangeId, ChangeOutcome, Message, Record, Register, Timeouts,
};
use super::*;
use crate::membership::Members;

/// An event of a schedule. Indices wrap around, so that each names something.
#[derive(Clone, Debug)]
enum Event {
    /// A member is asked for a change of this author.
    Ask(usize, u32, NextChange),
    /// A message is delivered; if the flag is set, it stays in the network and can be delivered again.
    Deliver(usize, bool),
    /// A message is lost.
    Lose(usize),
    /// The oldest pending action of a member is carried out.
    CarryOut(usize),
    /// The timer of a member expires.
    Timeout(usize),
    /// A member crashes and restarts. This many of its records that were not flushed survive.
    Crash(usize, usize),
}

/// The next change of an author.
#[derive(Clone, Copy, Debug)]
enum NextChange {
    /// A retry of its last one.
    Retry,
    Read,
    Set,
    /// A swap that expects the version answered last or, if the flag is set, one that does not exist.
    Swap(bool),
}

fn event() -> impl Strategy<Value = Event> {
    let change = prop_oneof![
        Just(NextChange::Retry),
        Just(NextChange::Read),
        Just(NextChange::Set),
        any::<bool>().prop_map(NextChange::Swap)
    ];
    prop_oneof![
        2 => (0..5_usize, 1..=3_u32, change).prop_map(|(at, by, change)| Event::Ask(at, by, change)),
        12 => (any::<usize>(), prop::bool::weighted(0.1)).prop_map(|(which, twice)| Event::Deliver(which, twice)),
        1 => any::<usize>().prop_map(Event::Lose),
        12 => (0..5_usize).prop_map(Event::CarryOut),
        1 => (0..5_usize).prop_map(Event::Timeout),
        1 => (0..5_usize, 0..4_usize).prop_map(|(at, kept)| Event::Crash(at, kept)),
    ]
}

/// A member with its disk.
struct Member {
    life: u32,
    register: Register<u64>,
    disk: Vec<Record<u64>>,
    /// Actions that wait behind a flush, in order.
    pending: VecDeque<Action<u64>>,
}

/// All members, the network between them, and what their authors know.
struct Simulation {
    members: Vec<Member>,
    /// Number of acceptors, which are the first members.
    acceptors: u32,
    /// Messages in flight: sender, receiver, message.
    network: Vec<(NodeId, NodeId, Message<u64>)>,
    /// Last change of each author.
    asked: BTreeMap<NodeId, (ChangeId, Change<u64>)>,
    /// Newest version that had been answered when a change was first asked for.
    known: BTreeMap<ChangeId, Version>,
    newest: Version,
    answers: Vec<Answer<u64>>,
}

/// A member. The first members are the acceptors.
fn register(me: u32, (members, acceptors): (u32, u32), life: u32) -> Register<u64> {
    let members: Vec<NodeId> = (1..=members).map(n).collect();
    let timeouts = Timeouts {
        patience: Span::millis(1).into(),
        backoff: Span::millis(1).into(),
    };
    let mut register = Register::new(n(me), &members, Incarnation(life), 0, timeouts);
    if acceptors < members.len() as u32 {
        let actions = register.set_acceptors(&Members::of((1..=acceptors).map(n)).into());
        assert_eq!(actions, [], "it has no proposal");
    }
    register
}

impl Simulation {
    fn new(members: u32, acceptors: u32) -> Simulation {
        let member = |number| Member {
            life: 0,
            register: register(number, (members, acceptors), 0),
            disk: Vec::new(),
            pending: VecDeque::new(),
        };
        Simulation {
            members: (1..=members).map(member).collect(),
            acceptors,
            network: Vec::new(),
            asked: BTreeMap::new(),
            known: BTreeMap::new(),
            newest: Version(0),
            answers: Vec::new(),
        }
    }

    fn run(&mut self, event: &Event) {
        let members = self.members.len();
        match *event {
            Event::Ask(at, by, change) => self.ask(at % members, c(by), change),
            Event::Deliver(which, twice) if !self.network.is_empty() => {
                let which = which % self.network.len();
                let (from, to, message) = if twice {
                    self.network[which].clone()
                } else {
                    self.network.remove(which)
                };
                let at = to.number() as usize - 1;
                let actions = self.members[at].register.on_message(from, message);
                self.add_actions(at, actions);
            }
            Event::Lose(which) if !self.network.is_empty() => {
                self.network.swap_remove(which % self.network.len());
            }
            Event::Deliver(..) | Event::Lose(_) => {}
            Event::CarryOut(at) => self.carry_out(at % members),
            Event::Timeout(at) => {
                let at = at % members;
                let actions = self.members[at].register.on_alarm();
                self.add_actions(at, actions);
            }
            Event::Crash(at, kept) => self.crash(at % members, kept),
        }
    }

    fn ask(&mut self, at: usize, by: NodeId, next: NextChange) {
        let last = self.asked.get(&by).cloned();
        let seq = last.as_ref().map_or(0, |(id, _)| id.seq) + 1;
        let unique = 10 * seq + u64::from(by.number());
        let change = match next {
            NextChange::Read => Change::Read,
            NextChange::Set => Change::Set(unique),
            NextChange::Swap(stale) => Change::Swap {
                from: Version(self.newest.0 + u64::from(stale)),
                to: unique,
            },
            NextChange::Retry => {
                let Some((id, change)) = last else { return };
                let actions = self.members[at].register.ask(id, change);
                return self.add_actions(at, actions);
            }
        };
        let life = Incarnation(0);
        let id = ChangeId { by, life, seq };
        self.known.insert(id, self.newest);
        self.asked.insert(by, (id, change.clone()));
        let actions = self.members[at].register.ask(id, change);
        self.add_actions(at, actions);
    }

    /// Sends messages that may pass a flush at once, and queues the other actions.
    fn add_actions(&mut self, at: usize, actions: Vec<Action<u64>>) {
        let me = n(at as u32 + 1);
        for action in actions {
            match action {
                Action::Send {
                    to,
                    message,
                    pass: true,
                } => self.network.push((me, to, message)),
                Action::Arm(_) | Action::Disarm | Action::Note(_) => {}
                action => self.members[at].pending.push_back(action),
            }
        }
    }

    fn carry_out(&mut self, at: usize) {
        let me = n(at as u32 + 1);
        match self.members[at].pending.pop_front() {
            Some(Action::Write(record)) => self.members[at].disk.push(record),
            Some(Action::Send { to, message, .. }) => self.network.push((me, to, message)),
            Some(Action::Answer(answer)) => self.answered(answer),
            _ => {}
        }
    }

    fn crash(&mut self, at: usize, kept: usize) {
        let members = (self.members.len() as u32, self.acceptors);
        let member = &mut self.members[at];
        let written = member.pending.drain(..).filter_map(|action| match action {
            Action::Write(record) => Some(record),
            _ => None,
        });
        member.disk.extend(written.take(kept));
        member.life += 1;
        member.register = register(at as u32 + 1, members, member.life);
        for record in &member.disk {
            member.register.recover(record);
        }
    }

    fn answered(&mut self, answer: Answer<u64>) {
        let holds = |member: &&Member| {
            let with = |record: &Record<u64>| matches!(record, Record::Accepted(ballot, _) if *ballot == answer.ballot);
            answer.ballot == Ballot::ZERO || member.disk.iter().any(with)
        };
        let holders = self.members.iter().filter(holds).count();
        assert!(
            holders * 2 > self.acceptors as usize,
            "{answer:?} is not chosen"
        );
        let known = self.known[&answer.id];
        assert!(
            answer.held.version >= known,
            "{answer:?} is older than {known}, which was answered before it was asked for"
        );
        self.newest = self.newest.max(answer.held.version);
        self.answers.push(answer);
    }

    /// States that a majority has accepted with one ballot, by ballot.
    fn chosen(&self) -> Vec<Arc<RegisterState<u64>>> {
        let mut accepted: BTreeMap<Ballot, (Arc<RegisterState<u64>>, usize)> = BTreeMap::new();
        for record in self.members.iter().flat_map(|member| &member.disk) {
            if let Record::Accepted(ballot, held) = record {
                let entry = accepted.entry(*ballot);
                let (first, holders) = entry.or_insert_with(|| (Arc::clone(held), 0));
                assert_eq!(first, held, "a ballot has one value");
                *holders += 1;
            }
        }
        let chosen = accepted.into_values();
        let chosen = chosen.filter(|(_, holders)| holders * 2 > self.acceptors as usize);
        chosen.map(|(held, _)| held).collect()
    }

    fn promises_are_kept(&self) {
        for member in &self.members {
            let mut promised = Ballot::ZERO;
            for record in &member.disk {
                let (Record::Promised(ballot) | Record::Accepted(ballot, _)) = record;
                assert!(*ballot >= promised, "{record:?} after {promised}");
                promised = *ballot;
            }
        }
    }

    /// Delivers all messages and expires timers until every member is idle.
    fn run_until_idle(&mut self) {
        for round in 0.. {
            assert!(round < 1000, "the register becomes idle");
            let members = self.members.len();
            let is_pending = |member: &Member| !member.pending.is_empty();
            while !self.network.is_empty() || self.members.iter().any(is_pending) {
                self.run(&Event::Deliver(0, false));
                (0..members).for_each(|at| self.carry_out(at));
            }
            let busy = |member: &Member| !member.register.is_idle();
            let Some(at) = self.members.iter().position(busy) else {
                return;
            };
            self.run(&Event::Timeout(at));
        }
    }
}

proptest! {
    #[test]
    fn any_schedule_keeps_one_value_per_version_and_makes_a_change_once(
        (members, acceptors) in (1..=5_u32).prop_flat_map(|members| (Just(members), 1..=members)),
        events in prop::collection::vec(event(), 0..400),
    ) {
        let mut simulation = Simulation::new(members, acceptors);
        events.iter().for_each(|event| simulation.run(event));
        simulation.run_until_idle();
        simulation.promises_are_kept();

        let chosen = simulation.chosen();
        for pair in chosen.windows(2) {
            prop_assert!(pair[1].descends_from(&pair[0]), "{:?} then {:?}", pair[0], pair[1]);
        }
        let mut values = BTreeMap::from([(Version(0), 0)]);
        for held in &chosen {
            prop_assert_eq!(*values.entry(held.version).or_insert(held.value), held.value);
        }
        let mut outcomes: BTreeMap<ChangeId, ChangeOutcome<u64>> = BTreeMap::new();
        for answer in &simulation.answers {
            let id = answer.id;
            prop_assert_eq!(values.get(&answer.held.version), Some(&answer.held.value));
            if let Some(version) = answer.made() {
                // The version may never have been chosen by itself, but only as the base of a later one.
                let unique = 10 * id.seq + u64::from(id.by.number());
                prop_assert_eq!(*values.get(&version).unwrap_or(&unique), unique);
                let elsewhere = |(at, value): (&Version, &u64)| *value == unique && *at != version;
                prop_assert!(!values.iter().any(elsewhere));
            }
            if let ChangeOutcome::Decided(_) = answer.outcome {
                let first = outcomes.entry(id).or_insert_with(|| answer.outcome.clone());
                prop_assert_eq!(&*first, &answer.outcome);
            }
        }
    }

    #[test]
    fn deduplication_equals_a_list_of_all_changes(
        asked in prop::collection::vec((1..=3_u32, 0..=1_u32, 1..=4_u64, 0..4_u64), 0..40),
    ) {
        let mut held = RegisterState::formatted(0_u64);
        let mut list: Vec<(ChangeId, Decision<u64>)> = Vec::new();
        let mut value = (Version(0), 0);
        for (name, (by, life, seq, kind)) in (1..).zip(asked) {
            let id = ChangeId { by: c(by), life: Incarnation(life), seq };
            let (change, is_met) = match kind {
                0 => (Change::Set(name), true),
                1 => (Change::Swap { from: value.0, to: name }, true),
                2 => (Change::Replace { from: value.1, to: name }, true),
                _ => (Change::Replace { from: value.1 + 1, to: name }, false),
            };
            let (next, outcome) = held.apply(id, &change);
            let newest = list.iter().rfind(|(other, _)| other.by == id.by);
            match newest {
                Some((other, decision)) if *other == id => {
                    prop_assert_eq!((next, outcome), (None, ChangeOutcome::Decided(decision.clone())));
                    continue;
                }
                Some((other, _)) if other.sequence() > id.sequence() => {
                    prop_assert_eq!((next, outcome), (None, ChangeOutcome::Superseded));
                    continue;
                }
                _ => {}
            }
            let decision = if is_met {
                value = (value.0.next(), name);
                Decision::Made(value.0)
            } else {
                Decision::Mismatch(value.0, value.1)
            };
            let next = next.unwrap();
            prop_assert!(next.descends_from(&held) && !held.descends_from(&next));
            prop_assert_eq!((next.version, next.value), value);
            prop_assert_eq!(outcome, ChangeOutcome::Decided(decision.clone()));
            list.push((id, decision));
            held = next;
        }
    }
}
