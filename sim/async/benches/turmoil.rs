//! The same async code on netsplit and on turmoil: a server of accounts, and peers that make deposits over a connection for each
//! account. Both worlds give the same balances, and netsplit checks the run as it does with any service.
//!
//! A message takes 20 ms on average, as by default in turmoil. Turmoil steps every host in each tick, so its time grows with the
//! number of hosts and of ticks. It runs with its default tick of 1 ms, and with one of 10 ms, which is faster and delivers messages
//! at multiples of 10 ms only. Its other settings are the defaults. A ratio is the median over turns, in each of which all meet the
//! same load of the machine.

#[path = "../../../benches/interleaved.rs"]
mod interleaved;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use netsplit::{Cluster, Guarantee, OpKind, Operation};
use netsplit_async::{Async, Node, Operations, Service, expose};
use netsplit_sim::{Source, modes};
use netsplit_testbed::run::{Runnable, Verdict};
use netsplit_testbed::world::runtime::Backend;

use crate::interleaved::{is_test, median, time};

const ACCOUNTS: u64 = 48;
const DEPOSITS: u64 = 250;
/// A request and a response for each deposit.
const MESSAGES: u64 = 2 * ACCOUNTS * DEPOSITS;

/// Ticks of turmoil: its default, and a coarse one.
const TICKS: [Duration; 2] = [Duration::from_millis(1), Duration::from_millis(10)];

/// The balances of each account, one behind each deposit.
type Balances = BTreeMap<u64, Vec<u64>>;

/// Accounts of one of several peers, from 0.
fn accounts_of(peer: u64, peers: u64) -> Range<u64> {
    let each = ACCOUNTS / peers;
    peer * each..(peer + 1) * each
}

/// Code that runs in both worlds, with the network and the tasks of each.
macro_rules! guest {
    ($name:ident { $($runtime:item)+ }) => {
        mod $name {
            use std::collections::BTreeMap;
            use std::io;
            use std::ops::Range;
            use std::sync::{Arc, Mutex, PoisonError};

            use tokio::io::{AsyncReadExt, AsyncWriteExt};

            $($runtime)+

            type Accounts = Arc<Mutex<BTreeMap<u64, u64>>>;

            pub(super) async fn serve() -> io::Result<()> {
                let listener = TcpListener::bind("0.0.0.0:80").await?;
                let accounts = Accounts::default();
                loop {
                    let (stream, _) = listener.accept().await?;
                    spawn(serve_connection(stream, Arc::clone(&accounts)));
                }
            }

            /// A request is an account and an amount, each of eight bytes. The response is the balance.
            async fn serve_connection(mut stream: TcpStream, accounts: Accounts) -> io::Result<()> {
                let mut request = [0; 16];
                loop {
                    stream.read_exact(&mut request).await?;
                    let request = u128::from_le_bytes(request);
                    let (account, amount) = (request as u64, (request >> 64) as u64);
                    let balance = {
                        let mut accounts = accounts.lock().unwrap_or_else(PoisonError::into_inner);
                        let balance = accounts.entry(account).or_default();
                        *balance += amount;
                        *balance
                    };
                    stream.write_all(&balance.to_le_bytes()).await?;
                }
            }

            /// Makes all deposits on these accounts; returns their balances.
            pub(super) async fn deposit(server: &'static str, accounts: Range<u64>) -> io::Result<super::Balances> {
                let tasks = accounts.map(|account| (account, spawn(fill(server, account))));
                let tasks: Vec<_> = tasks.collect();
                let mut balances = super::Balances::new();
                for (account, task) in tasks {
                    balances.insert(account, task.await??);
                }
                Ok(balances)
            }

            async fn fill(server: &str, account: u64) -> io::Result<Vec<u64>> {
                let mut stream = TcpStream::connect(server).await?;
                let (mut balances, mut balance) = (Vec::new(), [0; 8]);
                for number in 0..super::DEPOSITS {
                    let amount = account + number;
                    let request = u128::from(amount) << 64 | u128::from(account);
                    stream.write_all(&request.to_le_bytes()).await?;
                    stream.read_exact(&mut balance).await?;
                    balances.push(u64::from_le_bytes(balance));
                }
                Ok(balances)
            }
        }
    };
}

guest! { on_netsplit {
    use netsplit_async::net::{TcpListener, TcpStream};
    use netsplit_async::spawn;
} }
guest! { on_turmoil {
    use tokio::spawn;
    use turmoil::net::{TcpListener, TcpStream};
} }

/// `n1` has the accounts, and the other servers are its peers.
struct Accounts;

/// Balances of the present run on netsplit, which has a thread of its own.
static BALANCES: Mutex<Balances> = Mutex::new(Balances::new());

fn balances() -> MutexGuard<'static, Balances> {
    BALANCES.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Service for Accounts {
    const NAME: &'static str = "accounts";
    const ABOUT: &'static str = "deposits of servers at the first one";
    const OPERATIONS: &'static [Operation<Async<Accounts>>] = &[Operation::new(
        "nothing",
        "do nothing",
        OpKind::Write,
        |_, arguments| arguments.value.name,
    )];

    type Request = u64;
    type Response = u64;
    type Options = ();

    async fn server(node: Node) {
        let place = node.servers.iter().position(|name| *name == node.name);
        let result = match place.expect("it is a server") as u64 {
            0 => on_netsplit::serve().await,
            place => {
                let accounts = accounts_of(place - 1, node.servers.len() as u64 - 1);
                let result = on_netsplit::deposit("n1:80", accounts).await;
                result.map(|mut found| balances().append(&mut found))
            }
        };
        result.expect("nothing fails without faults");
        expose(());
        std::future::pending().await
    }

    async fn client(_: Node, mut operations: Operations<Accounts>) {
        while let Some(operation) = operations.next().await {
            let response = operation.request;
            operation.ok(response);
        }
    }

    fn guarantees(_: &()) -> Vec<Guarantee<Async<Accounts>>> {
        Vec::new()
    }

    fn settled(cluster: &impl Cluster<Async<Accounts>>) -> Result<(), String> {
        let servers = cluster.servers().iter().skip(1);
        let mut servers = servers.filter_map(|id| cluster.server(*id));
        let is_done = servers.all(|server| server.exposed::<()>().is_some());
        let missing = || "deposits are missing".into();
        is_done.then_some(()).ok_or_else(missing)
    }
}

fn run_on_netsplit(scenario: &dyn Runnable) -> Balances {
    let run = scenario.run(1, Backend::Plain);
    assert_eq!(run.verdict(), Verdict::Holds, "{:?}", run.violations);
    std::mem::take(&mut balances())
}

fn run_on_turmoil(peers: u64, tick: Duration) -> Balances {
    let mut world = turmoil::Builder::new()
        .simulation_duration(Duration::from_secs(60))
        .tick_duration(tick)
        .rng_seed(1)
        .build();
    world.host("server", || async { Ok(on_turmoil::serve().await?) });
    let (sender, receiver) = mpsc::channel();
    for peer in 0..peers {
        let sender = sender.clone();
        world.client(format!("peer-{peer}"), async move {
            sender.send(on_turmoil::deposit("server:80", accounts_of(peer, peers)).await?)?;
            Ok(())
        });
    }
    world.run().expect("nothing fails without faults");
    receiver.try_iter().flatten().collect()
}

/// Prints the messages a second on netsplit, and their ratio to those on turmoil with each tick.
fn print_ratios(scenario: &dyn Runnable, peers: u64) {
    let turn = |_| {
        let own = time(|| run_on_netsplit(scenario)).1;
        (
            own,
            TICKS.map(|tick| time(|| run_on_turmoil(peers, tick)).1),
        )
    };
    let turns: Vec<_> = (0..if is_test() { 1 } else { 21 }).map(turn).collect();
    let millions = 1e3 * MESSAGES as f64 / median(turns.iter().map(|(own, _)| *own));
    print!("{peers} peers: {millions:.2} M messages/s");
    for (which, tick) in TICKS.iter().enumerate() {
        let ratio = median(turns.iter().map(|(own, others)| others[which] / own));
        print!("; {ratio:.1} times turmoil with a tick of {tick:?}");
    }
    println!();
}

fn compare(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("messages");
    group.throughput(Throughput::Elements(MESSAGES));
    let sizes: &[u64] = if is_test() { &[3] } else { &[1, 2, 3, 4, 8] };
    for &peers in sizes {
        let text = format!(
            "mode = 'accounts'\nnodes = {}\nseeds = '1..2'\nduration = '10s'\nnetwork = {{ latency = '0ms..40ms' }}\n\
             workload = {{ clients = 1, rate = '1/s', mix = {{ nothing = 1 }} }}\n",
            peers + 1
        );
        let source = Source::new("accounts.toml", text);
        let scenario = modes::read(&[&Async::new(Accounts)], &source);
        let scenario = scenario.expect("the scenario is valid");
        let balances = run_on_netsplit(&*scenario);
        assert_eq!(balances.len() as u64, ACCOUNTS);
        for tick in TICKS {
            assert!(
                balances == run_on_turmoil(peers, tick),
                "the balances differ"
            );
        }
        print_ratios(&*scenario, peers);
        group.bench_function(format!("netsplit, {peers} peers"), |bencher| {
            bencher.iter(|| run_on_netsplit(&*scenario));
        });
        for tick in TICKS {
            group.bench_function(
                format!("turmoil, {peers} peers, tick {tick:?}"),
                |bencher| {
                    bencher.iter(|| run_on_turmoil(peers, tick));
                },
            );
        }
    }
    group.finish();
}

criterion_group! {
    name = benches;
    config = Criterion::default().sample_size(10).measurement_time(Duration::from_secs(5));
    targets = compare
}
criterion_main!(benches);
