//! The code of a test, and the mode by which the engine finds it.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use netsplit::{Span, SpanRange};
use netsplit_async::{Async, AsyncProcess};
use netsplit_testbed::generate::{Overrides, Pace, ScenarioGenerator};
use netsplit_testbed::run::{Measures, Runnable, Surveys, measure_pace};
use netsplit_testbed::scenario::document::{Document, merge};
use netsplit_testbed::scenario::{ModeInfo, OperationInfo, Scenario, ScenarioError, Vocabulary};
use netsplit_testbed::{AnyMode, Source};
use netsplit_workloads::Limits;
use netsplit_workloads::calls::{Choice, LAST_WRITE_WINS, Observers, REPLICAS_AGREE};
use toml::{Table, Value};

use crate::clients::Clients;
use crate::control::Control;
use crate::node::Node;
use crate::reported::Reported;
use crate::service::{Options, Planned, TestRun};

/// What clients of keys check, unless the test says otherwise.
pub(crate) const GUARANTEES: [&str; 2] = ["linearizable", "durable"];
/// The length of the generated scenarios of binaries, and of the run that measures the pace.
const BINARIES_DURATION: &str = "4s";

/// The simulated time within which a test must end, unless it says otherwise.
const TIME_LIMIT: Duration = Duration::from_secs(600);
/// The same for an operation of a client.
const PATIENCE: Duration = Duration::from_secs(1);
/// The same for the convergence of a workload with final reads.
const CONVERGENCE: Duration = Duration::from_secs(10);

pub(crate) type Task<T> = Pin<Box<dyn Future<Output = T>>>;

/// A function of the user that gives the `main` of a process, which may end with an error.
pub(crate) type Main<A> = Box<dyn Fn(A) -> Task<Option<String>> + Send + Sync>;

#[derive(Default)]
pub(crate) struct Plan {
    /// The classes of servers, in order, with their numbers.
    pub(crate) classes: Vec<(String, u32)>,
    /// The `main` of each.
    pub(crate) servers: Vec<Main<Node>>,
    /// In their place, the class of the mode `system` that the servers are of.
    pub(crate) binaries: Option<Table>,
    /// The roles and events of that class.
    pub(crate) log_patterns: Table,
    pub(crate) clients: Option<Clients>,
    /// The name of their workload; empty for keys with values.
    pub(crate) workload: String,
    pub(crate) guarantees: Option<Vec<String>>,
    pub(crate) durable_writes: Option<bool>,
    pub(crate) consistency_models: Vec<String>,
    pub(crate) convergence: Option<Duration>,
    pub(crate) reported: Reported,
    pub(crate) membership: Option<Duration>,
    pub(crate) body: Option<Main<Control>>,
    pub(crate) patience: Option<Duration>,
    pub(crate) time_limit: Option<Duration>,
    /// Keys of the scenario that the user has set.
    pub(crate) settings: Document,
    pub(crate) excluded_faults: Vec<&'static str>,
    /// It is measured for the first generated scenario.
    pub(crate) pace: OnceLock<Pace>,
    pub(crate) surveys: Arc<Surveys>,
}

/// Sets keys of a scenario. Its lists of faults, steps and phases keep what they have.
pub(crate) fn apply(document: &mut Document, mut keys: Table) {
    for list in ["fault", "step", "load"] {
        if let (Some(Value::Array(old)), Some(Value::Array(new))) =
            (document.0.get(list), keys.get_mut(list))
        {
            new.splice(..0, old.iter().cloned());
        }
    }
    merge(&mut document.0, keys);
}

/// Moves what a generated scenario starts into the fault phase of the settings, in proportion, if that is shorter.
fn fit_starts(document: &mut Document, settings: &Table) {
    let duration = |keys: &Table| keys.get("duration")?.as_str()?.parse::<Span>().ok();
    let durations = duration(&document.0).zip(duration(settings));
    let Some((drawn, wanted)) = durations.filter(|(drawn, wanted)| wanted < drawn) else {
        return;
    };
    let fitted = |at: Span| {
        let nanos = u128::from(at.as_nanos()) * u128::from(wanted.as_nanos());
        Span::nanos((nanos / u128::from(drawn.as_nanos())) as u64)
    };
    for list in ["fault", "step", "load"] {
        let entries = document.0.get_mut(list).and_then(Value::as_array_mut);
        let entries = entries.into_iter().flatten();
        for (key, time) in entries.filter_map(Value::as_table_mut).flatten() {
            // Phases of load must not overlap, so they get shorter too.
            let moves = key == "at" || key == "for" && list == "load";
            let range = time.as_str().and_then(|text| text.parse().ok());
            if let Some(SpanRange { min, max }) = range.filter(|_| moves) {
                *time = SpanRange::new(fitted(min), fitted(max)).to_string().into();
            }
        }
    }
}

impl Plan {
    pub(crate) fn time_limit(&self) -> Duration {
        self.time_limit.unwrap_or(TIME_LIMIT)
    }

    pub(crate) fn patience(&self) -> Duration {
        self.patience.unwrap_or(PATIENCE)
    }

    /// Whether checkers judge its runs. Otherwise only the code of the test does.
    pub(crate) fn is_checked(&self) -> bool {
        self.clients.is_some() || self.membership.is_some()
    }

    /// The names of what its clients check, if they read and write keys.
    fn guarantees(&self) -> Vec<String> {
        let usual = match self.convergence {
            _ if self.clients.is_none() || !self.workload.is_empty() => return Vec::new(),
            Some(_) => &["no_phantom_reads"][..],
            None => &GUARANTEES,
        };
        let mut names = (self.guarantees.clone())
            .unwrap_or_else(|| usual.iter().map(ToString::to_string).collect());
        // Only these compare every read with the writes, and so find each damaged value.
        let compares = |name: &String| ["linearizable", "no_phantom_reads"].contains(&&**name);
        if !names.is_empty() && !names.iter().any(compares) {
            names.push("no_phantom_reads".to_owned());
        }
        let has_bound = |name: &String| [REPLICAS_AGREE, LAST_WRITE_WINS].contains(&&**name);
        if self.convergence.is_some() && !names.iter().any(has_bound) {
            names.push(REPLICAS_AGREE.to_owned());
        }
        names
    }

    /// The value of `nodes` in its scenarios.
    fn nodes(&self) -> Value {
        let entry = |(name, count): &(String, u32)| (name.clone(), Value::from(*count));
        match &self.classes[..] {
            [(_, count)] => (*count).into(),
            classes => Table::from_iter(classes.iter().map(entry)).into(),
        }
    }
}

/// A plan as a mode. The options of its scenarios follow from the plan, and are added when one is read: files have none.
#[derive(Clone)]
pub(crate) struct TestMode {
    pub(crate) plan: Arc<Plan>,
    /// Whether its runs only collect the names that the service reports, without the code of the test.
    pub(crate) is_trial: bool,
}

impl TestMode {
    /// The scenario of a test whose code injects the faults.
    pub(crate) fn script(&self) -> Document {
        let Plan {
            classes, clients, ..
        } = &*self.plan;
        let workload = match clients {
            Some(clients) => {
                let options = self.service_options();
                let share =
                    |name: &str| options.workload().operation(name).map_or(1, |it| it.share);
                let mix = clients
                    .operations(&options)
                    .into_iter()
                    .map(|it| format!("{it} = {}", share(it)));
                let mix = Vec::from_iter(mix).join(", ");
                format!(
                    "clients = {}, rate = '50/s', keys = 4, mix = {{ {mix} }}",
                    classes[0].1.max(2)
                )
            }
            None => "clients = 1, rate = '1/h', mix = { get = 1 }".to_owned(),
        };
        // The test fails at its limit, so the fault phase never ends by itself.
        let (name, nodes, duration) = (
            self.name(),
            self.plan.nodes(),
            self.plan.time_limit().as_secs() + 2,
        );
        let text = format!(
            "mode = '{name}'\nnodes = {nodes}\nseeds = '0..1'\nduration = '{duration}s'\nworkload = {{ {workload} }}"
        );
        let mut document = Document(text.parse().unwrap_or_default());
        apply(&mut document, self.plan.settings.0.clone());
        if clients.is_some() {
            return document;
        }
        // The workload is only there to give the test a client.
        let mut untested = match document.at(&["expect", "untested"]) {
            Some(Value::Array(names)) => names.clone(),
            name => Vec::from_iter(name.cloned()),
        };
        untested.push("workload".into());
        let of_binaries = GUARANTEES.iter().filter(|_| self.plan.binaries.is_some());
        untested.extend(of_binaries.map(|name| Value::from(*name)));
        let expect = Table::from_iter([("untested".to_owned(), untested.into())]);
        merge(
            &mut document.0,
            Table::from_iter([("expect".to_owned(), expect.into())]),
        );
        document
    }

    pub(crate) fn service_options(&self) -> Options {
        Options {
            classes: self.plan.classes.clone(),
            membership_ms: (self.plan.membership).map_or(0, |it| it.as_millis().max(1) as u64),
            has_clients: self.plan.clients.is_some(),
            is_scripted: self.plan.body.is_some(),
            workload: self.plan.workload.clone(),
            guarantees: self.plan.guarantees(),
            has_volatile_writes: self.plan.durable_writes == Some(false),
            consistency_models: self.plan.consistency_models.clone(),
            convergence_ms: self.plan.convergence.unwrap_or(CONVERGENCE).as_millis() as u64,
        }
    }

    /// The names that its scenarios have in place of the constants of the mode.
    fn vocabulary(&self) -> Vocabulary {
        let (mut vocabulary, options) = (Vocabulary::default(), self.service_options());
        let named = options.operations().filter(|_| options.names_workload());
        vocabulary.operations = Vec::from_iter(named.map(|(name, it)| OperationInfo {
            name: name.into(),
            about: it.about,
            does: it.kind,
        }));
        vocabulary.clients_abandon = options.has_clients;
        self.add_reported(&mut vocabulary);
        vocabulary
    }

    fn options(&self) -> Table {
        #[cfg(feature = "binaries")]
        if let Some(class) = &self.plan.binaries {
            let mut options = crate::binaries::options(class, self);
            let settings = self
                .plan
                .settings
                .at(&["options"])
                .and_then(Value::as_table);
            merge(&mut options, settings.cloned().unwrap_or_default());
            return options;
        }
        Table::try_from(self.service_options()).unwrap_or_default()
    }

    /// The mode `system`, if the servers are binaries.
    fn system(&self) -> Option<Box<dyn AnyMode>> {
        #[cfg(feature = "binaries")]
        if self.plan.binaries.is_some() {
            return Some(crate::binaries::system(self.clone()));
        }
        None
    }

    /// A short scenario without faults.
    pub(crate) fn at_rest(&self) -> Document {
        let mut file = self
            .script()
            .with(&["duration"], Some(BINARIES_DURATION.into()));
        merge(&mut file.0, self.plan.settings.0.clone());
        file.0
            .retain(|key, _| !["fault", "step", "load"].contains(&key));
        file
    }

    /// The scenario whose throughput `bench` measures: writes to many keys, on a machine whose work takes time.
    #[cfg(feature = "tools")]
    pub(crate) fn benchmark(&self) -> Source {
        let mut file = self
            .script()
            .with(&["duration"], Some(BINARIES_DURATION.into()));
        file.set(&["machine"], Some("gce_8_vcpu".into()));
        file.set(&["workload", "keys"], Some(10_000.into()));
        if file.at(&["workload", "mix", "put"]).is_some() {
            file.set(
                &["workload", "mix"],
                Some(Table::from_iter([("put".to_owned(), 1.into())]).into()),
            );
        }
        merge(&mut file.0, self.plan.settings.0.clone());
        Source::new("test.toml", file.write(""))
    }

    /// The code of a test that injects faults itself would disturb the measurement.
    fn pace(&self) -> &Pace {
        self.plan.pace.get_or_init(|| {
            let scenario = self
                .read(&Source::new("the test", self.at_rest().write("")))
                .ok();
            let scenario =
                scenario.filter(|_| self.plan.clients.is_some() && self.plan.body.is_none());
            let mut pace = scenario.map_or_else(Pace::default, |it| {
                measure_pace(it.setup(), &|source| self.read(source))
            });
            pace.takes_any_value = true;
            pace
        })
    }

    /// The options that give the mode `system` a file to vary.
    fn file_of_binaries(&self) -> Vec<String> {
        let text = self
            .at_rest()
            .with(&["options"], Some(self.options().into()))
            .write("");
        let text = format!("text = {}", Value::from(text));
        vec!["file = 'the test'".to_owned(), text]
    }
}

impl AnyMode for TestMode {
    fn info(&self) -> ModeInfo {
        let system = self.system();
        let mut info = system.map_or_else(ModeInfo::of::<Async<Planned>>, |system| system.info());
        info.has_observers = true;
        info
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        let (document, nodes) = (Document::read(source)?, self.plan.nodes());
        // The code of a test may name any of its servers, so shrinking must remove none.
        if document.at(&["nodes"]) != Some(&nodes) {
            let message = format!("the test has `nodes = {nodes}`");
            return Err(ScenarioError::new(source, None, message));
        }
        let options = Table::from_iter([("options".to_owned(), self.options().into())]);
        let text = match document.at(&["options"]) {
            // The lines of the file keep their numbers.
            None => format!("{}\n{options}", source.text),
            Some(_) => document
                .with(&["options"], Some(self.options().into()))
                .write(""),
        };
        let (source, mode) = (Source::new(source.path.clone(), text), self.clone());
        if let Some(system) = self.system() {
            return system.read(&source);
        }
        let mut scenario = Scenario::<Async<Planned>>::read_with(&source, &self.vocabulary())?;
        scenario.request = Some(TestRun::request);
        scenario.role = Some(AsyncProcess::reported_role);
        let limits = Limits {
            clients: scenario.workload.clients as usize,
            nodes: self.plan.classes[0].1 as usize,
            key_count: scenario.workload.keys.min(Limits::default().key_count),
            ..Limits::default()
        };
        Ok(scenario.with_sessions(move |scenario, seed, options| {
            let mut run = TestRun::new(mode.clone(), scenario.first_seed(seed), limits);
            if let Measures::Load { .. } = options.measures {
                let replicas = scenario
                    .servers
                    .iter()
                    .copied()
                    .filter(|it| it.letter() == scenario.servers[0].letter());
                let counts = (scenario.workload.clients, scenario.servers.len());
                run.observers = Some(Observers::new(
                    &mode.service_options(),
                    replicas.collect(),
                    counts,
                ));
            }
            run
        }))
    }

    fn generator(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<ScenarioGenerator, ScenarioError> {
        let (plan, system) = (self.plan.clone(), self.system());
        let refusal = match overrides.options {
            _ if plan.body.is_some() => Some(
                "the code of this test injects its faults: try more seeds with `run --seeds 0..1000`",
            ),
            [] => None,
            _ => Some("a test has no options: change its code, or its `settings`"),
        };
        if let Some(message) = refusal {
            return Err(ScenarioError::new(
                &Source::new("the test", ""),
                None,
                message,
            ));
        }
        let line = |(key, value)| format!("{key} = {value}");
        let options = &match system {
            Some(_) => self.file_of_binaries(),
            None => self.options().into_iter().map(line).collect(),
        };
        let overrides = Overrides {
            options,
            ..overrides
        };
        let generator = match system {
            Some(system) => system.generator(seed, overrides)?,
            None => {
                let has_leases = self.service_options().workload().has_leases;
                let clients = plan.clients.as_ref();
                let operations =
                    clients.map_or(vec!["get"], |it| it.operations(&self.service_options()));
                ScenarioGenerator::new(self.vocabulary().apply(self.info()), seed, overrides)
                    .with_system(plan.nodes().to_string(), &operations)
                    .with_leases(has_leases.then_some(Limits::default().lease))
            }
        };
        let generator = generator
            .without_faults(&plan.excluded_faults)
            .paced(self.pace());
        let generator = generator.edited(move |document| {
            document.set(&["options"], None);
            fit_starts(document, &plan.settings.0);
            apply(document, plan.settings.0.clone());
        });
        Ok(self
            .plan
            .surveys
            .inform(generator, "", &|source| self.read(source)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::UdpSocket;
    use crate::time::{interval, sleep, timeout};
    use crate::{Sim, millis, secs, spawn};

    /// Has a heartbeat, a repair at each tenth of them, a timer that does nothing, and patience with a silent peer.
    async fn server(node: Node) -> std::io::Result<()> {
        let socket = Arc::new(UdpSocket::bind("0.0.0.0:7000").await?);
        let listener = socket.clone();
        spawn(async move {
            while (timeout(secs(30), listener.recv_from(&mut [0; 100])).await).is_ok() {}
        });
        spawn(async {
            loop {
                sleep(secs(7)).await;
            }
        });
        let mut ticks = interval(millis(300));
        for beat in 1_u64.. {
            ticks.tick().await;
            let message = vec![0; if beat % 10 == 0 { 100 } else { 10 }];
            socket.send_to(&message, &node.peers(7000)[0]).await?;
        }
        Ok(())
    }

    #[test]
    fn pace_has_the_timers_of_a_store_that_converges() {
        let get = async |_, _| std::io::Result::Ok(None);
        let put = async |_, _, _| std::io::Result::Ok(());
        let sim = Sim::new().servers(2, server).kv_clients(get, put);
        let mode = TestMode {
            plan: Arc::new(sim.converges_within(secs(10)).plan),
            is_trial: false,
        };
        let pace = format!("{:?}", mode.pace());
        assert!(pace.contains("timers: [300ms, 3s, 7s, 30s]"), "{pace}");
    }
}
