//! Measures real etcd or Redis as `netsplit bench` measures `etcd.toml` and `redis.toml` beside this package. It needs Linux.
//!
//! `cargo run --release -p netsplit-reality -- redis` prints latency and lag at a light load, the highest rate within the default bound,
//! and the processor time of a write without the slow links.
#![expect(clippy::disallowed_methods, reason = "it measures the real world")]

mod proxy;
mod servers;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{env, io, thread};

use self::servers::{Client, Cluster, System};

const VALUE_BYTES: usize = 1024;
const LIGHT_RATE: f64 = 50.0;
/// The default bound of `bench`, in milliseconds.
const MOST_LATENCY: f64 = 100.0;
const MOST_LAG: f64 = 2000.0;
const WINDOW: Duration = Duration::from_secs(4);

/// Each write has a key of its own.
static KEYS: AtomicU64 = AtomicU64::new(0);

/// Times in milliseconds. The lags are in the order of their writes.
struct Probe {
    ok_per_s: f64,
    latencies: Vec<f64>,
    lags: Vec<f64>,
}

fn percentile(times: &[f64], percent: usize) -> f64 {
    let mut sorted = times.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
        .get((sorted.len() * percent).div_ceil(100).saturating_sub(1))
        .copied()
        .unwrap_or(f64::NAN)
}

impl Probe {
    fn is_sustained(&self, rate: f64) -> bool {
        let third = self.lags.len() / 3;
        let growth = percentile(&self.lags[self.lags.len() - third..], 50)
            - percentile(&self.lags[..third], 50);
        let grows = growth > 0.015 * WINDOW.as_secs_f64() * 1e3 * 2.0 / 3.0;
        !grows
            && self.ok_per_s > rate * 0.9
            && percentile(&self.latencies, 99) <= MOST_LATENCY
            && percentile(&self.lags, 99) <= MOST_LAG
    }
}

/// One client: writes at random times, and reports each write with its acknowledgement.
fn write(
    mut client: Client,
    (pause, mut random): (Duration, u64),
    end: Instant,
    written: &mpsc::Sender<(String, Instant, f64)>,
) -> io::Result<()> {
    let (value, mut due) = ("x".repeat(VALUE_BYTES), Instant::now());
    loop {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        due = (due + pause * (random >> 54) as u32 / 512).max(Instant::now());
        if due >= end {
            return Ok(());
        }
        thread::sleep(due.saturating_duration_since(Instant::now()));
        let (key, begun) = (
            KEYS.fetch_add(1, Ordering::Relaxed).to_string(),
            Instant::now(),
        );
        if client.put(&key, &value)? {
            let _ = written.send((key, Instant::now(), begun.elapsed().as_secs_f64() * 1e3));
        }
    }
}

/// The time from an acknowledgement until all servers have a key, to a millisecond.
fn lag(replicas: &mut [Client], key: &str, acked: Instant) -> io::Result<f64> {
    let mut arrived = acked;
    for replica in replicas {
        while !replica.has(key)? {
            arrived = Instant::now() + Duration::from_micros(500);
            thread::sleep(Duration::from_millis(1));
        }
    }
    Ok((arrived - acked).as_secs_f64() * 1e3)
}

fn probe(cluster: &Cluster, rate: f64) -> io::Result<Probe> {
    let connect = |port| Client::connect(cluster.system, port);
    let mut replicas = cluster
        .ports
        .map(connect)
        .into_iter()
        .collect::<io::Result<Vec<_>>>()?;
    let clients = ((rate * MOST_LATENCY / 1e3).ceil() as usize)
        .clamp(12, 510)
        .next_multiple_of(3);
    let (start, (sender, receiver)) = (Instant::now() + WINDOW / 4, mpsc::channel());
    let pause = Duration::from_secs_f64(clients as f64 / rate);
    thread::scope(|scope| {
        for number in 0..clients {
            let (client, sender) = (
                connect(
                    cluster.ports[if cluster.system == System::Etcd {
                        number % 3
                    } else {
                        0
                    }],
                )?,
                sender.clone(),
            );
            scope.spawn(move || {
                write(
                    client,
                    (
                        pause,
                        (number as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15),
                    ),
                    start + WINDOW,
                    &sender,
                )
            });
        }
        drop(sender);
        let (mut latencies, mut lags, mut next_sample) = (Vec::new(), Vec::new(), start);
        for (key, acked, latency) in receiver.iter().filter(|it| it.1 >= start) {
            latencies.extend((acked < start + WINDOW).then_some(latency));
            // A write that was acknowledged while the last sample was on its way may have arrived unseen.
            if acked >= next_sample {
                lags.push(lag(&mut replicas, &key, acked)?);
                next_sample = Instant::now() + Duration::from_millis(20);
            }
        }
        let ok_per_s = latencies.len() as f64 / WINDOW.as_secs_f64();
        Ok(Probe {
            ok_per_s,
            latencies,
            lags,
        })
    })
}

/// Waits until a new write has reached all servers.
fn settle(cluster: &Cluster) -> io::Result<()> {
    let (key, start) = (
        KEYS.fetch_add(1, Ordering::Relaxed).to_string(),
        Instant::now(),
    );
    let connect = |port| Client::connect(cluster.system, port);
    let has_spread = || {
        Ok::<_, io::Error>(
            connect(cluster.ports[0])?.put(&key, "x")?
                && cluster.ports.iter().all(|it| {
                    connect(*it)
                        .and_then(|mut it| it.has(&key))
                        .unwrap_or(false)
                }),
        )
    };
    while !has_spread().unwrap_or(false) {
        if start.elapsed() > Duration::from_secs(60) {
            return Err(io::Error::other("the servers do not replicate"));
        }
        thread::sleep(Duration::from_millis(200));
    }
    Ok(())
}

fn main() -> io::Result<()> {
    let (system, busy_rate) = match env::args().nth(1).as_deref() {
        Some("etcd") => (System::Etcd, 1000.0),
        Some("redis") => (System::Redis, 5000.0),
        _ => return Err(io::Error::other("usage: netsplit-reality etcd|redis")),
    };
    let cluster = Cluster::start(system, true)?;
    settle(&cluster)?;
    let light = probe(&cluster, LIGHT_RATE)?;
    println!(
        "at {LIGHT_RATE}/s: latency p50 {:.2} ms, lag p50 {:.2} ms",
        percentile(&light.latencies, 50),
        percentile(&light.lags, 50)
    );
    let (mut low, mut high, mut best) = (LIGHT_RATE, LIGHT_RATE * 16.0, light.ok_per_s);
    while high > low * 1.05 {
        let rate = (low * high).sqrt();
        match probe(&cluster, rate)? {
            found if found.is_sustained(rate) => (low, best) = (rate, found.ok_per_s),
            _ => high = rate,
        }
        settle(&cluster)?;
    }
    println!("highest rate within the bound: {best:.0}/s");
    drop(cluster);
    let cluster = Cluster::start(system, false)?;
    settle(&cluster)?;
    let (before, first) = (cluster.processor_ns(), KEYS.load(Ordering::Relaxed));
    let rate = probe(&cluster, busy_rate)?.ok_per_s;
    let busiest = cluster
        .processor_ns()
        .iter()
        .zip(before)
        .map(|(after, before)| after.saturating_sub(before))
        .max();
    let each = busiest.unwrap_or_default() / (KEYS.load(Ordering::Relaxed) - first).max(1);
    println!(
        "without links, at {rate:.0}/s: {:.1} us of the busiest server's processor for a write",
        each as f64 / 1e3
    );
    Ok(())
}
