//! Themes of generated scenarios.
//!
//! The choices of a theme come from a random source of their own. So a theme that is added to a mode changes only the
//! scenarios that have one.

use netsplit::generator::Theme;

use super::Rng;
use super::bandwidth::Limited;
use super::option_lines::{lines_of, option_key, set_option};
use crate::scenario::ModeInfo;

/// Percentage of scenarios with a theme.
const SHARE: usize = 90;
/// Percentage of a theme's options that are set.
const OPTIONS: usize = 75;

/// Theme of one scenario.
pub(super) struct Themed {
    pub(super) theme: Theme,
    rng: Rng,
}

impl Themed {
    /// Theme of a scenario, if it has one. A mode without themes gets one whose faults wait for random events, if it has any.
    pub(super) fn choose(
        mode: &ModeInfo,
        seed: u64,
        attempt: u32,
        limited: Option<&Limited>,
    ) -> Option<Themed> {
        let mut rng = Rng::of_attempt("theme", seed, attempt);
        if !rng.often(SHARE) {
            return None;
        }
        let of_limit = limited.map_or(&[][..], |it| it.limit.options);
        let is_taken = |line| lines_of(of_limit).any(|it| option_key(it) == option_key(line));
        let mut themes = mode.themes.to_vec();
        themes.retain(|theme| !lines_of(theme.required_options).any(is_taken));
        let theme = match &themes[..] {
            [] => Theme::DEFAULT,
            themes => rng.one(themes),
        };
        Some(Themed { theme, rng })
    }

    /// The mode without the faults that the theme excludes, if there are any.
    pub(super) fn narrow(&self, mode: &ModeInfo) -> Option<ModeInfo> {
        let excluded = self.theme.excluded_faults;
        (!excluded.is_empty()).then(|| {
            let mut mode = mode.clone();
            mode.facts.excluded_faults.extend(excluded);
            mode
        })
    }

    /// Name of the theme, for the first line of the file.
    pub(super) fn title(&self) -> String {
        match self.theme.name {
            "" => String::new(),
            name => format!(", theme: {name}"),
        }
    }

    /// Cluster size, if the theme has its own.
    pub(super) fn nodes(&mut self) -> Option<&'static str> {
        (!self.theme.nodes.is_empty()).then(|| self.rng.one(self.theme.nodes))
    }

    /// Replaces lines of `[options]` by those of the theme with the same key.
    pub(super) fn set_options(&mut self, lines: &mut Vec<&'static str>) {
        for group in self.theme.options {
            if self.rng.often(OPTIONS) {
                group.lines().for_each(|line| set_option(lines, line));
            }
        }
        lines_of(self.theme.required_options).for_each(|line| set_option(lines, line));
    }

    /// Sets the weights of operations.
    pub(super) fn set_operations(&self, mix: &mut Vec<(&str, u32)>) {
        for (name, weight) in self.theme.operations {
            mix.retain(|(other, _)| other != name);
            mix.push((name, *weight));
        }
    }
}
