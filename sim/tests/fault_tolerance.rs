//! How many servers of each mode may be down for good. It is computed from what the modes need.
//!
//! `sticky_session` is not: what its databases need depends on their state, and a test runs it without one of each.
#![cfg(feature = "modes")]

use netsplit::invariant::DiskView;
use netsplit::process::Damage;
use netsplit::{
    Cluster, Config, Incarnation, Mode, NodeClass, NodeId, Outcome, Process, Span, Time,
};
use netsplit_caspaxos::CasPaxos;
use netsplit_raft::Raft;
use netsplit_ravel::Ravel;
use netsplit_session_data::SessionData;
use netsplit_sibling_quorum::SiblingQuorum;
use netsplit_sticky_session::StickySession;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{Scenario, Source};
use netsplit_testbed::world::World;
use netsplit_testbed::world::runtime::{Backend, Runtime};
use netsplit_zone_sync::ZoneSync;

/// Servers before their first start, each with a formatted disk.
struct Formatted<'a, M: Mode> {
    config: &'a Config<M>,
    disks: Vec<Vec<Result<M::Record, Damage>>>,
}

impl<'a, M: Mode> Formatted<'a, M> {
    fn new(config: &'a Config<M>) -> Formatted<'a, M> {
        let format = |id: &NodeId| M::Server::format(config, *id).into_iter().map(Ok).collect();
        let disks = config.servers.iter().map(format).collect();
        Formatted { config, disks }
    }
}

impl<M: Mode> Cluster<M> for Formatted<'_, M> {
    fn servers(&self) -> &[NodeId] {
        &self.config.servers
    }

    fn server(&self, _: NodeId) -> Option<&M::Server> {
        None
    }

    fn clients(&self) -> &[NodeId] {
        &[]
    }

    fn client(&self, _: NodeId) -> Option<&M::Client> {
        None
    }

    fn is_sound(&self, _: NodeId) -> bool {
        true
    }

    fn life(&self, _: NodeId) -> Incarnation {
        Incarnation(0)
    }

    fn disk(&self, node: NodeId) -> DiskView<'_, M::Record> {
        let place = self.config.servers.iter().position(|id| *id == node);
        DiskView {
            generation: 0,
            records: place.map_or(&[], |place| &self.disks[place]),
        }
    }
}

/// Number of servers of a class, and how many of them, whichever they are, the others can do without.
fn survivable<M: Mode>(config: &Config<M>, class: &NodeClass) -> (usize, u32) {
    let cluster = Formatted::new(config);
    let all = &config.servers;
    let is_of_class = |id: &NodeId| id.letter() == class.letter;
    let of_class: Vec<NodeId> = all.iter().copied().filter(is_of_class).collect();
    let stops = |lost: &u32| {
        let is_lost = |id: &NodeId| {
            let place = of_class.iter().position(|one| one == id);
            place.is_some_and(|place| lost >> place & 1 == 1)
        };
        let core: Vec<NodeId> = all.iter().copied().filter(|id| !is_lost(id)).collect();
        !M::can_make_progress(config, &cluster, &core)
    };
    let fatal = (1..1 << of_class.len()).filter(stops).map(u32::count_ones);
    let number = of_class.len();
    (
        number,
        fatal.min().map_or(number as u32, |fewest| fewest - 1),
    )
}

/// The servers that may be down in clusters of these sizes. A scenario needs an `operation` of the mode.
fn losses<M: Mode>(operation: &str, sizes: &[&str]) -> String {
    let configs = sizes.iter().map(|size| {
        let text = format!(
            "mode = \"{}\"\nnodes = {size}\nseeds = \"0..1\"\nduration = \"1s\"\n\
             workload = {{ clients = 1, rate = \"1/s\", mix = {{ {operation} = 1 }} }}\n",
            M::NAME
        );
        let scenario = Scenario::<M>::read(&Source::new("size.toml", text));
        scenario.expect("the size is valid").config
    });
    let configs: Vec<_> = configs.collect();
    let classes = M::SERVERS.iter().map(|class| {
        let mut numbers = Vec::new();
        for config in &configs {
            let (number, lost) = survivable(config, class);
            let cell = format!("{lost} of {number}");
            if !numbers.contains(&cell) {
                numbers.push(cell);
            }
        }
        let name = match M::SERVERS {
            [_] => String::new(),
            _ => format!("{}: ", class.name),
        };
        name + &numbers.join(", ")
    });
    classes.collect::<Vec<_>>().join("; ")
}

#[test]
fn majority_quorums_survive_the_loss_of_a_minority() {
    let sizes = ["1", "2", "3", "4", "5", "7"];
    let minority = "0 of 1, 0 of 2, 1 of 3, 1 of 4, 2 of 5, 3 of 7";
    assert_eq!(losses::<Raft>("get", &sizes), minority);
    assert_eq!(losses::<CasPaxos>("get", &sizes), minority);
    let sizes = ["{ admin = 1, replica = 3 }", "{ admin = 3, replica = 9 }"];
    assert_eq!(
        losses::<Ravel>("get", &sizes),
        "admin: 0 of 1, 1 of 3; replica: 1 of 3, 1 of 9"
    );
}

#[test]
fn sibling_quorum_needs_a_majority_of_the_backups() {
    let sizes =
        [1, 2, 3, 4, 5, 6, 7, 8].map(|count| format!("{{ managing = {count}, controllers = 3 }}"));
    assert_eq!(
        losses::<SiblingQuorum>("get", &sizes.each_ref().map(String::as_str)),
        "managing: 0 of 1, 0 of 2, 0 of 3, 1 of 4, 1 of 5, 2 of 6, 2 of 7, 3 of 8; controllers: 1 of 3"
    );
}

#[test]
fn servers_without_a_quorum_survive_the_loss_of_all_but_one() {
    assert_eq!(losses::<ZoneSync>("get", &["2", "3"]), "1 of 2, 2 of 3");
    assert_eq!(
        losses::<SessionData>("look", &["{ session = 3, data = 4, meta = 3 }"]),
        "session: 2 of 3; data: 3 of 4; meta: 1 of 3"
    );
}

/// Operations in the second half of a run in which a server crashes early, and does not restart before the recovery phase.
fn operations_without(server: &str) -> usize {
    let text = format!(
        r#"
        mode = "sticky_session"
        nodes = {{ balancer = 2, server = 3, database = 2, cache = 1, backup = 3 }}
        seeds = "0..1"
        duration = "120s"
        workload = {{ clients = 6, rate = "12/s", mix = {{ post = 1, read = 1 }} }}
        [[fault]]
        at = "10s"
        for = "110s"
        crash = {server}
        "#
    );
    let scenario = Scenario::<StickySession>::read(&Source::new("down.toml", text));
    let scenario = scenario.expect("the scenario is valid");
    let run = World::new(&scenario, 0, Runtime::plain())
        .without_checks()
        .run();
    let (from, until) = (Time::ZERO + Span::secs(60), Time::ZERO + Span::secs(120));
    let operations = run.history.operations().iter();
    let ended = operations.filter_map(|operation| operation.ended.as_ref());
    ended
        .filter(|(moment, outcome)| {
            matches!(outcome, Outcome::Ok(_)) && moment.at > from && moment.at < until
        })
        .count()
}

#[test]
fn sticky_sessions_are_served_without_one_balancer_one_database_and_all_but_one_server() {
    for down in ["'l1'", "'d1'", "'d2'", "['s1', 's2']", "'m1'", "'b1'"] {
        let operations = operations_without(down);
        assert!(operations > 600, "{down}: {operations} of some 720");
    }
}

#[test]
fn core_of_sticky_session_always_lacks_a_server_and_can_lack_any() {
    let text = "
        mode = 'sticky_session'
        nodes = { balancer = 2, server = 2, database = 2, cache = 1, backup = 3 }
        duration = '10s'
        seeds = '0..1'
        heal = 'core'
        workload = { clients = 2, rate = '2/s', mix = { post = 1, read = 1 } }
    ";
    let scenario = Scenario::<StickySession>::read(&Source::new("core.toml", text));
    let scenario = scenario.expect("the scenario is valid");
    let mut broken = netsplit::SortedSet::new();
    for seed in 0..32 {
        let run = <dyn Runnable>::run(&scenario, seed, Backend::Default);
        assert!(run.violations.is_empty(), "seed {seed}");
        let parts: Vec<_> = run.faults.iter().flat_map(|it| &it.parts).collect();
        assert!(!parts.is_empty(), "seed {seed}");
        broken.extend(parts.iter().flat_map(|part| part.groups.concat()));
    }
    assert_eq!(broken.len(), 10, "{broken:?}");
}

const WIPES_THE_PRIMARY: &str = "
    mode = 'sibling_quorum'
    nodes = { managing = 3, controllers = 3 }
    seeds = '0..1'
    duration = '10s'
    options = { confirmations = 1, lease = '3s' }
    workload = { clients = 2, rate = '10/s', mix = { put = 1, get = 1 } }
    fault = [{ at = '3s', wipe = 'primary', for = '1s' }]
";

#[test]
fn refusal_beyond_the_fault_model_names_only_the_option_that_causes_it() {
    let refusal = Scenario::<SiblingQuorum>::read(&Source::new("a.toml", WIPES_THE_PRIMARY));
    let refusal = refusal.map(drop).expect_err("refused").in_one_line();
    for part in ["since `confirmations`", "beyond_fault_model = true"] {
        assert!(refusal.contains(part), "{refusal}");
    }
    assert!(!refusal.contains("lease"), "{refusal}");
}

#[test]
fn failure_beyond_the_fault_model_is_a_failure_and_says_so() {
    let text = "
        mode = 'raft'
        nodes = 3
        seeds = '0..1'
        duration = '6s'
        workload = { clients = 2, rate = '20/s', mix = { put = 1, get = 1 } }
        fault = [{ at = '3s', wipe = 'all', for = '1s' }]
        expect = { beyond_fault_model = true }
    ";
    let scenario = Scenario::<Raft>::read(&Source::new("a.toml", text)).expect("accepted");
    let run = <dyn Runnable>::run(&scenario, 0, Backend::Default);
    let evidence = &run.violations.first().expect("all data is lost").text();
    assert!(evidence.contains("beyond the fault model"), "{evidence}");
}
