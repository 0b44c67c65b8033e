//! The cases of a mode: its searches, its runs at full and at steady load, and those with a crash and a partition.

use netsplit::Span;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{ScenarioError, Source};

use super::Figures;
use super::metric::Metric;
use super::setting::{LINKS, Setting};
use super::subject::Subject;

/// Ending of the name of a case from which others differ in one parameter.
pub(super) const BASE: &str = "base";

/// A scenario of a mode, and what is measured in it.
#[derive(Clone)]
pub struct Case<'a> {
    /// Its name in the results.
    pub name: String,
    /// Whether `bench --check` measures it.
    pub is_checked: bool,
    pub(super) setting: Setting<'a>,
    pub(super) metric: Metric,
}

impl<'a> Case<'a> {
    /// All cases of a mode, each once.
    pub fn all(mode: &'a dyn AnyMode) -> Vec<Case<'a>> {
        let mut cases = vec![
            Case::saturated(mode),
            Case::failover(mode),
            Case::recovery(mode),
        ];
        cases.extend(LINKS.map(|link| Case::steady(mode, link)));
        cases.extend(LINKS.map(|link| Case::watched(mode, link)));
        for subject in Subject::all(mode) {
            cases.extend([subject.base(), subject.catch_up()]);
            let points = subject.questions().flat_map(|it| it.points(&subject));
            cases.extend(points.map(|(_, case)| case));
        }
        cases.sort_by(|one, other| one.name.cmp(&other.name));
        cases.dedup_by(|one, other| one.name == other.name);
        cases
    }

    /// A case of a group, such as `steady`. Its `variant` is [`BASE`], or says what differs from that.
    pub(super) fn new(
        group: &str,
        variant: &str,
        setting: Setting<'a>,
        metric: Metric,
    ) -> Case<'a> {
        Case {
            name: format!("{} {group}: {variant}", setting.mode.name()),
            is_checked: variant == BASE,
            setting,
            metric,
        }
    }

    /// As many writes as the system acknowledges, from clients that never pause.
    pub fn saturated(mode: &'a dyn AnyMode) -> Case<'a> {
        let setting = Setting {
            slowdown: Some(1),
            clients: 1_000,
            per_second: 1_000_000,
            keys: 1_000,
            length: Span::secs(2),
            ..Setting::steady(mode)
        };
        Case::new("saturated", BASE, setting, Metric::Load)
    }

    /// A thousand writes a second, over one of the [`LINKS`].
    pub fn steady(mode: &'a dyn AnyMode, link: (&str, Span)) -> Case<'a> {
        Case::over_link("steady", Setting::steady(mode), link)
    }

    /// The same with nine reads to one write, which show how stale the replicas are.
    pub fn watched(mode: &'a dyn AnyMode, link: (&str, Span)) -> Case<'a> {
        let setting = Setting {
            has_reads: true,
            ..Setting::steady(mode)
        };
        Case::over_link("watched", setting, link)
    }

    fn over_link(group: &str, base: Setting<'a>, (name, latency): (&str, Span)) -> Case<'a> {
        let variant = if latency == base.latency { BASE } else { name };
        Case::new(group, variant, Setting { latency, ..base }, Metric::Load)
    }

    /// The server with the leading role crashes for good.
    pub fn failover(mode: &'a dyn AnyMode) -> Case<'a> {
        let crash = format!("for = \"1m\"\ncrash = \"{}\"", mode.load().master);
        Case::with_fault(mode, "dies", (&crash, Span::secs(20)), Metric::Failover)
    }

    /// That server is partitioned from the others until the run ends.
    pub fn recovery(mode: &'a dyn AnyMode) -> Case<'a> {
        let length = Span::secs(5);
        let cut = partition(mode, length);
        Case::with_fault(mode, "was cut off", (&cut, length), Metric::Recovery)
    }

    fn with_fault(
        mode: &'a dyn AnyMode,
        verb: &str,
        (fault, length): (&str, Span),
        metric: Metric,
    ) -> Case<'a> {
        let (profile, steady) = (mode.load(), Setting::steady(mode));
        let setting = Setting {
            // The smallest cluster may not survive a crash.
            size: *profile.sizes.get(1).unwrap_or(&steady.size),
            clients: 20,
            per_second: 200,
            keys: 100,
            length,
            fault: Some(format!("at = \"{}\"\n{fault}", steady.warm_up())),
            ..steady
        };
        Case {
            name: format!("{} {} {verb}", mode.name(), profile.master),
            is_checked: true,
            setting,
            metric,
        }
    }

    /// Its scenario.
    ///
    /// # Errors
    /// If the mode refuses it, or cannot do its job in it. The figures would then count work that is left undone.
    pub fn scenario(&self) -> Result<Box<dyn Runnable>, ScenarioError> {
        let source = Source::new(format!("{}.toml", self.name), self.setting.text());
        let scenario = self.setting.mode.read(&source)?;
        let mut warnings = scenario.warnings().iter();
        match warnings.find(|it| it.is_misconfiguration()) {
            Some(warning) => Err(ScenarioError::new(&source, None, warning.without_place())),
            None => Ok(scenario),
        }
    }

    /// Its figures. A case without a [scenario](Case::scenario) has none.
    ///
    /// # Errors
    /// If that is a base case at a fixed load, since `bench --check` would then compare nothing.
    pub fn measure(&self) -> Result<Figures, ScenarioError> {
        let figures = match self.scenario() {
            Ok(scenario) => self.metric.measure(&self.setting, &*scenario),
            Err(error) if self.is_checked && self.metric != Metric::Rate => Err(error),
            Err(_) => Ok(Figures::new()),
        };
        let origin = "a case made from `Extras::bench`, with `nodes` from its `sizes`";
        figures.map_err(|error| error.within(origin))
    }
}

/// Keys of a fault that cuts off the server with the leading role.
pub(super) fn partition(mode: &dyn AnyMode, length: Span) -> String {
    let role = mode.load().master;
    format!("for = \"{length}\"\npartition = [\"{role}\", \"others\"]")
}
