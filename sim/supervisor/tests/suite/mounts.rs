//! Volumes, file systems in memory, and the node's own `/tmp`.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use netsplit_supervisor::{
    Directory, DiskFault, MountKind, MountPoint, Network, Program, Root, RootedCommand,
};

use crate::support::{Folder, Run, launch, shell, start};

/// What a script prints in one life of a node.
fn life(directory: &Directory, script: &str) -> String {
    let run = Run::new(&shell(script), &start(0).directory(directory));
    run.stdout + &run.stderr
}

#[test]
fn memory_of_a_server_outlives_a_crash_but_no_power_loss() {
    let directory = Directory::with_disk();
    life(
        &directory,
        "for f in /tmp /var/run /dev/shm /var/tmp; do mkdir $f/d; echo x >$f/d/f; done",
    );
    let look = "ls -d /tmp/* /run/* /dev/shm/* /var/tmp/* 2>/dev/null | xargs";
    assert_eq!(
        life(&directory, look),
        "/dev/shm/d /run/d /tmp/d /var/tmp/d\n"
    );
    let syncing = Run::new(&shell("sync"), &start(0).directory(&directory));
    directory.persist(u64::MAX);
    drop(syncing);
    directory.lose_power(0).unwrap();
    assert_eq!(life(&directory, look), "/var/tmp/d\n");
}

#[test]
fn memory_knows_no_sync_and_no_fault_and_is_another_file_system() {
    let directory = Directory::with_disk();
    directory.set_fault(Some(DiskFault::Failing));
    let script = "echo x >/tmp/a && sync /tmp/a /tmp && mv /tmp/a /tmp/b && cat /tmp/b; ln /tmp/b /run/b 2>&1 | grep -c cross-device";
    assert_eq!(life(&directory, script), "x\n1\n");
    assert_eq!(directory.take_accesses(), []);
}

#[test]
fn what_was_installed_in_memory_comes_back() {
    let directory = Directory::with_disk();
    directory
        .put_file(Path::new("/run/app/settings"), b"old\n")
        .unwrap();
    life(
        &directory,
        "mkdir -m 700 /tmp/of_init; ln -s of_init /tmp/link",
    );
    directory.persist_all().unwrap();
    directory
        .put_file(Path::new("/run/app/settings"), b"new\n")
        .unwrap();
    for seed in 0..2 {
        life(
            &directory,
            "echo changed >/run/app/settings; touch /run/app/pid; rmdir /tmp/of_init",
        );
        directory.lose_power(seed).unwrap();
        assert_eq!(
            life(&directory, "cat /run/app/*; stat -Lc %a /tmp/link"),
            "new\n700\n"
        );
    }
}

/// Runs a script in a root that has the programs of this machine.
fn in_root(directory: &Directory, script: &str) -> Run {
    let program = Program::rooted(&RootedCommand {
        words: ["/bin/sh", "-c", script].map(str::to_owned).into(),
        variables: vec![("PATH".to_owned(), "/usr/bin:/bin".to_owned())],
        working_directory: "/".into(),
        owner: [0; 2],
        digest: String::new(),
    });
    let start = start(0).network(Network::new([10, 0, 0, 1].into()));
    Run::new(&program.unwrap(), &start.directory(directory))
}

/// A node whose root has these mounts, and the file `/m/old`.
fn rooted(folder: &Folder, kinds: &[(&str, MountKind)]) -> Directory {
    fs::create_dir(folder.0.join("m")).unwrap();
    fs::write(folder.0.join("m/old"), "").unwrap();
    let mut root = Root::new(folder.0.clone());
    let of_machine = ["/usr", "/bin", "/lib", "/lib64"].into_iter();
    (root.mounts)
        .extend(of_machine.filter_map(|path| Some((path.into(), fs::canonicalize(path).ok()?))));
    (root.points).extend(
        kinds
            .iter()
            .map(|(path, kind)| MountPoint::new(path, kind.clone())),
    );
    let directory = Directory::with_disk();
    directory.set_root(root);
    for path in kinds.iter().map(|(path, _)| *path).chain(["/tmp"]) {
        directory.ensure_folder(Path::new(path), 0o755).unwrap();
    }
    directory.persist_all().unwrap();
    directory
}

#[test]
fn tmpfs_hides_the_root_and_is_emptied_around_a_volume() {
    let folder = Folder::new();
    let directory = rooted(
        &folder,
        &[("/m", MountKind::Memory), ("/m/in/volume", MountKind::Disk)],
    );
    let first = in_root(
        &directory,
        "echo /m/*; touch /m/a /m/in/b /m/in/volume/c /tmp/d; mv /m /n || echo busy",
    );
    assert_eq!(first.stdout, "/m/in\nbusy\n", "{}", first.stderr);
    drop(first);
    directory.empty_memory().unwrap();
    let look = in_root(&directory, "find /m /tmp | xargs");
    assert_eq!(
        look.stdout, "/m /m/in /m/in/volume /m/in/volume/c /tmp /tmp/d\n",
        "{}",
        look.stderr
    );
}

#[test]
fn volume_is_a_file_system_of_its_own() {
    let folder = Folder::new();
    let directory = rooted(
        &folder,
        &[("/m", MountKind::Disk), ("/t", MountKind::Memory)],
    );
    let script = "stat -c %d / /m/old /t; stat -f -c %T /m /t; grep -v cgroup /proc/self/mountinfo | cut -d ' ' -f 3,5,8; ln /m/old /new 2>&1 | grep -c cross-device";
    let run = in_root(&directory, script);
    assert_eq!(
        Vec::from_iter(run.stdout.lines()).join(", "),
        "1, 3, 4, ext2/ext3, tmpfs, 0:1 / ext4, 0:2 /dev/shm tmpfs, 0:3 /m ext4, 0:4 /t tmpfs, 1"
    );
}

#[test]
fn limit_counts_pages_and_can_be_raised() {
    let directory = Directory::with_disk();
    let script = "cd /var/tmp; truncate -s 900G sparse; echo x >>sparse; fallocate -l 2G reserved 2>/dev/null && rm reserved && fallocate -l 2G again; echo $?";
    assert_eq!(life(&directory, script), "1\n");
    directory.set_limit(3 << 30);
    directory.lose_power(0).unwrap();
    let mut run = Run::new(&shell(script), &start(0).directory(&directory));
    // The tool syncs the file.
    while run.guest.ended().is_none() {
        run.guest.end_syncs(u64::MAX, true);
        run.settle();
    }
    assert_eq!(run.stdout, "0\n");
}

/// A folder in the machine's `/tmp`, wherever `TMPDIR` is.
fn in_tmp() -> (tempfile::TempDir, String) {
    let folder = tempfile::tempdir_in("/tmp").unwrap();
    fs::write(folder.path().join("file"), "seen\n").unwrap();
    let name = folder.path().file_name().unwrap().display().to_string();
    (folder, name)
}

#[test]
fn machines_tmp_is_hidden_but_for_what_a_guest_is_led_to() {
    let ((_folder, name), (_other, other)) = (in_tmp(), in_tmp());
    for (script, expected) in [
        (
            format!("cd /tmp; cat {name}/file || mkdir {name}; ls -A"),
            format!("{name}\n"),
        ),
        (
            format!("cat /tmp/{name}/file; echo x >/tmp/{name}/new; ls -A /tmp"),
            "seen\n".to_owned(),
        ),
        (
            format!("mkdir /tmp/{name} && ls /tmp/{name} && echo new"),
            "new\n".to_owned(),
        ),
        (
            format!("cd /tmp/{other}; cat ../{name}/file file"),
            "seen\n".to_owned(),
        ),
    ] {
        assert_eq!(launch(shell(&script)).stdout, expected, "{script}");
    }
}

#[test]
fn script_and_link_of_the_machine_lead_into_its_tmp() {
    let ((project, _), (_named, named), (linked, _)) = (in_tmp(), in_tmp(), in_tmp());
    fs::write(
        project.path().join("start"),
        format!("cat /tmp/{named}/file link/file; echo kept >data"),
    )
    .unwrap();
    symlink(linked.path(), project.path().join("link")).unwrap();
    let (program, directory) = (
        Program::new("/bin/sh", ["start"], project.path()),
        Directory::with_disk(),
    );
    let run = Run::new(&program.unwrap(), &start(0).directory(&directory));
    assert_eq!(run.stdout, "seen\nseen\n", "{}", run.stderr);
    // A project's folder is on the disk, wherever it lies.
    assert_eq!(directory.files().unwrap().len(), 1);
}
