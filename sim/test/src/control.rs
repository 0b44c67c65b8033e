//! Faults as calls. Each is read as a `[[fault]]` of the test's scenario, and handed to the running world.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use netsplit::{Span, SpanRange};
use netsplit_async::hosts;
use netsplit_async::time::{Instant, sleep, timeout, timeout_at};
use netsplit_report::diagnostic;
use netsplit_testbed::scenario::Name;
use netsplit_testbed::world::director::{Order, Orders};
use netsplit_testbed::world::fault::FaultSpec;
use netsplit_testbed::{AnyMode, Source};
use toml::{Table, Value};

use crate::plan::TestMode;

/// The time that servers have for their start before the test begins.
const HEAD_START: Duration = Duration::from_millis(100);
/// How long a node is down in a restart, and how long it then has for its start.
const DOWNTIME: Duration = Duration::from_millis(100);
/// How long a server has for a graceful stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two attempts of [`Control::eventually`].
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// A fault without an end lasts for so long.
const FOR_EVER: Span = Span::secs(1 << 30);

/// One name or several, of servers, classes and roles, or as scenario files have them: `"n1"`, `"db-2"`, `["n1", "n2"]`, `"any"`, `"majority"`, `"others"`, `"all"`.
pub trait Names {
    /// The names.
    fn names(&self) -> Vec<String>;
}

impl Names for str {
    fn names(&self) -> Vec<String> {
        vec![self.to_owned()]
    }
}

impl Names for String {
    fn names(&self) -> Vec<String> {
        vec![self.clone()]
    }
}

impl<T: Names> Names for [T] {
    fn names(&self) -> Vec<String> {
        self.iter().flat_map(Names::names).collect()
    }
}

impl<T: Names, const N: usize> Names for [T; N] {
    fn names(&self) -> Vec<String> {
        self[..].names()
    }
}

impl<T: Names> Names for Vec<T> {
    fn names(&self) -> Vec<String> {
        self[..].names()
    }
}

impl<T: Names + ?Sized> Names for &T {
    fn names(&self) -> Vec<String> {
        (**self).names()
    }
}

fn list(names: &impl Names) -> Value {
    // Scenario files know no host names.
    let (hosts, mut all) = (hosts(), Vec::new());
    for name in names.names() {
        match hosts.resolve(&name) {
            [] => all.push(name),
            servers => all.extend(servers.iter().map(ToString::to_string)),
        }
    }
    all.into()
}

/// A fault that lasts until it is healed. Dropping this does not heal it.
#[derive(Clone, Debug)]
pub struct Fault {
    orders: Orders,
    index: usize,
}

impl Fault {
    /// Ends this fault, and no other.
    pub fn heal(&self) {
        self.orders.push(Order::End(self.index));
    }
}

struct State {
    mode: TestMode,
    servers: Vec<String>,
    orders: Orders,
    /// The number of faults so far.
    count: Cell<usize>,
    /// The faults since the last `heal`.
    active: RefCell<Vec<Fault>>,
}

/// What a test injects faults with. The test itself runs on the client `c1`, which a partition cuts off only if it names it.
///
/// A fault begins when the test next waits. A name that the test does not have fails the test.
#[derive(Clone)]
pub struct Control(Rc<State>);

impl Control {
    pub(crate) fn new(mode: TestMode, orders: Orders, servers: Vec<String>) -> Control {
        Control(Rc::new(State {
            mode,
            servers,
            orders,
            count: Cell::new(0),
            active: RefCell::default(),
        }))
    }

    /// Runs the code of the test, and ends the run.
    pub(crate) async fn run_test(self) {
        let plan = self.0.mode.plan.clone();
        let Some(body) = &plan.body else { return };
        sleep(HEAD_START).await;
        match timeout(plan.time_limit(), body(self.clone())).await {
            Ok(None) => {}
            Ok(Some(error)) => panic!("the test has returned the error {error}"),
            Err(_) => panic!(
                "the test has not ended within {:?} of simulated time: it waits for something without a timeout, or needs a larger `time_limit`",
                plan.time_limit()
            ),
        }
        let last = if plan.is_checked() {
            Order::Recover
        } else {
            Order::Finish
        };
        self.0.orders.push(last);
    }

    /// The names of all servers.
    #[must_use]
    pub fn servers(&self) -> &[String] {
        &self.0.servers
    }

    /// Injects any fault of scenario files, given as the keys of its `[[fault]]`, such as `slow_disk = { on = "n1", factor = 100 }`.
    /// Without `for` it lasts until it is healed.
    ///
    /// # Panics
    /// If the keys are no TOML, or say when the fault begins.
    #[track_caller]
    pub fn inject(&self, keys: &str) -> Fault {
        match keys.parse::<Table>() {
            Ok(fault)
                if ["at", "after", "every"]
                    .iter()
                    .all(|it| !fault.contains_key(*it)) =>
            {
                self.strike(fault)
            }
            Ok(_) => panic!(
                "a fault of a test begins at once: in place of `at`, `after` and `every`, let the test wait"
            ),
            Err(error) => panic!("this fault is no TOML: {error}"),
        }
    }

    /// The key of a fault, and the fault.
    fn read(&self, mut fault: Table) -> Result<(Name, FaultSpec), String> {
        fault.insert("at".to_owned(), "0s".into());
        let text = self.0.mode.script().with_faults(vec![fault]).write("");
        let scenario = self.0.mode.read(&Source::new("the fault", text));
        let scenario = scenario.map_err(|error| diagnostic::plain(&error))?;
        let setup = scenario.setup();
        let read = setup
            .fault_keys
            .first()
            .cloned()
            .zip(setup.faults.first().cloned());
        read.ok_or_else(|| "this is no fault".to_owned())
    }

    #[track_caller]
    fn strike(&self, fault: Table) -> Fault {
        let endless = || {
            let mut fault = fault.clone();
            fault.insert("for".to_owned(), "1s".into());
            let duration = SpanRange::new(FOR_EVER, FOR_EVER);
            self.read(fault)
                .map(|(key, spec)| (key, FaultSpec { duration, ..spec }))
        };
        // A fault that is over at once takes no `for`, and one that takes turns has a length of its own.
        let spec = match fault.contains_key("for") {
            true => self.read(fault),
            false => endless().or_else(|error| self.read(fault.clone()).map_err(|_| error)),
        };
        let order = match spec {
            Ok((key, spec)) => Order::Strike(key, Box::new(spec)),
            // A panic would count as a failure of the system.
            Err(error) => Order::GiveUp(format!(
                "the fault at {} is not possible: {error}",
                std::panic::Location::caller()
            )),
        };
        let State {
            orders,
            count,
            active,
            ..
        } = &*self.0;
        orders.push(order);
        let (orders, index) = (orders.clone(), count.replace(count.get() + 1));
        let fault = Fault { orders, index };
        active.borrow_mut().push(fault.clone());
        fault
    }

    #[track_caller]
    fn strike_one(&self, key: &str, value: Value) -> Fault {
        self.strike(Table::from_iter([(key.to_owned(), value)]))
    }

    /// No message passes between the two groups. Nodes in neither reach everyone.
    #[track_caller]
    pub fn partition(&self, one: impl Names, other: impl Names) -> Fault {
        self.strike_one("partition", vec![list(&one), list(&other)].into())
    }

    /// No message passes from the first group to the second.
    #[track_caller]
    pub fn partition_one_way(&self, from: impl Names, to: impl Names) -> Fault {
        let ends = [
            ("from".to_owned(), list(&from)),
            ("to".to_owned(), list(&to)),
        ];
        self.strike_one("partition_one_way", Table::from_iter(ends).into())
    }

    /// The servers take no step, as under SIGSTOP.
    #[track_caller]
    pub fn pause(&self, servers: impl Names) -> Fault {
        self.strike_one("pause", list(&servers))
    }

    /// The servers crash, and stay down until this is healed.
    #[track_caller]
    pub fn kill(&self, servers: impl Names) -> Fault {
        self.strike_one("crash", list(&servers))
    }

    /// The servers lose the items that wait in their [queues](crate::queue) of this name, as soon as there are any.
    #[track_caller]
    pub fn drop_queue(&self, servers: impl Names, queue: &str) {
        let keys = [
            ("on".to_owned(), list(&servers)),
            ("queue".to_owned(), queue.into()),
        ];
        self.strike_one("drop_queue", Table::from_iter(keys).into());
    }

    /// Ends all faults. Servers that are down start again.
    pub fn heal(&self) {
        self.0.active.take().iter().for_each(Fault::heal);
    }

    #[track_caller]
    fn restart(
        &self,
        key: &str,
        servers: Value,
        down: Duration,
    ) -> impl Future<Output = ()> + use<> {
        let lasts = ("for".to_owned(), format!("{}ms", down.as_millis()).into());
        self.strike(Table::from_iter([(key.to_owned(), servers), lasts]));
        sleep(down + DOWNTIME)
    }

    /// The servers crash, and their connections are reset. The future ends when they have started again.
    #[track_caller]
    pub fn crash<N: Names>(&self, servers: N) -> impl Future<Output = ()> + use<N> {
        self.restart("crash", list(&servers), DOWNTIME)
    }

    /// The machines of the servers lose power, and with it what is not synced. The future ends when they have started again.
    #[track_caller]
    pub fn power_loss<N: Names>(&self, servers: N) -> impl Future<Output = ()> + use<N> {
        self.restart("power_loss", list(&servers), DOWNTIME)
    }

    /// The servers crash, and lose their disks. The future ends when they have started again.
    #[track_caller]
    pub fn wipe<N: Names>(&self, servers: N) -> impl Future<Output = ()> + use<N> {
        self.restart("wipe", list(&servers), DOWNTIME)
    }

    /// The servers get SIGTERM, and are killed after 10 s. The future ends when they have started again.
    #[track_caller]
    pub fn stop<N: Names>(&self, servers: N) -> impl Future<Output = ()> + use<N> {
        self.restart("stop", list(&servers), STOP_TIMEOUT)
    }

    /// Repeats an attempt every 100 ms until it succeeds, and returns its value. One that hangs is given up after a quarter of the time.
    ///
    /// # Panics
    /// If none succeeds in this time; with the last error.
    #[track_caller]
    pub fn eventually<T, E: Debug, F: Future<Output = Result<T, E>>>(
        &self,
        within: Duration,
        mut attempt: impl FnMut() -> F,
    ) -> impl Future<Output = T> {
        let caller = std::panic::Location::caller();
        async move {
            let end = Instant::now() + within;
            loop {
                let last = match timeout_at(end.min(Instant::now() + within / 4), attempt()).await {
                    Ok(Ok(value)) => return value,
                    Ok(Err(error)) => format!("the last one failed with {error:?}"),
                    Err(_) => "the last one did not end".to_owned(),
                };
                let has_time = Instant::now() + RETRY_INTERVAL < end;
                assert!(
                    has_time,
                    "no attempt of `eventually` at {caller} has succeeded within {within:?}: {last}"
                );
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}
