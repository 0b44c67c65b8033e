//! Servers that send each other lines: their timers, and connections that break or stall within a line.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::operators::{ANY_READ, behind};
use crate::systems::{NO_FAULTS, RUN, SERVE, store};

const RELAY: &str = env!("CARGO_BIN_EXE_relay");
const CUTS: &str =
    "{ after = 'a large message', every = '300ms', reset_streams = { from = 'all', to = 'all' } }";

/// Two stores, each with a relay beside it. A line must have one length at both ends.
fn relays(arguments: &str, faults: &str) -> Folder {
    let class = behind(&format!("{RELAY} {{{{ peers[0] }}}} {arguments} &"));
    let class = format!("{class}\none_value.length = 'line (\\S+) has (\\d+)'");
    store(&[
        ("nodes = 1", "nodes = 2"),
        ("\"2s\"", "\"5s\""),
        ("50/s", "10/s"),
        ANY_READ,
        (SERVE, &class),
        (NO_FAULTS, &format!("fault = [{faults}]")),
    ])
}

/// Checks that the faults convict each of the bugs, and not the correct relay.
fn convicts(bytes: usize, faults: &str, bugs: &[&str]) {
    relays(&bytes.to_string(), faults).expect(RUN, 0, &[]);
    for bug in bugs {
        relays(&format!("{bytes} {bug}"), faults).expect(RUN, 1, &["one_value at"]);
    }
}

fn sweep_learns_timers_that_only_sleep_and_those_behind_a_shorter_one() {
    let scenario = |guarantee: &str| {
        let script = format!("{RELAY} {{{{ peers[0] }}}} 900 &\nwhile sleep 7; do :; done &");
        let changes = [
            ("nodes = 1", "nodes = 2"),
            ("linearizable", guarantee),
            (SERVE, &behind(&script)),
        ];
        let printed = store(&changes).expect("sweep store.toml --print-scenario 0", 0, &[]);
        printed.replace("\n#", "")
    };
    let converging = scenario("replicas_agree");
    let timers = "Its timers have periods of 100ms, 500ms and 7s.";
    assert!(converging.contains(timers), "{converging}");
    assert!(!scenario("no_phantom_reads").contains("Its timer"));
}

fn reset_behind_a_large_message_convicts_a_receiver_of_half_a_line() {
    convicts(2_000, CUTS, &["takes-end", "takes-error"]);
}

fn small_message_is_cut_too() {
    convicts(100, CUTS, &["takes-error"]);
}

fn large_message_arrives_in_several_reads() {
    relays("2000 reads-once", "").expect(RUN, 1, &["one_value at"]);
}

fn stalled_reader_convicts_a_sender_that_goes_on_after_a_partial_write() {
    for stall in ["stall_streams = { from = 'n1', to = 'n2' }", "pause = 'n2'"] {
        let fault = format!("{{ at = '700ms', for = '3s', {stall} }}");
        convicts(100_000, &fault, &["goes-on"]);
    }
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        sweep_learns_timers_that_only_sleep_and_those_behind_a_shorter_one,
        reset_behind_a_large_message_convicts_a_receiver_of_half_a_line,
        small_message_is_cut_too,
        large_message_arrives_in_several_reads,
        stalled_reader_convicts_a_sender_that_goes_on_after_a_partial_write,
    ]
}
