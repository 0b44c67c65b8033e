//! Multicast, broadcast and interfaces behave as those of the kernel do. The kernel is asked in a network namespace that the test makes,
//! where `eth0` has the addresses of a guest and leads nowhere. `.ci/run` runs these tests.

use std::process::Command;

use crate::script::{Kernel, compare_with};
use crate::support::PROBE;

const SETUP: &str = "set -e; ip link set lo up; ip link add name eth0 type bridge mcast_snooping 0; ip link set eth0 addrgenmode none; ip link set eth0 up
    ip address add 10.0.0.1/8 broadcast + dev eth0; ip address add fd00::a00:1/64 dev eth0 nodad
    ip route add default via 10.255.255.254; exec \"$0\" script";

/// Two sockets at one port and a sender, of IPv4 and of IPv6.
const SOCKETS: &str = "socket a udp; set a reuseaddr; bind a 0.0.0.0:500; socket b udp; set b reuseaddr; bind b 0.0.0.0:500;
    socket s udp; bind s 0.0.0.0:400;";
const SOCKETS6: &str = "socket a udp6; set a reuseaddr; bind a [::]:500; socket b udp6; set b reuseaddr; bind b [::]:500;
    socket s udp6; bind s [::]:400;";

/// Compares a script, in which `TAKE` lets both receivers read.
#[track_caller]
fn compare(sockets: &str, script: &str) {
    let mut command = Command::new("unshare");
    command.args(["--net", "--map-root-user", "sh", "-c", SETUP, PROBE]);
    let script = format!("{sockets} {script}").replace("TAKE", "recvmsg a 99; recvmsg b 99");
    compare_with(|| Kernel::of(command), 1, &["a", "b"], &script);
}

#[test]
#[ignore = "needs unshare and ip"]
fn interfaces_have_both_families() {
    compare(
        "",
        "addresses; words /proc/net/route; words /proc/sys/net/ipv6/bindv6only",
    );
}

#[test]
#[ignore = "needs unshare and ip"]
fn multicast_follows_memberships_loop_and_interface() {
    compare(
        SOCKETS,
        "option a IP_PKTINFO 1; option a IP_RECVTTL 1; sendto s a 239.1.1.1:500; TAKE; sendto s b 224.0.0.1:500; TAKE;
        option a IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0; option a IP_ADD_MEMBERSHIP 239.1.1.1 10.0.0.1; sendto s c 239.1.1.1:500; TAKE;
        option b IP_MULTICAST_ALL 0; option s IP_MULTICAST_TTL 0; sendto s d 239.1.1.1:500; TAKE; option s IP_MULTICAST_TTL 5;
        option s IP_MULTICAST_LOOP 0; sendto s e 239.1.1.1:500; TAKE; option s IP_MULTICAST_IF 127.0.0.1; option s IP_MULTICAST_IF;
        sendto s f 239.1.1.1:500; TAKE; option b IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0 1; sendto s g 239.1.1.1:500; TAKE;
        option s IP_MULTICAST_LOOP 1; sendmsg s h 239.1.1.1:500 IP_PKTINFO 0.0.0.0 2; option s IP_MULTICAST_IF 0.0.0.0 0.0.0.0 1;
        sendmsg s h 239.1.1.1:500 IP_PKTINFO 0.0.0.0 2; TAKE; option s IP_MULTICAST_IF 0.0.0.0 0.0.0.0 2;
        option a IP_DROP_MEMBERSHIP 239.1.1.1 0.0.0.0; sendto s i 239.1.1.1:500; TAKE; option b MCAST_JOIN_GROUP 2 0 239.1.1.2:0;
        connect s 239.1.1.2:500; name s; send s j; TAKE; option b MCAST_LEAVE_GROUP 2 0 239.1.1.2:0; send s k; TAKE",
    );
}

#[test]
#[ignore = "needs unshare and ip"]
fn mistakes_with_groups_are_refused() {
    compare(
        SOCKETS,
        "option a IP_ADD_MEMBERSHIP 10.0.0.2 0.0.0.0; option a IP_ADD_MEMBERSHIP 239.1.1.1 10.0.0.9; option a IP_ADD_MEMBERSHIP 239.1.1.1;
        option a IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0 9; option a IP_DROP_MEMBERSHIP 239.1.1.1 0.0.0.0; option a IP_MULTICAST_IF 10.0.0.9;
        option a IP_BLOCK_SOURCE 239.1.1.1 0.0.0.0 10.0.0.1; socket t tcp; option t IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0;
        connect t 239.1.1.1:80; connect t 10.255.255.255:80; socket u udp6; option u IPV6_ADD_MEMBERSHIP fd00::1 0;
        option u IPV6_ADD_MEMBERSHIP ff02::fb 9; option u IPV6_DROP_MEMBERSHIP ff02::fb 2; option u IPV6_MULTICAST_IF 9;
        sendto u x [ff02::fb%1]:500",
    );
}

#[test]
#[ignore = "needs unshare and ip"]
fn sources_are_included_and_blocked() {
    compare(
        SOCKETS,
        "option b IP_MULTICAST_ALL 0; option a IP_ADD_SOURCE_MEMBERSHIP 232.1.1.1 0.0.0.0 10.0.0.9; sendto s a 232.1.1.1:500; TAKE;
        option a MCAST_JOIN_SOURCE_GROUP 2 0 232.1.1.1:0 10.0.0.1:0; option a IP_ADD_SOURCE_MEMBERSHIP 232.1.1.1 0.0.0.0 10.0.0.1;
        option a IP_BLOCK_SOURCE 232.1.1.1 0.0.0.0 10.0.0.8; option b IP_ADD_MEMBERSHIP 232.1.1.1 0.0.0.0; sendto s b 232.1.1.1:500; TAKE;
        option b IP_BLOCK_SOURCE 232.1.1.1 0.0.0.0 10.0.0.1; sendto s c 232.1.1.1:500; TAKE;
        option b IP_UNBLOCK_SOURCE 232.1.1.1 0.0.0.0 10.0.0.1; option a IP_DROP_SOURCE_MEMBERSHIP 232.1.1.1 0.0.0.0 10.0.0.1;
        sendto s d 232.1.1.1:500; TAKE; option a IP_DROP_SOURCE_MEMBERSHIP 232.1.1.1 0.0.0.0 10.0.0.9;
        option a IP_DROP_MEMBERSHIP 232.1.1.1 0.0.0.0",
    );
}

#[test]
#[ignore = "needs unshare and ip"]
fn bound_address_chooses_among_groups_and_unicast_goes_to_the_newest() {
    compare(SOCKETS, "sendto s a 10.0.0.1:500; TAKE");
    compare(
        SOCKETS,
        "socket a udp; set a reuseaddr; bind a 239.1.1.1:500; socket b udp; set b reuseaddr; bind b 10.0.0.1:500;
        option b IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0; option a IP_ADD_MEMBERSHIP 239.1.1.2 0.0.0.0; sendto s a 239.1.1.1:500; TAKE;
        sendto s b 239.1.1.2:500; TAKE; sendto a c 10.0.0.1:500; TAKE",
    );
}

#[test]
#[ignore = "needs unshare and ip"]
fn broadcast_needs_its_option() {
    compare(
        SOCKETS,
        "option a IP_PKTINFO 1; sendto s x 255.255.255.255:500; sendto s x 10.255.255.255:500; connect s 10.255.255.255:500;
        option s SO_BROADCAST 1; option s IP_MULTICAST_LOOP 0; sendto s a 255.255.255.255:500; TAKE; sendto s b 10.255.255.255:500; TAKE;
        sendto s c 127.255.255.255:500; TAKE; socket b udp; set b reuseaddr; bind b 10.255.255.255:500;
        sendto s d 255.255.255.255:500; TAKE; sendto s e 10.255.255.255:500; TAKE",
    );
}

#[test]
#[ignore = "needs unshare and ip"]
fn socket_of_ipv6_joins_groups_of_both_families() {
    compare(
        SOCKETS6,
        "option a IPV6_RECVPKTINFO 1; option a IPV6_RECVHOPLIMIT 1; sendto s a [ff02::fb%2]:500; TAKE; sendto s b [ff02::1%2]:500; TAKE;
        option a IPV6_ADD_MEMBERSHIP ff02::fb 0; option a IPV6_ADD_MEMBERSHIP ff02::fb 2; sendto s c [ff02::fb]:500; TAKE;
        option b IPV6_MULTICAST_ALL 0; option s IPV6_MULTICAST_IF 2; option s IPV6_MULTICAST_HOPS 4; sendto s d [ff02::fb]:500; TAKE;
        option s IPV6_MULTICAST_LOOP 0; sendto s e [ff02::fb]:500; TAKE; option s IPV6_MULTICAST_LOOP 1;
        option a IPV6_DROP_MEMBERSHIP ff02::fb 2; sendto s f [ff02::fb]:500; TAKE; option a IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0;
        sendto s g [::ffff:239.1.1.1]:500; TAKE",
    );
}
