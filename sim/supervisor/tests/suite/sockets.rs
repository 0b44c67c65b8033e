//! Sockets behave as those of the kernel do. TCP is compared within one guest, and between two.
//!
//! An address that must refuse belongs to a socket of the script, so that no other process can have it.

use crate::script::{Dice, compare, seeds, tests_of};

const BOUND: &str = "socket l tcp; bind l HOST:0; socket c tcp;";
const LISTENER: &str = "socket l tcp; bind l HOST:0; listen l; socket c tcp;";
const CONNECTED: &str =
    "socket l tcp; bind l HOST:0; listen l; socket c tcp; connect c &l; accept l s;
    set c nodelay; set s nodelay;";

#[track_caller]
fn compare_tcp(setup: &str, script: &str) {
    for nodes in [1, 2] {
        compare(nodes, &["l", "c", "s"], &format!("{setup} {script}"));
    }
}

tests_of! { compare_tcp:
    tcp_without_connection_refuses_calls:
        ("socket c tcp;", "name c; peer c; recv c 1; send c x; accept c s; error c; read c 0; seek c set 0; fsync c;
         listen c; recv c 1; send c x; peer c; listen c; bind c HOST:0");
    tcp_connect_without_listener_is_refused:
        (BOUND, "connect c &l; error c; connect c &l; listen l; connect c &l; peer c")
        (BOUND, "set c nonblocking; connect c &l; peer c; error c; error c; recv c 1; send c x")
        (BOUND, "set c nonblocking; connect c &l; connect c &l; connect c &l; recv c 1")
        (BOUND, "set c nonblocking; connect c &l; send c x; send c x; connect c &l");
    tcp_nonblocking_connect_reports_once:
        (LISTENER, "set l nonblocking; accept l s; set c nonblocking; connect c &l; error c; connect c &l;
         connect c &l; accept l s; accept l t; name c; peer s; name s; peer c; name l; listen c;
         connect l &l; recv c 1");
    tcp_listener_that_stops_resets_its_backlog:
        (LISTENER, "connect c &l; send c early; close l; recv c 9; recv c 9; send c x")
        (LISTENER, "connect c &l; shutdown l w; shutdown l r; accept l s; error c");
    tcp_accepts_connection_that_has_ended:
        (LISTENER, "connect c &l; send c early; close c; accept l s; recv s 9; recv s 9")
        (LISTENER, "connect c &l; set c linger; close c; accept l s; peer s; recv s 9");
    tcp_half_close_leaves_other_direction_open:
        (CONNECTED, "send c ask; shutdown c w; send c x; recv s 9; recv s 9; send s answer; shutdown s w; peer s;
         peer c; shutdown s w; shutdown c r; recv c 9; recv c 9");
    tcp_shutdown_for_reading_still_receives:
        (CONNECTED, "shutdown s r; recv s 9; send c late; recv s 9; set c linger; close c; error s")
        (CONNECTED, "shutdown s rw; send c late; error s; error c; recv s 9");
    tcp_close_with_unread_bytes_resets:
        (CONNECTED, "send c unread; send s last; close s; recv c 9; recv c 9; recv c 9; send c x");
    tcp_write_after_close_of_peer_fails_the_second_time:
        (CONNECTED, "close s; send c x*0; send c one; recv c 9; send c two; send c three; peer c");
    tcp_close_without_linger_resets:
        (CONNECTED, "set s linger; close s; send c x; send c x; recv c 9; shutdown c w");
    tcp_stays_open_until_last_descriptor_closes:
        (CONNECTED, "dup s t; close s; send t still; recv c 9; close t; recv c 9");
    tcp_receive_obeys_flags:
        (CONNECTED, "recv s 9 dontwait; read s 0; recv s 0 dontwait; send c abc; send c defgh; recv s 4 peek;
         recv s 2 trunc; recv s 4 waitall; recv s 9 waitall dontwait; send c end; close c;
         recv s 9 waitall");
    tcp_timeouts_end_waits:
        (CONNECTED, "set l timeout 5; accept l t; set c timeout 5; recv c 9; send s ab; recv c 9 waitall");
    tcp_edges_come_once_for_each_event:
        (LISTENER, "edges l; set c nonblocking; connect c &l; edges l; edges l; edges c; edges c; accept l s;
         set c nodelay; edges s; send c a; edges s; edges s; send c b; edges s; recv s 1; edges s;
         edges c; shutdown c w; edges s; edges s; edges c; close s; edges c; edges c");
    tcp_splice_goes_through_a_pipe:
        (CONNECTED, "pipe r w; send c abcdef; splice s - s - 9; splice s 0 w - 9; splice s - w - 4; splice r - s - 3; recv c 9;
            splice r - s - 9; splice r - s - 9; close c; recv s 9");
    tcp_sockets_are_in_the_table:
        (LISTENER, "table l; table c; connect c &l; accept l s; table c; table s; shutdown c w; table s; socket u udp; bind u HOST:0; table u");
    tcp_sendfile_moves_position_or_offset:
        (CONNECTED, "cd FOLDER; put f abcdefgh; open f f r; sendfile s f 3; sendfile s f 9 6; sendfile s f 9;
         sendfile s f 9; recv c 20; open g f w; sendfile s g 1");
}

tests_of! { compare:
    tcp_keeps_its_bound_address_after_refusal:
        (1, &["c"], "socket l tcp; bind l HOST:0; socket c tcp; set c reuseaddr; socket d tcp;
         bind d HOST:0; set d reuseaddr; bind c &d; connect c &l; name c; name d");
    udp_connected_hears_only_its_peer_and_refusals:
        (1, &["a", "b", "d"], "socket a udp; bind a HOST:0; socket b udp; bind b HOST:0; socket d udp; connect d &a;
         sendto a early &d; connect a &b; sendto b peer &a; recv a 9; send d x; recv d 9; recv d 9;
         send d x; send d x; send d x; error d; socket e udp; bind e HOST:0; sendto e x &a; error e");
    unix_path_is_a_file:
        (1, &["l", "c"], "socket l stream; bind l ./a; listen l; stat a; bind l ./second; stat second; open f a rw; put f x;
         socket c stream; connect c ./f; rename a b; connect c ./a; connect c ./b; bind c ./none/x");
}

#[test]
fn tcp_full_window_stops_writer_and_delivers_all() {
    for nodes in [1, 2] {
        // The kernel makes room again when it likes, so no state is compared.
        compare(nodes, &[], &format!("{CONNECTED} fill c; close c; drain s"));
        compare(
            nodes,
            &[],
            &format!("{CONNECTED} fill c; state s; close s; drain c"),
        );
    }
}

#[test]
fn tcp_blocking_write_is_short_after_its_timeout() {
    for nodes in [1, 2] {
        compare(
            nodes,
            &[],
            &format!("{CONNECTED} set c timeout 50; flood c 9; flood c 64000000"),
        );
    }
}

#[test]
fn tcp_random_calls_match() {
    let patterns =
        "send c|s a|bcd|x*0; send c|s efg; recv c|s 1|2|9 dontwait; recv c|s 9 dontwait peek;
        recv c|s 9 dontwait; shutdown c|s r|w|w|rw; error c|s; peer c|s";
    for seed in seeds(48) {
        let dice = &mut Dice(seed);
        let script = [
            dice.script(patterns, 8),
            dice.script("set c|s linger; error c; error s", 1),
            dice.script("close c|s", 1),
            dice.script(patterns, 8),
        ];
        compare(
            1 + seed as usize % 2,
            &["c", "s"],
            &format!("{CONNECTED} {}", script.concat()),
        );
    }
}

#[test]
fn bind_conflicts_unless_both_agree() {
    // An option that is set before the bind would let the kernel choose a port that is in use.
    let options = ["nonblocking", "reuseaddr", "reuseport"];
    let mut script = String::new();
    for kind in ["tcp", "udp"] {
        for (one, other) in options
            .iter()
            .flat_map(|one| options.map(|other| (one, other)))
        {
            script += &format!(
                "socket a {kind}; bind a HOST:0; set a {one}; socket b {kind}; set b {other}; bind b &a;
                listen a; socket d {kind}; set d {other}; bind d &a; listen b; bind a HOST:0;"
            );
        }
    }
    compare(1, &[], &script);
}

#[test]
fn udp_keeps_bounds_and_senders() {
    for nodes in [1, 2] {
        compare(
            nodes,
            &["c", "s"],
            "socket s udp; bind s HOST:0; socket c udp; bind c HOST:0; send c x; recv s 9 dontwait;
            sendto c abcdef &s; sendto c x*0 &s; sendto c ghijkl &s; recv s 2 peek; recvfrom s 3;
            name c; recv s 9; recv s 2 trunc; sendto c x*65508 &s; sendto c x*65507 &s; read s 0;
            recv s 70000; connect c &s; peer c; send c one; recvfrom s 9; sendto s two &c; recv c 9;
            listen c; accept c t; sendto c x HOST:0; shutdown c rw; send c x; recv c 9 dontwait; recv c 9",
        );
    }
}

#[test]
fn unix_connections_work_by_path_and_abstract_name() {
    for kind in ["stream", "seqpacket"] {
        for name in ["./socket", "@FOLDER"] {
            let script = format!(
                "socket l {kind}; socket c {kind}; recv c 1; send c x; listen l; connect c {name};
                bind l {name}; connect c {name}; listen l; socket m {kind}; bind m {name}; connect c {name};
                connect c {name}; accept l s; name s; peer c; peer s; send c abc; send c def; recv s 2;
                recv s 9; send s last; close s; recv c 9; recv c 9; send c x; peer c; close l;
                socket d {kind}; connect d {name}; bind m {name}"
            );
            compare(1, &["l", "c", "s"], &script);
        }
    }
}

#[test]
fn unix_socket_of_another_kind_is_refused() {
    for name in ["./socket", "@FOLDER"] {
        let script = format!(
            "socket l stream; bind l {name}; listen l; socket p seqpacket; connect p {name};
            socket d dgram; connect d {name}; sendto d x {name}; bind d {name}"
        );
        compare(1, &["l"], &script);
    }
}

#[test]
fn unix_datagrams_keep_bounds_and_senders() {
    for name in ["./socket", "@FOLDER"] {
        let script = format!(
            "socket s dgram; bind s {name}; socket c dgram; send c x; sendto c abc {name}; recv s 2;
            bind c {name}2; connect c {name}; send c def; recvfrom s 9; socket d dgram; sendto d x {name}2;
            connect d {name}2; close s; send c x; send c x"
        );
        compare(1, &["c", "s"], &script);
    }
}

#[test]
fn unix_random_calls_match() {
    let patterns =
        "send c|s a|bcd|x*0; send c|s efg; recv c|s 1|2|9 dontwait; recv c|s 9 dontwait peek;
        recv c|s 9 dontwait; shutdown c|s r|w|rw; error c|s; peer c|s";
    for seed in seeds(48) {
        let (dice, kind) = (
            &mut Dice(seed),
            ["stream", "seqpacket", "dgram"][seed as usize % 3],
        );
        // Versions of Linux differ in whether an empty packet counts as unread at a close.
        let patterns = &patterns.replace("x*0", if kind == "seqpacket" { "x" } else { "x*0" });
        let script = [(&**patterns, 7), ("close c|s", 1), (patterns, 8)];
        let script = script.map(|(patterns, length)| dice.script(patterns, length));
        compare(
            1,
            &["c", "s"],
            &format!("pair c s {kind}; {}", script.concat()),
        );
    }
}

#[test]
fn unix_passed_descriptor_lives_until_received_or_lost() {
    for kind in ["stream", "seqpacket", "dgram"] {
        let script = format!(
            "pair c s {kind}; pair a b stream; send c one; pass c two a; send c three; close a;
            recv s 99; recv s 99; recv s 99 dontwait; recv b 9; recv b 9;
            pair a b stream; pass c lost a; close a; read s 9; recv b 9;
            pair a b stream; pass c lost a; close a; close s; recv b 9"
        );
        // A peek at a message holds its descriptors for a moment, so `s` is not watched.
        compare(1, &["b"], &script);
    }
}
