//! The description of a test.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use netsplit_report::testing::Trial;
use netsplit_testbed::world::runtime::Backend;
use netsplit_testbed::{AnyMode, Source};

use crate::clients::Clients;
use crate::control::Control;
use crate::ending::Ending;
use crate::kv::KvClients;
use crate::node::Node;
use crate::plan::{Plan, TestMode, apply};
use crate::service::PLAIN;
use crate::tools;

/// The seeds of a test that names none.
const SEEDS: Range<u64> = 0..32;

/// A system under test: its servers, and maybe clients. [`test`](Sim::test) or [`sweep`](Sim::sweep) runs it.
///
/// Both run the failures that are saved below `netsplit-regressions/` first, then their seeds, and the first seed once more to see that
/// it repeats. The variable `NETSPLIT_SEED` replaces all that by one seed, or by a range such as `0..1000`. The variable `NETSPLIT` replaces
/// it by a command of the program, such as `replay --why` or `sweep --minutes 10`.
///
/// On Linux for x86-64, code that uses a real clock, file, socket, thread or process fails: see [`allow_escapes`](Sim::allow_escapes).
///
/// The functions that it takes are called anew for each run, on any thread. What they share outlasts a run, so that seeds no longer repeat.
#[must_use = "nothing runs before `test` or `sweep`"]
pub struct Sim {
    pub(crate) plan: Plan,
    seeds: Option<Range<u64>>,
    allowed_escapes: Vec<&'static str>,
}

impl Default for Sim {
    fn default() -> Sim {
        Sim::new()
    }
}

impl Sim {
    /// A system without servers.
    pub fn new() -> Sim {
        Sim {
            plan: Plan::default(),
            seeds: None,
            allowed_escapes: Vec::new(),
        }
    }

    /// Adds so many servers, `n1`, `n2` and so on. `main` runs at each start of each. A server whose future ends is started again,
    /// but a test fails if all have exited when it ends.
    pub fn servers<F>(self, count: u32, main: impl Fn(Node) -> F + Send + Sync + 'static) -> Sim
    where
        F: Future<Output: Ending> + 'static,
    {
        self.class(PLAIN, count, main)
    }

    /// The same for a class with a name, of which there can be several. For `db` the servers are `db-1`, `db-2` and so on, and the host
    /// `db` stands for all of them.
    pub fn class<F>(
        mut self,
        name: &str,
        count: u32,
        main: impl Fn(Node) -> F + Send + Sync + 'static,
    ) -> Sim
    where
        F: Future<Output: Ending> + 'static,
    {
        self.plan.classes.push((name.to_owned(), count));
        self.plan.servers.push(Box::new(move |node| {
            let future = main(node);
            Box::pin(async { future.await.error() })
        }));
        self
    }

    /// Checks the views that servers [`expose`](crate::expose) as [`Members`](crate::Members): they converge, a dead server is noticed,
    /// and no live one is declared dead. Each has this much time after a fault.
    pub fn membership(mut self, within: Duration) -> Sim {
        self.plan.membership = Some(within);
        self
    }

    /// Adds clients that read and write keys all the time. Each key must be a linearizable register, no acknowledged write may be
    /// lost, and all clients must be served within 30 s after the last fault. [`converges_within`](Sim::converges_within) and
    /// [`guarantees`](Sim::guarantees) ask for something else.
    ///
    /// `get` takes the name of a server of the first class and a key, and `put` also a value. Keys and values are letters and digits. After an error or a
    /// [timeout](Sim::client_timeout), a write may or may not have happened.
    pub fn kv_clients<G, P, T, E1, E2>(
        mut self,
        get: impl Fn(String, String) -> G + Send + Sync + 'static,
        put: impl Fn(String, String, String) -> P + Send + Sync + 'static,
    ) -> Sim
    where
        G: Future<Output = Result<Option<String>, E1>> + 'static,
        P: Future<Output = Result<T, E2>> + 'static,
    {
        let (cas, delete) = match self.plan.clients.take() {
            Some(Clients::Kv(clients)) => (clients.cas, clients.delete),
            _ => (None, None),
        };
        self.plan.workload.clear();
        self.plan.clients = Some(Clients::Kv(KvClients {
            get: Box::new(move |server, key, ()| {
                let future = get(server, key);
                Box::pin(async { future.await.ok() })
            }),
            put: Box::new(move |server, key, value| {
                let future = put(server, key, value);
                Box::pin(async { future.await.ok().map(drop) })
            }),
            cas,
            delete,
        }));
        self
    }

    /// Lets those clients compare and set too. `cas` takes a server, a key, the expected value and the new one, and returns whether it
    /// has written.
    ///
    /// # Panics
    /// Before [`kv_clients`](Sim::kv_clients).
    #[track_caller]
    pub fn kv_cas<C, E>(
        mut self,
        cas: impl Fn(String, String, Option<String>, String) -> C + Send + Sync + 'static,
    ) -> Sim
    where
        C: Future<Output = Result<bool, E>> + 'static,
    {
        let Some(Clients::Kv(clients)) = &mut self.plan.clients else {
            panic!("call `kv_clients` before `kv_cas`");
        };
        clients.cas = Some(Box::new(move |server, key, (old, new)| {
            let future = cas(server, key, old, new);
            Box::pin(async { future.await.ok() })
        }));
        self
    }

    /// Lets those clients delete too. `delete` takes a server and a key. It must succeed also if the key is absent.
    ///
    /// # Panics
    /// Before [`kv_clients`](Sim::kv_clients).
    #[track_caller]
    pub fn kv_delete<D, T, E>(
        mut self,
        delete: impl Fn(String, String) -> D + Send + Sync + 'static,
    ) -> Sim
    where
        D: Future<Output = Result<T, E>> + 'static,
    {
        let Some(Clients::Kv(clients)) = &mut self.plan.clients else {
            panic!("call `kv_clients` before `kv_delete`");
        };
        clients.delete = Some(Box::new(move |server, key, ()| {
            let future = delete(server, key);
            Box::pin(async { future.await.ok().map(drop) })
        }));
        self
    }

    /// Requires that the replicas agree this long after the last fault and the last write. Each key is then read at every server. Until
    /// then a read may be stale, but must return what some client has written.
    ///
    /// For a [`workload`](Sim::workload) of sets or counters it is the time until their final reads, by default 10 s.
    pub fn converges_within(mut self, time: Duration) -> Sim {
        self.plan.convergence = Some(time);
        self
    }

    /// What the clients of keys check, of `linearizable`, `durable`, `no_phantom_reads`, `replicas_agree` and `last_write_wins`.
    /// Default: the first two, or with [`converges_within`](Sim::converges_within) the next two.
    ///
    /// `last_write_wins` includes `replicas_agree`. Under both, the functions of the clients must ask only the server that they are given.
    pub fn guarantees(mut self, names: &[&str]) -> Sim {
        self.plan.guarantees = Some(names.iter().map(ToString::to_string).collect());
        self
    }

    /// Whether an acknowledged write must survive a crash of its server, under the [guarantee](Sim::guarantees) `last_write_wins`.
    /// Default: `true`. A store that answers before it syncs, or has no disk, says `false`.
    pub fn durable_writes(mut self, are_durable: bool) -> Sim {
        self.plan.durable_writes = Some(are_durable);
        self
    }

    /// The time after which those clients give up an operation. Default: 1 s.
    pub fn client_timeout(mut self, timeout: Duration) -> Sim {
        self.plan.patience = Some(timeout);
        self
    }

    /// The seeds that run. Default: `0..32` for a [`test`](Sim::test), and as many from 0 on as a [`sweep`](Sim::sweep) asks for.
    pub fn seeds(mut self, seeds: Range<u64>) -> Sim {
        self.seeds = Some(seeds);
        self
    }

    /// The simulated time within which a [`test`](Sim::test) must end. Default: 10 minutes.
    pub fn time_limit(mut self, limit: Duration) -> Sim {
        self.plan.time_limit = Some(limit);
        self
    }

    /// Sets keys of the scenario, in TOML: `network.latency = "20ms..80ms"`. A `[[fault]]` is added to the other faults.
    ///
    /// A key that is unknown, or would have no effect, fails the test.
    ///
    /// # Panics
    /// If the text is no TOML.
    #[track_caller]
    pub fn settings(mut self, keys: &str) -> Sim {
        match keys.parse() {
            Ok(keys) => apply(&mut self.plan.settings, keys),
            Err(error) => panic!("these settings are no TOML: {error}"),
        }
        self
    }

    /// Faults that [`sweep`](Sim::sweep) leaves out, by their keys in scenario files, such as `disk_full`.
    pub fn without_faults(mut self, keys: &[&'static str]) -> Sim {
        self.plan.excluded_faults.extend(keys);
        self
    }

    /// Leaves out all faults that restart a server, for a system that keeps nothing on disk.
    pub fn without_crashes(self) -> Sim {
        self.without_faults(netsplit::generator::CRASHES)
    }

    /// Accepts calls of these kinds that leave the simulation: `clock`, `date`, `sleep`, `file`, `network`, `thread` or `process`.
    ///
    /// Otherwise such a call of a server, a client or the test fails the test. One that would change something, such as a write to a
    /// file or a connection, returns an error and has no effect. Loggers, allocators and backtraces may make any call.
    pub fn allow_escapes(mut self, kinds: &[&'static str]) -> Sim {
        self.allowed_escapes.extend(kinds);
        self
    }

    /// Runs `body` under each seed, on a client beside the servers.
    ///
    /// # Panics
    /// If the body or a server panics, the body returns an error, or the clients find a violation. The message has the command that
    /// replays the run, and the paths of its page and its trace. Also if code leaves the simulation, if all servers have exited, or if
    /// the clients have tested nothing.
    #[track_caller]
    pub fn test<T: Ending>(mut self, body: impl AsyncFn(Control) -> T + Send + Sync + 'static) {
        let body = Arc::new(body);
        self.plan.body = Some(Box::new(move |control| {
            let body = body.clone();
            Box::pin(async move { body(control).await.error() })
        }));
        let seeds = self.seeds.clone().unwrap_or(SEEDS);
        self.run(seeds);
    }

    /// Runs so many scenarios with generated faults: partitions, lost and slow messages, crashes, power loss, failing disks and
    /// wrong clocks. A failure is shrunk.
    ///
    /// Each scenario is that of a seed. With [`seeds`](Sim::seeds), all of those run, and the next ones if they are too few.
    ///
    /// # Panics
    /// As [`test`](Sim::test), and without [`kv_clients`](Sim::kv_clients) or [`membership`](Sim::membership).
    #[track_caller]
    pub fn sweep(self, scenarios: u64) {
        let seeds = match self.seeds.clone() {
            None => 0..scenarios,
            Some(none) if none.is_empty() => none,
            Some(seeds) => seeds.start..seeds.end.max(seeds.start.saturating_add(scenarios)),
        };
        self.run(seeds);
    }

    #[track_caller]
    fn run(self, seeds: Range<u64>) {
        if let Err(message) = self.plan.check() {
            panic!("{message}");
        }
        let plan = Arc::new(self.plan);
        let mode = &TestMode {
            plan,
            is_trial: false,
        };
        let script = Source::new("the test", mode.script().write(""));
        let (written, generated) = (|_| Ok(script.clone()), |seed| mode.draw(seed, None));
        let trial = match mode.plan.body {
            Some(_) => Trial::test(mode, &written),
            None => Trial::sweep(mode, &generated),
        };
        // A madsim runtime would answer reads of the real clock, so that the verdict would depend on `--cfg madsim`.
        let trial = trial
            .on(Backend::Plain)
            .allow_escapes(&self.allowed_escapes)
            .of_code();
        if !tools::serve(mode, &trial, seeds.start) {
            trial.assert(seeds);
            mode.plan
                .reported
                .note()
                .inspect(|it| netsplit_report::testing::note(it));
        }
    }
}
