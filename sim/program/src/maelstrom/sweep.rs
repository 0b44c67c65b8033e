//! Scenarios from seeds. They resemble Maelstrom's tests: faults are those that the program should survive.

use netsplit_format::source::quoted;
use netsplit_testbed::generate::{Overrides, ScenarioGenerator};
use netsplit_testbed::random::{Key, Purpose};
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::{AnyMode, Source};
use netsplit_workloads::{Keys, Limits, Workload};

use super::any_mode::Programs;
use super::options::Options;

/// Faults that need not be named under `survives`.
pub(super) const USUAL_FAULTS: [&str; 2] = ["partition", "slow_link"];

/// The seed whose nodes, network and load are measured for the pace of all, and surveyed.
const PACED_SEED: u64 = 0;

/// The generator of a seed.
pub(super) fn generator(
    seed: u64,
    overrides: Overrides,
) -> Result<ScenarioGenerator, ScenarioError> {
    // Wrong options stay in the scenario, so that its reader reports them.
    let options: Options = toml::from_str(&overrides.options.join("\n")).unwrap_or_default();
    let survives = [&USUAL_FAULTS[..], &options.survives.names()].concat();
    let of_system = |system: u64, overrides| {
        let scenario = Programs.read(&without_faults(system, overrides, options.workload.0));
        let scenario =
            scenario.map_err(|error| error.within("scenario generated with --option"))?;
        ScenarioGenerator::of_file(Programs.info(), scenario.setup(), &survives, seed)
    };
    let mut generator = of_system(seed, overrides)?;
    if generator.needs_survey() {
        generator = of_system(PACED_SEED, overrides)?;
    }
    let usual = Programs.read(&without_faults(
        PACED_SEED,
        Overrides {
            bug: None,
            ..overrides
        },
        options.workload.0,
    ))?;
    let lease = options
        .workload
        .0
        .has_leases
        .then_some(Limits::default().lease);
    let generator = generator.paced(&crate::pace::of(&Programs, usual.setup()));
    Ok(crate::pace::surveyed(
        &Programs,
        generator.with_leases(lease),
    ))
}

/// The nodes, the network and the load of a seed.
fn without_faults(seed: u64, overrides: Overrides, workload: &Workload) -> Source {
    let mut draws = Key::new(seed, Purpose::Scenario(0)).stream();
    let mut below = |end: usize| draws.next_draw().below(end as u64) as usize;
    let nodes = [2, 3, 3, 4, 5, 5][below(6)];
    let (rates, latencies): (_, &[&str]) = match workload.name {
        "broadcast" | "g-set" | "echo" => (
            10..51,
            &["100us..1ms", "1ms..5ms", "5ms..20ms", "50ms..100ms"],
        ),
        // An operation may take many round trips to a service.
        _ => (20..151, &["100us..1ms", "100us..1ms", "1ms..5ms"]),
    };
    let clients = match workload.keys {
        Keys::Required => nodes * 2,
        _ => nodes * (1 + below(2)),
    };
    let (seconds, rate) = (8 + below(13), rates.start + below(rates.len()));
    let (latency, options) = (
        latencies[below(latencies.len())],
        overrides.options.join("\n"),
    );
    let bug = overrides.bug.map(|bug| format!("bug = {}\n", quoted(bug)));
    let text = format!(
        "mode = \"program\"\nnodes = {nodes}\nseeds = \"0..1\"\nduration = \"{seconds}s\"\n{}\n\
         [network]\nlatency = \"{latency}\"\nclient_latency = \"100us..500us\"\n\n[options]\n{options}\n\n\
         [workload]\nclients = {clients}\nrate = \"{rate}/s\"\n",
        bug.unwrap_or_default()
    );
    Source::new(format!("program-{seed}.toml"), text)
}

#[cfg(all(test, target_os = "linux", target_arch = "x86_64"))]
mod tests {
    use netsplit_testbed::generate::survivable;

    use super::*;

    /// Keys of the faults in the scenarios of many seeds, all of which must be valid.
    fn keys(survives: &[&str]) -> Vec<String> {
        let options = &[
            "command = 'true'".into(),
            "workload = 'echo'".into(),
            format!("survives = {survives:?}"),
        ];
        let mut keys = std::collections::BTreeSet::new();
        for seed in 0..30 {
            let scenario = Programs.read_generated(seed, Overrides { bug: None, options });
            let scenario = scenario.expect("it is valid");
            let setup = scenario.setup();
            // The fault phase may end before a rolling restart does.
            let is_rolling = setup.source.text.contains("rolling =");
            assert!(
                setup.warnings.is_empty() || is_rolling,
                "{:?}",
                setup.warnings
            );
            keys.extend(setup.fault_keys.iter().map(ToString::to_string));
        }
        keys.into_iter().collect()
    }

    #[test]
    fn sweeps_have_partitions_and_delays_unless_told() {
        assert_eq!(keys(&[]), USUAL_FAULTS);
        assert_eq!(
            keys(&["crash"]),
            ["crash", "partition", "rolling", "slow_link"]
        );
        let all = keys(&survivable(&Programs.info()));
        assert!(all.len() > 10 && !all.concat().contains("disk"), "{all:?}");
    }
}
