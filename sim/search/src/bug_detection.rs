//! Bug-detection benchmark: how many generated scenarios it takes to find each injected bug.

use std::hash::Hasher;
use std::ops::{ControlFlow, Range};

use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::Verdict;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::world::runtime::Backend;
use rustc_hash::FxHasher;

use super::generator::Generator;
use super::in_order;
use super::seeds::Seeds;
use super::shrink::Shrinker;
use super::sweep;

/// Default for the largest number of seeds of a sweep for one bug.
pub const SEEDS: u64 = 10_000;

/// Budget for shrinking a failure, in events: a second or two on two cores. `netsplit shrink` takes longer, and finds less.
pub const EVENTS: u64 = 3_000_000;

/// Detection of a bug by a sweep.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Detection {
    /// Number of seeds.
    pub seeds: u64,
    /// Violated guarantee or invariant.
    pub broken: String,
    /// Number of faults in the shrunk scenario.
    pub faults: usize,
    /// Number of servers and clients in it.
    pub nodes: usize,
}

/// Control run: whether the scenario of a seed passes without the bug.
fn holds_without(generator: Generator, seed: u64) -> Result<bool, ScenarioError> {
    let scenario = generator.read(seed)?;
    Ok(scenario.run(seed, Backend::Default).violations.is_empty())
}

/// Number of generated scenarios whose text is in the fingerprint. A change of the generator leaves many as they are.
const FINGERPRINTED: u64 = 32;

/// Fingerprint of what the benchmark depends on: the first generated scenarios, and for each bug the digest of the first one. It
/// changes only if behaviour does.
///
/// # Errors
/// If the mode refuses every scenario that is generated for a seed.
pub fn inputs(mode: &dyn AnyMode, threads: usize) -> Result<String, ScenarioError> {
    let bugs = mode.bugs();
    let run = |place: usize| {
        let source = mode.draw(0, Some(bugs[place]))?;
        let run = mode.read(&source)?.run(0, Backend::Default);
        Ok((source.text, run.digest))
    };
    let (mut hasher, mut wrong) = (FxHasher::default(), None);
    for seed in 1..FINGERPRINTED {
        hasher.write(mode.draw(seed, None)?.text.as_bytes());
    }
    in_order(bugs.len(), threads, run, |run| match run {
        Ok((text, digest)) => {
            hasher.write(text.as_bytes());
            hasher.write_u64(digest);
            ControlFlow::Continue(())
        }
        Err(problem) => {
            wrong = Some(problem);
            ControlFlow::Break(())
        }
    });
    wrong.map_or_else(|| Ok(format!("{:016x}", hasher.finish())), Err)
}

/// Searches for a bug with these seeds; `None` if none shows it. The generator injects no bug itself.
///
/// # Errors
/// If the mode refuses every scenario that is generated for a seed.
pub fn detect(
    generator: Generator,
    bug: &str,
    seeds: Range<u64>,
    shrinker: &Shrinker<'_>,
) -> Result<Option<Detection>, ScenarioError> {
    let (mut first, mut wrong) = (None, None);
    let (from, buggy) = (seeds.start, generator.with_bug(Some(bug)));
    sweep::sweep(buggy, &Seeds::new(seeds, shrinker.threads), |swept| {
        if swept.verdict != Verdict::Violated {
            return ControlFlow::Continue(());
        }
        match holds_without(generator, swept.seed) {
            // A failure that also occurs without the bug is no detection.
            Ok(false) => return ControlFlow::Continue(()),
            Ok(true) => first = Some(swept.seed),
            Err(problem) => wrong = Some(problem),
        }
        ControlFlow::Break(())
    })?;
    if let Some(problem) = wrong {
        return Err(problem);
    }
    let Some(seed) = first else { return Ok(None) };
    let failure = shrinker.first(&buggy.draw(seed)?, seed)?;
    let smallest = failure.map(|failure| shrinker.shrink(failure, |_| {}));
    Ok(smallest.map(|smallest| Detection {
        seeds: seed - from + 1,
        broken: smallest.run.violations[0].broken.to_owned(),
        faults: smallest.faults_struck(),
        nodes: smallest.nodes,
    }))
}
