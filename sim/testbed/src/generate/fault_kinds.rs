//! Kinds of faults, and the conditions under which a generated scenario can have each.

use super::clocks::{self, SMALLEST_FAULT};
use crate::scenario::{ModeInfo, ScenarioError, Setup};

/// `power_loss` at a whole zone, or at all nodes of a scenario without zones: it finds bugs that single crashes do not.
pub(super) const ZONE_POWER_LOSS: &str = "power_loss of a zone";

/// Keys for the duration that a generated fault gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Timing {
    /// None.
    Instant,
    /// `for`.
    Lasting,
    /// `for`, and sometimes `flap`.
    Flapping,
}

/// Kinds of faults by their key in scenario files.
const KINDS: &[(&str, Timing)] = &[
    ("partition", Timing::Flapping),
    ("partition_one_way", Timing::Flapping),
    ("drop", Timing::Flapping),
    ("clog", Timing::Flapping),
    ("slow_link", Timing::Lasting),
    ("flaky_link", Timing::Lasting),
    ("swizzle", Timing::Lasting),
    ("reset_streams", Timing::Instant),
    ("stall_streams", Timing::Lasting),
    ("crash", Timing::Lasting),
    ("power_loss", Timing::Lasting),
    (ZONE_POWER_LOSS, Timing::Lasting),
    ("wipe", Timing::Lasting),
    ("corrupt_disk", Timing::Lasting),
    ("stop", Timing::Lasting),
    ("rolling", Timing::Lasting),
    ("crash_at", Timing::Lasting),
    ("pause", Timing::Flapping),
    ("slow_cpu", Timing::Lasting),
    ("slow_disk", Timing::Lasting),
    ("stall_disk", Timing::Flapping),
    ("fail_writes", Timing::Lasting),
    ("disk_full", Timing::Lasting),
    ("failed_fsync", Timing::Lasting),
    ("lying_fsync", Timing::Lasting),
    ("reorder_flushes", Timing::Lasting),
    ("step_clock", Timing::Lasting),
    ("freeze_clock", Timing::Lasting),
    ("dns_remove", Timing::Lasting),
    ("dns_fault", Timing::Lasting),
    ("drop_queue", Timing::Instant),
];

/// All kinds of faults.
pub(super) fn kinds() -> impl Iterator<Item = &'static str> {
    KINDS.iter().map(|(kind, _)| *kind)
}

pub(super) fn has_timing(kind: &str, timing: Timing) -> bool {
    KINDS.contains(&(kind, timing))
}

/// Packet faults of a flaky link.
pub(super) const PACKET_FAULTS: [&str; 5] =
    ["loss", "duplicate", "late_duplicate", "reorder", "corrupt"];

/// Key of a kind of fault in scenario files.
pub(super) fn key_of(kind: &str) -> &str {
    match kind {
        ZONE_POWER_LOSS => "power_loss",
        key => key,
    }
}

/// Checks the names of faults in [`netsplit::Mode::EXCLUDED_FAULTS`] and [`netsplit::Mode::THEMES`].
pub(super) fn check_names(mode: &ModeInfo) -> Result<(), ScenarioError> {
    let known: Vec<&str> = kinds().chain(PACKET_FAULTS).map(key_of).collect();
    let excluded = mode.excluded_faults.iter().copied();
    mode.check_names("EXCLUDED_FAULTS", "fault", excluded, &known)?;
    let of_themes = mode.themes.iter();
    let of_themes = of_themes.flat_map(|theme| theme.faults.iter().chain(theme.excluded_faults));
    mode.check_names("THEMES", "fault", of_themes.copied(), &known)
}

/// Whether the mode excludes a fault. Without duplicates there are no late ones either.
pub(super) fn is_excluded(mode: &ModeInfo, key: &str) -> bool {
    let excluded = &mode.excluded_faults;
    excluded.contains(&key) || key == "late_duplicate" && excluded.contains(&"duplicate")
}

/// Whether the system has the part that the fault affects, and its fault model allows the fault.
pub(super) fn is_possible(mode: &ModeInfo, scenario: &Setup, kind: &str) -> bool {
    if is_excluded(mode, key_of(kind)) {
        return false;
    }
    let fault_model = scenario.contract.fault_model;
    match kind {
        "wipe" | "corrupt_disk" => fault_model.lost_servers > 0,
        "lying_fsync" => fault_model.lying_flushes,
        "reorder_flushes" => mode.compares_flushes,
        "slow_cpu" => scenario.cpu.counts(),
        "dns_remove" | "dns_fault" => scenario.contract.uses_dns,
        "drop_queue" => !mode.queues.is_empty(),
        "reset_streams" | "stall_streams" => {
            mode.streams && (mode.client_streams || scenario.servers.len() > 1)
        }
        "partition" | "partition_one_way" | "swizzle" => scenario.servers.len() > 1,
        "flaky_link" => !PACKET_FAULTS.iter().all(|key| is_excluded(mode, key)),
        "rolling" => !is_excluded(mode, "crash") || !is_excluded(mode, "stop"),
        "step_clock" | "freeze_clock" => {
            clocks::margin(scenario).is_none_or(|margin| margin >= SMALLEST_FAULT)
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::{PACKET_FAULTS, Timing, check_names, has_timing, key_of, kinds};
    use crate::generate::{Overrides, candidate};
    use crate::kv_mode::KvMode;
    use crate::scenario::ModeInfo;
    use crate::scenario::schema_docs::SchemaDocs;

    #[test]
    fn generator_covers_every_kind_of_fault() {
        let form = SchemaDocs::common();
        let mut known: Vec<&str> = form.faults().iter().map(|fault| fault.key.name).collect();
        let mut generated: Vec<&str> = kinds().map(key_of).collect();
        known.sort_unstable();
        generated.sort_unstable();
        generated.dedup();
        assert_eq!(generated, known);
        for fault in form.faults() {
            let key = fault.key.name;
            assert_eq!(has_timing(key, Timing::Instant), fault.is_instant, "{key}");
        }
    }

    /// The texts of 300 scenarios, for a mode with messages and a name service.
    fn generated_without(excluded: &[&'static str]) -> String {
        let mode = ModeInfo {
            excluded_faults: excluded.to_vec(),
            messages: &["ping"],
            read: |source| {
                let mut setup = (ModeInfo::of::<KvMode>().read)(source)?;
                setup.contract.uses_dns = true;
                Ok(setup)
            },
            ..ModeInfo::of::<KvMode>()
        };
        let sources =
            (0..300).filter_map(|seed| candidate(&mode, seed, Overrides::default(), 0).ok());
        sources.map(|source| source.text).collect()
    }

    #[test]
    fn excluded_fault_is_in_no_scenario() {
        let has = |text: &str, key| text.split_whitespace().any(|word| word == key);
        let all = generated_without(&[]);
        for key in ["slow_link", "flaky_link", "dns_remove", "rolling", "heal"] {
            assert!(has(&all, key), "{key}");
        }
        for key in kinds().map(key_of).chain(PACKET_FAULTS) {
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
        let excluding = |excluded: &[&'static str]| {
            check_names(&ModeInfo {
                excluded_faults: excluded.to_vec(),
                ..ModeInfo::of::<KvMode>()
            })
        };
        assert!(excluding(&["crash", "loss"]).is_ok());
        let error = excluding(&["crush"]).unwrap_err().to_string();
        assert!(error.contains("`crush` is not a fault"), "{error}");
    }
}
