//! Clients that give up their requests.

use libtest_mimic::Trial;

use crate::systems::{NO_FAULTS, RUN, TRACE, fault, store};
use crate::values::{PADDED, gossip};

const ALWAYS: (&str, &str) = (
    NO_FAULTS,
    "fault = [{ at = '0s', for = '2s', abandon = { on = 'clients', share = 1.0 } }]",
);

/// Few keys are written twice, so what a cancelled write leaves is still there in the end.
const MANY_KEYS: (&str, &str) = ("keys = 2", "keys = 100");

/// No timeout closes a connection.
const PATIENT: (&str, &str) = ("http = 80", "http = 80\ntimeout = '30s'");

fn sweep_finds_a_write_whose_replication_is_cancelled() {
    let (sweep, changes) = ("sweep store.toml --seeds 0..40", [MANY_KEYS, PATIENT]);
    gossip("cancels", &changes).expect(sweep, 1, &["replicas_agree"]);
    gossip("", &changes).expect(sweep, 0, &["40 pass", "impatient clients"]);
}

fn shrinking_keeps_the_fault_only_if_the_failure_needs_it() {
    let shrink = "shrink store.toml --events 200000 --out small.toml";
    for (flag, is_needed) in [("cancels", true), ("cuts", false)] {
        let large = ("keys = 2", "keys = 20, value = '256B'");
        let folder = gossip(flag, &[ALWAYS, PADDED, large]);
        folder.expect(shrink, 0, &[]);
        assert_eq!(folder.read("small.toml").contains("abandon"), is_needed);
        folder.expect("run small.toml", 1, &[]);
    }
}

fn connections_are_closed_reset_and_cut_and_the_run_repeats() {
    let large = ("keys = 2", "keys = 2, value = '20KiB'");
    let folder = gossip("", &[ALWAYS, PADDED, large]);
    folder.expect("run store.toml --check-determinism", 0, &[]);
    folder.expect(TRACE, 0, &["abandons #", ": reset"]);
    let trusting = gossip("takes-parts", &[ALWAYS, PADDED, large]);
    trusting.expect(RUN, 1, &["damaged value"]);
}

fn abandoned_operations_are_no_outage_and_excuse_none() {
    let bound = "expect = { unavailable = '150ms', unavailable_with_majority = '150ms' }\nseeds";
    let slow = ("clients = 2, rate = \"50/s\"", "clients = 1, rate = '5/s'");
    store(&[ALWAYS, slow, ("seeds", bound)]).expect(RUN, 0, &[]);
    let pause = ("[{ at", "[{ at = '1s', for = '500ms', pause = 'n1' }, { at");
    store(&[ALWAYS, pause, ("seeds", bound)]).expect(RUN, 1, &["short_outages"]);
}

fn only_clients_abandon() {
    let of_server = fault("abandon = { on = 'n1' }");
    let texts = ["store.toml:6:", "only clients abandon"];
    store(&[(NO_FAULTS, &of_server)]).expect(RUN, 3, &texts);
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        sweep_finds_a_write_whose_replication_is_cancelled,
        shrinking_keeps_the_fault_only_if_the_failure_needs_it,
        connections_are_closed_reset_and_cut_and_the_run_repeats,
        abandoned_operations_are_no_outage_and_excuse_none,
        only_clients_abandon,
    ]
}
