//! What a disk keeps, loses and refuses.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use netsplit_supervisor::{Directory, DiskAccess, DiskFault, Harm, SyncId};

use crate::mapping::{self, Act, Act::*};
use crate::script::{Cluster, Dice, Kernel, System, WAITS, calls, seeds, tests_of};
use crate::support::{Folder, SECOND};

/// How a disk answers syncs.
#[derive(Clone, Copy)]
pub(crate) enum Syncs {
    Work,
    Lie,
    Fail(u64),
    Hang,
}

/// A guest that works in the folder `/data` of a disk.
pub(crate) struct Node {
    pub(crate) directory: Directory,
    cluster: Cluster,
    pub(crate) syncs: Syncs,
    accesses: Vec<DiskAccess>,
}

impl Node {
    pub(crate) fn new() -> Self {
        let directory = Directory::with_disk();
        directory.put_folder(Path::new("/data")).unwrap();
        Self::on(directory)
    }

    fn on(directory: Directory) -> Self {
        directory.take_accesses();
        let mut node = Self {
            cluster: Cluster::with(1, |start| start.directory(&directory)),
            directory,
            syncs: Syncs::Work,
            accesses: Vec::new(),
        };
        // The kernel writes nothing back by then.
        node.cluster.horizon = SECOND;
        node.check("cd /data");
        node
    }

    fn kill(self) -> Directory {
        self.directory
    }

    pub(crate) fn lose_power(self, seed: u64) -> Self {
        let directory = self.kill();
        directory.lose_power(seed).unwrap();
        Self::on(directory)
    }

    fn take_sync(&mut self) -> Option<SyncId> {
        let accesses = self.directory.take_accesses();
        self.accesses.extend(accesses.iter().cloned());
        accesses.iter().rev().find_map(|access| match access {
            DiskAccess::Sync(_, id) | DiskAccess::WriteBack(id) => Some(*id),
            _ => None,
        })
    }
}

impl System for Node {
    fn exchange(&mut self, line: &str) -> String {
        let mut result = self.cluster.exchange(line);
        while let Some(id) = self.take_sync() {
            match self.syncs {
                Syncs::Work => self.directory.persist(id),
                Syncs::Lie => {}
                Syncs::Fail(seed) => self.directory.persist_partly(id, seed),
                Syncs::Hang => break,
            }
            self.cluster.guests[0].end_syncs(id, !matches!(self.syncs, Syncs::Fail(_)));
            if result == WAITS {
                result = self.cluster.result(0);
            }
        }
        result
    }
}

/// Requires that a power loss after `work` leaves one of these trees for every seed, and each of them for some seed.
#[track_caller]
fn assert_outcomes(work: impl Fn(&mut Node, u64), trees: &[&str]) {
    let expected = BTreeSet::from_iter(trees.iter().map(|it| it.to_string()));
    let (mut found, mut reader) = (BTreeSet::new(), Kernel::new());
    for seed in 0..64 {
        let mut node = Node::new();
        work(&mut node, seed);
        let directory = node.kill();
        directory.lose_power(seed).unwrap();
        found.insert(reader.call(&format!(
            "tree {}/data",
            directory.path().unwrap().display()
        )));
        if seed >= 7 && found.len() >= expected.len() {
            break;
        }
    }
    assert_eq!(found, expected);
}

#[track_caller]
fn assert_script_outcomes(script: &str, trees: &[&str]) {
    assert_outcomes(|node, _| node.check(script), trees);
}

/// Runs a program that maps `f`.
fn mapper(folder: &Folder, acts: &[Act]) -> String {
    let program = folder.executable("map", &mapping::program(acts));
    format!("run {} => exit status: 0 ''", program.display())
}

#[test]
fn killed_process_keeps_all_it_wrote() {
    let mut node = Node::new();
    node.check("mkdir d; put d/f unsynced");
    Node::on(node.kill()).check("tree . => [d=[f='unsynced']]");
}

tests_of! { assert_script_outcomes:
    power_loss_keeps_file_after_both_syncs:
        ("open a f w create; write a kept; fsync a; syncdir .", &["[f='kept']"])
        ("open a f w create; write a kept; syncdir .; fdatasync a", &["[f='kept']"]);
    power_loss_may_lose_name_or_bytes_after_one_sync:
        ("open a f w create; write a x; fsync a", &["[]", "[f='x']"])
        ("put f x; syncdir .", &["[f='']", "[f='x']"]);
    dsync_write_is_durable_when_it_returns:
        ("open a f w create dsync; syncdir .; write a one => 3", &["[f='one']"]);
    dsync_write_covers_only_its_own_pages:
        ("open a f w create; write a o*8192; sync; pwrite a n 0; writev2 a d 4096 dsync", &["[f='no*4095 ddo*4094']", "[f='o*4096 ddo*4094']"]);
    sync_covers_writes_of_another_process:
        ("open a f w create; syncdir .; child open b f w; child write b x; child kill; fsync a", &["[f='x']"]);
    torn_append_keeps_a_prefix_of_whole_sectors:
        ("open a f w create; write a o*100; sync; write a n*1200",
         &["[f='o*100']", "[f='o*100 n*412']", "[f='o*100 n*924']", "[f='o*100 n*1200']"]);
    torn_overwrite_mixes_whole_sectors:
        ("open a f w create; write a o*1024; sync; pwrite a n*1024 0",
         &["[f='o*1024']", "[f='o*512 n*512']", "[f='n*512 o*512']", "[f='n*1024']"]);
    rewrite_in_place_may_leave_an_empty_file:
        ("put f old; sync; put f new", &["[f='']", "[f='new']", "[f='old']"]);
    synced_truncation_leaves_zeros_in_a_later_hole:
        ("open a f w create; write a o*9000; sync; resize a 2; pwrite a n 9000; fsync a", &["[f='oo_*8998 n']"]);
    rename_of_synced_file_is_atomic:
        ("put f old; sync; open a t w create; write a new; fsync a; rename t f", &["[f='new']", "[f='old', t='new']", "[f='old']"])
        ("put f old; sync; open a t w create; write a new; fsync a; rename t f; syncdir .", &["[f='new']"]);
    rename_of_unsynced_file_may_leave_it_empty:
        ("put f old; sync; put t new; rename t f; syncdir .", &["[f='']", "[f='new']"]);
    names_reach_the_disk_in_order:
        ("put a x; sync; mkdir b; unlink a; mkdir c", &["[a='x', b=[]]", "[a='x']", "[b=[], c=[]]", "[b=[]]"])
        ("mkdir d; sync; mkdir d/e; syncdir .", &["[d=[]]", "[d=[e=[]]]"]);
}

#[test]
fn power_loss_takes_what_an_earlier_life_did_not_sync() {
    let work = |node: &mut Node, _| {
        node.check("put f x; syncdir .");
        *node = Node::on(node.directory.clone());
    };
    assert_outcomes(work, &["[f='']", "[f='x']"]);
}

#[test]
fn sync_does_not_cover_later_writes() {
    let work = |node: &mut Node, _| {
        node.check("open a f w create append; syncdir .; write a x; child open b f w");
        node.syncs = Syncs::Hang;
        node.cluster.exchange("child begin fsync b");
        let id = node.take_sync().unwrap();
        node.check("write a y");
        node.directory.persist(id);
    };
    assert_outcomes(work, &["[f='x']", "[f='xy']"]);
}

#[test]
fn power_loss_keeps_links_modes_and_moved_folders() {
    let mut node = Node::new();
    node.check(
        "mkdir d; put d/f x; chmod d/f 640; link d/f g; symlink g s; put dd y; rename d e; sync",
    );
    let mut node = node.lose_power(0).lose_power(1);
    node.check("tree . => [dd='y', e=[f='x'], g='x', s=->g]; stat g => 100640 links=2 size=1");
}

#[test]
fn removed_folder_comes_back_with_its_mode() {
    let mode = |seed| {
        let mut node = Node::new();
        node.check("mkdir d; chmod d 700; sync; rmdir d; mkdir e; mkdir f");
        node.lose_power(seed).call("stat d")
    };
    let modes = BTreeSet::from_iter((0..6).map(mode));
    assert_eq!(Vec::from_iter(modes), ["40700", "ENOENT"]);
}

#[test]
fn lying_or_unfinished_sync_promises_nothing() {
    for (syncs, result) in [(Syncs::Lie, "ok"), (Syncs::Hang, WAITS)] {
        let work = |node: &mut Node, _| {
            node.check("open a f w create; write a old; sync; write a new");
            node.syncs = syncs;
            assert_eq!(node.call("fsync a"), result);
        };
        assert_outcomes(work, &["[f='old']", "[f='oldnew']"]);
    }
}

#[test]
fn failed_sync_loses_pages_that_no_later_sync_writes() {
    let work = |node: &mut Node, seed| {
        node.check("open a f w create; write a o*8192; sync; pwrite a n*8192 0");
        node.syncs = Syncs::Fail(seed);
        node.check("fsync a => EIO");
        node.syncs = Syncs::Work;
        node.check("fsync a; cat f => 'n*8192'");
    };
    assert_outcomes(
        work,
        &["[f='n*4096 o*4096']", "[f='n*8192']", "[f='o*8192']"],
    );
}

#[test]
fn full_disk_takes_what_fits_and_refuses_new_pages() {
    let mut node = Node::new();
    node.check("open a f rw create; write a old; open b holes w create; resize b 99999; allocate b 0 4096 keep; put g x");
    node.directory.set_fault(Some(DiskFault::Full));
    let written: u64 = node.call("write a x*99999").parse().unwrap();
    assert!([4093, 8189].contains(&written), "{written}");
    node.check(
        "write a more => ENOSPC; mkdir d => ENOSPC; put h x => ENOSPC; link f h => ENOSPC; allocate b 8192 99 => ENOSPC;
        pwrite b x 8192 => ENOSPC; pwrite b x*4096 0 => 4096; resize b 999999; pwrite a new 0; rename g h; unlink h; fsync a",
    );
    assert!(
        node.accesses
            .contains(&DiskAccess::Refused("/data/f".into()))
    );
    node.directory.set_fault(None);
    node.check("write a more => 4");
}

#[test]
fn failed_sync_is_told_once_to_each_file_that_was_open() {
    let mut node = Node::new();
    node.check("open a f w create; open b f r; dup b d; write a x");
    node.syncs = Syncs::Fail(0);
    node.check("fsync a => EIO");
    node.syncs = Syncs::Work;
    node.check("open e f w; fsync e; fsync a; fsync b => EIO; fsync d; fsync b");
}

#[test]
fn direct_read_is_aligned_and_sees_what_a_failed_sync_has_left() {
    let page = |seed| {
        let mut node = Node::new();
        node.check("open a f w create; write a o*8192; sync; pwrite a n*8192 0; open d f rw direct; pwrite d abc 1 => EINVAL");
        node.syncs = Syncs::Fail(seed);
        node.check("fsync a => EIO");
        node.syncs = Syncs::Work;
        let read = node.call("page d 4096");
        node.lose_power(seed)
            .check(&format!("open d f r; page d 4096 => {read}"));
        read
    };
    assert_eq!(
        Vec::from_iter(BTreeSet::from_iter((0..12).map(page))),
        ["'n*4096'", "'o*4096'"]
    );
}

#[test]
fn unsynced_tail_may_have_zeros_inside() {
    let has_hole = |seed| {
        let mut node = Node::new();
        node.check("open a f w create; sync; write a n*20000");
        node.lose_power(seed).call("cat f").contains("_*4096 n")
    };
    assert!((0..64).any(has_hole));
}

#[track_caller]
fn assert_ext4_outcomes(script: &str, trees: &[&str]) {
    let work = |node: &mut Node, _| {
        node.directory.follow_ext4();
        node.check(script);
    };
    assert_outcomes(work, trees);
}

tests_of! { assert_ext4_outcomes:
    ext4_writes_a_file_before_it_replaces_another:
        ("put f old; sync; put t new; rename t f; syncdir .", &["[f='new']"]);
    ext4_commits_all_names_with_a_sync:
        ("put a x; open l log w create; sync; rename a b; write l y; fsync l", &["[b='x', log='y']"])
        ("mkdir d; syncdir d", &["[d=[]]"]);
}

#[test]
fn kernel_writes_back_after_half_a_minute() {
    for (seconds, trees) in [(20, &["[f='']", "[f='x']"][..]), (40, &["[f='x']"])] {
        let work = |node: &mut Node, _| {
            node.check("put f x; syncdir .");
            node.cluster.horizon = 99 * SECOND;
            node.check(&format!("run sleep {seconds} => exit status: 0 ''"));
        };
        assert_outcomes(work, trees);
    }
}

#[test]
fn read_sets_the_time_of_access_as_relatime_does() {
    Node::new().check("put f x; times f 5 7; times f => 5 7 now; cat f; times f => now 7 now");
}

#[test]
fn truncation_cuts_the_file_on_the_disk_and_in_the_cache() {
    let mut node = Node::new();
    node.check("put f x*5000; sync");
    let (_, length) = node
        .directory
        .damage(Harm::Truncation, 1, |_| true)
        .unwrap()
        .unwrap();
    let stat = format!("stat f => 100644 links=1 size={length}");
    assert!(length < 5000);
    node.check(&stat);
    node.lose_power(0).check(&stat);
}

#[test]
fn failing_disk_refuses_every_change() {
    let mut node = Node::new();
    node.check("open a f rw create; write a old");
    node.directory.set_fault(Some(DiskFault::Failing));
    node.check(
        "pwrite a x 0 => EIO; resize a 0 => EIO; unlink f => EIO; rename f g => EIO; mkdir d => EIO;
        tree . => [f='old']",
    );
}

#[test]
fn unlinked_files_take_no_space_for_good() {
    let mut node = Node::new();
    for _ in 0..4 {
        node.check("open a t w create; unlink t; allocate a 0 400000000; close a");
    }
    node.check("open a t w create; unlink t; allocate a 0 900000000; open b f w create");
    node.check("allocate b 0 900000000 => ENOSPC; close a; allocate b 0 900000000");
}

#[test]
fn accesses_name_files_and_count_bytes() {
    let mut node = Node::new();
    node.check("open a t w create; write a abc; rename t f; write a de; fsync a; syncdir .");
    let write = |path: &str, bytes| DiskAccess::Write(path.into(), bytes);
    let sync = |path: &str, id| DiskAccess::Sync(path.into(), id);
    let (t, f) = ("/data/t", "/data/f");
    let expected = [
        write(t, 0),
        write(t, 3),
        write(f, 0),
        DiskAccess::Rename(f.into()),
        write(f, 2),
        sync(f, 1),
        sync("/data", 2),
    ];
    assert_eq!(node.accesses, expected);
}

#[test]
fn corruption_inverts_one_durable_bit_of_an_allowed_file() {
    for seed in 0..3 {
        let mut node = Node::new();
        node.check("put f x*5000; put spared y; sync; put unsynced z");
        let only = |name: &'static str| move |path: &Path| path.ends_with(name);
        assert_eq!(
            node.directory
                .damage(Harm::FlippedBit, seed, only("unsynced"))
                .unwrap(),
            None
        );
        let (path, offset) = node
            .directory
            .damage(Harm::FlippedBit, seed, only("f"))
            .unwrap()
            .unwrap();
        assert_eq!(path, PathBuf::from("/data/f"));
        let bytes = std::fs::read(node.directory.path().unwrap().join("data/f")).unwrap();
        let flipped = |bytes: &[u8]| bytes.iter().map(|it| (it ^ b'x').count_ones()).sum::<u32>();
        assert_eq!(
            (flipped(&bytes), flipped(&[bytes[offset as usize]])),
            (1, 1)
        );
        let seen = node.call("cat f");
        let mut node = node.lose_power(seed);
        assert_eq!(
            [node.call("cat f"), node.call("cat spared")],
            [&seen, "'y'"]
        );
    }
}

#[test]
fn corruption_leaves_newer_bytes_in_the_cache() {
    let mut node = Node::new();
    node.check("open a f w create; write a old; sync; pwrite a NEW 0");
    assert!(
        node.directory
            .damage(Harm::FlippedBit, 1, |_| true)
            .unwrap()
            .is_some()
    );
    node.check("cat f => 'NEW'");
}

#[test]
fn wipe_removes_durable_files_for_good() {
    let mut node = Node::new();
    node.check("put f x; sync");
    let directory = node.kill();
    directory.wipe().unwrap();
    directory.put_file(Path::new("/data/g"), b"new").unwrap();
    Node::on(directory)
        .lose_power(0)
        .check("tree . => [g='new']");
}

#[test]
fn put_file_replaces_a_file_and_refuses_an_unresolved_path() {
    let directory = Node::new().kill();
    for bytes in ["longer", "new"] {
        directory
            .put_file(Path::new("/data/f"), bytes.as_bytes())
            .unwrap();
    }
    for path in ["data/g", "/data/../data/g"] {
        assert!(directory.put_file(Path::new(path), b"x").is_err(), "{path}");
    }
    Node::on(directory)
        .lose_power(0)
        .check("tree . => [f='new']");
}

#[test]
fn persist_all_makes_an_installation_durable() {
    let work = |node: &mut Node, _| {
        node.check("mkdir d; put d/f x");
        node.directory.persist_all().unwrap();
    };
    assert_outcomes(work, &["[d=[f='x']]"]);
}

#[test]
fn mapped_file_keeps_what_was_synced() {
    for sync in [Msync, Fsync] {
        let folder = Folder::new();
        let run = mapper(&folder, &[Fork, Store(0, b'a'), sync, Store(4096, b'b')]);
        let calls = format!("put f o*8192; sync; {run}");
        assert_script_outcomes(&calls, &["[f='ao*4095 bo*4095']", "[f='ao*8191']"]);
    }
}

#[test]
fn mapping_that_was_made_writable_is_synced() {
    let folder = Folder::new();
    let acts = [
        MapReadOnly,
        Protect(true),
        Store(0, b'a'),
        Protect(false),
        Msync,
    ];
    let calls = format!("put f o*8192; sync; {}", mapper(&folder, &acts));
    assert_script_outcomes(&calls, &["[f='ao*8191']"]);
}

#[test]
fn mapped_page_that_becomes_zeros_is_synced() {
    let folder = Folder::new();
    let run = mapper(
        &folder,
        &[Store(4096, b'b'), Msync, Store(0, 0), Store(4096, 0), Msync],
    );
    let calls = format!("put f a; truncate f 8192; sync; {run}");
    assert_script_outcomes(&calls, &["[f='_*8192']"]);
}

#[test]
fn mapped_file_keeps_old_bytes_when_its_sync_fails_or_lies() {
    let folder = Folder::new();
    let run = mapper(&folder, &[Store(0, b'a'), Msync]);
    for syncs in [Syncs::Fail, |_| Syncs::Lie] {
        let work = |node: &mut Node, seed| {
            node.check("put f o*8192; sync");
            node.syncs = syncs(seed);
            node.check(&run);
        };
        assert_outcomes(work, &["[f='ao*8191']", "[f='o*8192']"]);
    }
}

pub(crate) const RANDOM_CALLS: &str = "open x|y a|b|d/a rw create; open x|y a|b rw create append|trunc|dsync;
    write x|y p|q*700|r*5000; pwrite x|y s|t*4096 0|4095|9000; resize x|y 0|5|7000; fsync x|y; mkdir d|e;
    rmdir d|e; syncdir .|d|e; unlink a|b|d/a; rename a|b|d|e|d/a a|b|d|e|e/a; link a|b b|d/a; chmod a|d 700";

#[test]
fn random_calls_lose_nothing_after_sync() {
    for seed in seeds(6) {
        let (mut node, dice) = (Node::new(), &mut Dice(seed));
        for life in 0..3 {
            calls(&dice.script(RANDOM_CALLS, 40)).for_each(|line| drop(node.call(line)));
            node.check("sync");
            let tree = node.call("tree .");
            node = node.lose_power(seed + life);
            assert_eq!(node.call("tree ."), tree, "seed {seed}");
        }
    }
}

#[test]
fn random_calls_and_faults_repeat() {
    let run = |seed| {
        let (mut node, dice, mut transcript) = (Node::new(), &mut Dice(seed), Vec::new());
        for syncs in [Syncs::Work, Syncs::Fail(seed), Syncs::Lie] {
            node.syncs = syncs;
            let script = dice.script(RANDOM_CALLS, 40) + "stat a; stat d; tree .";
            transcript.extend(calls(&script).map(|line| node.call(line)));
            let (hit, guest) = (
                node.directory.damage(Harm::FlippedBit, seed, |_| true),
                &node.cluster.guests[0],
            );
            transcript.push(format!(
                "{hit:?} {:?} {}",
                node.accesses,
                guest.path_digest()
            ));
            node = node.lose_power(seed);
        }
        (transcript, node.call("tree ."))
    };
    seeds(3).for_each(|seed| assert_eq!(run(seed), run(seed)));
}
