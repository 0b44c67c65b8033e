//! IPv6 and the options of IP behave as those of the kernel do, which is asked on loopback only. `HOST6` is a node's IPv6 address.

use crate::script::{Cluster, System, compare, tests_of};

#[track_caller]
fn compare_both(watched: &[&str], script: &str) {
    for nodes in [1, 2] {
        compare(nodes, watched, script);
    }
}

tests_of! { compare_both:
    tcp_carries_bytes_and_refusals:
        (&["l", "c", "s"], "socket l tcp6; bind l [HOST6]:0; socket c tcp6; connect c &l; listen l; connect c &l; accept l s; name c;
         peer s; name s; peer c; send c ask; recv s 9; send s answer; close s; recv c 9; recv c 9");
    tcp_of_ipv6_reaches_a_listener_of_ipv4:
        (&["l", "c", "s"], "socket l tcp6; bind l [::ffff:HOST]:0; listen l; socket c tcp6; set c v6only; connect c &l;
         socket c tcp6; connect c &l; accept l s; name c; peer s; send c x; recv s 9");
    udp_keeps_bounds_and_senders:
        (&["c", "s"], "socket s udp6; bind s [HOST6]:0; socket c udp6; bind c [HOST6]:0; sendto c abc &s; recvfrom s 9; name c;
         sendto c x*65528 &s; connect c &s; send c def; recv s 9; sendto s ghi &c; recv c 9");
}

tests_of! { compare:
    v6_only_is_fixed_by_the_address:
        (1, &[], "socket a udp6; option a IPV6_V6ONLY; bind a [::1]:0; option a IPV6_V6ONLY; option a IPV6_V6ONLY 0;
         socket b udp6; set b v6only; bind b [::ffff:127.0.0.1]:0; socket m udp6; bind m [::ffff:127.0.0.1]:0; sendto b x &m;
         sendto a x &m; sendto m x &a; socket d udp; option d IPV6_V6ONLY 1; option d IPV6_V6ONLY; sendto d x &a");
    options_have_defaults_and_bounds:
        (1, &[], "socket a udp6; option a IPV6_UNICAST_HOPS; option a IPV6_UNICAST_HOPS 256; option a IPV6_UNICAST_HOPS 7;
         option a IPV6_UNICAST_HOPS; option a IPV6_UNICAST_HOPS -1; option a IPV6_UNICAST_HOPS; option a IPV6_TCLASS -2;
         option a IPV6_TCLASS 40; option a IPV6_TCLASS; option a IPV6_MULTICAST_HOPS; option a IPV6_MULTICAST_HOPS b3;
         option a IPV6_MULTICAST_LOOP; option a IPV6_MULTICAST_LOOP 2; option a IPV6_MULTICAST_ALL; option a IP_MULTICAST_ALL")
        (1, &[], "socket a udp; option a IP_TTL 0; option a IP_TTL 300; option a IP_MULTICAST_TTL; option a IP_MULTICAST_TTL b9;
         option a IP_MULTICAST_TTL; option a IP_MULTICAST_TTL -1; option a IP_MULTICAST_TTL; option a IP_MULTICAST_LOOP b0;
         option a IP_MULTICAST_LOOP; option a IP_MULTICAST_ALL; option a IP_TOS 296; option a IP_TOS");
    control_data_of_ipv6_is_sent_received_and_cut:
        (1, &["s"], "socket s udp6; bind s [::1]:0; socket c udp6; bind c [::1]:0; sendto c a &s; recvmsg s 99;
         option s IPV6_RECVPKTINFO 1; option s IPV6_RECVHOPLIMIT 1; option s IPV6_RECVTCLASS 1; sendto c b &s; recvmsg s 99;
         option c IPV6_UNICAST_HOPS 7; option c IPV6_TCLASS 40; sendto c c &s; recvmsg s 99; sendmsg c d &s IPV6_HOPLIMIT 3; recvmsg s 99;
         sendmsg c e &s IPV6_TCLASS 8; recvmsg s 99; sendmsg c f &s IPV6_PKTINFO ::1 1; recvmsg s 8; sendto c g &s; recvmsg s 30;
         sendto c h &s; recvmsg s 58; sendmsg c x &s IPV6_HOPLIMIT 256; sendmsg c x &s IPV6_PKTINFO :: 9999");
    control_data_of_ipv4_is_sent_and_received:
        (1, &["s"], "socket s udp; bind s 127.0.0.2:0; socket c udp; bind c 127.0.0.1:0; option s IP_PKTINFO 1; option s IP_RECVTTL 1;
         option s IP_RECVTOS 1; sendto c a &s; recvmsg s 99; option c IP_TTL 7; option c IP_TOS 40; sendto c b &s; recvmsg s 99;
         sendmsg c c &s IP_TTL 3; recvmsg s 99; sendmsg c d &s IP_TOS 8; recvmsg s 99; sendmsg c e &s IP_PKTINFO 127.0.0.3 0;
         recvmsg s 99; sendmsg c x &s IP_TTL 0")
        (1, &["s"], "socket s udp6; bind s [::ffff:127.0.0.1]:0; option s IPV6_RECVPKTINFO 1; option s IPV6_RECVHOPLIMIT 1;
         option s IP_RECVTTL 1; sendto s a &s; recvmsg s 99");
}

#[test]
fn listener_takes_the_families_that_it_has_bound() {
    let mut cluster = Cluster::new(2);
    cluster.check(
        "socket l tcp6; set l v6only; bind l [::]:80; listen l; socket m tcp; bind m 0.0.0.0:81; listen m; socket k tcp6;
        bind k [::]:82; listen k; socket j tcp6; bind j [::1]:83; listen j;
        socket c tcp6; bind c [::]:7; connect c [fd00::a00:1]:80; accept l s; peer s => [fd00::a00:2]:7; name s => [fd00::a00:1]:80;
        socket c tcp6; connect c [fd00::a00:1]:81 => ECONNREFUSED; connect c [fd00::a00:1]:83 => ECONNREFUSED;
        connect c [fd00::a00:3]:80 => ETIMEDOUT; connect c [2001:db8::1]:80 => ENETUNREACH; connect c [fd00::a00:1]:82",
    );
    assert_eq!(cluster.guests[0].listening_ports(), [80, 81, 82]);
}

#[test]
fn datagram_keeps_its_header_between_nodes() {
    Cluster::new(2).check(
        "socket s udp6; bind s [::]:9; option s IPV6_RECVHOPLIMIT 1; option s IPV6_RECVPKTINFO 1; socket c udp6; bind c [::]:7;
        sendmsg c a [fd00::a00:1]:9 IPV6_HOPLIMIT 3;
        recvmsg s 99 => 'a' from [fd00::a00:2]:7 41/50=[253, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 2, 0, 0, 0] 41/52=[3, 0, 0, 0]",
    );
}

#[test]
fn multicast_and_broadcast_of_another_node_reach_those_who_want_them() {
    Cluster::new(2).check(
        "socket s udp; bind s 0.0.0.0:9; socket c udp; bind c 0.0.0.0:7; sendto c a 239.1.1.1:9; recv s 9 dontwait => EAGAIN;
        option s IP_ADD_MEMBERSHIP 239.1.1.1 0.0.0.0; sendto c b 239.1.1.1:9; recvfrom s 9 => 1 'b' from 10.0.0.2:7;
        option c IP_MULTICAST_TTL 0; sendto c c 239.1.1.1:9; option c IP_MULTICAST_TTL 1; option c IP_MULTICAST_IF 127.0.0.1;
        sendto c d 239.1.1.1:9; option c SO_BROADCAST 1; sendto c e 127.255.255.255:9; recv s 9 dontwait => EAGAIN;
        sendto c f 10.255.255.255:9; recv s 9 => 1 'f'; sendto c g 255.255.255.255:9; recv s 9 => 1 'g';
        socket t udp6; bind t [::]:8; option t IPV6_ADD_MEMBERSHIP ff02::fb 0; socket c udp6; bind c [::]:6;
        sendto c h [ff02::fb%2]:8; recvfrom t 9 => 1 'h' from [fd00::a00:2]:6; sendto c i [ff01::1]:8; recv t 9 dontwait => EAGAIN",
    );
}
