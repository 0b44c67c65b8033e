//! The workload of a scenario with [episodes](super::episodes). It keeps the evidence: most keys are written only a few times.

use netsplit::OpKind;
use toml::{Table, Value};

use super::Pace;
use super::capacity::Capacity;
use super::load_shape::{Load, LoadShape};
use super::plan::{Plan, text};
use crate::random::rng::Rng;
use crate::scenario::Setup;

/// Each server has so many clients, so that its writes overlap, and a burst is possible.
const CLIENTS_OF_A_SERVER: u32 = 3;
const MOST_CLIENTS: u32 = 15;

/// The keys of a workload that writes each only a few times. Each comparison reads all that were written.
const KEYS: [u32; 3] = [96, 160, 256];

/// Percentage of the scenarios with values of very different sizes, and of the others with a small window for streams.
const SIZES: usize = 45;
const SMALL_WINDOW: usize = 35;

/// The sizes that such a scenario has in any case, and those of which it has one, with their weights. They lie beyond the usual sizes of a packet and of buffers.
const SMALL_SIZES: [&str; 3] = ["100B", "600B", "5KiB"];
const LARGE_SIZES: [(u64, usize); 4] = [(9 << 10, 1), (20 << 10, 3), (70 << 10, 5), (300 << 10, 1)];

/// With this window a few dozen small messages fill a stream, so that a burst reaches the queue before it. Programs have the
/// buffers of a kernel in any case.
const SMALL_WINDOW_BYTES: u64 = 4 << 10;

/// The bytes of a key with a small value, in a message.
const RECORD_BYTES: u64 = 200;

/// Gives a plan its shape and its workload. `setup` has the workload of the system's own file.
pub(super) fn apply(plan: &mut Plan, setup: &Setup, pace: &Pace, seed: u64) {
    let (workload, rng) = (&setup.workload, &mut Rng::of("lasting load", seed));
    let takes_more_keys = usize::from(pace.takes_more_keys || workload.keys >= KEYS[2]);
    let weights = [
        (LoadShape::WrittenOnce, 3 * takes_more_keys),
        (LoadShape::FewWrites, 6 * takes_more_keys),
        (LoadShape::Usual, 1),
    ];
    let shape = rng.weighted(&weights).unwrap_or_default();
    let puts_per_key = match shape {
        LoadShape::WrittenOnce => Some(1),
        LoadShape::FewWrites => Some(rng.between(2, 4)),
        _ => None,
    };
    plan.shape = Some(shape);
    plan.mean_value_bytes = setup.largest_value().into();
    let capacity = Capacity::of(setup, pace);
    vary_sizes(plan, (setup, pace), &capacity, rng);
    let keys = |_| capacity.keys(rng.one(&KEYS), plan.mean_value_bytes);
    let of_servers = (setup.servers.len() as u32 * CLIENTS_OF_A_SERVER).min(MOST_CLIENTS);
    let load = Load {
        // A file has a single writer on purpose.
        clients: match workload.clients - workload.readers {
            1 => workload.clients,
            _ => of_servers.max(workload.clients),
        },
        readers: workload.readers,
        keys: puts_per_key.map_or(workload.keys, keys),
        faster: 1,
    };
    let settings = &mut plan.settings;
    load.set(settings, "40/s".to_owned());
    settings.set(&["workload", "puts_per_key"], puts_per_key.map(Value::from));
    settings.set(&["workload", "mix"], Some(mix(setup, rng).into()));
}

/// Gives some scenarios values of very different sizes, and some others a small window.
fn vary_sizes(plan: &mut Plan, (setup, pace): (&Setup, &Pace), capacity: &Capacity, rng: &mut Rng) {
    let (settings, keys) = (&mut plan.settings, u64::from(KEYS[0]));
    if settings.at(&["workload", "other_values"]).is_some() {
        return;
    }
    // Half of the values have one of the sizes, so one in eight has the large one.
    let mean = |large: u64| large / 8 + (1 << 10);
    let mut large = LARGE_SIZES.to_vec();
    large.retain(|(size, _)| pace.takes_any_value && capacity.carries(keys * mean(*size), None));
    if let Some(large) = rng.weighted(&large).filter(|_| rng.often(SIZES)) {
        let size = format!("{}KiB", large >> 10);
        let sizes = Vec::from_iter(SMALL_SIZES.into_iter().chain([&*size]));
        settings.set(&["workload", "other_values"], Some(sizes.into()));
        plan.mean_value_bytes += mean(large);
        return;
    }
    let bytes = u64::from(KEYS[2]) * (RECORD_BYTES + plan.mean_value_bytes);
    if !setup.contract.hosts_programs
        && settings.at(&["network", "window"]).is_none()
        && capacity.carries(bytes, Some(SMALL_WINDOW_BYTES))
        && rng.often(SMALL_WINDOW)
    {
        let window = text(format!("{}KiB", SMALL_WINDOW_BYTES >> 10));
        settings.set(&["network", "window"], window);
    }
}

/// The operations of the file, with weights that suit episodes.
fn mix(setup: &Setup, rng: &mut Rng) -> Table {
    let (workload, mut mix) = (&setup.workload, Table::new());
    for ((name, kind), weight) in setup
        .operations
        .iter()
        .zip(&workload.kinds)
        .zip(&workload.mix)
    {
        let weight = match kind {
            OpKind::Read => rng.one(&[2, 4]),
            _ if *weight == 0 => continue,
            _ if name == "put" => 6,
            OpKind::Admin => 1,
            _ => rng.one(&[1, 2, 3, 4]),
        };
        mix.insert(name.to_string(), weight.into());
    }
    mix
}
