//! Kinds of faults, and the conditions under which a generated scenario can have each.

use super::clocks;
use crate::faults::{Facility, FaultKind, PACKET_FAULTS, System, kinds};
use crate::scenario::{ModeInfo, ScenarioError, Setup};

/// Checks the names of faults in [`netsplit::Mode::EXCLUDED_FAULTS`] and [`netsplit::Extras::themes`].
pub(super) fn check_names(mode: &ModeInfo) -> Result<(), ScenarioError> {
    let known: Vec<&str> = kinds().map(|it| it.key).chain(PACKET_FAULTS).collect();
    let excluded = mode.excluded_faults.iter().copied();
    mode.check_names("EXCLUDED_FAULTS", "fault", excluded, &known)?;
    mode.check_names(
        "UNAFFECTED_BY",
        "fault",
        mode.unaffected_by.iter().copied(),
        &known,
    )?;
    let of_themes = mode.themes.iter();
    let of_themes = of_themes.flat_map(|theme| theme.faults.iter().chain(theme.excluded_faults));
    mode.check_names("EXTRAS.themes", "fault", of_themes.copied(), &known)
}

pub(super) fn system<'a>(mode: &'a ModeInfo, scenario: &'a Setup) -> System<'a> {
    System {
        mode,
        servers: &scenario.servers,
        has_zones: !scenario.zones.names.is_empty(),
        fault_model: scenario.contract.fault_model,
        costs: scenario.cpu.counts() || mode.hosts_programs,
        uses_dns: scenario.contract.uses_dns,
        clock_margin: clocks::margin(scenario),
    }
}

/// Kinds of faults that a scenario can have, and that can affect its mode.
pub(super) fn possible(mode: &ModeInfo, scenario: &Setup) -> Vec<&'static FaultKind> {
    let system = system(mode, scenario);
    let is_possible = |kind: &&FaultKind| !mode.excludes(kind.key) && (kind.is_possible)(&system);
    let can_affect = |kind: &&FaultKind| {
        !mode.unaffected_by.contains(&kind.key) && (mode.has_disks || kind.needs != Facility::Disk)
    };
    kinds().filter(is_possible).filter(can_affect).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{PACKET_FAULTS, check_names, kinds};
    use crate::faults::Timing;
    use crate::generate::tests::candidate;
    use crate::kv_mode::KvMode;
    use crate::scenario::ModeInfo;
    use crate::scenario::schema_docs::SchemaDocs;

    #[test]
    fn generator_covers_every_kind_of_fault() {
        let form = SchemaDocs::common();
        let known = form.faults().into_iter();
        let known: BTreeSet<_> = known.map(|it| (it.key.name, it.is_instant)).collect();
        let generated = kinds().map(|it| (it.key, it.timing == Timing::Instant));
        assert_eq!(generated.collect::<BTreeSet<_>>(), known);
    }

    /// The texts of 300 scenarios, for a mode with messages and a name service.
    fn generated_without(excluded: &[&'static str]) -> String {
        let mode = ModeInfo {
            reader: |source, _| {
                let mut setup = ModeInfo::of::<KvMode>().read(source)?;
                setup.contract.uses_dns = true;
                Ok(setup)
            },
            ..ModeInfo::of_test(excluded)
        };
        let sources = (0..300).filter_map(|seed| candidate(&mode, seed).ok());
        sources.map(|source| source.text).collect()
    }

    #[test]
    fn excluded_fault_is_in_no_scenario() {
        // `[clock]` has a key with the name of a fault.
        let has = |text: &str, key| {
            let lines = text.lines().filter(|line| !line.starts_with("drift = \""));
            lines
                .flat_map(str::split_whitespace)
                .any(|word| word == key)
        };
        let all = generated_without(&[]);
        for key in ["slow_link", "flaky_link", "dns_remove", "rolling", "heal"] {
            assert!(has(&all, key), "{key}");
        }
        for key in kinds().map(|it| it.key).chain(PACKET_FAULTS) {
            assert!(!has(&generated_without(&[key]), key), "{key}");
        }
        assert!(!has(&generated_without(&["crash", "stop"]), "rolling"));
        assert!(!has(&generated_without(&["partition"]), "heal"));
    }

    #[test]
    fn all_servers_crash_with_slow_disks_only_if_they_may_lose_power() {
        for (excluded, all_crash) in [(&[][..], true), (&["power_loss"], false)] {
            let text = generated_without(excluded);
            assert!(text.contains("slow_disk = { on = \"all\""));
            assert_eq!(text.contains("crash = \"all\""), all_crash);
        }
    }

    #[test]
    fn excluded_fault_that_does_not_exist_is_an_error() {
        let excluding = |excluded: &[&'static str]| check_names(&ModeInfo::of_test(excluded));
        assert!(excluding(&["crash", "loss"]).is_ok());
        let error = excluding(&["crush"]).unwrap_err().to_string();
        assert!(error.contains("`crush` is not a fault"), "{error}");
    }
}
