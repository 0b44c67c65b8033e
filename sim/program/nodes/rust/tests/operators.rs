//! What operators do to real servers, and the machine that these see.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::systems::{NO_FAULTS, RUN, SERVE, TRACE, fault, store};

pub(crate) const ANY_READ: (&str, &str) = ("\"linearizable\"", "\"no_phantom_reads\"");

/// It is valid for 30 days from 5 January 2027.
const CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBLjCB4aADAgECAhR6LzpuZrDFj5eM0ul6de2g5iCxvDAFBgMrZXAwDTELMAkG
A1UEAwwCbjEwHhcNMjcwMTA1MjEyNzQ4WhcNMjcwMjA0MjEyNzQ4WjANMQswCQYD
VQQDDAJuMTAqMAUGAytlcAMhACHdphl7sQdcMnXCAjZIWMvuEwLDlSAlLIw8zRmr
22M3o1MwUTAdBgNVHQ4EFgQUvW7x4MAmrjbboAChvJAW1UdIurEwHwYDVR0jBBgw
FoAUvW7x4MAmrjbboAChvJAW1UdIurEwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXAD
QQDVBuUcCFiUho/PoJRiklLTBcatHIM1Kxpsm7WLWdo2CXDzfDXThPmE1Cck89ZP
eOHRHLnA3CkSjMGaHPbBoIcN
-----END CERTIFICATE-----
";

/// The store with more keys in its class, and with these faults.
fn operated(class: &str, faults: &str) -> Folder {
    store(&[(SERVE, class), (NO_FAULTS, faults)])
}

/// The keys of a class whose server runs behind a script.
pub(crate) fn behind(script: &str) -> String {
    format!(
        "command = './start'\ninit = ['chmod +x start']\nfiles.start = '''#!/bin/sh\n{script}\nexec {{{{ folder }}}}/server serve'''"
    )
}

fn signal_reaches_the_server_and_one_that_ends_by_it_starts_again() {
    let signal = "fault = [{ at = '500ms', signal = { on = 'n1', send = 'HUP' } }]";
    let class = behind("trap 'echo reloads' HUP; {{ folder }}/server serve & wait; wait");
    operated(&class, signal).expect(TRACE, 0, &["FAULT signal HUP to n1", "log: reloads"]);
    operated(SERVE, signal).expect(TRACE, 0, &["ended after a signal", "starts, incarnation 1"]);
}

fn command_runs_on_the_machine_of_its_server_and_must_succeed() {
    let exec = "fault = [{ at = '500ms', exec = { on = 'any', command = 'look' } }]";
    let class = format!(
        "{SERVE}\ncommands.look = 'sh -c \"test -s log && grep -c :0050.00000000 /proc/net/tcp\"'"
    );
    operated(&class, exec).expect(TRACE, 0, &["log: 1"]);
    operated(&class.replace("-s log", "-s none"), exec).expect(
        RUN,
        2,
        &["the fault `exec` never took effect"],
    );
}

fn upgrade_and_downgrade_change_the_version_and_keep_the_files() {
    let class =
        format!("{SERVE}\nversions = ['old', 'new']\nfiles.greeting = 'I am {{{{ version }}}}'");
    let faults = "fault = [{ at = '500ms', for = '50ms', upgrade = { on = 'all' } }, { at = '1s', for = '50ms', downgrade = { on = 'all' } }]";
    let trace = operated(&class, faults).expect(TRACE, 0, &[]);
    let versions = Vec::from_iter(trace.split("log: I am ").skip(1).map(|it| &it[..3]));
    assert_eq!(versions, ["old", "new", "old"]);
}

fn name_fails_and_then_gives_the_new_address() {
    let watch = behind(
        "[ {{ number }} = 2 ] && while sleep 0.2; do getent ahostsv4 n1 | grep STREAM || echo gone; done &",
    );
    let faults = "fault = [{ at = '500ms', for = '400ms', dns_remove = 'n1' }, { at = '1s', for = '100ms', new_address = 'n1' }]";
    let folder = store(&[
        ("nodes = 1", "nodes = 2"),
        ANY_READ,
        (SERVE, &watch),
        (NO_FAULTS, faults),
    ]);
    folder.expect(TRACE, 0, &["log: 10.1.0.1", "log: gone", "log: 10.1.1.1"]);
}

fn damage_hits_the_chosen_file() {
    let cut = fault("corrupt_file = { on = 'n1', files = 'lo*', by = 'truncation' }");
    store(&[ANY_READ, (NO_FAULTS, &cut)]).expect(TRACE, 0, &["log is cut to"]);
    store(&[(NO_FAULTS, &cut.replace("lo*", "none"))]).expect(RUN, 2, &["matches `none`"]);
}

fn slow_processor_delays_the_answers() {
    let bound = ("[options]", "expect.latency = { p99 = '50ms' }\n[options]");
    store(&[bound]).expect(RUN, 0, &[]);
    let slow = fault("slow_cpu = { on = 'n1', factor = 1000 }");
    store(&[bound, (NO_FAULTS, &slow)]).expect(RUN, 1, &["latency"]);
}

fn class_waits_for_another_and_clients_ask_both() {
    let standby = format!(
        "{}\n[options.nodes.other]\n{}\nstarts_after = 'store'",
        behind("sleep 0.3"),
        behind("{{ folder }}/server ask s1 GET /k0 '' || exit 1")
    );
    let asks = ("http = 80", "http = 80\nasks = ['store', 'other']");
    let folder = store(&[
        ("nodes = 1", "nodes = { store = 1, other = 1 }"),
        ANY_READ,
        (SERVE, &standby),
        asks,
    ]);
    folder.expect(TRACE, 0, &["o1 is ready", "syncs log"]);
    let circle = format!("{SERVE}\nstarts_after = 'store'");
    operated(&circle, NO_FAULTS).expect(RUN, 3, &["store.toml:14:", "wait for each other"]);
}

fn step_names_a_role() {
    let class =
        format!("{SERVE}\nfiles.greeting = 'term {{{{ number }}}}'\nroles.leader = 'term (\\d+)'");
    let step = (NO_FAULTS, "step = [{ at = '1s', do = 'greet leader' }]");
    let command = (
        "recovery",
        "commands.greet = 'echo hello {{ node }}'\nrecovery",
    );
    store(&[
        ("nodes = 1", "nodes = 3"),
        ANY_READ,
        (SERVE, &class),
        step,
        command,
    ])
    .expect(TRACE, 0, &["hello n3"]);
}

fn sweep_generates_each_operation() {
    let class = format!(
        "{SERVE}\nversions = ['1', '2']\nsignals = 'HUP'\ncommands.idle = 'true'\ndamaged_files = 'log'"
    );
    for kind in [
        "signal",
        "exec",
        "upgrade",
        "downgrade",
        "new_address",
        "corrupt_file",
        "slow_cpu",
    ] {
        let survives = format!("survives = ['{kind}']\nrecovery");
        let folder = store(&[ANY_READ, (SERVE, &class), ("recovery", &survives)]);
        folder.expect(
            "sweep store.toml --seeds 1..3 --verbose",
            0,
            &["2 pass", &format!("fault {kind}")],
        );
    }
}

fn operation_that_a_class_lacks_is_refused_with_its_line() {
    for (faults, help) in [
        (fault("upgrade = { on = 'n1' }"), "versions = "),
        (
            "fault = [{ at = '1s', exec = { on = 'n1', command = 'x' } }]".to_owned(),
            "commands.x = ",
        ),
        (
            "fault = [{ at = '1s', signal = { on = 'n1', send = 'HOP' } }]".to_owned(),
            "HUP",
        ),
    ] {
        operated(SERVE, &faults).expect(RUN, 3, &["store.toml:6:", help]);
    }
}

fn date_is_fixed_or_set_and_explains_a_certificate_that_is_not_valid() {
    let class = format!(
        "{}\nfiles.'cert.pem' = '''{CERTIFICATE}'''",
        behind(
            "date +%F; date +%F | grep -q 2027-01 || { echo certificate verify failed; exit 1; }"
        )
    );
    // Without a complaint, the certificate may be one that nothing uses.
    let other = class.replace("certificate verify failed", "another reason");
    let printed = operated(&other, NO_FAULTS).expect(RUN, 2, &["does not start", "another reason"]);
    assert!(!printed.contains("cert.pem"), "{printed}");
    operated(&class, NO_FAULTS).expect(
        RUN,
        2,
        &[
            "cert.pem is valid from 2027-01-05",
            "it is 2027-12-01",
            "Set date = ",
        ],
    );
    store(&[
        (SERVE, &class),
        ("recovery", "date = '2027-01-20'\nrecovery"),
    ])
    .expect(TRACE, 0, &["log: 2027-01-20"]);
    store(&[("recovery", "date = 'today'\nrecovery")]).expect(
        RUN,
        3,
        &["store.toml:10:", "write a day"],
    );
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        signal_reaches_the_server_and_one_that_ends_by_it_starts_again,
        command_runs_on_the_machine_of_its_server_and_must_succeed,
        upgrade_and_downgrade_change_the_version_and_keep_the_files,
        name_fails_and_then_gives_the_new_address,
        damage_hits_the_chosen_file,
        slow_processor_delays_the_answers,
        class_waits_for_another_and_clients_ask_both,
        step_names_a_role,
        sweep_generates_each_operation,
        operation_that_a_class_lacks_is_refused_with_its_line,
        date_is_fixed_or_set_and_explains_a_certificate_that_is_not_valid,
    ]
}
