//! A loop that waits for any clock or for another thread ends, after few stops and alike in each run.

use nix::libc::{self, SYS_clock_gettime, SYS_getrusage, SYS_gettimeofday, SYS_time, SYS_times};

use netsplit_supervisor::{Ending, Program};

use crate::mapping::executable;
use crate::support::{Folder, Run, SECOND, launch, probe, start};

/// Machine code that makes a call, whose result is left in `rax`. Its first or second argument points to the stack, and the other one is `other`.
fn call(number: i64, points_second: bool, other: i32) -> Vec<u8> {
    // `mov rdi, rsp` and `mov esi, other`, or the reverse.
    let moves = if points_second {
        b"\x48\x89\xe6\xbf"
    } else {
        b"\x48\x89\xe7\xbe"
    };
    [
        &moves[..],
        &other.to_le_bytes(),
        b"\xb8",
        &(number as u32).to_le_bytes(),
        b"\x0f\x05",
    ]
    .concat()
}

/// The same for a call that fills in seconds.
fn seconds(number: i64, points_second: bool, other: i32) -> Vec<u8> {
    // `mov rax, [rsp]`
    [&call(number, points_second, other)[..], b"\x48\x8b\x04\x24"].concat()
}

/// A program that repeats `reading` until the value in `rax` has grown by `span`.
fn waiting(reading: &[u8], span: u32) -> Vec<u8> {
    // `sub rsp, 256`, a reading, and `lea rbx, [rax + span]`
    let mut code = [
        b"\x48\x81\xec\0\x01\0\0",
        reading,
        b"\x48\x8d\x98",
        &span.to_le_bytes(),
    ]
    .concat();
    // A reading, `cmp rax, rbx` and `jb` to that reading.
    code.extend(
        [
            reading,
            b"\x48\x39\xd8\x72",
            &[(reading.len() as u8 + 5).wrapping_neg()],
        ]
        .concat(),
    );
    code.extend(b"\x31\xff\xb8\x3c\0\0\0\x0f\x05");
    executable(code)
}

#[test]
fn spins_that_end_are_held_only_briefly() {
    let run = launch(probe(&["handshakes"]));
    assert_eq!(
        (run.guest.ended(), run.guest.is_repeatable()),
        (Some(&Ending::Exit(0)), true)
    );
    assert!(run.now < SECOND / 10, "{}", run.now);
}

#[test]
fn loop_over_each_clock_ends_within_its_time() {
    // `rdtsc`, `shl rdx, 32` and `or rax, rdx`
    let cycles = b"\x0f\x31\x48\xc1\xe2\x20\x48\x09\xd0".to_vec();
    let folder = Folder::new();
    for (name, reading, span) in [
        ("times", call(SYS_times, false, 0), 20),
        ("rdtsc", cycles, 400_000_000),
        ("time", call(SYS_time, false, 0), 1),
        ("gettimeofday", seconds(SYS_gettimeofday, false, 0), 1),
        (
            "coarse",
            seconds(SYS_clock_gettime, true, libc::CLOCK_MONOTONIC_COARSE),
            1,
        ),
        (
            "processor",
            seconds(SYS_clock_gettime, true, libc::CLOCK_PROCESS_CPUTIME_ID),
            1,
        ),
        (
            "getrusage",
            seconds(SYS_getrusage, true, libc::RUSAGE_SELF),
            1,
        ),
    ] {
        let file = folder.executable(name, &waiting(&reading, span));
        let program = Program::new(file, [""; 0], "/").unwrap();
        let run = Run::new(&program, &start(1));
        assert_eq!(run.guest.ended(), Some(&Ending::Exit(0)), "{name}");
        assert!(
            (SECOND / 6..SECOND * 11 / 10).contains(&run.now),
            "{name}: {}",
            run.now
        );
        assert!(run.guest.stops() < 20_000, "{name}: {}", run.guest.stops());
        if span > 1 {
            assert_eq!(
                Run::new(&program, &start(1)).fingerprint(),
                run.fingerprint()
            );
        }
    }
}
