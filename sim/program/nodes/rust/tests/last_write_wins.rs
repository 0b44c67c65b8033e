//! The guarantee `last_write_wins` for real servers, its option, and the server that each response names.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::systems::{NO_FAULTS, NO_SYNC, RUN, TRACE, store};

const GUARANTEE: &str = "'last_write_wins'";
const VOLATILE: (&str, &str) = ("recovery =", "durable_writes = false\nrecovery =");
const TWO_SERVERS: (&str, &str) = ("nodes = 1", "nodes = 2");
/// No write follows it, so only the comparison shows what it has taken.
const LAST_POWER_LOSS: &str = "{ at = '1980ms', for = '20ms', power_loss = 'n1' }";

/// The store under this guarantee and these faults, with further changes.
fn checked(faults: &[&str], changes: &[(&str, &str)]) -> Folder {
    let guarantee = format!("{GUARANTEE}\nconvergence = '100ms'");
    let faults = format!("fault = [{}]", faults.join(", "));
    let first = [
        ("\"linearizable\"", &*guarantee),
        (NO_FAULTS, &*faults),
        ("0..2", "0..8"),
    ];
    store(&[&first, changes].concat())
}

fn unsynced_write_is_lost_unless_the_file_allows_it() {
    checked(&[LAST_POWER_LOSS], &[]).expect(RUN, 0, &["1 passed"]);
    let texts = [
        "last_write_wins at",
        "lost write: for k",
        "set `durable_writes` to false",
    ];
    checked(&[LAST_POWER_LOSS], &[NO_SYNC]).expect(RUN, 1, &texts);
    checked(&[LAST_POWER_LOSS], &[NO_SYNC, VOLATILE]).expect(RUN, 0, &["1 passed"]);
}

fn disk_that_loses_synced_data_convicts_nobody() {
    let lies = "{ at = '500ms', for = '1490ms', lying_fsync = 'n1' }";
    let wipe = LAST_POWER_LOSS.replace("power_loss", "wipe");
    let truncation = LAST_POWER_LOSS.replace(
        "power_loss = 'n1'",
        "corrupt_file = { on = 'n1', by = 'truncation' }",
    );
    for faults in [&[lies, LAST_POWER_LOSS][..], &[&wipe], &[&truncation]] {
        checked(faults, &[]).expect(RUN, 0, &["1 passed"]);
        checked(faults, &[(GUARANTEE, "'durable'")]).expect(RUN, 1, &["durable at"]);
    }
}

fn expected_violation_need_not_name_the_implied_guarantee() {
    checked(&[], &[TWO_SERVERS]).expect(RUN, 1, &["last_write_wins at", "replicas_agree at"]);
    let expected = ("seeds", "expect.violated = 'last_write_wins'\nseeds");
    checked(&[], &[TWO_SERVERS, expected]).expect(RUN, 0, &[]);
    let both = (GUARANTEE, "['last_write_wins', 'replicas_agree']");
    checked(&[], &[TWO_SERVERS, both, expected]).expect(RUN, 1, &["replicas_agree at"]);
}

fn durable_points_to_it_when_a_clock_was_wrong() {
    let durable = [NO_SYNC, (GUARANTEE, "['durable', 'replicas_agree']")];
    let note = "check `last_write_wins` in its place";
    let step = "{ at = '500ms', for = '1s', step_clock = { on = 'n1', by = '5s' } }";
    checked(&[step, LAST_POWER_LOSS], &durable).expect(RUN, 1, &["durable at", note]);
    let printed = checked(&[LAST_POWER_LOSS], &durable).expect(RUN, 1, &["durable at"]);
    assert!(!printed.contains(note), "{printed}");
}

fn durable_writes_is_refused_without_it() {
    let texts = ["durable_writes", "add `last_write_wins` to `guarantees`"];
    store(&[VOLATILE]).expect(RUN, 3, &texts);
}

fn trace_names_the_server_of_each_response() {
    let texts = ["ok done from n1", "ok done from n2"];
    let any_value = ("\"linearizable\"", "'no_phantom_reads'");
    store(&[TWO_SERVERS, any_value]).expect(TRACE, 0, &texts);
    let program = ("http = 80\nget =", "command = 'server client'\n# get =");
    store(&[TWO_SERVERS, any_value, program, ("\nput =", "\n# put =")]).expect(TRACE, 0, &texts);
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        unsynced_write_is_lost_unless_the_file_allows_it,
        disk_that_loses_synced_data_convicts_nobody,
        expected_violation_need_not_name_the_implied_guarantee,
        durable_points_to_it_when_a_clock_was_wrong,
        durable_writes_is_refused_without_it,
        trace_names_the_server_of_each_response,
    ]
}
