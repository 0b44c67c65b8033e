//! An admin: forwards client requests to the cluster that serves the key, and brings the clusters in line with the directory.
//!
//! Every admin has the directory and can do all of the work. To avoid duplicates, an admin with a higher number acts only after
//! no migration has advanced for some time. Until then it learns the directory from the others, since a read of the register
//! would preempt the next step. No admin reads it without a reason: a read takes one round and a write two, so periodic reads can starve
//! all writes.

mod operator_requests;
mod reconcile;

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::kv;
use netsplit::process::{Config, Damage, Input, Role};
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, SortedSet, Span, Time};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::register::{
    Action, Answer, Ballot, Change, ChangeId, Register, Timeouts, Version, carry_out,
    is_compaction_due,
};
use raft::log::Term;
use raft::membership::Members;
use raft::shard_ownership::{Epoch, ShardState};

use self::operator_requests::PendingRequest;
use self::reconcile::Transfer;
use super::Ravel;
use super::directory::{ClusterSpec, Directory};
use super::events::Event;
use super::message::{Message, Timer, TransferId};
use super::options::Options;
use super::placement::ClusterId;
use super::request::Response;
use super::roles::{admins, replicas};
use super::storage::{self, DirectoryRegister, Record};

/// Timeouts of the directory's register. The backoff has to outlast the round of another admin, so it grows with the election timeout,
/// which is chosen for the same network.
fn register_timeouts(options: &Options) -> Timeouts {
    let backoff = Span::millis(50).max(options.election.max / 6);
    Timeouts::within(options.register_timeout, backoff)
}

/// An admin.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Admin {
    me: NodeId,
    life: Incarnation,
    pub(super) config: Arc<Config<Ravel>>,
    /// Member of the register that holds the directory.
    pub(super) register: Register<Directory>,
    /// Newest directory that it knows to be chosen.
    pub directory: Directory,
    /// Version of that directory.
    pub version: Version,
    /// Ballot of the last answer of the register. Invariants read it.
    pub(super) chosen_ballot: HistoryVariable<Ballot>,
    /// Admins to which it has sent that directory.
    sent_to: SortedSet<NodeId>,
    /// Time at which it learned of the last change of the migrations.
    changed_at: Time,
    /// Version that it had accepted at the start of this `reconcile_interval`.
    accepted_before: Version,
    /// Known leader of each cluster.
    pub(super) leaders: SortedMap<ClusterId, Leader>,
    /// Sequence number of its last change of the register.
    pub(super) last_change: u64,
    /// True while that change is not answered.
    is_changing: bool,
    /// Operator requests that this change records, in order, with their responses.
    pub(super) proposed_requests: Vec<(PendingRequest, Response)>,
    /// Operator requests that wait for their turn. A request that arrives replaces the queued ones of its operator.
    queued_requests: VecDeque<PendingRequest>,
    /// Stages of migrations that are not recorded in the directory yet.
    progress: SortedMap<Epoch, ShardState>,
    /// Migrations whose data it has requested in this `reconcile_interval`.
    requested: SortedSet<Epoch>,
    /// Migrations whose data may be in transit.
    transfers: SortedMap<Epoch, Transfer>,
    last_transfer: TransferId,
    /// Version of the last directory that had no migration and needed none.
    settled: HistoryVariable<Option<Version>>,
}

/// Leader of a cluster, as it has announced itself.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Leader {
    pub(super) id: NodeId,
    pub(super) term: Term,
    pub(super) members: Members,
}

impl Admin {
    pub(super) fn boot(
        config: &Arc<Config<Ravel>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<Ravel>,
    ) -> Admin {
        storage::check_disk(disk, out);
        let directory = Directory::initial(replicas(config), &config.options);
        let initial = directory.clone();
        let timeouts = register_timeouts(&config.options);
        let mut register = Register::new(me, admins(config), life, initial, timeouts);
        for record in disk.iter().flatten() {
            if let Record::Directory(record) = record
                && config.options.keeps_directory
            {
                register.recover(record);
            }
        }
        let mut admin = Admin {
            me,
            life,
            config: Arc::clone(config),
            register,
            directory,
            version: Version(0),
            chosen_ballot: HistoryVariable(Ballot::ZERO),
            sent_to: SortedSet::new(),
            changed_at: now.mono,
            accepted_before: Version(0),
            leaders: SortedMap::new(),
            last_change: 0,
            is_changing: false,
            proposed_requests: Vec::new(),
            queued_requests: VecDeque::new(),
            progress: SortedMap::new(),
            requested: SortedSet::new(),
            transfers: SortedMap::new(),
            last_transfer: TransferId(0),
            settled: HistoryVariable(None),
        };
        out.arm(Timer::Reconcile, config.options.reconcile_interval);
        admin.change(now, Change::Read, out);
        admin
    }

    pub(super) fn step(&mut self, now: Now, input: Input<Ravel>, out: &mut Outbox<Ravel>) {
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(Timer::Register) => {
                let actions = self.register.on_alarm();
                self.carry_out(now, actions, out);
            }
            Input::Fired(Timer::Reconcile) => self.on_reconcile_timer(now, out),
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            Input::Flushed(flush) if is_compaction_due(flush, *out.last_flush()) => {
                let mut records = vec![Record::Identity(self.me)];
                records.extend(self.register.needed_records().map(Record::Directory));
                out.rewrite(records);
            }
            Input::Quit => out.stop("was asked to quit"),
            // The outbox holds back what depends on a flush.
            Input::Flushed(_) => {}
            // Not used: streams, the name service.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            // Inputs of replicas and clients.
            Input::Fired(_) | Input::Requested(..) => {}
        }
    }

    fn on_message(&mut self, now: Now, from: NodeId, message: Message, out: &mut Outbox<Ravel>) {
        match message {
            Message::Directory(message) => {
                let actions = self.register.on_message(from, message);
                self.carry_out(now, actions, out);
            }
            Message::DirectoryUpdated(version) if version < self.version => {
                self.send_directory(from, out);
            }
            // Only a read repairs a member of the register that has missed a change.
            Message::DirectoryUpdated(version) | Message::DirectoryChosen(version, _)
                if version > self.version.max(self.register.accepted().version) =>
            {
                self.read_directory(now, out);
            }
            Message::DirectoryChosen(version, directory)
                if version > self.version && !self.is_changing =>
            {
                self.learn(now, version, &directory);
            }
            Message::ClientRequest { life, seq, request } => {
                self.forward(from, (life, seq), request, out);
            }
            Message::OperatorRequest { life, seq, request } => {
                self.on_operator_request(now, (from, life, seq), request, out);
            }
            Message::LeaderAnnounce {
                cluster,
                term,
                members,
            } => self.on_leader_announce(from, cluster, term, members, out),
            Message::FindCluster(cluster) => self.on_find_cluster(from, cluster, out),
            Message::Migrated { command, items } => self.on_migrated(now, command, &items, out),
            Message::MigrationProbed(id) => self.transfers.retain(|_, transfer| transfer.id != id),
            // A directory that it knows already; or messages for replicas and clients.
            _ => {}
        }
    }

    /// Sends its directory to an admin that is behind. Each version is sent once, since copies would fill a slow link; after a loss
    /// that admin reads the register.
    fn send_directory(&mut self, to: NodeId, out: &mut Outbox<Ravel>) {
        if self.sent_to.insert(to) {
            let directory = Arc::new(self.directory.clone());
            out.send(to, Message::DirectoryChosen(self.version, directory));
        }
    }

    /// Forwards a client's request to the leader of the cluster that serves the key.
    ///
    /// It uses the directory that it accepted last. That one may not be chosen, but a cluster knows which shards it serves.
    fn forward(
        &self,
        client: NodeId,
        (life, seq): (Incarnation, u64),
        request: kv::Request,
        out: &mut Outbox<Ravel>,
    ) {
        let cluster = self.register.accepted().value.owner(request.key());
        // Past the flush: the message depends on no promise of this admin.
        match self.leaders.get(&cluster) {
            Some(leader) => out.send_past_flush(
                leader.id,
                Message::Forward {
                    cluster,
                    client,
                    life,
                    seq,
                    request,
                },
            ),
            None => out.send_past_flush(client, Message::Wait { life, seq }),
        }
    }

    /// Records the leader of a cluster. A leader that was deposed without knowing it announces itself too, and announcements
    /// can be late, so the highest term counts.
    fn on_leader_announce(
        &mut self,
        from: NodeId,
        cluster: ClusterId,
        term: Term,
        members: Members,
        out: &mut Outbox<Ravel>,
    ) {
        if self.directory.is_dissolved(cluster) {
            for id in members.all().iter() {
                out.send(id, Message::ClusterDissolved(cluster));
            }
            return;
        }
        let known = self.leaders.get(&cluster);
        let is_older = known.is_some_and(|known| known.term > term);
        if !(is_older && self.config.options.terms_in_notices) {
            let id = from;
            self.leaders.insert(cluster, Leader { id, term, members });
        }
    }

    /// Tells a replica to join a cluster, or that the cluster is dissolved.
    ///
    /// The members in the directory do not matter here. A replica that it has replaced stays a voter until the cluster commits
    /// the change, and that may need this replica's vote.
    fn on_find_cluster(&self, from: NodeId, cluster: ClusterId, out: &mut Outbox<Ravel>) {
        if self.directory.is_dissolved(cluster) {
            out.send(from, Message::ClusterDissolved(cluster));
        } else if let Some(spec) = self.directory.clusters.get(&cluster) {
            assign(from, cluster, spec, out);
        }
    }

    fn on_reconcile_timer(&mut self, now: Now, out: &mut Outbox<Ravel>) {
        out.arm(Timer::Reconcile, self.config.options.reconcile_interval);
        self.requested.clear();
        for admin in admins(&self.config).iter().filter(|id| **id != self.me) {
            out.send(*admin, Message::DirectoryUpdated(self.version));
        }
        // A read preempts the acting admin, so the others have one interval to answer the announcement.
        let is_behind = self.accepted_before > self.version;
        self.accepted_before = self.register.accepted().version;
        if is_behind || self.may_act(now) && (self.needs_repair() || self.has_work()) {
            self.read_directory(now, out);
        }
    }

    /// Returns true if its member of the register, by which it forwards requests, does not hold the directory that it knows.
    fn needs_repair(&self) -> bool {
        let accepted = self.register.accepted();
        accepted.version != self.version || accepted.value != self.directory
    }

    /// Returns true if no migration has advanced for long enough that this admin should act in place of those with lower
    /// numbers.
    fn may_act(&self, now: Now) -> bool {
        let before = admins(&self.config).iter().filter(|id| **id < self.me);
        let delay = self.config.options.takeover_delay * before.count() as u64;
        now.mono.since(self.changed_at) >= delay
    }

    fn read_directory(&mut self, now: Now, out: &mut Outbox<Ravel>) {
        if !self.is_changing {
            self.change(now, Change::Read, out);
        }
    }

    fn update_directory(&mut self, now: Now, to: Directory, out: &mut Outbox<Ravel>) {
        let from = self.version;
        self.change(now, Change::Swap { from, to }, out);
    }

    fn change(&mut self, now: Now, change: Change<Directory>, out: &mut Outbox<Ravel>) {
        self.is_changing = true;
        self.last_change += 1;
        let id = ChangeId {
            by: self.me,
            life: self.life,
            seq: self.last_change,
        };
        let actions = self.register.ask(id, change);
        self.carry_out(now, actions, out);
    }

    fn carry_out(&mut self, now: Now, actions: Vec<Action<Directory>>, out: &mut Outbox<Ravel>) {
        for answer in carry_out(actions, &DirectoryRegister, out) {
            self.on_answer(now, &answer, out);
        }
    }

    /// Continues from the chosen directory, whether or not its own change was made.
    fn on_answer(&mut self, now: Now, answer: &Answer<Directory>, out: &mut Outbox<Ravel>) {
        self.is_changing = false;
        self.chosen_ballot.0 = answer.ballot;
        let made = answer.made();
        let held = &answer.held;
        let is_newer = held.version > self.version;
        let has_advanced = is_newer && self.learn(now, held.version, &held.value);
        let acts = !has_advanced && self.may_act(now);
        if is_newer && made.is_some() {
            out.note(Event::ChangesDirectory(Box::new(self.directory.clone())));
        }
        if acts || is_newer && made.is_some() {
            // The answer confirms that this is the newest directory. Without it, an admin that is cut off from the others would
            // undo their later changes.
            self.reconcile(out);
        }
        self.finish_proposed_requests(made.is_some(), out);
        self.apply_queued_requests(now, out);
        // Stages that were reported during the change would otherwise wait for the next interval.
        if acts || !self.progress.is_empty() {
            self.record_progress(now, out);
        }
    }

    /// Adopts a newer chosen directory, and returns whether migrations have advanced.
    fn learn(&mut self, now: Now, version: Version, chosen: &Directory) -> bool {
        // Requests of operators do not show that another admin reaches the clusters.
        let has_advanced = chosen.migrations != self.directory.migrations;
        if has_advanced {
            self.changed_at = now.mono;
        }
        (self.version, self.directory) = (version, chosen.clone());
        self.sent_to.clear();
        let is_open = |epoch: &Epoch| chosen.migrations.iter().any(|one| one.epoch == *epoch);
        self.progress.retain(|epoch, _| is_open(epoch));
        self.transfers.retain(|epoch, _| is_open(epoch));
        self.leaders
            .retain(|cluster, _| chosen.clusters.contains_key(cluster));
        has_advanced
    }

    pub(super) fn role(&self) -> Role {
        Role {
            name: "admin",
            rank: 0,
        }
    }
}

/// Tells a replica to join a cluster.
fn assign(to: NodeId, cluster: ClusterId, spec: &ClusterSpec, out: &mut Outbox<Ravel>) {
    let initial_members = spec.initial_members;
    out.send(
        to,
        Message::AssignCluster {
            cluster,
            initial_members,
        },
    );
}
