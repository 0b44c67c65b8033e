//! The networks of compose files, IPv6 and multicast, as the guest `server net` sees them.

use std::collections::BTreeSet;

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::images::built;

/// A scenario without checks of its own, so its result is UNKNOWN.
const SCENARIO: &str =
    "mode = 'system'\nseeds = '0..1'\nduration = '4s'\noptions.compose = 'compose.yaml'\n";

/// A project whose services each have a name, further keys, and the steps of `server net`.
fn project(services: &[(&str, &str, &str)], rest: &str) -> Folder {
    let service = |(name, keys, steps): &(&str, &str, &str)| {
        format!(
            "  {name}: {{image: 'store:1', hostname: {name}, command: 'server net {steps}', {keys}}}\n"
        )
    };
    let services = String::from_iter(services.iter().map(service));
    let folder = built();
    folder.put(
        "compose.yaml",
        &format!("name: app\nservices:\n{services}{rest}\n"),
    );
    folder
}

/// The results that the guests print under these faults, each with its time in seconds.
fn results(folder: &Folder, faults: &str) -> Vec<(f64, String)> {
    folder.put("net.toml", &format!("{SCENARIO}fault = [{faults}]"));
    let (code, printed) = folder.printed("replay net.toml --trace");
    assert!(matches!(code, Some(0 | 2)), "{printed}");
    let result = |line: &str| {
        let time = line
            .split_whitespace()
            .next()?
            .trim_end_matches('s')
            .parse()
            .ok()?;
        Some((time, line.split_once("log: ")?.1.to_owned()))
    };
    printed.lines().filter_map(result).collect()
}

#[track_caller]
fn assert_has(results: &[(f64, String)], expected: &str) {
    for line in expected.lines().map(str::trim) {
        assert!(
            results.iter().any(|it| it.1 == line),
            "`{line}` is not in {results:#?}"
        );
    }
}

/// The different results of a step, in their order.
fn course(results: &[(f64, String)], step: &str) -> Vec<String> {
    let own = results.iter().filter_map(|it| it.1.strip_prefix(step));
    let mut course = Vec::from_iter(own.map(|result| result.trim().to_owned()));
    course.dedup();
    course
}

const LISTEN: &str = "listen=[::]:80";

fn service_reaches_and_resolves_only_within_its_networks() {
    let of_web = "listen=[::]:80 sleep=100 resolve=db connect=172.30.0.9:80 connect=api:80 connect=gate:80 resolve=inner \
        resolve=api.edge connect=first:80 resolve=own connect=192.168.7.5:80 resolve=plain";
    let of_api = "listen=[::]:80 sleep=100 resolve=db connect=database.app_back:80 connect=[fd00:30::9]:80 ask=db:80 resolve=own \
        resolve=first resolve=web";
    let folder = project(
        &[
            (
                "db",
                "container_name: database, networks: {back: {ipv4_address: 172.30.0.9, ipv6_address: 'fd00:30::9'}}",
                LISTEN,
            ),
            (
                "api",
                "networks: {front: {aliases: [gate], ipv4_address: 192.168.7.5}, back: {aliases: [inner]}}",
                of_api,
            ),
            (
                "web",
                "networks: [front], links: ['api:first'], extra_hosts: ['own=10.9.9.9']",
                of_web,
            ),
            (
                "plain",
                "",
                "listen=[::]:80 sleep=100 resolve=api resolve=plain.app_default",
            ),
        ],
        "networks:\n  front: {name: edge, ipam: {config: [subnet: 192.168.7.0/24]}}\n  \
         back: {enable_ipv6: true, ipam: {config: [subnet: 172.30.0.0/24, subnet: 'fd00:30::/64']}}",
    );
    assert_has(
        &results(&folder, ""),
        "web resolve=db [NotFound]
        web connect=172.30.0.9:80 [TimedOut]
        web connect=api:80 [api]
        web connect=gate:80 [api]
        web resolve=inner [NotFound]
        web resolve=api.edge [192.168.7.5]
        web connect=first:80 [api]
        web resolve=own [10.9.9.9]
        web resolve=plain [NotFound]
        api resolve=db [fd00:30::9 172.30.0.9]
        api connect=database.app_back:80 [db]
        api connect=[fd00:30::9]:80 [db]
        api ask=db:80 [db]
        api resolve=own [NotFound]
        api resolve=first [NotFound]
        api resolve=web [192.168.7.2]
        plain resolve=api [NotFound]
        plain resolve=plain.app_default [10.1.0.4]",
    );
}

fn replicas_resolve_in_any_order_and_only_while_they_run() {
    let folder = project(
        &[
            (
                "looker",
                "",
                "listen=[::]:80 repeat sleep=50 connect=web:80 resolve=peer",
            ),
            ("peer", "", LISTEN),
            // The C library prefers the addresses that begin most like its own, so none of the replicas gets the third.
            ("third", "", LISTEN),
            ("web", "scale: 3", LISTEN),
        ],
        "",
    );
    let results = results(&folder, "{ at = '1s', for = '1s', crash = 'peer' }");
    assert_eq!(
        course(&results, "looker resolve=peer"),
        ["[10.1.0.2]", "[NotFound]", "[10.1.0.2]"]
    );
    assert_eq!(
        BTreeSet::from_iter(course(&results, "looker connect=web:80")).len(),
        3
    );
}

fn service_that_starts_resolves_one_that_is_down() {
    let folder = project(
        &[
            ("proxy", "", "resolve=api listen=[::]:80"),
            ("api", "", LISTEN),
        ],
        "",
    );
    let faults = "{ at = '1s', for = '2s', crash = 'api' }, { at = '1500ms', for = '100ms', crash = 'proxy' }";
    let results = results(&folder, faults);
    let answers = results
        .iter()
        .filter(|it| it.1 == "proxy resolve=api [10.1.0.2]");
    assert_eq!(answers.count(), 2, "{results:#?}");
}

fn server_with_a_new_address_stays_in_its_subnets() {
    let folder = project(
        &[
            (
                "db",
                "networks: {default: {ipv4_address: 172.20.0.3}}",
                LISTEN,
            ),
            (
                "looker",
                "",
                "listen=[::]:80 repeat sleep=100 resolve=db connect=db:80",
            ),
        ],
        "networks: {default: {enable_ipv6: true, ipam: {config: [subnet: 172.20.0.0/29, subnet: 'fd00:20::/120']}}}",
    );
    let results = results(&folder, "{ at = '1s', for = '500ms', new_address = 'db' }");
    let addresses = [
        "[fd00:20::2 172.20.0.3]",
        "[NotFound]",
        "[fd00:20::4 172.20.0.4]",
    ];
    assert_eq!(course(&results, "looker resolve=db"), addresses);
    assert_eq!(
        course(&results, "looker connect=db:80").last(),
        Some(&"[db]".to_owned())
    );
}

fn services_with_one_address_share_ports_and_outlast_partitions() {
    let folder = project(
        &[
            ("app", "", "listen=0.0.0.0:80 listen=127.0.0.1:81"),
            (
                "side",
                "network_mode: 'service:app'",
                "sleep=50 listen=0.0.0.0:80 listen=0.0.0.0:90 repeat sleep=50 connect=localhost:81 ask=localhost:81",
            ),
            (
                "far",
                "",
                "listen=0.0.0.0:80 sleep=400 connect=app:80 ask=app:90 connect=app:81 resolve=side repeat sleep=50 connect=10.1.0.1:90",
            ),
        ],
        "",
    );
    let cut = results(
        &folder,
        "{ at = '1s', for = '1s', partition = ['side', 'others'] }",
    );
    assert_has(
        &cut,
        "side listen=0.0.0.0:80 [AddrInUse]
        far connect=app:80 [app]
        far ask=app:90 [side]
        far connect=app:81 [ConnectionRefused]
        far resolve=side [NotFound]",
    );
    assert_eq!(course(&cut, "side connect=localhost:81"), ["[app]"]);
    assert_eq!(course(&cut, "side ask=localhost:81"), ["[app]"]);
    assert!(course(&cut, "far connect=10.1.0.1:90").contains(&"[TimedOut]".to_owned()));
    let crashed = results(&folder, "{ at = '1s', for = '1s', crash = 'app' }");
    assert_eq!(
        course(&crashed, "side connect=localhost:81"),
        ["[app]", "[ConnectionRefused]", "[app]"]
    );
    assert_eq!(course(&crashed, "far connect=10.1.0.1:90"), ["[side]"]);
}

fn bridge_has_only_links_and_none_only_loopback() {
    let folder = project(
        &[
            (
                "one",
                "network_mode: bridge",
                "listen=[::]:80 sleep=100 resolve=two",
            ),
            (
                "two",
                "network_mode: bridge, links: [one]",
                "listen=[::]:80 sleep=100 connect=one:80",
            ),
            (
                "alone",
                "network_mode: none",
                "listen=[::]:80 connect=localhost:80 connect=10.1.0.1:80 resolve=one",
            ),
        ],
        "",
    );
    assert_has(
        &results(&folder, ""),
        "one resolve=two [NotFound]
        two connect=one:80 [one]
        alone connect=localhost:80 [alone]
        alone connect=10.1.0.1:80 [NetworkUnreachable]
        alone resolve=one [NotFound]",
    );
}

fn multicast_and_broadcast_stay_in_their_network_and_meet_partitions() {
    let member = "listen=[::]:80 join=239.1.1.1:70 join=[ff02::7]:60";
    let asker = "listen=[::]:81 repeat sleep=50 ask=239.1.1.1:70 ask=[ff02::7]:60 ask=255.255.255.255:80 ask=10.255.255.255:80";
    let folder = project(
        &[
            ("asker", "", asker),
            ("one", "", member),
            ("two", "", member),
            ("deaf", "", LISTEN),
            ("far", "networks: [other]", member),
        ],
        "networks: {other: }",
    );
    let results = results(
        &folder,
        "{ at = '1s', for = '2s', partition = ['two', 'others'] }",
    );
    for group in ["239.1.1.1:70", "[ff02::7]:60"] {
        assert_eq!(
            course(&results, &format!("asker ask={group}")),
            ["[one two]", "[one]", "[one two]"]
        );
    }
    for all in ["255.255.255.255:80", "10.255.255.255:80"] {
        assert_eq!(
            course(&results, &format!("asker ask={all}")),
            ["[deaf one two]", "[deaf one]", "[deaf one two]"]
        );
    }
}

fn clients_reach_a_server_that_listens_only_for_ipv6() {
    let scenario = r#"mode = "system"
nodes = 1
seeds = "0..1"
duration = "1s"
workload = { clients = 1, rate = "20/s", keys = 1, mix = { get = 1, put = 1 } }
[options]
guarantees = "linearizable"
nodes.store = { command = "server serve", env = { LISTEN = "{{ address6 }}" } }
client.http = 80
client.get = { request = "GET /{{ key }}", value = "json['values'][0]" }
client.put = { request = "PUT /{{ key }}", body = "{{ value }}" }
"#;
    Folder::with_file("store.toml", scenario).expect("run store.toml", 0, &["1 passed"]);
}

fn mistakes_in_networks_are_named_with_their_line() {
    let networks = "networks: {small: {ipam: {config: [subnet: 172.20.0.0/30]}}}";
    let folder = built();
    for (keys, help) in [
        ("networks: [absent]", "there is no network `absent`"),
        (
            "networks: {small: {ipv4_address: 172.21.0.2}}",
            "in the subnet of its network, 172.20.0.0/30",
        ),
        (
            "networks: {default: {ipv4_address: 127.0.0.2}}",
            "such as 172.20.0.2",
        ),
        (
            "networks: {default: {ipv6_address: 10.0.0.2}}",
            "such as fd00:20::2",
        ),
        (
            "scale: 2, networks: {default: {ipv4_address: 10.5.0.2}}",
            "two containers cannot have the address 10.5.0.2",
        ),
        ("scale: 2, networks: [small]", "no address is left"),
        (
            "network_mode: host",
            "the network of your machine is outside the simulation",
        ),
        (
            "network_mode: 'container:other'",
            "name a container that runs in this project",
        ),
        ("network_mode: 'service:a'", "wait for each other"),
        ("network_mode: none, networks: [small]", "keep either"),
    ] {
        folder.put(
            "compose.yaml",
            &format!("services:\n  a: {{image: 'store:1', {keys}}}\n{networks}"),
        );
        folder.expect("run compose.yaml", 3, &["compose.yaml:2:", help]);
    }
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        service_reaches_and_resolves_only_within_its_networks,
        replicas_resolve_in_any_order_and_only_while_they_run,
        service_that_starts_resolves_one_that_is_down,
        server_with_a_new_address_stays_in_its_subnets,
        services_with_one_address_share_ports_and_outlast_partitions,
        bridge_has_only_links_and_none_only_loopback,
        multicast_and_broadcast_stay_in_their_network_and_meet_partitions,
        clients_reach_a_server_that_listens_only_for_ipv6,
        mistakes_in_networks_are_named_with_their_line,
    ]
}
