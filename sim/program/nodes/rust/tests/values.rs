//! Values of very different sizes, whose whole content is compared.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::systems::{RUN, changed};

const GOSSIP: &str = r#"mode = "system"
nodes = 2
seeds = "0..1"
duration = "2s"
workload = { clients = 2, rate = "20/s", keys = 2, mix = { get = 1, put = 1 } }
fault = []

[options]
guarantees = ["replicas_agree", "no_phantom_reads"]
convergence = "1s"
recovery = "5s"
survives = "pause"
nodes.store.command = "server gossip {{ peers | join(' ') }}"

[options.client]
http = 80
get = "GET /{{ key }}"
put = { request = "PUT /{{ key }}", body = "{{ value }}" }
"#;

pub(crate) const PADDED: (&str, &str) = ("{{ value }}", "{{ value }}{{ padding }}");
const LARGE: (&str, &str) = ("keys = 2", "keys = 2, value = '256B'");
const ALL_SIZES: (&str, &str) = (
    "keys = 2",
    "keys = 2, other_values = ['0B', '1B', '70KiB', '300KiB']",
);
const GUARANTEES: &str = r#"["replicas_agree", "no_phantom_reads"]"#;
const ALONE: (&str, &str) = ("nodes = 2", "nodes = 1");

/// A folder with `store.toml`, which is [`GOSSIP`] with these flags of the servers and some texts replaced.
pub(crate) fn gossip(flags: &str, changes: &[(&str, &str)]) -> Folder {
    let command = format!("server gossip {flags}");
    changed(GOSSIP, &[&[("server gossip", &*command)], changes].concat())
}

fn values_of_all_sizes_pass_and_a_cas_swaps_them() {
    gossip("", &[PADDED, ALL_SIZES]).expect(RUN, 0, &[]);
    let body = "{% if old %}{{ old }}{{ padding }}{% endif %}>{{ value }}{{ padding }}";
    let cas = format!("http = 80\ncas = {{ request = 'PUT /{{{{ key }}}}', body = '{body}' }}");
    let changes = [
        PADDED,
        ALL_SIZES,
        ALONE,
        (GUARANTEES, "'linearizable'"),
        ("put = 1", "put = 1, cas = 2"),
        ("http = 80", &cas),
    ];
    gossip("", &changes).expect(RUN, 0, &[]);
}

fn damaged_value_violates_each_guarantee_and_the_report_says_how() {
    for (flag, guarantee, how) in [
        ("cuts", "no_phantom_reads", "bytes and read with 100"),
        ("extends", "linearizable", "which was written with 25"),
        ("changes", "durable", "differs at byte 100"),
    ] {
        let name = format!("'{guarantee}'");
        let folder = gossip(flag, &[PADDED, LARGE, ALONE, (GUARANTEES, &name)]);
        folder.expect(RUN, 1, &[&format!("{guarantee} at"), how]);
    }
}

fn replicas_with_different_contents_do_not_agree() {
    let changes = [PADDED, LARGE, (GUARANTEES, "'replicas_agree'")];
    let texts = ["replicas_agree at", "and read with 100"];
    gossip("cuts-copies", &changes).expect(RUN, 1, &texts);
}

fn replicas_that_agree_on_a_damaged_value_fail_too() {
    let changes = [PADDED, LARGE, (GUARANTEES, "'replicas_agree'")];
    gossip("changes", &changes).expect(RUN, 1, &["valid_response", "differs at byte 100"]);
}

fn padding_that_no_read_shows_is_not_missed() {
    gossip("numbers", &[PADDED, ALL_SIZES]).expect(RUN, 0, &[]);
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        values_of_all_sizes_pass_and_a_cas_swaps_them,
        damaged_value_violates_each_guarantee_and_the_report_says_how,
        replicas_with_different_contents_do_not_agree,
        replicas_that_agree_on_a_damaged_value_fail_too,
        padding_that_no_read_shows_is_not_missed,
    ]
}
