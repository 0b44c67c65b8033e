//! Each invariant convicts a wrong history and acquits a similar right one, on a cluster whose states the test sets.

use std::cell::Cell;
use std::sync::Arc;

use super::{LogInvariants, ReplicatedLog};
use crate::{
    Cluster, Config, Damage, DiskView, Guarantee, Incarnation, Input, Invariants, Mode, Never,
    NodeClass, NodeId, Now, Operation, Outbox, Process, Protocol, Span,
};

const SERVERS: [NodeId; 3] = [NodeId::server(1), NodeId::server(2), NodeId::server(3)];

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Server {
    term: u64,
    is_leader: bool,
    commit: u64,
    base: u64,
    /// All entries, compacted ones included.
    log: Vec<(Option<u64>, char)>,
    /// Servers of which a quorum needs all, in place of a majority.
    voters: Option<Vec<NodeId>>,
}

/// A follower with a log such as `1a 1b 2c`, or `a b c` without terms.
fn follower(term: u64, log: &str, commit: u64) -> Server {
    let entry = |text: &str| {
        let (term, command) = text.split_at(text.len() - 1);
        (term.parse().ok(), command.parse().expect("one letter"))
    };
    let log = log.split_whitespace().map(entry).collect();
    Server {
        term,
        commit,
        log,
        ..Server::default()
    }
}

fn leader(term: u64, log: &str, commit: u64) -> Server {
    Server {
        is_leader: true,
        ..follower(term, log, commit)
    }
}

fn compacted(base: u64, server: Server) -> Server {
    Server { base, ..server }
}

impl ReplicatedLog for Server {
    type Entry = char;

    fn term(&self) -> u64 {
        self.term
    }

    fn is_leader(&self) -> bool {
        self.is_leader
    }

    fn commit_index(&self) -> u64 {
        self.commit
    }

    fn first_index(&self) -> u64 {
        self.base + 1
    }

    fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    fn entry(&self, index: u64) -> Option<char> {
        Some(
            self.log
                .get(index as usize - 1)
                .filter(|_| index > self.base)?
                .1,
        )
    }

    fn term_at(&self, index: u64) -> Option<u64> {
        self.log
            .get(index as usize - 1)
            .filter(|_| index >= self.base)?
            .0
    }

    fn is_quorum(&self, _: u64, servers: &[NodeId], has: impl Fn(NodeId) -> bool) -> bool {
        match &self.voters {
            Some(voters) => voters.iter().all(|id| has(*id)),
            None => servers.iter().filter(|id| has(**id)).count() >= 2,
        }
    }
}

impl Process for Server {
    type Protocol = Fake;

    fn boot(
        _: &Arc<Config<Fake>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<u64, Damage>],
        _: &mut Outbox<Fake>,
    ) -> Server {
        Server::default()
    }

    fn step(&mut self, _: Now, _: Input<Fake>, _: &mut Outbox<Fake>) {}
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Fake;

impl Protocol for Fake {
    type Message = Never;
    type Record = u64;
    type Timer = Never;
    type Request = u64;
    type Response = u64;
    type Note = Never;
    type Options = ();
}

impl Mode for Fake {
    const NAME: &'static str = "fake";
    const ABOUT: &'static str = "servers whose state a test sets";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(3..=3)];
    const OPERATIONS: &'static [Operation<Fake>] = &[];

    type Server = Server;
    type Client = Server;
    type Invariants = LogInvariants<char>;

    fn promises(_: &Config<Fake>) -> Vec<Guarantee<Fake>> {
        Vec::new()
    }

    fn calm_budget(_: &Config<Fake>) -> Span {
        Span::ZERO
    }

    fn settled(_: &impl Cluster<Fake>) -> Result<(), String> {
        Ok(())
    }
}

#[derive(Default)]
struct Machine {
    life: Incarnation,
    process: Server,
    /// The result of a boot.
    durable: Server,
    generation: u32,
    records: Vec<Result<u64, Damage>>,
}

#[derive(Default)]
struct Machines {
    all: [Machine; 3],
    boots: Cell<u64>,
}

impl Machines {
    fn of(&self, id: NodeId) -> &Machine {
        &self.all[id.number() as usize - 1]
    }
}

impl Cluster<Fake> for Machines {
    fn servers(&self) -> &[NodeId] {
        &SERVERS
    }

    fn server(&self, id: NodeId) -> Option<&Server> {
        Some(&self.of(id).process)
    }

    fn clients(&self) -> &[NodeId] {
        &[]
    }

    fn client(&self, _: NodeId) -> Option<&Server> {
        None
    }

    fn is_sound(&self, _: NodeId) -> bool {
        true
    }

    fn life(&self, node: NodeId) -> Incarnation {
        self.of(node).life
    }

    fn disk(&self, node: NodeId) -> DiskView<'_, u64> {
        let Machine {
            generation,
            records,
            ..
        } = self.of(node);
        DiskView {
            generation: *generation,
            records,
        }
    }

    fn boot_from_disk(&self, server: NodeId) -> Option<Server> {
        self.boots.set(self.boots.get() + 1);
        Some(self.of(server).durable.clone())
    }
}

#[derive(Default)]
struct Run {
    machines: Machines,
    invariants: LogInvariants<char>,
    violated: Vec<&'static str>,
}

impl Run {
    /// A run in which `n1` has committed this log in term 1, and `n2` has it too.
    fn with_committed(log: &str) -> Run {
        let mut run = Run::default();
        let length = log.split_whitespace().count() as u64;
        run.flushed(1, leader(1, log, 0))
            .flushed(2, follower(1, log, 0));
        run.step(1, leader(1, log, length));
        run
    }

    fn machine(&mut self, number: u32) -> &mut Machine {
        &mut self.machines.all[number as usize - 1]
    }

    /// A step that changes a server's memory only.
    fn step(&mut self, number: u32, state: Server) -> &mut Run {
        self.machine(number).process = state;
        let mut found = Vec::new();
        self.invariants
            .after_step(&self.machines, NodeId::server(number), &mut found);
        self.violated.extend(found.iter().map(|it| it.invariant));
        self
    }

    /// A step, and the end of its flush.
    fn flushed(&mut self, number: u32, state: Server) -> &mut Run {
        let machine = self.step(number, state.clone()).machine(number);
        machine.records.push(Ok(0));
        machine.durable = state.clone();
        self.step(number, state)
    }

    fn restart(&mut self, number: u32, state: Server) -> &mut Run {
        self.machine(number).life.0 += 1;
        self.step(number, state)
    }

    #[track_caller]
    fn violates(&mut self, expected: &[&str]) -> &mut Run {
        assert_eq!(std::mem::take(&mut self.violated), expected);
        self
    }
}

#[test]
fn second_leader_is_convicted_only_in_the_same_term() {
    let mut run = Run::default();
    run.step(1, leader(1, "", 0))
        .step(2, leader(2, "", 0))
        .violates(&[]);
    run.step(1, follower(2, "", 0)).step(3, leader(1, "", 0));
    run.violates(&["at_most_one_leader_per_term"]);
}

#[test]
fn log_matching_convicts_another_entry_or_prefix() {
    for other in ["1a 1b 3x", "1a 2x 3c", "1a 3c"] {
        let mut run = Run::default();
        run.step(1, follower(3, "1a 1b 3c", 0))
            .step(2, follower(3, other, 0));
        run.violates(&["log_matching"]);
    }
}

#[test]
fn log_matching_acquits_replaced_suffix() {
    let mut run = Run::default();
    run.step(1, follower(1, "1a 1b 1c", 0))
        .step(2, follower(2, "1a 2d", 0));
    run.step(1, follower(2, "1a 2d 2e", 0)).violates(&[]);
}

#[test]
fn log_matching_convicts_entries_kept_behind_another_snapshot() {
    let mut run = Run::with_committed("1a");
    run.step(3, follower(2, "1a 2x 2y", 0));
    run.flushed(1, leader(3, "1a 3b", 1))
        .flushed(2, follower(3, "1a 3b", 1));
    run.step(1, leader(3, "1a 3b", 2)).violates(&[]);
    run.step(3, compacted(2, follower(3, "1a 3b 2y", 2)))
        .violates(&["log_matching"]);
}

#[test]
fn leader_without_committed_entry_is_convicted() {
    for (log, shorter) in [("1a 1b", "1a"), ("a b", "a x")] {
        let mut run = Run::with_committed(log);
        run.step(2, leader(2, log, 0)).violates(&[]);
        run.step(3, leader(3, shorter, 0))
            .violates(&["leader_completeness"]);
    }
}

#[test]
fn leader_is_convicted_by_later_commit_of_older_term() {
    let mut run = Run::default();
    run.step(3, leader(2, "", 0));
    run.flushed(1, leader(1, "1a", 0))
        .flushed(2, follower(1, "1a", 0));
    run.step(1, leader(1, "1a", 1)).violates(&[]);
    run.step(3, leader(2, "", 0))
        .violates(&["leader_completeness"]);
}

#[test]
fn late_winner_of_older_term_is_acquitted() {
    let mut run = Run::default();
    run.flushed(1, leader(3, "1a 3b", 0))
        .flushed(2, follower(3, "1a 3b", 0));
    run.step(1, leader(3, "1a 3b", 2))
        .step(3, leader(2, "", 0))
        .violates(&[]);
}

#[test]
fn state_machine_safety_convicts_other_entry_snapshot_or_truncation() {
    let cases = [
        ("1a 1b", 3, follower(2, "1a 2x", 2)),
        ("a b", 3, follower(2, "a x", 2)),
        ("1a 1b", 3, compacted(2, follower(2, "1a 2x", 2))),
        ("1a 1b", 1, follower(2, "1a", 2)),
    ];
    for (log, number, state) in cases {
        let mut run = Run::with_committed(log);
        run.violates(&[])
            .step(number, state)
            .violates(&["state_machine_safety"]);
    }
}

#[test]
fn restart_and_installed_snapshot_are_acquitted() {
    let mut run = Run::with_committed("1a 1b 1c");
    run.restart(1, follower(1, "1a", 0))
        .step(1, follower(1, "1a 1b 1c", 3));
    run.step(3, follower(1, "1a", 0))
        .step(3, compacted(2, leader(2, "1a 1b 1c", 2)));
    run.violates(&[]);
}

#[test]
fn entries_compacted_at_their_commit_are_remembered() {
    let mut run = Run::default();
    run.flushed(1, leader(2, "1a 2b", 0))
        .flushed(2, follower(2, "1a 2b", 0));
    run.step(1, compacted(2, leader(2, "1a 2b", 2)))
        .violates(&[]);
    run.step(3, follower(3, "3x", 1))
        .violates(&["state_machine_safety"]);
}

#[test]
fn entries_that_no_check_has_seen_are_skipped() {
    let mut run = Run::with_committed("1a");
    let log = "1a 1b 1c 1d";
    run.flushed(1, compacted(3, leader(1, log, 3)))
        .flushed(2, compacted(3, follower(1, log, 3)));
    run.step(1, compacted(3, leader(1, log, 4))).violates(&[]);
    run.step(3, follower(2, "1a 1b 1c 2x", 4))
        .violates(&["state_machine_safety"]);
}

#[test]
fn entry_changed_in_place_is_convicted_at_the_end() {
    let mut run = Run::with_committed("a b c");
    run.step(1, leader(1, "a x c", 3)).violates(&[]);
    let mut found = Vec::new();
    run.invariants.after_calm(&run.machines, &mut found);
    assert_eq!(
        found[0].evidence.text,
        "n1 applied entry 2 (b), but n1 applies entry 2 (x)"
    );
}

#[test]
fn commit_needs_flush_of_quorum() {
    let mut run = Run::with_committed("1a");
    run.violates(&[]);
    run.flushed(1, leader(1, "1a 1b", 1))
        .step(2, follower(1, "1a 1b", 1));
    run.step(1, leader(1, "1a 1b", 2))
        .violates(&["committed_is_durable"]);
}

#[test]
fn server_says_what_a_quorum_is() {
    for (voters, expected) in [(1, &[][..]), (3, &["committed_is_durable"])] {
        let voters = Some(SERVERS[..voters].to_vec());
        let mut run = Run::default();
        run.flushed(1, leader(1, "1a", 0));
        run.step(
            1,
            Server {
                voters,
                ..leader(1, "1a", 1)
            },
        )
        .violates(expected);
    }
}

#[test]
fn lost_disk_counts_only_for_entries_from_before() {
    for records in [vec![], vec![Err(Damage::Rotten)]] {
        let mut run = Run::default();
        run.flushed(1, leader(1, "1a", 0))
            .flushed(2, follower(1, "1a", 0));
        *run.machine(2) = Machine {
            generation: 1,
            records,
            ..Machine::default()
        };
        run.restart(2, Server::default());
        run.step(1, leader(1, "1a", 1)).violates(&[]);
        run.flushed(1, leader(1, "1a 1b", 1));
        run.step(1, leader(1, "1a 1b", 2))
            .violates(&["committed_is_durable"]);
    }
}

#[test]
fn long_run_boots_rarely_and_still_convicts_missing_flush() {
    let (mut run, mut state) = (Run::default(), follower(1, "", 0));
    for commit in 1..=2_000 {
        state.log.push((Some(1), 'a'));
        run.flushed(1, state.clone()).flushed(2, state.clone());
        state.commit = commit;
        run.step(1, state.clone());
    }
    let boots = run.violates(&[]).machines.boots.get();
    assert!((1..500).contains(&boots), "{boots}");
    state.log.push((Some(1), 'b'));
    run.flushed(1, state.clone()).step(2, state.clone());
    state.commit += 1;
    run.step(1, state).violates(&["committed_is_durable"]);
}
