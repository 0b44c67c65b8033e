//! Two nodes with one storage behave as two processes of the kernel do, and its disk as that of one machine.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::fs;
use std::path::Path;

use netsplit_supervisor::{
    Directory, DiskAccess, Guest, MountKind, MountPoint, Network, Program, Root, RootedCommand,
    Sharer, Snapshot, SyncId,
};

use crate::mapping::{self, Act};
use crate::script::{Dice, Kernel, System, WAITS, calls, seeds, tests_of};
use crate::support::{Folder, PROBE, SECOND, clock, start};

/// Two nodes that run the probe in `/data`, which begins with `old` and `folder/inner`. A line that begins with `child` is for the second.
struct Pair {
    folder: Folder,
    directories: Vec<Directory>,
    guests: Vec<Option<Guest>>,
    now: u64,
    /// Whether syncs are left unfinished, and the last one of each node.
    is_stalled: bool,
    syncs: [SyncId; 2],
}

impl Pair {
    fn new() -> Self {
        Self::with(false)
    }

    /// The second node also has the storage at `/view`, to read only.
    fn with(has_driver: bool) -> Self {
        let folder = Folder::new();
        fs::create_dir_all(folder.0.join("source/folder")).unwrap();
        fs::write(folder.0.join("source/old"), "old").unwrap();
        fs::write(folder.0.join("source/folder/inner"), "inner").unwrap();
        let mut root = Root::new(folder.0.clone());
        let mut of_storage = root.clone();
        (of_storage.mounts).push(("/top".into(), folder.0.join("source")));
        let storage = Directory::for_sharing(of_storage);
        let real = |path: &str| Some((path.into(), fs::canonicalize(path).ok()?));
        root.mounts = Vec::from_iter(["/usr", "/lib", "/lib64"].into_iter().filter_map(real));
        root.mounts.push(("/probe".into(), PROBE.into()));
        let point = MountPoint::new("/data", MountKind::Shared("/top".into()));
        root.points.push(point.clone());
        let node = |number| {
            root.points.extend((number == 1).then(|| MountPoint {
                target: "/view".into(),
                is_read_only: true,
                ..point.clone()
            }));
            let (directory, is_driver) = (Directory::with_disk(), has_driver && number == 1);
            directory.set_root(root.clone());
            directory.share(&storage, Sharer { number, is_driver });
            directory
        };
        let mut pair = Self {
            directories: [0, 1].map(node).into(),
            folder,
            guests: vec![None, None],
            now: 0,
            is_stalled: false,
            syncs: [0; 2],
        };
        (0..2).for_each(|node| pair.start(node));
        pair
    }

    fn start(&mut self, node: usize) {
        self.launch(node, &["/probe", "script"]);
        self.send(node, "cd .\n");
    }

    fn launch(&mut self, node: usize, words: &[&str]) {
        let program = Program::rooted(&RootedCommand {
            words: words.iter().map(|word| word.to_string()).collect(),
            variables: Vec::new(),
            working_directory: "/data".into(),
            owner: [0; 2],
            digest: String::new(),
        });
        let network = Network::new([10, 0, 0, 1 + node as u8].into());
        let mut start = start(0).network(network).directory(&self.directories[node]);
        (start.clock, self.guests[node]) = (clock(self.now), None);
        self.guests[node] = Some(Guest::start(&program.unwrap(), &start).unwrap());
    }

    /// Runs a node until it waits for more than a second, and returns what it has printed.
    fn send(&mut self, node: usize, text: &str) -> String {
        let (directory, guest) = (&self.directories[node], self.guests[node].as_mut().unwrap());
        guest.feed(text.as_bytes());
        loop {
            let (deadline, last) = (guest.step(clock(self.now)).deadline_ns, self.syncs[node]);
            for access in directory.take_accesses() {
                if let DiskAccess::Sync(_, id) | DiskAccess::WriteBack(id) = access {
                    self.syncs[node] = self.syncs[node].max(id);
                }
            }
            match deadline.filter(|deadline| *deadline < self.now + SECOND) {
                _ if self.syncs[node] > last && !self.is_stalled => {
                    directory.persist(self.syncs[node]);
                    guest.end_syncs(self.syncs[node], true);
                }
                Some(deadline) => self.now = deadline,
                None => break,
            }
        }
        let text = String::from_utf8(guest.take_stdout()).unwrap();
        text.lines().next().unwrap_or(WAITS).to_owned()
    }

    fn woken(&self) -> Vec<usize> {
        self.directories[0].take_shared_news().woken
    }

    fn users(&self) -> Vec<usize> {
        self.directories[0].take_shared_news().users
    }

    /// Cuts the power of the storage and of these nodes, and starts them again.
    fn lose_power(&mut self, nodes: &[usize], seed: u64) {
        nodes.iter().for_each(|node| self.guests[*node] = None);
        let storage = self.directories[0].shared_storage().unwrap();
        storage.lose_power(seed).unwrap();
        nodes.iter().for_each(|node| self.start(*node));
    }
}

impl System for Pair {
    fn exchange(&mut self, line: &str) -> String {
        match Vec::from_iter(line.split_whitespace())[..] {
            ["child", "end"] => self.send(1, ""),
            ["child", "kill"] => {
                self.start(1);
                "ok".to_owned()
            }
            ["child", "begin", ref words @ ..] => {
                assert_eq!(self.send(1, &format!("{}\n", words.join(" "))), WAITS);
                "ok".to_owned()
            }
            ["child", ref words @ ..] => self.send(1, &format!("{}\n", words.join(" "))),
            _ => self.send(0, &format!("{line}\n")),
        }
    }
}

#[track_caller]
fn compare_pair(script: &str) {
    let (mut pair, script) = (Pair::new(), format!("{script}; tree .; child tree ."));
    let results = Vec::from_iter(calls(&script).map(|line| (line, pair.call(line))));
    let (mut kernel, mut history) = (Kernel::new(), String::new());
    let source = pair.folder.0.join("source");
    kernel.check(&format!(
        "cd {}; cat old => 'old'; tree folder => [inner='inner']",
        source.display()
    ));
    for (line, simulated) in results {
        assert_eq!(simulated, kernel.call(line), "{history}{line}");
        history += &format!("{line} => {simulated}\n");
    }
}

tests_of! { compare_pair:
    nodes_have_one_order_of_writes:
        ("open a f rw create excl append; child open b f rw create excl; child open b f w append; write a 1; child write b 2; write a 3;
          child rename f g; write a 4; fstat a; child unlink g; read a 9 0; child fstat b; inodes .; child inodes .");
    file_that_the_storage_begins_with_shows_later_writes_to_its_readers:
        ("open a old r; open e old r; read a 9; child open b old w append; child write b er; child rename old new; read a 9; fstat e")
        ("open a old r; open b old w append; write b er; read a 9");
    folder_that_the_storage_begins_with_can_be_moved_under_another_node:
        ("put folder/new x; child cd folder; rename folder moved; child cat inner; child put late y; mkdir folder; child cd ..");
    flock_holds_across_nodes_until_its_owner_is_killed:
        ("open a old r; child open b old rw; child flock b w; flock a r; child flock b r; flock a r; flock a w; child kill; flock a w")
        ("open a . r; child open b . r; flock a w; child begin flock b wait; close a; child end; open a . r; flock a r");
    record_locks_hold_across_nodes_by_their_bytes:
        ("open a f rw create; child open b f rw; lock a set w 0 10; child lock b set r 9 1; child lock b set w 10 5; lock a ofd r 12 1;
          child begin lock b wait w 0 1; lock a set none 0 5; child end; lock a set r 0 1; child kill; lock a set w 0 0");
    watcher_hears_of_the_changes_of_another_node:
        ("child watch w .; put f x; rename f g; mkdir d; chmod g 600; unlink g; put folder/unwatched x; child events w");
}

#[test]
fn shared_random_calls_match() {
    let paths = "a|b|old|old|folder|folder/inner|d|d/a|folder/a";
    let calls = format!(
        "open x|y {paths} r|w|rw|rw create|r append|trunc|excl|r|r; open x|y a|old rw create; write x|y p|q*700|r*5000;
        read x|y 1|20000 0; resize x|y 0|5|7000; mkdir d|folder; rmdir {paths}; unlink {paths}; rename {paths} {paths};
        link {paths} {paths}; stat {paths}; flock x|y r|w|none; tree ."
    );
    let patterns = format!("{calls}; child {}", calls.replace(';', "; child "));
    for seed in seeds(12) {
        compare_pair(&Dice(seed).script(&patterns, 150));
    }
}

#[test]
fn node_is_woken_only_for_what_it_waits_for() {
    let mut pair = Pair::new();
    pair.check("open a f rw create; child open b f r; flock a w; flock a none; flock a w; child watch w folder; put g x");
    assert_eq!(pair.woken(), [0; 0]);
    pair.check("put folder/g x");
    assert_eq!(pair.woken(), [1]);
    pair.check("child begin flock b wait");
    pair.guests[0] = None;
    assert!(pair.woken().contains(&1));
    pair.check("child end => ok");
}

#[test]
fn read_only_mount_shows_writes_and_refuses_its_own() {
    Pair::new().check(
        "put f x; child cd /view; child cat f => 'x'; child put f y => EROFS; child put old y => EROFS; child mkdir d => EROFS;
        child unlink f => EROFS; child rename f g => EROFS; child link f g => EROFS; child chmod f 600 => EROFS;
        child truncate f 0 => EROFS; child rename /data/f /view/g => EXDEV; child rename /data/f /g => EXDEV; child rmdir /data => ENOTEMPTY",
    );
}

#[test]
fn mapping_shows_what_another_node_stores() {
    let mut pair = Pair::new();
    fs::write(pair.folder.0.join("source/f"), [b'-'; 8192]).unwrap();
    let reader = [Act::MapReadOnly, Act::Sleep, Act::Print];
    pair.folder.executable("reader", &mapping::program(&reader));
    pair.folder
        .executable("writer", &mapping::program(&[Act::Store(1, b'x')]));
    for (node, program) in ["/reader", "/writer"].into_iter().enumerate() {
        pair.launch(node, &[program]);
        pair.send(node, "");
    }
    pair.now += 3 * SECOND;
    assert_eq!(pair.send(0, "").chars().nth(1), Some('x'));
}

#[test]
fn power_loss_keeps_what_any_node_has_synced_and_can_take_the_rest() {
    let kept = (0..8).map(|seed| {
        let mut pair = Pair::new();
        pair.check("put f synced; put g lost; put old new; child open b f r; child fsync b; child open b old r; child fsync b; child syncdir .");
        assert_eq!(pair.users(), [0, 1]);
        pair.lose_power(&[0, 1], seed);
        pair.check("cat f => 'synced'; child cat old => 'new'");
        pair.call("cat g")
    });
    assert!(Vec::from_iter(kept).contains(&"''".to_owned()));
}

#[test]
fn synced_write_to_a_file_of_the_machine_needs_no_sync_of_its_folder() {
    for seed in 0..4 {
        let mut pair = Pair::new();
        pair.check("open a old w append; write a er; fsync a");
        pair.lose_power(&[0, 1], seed);
        pair.check("child cat old => 'older'");
    }
}

#[test]
fn driver_outlives_a_power_loss_with_its_files_until_it_sees_a_servers() {
    let mut pair = Pair::with(true);
    pair.check("child open b report w create; child write b one; mkdir __pycache__; put folder/data x; child stat __pycache__; cat report");
    assert_eq!(pair.users(), [0]);
    pair.lose_power(&[0], 0);
    pair.check("child write b two; cat report => 'onetwo'; put late x; child stat late");
    assert_eq!(pair.users(), [0, 1]);
    let report = pair.directories[1].read_file(Path::new("/data/report"));
    assert_eq!(report.unwrap(), b"onetwo");
}

#[test]
fn failed_sync_of_one_node_spares_that_of_another() {
    for seed in 0..4 {
        let mut pair = Pair::new();
        pair.check("open a f w create; child open b g w create; syncdir .; write a x*9000; child write b y*9000");
        pair.is_stalled = true;
        pair.check("child begin fsync b; fsync a => waits");
        pair.directories[0].persist_partly(pair.syncs[0], seed);
        pair.lose_power(&[0, 1], seed);
        pair.check("cat g => 'y*9000'");
    }
}

#[test]
fn another_node_writes_back_what_one_has_left() {
    let mut pair = Pair::new();
    pair.check("put f x");
    pair.guests[0] = None;
    assert_eq!(pair.woken(), [1]);
    for _ in 0..9 {
        pair.send(1, "");
        pair.now += 5 * SECOND;
    }
    let file = pair.directories[1].files().unwrap().remove(0);
    assert_eq!(
        (file.path.to_str(), file.durable_size),
        (Some("/data/f"), Some(1))
    );
}

#[test]
fn copies_share_a_storage_with_each_other_and_not_with_the_originals() {
    let mut pair = Pair::new();
    pair.check("open a f rw create; child open b f rw; flock a w; open n gone w create; unlink gone; child begin flock b wait");
    let nodes = pair.directories.iter().zip(&pair.guests);
    let nodes = Vec::from_iter(nodes.map(|(directory, guest)| (directory, guest.as_ref())));
    let snapshot = Snapshot::take_all(&nodes).unwrap();
    for _ in 0..2 {
        pair.check("child end => waits; write a x; write n y; close a; child end => ok; child read b 9 => 'x'");
        (pair.directories, pair.guests) = snapshot.resume_all().unwrap().into_iter().unzip();
    }
}

#[test]
fn socket_and_named_pipe_of_another_node_are_reported() {
    let mut pair = Pair::new();
    pair.check("socket l stream; bind l s; listen l; socket c stream; connect c s; mkfifo p; open r p r nonblock");
    pair.check("child socket c stream; child connect c s => ECONNREFUSED; child open w p rw");
    let unshared =
        |node: usize| Vec::from_iter(pair.guests[node].as_ref().unwrap().report().unshared);
    assert_eq!(unshared(0), [""; 0]);
    assert_eq!(
        unshared(1),
        ["the Unix socket /data/s", "the named pipe /data/p"]
    );
}
