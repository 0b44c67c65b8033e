//! `SessionData` as a system under test: workload, guarantees, fault model and benchmarks.

use netsplit::bench_profile::ClusterSize;
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::injected_bug::InjectedBug;
use netsplit::process::Config;
use netsplit::real_bug::RealBug;
use netsplit::recovery::majority;
use netsplit::{
    AnswerTimeout, BenchProfile, Cluster, Conditions, FaultModel, GeneratorConfig, Guarantee,
    Invariants, Mode, NodeClass, NodeId, OpKind, Operation, Span,
};

use super::bugs;
use super::client::Client;
use super::convergence::{check_converged, imbalance};
use super::generator;
use super::ids::{DATA, META, SESSION};
use super::invariants::SessionDataInvariants;
use super::options::{Generation, Options};
use super::request::{self, Request};
use super::server::Server;

/// Name of release 0.1.0, in the module `cluster`.
#[doc(hidden)]
pub use super::protocol::SessionData;

impl Mode for SessionData {
    const NAME: &'static str = "session_data";
    const ABOUT: &'static str = "SOFARegistry's session, data and meta servers, hardened: subscribers see what clients have registered, whatever server crashes";
    const SERVERS: &'static [NodeClass] = &[
        NodeClass {
            name: "session",
            letter: SESSION,
            number: 1..=1000,
        },
        NodeClass {
            name: "data",
            letter: DATA,
            number: 1..=100,
        },
        NodeClass {
            name: "meta",
            letter: META,
            number: 1..=7,
        },
    ];
    const STREAMS: bool = true;
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<SessionData>] = &[
        Operation {
            name: "look",
            about: "read the registrations under a service; the first read subscribes to it",
            does: OpKind::Read,
            request: |_, ask| Request::Look(ask.key),
        },
        Operation {
            name: "publish",
            about: "register a value under a service",
            does: OpKind::Write,
            request: |_, ask| Request::Publish(ask.key, ask.value),
        },
        Operation {
            name: "withdraw",
            about: "end the registration under a service",
            does: OpKind::Write,
            request: |_, ask| Request::Withdraw(ask.key),
        },
    ];
    const ROLES: &'static [&'static str] = &["session", "data", "meta", "meta_leader"];
    const QUEUES: &'static [&'static str] = &["writes", "retries", "pushes", "changes", "events"];
    /// Release 0.1.0 had the first 11 invariants.
    const CONSEQUENCES: &'static [&'static str] = SessionDataInvariants::NAMES.split_at(11).1;
    const OPTION_DOCS: &'static str =
        concat!(include_str!("options.rs"), include_str!("v5/options.rs"));
    const MESSAGE_DOCS: &'static [&'static str] =
        &[include_str!("message.rs"), include_str!("v5/message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const FORMER_NAMES: &'static [(&'static str, &'static str)] = &[
        // Messages.
        ("repeat", "register_again"),
        ("pushed", "push_ack"),
        ("done", "batch_ack"),
        ("noted", "changed_ack"),
        ("not_mine", "not_leader"),
        ("beat", "heartbeat"),
        ("beaten", "heartbeat_ack"),
        ("news", "table_changed"),
        ("level", "slot_versions"),
        ("leveled", "newer_slots"),
        // Events.
        ("full", "write queue full"),
        ("drops", "write dropped"),
        ("fails", "batch failed"),
        ("push fails", "push failed"),
        ("client differs", "client mismatch"),
        ("forces", "serves without last session"),
        ("leaves", "drops a slot"),
        ("cleans", "session lease expired"),
        ("notice fails", "notification failed"),
        ("no version", "clock went back"),
        ("reigns", "becomes meta leader"),
        ("yields", "loses meta leadership"),
        ("arranges", "rebalances"),
        ("gives up", "client timeout"),
        ("finds rot", "corrupt record"),
        ("finds itself wiped", "disk is empty"),
        ("drops a write", "v5 write dropped"),
        ("works", "serves writes"),
        ("disconnects", "session disconnected"),
        // Invariants.
        ("what_is_held_is_not_removed", "live_registrations_kept"),
        ("who_is_asked_removes_its_own", "only_owner_removes"),
        ("what_is_gone_stays_gone", "no_resurrection"),
        (
            "one_server_serves_a_leadership",
            "one_leader_per_slot_epoch",
        ),
        ("shown_is_served", "pushed_was_served"),
        ("a_version_shows_one_thing", "version_identifies_content"),
        ("acknowledged_is_held", "acknowledged_is_stored"),
        // Injected bugs.
        ("withdraws_without_a_trace", "no_tombstone"),
        ("removes_what_is_newer", "removes_newer_state"),
        (
            "removes_what_others_answer_for",
            "removes_foreign_registrations",
        ),
        ("answers_without_end", "unbounded_reply"),
        ("shows_while_migrating", "serves_while_migrating"),
        ("counts_what_is_under_way", "assumes_batch_delivered"),
        ("cleans_by_connection_alone", "evicts_by_connection_only"),
        ("forgets_to_raise_the_version", "keeps_old_version"),
        ("takes_a_push_for_taken", "assumes_push_delivered"),
        ("keeps_who_is_gone", "misses_disconnect"),
        ("gives_a_leadership_twice", "reuses_slot_epoch"),
        ("believes_older_tables", "accepts_old_tables"),
        ("queues_without_end", "unbounded_queue"),
    ];
    const FORMER_OPTIONS: &'static [(&'static str, &'static str)] = &[
        ("meta.arrange", "meta.rebalance_interval"),
        ("meta.lock", "meta.lock_ttl"),
        ("meta.trust", "meta.leader_lease"),
        ("session.writes", "session.write_queue"),
        ("session.retrying", "session.retry_queue"),
        ("data.compare", "data.session_compare_interval"),
        ("data.follow", "data.follower_compare_interval"),
        ("data.asked", "data.compare_batch"),
        ("data.answered", "data.reply_batch"),
        ("data.notices", "data.notify_batch"),
        ("data.changed", "data.notify_queue"),
        ("rules.bury_unknown", "rules.tombstone_unknown"),
        ("rules.steady_versions", "rules.monotonic_versions"),
        ("rules.sum_first", "rules.digest_first"),
        ("rules.force", "rules.serve_without_last_session"),
    ];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const REAL_BUGS: &'static [RealBug] = bugs::real::ALL;
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    /// Only version 6 waits for slow replies.
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[
        BandwidthLimit {
            network: "1Mbit/s",
            short_queue: Some("64KiB"),
            window: None,
            disk: "256KiB/s",
            value: "1KiB",
            options: &["generation = \"slots\"", "client.invoke = \"3s\""],
        },
        BandwidthLimit {
            network: "10Mbit/s",
            // A push is one message with the values of all publishers: `full_queue_drops_every_push`.
            short_queue: Some("512KiB"),
            window: None,
            disk: "2MiB/s",
            value: "8KiB",
            options: &["generation = \"slots\"", "client.invoke = \"3s\""],
        },
    ];
    const THEMES: &'static [Theme] = generator::THEMES;
    const BENCH: BenchProfile = BenchProfile {
        sizes: &[
            ClusterSize::of(3, "{ session = 3, data = 3, meta = 3 }", 3),
            ClusterSize::of(5, "{ session = 5, data = 5, meta = 3 }", 5),
            ClusterSize::of(7, "{ session = 7, data = 7, meta = 3 }", 7),
        ],
        // Short timeouts, so that the first slot table is published early.
        options: "meta = { heartbeat = \"200ms\", lease = \"2s\", rebalance_interval = \"200ms\", elect = \"200ms\", lock_ttl = \"2s\", leader_lease = \"1s\", warm_up = \"3s\" }",
        writes: "publish = 1",
        mixed: "publish = 1, look = 9",
        batch: Some((
            "writes in a message",
            &[
                "session.batch = 1",
                "session.batch = 10",
                "session.batch = 100",
            ],
        )),
        master: "data",
        warm_up: 10,
        ..BenchProfile::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = SessionDataInvariants;

    fn validate(options: &Options) -> Result<(), (&'static str, String)> {
        options.check()
    }

    fn promises(config: &Config<SessionData>) -> Vec<Guarantee<SessionData>> {
        let options = &config.options;
        let recovery = options.recovery();
        vec![
            Guarantee::Registry {
                view: request::registry,
                lag: options.lag(),
                gone: options.gone(),
                recovery,
            },
            Guarantee::available(request::any_call, options.client.give_up, recovery),
            Guarantee::prompt(request::update_call, 8, 0, recovery),
        ]
    }

    /// Session and data servers keep nothing on disk. A meta server that lost its disk does not rejoin.
    fn fault_model(config: &Config<SessionData>) -> FaultModel {
        let metas = config
            .servers
            .iter()
            .filter(|id| id.letter() == META)
            .count();
        FaultModel {
            lost_servers: (metas - majority(metas)) as u32,
            lying_flushes: false,
            drift_ppm: config.options.drift_ppm(),
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// At least one session server, one data server and a majority of the meta servers.
    fn can_make_progress(
        config: &Config<SessionData>,
        _: &impl Cluster<SessionData>,
        core: &[NodeId],
    ) -> bool {
        let of =
            |servers: &[NodeId], letter| servers.iter().filter(|id| id.letter() == letter).count();
        of(core, SESSION) > 0
            && of(core, DATA) > 0
            && of(core, META) >= majority(of(&config.servers, META))
    }

    /// The meta servers elect their leader in rounds.
    fn answer_timeouts(config: &Config<SessionData>) -> Vec<AnswerTimeout> {
        let voters = config.servers.iter().filter(|id| id.letter() == META);
        vec![
            AnswerTimeout {
                option: Some("meta.elect"),
                round_trip: config.options.meta.elect,
                answers: 1,
                among: config.servers.to_vec(),
            },
            AnswerTimeout::of_majority(
                "meta.elect",
                config.options.meta.elect,
                voters.clone().copied(),
            ),
            AnswerTimeout::of_majority(
                "meta.register_timeout",
                config.options.meta.register_timeout,
                voters.copied(),
            ),
        ]
    }

    fn option_warnings(
        config: &Config<SessionData>,
        _: &Conditions,
    ) -> Vec<(&'static str, String)> {
        let other = match config.options.generation {
            Generation::V6 => "ring",
            Generation::V5 => "slots",
        };
        let help = format!("it has an effect only with `generation = \"{other}\"`");
        let ignored = config.options.ignored_rules().into_iter();
        ignored.map(|rule| (rule, help.clone())).collect()
    }

    /// Time to reconnect, elect leaders and serve all slots, expire dead clients, repair losses by comparison, and run one
    /// comparison of followers and one expiry of tombstones.
    fn calm_budget(config: &Config<SessionData>) -> Span {
        let options = &config.options;
        if options.generation == Generation::V5 {
            return options.recovery() + options.ring.dirt() + options.lag() * 2 + options.gone();
        }
        let followed = options.data.follower_compare_interval + options.data.timeout * 2;
        options.recovery() + options.gone() + options.lag() * 2 + followed + options.client.give_up
    }

    /// Rebalancing moves a few slots at a time, so it can outlast the recovery timeout.
    fn backlog(cluster: &impl Cluster<SessionData>) -> u64 {
        imbalance(cluster)
    }

    fn settled(cluster: &impl Cluster<SessionData>) -> Result<(), String> {
        check_converged(cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::Event;
    use crate::message::Message;
    use netsplit::{Invariants, Kinds};

    #[test]
    fn former_names_stand_for_current_ones() {
        let bugs: Vec<&str> = SessionData::BUGS.iter().map(|bug| bug.name).collect();
        let invariants = SessionDataInvariants::NAMES;
        let names = [Message::KINDS, Event::KINDS, invariants, &bugs].concat();
        for (old, today) in SessionData::FORMER_NAMES {
            assert!(names.contains(today) && !names.contains(old), "{old}");
        }
    }

    #[test]
    fn former_options_stand_for_current_ones() {
        let options = format!("{:?}", Options::default());
        let is_option = |name: &str| {
            let field = name.rsplit('.').next().unwrap_or(name);
            options.contains(&format!(" {field}: "))
        };
        for (old, today) in SessionData::FORMER_OPTIONS {
            assert!(is_option(today) && !is_option(old), "{old}");
        }
    }
}
