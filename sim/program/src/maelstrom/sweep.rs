//! Scenarios from seeds. They resemble Maelstrom's tests: faults are those that the program should survive.

use std::fmt::Write;

use netsplit::{NodeId, Span, SpanRange};
use netsplit_testbed::Source;
use netsplit_testbed::generate::{DenseFaults, Overrides};
use netsplit_testbed::random::{Key, Purpose, Stream};

use super::options::Options;

/// Every so many seeds one has no faults.
const FAULT_FREE: u64 = 16;

/// Faults by name, each with the ways to write it. The first `USUAL` ones need not be named under `survives`.
const FAULTS: &[(&str, &[&str])] = &[
    (
        "partition",
        &[
            r#"partition = "one""#,
            r#"partition = "halves""#,
            r#"partition = "bridge""#,
            r#"partition = "majorities_ring""#,
        ],
    ),
    (
        "slow_link",
        &[
            r#"slow_link = { from = "any", factor = 30 }"#,
            r#"slow_link = { from = "all", factor = 10 }"#,
        ],
    ),
    (
        "clog",
        &[
            r#"clog = { from = "any", to = "others" }"#,
            r#"clog = { from = "others", to = "any" }"#,
        ],
    ),
    (
        "partition_one_way",
        &[
            r#"partition_one_way = { from = "any", to = "others" }"#,
            r#"partition_one_way = { from = "others", to = "any" }"#,
        ],
    ),
    (
        "loss",
        &[
            r#"flaky_link = { from = "all", to = "all", loss = 0.05 }"#,
            r#"flaky_link = { from = "all", to = "all", loss = 0.3 }"#,
        ],
    ),
    (
        "duplicate",
        &[
            r#"flaky_link = { from = "all", to = "all", duplicate = 0.2 }"#,
            r#"flaky_link = { from = "all", to = "all", late_duplicate = 0.1 }"#,
        ],
    ),
    (
        "reorder",
        &[r#"flaky_link = { from = "all", to = "all", reorder = 0.3 }"#],
    ),
    ("pause", &[r#"pause = "any""#, r#"pause = "majority""#]),
    (
        "crash",
        &[
            r#"crash = "any""#,
            r#"crash = "any""#,
            r#"crash = "majority""#,
            r#"crash = "all""#,
        ],
    ),
    ("wipe", &[r#"wipe = "any""#]),
    (
        "step_clock",
        &[
            r#"step_clock = { on = "any", by = "-2s" }"#,
            r#"step_clock = { on = "any", by = "5s" }"#,
            r#"step_clock = { on = "any", by = "-50ms" }"#,
        ],
    ),
    ("freeze_clock", &[r#"freeze_clock = "any""#]),
];
const USUAL: usize = 2;

/// Names of the faults that sweeps generate unasked, and of the others.
pub(crate) fn fault_names() -> (Vec<&'static str>, Vec<&'static str>) {
    let mut usual = Vec::from_iter(FAULTS.iter().map(|it| it.0));
    let others = usual.split_off(USUAL);
    (usual, others)
}

/// Checks the names under `survives`.
pub(crate) fn check_faults(names: &[&str]) -> Result<(), String> {
    match names
        .iter()
        .find(|name| FAULTS.iter().all(|it| it.0 != **name))
    {
        Some(name) => Err(format!(
            "sweeps have no fault `{name}`; use any of {}",
            fault_names().1.join(", ")
        )),
        None => Ok(()),
    }
}

pub(crate) struct Choices(Stream);

impl Choices {
    pub(crate) fn of(seed: u64) -> Choices {
        Choices(Key::new(seed, Purpose::Scenario(0)).stream())
    }

    pub(crate) fn between(&mut self, least: u64, most: u64) -> u64 {
        least + self.0.next_draw().below(most - least + 1)
    }

    pub(crate) fn one<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.between(1, of.len() as u64) as usize - 1]
    }
}

/// The scenario of a seed. Wrong options stay in it, so that its reader reports them.
pub(crate) fn scenario(seed: u64, overrides: Overrides<'_>) -> Source {
    let lines = overrides.options.join("\n");
    let options: Options = toml::from_str(&lines).unwrap_or_default();
    let mut choices = Choices::of(seed);
    let nodes = choices.one(&[2, 3, 3, 4, 5, 5]);
    let (rates, latencies): (_, &[&str]) = match options.workload.0.name {
        "broadcast" | "g-set" | "echo" => (
            (10, 50),
            &["100us..1ms", "1ms..5ms", "5ms..20ms", "50ms..100ms"],
        ),
        // An operation may take many round trips to a service.
        _ => ((20, 150), &["100us..1ms", "100us..1ms", "1ms..5ms"]),
    };
    let clients = nodes
        * if options.workload.0.keys == netsplit_workloads::Keys::Required {
            2
        } else {
            choices.between(1, 2)
        };
    let (seconds, rate) = (choices.between(8, 20), choices.between(rates.0, rates.1));
    let (latency, end) = (choices.one(latencies), seed.saturating_add(1));
    let mut text = format!(
        "# Generated from seed {seed}.\nmode = \"program\"\nnodes = {nodes}\nseeds = \"{seed}..{end}\"\nduration = \"{seconds}s\"\n"
    );
    if let Some(bug) = overrides.bug {
        let _ = writeln!(text, "bug = {}", netsplit_format::source::quoted(bug));
    }
    let _ = write!(
        text,
        "\n[network]\nlatency = \"{latency}\"\nclient_latency = \"100us..500us\"\n\n[options]\n{lines}\n\n\
         [workload]\nclients = {clients}\nrate = \"{rate}/s\"\n"
    );
    if seed % FAULT_FREE != FAULT_FREE - 1 {
        let named = options.survives.names();
        text += &match is_dense(seed) {
            true => dense_faults(seed, &named, nodes, Span::secs(seconds)),
            false => faults(&mut choices, &named, nodes, seconds * 1000),
        };
        text += "\n[expect]\nall_faults = false\n";
    }
    Source::new(format!("program-{seed}.toml"), text)
}

/// Whether the scenario of a seed has [`DenseFaults`].
pub(crate) fn is_dense(seed: u64) -> bool {
    seed % 3 == 1
}

/// Many short faults, after a first quarter without any.
fn dense_faults(seed: u64, named: &[&str], nodes: u64, duration: Span) -> String {
    let usual = fault_names().0;
    let survives = |key: &str| {
        let name = if key == "late_duplicate" {
            "duplicate"
        } else {
            key
        };
        usual.contains(&name) || named.contains(&name)
    };
    let within = SpanRange::new(duration / 4, duration);
    let servers = Vec::from_iter((1..=nodes as u32).map(|it| NodeId::server(it).previous()));
    let mut faults = DenseFaults::new(&servers, within, Span::secs(1), &survives);
    faults.has_disks = named.contains(&"crash");
    faults.generate(seed)
}

/// One to four faults. The first quarter of the time has none, so that each kind of operation can succeed.
fn faults(choices: &mut Choices, named: &[&str], nodes: u64, millis: u64) -> String {
    // Partitions, and what the user has asked for, come twice as often.
    let mut kinds = Vec::from_iter(FAULTS[..USUAL].iter().chain(&FAULTS[..1]));
    let asked = FAULTS.iter().filter(|it| named.contains(&it.0));
    kinds.extend(asked.flat_map(|it| [it, it]));
    let mut text = String::new();
    for _ in 0..choices.between(1, 4) {
        let (name, ways) = *choices.one(&kinds);
        // The last two shapes need more nodes.
        let ways = if name == "partition" && nodes < 5 {
            &ways[..nodes.min(3) as usize]
        } else {
            ways
        };
        let at = choices.between(millis / 4, millis - millis / 8);
        let longest = choices.one(&[500, 2000, 8000]).min(millis - at);
        let (at, lasts) = (
            Span::millis(at),
            Span::millis(choices.between(longest / 4, longest)),
        );
        let _ = write!(
            text,
            "\n[[fault]]\nat = \"{at}\"\nfor = \"{lasts}\"\n{}\n",
            choices.one(ways)
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use netsplit_testbed::scenario::Scenario;

    use super::*;
    use crate::maelstrom::mode::Maelstrom;

    /// Keys of the faults in the scenarios of many seeds, all of which must be valid.
    fn keys(options: &[String]) -> Vec<&'static str> {
        let mut keys = std::collections::BTreeSet::new();
        for seed in 0..200 {
            let source = crate::file::with_mix(&scenario(seed, Overrides { bug: None, options }));
            let scenario = Scenario::<Maelstrom>::read(&source);
            let scenario = scenario.unwrap_or_else(|error| panic!("{}", error.in_one_line()));
            assert!(
                scenario.warnings.is_empty(),
                "{}",
                scenario.warnings[0].in_one_line()
            );
            keys.extend(&scenario.fault_keys);
        }
        keys.into_iter().collect()
    }

    #[test]
    fn sweeps_have_partitions_and_delays_unless_told() {
        assert_eq!(keys(&[]), ["partition", "slow_link"]);
        assert_eq!(
            keys(&["survives = \"crash\"".into()]),
            ["crash", "partition", "slow_link"]
        );
        assert_eq!(
            keys(&[format!("survives = {:?}", fault_names().1)]).len(),
            10
        );
    }
}
