//! Faults at points, and faults that are limited to one port, connection or file.

use libtest_mimic::Trial;

use crate::suites::{application, edit};

const RUN: &str = "run test.toml";
const TRACE: &str = "replay test.toml --trace";

fn sweep_lists_its_points_and_says_how_many_faults_it_has_tried() {
    let folder = application("", "polls", "", "");
    let texts = [
        "after = { on = \"worker\", sends = \"POST /take\", to = \"api\" }",
        "after = { on = \"api\", writes = \"/log\" }",
        "lost reply (seed",
    ];
    let listed = folder.expect("sweep compose.yaml --points", 0, &texts);
    let all = listed.lines().last().and_then(|line| line.split_once(", "));
    let tried = format!("6 of {} tried", all.expect("it ends with the sums").1);
    folder.expect("sweep compose.yaml --seeds 1..7", 0, &[&tried]);
}

fn lost_reply_loses_a_job_and_the_failure_names_its_point() {
    let fault = "{ after = { sends = 'POST /take' }, every = '50ms', lose_reply = { from = 'that_node', to = 'that_peer' } }";
    let texts = [
        "the job is not done",
        "the fault: the reply was lost after worker sent POST /take to api",
    ];
    application("forgets", "polls", fault, "").expect(RUN, 1, &texts);
    application("", "polls", fault, "").expect(RUN, 0, &[]);
}

fn late_reply_holds_one_connection_and_no_other() {
    let stall =
        "stall_streams = { from = 'that_node', to = 'that_peer', direction = 'from', one = true }";
    let fault = format!("{{ after = {{ sends = 'POST /take' }}, for = '4s', {stall} }}");
    let printed = application("", "ignores_errors", &fault, "").expect(
        TRACE,
        0,
        &["the reply was late after worker sent POST /take to api"],
    );
    let (_, during) = printed.split_once("FAULT the reply").unwrap_or_default();
    let (during, _) = during.split_once("HEAL").unwrap_or_default();
    assert!(during.contains("ends, and 0 of 1 test failed"), "{during}");
    assert!(during.matches("POST /take HTTP").count() <= 1, "{during}");
}

fn fault_strikes_at_the_times_that_it_names() {
    let fault = "{ after = { on = 'worker', sends = 'POST /done/*' }, only = [1, 3], for = '10ms', pause = 'that_peer' }";
    let printed = application("", "polls polls polls", fault, "").expect(TRACE, 0, &[]);
    let lines = printed.lines().filter(|line| {
        line.contains("FAULT api was paused")
            || line.contains("-> ") && line.contains("POST /done/")
    });
    let course = String::from_iter(
        lines
            .take(6)
            .map(|line| if line.contains("FAULT") { '!' } else { '.' }),
    );
    assert!(course.starts_with(".!..!"), "{course}");
}

fn point_that_is_not_reached_is_no_pass() {
    let fault = "{ after = { sends = 'POST /refund' }, for = '10ms', crash = 'that_node' }";
    application("", "polls", fault, "").expect(RUN, 2, &["no server reached its point"]);
}

fn fault_of_one_port_spares_the_others() {
    let with_port = |port| {
        let fault = format!(
            "{{ at = '0s', for = '5s', drop = {{ from = 'worker', to = 'api', port = {port} }} }}"
        );
        application("", "polls", &fault, "test.counts = 'all'")
    };
    with_port(80).expect(RUN, 1, &["the job is not done"]);
    with_port(81).expect(RUN, 2, &["drop"]);
}

fn fault_of_one_file_spares_the_others() {
    for kind in ["fail_writes", "failed_fsync"] {
        let with_files = |files| {
            let fault = format!(
                "{{ at = '0s', for = '1s', {kind} = {{ on = 'api', files = '{files}' }} }}"
            );
            application("syncs", "polls", &fault, "")
        };
        with_files("/l*").expect(TRACE, 0, &["exited after an error of its disk"]);
        with_files("*.wal").expect(RUN, 2, &[kind]);
    }
}

fn server_that_ignores_an_error_on_reading_loses_its_data() {
    let faults = |files| {
        let crashes = "{ at = '1s', every = '900ms', for = '100ms', crash = 'api' }";
        format!(
            "{{ at = '0s', for = '5s', fail_reads = {{ on = 'api', files = '{files}' }} }}, {crashes}"
        )
    };
    let texts = ["assert 404 == 200", "the fault: api could not read /log"];
    application("", "sleeps", &faults("/log"), "").expect(RUN, 1, &texts);
}

fn slow_clock_makes_a_server_late() {
    let with_drift = |by| {
        let fault =
            format!("{{ at = '0s', for = '5s', drift = {{ on = 'worker', by = '{by}' }} }}");
        application("", "sleeps", &fault, "test.counts = 'all'")
    };
    with_drift("-800000ppm").expect(RUN, 1, &["assert 0 == 1"]);
    with_drift("1000000ppm").expect(RUN, 0, &[]);
    with_drift("twice").expect(RUN, 3, &["test.toml:4", "doubles the speed"]);
}

fn shrunk_file_keeps_its_point() {
    let fault = "{ after = { sends = 'POST /take' }, only = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22], lose_reply = { from = 'that_node', to = 'that_peer' } }";
    let folder = application("forgets", "polls", fault, "");
    folder.expect("shrink test.toml --events 1500000 --out small.toml", 0, &[]);
    let small = folder.read("small.toml");
    assert!(
        small.contains("after = { sends = \"POST /take\" }") && !small.contains("1, 2, 3"),
        "{small}"
    );
    edit(&folder, "forgets", "");
    folder.expect("replay small.toml", 0, &[]);
}

fn suite_runs_seldom_under_a_long_fault() {
    let folder = application(
        "",
        "ignores_errors",
        "{ at = '0s', for = '80s', pause = 'worker' }",
        "",
    );
    folder.put(
        "test.toml",
        &folder.read("test.toml").replace("'5s'", "'80s'"),
    );
    let runs = folder
        .expect(TRACE, 0, &[])
        .matches("runs the test suite")
        .count();
    assert!((6..25).contains(&runs), "{runs}");
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        sweep_lists_its_points_and_says_how_many_faults_it_has_tried,
        lost_reply_loses_a_job_and_the_failure_names_its_point,
        late_reply_holds_one_connection_and_no_other,
        fault_strikes_at_the_times_that_it_names,
        point_that_is_not_reached_is_no_pass,
        fault_of_one_port_spares_the_others,
        fault_of_one_file_spares_the_others,
        server_that_ignores_an_error_on_reading_loses_its_data,
        slow_clock_makes_a_server_late,
        shrunk_file_keeps_its_point,
        suite_runs_seldom_under_a_long_fault,
    ]
}
