//! Trace tests: runs of a few nodes, with their expected traces.
#![cfg(feature = "modes")]

use insta::assert_snapshot;
use manual_group::ManualGroup;
use netsplit_report::trace::{self, TraceFilter};
use netsplit_testbed::scenario::Source;

use crate::common::read_valid;

/// Trace of a scenario, with the events that a filter selects.
fn trace_of(wanted: &str, text: &str) -> String {
    let scenario = read_valid(&Source::new("trace.toml", text));
    let wanted =
        TraceFilter::read(wanted, scenario.mode()).unwrap_or_else(|wrong| panic!("{wrong}"));
    let (run, text) = trace::text(wanted, || scenario.run_inline(0));
    assert_eq!(run.violations, [], "{text}");
    text
}

/// Lines of a trace from the first that contains one text to the next that contains another.
fn part(all: &str, from: &str, to: &str) -> String {
    let lines: Vec<&str> = all.lines().collect();
    let first = lines.iter().position(|line| line.contains(from));
    let behind = &lines[first.unwrap_or_else(|| panic!("no line says {from}:\n{all}"))..];
    let last = behind.iter().position(|line| line.contains(to));
    behind[..=last.unwrap_or_else(|| panic!("no line says {to}:\n{all}"))].join("\n")
}

#[test]
fn raft_put_from_client_to_disks_and_back() {
    let all = trace_of(
        "trace",
        r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "1s"
        network.latency = "5ms"
        disk.flush = "1ms"
        workload = { clients = 1, rate = "5/s", mix = { put = 1 } }
        "#,
    );
    // At the second request the client knows the leader. The last line is the append that tells a follower of the commit.
    assert_snapshot!(part(
        &all,
        "invokes #1",
        "<- n1: append term 1, after 3@1: no entries, commit 3"
    ));
}

/// The connection from n3 to n2 breaks with the record in flight. n1 gets the record in a live frame. n2 gets it after n3
/// has reconnected and both have compared their records. The client then reads it at both.
///
/// Streams are named by their opener: n3/1 leads to n1, n3/2 to n2, and n3/3 replaces the latter.
#[test]
fn zone_sync_record_across_reconnect() {
    let all = trace_of(
        "trace",
        r#"
        mode = "zone_sync"
        nodes = 3
        seeds = "0..1"
        duration = "1300ms"
        network.latency = "20ms"
        disk.flush = "1ms"
        workload = { clients = 1, rate = "1/s", keys = 1, mix = { put = 1 } }

        # The client asks another node each time. Connections are there before it begins.
        [options]
        new_node_per_request = true
        retry = "100ms"

        # Only the zone of pairs: every zone is compared for itself.
        sticky.overrides = { on = ["n1", "n2", "n3"], absent = true }
        limit.overrides = { on = ["n1", "n2", "n3"], absent = true }

        # n3 tells what changed at 310ms; what it pushes arrives at 330ms.
        [[fault]]
        at = "320ms"
        reset_streams = { from = "n3", to = "n2" }
        "#,
    );
    // The first request is the put; the second reads at n1, the third at n2.
    assert_snapshot!(part(&all, "invokes #0", "completes #2"));
}

#[test]
fn raft_partitioned_leader_steps_down_and_is_replaced() {
    assert_snapshot!(trace_of(
        "raft=debug,world=info",
        r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "3s"
        network.latency = "1ms..5ms"
        workload = { clients = 1, rate = "20/s", mix = { put = 1 } }

        [[fault]]
        at = "1s"
        partition = ["leader", "others"]
        for = "1s"
        "#,
    ));
}

#[test]
fn raft_recovers_from_power_loss() {
    assert_snapshot!(trace_of(
        "raft=debug,world=debug",
        r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "1200ms"
        network.latency = "1ms..5ms"
        disk.flush = "20ms"
        workload = { clients = 1, rate = "20/s", mix = { put = 1 } }

        [[fault]]
        at = "700ms"
        power_loss = "all"
        for = "10ms..30ms"
        "#,
    ));
}

/// Clients at this rate always have a request pending. One that crashes must continue after its restart, in a new session.
#[test]
fn crashed_client_resumes_requests_after_restart() {
    let text = trace_of(
        "world=debug",
        r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "3s"
        workload = { clients = 1, rate = "5000/s", mix = { put = 1 } }

        [[fault]]
        at = "1s"
        crash = "c1"
        for = "100ms"
        "#,
    );
    let asked = |from: &str, to: &str| {
        let between = |line: &&str| (from..to).contains(&line.trim_start());
        text.lines()
            .filter(between)
            .filter(|line| line.contains("c1   invokes"))
            .count()
    };
    assert!(asked("0.5", "1.0") > 10, "{text}");
    assert_eq!(asked("1.01", "1.09"), 0, "{text}");
    assert!(asked("1.5", "2.0") > 10, "{text}");
}

/// Figure 8 of the Raft paper, step by step, with five servers.
#[test]
fn raft_figure_8_entry_of_older_term_is_not_committed_by_counting() {
    let mut group = ManualGroup::new(5);
    group.comment("(a) n1 leads term 1 and logs x at n1 and n2 only");
    group.campaign(1, &[2, 3, 4, 5]);
    group.propose(1, "x");
    group.deliver(1, 2);
    group.drop_messages();
    group.comment("(b) n1 crashes; n5 leads term 2 by the votes of n3 and n4, and logs y alone");
    group.crash(1);
    group.campaign(5, &[3, 4]);
    group.propose(5, "y");
    group.drop_messages();
    group.comment("(c) n5 crashes; n1 leads term 3 and brings x to n3: a majority has it, and it is not committed");
    group.crash(5);
    group.campaign(1, &[2, 3]);
    group.campaign(1, &[2, 3]);
    let before = group.commit(1);
    group.replicate_older_terms(1, 2);
    group.replicate_older_terms(1, 3);
    assert_eq!(
        group.commit(1),
        before,
        "x must not be committed by counting"
    );
    group.drop_messages();
    group.comment("(e) n1 brings its own entry to n2 and n3 as well: now both are committed");
    group.heartbeat(1);
    group.deliver_all(&[1, 2, 3]);
    assert!(group.commit(1) > before, "{}", group.trace());
    group.comment("n5 comes back and cannot win: n2 and n3 have seen a newer term in the log");
    group.campaign(5, &[2, 3]);
    group.campaign(5, &[2, 3]);
    assert_snapshot!(group.trace());
}

/// Servers whose messages a test delivers one by one. Flushes complete at once.
mod manual_group {
    use std::collections::BTreeMap;
    use std::fmt::Write as _;
    use std::sync::Arc;

    use netsplit::kv::{Key, Request, Value};
    use netsplit::{Config, Damage, Effect, Incarnation, Input, NodeId, Now, Outbox, Process};
    use netsplit_raft::log::{Index, Position};
    use netsplit_raft::{Message, Options, Raft, Record, Server, Timer};

    pub(crate) struct ManualGroup {
        config: Arc<Config<Raft>>,
        servers: BTreeMap<u32, Server>,
        disks: BTreeMap<u32, Vec<Result<Record, Damage>>>,
        in_flight: Vec<(u32, u32, Message)>,
        values: u64,
        text: String,
    }

    impl ManualGroup {
        pub(crate) fn new(count: u32) -> ManualGroup {
            let options = Options {
                batch: 1,
                window: 1,
                // No time passes, and there is no pre-vote.
                pre_vote: false,
                check_quorum: false,
                ..Options::default()
            };
            let config = Arc::new(Config {
                servers: (1..=count).map(NodeId::server).collect(),
                options,
            });
            let formatted = |server| {
                let records = Server::format(&config, NodeId::server(server));
                (server, records.into_iter().map(Ok).collect())
            };
            let mut group = ManualGroup {
                disks: (1..=count).map(formatted).collect(),
                config,
                servers: BTreeMap::new(),
                in_flight: Vec::new(),
                values: 0,
                text: String::new(),
            };
            (1..=count).for_each(|server| group.boot(server));
            group
        }

        pub(crate) fn comment(&mut self, what: &str) {
            let _ = writeln!(self.text, "{what}");
        }

        pub(crate) fn trace(self) -> String {
            self.text
        }

        fn boot(&mut self, server: u32) {
            let mut out = Outbox::new();
            let (me, disk) = (NodeId::server(server), &self.disks[&server]);
            let process = Server::boot(
                &self.config,
                me,
                Incarnation(0),
                Now::default(),
                disk,
                &mut out,
            );
            self.servers.insert(server, process);
        }

        /// Restarts a server with its flushed records.
        pub(crate) fn crash(&mut self, server: u32) {
            self.comment(&format!("    n{server} crashes and comes back"));
            self.in_flight
                .retain(|(from, to, _)| *from != server && *to != server);
            self.boot(server);
        }

        fn step(&mut self, server: u32, input: Input<Raft>) {
            let mut out = Outbox::new();
            let process = self.servers.get_mut(&server).expect("the server exists");
            process.step(Now::default(), input, &mut out);
            let mut flushed = None;
            for effect in out.drain() {
                match effect {
                    Effect::Send { to, message, .. } if !to.is_client() => {
                        self.in_flight.push((server, to.number(), message));
                    }
                    Effect::Write(record) => self.disks.entry(server).or_default().push(Ok(record)),
                    Effect::Flush(flush) => flushed = Some(flush),
                    Effect::Note(note) => {
                        let _ = writeln!(self.text, "    n{server} {note}");
                    }
                    _ => {}
                }
            }
            if let Some(flush) = flushed {
                self.step(server, Input::Flushed(flush));
            }
        }

        fn take(&mut self, place: usize) {
            let (from, to, message) = self.in_flight.remove(place);
            let _ = writeln!(self.text, "    n{from} -> n{to}: {message}");
            self.step(to, Input::Delivered(NodeId::server(from), message));
        }

        /// Delivers all messages from one server to another, but no responses.
        pub(crate) fn deliver(&mut self, from: u32, to: u32) {
            while let Some(place) = self
                .in_flight
                .iter()
                .position(|(f, t, _)| (*f, *t) == (from, to))
            {
                self.take(place);
            }
        }

        /// Delivers all messages among these servers until there are none left.
        pub(crate) fn deliver_all(&mut self, among: &[u32]) {
            let inside =
                |(from, to, _): &(u32, u32, Message)| among.contains(from) && among.contains(to);
            while let Some(place) = self.in_flight.iter().position(inside) {
                self.take(place);
            }
        }

        pub(crate) fn drop_messages(&mut self) {
            self.in_flight.clear();
        }

        /// Runs an election with these voters. Messages of the winner are lost.
        pub(crate) fn campaign(&mut self, candidate: u32, voters: &[u32]) {
            self.step(candidate, Input::Fired(Timer::Election));
            for voter in voters {
                self.deliver(candidate, *voter);
            }
            for voter in voters {
                self.deliver(*voter, candidate);
            }
            self.drop_messages();
        }

        pub(crate) fn propose(&mut self, leader: u32, what: &str) {
            self.values += 1;
            let request = Request::Put(
                Key(1),
                Value {
                    name: self.values,
                    bytes: 16,
                },
            );
            let _ = writeln!(self.text, "    n{leader} is asked for {what}: {request}");
            // A lost probe is replaced by a heartbeat, after which entries follow.
            let ask = Message::Request {
                life: Incarnation(0),
                seq: self.values,
                after: Index(0),
                request,
            };
            self.step(leader, Input::Delivered(NodeId::client(1), ask));
            self.heartbeat(leader);
            self.deliver_all(&[leader, if leader == 1 { 2 } else { leader }]);
        }

        pub(crate) fn heartbeat(&mut self, leader: u32) {
            self.step(leader, Input::Fired(Timer::Heartbeat));
        }

        pub(crate) fn commit(&self, server: u32) -> Index {
            self.servers[&server].commit
        }

        /// Sends a follower the missing entries of older terms, but none of the leader's own term.
        pub(crate) fn replicate_older_terms(&mut self, leader: u32, follower: u32) {
            let term = self.servers[&leader].durable.term;
            self.heartbeat(leader);
            let own = |message: &Message| match message {
                Message::Append { entries, .. } => entries.iter().any(|entry| entry.term == term),
                _ => false,
            };
            for _ in 0..12 {
                self.in_flight
                    .retain(|(_, to, message)| (*to == follower || *to == leader) && !own(message));
                self.deliver(leader, follower);
                self.deliver(follower, leader);
            }
            let last: Position = self.servers[&follower].durable.log.last();
            let _ = writeln!(self.text, "    n{follower} now has a log that ends {last}");
        }
    }
}
