//! The cases that `netsplit bench` measures for its report, or for a comparison with a baseline.

use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::ScenarioError;

use super::matrix::{self, Case, LoadLevel, Parameter};
use super::sync::{self, SyncCase};
use super::{Results, collect};

/// Cases to measure.
pub struct Selection<'a> {
    matrix: Vec<Case<'a>>,
    sync: Vec<SyncCase<'a>>,
}

impl<'a> Selection<'a> {
    /// Cases of the report. A mode that tracks replication is varied in its sync cases, and any other in the whole matrix.
    pub fn for_report(modes: &[&'a dyn AnyMode]) -> Selection<'a> {
        let mut selection = Selection {
            matrix: Vec::new(),
            sync: Vec::new(),
        };
        for &mode in modes {
            let mut cases = matrix::of(mode);
            if sync::is_tracked(mode) {
                let links = Parameter::Links.points(mode.load());
                let is_of_latency = |case: &Case<'_>| {
                    [LoadLevel::Steady, LoadLevel::Watched].iter().any(|level| {
                        let mut names = links.iter().map(|it| matrix::name(mode, *level, &it.1));
                        names.any(|name| name == case.name)
                    })
                };
                cases.retain(|case| case.is_watched || is_of_latency(case));
                selection.sync.extend(sync::cases(&[mode]));
            }
            selection.matrix.extend(cases);
        }
        selection
    }

    /// Cases of `--check`. A baseline without a sync case keeps its verdict, so that case is left out.
    pub fn for_check(modes: &[&'a dyn AnyMode], baseline: &Results) -> Selection<'a> {
        let matrix = modes.iter().flat_map(|mode| matrix::of(*mode));
        let mut sync = sync::cases(modes);
        sync.retain(|case| case.is_watched() && baseline.contains_key(&case.name));
        Selection {
            matrix: matrix.filter(|case| case.is_watched).collect(),
            sync,
        }
    }

    /// Number of cases.
    pub fn cases(&self) -> u64 {
        (self.matrix.len() + self.sync.len()) as u64
    }

    /// Measures the cases in parallel, and calls `done` after each.
    pub fn measure(
        &self,
        threads: usize,
        done: impl Fn() + Sync,
    ) -> Result<Results, ScenarioError> {
        let mut results = super::measure(&self.matrix, threads, &done)?;
        results.extend(collect(self.sync.len(), threads, |place| {
            let case = &self.sync[place];
            let figures = case.measure();
            done();
            (case.name.clone(), figures)
        })?);
        Ok(results)
    }
}
