//! The mode `system`, with the server of this package. `.ci/systems` runs real ones.

use libtest_mimic::Trial;
use netsplit_testbed::Source;

use crate::folder::Folder;
use crate::scenario::Scenario;

const STORE: &str = r#"mode = "system"
nodes = 1
seeds = "0..2"
duration = "2s"
workload = { clients = 2, rate = "50/s", keys = 2, mix = { get = 1, put = 1 } }
fault = []

[options]
guarantees = "linearizable"
recovery = "5s"

[options.nodes.store]
command = "server serve"

[options.client]
http = 80
get = { request = "GET /{{ key }}", value = "json['values'][0]" }
put = { request = "PUT /{{ key }}", body = "{{ value }}" }
"#;

/// A folder with `store.toml`, which is [`STORE`] with some texts replaced.
pub(crate) fn store(changes: &[(&str, &str)]) -> Folder {
    changed(STORE, changes)
}

pub(crate) fn changed(scenario: &str, changes: &[(&str, &str)]) -> Folder {
    let changed = changes
        .iter()
        .fold(scenario.to_owned(), |text, (old, new)| {
            assert!(text.contains(old), "{old}");
            text.replacen(old, new, 1)
        });
    Folder::with_file("store.toml", &changed)
}

/// The scenarios that the command line of these tests has built in.
pub(crate) fn built_in() -> [Source; 2] {
    [
        Source::new("built_in/store.toml", STORE),
        Source::new("built_in/node.toml", Scenario::of("echo").text()),
    ]
}

pub(crate) const RUN: &str = "run store.toml";
pub(crate) const TRACE: &str = "replay store.toml --trace";
pub(crate) const NO_FAULTS: &str = "fault = []";
pub(crate) const SERVE: &str = "command = \"server serve\"";
pub(crate) const NO_SYNC: (&str, &str) = ("server serve", "server serve no-sync");
pub(crate) const POWER_LOSS: (&str, &str) = (
    NO_FAULTS,
    "fault = [{ at = '300ms', every = '300ms', for = '20ms', power_loss = 'n1' }]",
);

pub(crate) fn fault(what: &str) -> String {
    format!("fault = [{{ at = '500ms', for = '300ms', {what} }}]")
}

fn synced_writes_survive_power_loss_and_the_run_repeats() {
    let texts = ["1 passed", "gave the same digest in a fresh process"];
    store(&[POWER_LOSS]).expect("run store.toml --check-determinism", 0, &texts);
}

fn built_in_scenarios_run_without_their_folder() {
    Folder::new().expect("run built_in", 0, &["2 passed"]);
}

fn unsynced_writes_survive_a_crash_but_no_power_loss() {
    store(&[NO_SYNC, POWER_LOSS, ("power_loss", "crash")]).expect(RUN, 0, &[]);
    store(&[NO_SYNC, POWER_LOSS]).expect(RUN, 1, &["linearizable at"]);
}

fn name_of_a_new_file_needs_a_sync_of_its_directory_except_on_ext4() {
    let changes = [("serve\"", "serve no-name-sync\""), POWER_LOSS];
    store(&changes).expect(RUN, 1, &["linearizable at"]);
    let ext4 = ("recovery", "file_system = 'ext4'\nrecovery");
    store(&[changes[0], changes[1], ext4]).expect(RUN, 0, &[]);
}

fn stop_sends_the_signal_of_the_class() {
    let script = r#"command = ['sh', '-c', 'trap "echo got INT; exit" INT; {{ folder }}/server serve & wait']"#;
    let class = format!("{script}\nstop_signal = 'INT'");
    let folder = store(&[(SERVE, &class), (NO_FAULTS, &fault("stop = 'n1'"))]);
    folder.expect(TRACE, 0, &["log: got INT"]);
}

fn lying_disk_loses_synced_writes() {
    let lie = "fault = [{ at = '100ms', for = '1900ms', lying_fsync = 'n1' }, {";
    store(&[POWER_LOSS, ("fault = [{", lie)]).expect(RUN, 1, &["linearizable at"]);
}

fn wipe_loses_the_data_and_installs_anew() {
    let init = format!("{SERVE}\ninit = ['server write greeting installed']");
    let folder = store(&[(NO_FAULTS, &fault("wipe = 'n1'")), (SERVE, &init)]);
    folder.expect(RUN, 1, &["linearizable at"]);
    let trace = folder.expect(TRACE, 1, &[]);
    let (trace, _) = trace.split_once("VIOLATED").expect("the verdict follows");
    assert_eq!(trace.matches("log: installed").count(), 2, "{trace}");
}

fn server_sees_the_errors_of_its_disk_and_may_exit_for_them() {
    // A full disk has room for short records in the last page of the log, so it comes before the first.
    for (kind, at, error) in [
        ("disk_full", "0s", "No space left on device"),
        ("fail_writes", "500ms", "Input/output error"),
        ("failed_fsync", "500ms", "Input/output error"),
    ] {
        let folder = store(&[(
            NO_FAULTS,
            &fault(&format!("{kind} = 'n1'")).replace("500ms", at),
        )]);
        folder.expect(TRACE, 0, &[error, "exited after an error of its disk"]);
    }
}

fn corruption_reaches_the_files() {
    let corrupt = fault("corrupt_disk = 'n1'");
    let folder = store(&[(NO_FAULTS, &corrupt), ("serve\"", "serve strict\"")]);
    let trace = folder.printed(TRACE).1;
    for text in ["a bit of log is wrong", "log: the log is damaged"] {
        assert!(trace.contains(text), "{trace}");
    }
}

fn sweep_finds_the_missing_sync_and_its_file_shrinks_and_replays() {
    let survives = ("recovery", "survives = ['power_loss', 'pause']\nrecovery");
    store(&[survives]).expect("sweep store.toml --seeds 0..8", 0, &["8 pass"]);
    let folder = store(&[survives, NO_SYNC]);
    let sweep = "sweep store.toml --seeds 0..8";
    folder.expect(sweep, 1, &["linearizable"]);
    let folder = store(&[NO_SYNC, POWER_LOSS]);
    folder.expect("shrink store.toml --events 300000 --out small.toml", 0, &[]);
    let small = folder.read("small.toml");
    assert!(small.contains("clients = 1"), "{small}");
    folder.expect("replay small.toml", 1, &["linearizable"]);
}

fn trace_shows_requests_syncs_and_logs_and_payloads_on_request() {
    let class = format!(
        "{SERVE}\nfiles.greeting = 'I am {{{{ name }}}} at {{{{ address }}}}'\nenv.ENDING = ' in {{{{ dir }}}}'"
    );
    let folder = store(&[(SERVE, &class)]);
    let texts = ["PUT /k0", "syncs log", "log: I am n1 at 10.1.0.1 in /node"];
    let brief = folder.expect(TRACE, 0, &texts);
    let whole = folder.expect(&format!("{TRACE} --payloads"), 0, &["Content-Length"]);
    assert!(!brief.contains("Content-Length"), "{brief}");
    let digest = |text: &str| Some(text.rsplit_once("digest ")?.1[..16].to_owned());
    assert!(digest(&brief).is_some() && digest(&brief) == digest(&whole));
    folder.expect("replay store.toml --html run.html", 0, &[]);
    let page = folder.read("run.html");
    assert!(page.contains("I am n1 at") && page.contains("syncs log"));
}

fn roles_and_events_come_from_the_log() {
    let class = format!(
        "{SERVE}\nfiles.greeting = 'term {{{{ number }}}}'\nroles.leader = 'term (\\d+)'\nevents.greets = 'term 3'"
    );
    let pause = "fault = [{ after = 'greets', delay = '1s', for = '1ms', pause = 'leader' }]";
    let folder = store(&[
        ("nodes = 1", "nodes = 3"),
        ("\"linearizable\"", "\"no_phantom_reads\""),
        (SERVE, &class),
        (NO_FAULTS, pause),
    ]);
    folder.expect(TRACE, 0, &["n3 becomes leader", "FAULT pause n3"]);
}

fn servers_that_share_nothing_do_not_agree() {
    let agree = ("\"linearizable\"", "\"replicas_agree\"");
    let folder = store(&[("nodes = 1", "nodes = 2"), agree]);
    folder.expect(RUN, 1, &["the replicas differ"]);
}

fn replicas_with_many_keys_are_convicted_right_after_their_time_to_converge() {
    let agree = ("\"linearizable\"", "\"replicas_agree\"\nconvergence = '3s'");
    let folder = store(&[("nodes = 1", "nodes = 2"), ("keys = 2", "keys = 64"), agree]);
    // The fault phase ends at 2 s. The time that a recovery may take is not added to the bound.
    folder.expect(RUN, 1, &["replicas_agree at 5.0"]);
}

fn durable_sees_a_loss_of_the_only_key_before_it_is_overwritten() {
    let durable = [
        ("\"linearizable\"", "\"durable\"\nconvergence = '100ms'"),
        ("keys = 2", "keys = 1"),
        ("0..2", "0..8"),
    ];
    for (at, lost) in [
        ("1s", "lost in the crash of n1"),
        ("1980ms", "lost at the end"),
    ] {
        let power_loss = format!("fault = [{{ at = '{at}', for = '20ms', power_loss = 'n1' }}]");
        let changes = [&durable[..], &[(NO_FAULTS, &power_loss)]].concat();
        store(&changes).expect(RUN, 0, &["1 passed"]);
        store(&[&changes[..], &[NO_SYNC]].concat()).expect(RUN, 1, &["durable at", lost]);
    }
}

fn named_guarantee_that_judges_nothing_is_unknown_unless_accepted() {
    let agree = ("\"linearizable\"", "[\"linearizable\", \"replicas_agree\"]");
    for command in [RUN, "sweep store.toml --seeds 0..2"] {
        store(&[agree]).expect(command, 2, &["`replicas_agree` judged nothing"]);
        store(&[agree, (NO_FAULTS, "expect.untested = 'replicas_agree'")]).expect(command, 0, &[]);
    }
}

fn server_that_leaves_unasked_makes_the_run_unknown() {
    let class = "[options.nodes.quitter]\ncommand = 'server write /dev/stdout hello'\nready = 'hello'\n[options.client]\nasks = 'store'";
    let changes = [
        ("nodes = 1", "nodes = { store = 1, quitter = 1 }"),
        ("[options.client]", class),
    ];
    store(&changes).expect(RUN, 2, &["q1 exited with 0, though no step told it to"]);
    store(&[&changes[..], &[(NO_FAULTS, "expect.untested = 'recovers'")]].concat()).expect(
        RUN,
        0,
        &[],
    );
}

fn sets_and_counters_are_checked() {
    for (guarantee, value) in [
        ("set", "json['values']"),
        ("counter", "json['values'] | sum"),
    ] {
        let name = format!("eventual_{guarantee}");
        let changes = [
            ("linearizable", name.as_str()),
            ("json['values'][0]", value),
            ("put = 1", "add = 1"),
            ("put = { request = \"PUT", "add = { request = \"POST"),
            POWER_LOSS,
        ];
        store(&changes).expect(RUN, 0, &["1 passed"]);
        store(&[&changes[..], &[NO_SYNC]].concat()).expect(RUN, 1, &[&format!("{name} at")]);
    }
}

fn shipped_list_append_passes_and_convicts_only_the_server() {
    let shipped = include_str!("../../../../../scenarios/systems/redis_list_append.toml");
    let own_server = [
        ("redis-server --protected-mode no", "server serve redis"),
        ("ready =", "# ready ="),
        ("0..4", "0..1"),
        ("8s", "1s"),
        (
            r#"at = "2s..3s", every = "2s..3s", for = "200ms""#,
            "at = '300ms', every = '300ms', for = '20ms'",
        ),
    ];
    let with = |change| changed(shipped, &[&own_server[..], &[change]].concat());
    changed(shipped, &own_server).expect(RUN, 0, &["1 passed"]);
    with(("always", "no-sync")).expect(RUN, 1, &["list-append at"]);
    let reversed = "EXEC\"\"\"\ntxn.value = 'reply | map(\"reverse\") | list'";
    let wrong = [("txn = \"", "txn.request = \""), ("EXEC\"\"\"", reversed)];
    let folder = changed(shipped, &[&own_server[..], &wrong].concat());
    folder.expect(RUN, 2, &["`list-append` is violated, also in a trial"]);
    with(("LRANGE k", "LRANGE other")).expect(RUN, 2, &["no `txn` returns what `txn` has written"]);
    with(("txn = \"", "get = \"")).expect(RUN, 3, &["store.toml:20:", "txn"]);
    with(("\"list-append\"", "'lists'")).expect(RUN, 3, &["store.toml:10:", "list-append"]);
}

fn workload_of_the_list_reads_every_server_in_the_end() {
    let changes = [
        ("guarantees = \"linearizable\"", "workload = 'g-set'"),
        ("get = 1, put = 1", "read = 1, add = 1"),
        ("get = {", "read = {"),
        (VALUE, "json['values']"),
        ("put = { request = \"PUT", "add = { request = \"POST"),
    ];
    store(&changes).expect(RUN, 0, &["1 passed"]);
    let apart = [&changes[..], &[("nodes = 1", "nodes = 2")]].concat();
    store(&apart).expect(RUN, 1, &["g-set at"]);
}

fn client_program_stands_in_for_requests() {
    let program = (
        &STORE[STORE.find("http = 80").expect("it has a port")..],
        "command = 'server client'",
    );
    store(&[program, POWER_LOSS]).expect(RUN, 0, &["1 passed"]);
    store(&[program, POWER_LOSS, NO_SYNC]).expect(RUN, 1, &["linearizable at"]);
    store(&[program, ("server client", "server exit 4")]).expect(
        RUN,
        2,
        &["has not answered `init`", "last words"],
    );
}

fn write_that_times_out_has_an_unknown_outcome() {
    let folder = store(&[
        (NO_FAULTS, &fault("stall_disk = 'n1'")),
        ("http = 80", "http = 80\ntimeout = '100ms'"),
    ]);
    folder.expect(TRACE, 0, &["has not answered within 100ms", "unknown"]);
}

fn setup_comes_before_the_operations_and_a_step_starts_a_new_server() {
    let commands = "setup = ['server ask {{ node }} PUT /setup 1']
        commands.join = 'server ask {{ store[0] }} PUT /{{ node }} 1'
        recovery";
    let spare = "[options.nodes.extra]\ncommand = 'server serve'\nstarts_after = 'join'
        [options.client]\nasks = 'store'";
    let folder = store(&[
        ("nodes = 1", "nodes = { store = 1, extra = 2 }"),
        (NO_FAULTS, "step = [{ at = '1s', do = 'join e2' }]"),
        ("recovery", commands),
        ("[options.client]", spare),
    ]);
    let trace = Vec::from_iter(folder.expect(TRACE, 0, &[]).split_whitespace()).join(" ");
    let places = ["PUT /setup", " /k", "PUT /e2", "e2 is ready"].map(|it| trace.find(it));
    assert!(places[0].is_some() && places.is_sorted(), "{trace}");
    assert!(!trace.contains("e1 is ready"), "{trace}");
}

fn server_that_never_starts_is_unknown_with_its_log() {
    let texts = [
        "does not start, even without faults",
        "exited with code 4",
        "last words",
    ];
    store(&[("server serve", "server exit 4")]).expect(RUN, 2, &texts);
    store(&[("server serve", "server exit 0")]).expect(RUN, 2, &["stay in the foreground"]);
    let texts = ["n1 is not ready; it listens at the ports [80]"];
    store(&[("http = 80", "http = 81")]).expect(RUN, 2, &texts);
}

const VALUE: &str = "json['values'][0]";

fn request_that_does_not_work_is_named_with_its_response() {
    let folder = store(&[(VALUE, "json.value")]);
    let texts = [
        "no `get` returns what `put` has written",
        "to `GET /k0` n1 answered `200 {\"values\":[",
    ];
    folder.expect(RUN, 2, &texts);
    folder.expect("sweep store.toml --seeds 0..2", 2, &texts);
    store(&[(VALUE, "3")]).expect(RUN, 2, &texts);
    store(&[(VALUE, "body")]).expect(RUN, 2, &["`get` is not understood", "is not a value"]);
    store(&[(VALUE, "body | int")]).expect(RUN, 2, &["`client.get.value` fails"]);
    for (mix, request, text) in [
        (
            "put = 1, cas = 1",
            "cas = { request = 'GET /', swapped = 'json.done' }",
            "no `cas` with the right old value swaps",
        ),
        (
            "put = 1, delete = 1",
            "delete = 'GET /'",
            "absent after `delete`",
        ),
    ] {
        let client = format!("http = 80\n{request}");
        store(&[("put = 1", mix), ("http = 80", &client)]).expect(RUN, 2, &[text]);
    }
    for guarantee in ["eventual_set", "eventual_counter"] {
        let changes = [
            ("linearizable", guarantee),
            (VALUE, "json.value"),
            ("put = 1", "add = 1"),
            ("put = {", "add = {"),
        ];
        store(&changes).expect(RUN, 2, &["what `add` has written"]);
    }
    let requests = &STORE[STORE.find("http = 80").expect("it has a port")..];
    let changes = [
        (requests, "command = 'server client'"),
        ("put = 1", "put = 1, delete = 1"),
    ];
    let folder = store(&[
        changes[0],
        changes[1],
        ("server client", "server client no-delete"),
    ]);
    folder.expect(RUN, 2, &["absent after `delete`", "delete_ok"]);
}

fn seed_without_evidence_passes_if_the_requests_work() {
    // Hardly any `delete` is followed by a read of its key.
    let delete = ("http = 80", "http = 80\ndelete = 'DELETE /{{ key }}'");
    let step = (NO_FAULTS, "step = [{ at = '1s', do = 'delete k0' }]");
    store(&[delete, step, ("get = 1, put = 1", "get = 1, put = 20")]).expect(RUN, 0, &[]);
}

fn response_that_is_not_understood_fails_if_the_requests_work() {
    let step = (
        NO_FAULTS,
        "step = [{ at = '1s', every = '100ms', do = 'put k1' }]",
    );
    let body = ("{{ value }}", "{{ value if key == 'k0' else -1 }}");
    store(&[step, body]).expect(
        RUN,
        1,
        &["valid_response", "is not a value of the workload"],
    );
}

fn write_that_is_only_accepted_may_take_effect_later() {
    let accept = ("PUT /", "PUT /moved/accept/");
    store(&[accept]).expect(RUN, 0, &[]);
    let claimed = ("body =", "ok = 'status == 202', body =");
    store(&[accept, claimed]).expect(RUN, 1, &["linearizable at"]);
}

fn values_keep_their_sizes_and_only_used_padding_is_limited() {
    let large = ("keys = 2", "keys = 2, other_values = ['3000MiB']");
    store(&[large]).expect(RUN, 0, &[]);
    let padded = ("{{ value }}", "{{ value }}{{ padding }}");
    store(&[large, padded]).expect(RUN, 3, &["store.toml:5:", "at most 16384KiB"]);
}

fn sweep_keeps_the_expectations_and_names_what_it_leaves_out() {
    let sweep = "sweep store.toml --seeds 0..2";
    store(&[(NO_FAULTS, "expect.never = 'is ready'")]).expect(sweep, 1, &["forbidden_event"]);
    store(&[(NO_FAULTS, "expect.rate = '900/s'")]).expect(sweep, 1, &["at least 900/s"]);
    let rare = (NO_FAULTS, "expect.sometimes = 'exits'");
    store(&[rare]).expect(sweep, 2, &["`exits` under `sometimes`"]);
    let own = "expect.violated = 'linearizable'\nnetwork.latency = '9ms'\nstep = [{ at = '1s', do = 'get', id = 2 }]\nseeds";
    let folder = store(&[POWER_LOSS, ("seeds", own)]);
    folder.expect(
        sweep,
        0,
        &["to violate `linearizable`", "has no `power_loss`"],
    );
    let generated = folder.expect("sweep store.toml --print-scenario 0", 0, &["9ms"]);
    assert!(!generated.contains("client_latency"), "{generated}");
    let alone = ("recovery", "survives = 'partition'\nrecovery");
    store(&[alone]).expect(sweep, 3, &["store.toml:10:", "need more servers"]);
}

fn times_can_count_from_the_end_of_the_setup() {
    let changes = [
        NO_SYNC,
        POWER_LOSS,
        ("recovery", "setup = ['sleep 3']\nrecovery"),
    ];
    store(&changes).expect(RUN, 2, &["outlasts the fault phase", "times_from"]);
    let early = fault("power_loss = 'n1'");
    let longer = [NO_SYNC, (NO_FAULTS, &early), changes[2], ("\"2s\"", "'5s'")];
    store(&longer).expect(RUN, 2, &["outlasts the [[fault]] `power_loss` in line 6"]);
    let key = (
        "recovery",
        "times_from = 'setup'\nsurvives = 'power_loss'\nrecovery",
    );
    let folder = store(&[&changes[..], &[key]].concat());
    folder.expect("sweep store.toml --seeds 0..6", 1, &["linearizable"]);
    folder.expect("shrink store.toml --events 400000 --out small.toml", 0, &[]);
    assert!(folder.read("small.toml").contains("times_from"));
    let load = "load = [{ at = '0s', for = '1s', rate = '0/s' }]\nstep = [{ at = '500ms', do = 'put k0' }]\nexpect.rate = '15/s'";
    let folder = store(&[changes[2], key, (NO_FAULTS, load)]);
    let trace = folder.expect(TRACE, 0, &[]);
    let step = trace.lines().find(|it| it.contains("STEP"));
    assert!(
        step.is_some_and(|it| it.trim().starts_with("3.5")),
        "{trace}"
    );
}

fn setup_that_never_ends_convicts_no_server() {
    for key in ["start", "setup"] {
        let setup = format!("setup = ['server exit 4']\ntimes_from = '{key}'\nrecovery");
        store(&[("recovery", &setup)]).expect(RUN, 2, &["`setup` has not ended", "last words"]);
    }
}

fn missing_server_is_skipped_with_its_package_and_never_passes() {
    let folder = store(&[(SERVE, "command = 'absent'\npackage = 'absent-server'")]);
    folder.expect(RUN, 2, &["store is skipped", "install absent-server"]);
    std::fs::write(folder.0.path().join("other.toml"), STORE).expect("it is written");
    folder.expect(
        "run .",
        2,
        &[
            "skipped",
            "install absent-server",
            "1 passed, 0 failed, 1 unknown",
        ],
    );
    folder.expect("sweep store.toml", 3, &["install absent-server"]);
}

fn mistakes_are_named_with_their_line() {
    for (old, new, line, help) in [
        ("server serve", "absent", 13, "build or install it"),
        ("server serve", "server {{ nam }}", 13, "no variable `nam`"),
        ("server serve", "server 'serve", 13, "quote is not closed"),
        ("serve\"", "serve\"\nready = '('", 14, "regular expression"),
        ("serve\"", "serve\"\nstarts_after = 'x'", 14, "commands"),
        ("serve\"", "serve\"\nfiles.'../x' = ''", 14, "without `..`"),
        ("linearizable", "fast", 9, "one or more of linearizable"),
        ("recovery = \"5s\"", "survives = 'fire'", 10, "power_loss"),
        ("http = 80", "", 15, "`redis = PORT`"),
        ("json['values'][0]", "{{ json }}", 17, "without braces"),
        ("[0]", "[0] | nothing", 17, "no filter `nothing`"),
        (
            "{{ value }}",
            "{% if key == 'k1' %}{{ x }}{% endif %}",
            18,
            "no variable `x`",
        ),
        (
            "recovery = \"5s\"",
            "setup = [\n'server',\n'server {{ named[0] }}']",
            12,
            "undefined",
        ),
        ("http = 80", "htp = 80", 16, "did you mean `http`"),
        ("http = 80", "http = 'x'", 16, "write a port"),
        ("http = 80", "redis = 80", 18, "no such key"),
        ("body =", "bdy =", 18, "did you mean `body`"),
        ("put = 1", "cas = 1", 15, "write cas ="),
        ("put = 1", "add = 1", 5, "`eventual_set`"),
    ] {
        store(&[(old, new)]).expect(RUN, 3, &[&format!("store.toml:{line}:"), help]);
    }
}

fn later_request_has_what_an_earlier_response_gave() {
    let put = r#"put = [
  { request = "PUT /token{{ value }}", body = "{{ value }}", keep.token = "json['values'][0]" },
  { request = "PUT /{{ key }}", body = "{{ kept.token }}" },
]"#;
    let single = r#"put = { request = "PUT /{{ key }}", body = "{{ value }}" }"#;
    store(&[(single, put)]).expect(RUN, 0, &["1 passed"]);
    store(&[(single, put), ("kept.token", "0")]).expect(RUN, 2, &["no `get` returns what"]);
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        synced_writes_survive_power_loss_and_the_run_repeats,
        built_in_scenarios_run_without_their_folder,
        unsynced_writes_survive_a_crash_but_no_power_loss,
        name_of_a_new_file_needs_a_sync_of_its_directory_except_on_ext4,
        stop_sends_the_signal_of_the_class,
        lying_disk_loses_synced_writes,
        wipe_loses_the_data_and_installs_anew,
        server_sees_the_errors_of_its_disk_and_may_exit_for_them,
        corruption_reaches_the_files,
        sweep_finds_the_missing_sync_and_its_file_shrinks_and_replays,
        trace_shows_requests_syncs_and_logs_and_payloads_on_request,
        roles_and_events_come_from_the_log,
        servers_that_share_nothing_do_not_agree,
        replicas_with_many_keys_are_convicted_right_after_their_time_to_converge,
        durable_sees_a_loss_of_the_only_key_before_it_is_overwritten,
        named_guarantee_that_judges_nothing_is_unknown_unless_accepted,
        server_that_leaves_unasked_makes_the_run_unknown,
        sets_and_counters_are_checked,
        shipped_list_append_passes_and_convicts_only_the_server,
        workload_of_the_list_reads_every_server_in_the_end,
        client_program_stands_in_for_requests,
        write_that_times_out_has_an_unknown_outcome,
        setup_comes_before_the_operations_and_a_step_starts_a_new_server,
        server_that_never_starts_is_unknown_with_its_log,
        request_that_does_not_work_is_named_with_its_response,
        seed_without_evidence_passes_if_the_requests_work,
        response_that_is_not_understood_fails_if_the_requests_work,
        write_that_is_only_accepted_may_take_effect_later,
        values_keep_their_sizes_and_only_used_padding_is_limited,
        sweep_keeps_the_expectations_and_names_what_it_leaves_out,
        times_can_count_from_the_end_of_the_setup,
        setup_that_never_ends_convicts_no_server,
        missing_server_is_skipped_with_its_package_and_never_passes,
        mistakes_are_named_with_their_line,
        later_request_has_what_an_earlier_response_gave,
    ]
}
