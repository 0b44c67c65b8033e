//! Machine presets: a Raft group of three saturates as on real machines.
#![cfg(feature = "modes")]

use insta::assert_snapshot;
use netsplit_testbed::run::percentile;
use netsplit_testbed::scenario::Source;

use crate::common::read_valid;

/// Writes per second in virtual time, and their median and 99th percentile latency in microseconds, for clients that never
/// pause. The run has four seconds without faults.
fn writes(machine: &str, clients: u32) -> (u64, u64, u64) {
    let text = format!(
        r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "4s"
        machine = "{machine}"
        workload = {{ clients = {clients}, rate = "1000000/s", keys = 100, value = "256B", mix = {{ put = 1 }} }}
        "#
    );
    let run = read_valid(&Source::new("costs.toml", text)).run_inline(0);
    assert_eq!(run.violations, [], "{machine}, {clients} clients");
    // In the recovery phase each client writes and reads. These few operations are subtracted.
    let recovery_ops = u64::from(3 * clients) + 100;
    let mut latencies = run.latencies.clone();
    latencies.sort_unstable();
    let micros = |percent| percentile(&latencies, percent).map_or(0, |span| span.as_nanos() / 1000);
    ((run.ok as u64 - recovery_ops) / 4, micros(50), micros(99))
}

/// etcd publishes (etcd.io, "Performance", 256-byte values, three machines of 8 virtual processors): 583 writes a second at
/// 1.6 ms by one client, 44,341 at 22 ms by a thousand that ask the leader only.
#[test]
fn three_nodes_saturate_like_etcd() {
    let (alone, latency, _) = writes("gce_8_vcpu", 1);
    assert!(
        (450..750).contains(&alone),
        "{alone} writes/s by one client"
    );
    assert!((1200..2000).contains(&latency), "{latency} us");
    let (many, latency, _) = writes("gce_8_vcpu", 1000);
    assert!(
        (38_000..50_000).contains(&many),
        "{many} writes/s by a thousand"
    );
    assert!((18_000..26_000).contains(&latency), "{latency} us");
    // More clients do not increase throughput.
    let (more, ..) = writes("gce_8_vcpu", 3000);
    assert!(
        more < many + many / 10,
        "{more} writes/s by three thousand, {many} by a thousand"
    );
}

/// The same on every machine, since time is virtual.
#[test]
fn throughput_is_deterministic() {
    let mut table = String::from("machine            clients  writes/s  p50 us  p99 us\n");
    for machine in ["gce_8_vcpu", "aws_m5_large"] {
        for clients in [1, 10, 100, 1000] {
            let (rate, p50, p99) = writes(machine, clients);
            table += &format!("{machine:<18} {clients:>7} {rate:>9} {p50:>7} {p99:>7}\n");
        }
    }
    assert_snapshot!(table);
}
