//! Keys and names of scenario files that earlier releases called otherwise.

use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The table that a key stands in (the file itself has no name), the former key, and the one of today.
const FORMER: [(&str, &str, &str); 24] = [
    ("", "length", "duration"),
    ("", "calm", "heal"),
    ("", "mistake", "bug"),
    ("expect", "sees", "sometimes"),
    ("expect", "within", "recovers_within"),
    ("exponential", "least", "min"),
    ("bimodal", "usual", "normal"),
    ("bimodal", "share", "slow_probability"),
    ("fault", "cut", "partition_one_way"),
    ("fault", "jam", "clog"),
    ("fault", "noise", "flaky_link"),
    ("fault", "kill_host", "power_loss"),
    ("fault", "power", "power_loss"),
    ("fault", "rot", "corrupt_disk"),
    ("fault", "quit", "stop"),
    ("fault", "unlist", "dns_remove"),
    ("fault", "resolver", "dns_fault"),
    ("fault", "fill_disk", "disk_full"),
    ("fault", "fail_flushes", "failed_fsync"),
    ("fault", "fake_flushes", "lying_fsync"),
    ("fault", "lose_queue", "drop_queue"),
    ("rolling", "quit", "stop"),
    ("rolling", "gap", "pause_between"),
    ("stall_streams", "way", "direction"),
];

/// Values that earlier releases called otherwise: their key, the former one, and the one of today.
const FORMER_VALUES: [(&str, &str, &str); 2] =
    [("direction", "forth", "to"), ("direction", "back", "from")];

/// Former names of guarantees, each with the one of today. Those of messages, events, invariants and injected bugs belong to the modes.
pub const GUARANTEES: [(&str, &str); 12] = [
    ("genuine", "no_phantom_reads"),
    ("newest_wins", "last_write_wins"),
    ("session_order", "session_guarantees"),
    ("expires", "ttl"),
    ("limited", "rate_limit"),
    ("registry", "service_registry"),
    ("fresh", "bounded_staleness"),
    ("steps_without_panic", "no_panic"),
    ("time_goes_on", "no_livelock"),
    ("messages_do_not_pile_up", "no_message_storm"),
    ("recovers_in_the_calm", "recovers"),
    ("does_what_it_never_should", "forbidden_event"),
];

/// Renames former keys in a file and the tables below, each at its place.
pub fn update(file: &mut DeTable<'_>) {
    update_table("", file);
}

fn update_table(name: &str, table: &mut DeTable<'_>) {
    for (_, former, today) in FORMER.iter().filter(|(within, ..)| *within == name) {
        rename(table, former, today);
    }
    for (key, value) in table.iter_mut() {
        let name = key.get_ref().as_ref();
        match value.get_mut() {
            DeValue::String(text) => {
                let is_it = |value: &&(&str, &str, &str)| value.0 == name && value.1 == text;
                if let Some((.., today)) = FORMER_VALUES.iter().find(is_it) {
                    *text = (*today).into();
                }
            }
            // Options belong to the mode, and their names too.
            DeValue::Table(below) if name != "options" => update_table(name, below),
            DeValue::Array(all) => {
                for one in all.iter_mut() {
                    if let DeValue::Table(below) = one.get_mut() {
                        update_table(name, below);
                    }
                }
            }
            _ => {}
        }
    }
}

/// Renames a key. If the table has both names, the former one stays and is refused as unknown.
pub(super) fn rename(table: &mut DeTable<'_>, former: &str, today: &str) {
    if !table.contains_key(former) || table.contains_key(today) {
        return;
    }
    if let Some((key, value)) = table.remove_entry(former) {
        table.insert(Spanned::new(key.span(), today.to_owned().into()), value);
    }
}
