//! Bounds on performance under `[expect]`.

use std::ops::Range;

use netsplit_format::file::{ExpectFile, PercentilesFile};
use toml::Spanned;

use super::ScenarioError;
use super::validator::Validator;
use crate::setup::bounds::{LeastRate, MostTimes, PerformanceBounds};

impl Validator<'_> {
    pub(super) fn bounds(&self, file: &ExpectFile) -> Result<PerformanceBounds, ScenarioError> {
        let of_rate = file.replicated_rate.as_ref().map(Spanned::span);
        if let Some(place) = of_rate.or(file.lag.as_ref().map(Spanned::span))
            && !self.mode.measures_replication
        {
            let message = format!("{} does not measure replication", self.mode.name);
            let help = "leave this out; `rate` and `latency` bound what the clients see";
            return Err(self.at(place, message).help(help));
        }
        let rate = |rate: &Option<Spanned<String>>| rate.as_ref().map(|it| self.least_rate(it));
        Ok(PerformanceBounds {
            rate: rate(&file.rate).transpose()?,
            replicated_rate: rate(&file.replicated_rate).transpose()?,
            latency: self.most_times(file.latency.as_ref())?,
            lag: self.most_times(file.lag.as_ref())?,
        })
    }

    /// Refuses a bound under `violated` that is not set. The bounds are the last of `names`; an invariant may have the name of one.
    pub(super) fn check_violated_bounds(
        &self,
        bounds: &PerformanceBounds,
        (violated, place): (&[usize], Range<usize>),
        names: &[&str],
    ) -> Result<(), ScenarioError> {
        let first = names.len() - PerformanceBounds::NAMES.len();
        let is_named = |name: &&str| {
            violated
                .iter()
                .any(|at| *at >= first && names[*at] == *name)
        };
        let Some(name) = bounds.unset().find(is_named) else {
            return Ok(());
        };
        let error = self.at(
            place,
            format!("`{name}` cannot be violated, since it is not set"),
        );
        Err(error.help(format!("set `{name}` under [expect], or leave it out here")))
    }

    fn least_rate(&self, rate: &Spanned<String>) -> Result<LeastRate, ScenarioError> {
        let help = "a rate above zero, up to a million a second: \"200/s\" or \"30/min\"";
        let time = self.interval(rate, LeastRate::COUNT);
        let wrong = |_| {
            self.at(
                rate.span(),
                format!("`{}` is no bound on a rate", rate.get_ref()),
            )
        };
        Ok(LeastRate {
            time: time.map_err(wrong).map_err(|error| error.help(help))?,
            text: rate.get_ref().clone(),
        })
    }

    fn most_times(
        &self,
        file: Option<&Spanned<PercentilesFile>>,
    ) -> Result<MostTimes, ScenarioError> {
        let Some(file) = file else {
            return Ok(Vec::new());
        };
        let PercentilesFile { p50, p99, max, .. } = *file.get_ref();
        let all = [("p50", 50, p50), ("p99", 99, p99), ("max", 100, max)].into_iter();
        let set = all.filter_map(|(name, percent, most)| Some((name, percent, most?)));
        let set: MostTimes = set.collect();
        if set.is_empty() {
            let error = self.at(file.span(), "this table bounds nothing");
            return Err(error.help("set `p50`, `p99` or `max`: { p99 = \"50ms\" }"));
        }
        Ok(set)
    }
}
