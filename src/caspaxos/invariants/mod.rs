//! Invariants of the protocol, checked after every step of a server.
//!
//! They are checked against the disks, not against what servers report: promised and accepted is what a disk holds, and a state
//! is chosen when a quorum of disks has held it with one ballot. A check reads only what changed: new records of a disk, and
//! the register that took part in the step.
//!
//! The quorum is that of the configuration that the ballot was proposed in. Disks show it: a server accepts only ballots of its
//! own epoch, and writes each configuration in front of the records that belong to it.
//!
//! A proposer's own disk counts only for what it holds or is about to flush before anything leaves.
//!
//! Sources: the CASPaxos paper, and "Paxos Made Simple" (P1a, P2b and P2c). The version that one acceptor holds may
//! decrease: a proposed change that was never chosen may be followed by another of the same version, or by none.

mod acknowledged;
mod chosen_states;
mod configurations;
mod server_history;
mod servers;

use acknowledged::Acknowledged;
use chosen_states::RegisterHistory;
use configurations::ConfigurationHistory;
use netsplit::NodeId;
use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::kv::Key;
use netsplit::process::Damage;
use netsplit_common::key_map::KeyMap;
use netsplit_common::membership::{Members, ServerSet};
use netsplit_common::register::{self, Ballot, Register};
use server_history::{Ballots, ServerHistory};

use super::CasPaxos;
use super::configuration::initial_members;
use super::server::{ChosenBallot, Server};
use super::storage::{Content, Record};

netsplit::invariants! {
    one_value_per_ballot: "all servers accept the same state with one ballot",
    promises_are_kept: "an acceptor that has promised a ballot accepts no lower one",
    ballots_never_decrease: "neither the promised nor the accepted ballot of a register decreases at a running server, or by a compaction of its disk",
    proposers_hold_durable_promises: "the ballot of a proposal is promised on the disks of a quorum",
    chosen_is_stable: "a state that is accepted with a higher ballot than a chosen one descends from it",
    answered_is_chosen: "the state in a response is on the disks of a quorum",
    each_change_is_decided_once: "a change is applied or refused, and stays so",
    #[consequence] acknowledged_is_durable: "once a client has the response to a write, the disks of a majority record the decision",
    ballots_keep_their_epoch: "all servers accept a ballot in the same configuration",
    successive_quorums_intersect: "successive configurations share a set of acceptors",
    #[consequence] new_acceptors_have_chosen_states: "a majority of the new acceptors has every chosen state, or a later one, before the old ones are left",
    #[consequence] read_is_durable: "once a client has the response to a read, the state that it shows is on the disks of a quorum",
    finished_change_is_durable: "once an operator knows that the acceptors have changed, a majority of the new ones has them on disk",
    #[consequence] damaged_servers_take_no_part: "a server that has found its disk empty or corrupt handles no register",
    registers_know_the_acceptors: "the acceptors of a register are those of the server's configuration",
    #[consequence] ballots_name_their_incarnation: "the ballot of a proposal contains the incarnation of its proposer, so that it is not used twice",
    #[consequence] own_promise_precedes_proposal: "the promise of a proposer is on its own disk before another server accepts the proposal",
}

/// The invariants, with the history that they need.
#[doc = invariant_table!()]
#[derive(Default)]
pub struct CasPaxosInvariants {
    /// History of each server, by its number.
    servers: Vec<ServerHistory>,
    registers: KeyMap<RegisterHistory>,
    configurations: ConfigurationHistory,
    /// Ballots that a server has accepted before their proposer's own disk had.
    accepted_elsewhere: Vec<(Key, Ballot)>,
    acknowledged: Acknowledged,
}

impl Invariants<CasPaxos> for CasPaxosInvariants {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let number = node.number() as usize;
        if self.servers.is_empty() {
            let servers = cluster.servers().len();
            self.servers.resize_with(servers, ServerHistory::default);
            let initial = cluster.server(node).map_or_else(
                || Members::of(cluster.servers().iter().copied()),
                |server| initial_members(&server.config),
            );
            self.configurations.begin(initial);
        }
        self.read_disk(cluster, node, found);
        while let Some((key, ballot)) = self.accepted_elsewhere.pop() {
            self.proposer_holds_own_promise(cluster, key, ballot, found);
        }
        self.acknowledged_is_durable(cluster, found);
        let Some(server) = cluster.server(node) else {
            return;
        };
        let (life, history) = (cluster.life(node), &mut self.servers[number - 1]);
        if history.life != life {
            history.life = life;
            history.is_damaged = servers::is_damaged(cluster.disk(node).records);
            history.ballots.clear();
            history.unflushed.clear();
            history.answered = 0;
        }
        let register = server.last_key.and_then(|key| server.registers.get(key));
        let register = register.map(Box::as_ref);
        servers::check(server, register, life, history.is_damaged, found);
        if let Some((key, register)) = server.last_key.zip(register) {
            self.check_register(cluster, node, key, register, found);
        }
        let (answered, _) = server.answered;
        let before = std::mem::replace(&mut self.servers[number - 1].answered, answered);
        let newest = server.answers.0.iter().rev();
        for answer in newest.take(answered.saturating_sub(before) as usize).rev() {
            let key = answer.chosen.key;
            if server.last_key != Some(key)
                && let Some(register) = server.registers.get(key)
            {
                self.check_register(cluster, node, key, register, found);
            }
            self.answered_is_chosen(cluster, node, answer.chosen, found);
            if answer.id.by != node {
                let history = self.registers.get(key);
                self.acknowledged.answered(server, answer, history);
            }
        }
    }
}

impl CasPaxosInvariants {
    /// Reads the new records of a disk.
    #[inline]
    fn read_disk(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let view = cluster.disk(node);
        // A torn record is ignored: the next write replaces it.
        let records = match view.records {
            [records @ .., Err(Damage::Torn)] => records,
            records => records,
        };
        let history = &mut self.servers[node.number() as usize - 1];
        let is_replaced =
            std::mem::replace(&mut history.generation, view.generation) != view.generation;
        if is_replaced {
            history.read = history.known_records(records);
            history.check_compacted(node, records, found);
        }
        if records.len() != history.read {
            self.read_records(cluster, node, records, found);
        }
    }

    /// Reads a disk with another number of records than before.
    #[inline(never)]
    fn read_records(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        node: NodeId,
        records: &[Result<Record, Damage>],
        found: &mut Vec<InvariantViolation>,
    ) {
        let initial = self.configurations.initial();
        let history = &mut self.servers[node.number() as usize - 1];
        let first = std::mem::replace(&mut history.read, records.len());
        let mut adopted = Vec::new();
        for record in records[first..].iter().flatten() {
            if let Record::Configuration(configuration) = record {
                history.configuration = Some(**configuration);
                adopted.push(**configuration);
            }
            if let Record::ConfigurationRegister(record) = record {
                history.on_configuration_record(node, record, found);
            }
            let Record::Register(key, record) = record else {
                continue;
            };
            let promised = history.promised.get_or_insert_with(*key, Ballot::default);
            let (register::Record::Promised(ballot) | register::Record::Accepted(ballot, _)) =
                record;
            let before = std::mem::replace(promised, *ballot.max(promised));
            let register::Record::Accepted(ballot, held) = record else {
                continue;
            };
            if *ballot < before {
                let evidence = format!(
                    "{node} accepted {key} {ballot}: {held}, although it had promised {before}"
                );
                found.push(InvariantViolation::new("promises_are_kept", evidence));
            }
            // A proposer promises its ballot before it accepts its own proposal.
            if ballot.node == node && before < *ballot && cluster.is_sound(node) {
                found.push(no_own_promise(*key, *ballot));
            }
            history.accepted.insert(*key, *ballot);
            history.unflushed.retain(|one| *one != (*key, *ballot));
            let configuration = history.configuration.unwrap_or(initial);
            let proposals = self
                .registers
                .get_or_insert_with(*key, RegisterHistory::default);
            let is_new = proposals.accepted(*key, *ballot, held, (node, configuration), found);
            // A proposer that is no acceptor promises nothing.
            let has_promised = configuration.acceptors.all_voters().contains(ballot.node);
            if is_new && ballot.node != node && has_promised {
                self.accepted_elsewhere.push((*key, *ballot));
            }
        }
        for configuration in adopted {
            self.configuration_adopted(cluster, configuration, found);
        }
    }

    /// Checks the register that took part in a step.
    fn check_register(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        node: NodeId,
        key: Key,
        register: &Register<Content>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let ServerHistory {
            ballots, unflushed, ..
        } = &mut self.servers[node.number() as usize - 1];
        let ballots = ballots.get_or_insert_with(key, Ballots::default);
        let before = *ballots;
        let accepted = register.accepted_ballot();
        if accepted != before.accepted {
            unflushed.push((key, accepted));
        }
        let now = Ballots {
            promised: register.promised(),
            accepted,
            proposed: register.proposed_ballot(),
            own: if accepted.node == node {
                accepted
            } else {
                before.own
            },
        };
        *ballots = now;
        if now.promised < before.promised || now.accepted < before.accepted {
            let evidence = format!(
                "{node} had promised {key} {} and accepted {}, and has now promised {} and accepted {}",
                before.promised, before.accepted, now.promised, now.accepted
            );
            found.push(InvariantViolation::new("ballots_never_decrease", evidence));
        }
        if let Some(ballot) = now.proposed.filter(|_| now.proposed != before.proposed) {
            self.proposers_hold_durable_promises(cluster, node, key, ballot, found);
        }
    }

    /// A majority has promised the ballot of a proposal. The proposer's own promise counts: the proposal waits for its flush.
    fn proposers_hold_durable_promises(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        node: NodeId,
        key: Key,
        ballot: Ballot,
        found: &mut Vec<InvariantViolation>,
    ) {
        let acceptors = cluster
            .server(node)
            .map(Server::acceptors)
            .unwrap_or_default();
        let promised = |invariants: &CasPaxosInvariants| {
            let others = invariants.servers_with(|it| it.promised.get(key) >= Some(&ballot));
            others.with(node)
        };
        if self.holds_on_disk(cluster, found, |invariants| {
            acceptors.is_quorum(promised(invariants))
        }) {
            return;
        }
        let promised = promised(self);
        let evidence = format!(
            "{node} proposes {key} {ballot}, but no quorum of the acceptors {acceptors} has promised it on disk (found: {promised})"
        );
        found.push(InvariantViolation::new(
            "proposers_hold_durable_promises",
            evidence,
        ));
    }

    /// The promise of a proposer is on its own disk before any other server learns of the proposal.
    fn proposer_holds_own_promise(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        key: Key,
        ballot: Ballot,
        found: &mut Vec<InvariantViolation>,
    ) {
        let proposer = ballot.node.number() as usize - 1;
        let has_promised = |invariants: &CasPaxosInvariants| {
            invariants.servers[proposer].promised.get(key) >= Some(&ballot)
        };
        if !self.holds_on_disk(cluster, found, has_promised) && cluster.is_sound(ballot.node) {
            found.push(no_own_promise(key, ballot));
        }
    }

    /// The state of an answer is on the disks of a majority. The proposer's own copy counts if it has accepted the ballot: the
    /// answer waits for its flush. The initial state is on every disk.
    fn answered_is_chosen(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        node: NodeId,
        chosen: ChosenBallot,
        found: &mut Vec<InvariantViolation>,
    ) {
        let ChosenBallot { key, ballot } = chosen;
        if ballot == Ballot::ZERO {
            return;
        }
        let acceptors = cluster
            .server(node)
            .map(Server::acceptors)
            .unwrap_or_default();
        let history = &self.servers[node.number() as usize - 1];
        // A sole acceptor can accept several of its own ballots in one step.
        let is_alone =
            || ballot.node == node && acceptors.is_quorum(ServerSet::default().with(node));
        let holds = |ballots: &Ballots| {
            ballots.own == ballot
                || ballots.accepted == ballot
                || ballots.own > ballot && is_alone()
        };
        let is_held = history.ballots.get(key).is_some_and(holds);
        let own = if is_held || history.unflushed.contains(&(key, ballot)) {
            ServerSet::default().with(node)
        } else {
            ServerSet::default()
        };
        let holders = |invariants: &CasPaxosInvariants| {
            let history = invariants.registers.get(key);
            let proposal = history.and_then(|history| history.proposals.get(&ballot));
            proposal.map_or(own, |proposal| proposal.holders.union(own))
        };
        if self.holds_on_disk(cluster, found, |invariants| {
            acceptors.is_quorum(holders(invariants))
        }) {
            let history = self
                .registers
                .get_or_insert_with(key, RegisterHistory::default);
            history.answered(key, ballot, acceptors, found);
            return;
        }
        let holders = holders(self);
        let evidence = format!(
            "{node} answers with {key} {ballot}, but no quorum of the acceptors {acceptors} has accepted it on disk (found: {holders})"
        );
        found.push(InvariantViolation::new("answered_is_chosen", evidence));
    }

    /// Servers whose history fulfils a condition.
    fn servers_with(&self, condition: impl Fn(&ServerHistory) -> bool) -> ServerSet {
        let servers = self.servers.iter().zip(1..);
        let servers = servers.filter(|(history, _)| condition(history));
        servers.map(|(_, number)| NodeId::server(number)).collect()
    }

    /// Checks a condition on the disks, as of each server's last step. If it does not hold, all disks are read again first: a
    /// server that crashed just after a flush took no further step.
    fn holds_on_disk(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        found: &mut Vec<InvariantViolation>,
        condition: impl Fn(&CasPaxosInvariants) -> bool,
    ) -> bool {
        if condition(self) {
            return true;
        }
        for node in cluster.servers() {
            self.read_disk(cluster, *node, found);
        }
        condition(self)
    }
}

/// Violation by a proposer whose disk lacks the promise of its own ballot.
fn no_own_promise(key: Key, ballot: Ballot) -> InvariantViolation {
    let evidence = format!(
        "{key} {ballot} is accepted, but the disk of {} had not promised it before",
        ballot.node
    );
    InvariantViolation::new("own_promise_precedes_proposal", evidence)
        .about(ballot.node)
        .about(key)
}
