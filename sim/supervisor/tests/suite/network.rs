//! What only a simulated network can show: lost packets, long timeouts, windows and names.

use netsplit_supervisor::{Arrival, Departure, Pace, WINDOW_BYTES};

use crate::script::{Cluster, System, WAITS};
use crate::support::{SECOND, clock};

fn connected(nodes: usize) -> Cluster {
    let mut cluster = Cluster::new(nodes);
    cluster.check("socket l tcp; bind l 0.0.0.0:80; listen l; socket c tcp; connect c 10.0.0.1:80; accept l s");
    cluster
}

#[test]
fn connect_without_answer_times_out() {
    let mut cluster = Cluster::new(2);
    cluster.is_cut = true;
    cluster.check("socket c tcp; connect c 10.0.0.1:80 => ETIMEDOUT");
    assert_eq!(cluster.now / SECOND, 127);
    cluster.check(
        "set c timeout 2000; connect c 10.0.0.1:80 => EINPROGRESS; set c nonblocking; state c => <> 0;
        connect c 10.0.0.1:80 => EALREADY; send c x => EAGAIN; recv c 1 => EAGAIN; peer c => ENOTCONN",
    );
    assert_eq!(cluster.now / SECOND, 129);
}

#[test]
fn second_connect_of_a_socket_is_another_connection() {
    let mut cluster = Cluster::new(1);
    cluster.check("socket a tcp");
    let guest = &mut cluster.guests[0];
    guest.feed(b"connect a 10.0.0.2:80\nconnect a 10.0.0.2:80\n");
    let ids = [(); 2].map(|()| {
        guest.step(clock(0));
        let [Departure::Connect(id, ..)] = guest.take_departures()[..] else {
            panic!("the guest has not asked for one connection");
        };
        guest.deliver(&Arrival::Refused(id), clock(0));
        id
    });
    assert_ne!(ids[0], ids[1]);
}

#[test]
fn address_of_no_node_is_silent_or_unreachable() {
    Cluster::new(2).check(
        "socket a tcp; connect a 10.0.0.3:80 => ETIMEDOUT; connect a 11.0.0.2:80 => ENETUNREACH; bind a 10.0.0.2:80 => EADDRNOTAVAIL;
        bind a 127.0.0.1:80; listen a; socket c tcp; connect c 10.0.0.1:80 => ECONNREFUSED",
    );
}

#[test]
fn keepalive_breaks_only_a_silent_connection() {
    let mut cluster = connected(2);
    cluster.horizon = 1005 * SECOND;
    cluster.check(&format!("set c keepalive 10 2 3; recv c 9 => {WAITS}"));
    assert!(cluster.now >= 1000 * SECOND);
    (cluster.is_cut, cluster.horizon) = (true, u64::MAX);
    assert_eq!(cluster.result(1), "ETIMEDOUT");
    assert_eq!(cluster.now / SECOND, 1000 + 10 + 2 * 3);
    cluster.check("send c x => EPIPE; state s => <out> 0");
}

#[test]
fn bytes_that_do_not_arrive_time_out_and_hold_keepalives_back() {
    for (option, seconds) in [
        ("nodelay", 924),
        ("keepalive 1 1 2", 924),
        ("user_timeout 3000", 3),
    ] {
        let mut cluster = connected(2);
        cluster.is_cut = true;
        cluster.check(&format!("set c {option}; send c x; recv c 9 => ETIMEDOUT"));
        assert_eq!(cluster.now / SECOND, seconds, "{option}");
    }
}

#[test]
fn kernel_of_a_stopped_program_answers_keepalives() {
    let mut cluster = connected(2);
    cluster.guests[0].set_pace(Pace::Stopped);
    cluster.horizon = 100 * SECOND;
    cluster.check(&format!(
        "set c keepalive 1 1 2; recv c 9 => {WAITS}; send s late => {WAITS}"
    ));
    cluster.guests[0].set_pace(Pace::Full);
    assert_eq!(cluster.result(1), "4 'late'");
}

#[test]
fn peers_that_both_write_before_they_read_wait_for_ever() {
    let mut cluster = connected(2);
    cluster.check(&format!(
        "flood c 999999 => {WAITS}; flood s 999999 => {WAITS}"
    ));
}

#[test]
fn interfaces_are_loopback_and_one_with_a_private_address() {
    Cluster::new(1).check(r#"interfaces => [("lo", 127.0.0.1), ("eth0", 10.0.0.1)]"#);
}

#[test]
fn window_stops_writer_until_half_is_read() {
    let half = WINDOW_BYTES / 2;
    connected(2).check(&format!(
        "edges c; send c x*999999 dontwait => {WINDOW_BYTES}; send c x dontwait => EAGAIN; state c => <> 0;
        recv s {}; edges c => <>; recv s 1; edges c => <out>; send c x*999999 dontwait => {half}",
        half - 1
    ));
}

#[test]
fn waitall_waits_for_more_than_a_window() {
    let mut cluster = connected(2);
    assert_eq!(cluster.call("recv s 900000 waitall"), WAITS);
    for _ in 0..9 {
        cluster.check("send c x*100000 => 100000");
    }
    assert_eq!(cluster.result(0), "900000 'x*900000'");
    let sent: u32 = cluster.call("send c x*999999 dontwait").parse().unwrap();
    assert!((WINDOW_BYTES / 2..=WINDOW_BYTES).contains(&sent), "{sent}");
}

#[test]
fn guest_that_ends_closes_its_connections() {
    let mut cluster = connected(2);
    assert_eq!(cluster.guests[0].listening_ports(), [80]);
    cluster.check("send s last");
    cluster.guests[0].terminate();
    cluster.check("recv c 9 => 4 'last'; recv c 9 => 0 ''; socket c2 tcp; connect c2 10.0.0.1:80 => ECONNREFUSED");
}

#[test]
fn dual_stack_listener_takes_ipv4_unless_v6_only() {
    Cluster::new(2).check(
        "socket l tcp6; bind l [::]:80; listen l; socket m tcp; bind m 0.0.0.0:80 => EADDRINUSE;
        socket c tcp; bind c 0.0.0.0:7; connect c 10.0.0.1:80; accept l s; peer s => [::ffff:10.0.0.2]:7;
        socket k tcp6; set k v6only; bind k [::]:81; listen k; socket c tcp;
        connect c 10.0.0.1:81 => ECONNREFUSED; bind m 0.0.0.0:81; socket a tcp6; connect a [::1]:81",
    );
}

#[test]
fn getaddrinfo_knows_nodes_only() {
    Cluster::new(2).check(
        "resolve n1 => 10.0.0.2; resolve localhost => 127.0.0.1; resolve all => 10.0.0.1 10.0.0.2;
        resolve n1. => 10.0.0.2; resolve n7 => failed: unknown host",
    );
}

#[test]
fn name_server_answers_queries_and_ignores_noise() {
    let mut cluster = Cluster::new(1);
    cluster.check("socket a udp; connect a 127.0.0.53:53; send a x*13; send a x; recv a 99 dontwait => EAGAIN");
    let mut ask = |name: &str, kind: char| {
        cluster.check(&format!(
            "send a id\x01\0\0\x01\0\0\0\0\0\0\x02{name}\0\0{kind}\0\x01"
        ));
        cluster.call("recv a 512")
    };
    let record = r"\xc0\x0c_\x01_\x01___\x1e_\x04\n__\x02";
    assert_eq!(
        ask("N1", '\x01'),
        format!(r"36 'id\x85\x80_\x01_\x01____\x02N1__\x01_\x01{record}'")
    );
    assert_eq!(
        ask("n1", '\x02'),
        r"20 'id\x85\x80_\x01______\x02n1__\x02_\x01'"
    );
    assert_eq!(
        ask("n7", '\x01'),
        r"20 'id\x85\x83_\x01______\x02n7__\x01_\x01'"
    );
}
