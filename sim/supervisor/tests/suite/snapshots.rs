//! A copy of a guest behaves as the original, and shares nothing with it.

use netsplit_supervisor::{Directory, Guest, Network, Program, Snapshot};

use crate::mapping::{self, Act};
use crate::support::{Folder, SECOND, clock, shell, start};

/// Runs a guest from a time to its end, and returns its output and its path.
fn finish(guest: &mut Guest, mut now: u64) -> (String, u64) {
    while let Some(deadline) = guest.step(clock(now)).deadline_ns {
        now = deadline;
    }
    let output = [guest.take_stdout(), guest.take_stderr()].concat();
    (
        String::from_utf8_lossy(&output).into_owned(),
        guest.path_digest(),
    )
}

/// The output of a guest that is copied while it sleeps. The original and two copies, one after another, must all give it.
fn output_of_all(program: &Program) -> String {
    let begin = || {
        let directory = Directory::with_disk();
        directory
            .put_file("/f".as_ref(), &[b'-'; 8192])
            .expect("a file");
        let start = start(0)
            .directory(&directory)
            .network(Network::new([10, 0, 0, 1].into()));
        let (mut guest, mut now) = (Guest::start(program, &start).expect("a guest"), 0);
        while let Some(soon @ ..SECOND) = guest.step(clock(now)).deadline_ns {
            now = soon;
        }
        assert_eq!(guest.ended(), None);
        (directory, guest, now)
    };
    let (_, mut untouched, now) = begin();
    let expected = finish(&mut untouched, now);
    let (directory, mut original, _) = begin();
    let snapshot = Snapshot::take(&directory, Some(&original)).expect("a snapshot");
    assert_eq!(finish(&mut original, now), expected);
    drop((directory, original));
    for _ in 0..2 {
        let (_directory, copy) = snapshot.resume().expect("a copy");
        assert_eq!(finish(&mut copy.expect("a guest"), now), expected);
    }
    expected.0
}

#[test]
fn copy_has_its_own_files_with_their_links_and_those_without_a_name() {
    let script = "mkdir /d; echo a > /d/a; ln /d/a /d/b; ln -s a /d/c; exec 3> /gone 4< /gone; rm /gone; echo x >&3
        (sleep 2; echo b >> /d/b) & sleep 3; echo y >&3; cat /d/c - <&4; ls -i /d | wc -l";
    assert_eq!(output_of_all(&shell(script)), "a\nb\nx\ny\n3\n");
}

#[test]
fn copy_has_its_own_mappings() {
    let folder = Folder::new();
    let output = |first: Option<Act>| {
        let acts = [
            Act::Store(0, b'a'),
            Act::Fork,
            Act::Sleep,
            Act::Print,
            Act::Store(1, b'b'),
            Act::Write(2),
            Act::Print,
        ];
        let bytes = mapping::program(&Vec::from_iter(first.into_iter().chain(acts)));
        let program = Program::new(folder.executable("maps", &bytes), [""; 0], "/");
        output_of_all(&program.expect("a program"))
    };
    assert_eq!(output(None), "a---abf-");
    assert_eq!(output(Some(Act::MapPrivate)), "a---ab--");
    assert_eq!(output(Some(Act::MapMemory)), "a\0\0\0ab\0\0");
}
