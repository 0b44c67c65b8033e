//! Chooses the test commands of a run. The first seeds take the choices in turn, so that a known number of them runs every command.

use netsplit::{NodeId, SortedSet};
use netsplit_testbed::random::Stream;

use super::commands::Kind;

/// A test command of a node.
#[derive(Clone)]
pub(crate) struct Test {
    pub(crate) node: NodeId,
    /// Its index among those of the node.
    pub(crate) index: usize,
    pub(crate) template: String,
    pub(crate) kind: Kind,
    pub(crate) name: String,
    /// Whether the file accepts that it never ends.
    pub(crate) may_be_killed: bool,
}

/// The commands of one run.
#[derive(Default)]
pub(crate) struct Selection {
    pub(super) first: Option<Test>,
    /// The only driver, which runs once.
    pub(super) singleton: Option<Test>,
    /// The other drivers, and the `anytime_` commands.
    pub(super) repeated: Vec<Test>,
    pub(super) last: Option<Test>,
    /// The `eventually_` command that takes the place of a `finally_` one after a command was killed.
    pub(super) fallback: Option<Test>,
}

/// The names of the commands of some kinds, each once.
fn names<'a>(tests: &[(&'a str, Kind)], kinds: &[Kind]) -> Vec<&'a str> {
    let own = tests.iter().filter(|(_, kind)| kinds.contains(kind));
    Vec::from_iter(SortedSet::from_iter(own.map(|(name, _)| *name)))
}

/// The choices of a template for its first command, its drivers and its last command. `None` stands for the drivers that are repeated.
fn choices<'a>(tests: &[(&'a str, Kind)]) -> [Vec<Option<&'a str>>; 3] {
    let some = |kinds: &[Kind]| Vec::from_iter(names(tests, kinds).into_iter().map(Some));
    let mut drivers = some(&[Kind::Singleton]);
    drivers.extend((!some(&[Kind::Parallel, Kind::Serial]).is_empty()).then_some(None));
    [
        some(&[Kind::First]),
        drivers,
        some(&[Kind::Eventually, Kind::Finally]),
    ]
}

/// How many seeds from 0 on run each of these commands, which have a template, a name and a kind.
pub(crate) fn seeds_to_run_all(tests: &[(String, String, Kind)]) -> usize {
    let templates = SortedSet::from_iter(tests.iter().map(|(template, ..)| template));
    let rounds = |template: &&String| {
        let own = tests.iter().filter(|test| test.0 == **template);
        choices(&Vec::from_iter(
            own.map(|(_, name, kind)| (name.as_str(), *kind)),
        ))
        .map(|all| all.len())
    };
    (templates.len() * templates.iter().flat_map(rounds).max().unwrap_or(0).max(1)).max(1)
}

/// One of the tests that fit, by a draw.
pub(super) fn choose(
    tests: &[Test],
    draws: &mut Stream,
    fits: impl Fn(&Test) -> bool,
) -> Option<Test> {
    let all = Vec::from_iter(tests.iter().filter(|test| fits(test)));
    all.get(draws.next_draw().below(all.len().max(1) as u64) as usize)
        .copied()
        .cloned()
}

impl Selection {
    pub(super) fn of_seed(seed: u64, mut tests: Vec<Test>, draws: &mut Stream) -> Selection {
        let templates = Vec::from_iter(SortedSet::from_iter(
            tests.iter().map(|test| test.template.clone()),
        ));
        let count = templates.len().max(1) as u64;
        tests.retain(|test| test.template == templates[(seed % count) as usize]);
        let kinds = Vec::from_iter(tests.iter().map(|test| (test.name.as_str(), test.kind)));
        let [first, singleton, last] = choices(&kinds).map(|all| {
            let (round, choices) = (seed / count, all.len() as u64);
            let drawn = draws.next_draw().below(choices.max(1));
            let name = (*all.get(if round < choices { round } else { drawn } as usize)?)?;
            choose(&tests, draws, |test| test.name == name)
        });
        let fallback = choose(&tests, draws, |test| test.kind == Kind::Eventually);
        let is_repeated = |test: &Test| {
            test.kind == Kind::Anytime
                || singleton.is_none() && [Kind::Parallel, Kind::Serial].contains(&test.kind)
        };
        tests.retain(is_repeated);
        Selection {
            first,
            singleton,
            repeated: tests,
            last,
            fallback,
        }
    }

    /// The commands of a run that shows how long one of them takes. A driver runs alone, and a last command after the usual drivers.
    pub(super) fn around(name: &str, mut tests: Vec<Test>, draws: &mut Stream) -> Selection {
        let Some(test) = choose(&tests, draws, |test| test.name == name) else {
            return Selection::default();
        };
        tests.retain(|other| other.template == test.template);
        let usual = Selection::of_seed(0, tests, draws);
        match test.kind {
            Kind::Eventually | Kind::Finally => Selection {
                last: Some(test),
                ..usual
            },
            _ => Selection {
                first: usual.first,
                singleton: Some(test),
                ..Selection::default()
            },
        }
    }
}
