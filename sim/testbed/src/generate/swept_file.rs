//! Scenarios that keep the system, the settings and the expectations of a file, and have generated faults.

use std::collections::BTreeSet;

use netsplit::{GeneratorConfig, NodeId, Span, SpanRange};
use netsplit_format::document::Document;
use toml::{Table, Value};

use super::outline::Shape;
use super::scale::Scale;
use super::theme::Themed;
use super::{Overrides, ScenarioGenerator, fault_kinds, faults, is_fault_free, path_of, survives};
use crate::faults::kinds;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, ScenarioError, Setup, Source};

/// Every so many seeds one has dense faults. They are rarer than in other modes, since each restart of a program is costly.
const DENSE: u64 = 3;

/// The start of the fault phase that has no faults, as a part of it. There the system starts, and each kind of operation can succeed.
const CALM_START: u64 = 4;

/// Limit for the difference between wall clocks. A program declares none, and few are made for steps of an hour.
const CLOCKS_APART: Span = Span::secs(12);

/// The clients are ours, so no fault needs to strike them.
const GENERATOR: GeneratorConfig = GeneratorConfig {
    clients: 0,
    ..GeneratorConfig::DEFAULT
};

/// Keys with which a file depends on its latency and on the time of a sync.
const DEPEND_ON_DELAYS: [&[&str]; 5] = [
    &["machine"],
    &["expect", "unavailable"],
    &["expect", "recovers_within"],
    &["expect", "rate"],
    &["expect", "latency"],
];

/// A file that describes a system of programs.
pub(super) struct SweptFile {
    /// The file as its faults see it.
    setup: Setup,
    /// Time before the first fault.
    calm: Span,
    document: Document,
    /// Names under `survives` of the faults that its servers cannot have.
    unfit: Vec<String>,
}

impl ScenarioGenerator {
    /// Keeps the file of `setup`, and replaces its faults by those of the kinds that the system `survives`.
    ///
    /// # Errors
    /// If its servers can have none of them.
    pub fn of_file(
        mut mode: ModeInfo,
        setup: &Setup,
        survives: &[&str],
        seed: u64,
    ) -> Result<ScenarioGenerator, ScenarioError> {
        mode.has_disks = survives::has_disks(&mode);
        mode.events.clear();
        let facts = &mut mode.facts;
        facts.excluded_faults.extend(survives::excluded(survives));
        (facts.runs_programs, facts.generator, facts.messages) = (true, &GENERATOR, &[]);
        // Faults break the streams of clients, but put none of them on a side of a partition.
        (facts.has_clients, facts.client_streams) = (false, facts.streams);
        let (mut setup, calm) = (setup.clone(), setup.length / CALM_START);
        (setup.length, setup.workload.clients) = (setup.length - calm, 1);
        setup.contract.fault_model.clocks_apart = Some(CLOCKS_APART);
        setup.clock.offset = Span::ZERO;

        let possible = fault_kinds::possible(&mode, &setup);
        if possible.is_empty() && !survives.is_empty() {
            let options = netsplit_format::file::read(&setup.source)?.1;
            let place = options.map(|options| options.place_of("survives"));
            let message = "invalid value of the option `survives`";
            let help = format!(
                "these faults need {}: add that, or a fault such as `crash`",
                lacks(survives[0])
            );
            return Err(ScenarioError::new(&setup.source, place, message).help(help));
        }
        let fits = |name: &str| possible.iter().any(|kind| survives::covers(&[name], kind));
        let unfit = survives.iter().filter(|name| !fits(name));
        let file = SweptFile {
            unfit: unfit.map(ToString::to_string).collect(),
            document: Document::read(&setup.source)?,
            setup,
            calm,
        };
        Ok(ScenarioGenerator {
            file: Some(file),
            ..ScenarioGenerator::new(mode, seed, Overrides::default())
        })
    }

    /// A sentence for each setting of the swept file that the generated scenarios lack.
    pub(crate) fn left_out(&self) -> Vec<String> {
        let Some(file) = &self.file else {
            return Vec::new();
        };
        let (setup, mut sentences) = (&file.setup, Vec::new());
        let quoted = |names: BTreeSet<String>| {
            (!names.is_empty()).then(|| format!("`{}`", Vec::from_iter(names).join("`, `")))
        };
        let violated = setup.expect.violated.iter().map(ToString::to_string);
        sentences.extend(quoted(violated.collect()).map(|names| {
            format!("the file expects its own faults to violate {names}; the sweep has others, and reports each violation as a failure")
        }));
        let possible = fault_kinds::possible(&self.mode, setup);
        let own = setup.faults.iter().zip(&setup.fault_keys);
        let own =
            own.filter(|(spec, key)| !spec.is_step() && possible.iter().all(|it| it.key != **key));
        sentences.extend(quoted(own.map(|(_, key)| key.to_string()).collect()).map(|names| {
            format!("the sweep replaces the faults of the file by those under `survives`, and so has no {names}")
        }));
        let is_written = file.document.at(&["options", "survives"]).is_some();
        for need in
            BTreeSet::from_iter(file.unfit.iter().filter(|_| is_written).map(|it| lacks(it)))
        {
            let names = quoted(
                file.unfit
                    .iter()
                    .filter(|it| lacks(it) == need)
                    .cloned()
                    .collect(),
            );
            sentences
                .extend(names.map(|names| format!("the sweep has no {names}: that needs {need}")));
        }
        sentences
    }
}

impl SweptFile {
    /// The scenario of a seed and its story. It has no `violated`, which is about the faults of the file.
    pub(super) fn scenario(
        &self,
        mode: &ModeInfo,
        seed: u64,
    ) -> Result<(Document, String), ScenarioError> {
        let mut document = self.document.with_faults(Vec::new());
        let (mut setup, mut rng) = (self.setup.clone(), Rng::of_scale(seed));
        vary_delays(&mut document, &mut setup, mode, &mut rng);
        if document.at(&["expect", "violated"]).is_some() {
            document.set(&["expect", "violated"], None);
            document.set(&["expect", "beyond_fault_model"], Some(true.into()));
        }
        let seeds = format!("{seed}..{}", seed.saturating_add(1));
        document.set(&["seeds"], Some(seeds.into()));
        if !is_fault_free(seed) {
            let mut faults = draw_faults(mode, &setup, seed)?;
            let has_patterns = |id: &NodeId| {
                mode.servers
                    .iter()
                    .any(|it| it.letter == id.letter() && !it.operable.damaged_files.is_empty())
            };
            let chosen = Vec::from_iter(setup.servers.iter().copied().filter(has_patterns));
            let victim = rng
                .one(if chosen.is_empty() {
                    &setup.servers
                } else {
                    &chosen
                })
                .to_string();
            for fault in &mut faults {
                fit(fault, self.calm, &victim);
            }
            give_ids(&mut faults, &document);
            document = document.with_faults(faults);
            document.set(&["expect", "all_faults"], Some(false.into()));
        }
        let story = match &setup.source.path {
            path if *path == path_of(mode, seed) => format!("Generated from seed {seed}."),
            path => format!("Generated from {path} with seed {seed}."),
        };
        Ok((document, story))
    }
}

/// What a system needs for the faults with this name under `survives`.
fn lacks(name: &str) -> &'static str {
    kinds()
        .find(|it| it.key == name)
        .map_or("more servers", |it| it.lacks)
}

/// The faults of a seed. A draw can come out empty, for example if no dense fault is of a kind that the system survives.
fn draw_faults(mode: &ModeInfo, setup: &Setup, seed: u64) -> Result<Vec<Table>, ScenarioError> {
    let draw = |attempt| {
        let mut shape = Shape::default();
        if seed % DENSE == 1 && attempt == 0 {
            shape.scale = Scale::Dense;
        }
        let themed = Themed::choose(mode, seed, attempt, None);
        let sources = [Rng::new(seed, attempt), Rng::of_dense(seed, attempt)];
        faults::of_scenario(mode, setup, shape, themed, sources)
    };
    let text = (0..super::ATTEMPTS).map(draw).find(|text| !text.is_empty());
    let source = Source::new(path_of(mode, seed), text.unwrap_or_default());
    Ok(Document::read(&source)?.faults())
}

/// Moves a fault behind the calm start. Only the `victim` loses what is on its disk.
fn fit(fault: &mut Table, calm: Span, victim: &str) {
    let at = fault.get("at").and_then(|at| at.as_str()?.parse().ok());
    if let Some(SpanRange { min, max }) = at {
        let at = SpanRange::new(min + calm, max + calm);
        fault.insert("at".into(), at.to_string().into());
    }
    for kind in kinds().filter(|kind| kind.loses_data) {
        match fault.get_mut(kind.key) {
            Some(Value::Table(table)) => drop(table.insert("on".into(), victim.into())),
            Some(target) => *target = victim.into(),
            None => {}
        }
    }
}

/// Varies the latency and the time of a sync, unless the file sets them or depends on them.
fn vary_delays(document: &mut Document, setup: &mut Setup, mode: &ModeInfo, rng: &mut Rng) {
    let latency = rng.one(&["100us..1ms", "1ms..5ms", "1ms..5ms", "5ms..20ms"]);
    let flush = rng.one(&["200us..1ms", "1ms..5ms", "5ms..30ms"]);
    if DEPEND_ON_DELAYS
        .iter()
        .any(|path| document.at(path).is_some())
    {
        return;
    }
    let mut fill = |path: [&str; 2], value: &str| {
        let is_free = document.at(&path).is_none();
        if is_free {
            document.set(&path, Some(value.into()));
        }
        is_free
    };
    // A slow way to the clients would hide stale reads. The `latency` of a file is that of its clients too.
    if fill(["network", "latency"], latency) {
        fill(["network", "client_latency"], "100us..500us");
    }
    if mode.has_disks && fill(["disk", "flush"], flush) {
        setup.disk.flush = flush.parse().unwrap_or(setup.disk.flush);
    }
}

/// Gives faults the `id`s that no step has, if steps name theirs.
fn give_ids(faults: &mut [Table], document: &Document) {
    let steps = document.at(&["step"]).and_then(Value::as_array);
    let steps = steps.map_or(&[][..], Vec::as_slice);
    let ids = steps.iter().filter_map(|step| step.get("id")?.as_integer());
    // A step without an `id` takes the one after that of the table before it.
    if let Some(last) = ids.max() {
        for (fault, id) in faults.iter_mut().zip(last + steps.len() as i64..) {
            fault.insert("id".into(), id.into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::link_rule::LinkFault;
    use crate::faults::{Facility, Fault, FaultKind, PACKET_FAULTS};
    use crate::generate::survivable;
    use crate::kv_mode::KvMode;

    fn mode() -> ModeInfo {
        ModeInfo::of::<KvMode>()
    }

    /// Some scenarios for three servers, each of which must be valid.
    fn scenarios(survives: &[&str], seeds: u64) -> Vec<Setup> {
        let text = "mode = 'kv'\nnodes = 3\nseeds = '0..1'\nduration = '8s'\nexpect.beyond_fault_model = true\n\
                    workload = { clients = 3, rate = '10/s', keys = 1, mix = { put = 1 } }";
        let read = |source: Source| (mode().read)(&source);
        let mut file = read(Source::new("file.toml", text)).unwrap();
        file.contract.fault_model.lost_servers = u32::MAX;
        file.contract.fault_model.lying_flushes = true;
        let generator = |seed| ScenarioGenerator::of_file(mode(), &file, survives, seed).unwrap();
        Vec::from_iter((0..seeds).map(|seed| generator(seed).read(&read).unwrap()))
    }

    fn keys(survives: &[&str], seeds: u64) -> Vec<String> {
        let scenarios = scenarios(survives, seeds);
        let keys = scenarios.iter().flat_map(|setup| &setup.fault_keys);
        Vec::from_iter(BTreeSet::from_iter(keys.map(ToString::to_string)))
    }

    #[test]
    fn every_kind_of_fault_reaches_a_file_that_names_it() {
        for name in survivable(&mode()) {
            let key = if PACKET_FAULTS.contains(&name) {
                "flaky_link"
            } else {
                name
            };
            assert!(keys(&[name], 4).contains(&key.to_owned()), "{name}");
        }
    }

    #[test]
    fn new_fault_of_links_or_processes_reaches_a_file_unasked() {
        let is_usual = |needs| survives::covers(&["partition", "crash"], &FaultKind::on(needs));
        assert!(is_usual(Facility::Links) && is_usual(Facility::Processes));
        assert!(!is_usual(Facility::Disk) && !is_usual(Facility::Clock));
        let usual = ["crash", "crash_at", "partition", "rolling"];
        assert_eq!(keys(&["partition", "crash"], 40), usual);
        assert_eq!(keys(&["partition"], 40), ["partition"]);
        assert!(keys(&[], 2).is_empty());
    }

    #[test]
    fn faults_spare_the_start_the_clients_and_all_disks_but_one() {
        for setup in scenarios(&survivable(&mode()), 100) {
            let (text, mut victims) = (&setup.source.text, Vec::new());
            assert!(
                !text.contains("\"c1") && !text.contains("\"clients"),
                "{text}"
            );
            for (fault, key) in setup.faults.iter().zip(&setup.fault_keys) {
                assert!(fault.at.min >= Span::secs(2), "{text}");
                if let Fault::Links {
                    from, to, effect, ..
                } = &fault.kind
                {
                    let loses = match effect {
                        LinkFault::PacketFaults(it) => it.loss.max(it.corrupt).0 > 0,
                        other => *other == LinkFault::Drop,
                    };
                    assert!(!loses || from.is_some() && to.is_some(), "{text}");
                }
                if kinds().any(|kind| kind.loses_data && kind.key == *key) {
                    victims.extend(fault.kind.groups()[0]);
                }
            }
            victims.dedup();
            assert!(victims.len() <= 1, "{text}");
        }
    }
}
