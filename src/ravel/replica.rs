//! A replica: runs one Raft server for each cluster that it belongs to or has belonged to.
//!
//! A replica is assigned to one cluster at a time. It keeps the Raft server of a cluster that it has left, since it may be
//! assigned to that cluster again and must remember its votes then. It deletes the server once the cluster is dissolved.

use std::sync::Arc;

use netsplit::kv;
use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{Config, Damage, Input, Process, Role};
use netsplit::{Effect, Incarnation, NodeId, Now, Outbox, SortedMap, SortedSet, Span, SpanRange};
use raft::log::Position;
use raft::membership::{Members, ServerSet};
use raft::{self, Raft};

use super::Ravel;
use super::directory::Directory;
use super::events::Event;
use super::message::{Message, MigrationCommand, Timer};
use super::placement::ClusterId;
use super::roles::{admins, replicas};
use super::storage::{self, Record};

/// A replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Replica {
    pub(super) me: NodeId,
    life: Incarnation,
    pub(super) config: Arc<Config<Ravel>>,
    /// Configuration of the Raft servers.
    raft: Arc<Config<Raft>>,
    /// Raft servers, by cluster.
    pub clusters: SortedMap<ClusterId, raft::Server>,
    /// Clusters that are dissolved.
    dissolved: SortedSet<ClusterId>,
    /// Migration commands in progress, each with the admin that sent it last.
    pub(super) migration_commands: Vec<(MigrationCommand, NodeId)>,
    /// Number of times that it has asked an admin so far. Each time it asks the next one, about all clusters: one that always
    /// asked the same admin about a cluster would never hear of it if that admin is down.
    questions: usize,
    /// True once it has announced itself as a leader in this incarnation.
    has_announced: bool,
    /// Clusters whose leadership it still transfers before it stops.
    transferring: SortedSet<ClusterId>,
}

/// Returns true if a Raft server considers itself the leader.
pub(super) fn is_leader(server: &raft::Server) -> bool {
    matches!(server.role, raft::Role::Leader(_))
}

/// Records with which the Raft server of a new cluster starts.
fn initial_records(me: NodeId, initial_members: ServerSet) -> Vec<raft::Record> {
    let members = Members::of(initial_members.iter());
    vec![
        raft::Record::Identity(me),
        raft::Record::Base(Position::default(), members),
    ]
}

/// Records on a replica's disk before its first start.
pub(super) fn format(config: &Config<Ravel>, me: NodeId) -> Vec<Record> {
    let directory = Directory::initial(replicas(config), &config.options);
    let mut records = vec![Record::Identity(me)];
    for (cluster, spec) in directory.clusters {
        if spec.initial_members.contains(me) {
            let initial = initial_records(me, spec.initial_members).into_iter();
            records.extend(initial.map(|record| Record::Raft(cluster, record)));
        }
    }
    records
}

impl Replica {
    pub(super) fn boot(
        config: &Arc<Config<Ravel>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<Ravel>,
    ) -> Replica {
        storage::check_disk(disk, out);
        let recovered = storage::recover_replica(disk);
        let servers = replicas(config).to_vec();
        let options = config.options.raft(servers.len());
        let mut replica = Replica {
            me,
            life,
            config: Arc::clone(config),
            raft: Arc::new(Config { servers, options }),
            clusters: SortedMap::new(),
            dissolved: recovered.dissolved,
            migration_commands: Vec::new(),
            questions: me.number() as usize,
            has_announced: false,
            transferring: SortedSet::new(),
        };
        for (cluster, records) in recovered.clusters {
            replica.start(now, cluster, &records, out);
        }
        out.arm(
            Timer::AnnounceLeader,
            SpanRange::new(Span::ZERO, config.options.leader_announce_interval),
        );
        replica
    }

    /// Starts the Raft server of a cluster from its records.
    fn start(
        &mut self,
        now: Now,
        cluster: ClusterId,
        records: &[Result<raft::Record, Damage>],
        out: &mut Outbox<Ravel>,
    ) {
        let mut effects = Outbox::new();
        *effects.last_flush() = *out.last_flush();
        let server = raft::Server::boot(&self.raft, self.me, self.life, now, records, &mut effects);
        self.clusters.insert(cluster, server);
        self.carry_out(cluster, effects, out);
    }

    pub(super) fn step(&mut self, now: Now, input: Input<Ravel>, out: &mut Outbox<Ravel>) {
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(Timer::Raft(cluster, timer)) => {
                self.step_raft(now, cluster, Input::Fired(timer), out);
            }
            Input::Fired(Timer::AnnounceLeader) => self.on_announce_timer(out),
            Input::Flushed(flush) => {
                let clusters: Vec<ClusterId> = self.clusters.keys().copied().collect();
                for cluster in clusters {
                    self.step_raft(now, cluster, Input::Flushed(flush), out);
                }
            }
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            Input::Quit => self.on_quit(now, out),
            // Not used: streams, the name service.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            // Inputs of admins and clients.
            Input::Fired(_) | Input::Requested(..) => {}
        }
    }

    fn on_message(&mut self, now: Now, from: NodeId, message: Message, out: &mut Outbox<Ravel>) {
        match message {
            Message::Raft(cluster, message) if self.clusters.contains_key(&cluster) => {
                self.step_raft(now, cluster, Input::Delivered(from, message), out);
            }
            // Other replicas consider this one a member of a cluster that it does not know.
            Message::Raft(cluster, _) => {
                self.questions += 1;
                self.find_cluster(cluster, out);
            }
            Message::Forward {
                cluster,
                client,
                life,
                seq,
                request,
            } => self.on_forward(now, cluster, (client, life, seq), request, out),
            Message::Migrate {
                command,
                probe: Some(id),
                ..
            } if self.needs_large_data(command) => {
                // Past the flush, like the data that it follows.
                out.send_past_flush(from, Message::MigrationProbed(id));
            }
            Message::Migrate { command, items, .. } => {
                self.on_migrate(now, from, command, &items, out);
            }
            Message::AssignCluster {
                cluster,
                initial_members,
            } => self.join_cluster(now, cluster, initial_members, out),
            Message::ClusterDissolved(cluster) => self.leave_cluster(cluster, out),
            // Messages for admins and clients.
            _ => {}
        }
    }

    /// Handles a client's request, which an admin has forwarded. A cluster that has no shards yet cannot serve it.
    fn on_forward(
        &mut self,
        now: Now,
        cluster: ClusterId,
        (client, life, seq): (NodeId, Incarnation, u64),
        request: kv::Request,
        out: &mut Outbox<Ravel>,
    ) {
        let server = self.clusters.get(&cluster);
        let Some(server) = server.filter(|server| !server.state_machine.shards().is_unassigned())
        else {
            // Past the flush: the message depends on nothing on disk.
            return out.send_past_flush(client, Message::Wait { life, seq });
        };
        if let kv::Request::Get(key) = request
            && !self.config.options.confirmed_reads
            && is_leader(server)
            && let Some(response) = server.state_machine.get(key)
        {
            let answer = raft::Message::Response {
                life,
                seq,
                response,
            };
            return out.send_past_flush(client, Message::Raft(cluster, answer));
        }
        let ask = raft::Message::Request {
            life,
            seq,
            after: Default::default(),
            request,
        };
        self.step_raft(now, cluster, Input::Delivered(client, ask), out);
    }

    /// Passes an input to the Raft server of a cluster, and reports the migrations that have advanced.
    fn step_raft(
        &mut self,
        now: Now,
        cluster: ClusterId,
        input: Input<Raft>,
        out: &mut Outbox<Ravel>,
    ) {
        self.run(cluster, out, |server, effects| {
            server.step(now, input, effects);
        });
        self.report_migrations(cluster, out);
    }

    /// Calls the Raft server of a cluster, and carries out its effects.
    pub(super) fn run(
        &mut self,
        cluster: ClusterId,
        out: &mut Outbox<Ravel>,
        call: impl FnOnce(&mut raft::Server, &mut Outbox<Raft>),
    ) {
        if let Some(server) = self.clusters.get_mut(&cluster) {
            let mut effects = Outbox::new();
            // All Raft servers share one disk, and so one sequence of flush ids.
            *effects.last_flush() = *out.last_flush();
            call(server, &mut effects);
            self.carry_out(cluster, effects, out);
        }
    }

    fn carry_out(
        &mut self,
        cluster: ClusterId,
        mut effects: Outbox<Raft>,
        out: &mut Outbox<Ravel>,
    ) {
        for effect in effects.drain() {
            match effect {
                Effect::Send {
                    to,
                    message,
                    pass: false,
                } => out.send(to, Message::Raft(cluster, message)),
                // Raft gives the reason at each place that creates such an effect.
                Effect::Send {
                    to,
                    message,
                    pass: true,
                } => out.send_past_flush(to, Message::Raft(cluster, message)),
                Effect::Write(record) => out.write(Record::Raft(cluster, record)),
                Effect::Rewrite(_) => self.rewrite(out),
                Effect::Flush(_) => {
                    out.flush();
                }
                Effect::Arm(timer, within) => out.arm(Timer::Raft(cluster, timer), within),
                Effect::Disarm(timer) => out.disarm(Timer::Raft(cluster, timer)),
                Effect::Note(event) => {
                    let is_elected = matches!(event, raft::Event::BecomesLeader(_));
                    out.note(Event::Raft(cluster, event));
                    if is_elected && (self.config.options.repeated_notices || !self.has_announced) {
                        self.has_announced = true;
                        self.announce_leader(cluster, out);
                    }
                }
                Effect::Stop(reason) if self.transferring.is_empty() => out.stop(reason),
                Effect::Stop(_) => self.end_transfer(cluster, out),
                // Raft uses no streams and no name service, and responds to clients by message.
                Effect::Open(_) | Effect::Push { .. } | Effect::Close(_) => {}
                Effect::Resolve | Effect::Respond(..) => {}
            }
        }
    }

    /// Compacts the disk.
    fn rewrite(&self, out: &mut Outbox<Ravel>) {
        let mut records = vec![Record::Identity(self.me)];
        records.extend(self.dissolved.iter().copied().map(Record::Dissolved));
        for (cluster, server) in &self.clusters {
            let of_cluster = server.durable.records(self.me).into_iter();
            records.extend(of_cluster.map(|record| Record::Raft(*cluster, record)));
        }
        out.rewrite(records);
    }

    /// Announces itself for the clusters that it leads, and asks an admin about those without a known leader.
    fn on_announce_timer(&mut self, out: &mut Outbox<Ravel>) {
        out.arm(
            Timer::AnnounceLeader,
            self.config.options.leader_announce_interval,
        );
        self.questions += 1;
        for (cluster, server) in &self.clusters {
            let cluster = *cluster;
            match &server.role {
                raft::Role::Leader(_) if self.config.options.repeated_notices => {
                    self.announce_leader(cluster, out);
                }
                raft::Role::Follower { leader: Some(_) } | raft::Role::Leader(_) => {}
                raft::Role::Follower { leader: None } | raft::Role::Candidate(_) => {
                    self.find_cluster(cluster, out);
                }
            }
        }
    }

    fn announce_leader(&self, cluster: ClusterId, out: &mut Outbox<Ravel>) {
        let server = &self.clusters[&cluster];
        let (term, members) = (server.durable.term, server.members());
        for admin in admins(&self.config) {
            // Past the flush: the term is durable, and a leader with a stalled disk goes on leading.
            out.send_past_flush(
                *admin,
                Message::LeaderAnnounce {
                    cluster,
                    term,
                    members,
                },
            );
        }
    }

    /// Asks an admin for the initial members of a cluster, and whether the cluster still exists.
    fn find_cluster(&self, cluster: ClusterId, out: &mut Outbox<Ravel>) {
        if !self.dissolved.contains(&cluster) {
            let admins = admins(&self.config);
            let admin = admins[self.questions % admins.len()];
            // Past the flush: a question depends on nothing on disk.
            out.send_past_flush(admin, Message::FindCluster(cluster));
        }
    }

    /// Joins a cluster. Every member starts with the same initial members, so the order in which members join does not matter.
    fn join_cluster(
        &mut self,
        now: Now,
        cluster: ClusterId,
        initial_members: ServerSet,
        out: &mut Outbox<Ravel>,
    ) {
        if self.clusters.contains_key(&cluster) || self.dissolved.contains(&cluster) {
            return;
        }
        out.note(Event::JoinsCluster(cluster));
        let records = initial_records(self.me, initial_members);
        for record in &records {
            out.write(Record::Raft(cluster, record.clone()));
        }
        out.flush();
        let records: Vec<_> = records.into_iter().map(Ok).collect();
        self.start(now, cluster, &records, out);
    }

    /// Deletes the Raft server of a cluster that is dissolved.
    fn leave_cluster(&mut self, cluster: ClusterId, out: &mut Outbox<Ravel>) {
        if !self.dissolved.insert(cluster) {
            return;
        }
        if self.clusters.remove(&cluster).is_some() {
            out.note(Event::LeavesCluster(cluster));
            let commands = &mut self.migration_commands;
            commands.retain(|(command, _)| command.cluster != cluster);
            for timer in [
                raft::Timer::Election,
                raft::Timer::Heartbeat,
                raft::Timer::CheckQuorum,
                raft::Timer::Transfer,
            ] {
                out.disarm(Timer::Raft(cluster, timer));
            }
        }
        self.rewrite(out);
        out.flush();
        self.end_transfer(cluster, out);
    }

    /// Stops the replica if it has waited only for the transfer in this cluster.
    fn end_transfer(&mut self, cluster: ClusterId, out: &mut Outbox<Ravel>) {
        if self.transferring.remove(&cluster) && self.transferring.is_empty() {
            out.stop("was asked to quit");
        }
    }

    /// Transfers the leadership of the clusters that it leads before it stops.
    fn on_quit(&mut self, now: Now, out: &mut Outbox<Ravel>) {
        if !self.transferring.is_empty() {
            return;
        }
        let led = self.clusters.iter().filter(|(_, server)| is_leader(server));
        let led: Vec<ClusterId> = led.map(|(cluster, _)| *cluster).collect();
        self.transferring.extend(led.iter().copied());
        if self.transferring.is_empty() {
            out.stop("was asked to quit");
        }
        for cluster in led {
            self.step_raft(now, cluster, Input::Quit, out);
        }
    }

    /// Role in the cluster where it ranks highest.
    pub(super) fn role(&self) -> Option<Role> {
        let roles = self.clusters.values().filter_map(Process::role);
        roles.max_by_key(|role| role.rank)
    }

    pub(super) fn gauges(&self) -> Vec<(&'static str, u64)> {
        vec![("clusters", self.clusters.len() as u64)]
    }

    pub(super) fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        let mut queues = Vec::new();
        for server in self.clusters.values_mut() {
            queues.append(&mut server.queues());
        }
        queues
    }
}
