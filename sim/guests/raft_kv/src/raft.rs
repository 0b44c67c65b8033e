//! Raft with pre-votes, a check of the leader's quorum, and reads that a round of heartbeats confirms.

mod clients;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant, SystemTime};

use crate::bugs::Bug;
use crate::http::Reply;
use crate::log;
use crate::message::{Envelope, Message};
use crate::storage::{Entry, Snapshot, Storage, Vote};

/// The shortest election timeout. The longest is twice that.
const TIMEOUT: Duration = Duration::from_millis(200);
const ENTRIES_OF_A_MESSAGE: usize = 8;
const ENTRIES_OF_A_SNAPSHOT: u64 = 32;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Follower,
    Trying,
    Candidate,
    Leader,
}

/// What a leader knows of a follower.
#[derive(Default)]
struct Peer {
    next: u64,
    holds: u64,
    round: u64,
}

pub(crate) struct Raft {
    name: String,
    pub(crate) storage: Storage,
    /// The applied state. Entries are applied as soon as they are committed.
    state: Snapshot,
    role: Role,
    leader: Option<String>,
    peers: BTreeMap<String, Peer>,
    /// Those who have granted a vote, or who have answered the leader since its last check.
    supporters: BTreeSet<String>,
    heard: Instant,
    timeout: Duration,
    /// The index up to which a follower has compared its log with the leader's.
    verified: u64,
    round: u64,
    lease: SystemTime,
    /// By index, with the term.
    writes: BTreeMap<u64, (u64, Reply)>,
    /// With the round that confirms them, and the key.
    reads: Vec<(u64, String, Reply)>,
    pub(crate) outbox: Vec<(String, Envelope)>,
}

impl Raft {
    pub(crate) fn open(name: &str, peers: &[String]) -> io::Result<Raft> {
        let storage = Storage::open()?;
        log(format_args!(
            "starts in term {}, and holds the entries up to {}",
            storage.vote.term, storage.durable
        ));
        let mut raft = Raft {
            name: name.to_owned(),
            state: storage.snapshot.clone(),
            storage,
            role: Role::Follower,
            leader: None,
            peers: peers
                .iter()
                .map(|it| (it.clone(), Peer::default()))
                .collect(),
            supporters: BTreeSet::new(),
            heard: Instant::now(),
            timeout: TIMEOUT,
            verified: 0,
            round: 0,
            lease: SystemTime::UNIX_EPOCH,
            writes: BTreeMap::new(),
            reads: Vec::new(),
            outbox: Vec::new(),
        };
        raft.take_role(Role::Follower);
        raft.log_state();
        Ok(raft)
    }

    fn term(&self) -> u64 {
        self.storage.vote.term
    }

    fn is_majority(&self, others: usize) -> bool {
        2 * (others + 1) > self.peers.len() + 1
    }

    fn send(&mut self, to: &str, message: Message) {
        self.outbox.push((to.to_owned(), (self.term(), message)));
    }

    fn log_state(&self) {
        log(format_args!(
            "state {}: {:x}",
            self.state.index,
            crate::digest(&self.state.values)
        ));
    }

    fn take_role(&mut self, role: Role) {
        (self.role, self.leader, self.heard) = (role, None, Instant::now());
        self.timeout = TIMEOUT + TIMEOUT * crate::random(100) / 100;
        self.supporters.clear();
        self.reads.drain(..).for_each(|it| it.2.refuse(None));
        if !Bug::AnswersByIndex.is_on() {
            std::mem::take(&mut self.writes)
                .into_values()
                .for_each(|it| it.1.refuse(None));
        }
        match role {
            Role::Follower => log(format_args!("follower in term {}", self.term())),
            Role::Candidate => log(format_args!("candidate in term {}", self.term())),
            Role::Leader => log(format_args!("leader in term {}", self.term())),
            Role::Trying => {}
        }
    }

    fn vote(&mut self, term: u64, candidate: Option<&str>) -> io::Result<()> {
        self.verified *= u64::from(term == self.term());
        self.storage.save_vote(Vote {
            term,
            candidate: candidate.map(str::to_owned),
        })?;
        candidate.inspect(|it| log(format_args!("votes in term {term} for {it}")));
        Ok(())
    }

    /// Is called for each heartbeat.
    pub(crate) fn tick(&mut self) -> io::Result<()> {
        match self.role {
            Role::Leader if self.heard.elapsed() < 2 * TIMEOUT => self.broadcast(),
            Role::Leader
                if self.is_majority(self.supporters.len()) || Bug::NoCheckQuorum.is_on() =>
            {
                self.heard = Instant::now();
                self.supporters.clear();
                self.broadcast();
            }
            Role::Leader => self.take_role(Role::Follower),
            _ if self.heard.elapsed() > self.timeout => self.campaign(!Bug::NoPreVote.is_on())?,
            _ => {}
        }
        Ok(())
    }

    fn campaign(&mut self, is_trial: bool) -> io::Result<()> {
        if !is_trial {
            self.vote(self.term() + 1, Some(&self.name.clone()))?;
        }
        self.take_role(if is_trial {
            Role::Trying
        } else {
            Role::Candidate
        });
        for peer in Vec::from_iter(self.peers.keys().cloned()) {
            self.send(
                &peer,
                Message::Ask {
                    last: self.storage.last(),
                    is_trial,
                },
            );
        }
        self.count_votes()
    }

    fn count_votes(&mut self) -> io::Result<()> {
        if !self.is_majority(self.supporters.len()) {
            return Ok(());
        }
        if self.role == Role::Trying {
            return self.campaign(false);
        }
        self.take_role(Role::Leader);
        let next = self.storage.last().1 + 1;
        for peer in self.peers.values_mut() {
            let holds = if Bug::KeepsMatchIndex.is_on() {
                peer.holds
            } else {
                0
            };
            *peer = Peer {
                next,
                holds,
                round: 0,
            };
        }
        self.propose(None)
    }

    fn propose(&mut self, put: Option<(String, String)>) -> io::Result<()> {
        let entry = Entry {
            index: self.storage.last().1 + 1,
            term: self.term(),
            put,
        };
        self.storage.append(&[entry])?;
        self.broadcast();
        Ok(())
    }

    fn broadcast(&mut self) {
        self.round += 1;
        Vec::from_iter(self.peers.keys().cloned())
            .iter()
            .for_each(|it| self.replicate(it));
    }

    fn replicate(&mut self, to: &str) {
        let (Some(peer), storage, round) = (self.peers.get_mut(to), &self.storage, self.round)
        else {
            return;
        };
        let index = (peer.next - 1).min(storage.last().1);
        let message = match storage.term_at(index) {
            Some(term) => {
                let entries = Vec::from_iter(
                    storage
                        .after(index)
                        .iter()
                        .take(ENTRIES_OF_A_MESSAGE)
                        .cloned(),
                );
                peer.next = index + 1 + entries.len() as u64;
                Message::Append {
                    before: (term, index),
                    entries,
                    commit: self.state.index,
                    round,
                }
            }
            None => {
                peer.next = storage.snapshot.index + 1;
                Message::Install {
                    snapshot: storage.snapshot.clone(),
                    round,
                }
            }
        };
        self.send(to, message);
    }

    pub(crate) fn receive(&mut self, from: &str, (term, message): Envelope) -> io::Result<()> {
        let is_trial = matches!(message, Message::Ask { is_trial: true, .. });
        if term > self.term() && !is_trial {
            self.vote(term, None)?;
            self.take_role(Role::Follower);
        }
        match message {
            // The sender learns the term.
            Message::Ask { .. } | Message::Append { .. } | Message::Install { .. }
                if term < self.term() =>
            {
                self.send(
                    from,
                    Message::Ack {
                        holds: 0,
                        needs: None,
                        round: 0,
                    },
                );
            }
            Message::Ask { last, is_trial } => self.consider(from, last, is_trial)?,
            Message::Grant { is_trial: true } if self.role == Role::Trying => {
                self.supporters.insert(from.to_owned());
                self.count_votes()?;
            }
            _ if term < self.term() => {}
            Message::Grant { is_trial: false } if self.role == Role::Candidate => {
                self.supporters.insert(from.to_owned());
                self.count_votes()?;
            }
            Message::Append {
                before,
                entries,
                commit,
                round,
            } => {
                self.follow(from, round);
                self.append(before, &entries, commit)?;
            }
            Message::Install { snapshot, round } => {
                self.follow(from, round);
                self.install(snapshot)?;
            }
            Message::Ack {
                holds,
                needs,
                round,
            } if self.role == Role::Leader => self.on_ack(from, holds, needs, round)?,
            Message::Ack { .. } | Message::Grant { .. } => {}
        }
        Ok(())
    }

    fn consider(&mut self, candidate: &str, last: (u64, u64), is_trial: bool) -> io::Result<()> {
        let own = self.storage.last();
        let is_current = if Bug::VotesByLength.is_on() {
            last.1 >= own.1
        } else {
            last >= own
        };
        let is_free = match is_trial {
            true => {
                self.role != Role::Leader
                    && (self.leader.is_none() || self.heard.elapsed() >= TIMEOUT)
            }
            false => self
                .storage
                .vote
                .candidate
                .as_deref()
                .is_none_or(|it| it == candidate),
        };
        if is_current && is_free {
            if !is_trial {
                self.vote(self.term(), Some(candidate))?;
                self.heard = Instant::now();
            }
            self.send(candidate, Message::Grant { is_trial });
        }
        Ok(())
    }

    fn follow(&mut self, leader: &str, round: u64) {
        if self.role != Role::Follower {
            self.take_role(Role::Follower);
        }
        (self.leader, self.heard, self.round) = (Some(leader.to_owned()), Instant::now(), round);
    }

    fn acknowledge(&mut self, needs: Option<u64>) {
        let is_early = Bug::AcksBeforeSync.is_on() || Bug::SyncsOnTimer.is_on();
        let holds = self.verified.min(if is_early {
            u64::MAX
        } else {
            self.storage.durable
        });
        if let Some(leader) = self.leader.clone() {
            self.send(
                &leader,
                Message::Ack {
                    holds,
                    needs,
                    round: self.round,
                },
            );
        }
    }

    fn append(
        &mut self,
        (term, index): (u64, u64),
        entries: &[Entry],
        commit: u64,
    ) -> io::Result<()> {
        let fits = index <= self.state.index
            || self
                .storage
                .term_at(index)
                .is_some_and(|it| it == term || Bug::NoTermCheck.is_on());
        if fits {
            let is_known = |it: &&Entry| {
                it.index <= self.state.index || self.storage.term_at(it.index) == Some(it.term)
            };
            self.storage
                .append(&entries[entries.iter().take_while(is_known).count()..])?;
            self.verified = self.verified.max(index + entries.len() as u64);
        }
        self.apply(commit.min(if Bug::CommitsUnverified.is_on() {
            u64::MAX
        } else {
            self.verified
        }))?;
        self.acknowledge((!fits).then_some(self.state.index + 1));
        Ok(())
    }

    fn install(&mut self, snapshot: Snapshot) -> io::Result<()> {
        self.verified = self.verified.max(snapshot.index);
        if snapshot.index > self.state.index {
            self.state = snapshot.clone();
            self.storage.save_snapshot(snapshot)?;
            log(format_args!("installs a snapshot"));
            self.log_state();
        }
        self.acknowledge(None);
        Ok(())
    }

    fn on_ack(&mut self, from: &str, holds: u64, needs: Option<u64>, round: u64) -> io::Result<()> {
        let Some(peer) = self.peers.get_mut(from) else {
            return Ok(());
        };
        peer.holds = peer.holds.max(holds);
        peer.round = peer.round.max(if Bug::OldAnswerConfirmsRead.is_on() {
            self.round
        } else {
            round
        });
        peer.next = needs.unwrap_or(peer.next);
        if needs.is_some() || peer.next <= self.storage.last().1 {
            self.replicate(from);
        }
        self.supporters.insert(from.to_owned());
        if round == self.round {
            self.lease = SystemTime::now() + TIMEOUT / 2;
        }
        self.commit()
    }

    /// Goes on when a sync of the log has ended.
    pub(crate) fn on_synced(&mut self) -> io::Result<()> {
        let covered = if Bug::SyncCoversLaterEntries.is_on() {
            self.storage.last().1
        } else {
            self.storage.syncing
        };
        self.storage.durable = self.storage.durable.max(covered);
        log(format_args!(
            "holds the entries up to {}",
            self.storage.durable
        ));
        self.acknowledge(None);
        match self.role {
            Role::Leader => self.commit(),
            _ => Ok(()),
        }
    }

    fn commit(&mut self) -> io::Result<()> {
        let is_early = Bug::LeaderCountsUnsynced.is_on() || Bug::SyncsOnTimer.is_on();
        let own = if is_early {
            self.storage.last().1
        } else {
            self.storage.durable
        };
        let mut holds = Vec::from_iter(self.peers.values().map(|it| it.holds).chain([own]));
        holds.sort_unstable();
        let index = holds[(holds.len() - 1) / 2];
        if self.storage.term_at(index) == Some(self.term()) || Bug::CommitsOldTerms.is_on() {
            self.apply(index)?;
        }
        self.answer_reads();
        Ok(())
    }

    fn apply(&mut self, commit: u64) -> io::Result<()> {
        while let Some(entry) = self
            .storage
            .after(self.state.index)
            .first()
            .filter(|it| it.index <= commit)
        {
            (self.state.index, self.state.term) = (entry.index, entry.term);
            self.state.values.extend(entry.put.clone());
            self.log_state();
            match self.writes.remove(&entry.index) {
                Some((term, reply)) if term == entry.term || Bug::AnswersByIndex.is_on() => {
                    reply.send("200 OK", "")
                }
                other => other.into_iter().for_each(|it| it.1.refuse(None)),
            }
        }
        if self.state.index >= self.storage.snapshot.index + ENTRIES_OF_A_SNAPSHOT {
            self.storage.save_snapshot(self.state.clone())?;
            log(format_args!("saves a snapshot"));
        }
        Ok(())
    }
}
