//! What servers ask of the kernel beyond files and sockets.

use std::net::Ipv4Addr;

use netsplit_supervisor::Network;

use crate::support::{Folder, Run, shell, start};

/// What a script prints on a network, which is the same in a second run.
fn output(script: &str) -> String {
    let network = Network::new(Ipv4Addr::new(10, 1, 0, 1));
    let [run, again] =
        [(); 2].map(|()| Run::new(&shell(script), &start(1).network(network.clone())));
    assert_eq!(run.fingerprint(), again.fingerprint());
    assert_eq!(run.stderr, "");
    run.stdout
}

/// Checks a script for Perl, which makes the calls that safe Rust cannot. `.ci/run` runs these tests.
fn assert_perl_prints(script: &str, expected: &str) {
    assert_eq!(output(&format!("/usr/bin/perl -e '{script}'")), expected);
}

#[test]
#[ignore = "needs Perl"]
fn segment_is_shared_with_a_child_and_unknown_to_the_kernel() {
    let script = r#"
        $id = shmget(1852142707, 100, 01600) // die $!;
        defined shmget(1852142707, 100, 03600) and die "made twice";
        unless (fork) { shmwrite(shmget(1852142707, 0, 0), "hello", 3, 5) or die $!; exit }
        wait; shmread($id, $text, 3, 5) or die $!; print $text;
        $private = shmget(0, 100, 0600); shmctl($private, 0, 0) or die $!;
        shmread($private, $text, 0, 1) and die "not removed";"#;
    assert_perl_prints(script, "hello");
    let real = std::fs::read_to_string("/proc/sysvipc/shm").unwrap_or_default();
    assert!(!real.contains("1852142707"), "{real}");
}

#[test]
#[ignore = "needs Perl"]
fn interface_has_the_address_of_the_node() {
    let script = r#"
        socket(S, 2, 2, 0); $request = pack("a40", "eth0");
        ioctl(S, 0x8915, $request) or die $!; print join(".", unpack("x20 C4", $request));
        $request = pack("a40", "eth1"); ioctl(S, 0x8915, $request) and die "a third interface";"#;
    assert_perl_prints(script, "10.1.0.1");
}

#[test]
#[ignore = "needs Perl"]
fn mapping_is_never_of_huge_pages_or_persistent_memory() {
    let script = r#"for $flags (0x40022, 0x80023) { syscall(9, 0, 1 << 21, 3, $flags, -1, 0); print $! + 0, " " }"#;
    assert_perl_prints(script, "12 95 ");
}

#[test]
#[ignore = "needs Perl"]
fn user_can_be_set_to_itself_only() {
    let script = r#"print syscall(117, -1, $_, -1), " " for 1000, 0"#;
    assert_perl_prints(script, "0 -1 ");
}

#[test]
#[ignore = "needs Perl"]
fn datagram_socket_forgets_its_source_when_disconnected() {
    let script = r#"
        socket(S, 2, 2, 0);
        for $first (127, 10) {
            connect(S, pack("S n C4 x8", 2, 9, $first, 0, 0, 1)) or die $!;
            print join(".", unpack("x4 C4", getsockname(S))), " "; connect(S, pack("x16"));
        }"#;
    assert_perl_prints(script, "127.0.0.1 10.1.0.1 ");
}

#[test]
#[ignore = "needs Perl"]
fn futex_with_an_owner_passes_on_when_it_is_unlocked_or_the_owner_ends() {
    let script = r#"
        $| = 1; $word = syscall(9, 0, 4096, 3, 0x21, -1, 0);
        sub futex { syscall(202, $word, $_[0] + 0, 0, 0) }
        print futex(7), futex(6), " ";
        unless (fork) { futex(6); print "child "; sleep 2; exit }
        sleep 1; print "parent "; futex(7); sleep 1; futex(6);
        printf "%x", unpack("L", unpack("P4", pack("Q", $word))) & 0x7fffffff ^ $$;"#;
    assert_perl_prints(script, "-10 parent child 40000000");
}

/// Requires that a script for Perl prints the same on the kernel.
fn assert_perl_prints_as_on_linux(script: &str, expected: &str) {
    assert_perl_prints(script, expected);
    let real = std::process::Command::new("/usr/bin/perl")
        .args(["-e", script])
        .output();
    assert_eq!(
        String::from_utf8_lossy(&real.expect("Perl runs").stdout),
        expected
    );
}

#[test]
#[ignore = "needs Perl"]
fn robust_futex_of_a_killed_owner_is_marked() {
    let script = r#"
        $head = syscall(9, 0, 4096, 3, 0x21, -1, 0);
        unless (fork) {
            pipe(R, W); syswrite(W, pack("Q5 L", $head + 32, 8, 0, 0, $head, $$)); syscall(0, fileno(R), $head, 44);
            syscall(273, $head, 24); kill 9, $$;
        }
        wait; printf "%x", unpack("x40 L", unpack("P44", pack("Q", $head)));"#;
    assert_perl_prints_as_on_linux(script, "40000000");
}

#[test]
#[ignore = "needs Perl"]
fn queue_of_a_socket_processor_time_and_a_sync_within_a_page() {
    let script = r#"
        socketpair(A, B, 1, 1, 0); $number = pack("L");
        for (0, 1) { ioctl(A, 0x5411, $number); print unpack("L", $number) ? "some " : "none "; syswrite(A, "x") }
        $time = pack("Q2"); syscall(228, 2, $time); print unpack("Q", $time), " ";
        syscall(26, syscall(9, 0, 4096, 3, 0x21, -1, 0) + 1, 1, 4); print $! + 0;"#;
    assert_perl_prints_as_on_linux(script, "none some 0 22");
}

#[test]
fn processor_time_is_small_and_grows_while_a_thread_works() {
    assert_eq!(output("$0 service processor_time"), "true\n");
}

#[test]
fn process_has_the_name_by_which_it_was_executed() {
    assert_eq!(
        output("ln -s /bin/sh /other; /other -c 'cat /proc/$$/comm; true'"),
        "other\n"
    );
}

#[test]
fn node_executes_a_binary_that_it_has_written() {
    assert_eq!(
        output("cp /bin/sh /own; /own -c 'readlink /proc/$$/exe; true'"),
        "/own\n"
    );
}

#[test]
fn each_life_has_other_process_ids() {
    let ids = [0, 1, 2].map(|life| Run::new(&shell("echo $$"), &start(1).life(life)).stdout);
    assert!(ids[0] != ids[1] && ids[1] != ids[2], "{ids:?}");
}

#[test]
fn processor_that_traps_cpuid_offers_no_entropy() {
    if std::fs::read_to_string("/proc/cpuinfo").is_ok_and(|it| it.contains("cpuid_fault")) {
        assert_eq!(output("$0 service entropy"), "false false\n");
    }
}

#[test]
fn watch_reports_the_changes_in_its_folder() {
    let expected = "100a 2a 8a 40a 80b 200b 400 8000 100\n";
    assert_eq!(output("$0 service watch"), expected);
}

#[test]
fn memory_files_of_one_name_are_distinct() {
    assert_eq!(
        output("$0 service memory_file; ls /dev/shm | grep memfd"),
        "yz 0\n"
    );
}

#[test]
fn child_gets_its_signal_when_the_parent_ends() {
    assert_eq!(output("($0 service orphan & sleep 1; true); sleep 20"), "");
}

#[test]
fn proc_describes_the_simulated_machine() {
    let script = "grep -c ^processor /proc/cpuinfo; grep MemTotal /proc/meminfo; wc -w </proc/self/stat
        grep ^Pid /proc/$$/status; cat /proc/sys/kernel/hostname; ls /sys/devices/system; cat /proc/uptime /proc/stat >/dev/null";
    let expected = "1\nMemTotal: 4194304 kB\n52\nPid:\t1000\nn0\ncpu\n";
    assert_eq!(output(script), expected);
}

#[test]
fn shared_memory_is_another_file_system_than_the_disk() {
    assert_eq!(output("touch /data; stat -c %d /data /dev/shm"), "1\n2\n");
}

#[test]
fn socket_of_a_real_daemon_is_hidden() {
    let folder = Folder::new();
    let listener = std::os::unix::net::UnixListener::bind(folder.0.join("socket"));
    assert!(listener.is_ok());
    let script = format!(
        "cd {}; ls; test -e socket || echo own >socket; ls; cat socket",
        folder.text()
    );
    assert_eq!(output(&script), "socket\nown\n");
}
