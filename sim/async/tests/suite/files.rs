//! Files.

use std::io::{ErrorKind, SeekFrom};

use netsplit_async::Node;
use netsplit_async::fs::{self, File};
use netsplit_async::time::{Duration, sleep};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

use crate::durability::sync;
use crate::simulate::Count;
use crate::{assert_ends, simulate};

#[test]
fn files_do_what_those_of_tokio_do() {
    assert_ends!(1, 4, "", async |_: Node| {
        fs::create_dir_all("data").await.unwrap();
        fs::write("data/a", "hello").await.unwrap();
        let mut file = File::options()
            .read(true)
            .write(true)
            .open("/data/a")
            .await
            .unwrap();
        file.seek(SeekFrom::End(-1)).await.unwrap();
        file.write_all(b"p!").await.unwrap();
        file.rewind().await.unwrap();
        let mut text = String::new();
        file.read_to_string(&mut text).await.unwrap();
        assert_eq!(text, "hellp!");
        file.set_len(4).await.unwrap();
        fs::rename("data/a", "data/b").await.unwrap();
        assert_eq!(fs::read("./data/b").await.unwrap(), b"hell");
        let missing = fs::read("data/a").await.unwrap_err();
        assert_eq!(missing.kind(), ErrorKind::NotFound);
        let mut entries = fs::read_dir("data").await.unwrap();
        assert_eq!(
            entries.next_entry().await.unwrap().unwrap().file_name(),
            "b"
        );
        assert_eq!(entries.next_entry().await.unwrap(), None);
        fs::remove_file("data/b").await.unwrap();
        assert!(!fs::try_exists("data/b").await.unwrap());
        let mut options = File::options();
        let unclear = options.create(true).open("c").await.unwrap_err();
        assert_eq!(unclear.kind(), ErrorKind::InvalidInput);
        let read_only = File::create("c")
            .await
            .unwrap()
            .read(&mut [0])
            .await
            .unwrap_err();
        assert!(read_only.to_string().starts_with("Bad file descriptor"));
    });
}

/// Writes lines for ever. Each start finds whole lines and at most a part of the last one, and all lines that were synced.
#[test]
fn crash_keeps_synced_lines_and_can_cut_the_last_one() {
    static CUT: Count = Count::new();
    static LOST: Count = Count::new();
    let faults = "fault = [{ at = '500ms', every = '200ms..300ms', for = '10ms', crash = 'n1' }]";
    simulate!(1, 8, faults, async |_: Node| {
        let mut file = File::options()
            .create(true)
            .append(true)
            .open("log")
            .await
            .unwrap();
        let text = fs::read_to_string("log").await.unwrap();
        let whole = text.rfind('\n').map_or(0, |end| end + 1);
        let mut count = 0;
        for (place, line) in text[..whole].lines().enumerate() {
            assert_eq!(line, format!("line {place}"));
            count = place + 1;
        }
        if whole < text.len() {
            CUT.add();
            assert!(format!("line {count}").starts_with(&text[whole..]));
        }
        file.set_len(whole as u64).await.unwrap();
        fs::create_dir_all("synced").await.unwrap();
        // The name of this file says how many lines were synced.
        let mut synced = fs::read_dir("synced").await.unwrap();
        while let Some(entry) = synced.next_entry().await.unwrap() {
            let synced: usize = entry.file_name().to_str().unwrap().parse().unwrap();
            assert!(
                synced <= count,
                "{synced} lines were synced, and {count} are left"
            );
        }
        if count % 10 != 0 {
            LOST.add();
        }
        while count < usize::MAX {
            file.write_all(format!("line {count}\n").as_bytes())
                .await
                .unwrap();
            count += 1;
            if count % 10 == 0 {
                file.sync_data().await.unwrap();
                fs::write(format!("synced/{count}"), "").await.unwrap();
            }
            sleep(Duration::from_millis(3)).await;
        }
    });
    assert!(
        CUT.get() > 0 && LOST.get() > 0,
        "{} {}",
        CUT.get(),
        LOST.get()
    );
}

/// Replaces a file again and again under crashes, and syncs its directory; returns how often a restart has found it incomplete.
macro_rules! incomplete_after_rename {
    ($syncs_file:expr) => {{
        static INCOMPLETE: Count = Count::new();
        let faults = "fault = [{ at = '500ms', every = '200ms', for = '10ms', crash = 'n1' }]";
        simulate!(1, 2, faults, async |_: Node| {
            if fs::read("state").await.is_ok_and(|bytes| bytes != b"whole") {
                INCOMPLETE.add();
            }
            for _ in 0..50 {
                let mut file = File::create("state.new").await.unwrap();
                file.write_all(b"whole").await.unwrap();
                if $syncs_file {
                    file.sync_all().await.unwrap();
                }
                fs::rename("state.new", "state").await.unwrap();
                sync(".").await.unwrap();
                sleep(Duration::from_millis(10)).await;
            }
        });
        INCOMPLETE.get()
    }};
}

#[test]
fn sync_of_a_directory_does_not_make_the_content_of_a_file_durable() {
    assert!(incomplete_after_rename!(false) > 0);
    assert_eq!(incomplete_after_rename!(true), 0);
}

#[test]
fn write_to_a_full_disk_fails_with_the_next_flush_and_changes_nothing() {
    let faults = "fault = [{ at = '1s', for = '1s', disk_full = 'n1' }]";
    assert_ends!(1, 4, faults, async |_: Node| {
        let mut file = File::create("log").await.unwrap();
        file.write_all(b"before").await.unwrap();
        file.sync_all().await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        // tokio's files return before the write is done.
        file.write_all(b" lost").await.unwrap();
        assert_eq!(
            file.flush().await.unwrap_err().kind(),
            ErrorKind::StorageFull
        );
        let error = fs::write("other", "x").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::StorageFull);
        assert_eq!(fs::read("other").await.unwrap(), b"");
        assert_eq!(fs::read_to_string("log").await.unwrap(), "before");
        sleep(Duration::from_secs(1)).await;
        file.write_all(b"!").await.unwrap();
        file.sync_all().await.unwrap();
    });
}

#[test]
fn write_to_a_full_disk_leaves_what_fits_into_the_last_page() {
    let faults = "fault = [{ at = '1s', for = '1s', disk_full = 'n1' }]";
    assert_ends!(1, 4, faults, async |_: Node| {
        let mut file = File::create("log").await.unwrap();
        file.write_all(b"before").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        file.write_all(&[1; 10_000]).await.unwrap();
        assert_eq!(
            file.flush().await.unwrap_err().kind(),
            ErrorKind::StorageFull
        );
        assert_eq!(file.stream_position().await.unwrap(), 4096);
        assert_eq!(fs::read("log").await.unwrap().len(), 4096);
    });
}

const FULL_THEN_CRASH: &str = "fault = [{ at = '1s', for = '1s', disk_full = 'n1' }, { at = '3s', for = '1ms', crash = 'n1' }]";

#[test]
fn full_disk_lets_an_empty_file_replace_a_good_one() {
    assert_ends!(1, 8, FULL_THEN_CRASH, async |_: Node| {
        if let Ok(state) = fs::read("state").await {
            assert_eq!(state, b"");
            assert!(!fs::try_exists("old").await.unwrap());
            return;
        }
        fs::write("state", "good").await.unwrap();
        fs::write("old", "x").await.unwrap();
        sync("state").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        fs::remove_file("old").await.unwrap();
        let mut file = File::create("new").await.unwrap();
        file.write_all(b"lost").await.unwrap();
        fs::rename("new", "state").await.unwrap();
        file.sync_all().await.unwrap();
        std::future::pending::<()>().await;
    });
}

#[test]
fn rename_that_fails_with_a_write_of_its_step_never_reaches_the_disk() {
    assert_ends!(1, 8, FULL_THEN_CRASH, async |_: Node| {
        assert!(!fs::try_exists("renamed").await.unwrap());
        if fs::try_exists("log").await.unwrap() {
            return;
        }
        let mut file = File::create("log").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        let (renamed, _) = tokio::join!(fs::rename("log", "renamed"), file.write_all(b"x"));
        assert_eq!(renamed.unwrap_err().kind(), ErrorKind::StorageFull);
        file.sync_all().await.unwrap();
        std::future::pending::<()>().await;
    });
}

#[test]
fn failed_sync_is_reported_once_and_the_next_one_succeeds() {
    let faults = "fault = [{ at = '1s', for = '500ms', failed_fsync = 'n1' }]";
    assert_ends!(1, 4, faults, async |_: Node| {
        let mut file = File::create("log").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        file.write_all(b"text").await.unwrap();
        assert!(file.sync_data().await.is_err());
        assert_eq!(fs::read("log").await.unwrap(), b"text");
        sleep(Duration::from_secs(1)).await;
        file.sync_data().await.unwrap();
    });
}

#[test]
fn directory_is_created_listed_synced_and_removed() {
    assert_ends!(1, 2, "", async |_: Node| {
        let kind = |result: std::io::Result<()>| result.unwrap_err().kind();
        assert!(!fs::try_exists("/data").await.unwrap());
        fs::create_dir_all("/data/empty").await.unwrap();
        assert!(fs::metadata("/data/empty").await.unwrap().is_dir());
        assert_eq!(kind(fs::create_dir("data").await), ErrorKind::AlreadyExists);
        fs::write("/data/a", "hello").await.unwrap();
        assert_eq!(fs::copy("/data/a", "/data/b").await.unwrap(), 5);
        for path in ["/data", "/data/empty", "."] {
            sync(path).await.unwrap();
        }
        let written = File::create("/data").await.map(drop);
        assert_eq!(kind(written), ErrorKind::IsADirectory);
        let (mut entries, mut found) = (fs::read_dir("/data").await.unwrap(), Vec::new());
        while let Some(entry) = entries.next_entry().await.unwrap() {
            let is_file = entry.file_type().await.unwrap().is_file();
            found.push(format!("{} {is_file}", entry.path().display()));
        }
        found.sort();
        assert_eq!(found, ["/data/a true", "/data/b true", "/data/empty false"]);
        assert_eq!(
            kind(fs::remove_dir("/data").await),
            ErrorKind::DirectoryNotEmpty
        );
        assert_eq!(kind(fs::remove_dir_all("").await), ErrorKind::NotFound);
        assert_eq!(kind(fs::remove_dir("").await), ErrorKind::NotFound);
        assert_eq!(kind(fs::read_dir("").await.map(drop)), ErrorKind::NotFound);
        fs::remove_dir_all("/data").await.unwrap();
        assert!(!fs::try_exists("/data").await.unwrap());
    });
}

#[test]
fn clone_of_file_shares_its_cursor_and_outlives_it() {
    assert_ends!(1, 2, "", async |_: Node| {
        let mut file = File::create("log").await.unwrap();
        let mut clone = file.try_clone().await.unwrap();
        file.write_all(b"ab").await.unwrap();
        drop(file);
        clone.write_all(b"cd").await.unwrap();
        clone.sync_data().await.unwrap();
        assert_eq!(fs::read("log").await.unwrap(), b"abcd");
    });
}

#[test]
fn error_of_a_write_is_kept_for_the_next_write_or_flush() {
    let faults = "fault = [{ at = '1s', for = '1s', disk_full = 'n1' }]";
    assert_ends!(1, 4, faults, async |_: Node| {
        let mut options = File::options();
        options.read(true).write(true).create(true);
        let mut file = options.open("log").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        file.write_all(b"lost").await.unwrap();
        assert!(file.write_all(b"next").await.is_err());
        file.write_all(b"lost").await.unwrap();
        file.sync_data().await.unwrap();
        file.sync_all().await.unwrap();
        assert_eq!(file.metadata().await.unwrap().len(), 0);
        assert_eq!(file.stream_position().await.unwrap(), 0);
        assert_eq!(file.read(&mut [0]).await.unwrap(), 0);
        file.try_clone().await.unwrap().flush().await.unwrap();
        sleep(Duration::from_secs(1)).await;
        file.set_len(0).await.unwrap();
        let error = file.flush().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::StorageFull);
        file.flush().await.unwrap();

        let mut read_only = File::open("log").await.unwrap();
        read_only.write_all(b"lost").await.unwrap();
        read_only.sync_all().await.unwrap();
        assert!(read_only.flush().await.is_err());
    });
}

#[test]
fn failed_write_to_another_file_does_not_end_a_running_sync() {
    let faults =
        "disk = { flush = '100ms' }\nfault = [{ at = '1s', for = '1s', disk_full = 'n1' }]";
    assert_ends!(1, 4, faults, async |_: Node| {
        let file = File::create("log").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        let syncing = netsplit_async::spawn(async move { file.sync_data().await });
        sleep(Duration::from_millis(1)).await;
        assert!(fs::write("other", "x").await.is_err());
        sleep(Duration::from_millis(1)).await;
        assert!(!syncing.is_finished());
        syncing.await.unwrap().unwrap();
    });
}

#[test]
fn one_read_or_write_moves_at_most_two_mebibytes() {
    assert_ends!(1, 1, "", async |_: Node| {
        let mut data = vec![0; (2 << 20) + 1];
        let mut file = File::create("log").await.unwrap();
        assert_eq!(file.write(&data).await.unwrap(), 2 << 20);
        fs::write("log", &data).await.unwrap();
        let mut file = File::open("log").await.unwrap();
        assert_eq!(file.read(&mut data).await.unwrap(), 2 << 20);
        assert_eq!(file.read(&mut data).await.unwrap(), 1);
    });
}

#[test]
fn many_small_writes_in_a_row_are_no_livelock() {
    assert_ends!(1, 1, "", async |_: Node| {
        let mut file = File::create("log").await.unwrap();
        for _ in 0..200_000 {
            file.write_u8(0).await.unwrap();
        }
    });
}

#[test]
fn directory_is_listed_in_an_order_from_the_seed() {
    static SORTED: Count = Count::new();
    simulate!(1, 16, "", async |_: Node| {
        fs::write("a", "").await.unwrap();
        fs::write("b", "").await.unwrap();
        let mut entries = fs::read_dir(".").await.unwrap();
        if entries.next_entry().await.unwrap().unwrap().file_name() == "a" {
            SORTED.add();
        }
    });
    assert!((1..16).contains(&SORTED.get()));
}

#[test]
fn path_is_never_both_a_file_and_a_directory() {
    assert_ends!(1, 1, "", async |_: Node| {
        fs::create_dir("data").await.unwrap();
        fs::write("data/a", "").await.unwrap();
        for result in [
            fs::write("data/a/b", "").await,
            fs::create_dir_all("data/a/b").await,
            fs::remove_dir("data/a").await,
            fs::remove_dir_all("data/a").await,
        ] {
            assert_eq!(result.unwrap_err().kind(), ErrorKind::NotADirectory);
        }
        let error = fs::rename("data/a", "data").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::DirectoryNotEmpty);
    });
}

#[test]
fn wrong_paths_give_the_errors_of_linux() {
    fn kind<T>(result: std::io::Result<T>) -> ErrorKind {
        result.err().expect("the call fails").kind()
    }
    assert_ends!(1, 1, "", async |_: Node| {
        fs::create_dir("d").await.unwrap();
        fs::write("d/f", "").await.unwrap();
        for (path, expected) in [
            ("", ErrorKind::NotFound),
            ("d/f/x", ErrorKind::NotADirectory),
        ] {
            assert_eq!(kind(File::open(path).await), expected);
            assert_eq!(kind(fs::read(path).await), expected);
            assert_eq!(kind(fs::metadata(path).await), expected);
            assert_eq!(kind(fs::remove_file(path).await), expected);
        }
        assert_eq!(
            kind(fs::try_exists("d/f/x").await),
            ErrorKind::NotADirectory
        );
        assert_eq!(kind(fs::read("d").await), ErrorKind::IsADirectory);
        assert_eq!(kind(fs::remove_file("d").await), ErrorKind::IsADirectory);
        let mut new = File::options();
        new.append(true).truncate(true).create_new(true);
        assert_eq!(kind(new.open("d").await), ErrorKind::AlreadyExists);
        new.open("g").await.unwrap();
        fs::create_dir("e").await.unwrap();
        assert_eq!(
            kind(fs::rename("e", "d").await),
            ErrorKind::DirectoryNotEmpty
        );
        assert_eq!(kind(fs::rename("d", "g").await), ErrorKind::NotADirectory);
        assert_eq!(kind(fs::rename("d", "d/e").await), ErrorKind::InvalidInput);
        fs::rename("d", "d").await.unwrap();
        fs::rename("d", "e").await.unwrap();
    });
}

#[test]
fn renamed_directory_has_its_files_after_a_crash() {
    let crash = "[[fault]]\nat = '1s'\nfor = '100ms'\ncrash = 'all'";
    let ended = simulate!(1, 4, crash, async |node: Node| {
        if node.restarts == 0 {
            fs::create_dir_all("new/part").await.unwrap();
            fs::write("new/part/a", "one").await.unwrap();
            fs::write("newer", "").await.unwrap();
            sync("new/part/a").await.unwrap();
            fs::rename("new", "snapshot").await.unwrap();
            sync(".").await.unwrap();
        }
        assert_eq!(fs::read("snapshot/part/a").await.unwrap(), b"one");
        assert!(!fs::try_exists("new").await.unwrap());
        assert!(fs::try_exists("newer").await.unwrap());
    });
    assert_eq!(ended, 8);
}

#[test]
fn failed_rename_of_a_directory_changes_nothing() {
    let failing = "[[fault]]\nat = '1s'\nfor = '2s'\nfail_writes = 'all'";
    assert_ends!(1, 1, failing, async |_: Node| {
        fs::create_dir_all("new/empty").await.unwrap();
        fs::write("new/a", "one").await.unwrap();
        sleep(Duration::from_secs(2)).await;
        let error = fs::rename("new", "snapshot").await.unwrap_err();
        assert!(error.to_string().starts_with("Input/output error"));
        assert_eq!(fs::read("new/a").await.unwrap(), b"one");
        assert!(fs::try_exists("new/empty").await.unwrap());
        assert!(!fs::try_exists("snapshot").await.unwrap());
    });
}

#[test]
fn directory_from_before_a_restart_outlives_its_last_file() {
    let crash = "[[fault]]\nat = '1s'\nfor = '1s'\ncrash = 'all'";
    let ended = simulate!(1, 1, crash, async |node: Node| {
        if node.restarts == 0 {
            fs::create_dir_all("data/log").await.unwrap();
            fs::write("data/log/1", "one").await.unwrap();
        } else {
            fs::remove_file("data/log/1").await.unwrap();
        }
        let directory = File::open("data/log").await.unwrap();
        directory.sync_all().await.unwrap();
    });
    assert_eq!(ended, 2);
}

#[test]
fn synced_creation_and_removal_of_empty_directories_survive_a_crash() {
    let crash = "[[fault]]\nat = '1s'\nfor = '1s'\ncrash = 'all'";
    let ended = simulate!(1, 4, crash, async |node: Node| {
        if node.restarts == 0 {
            fs::create_dir_all("kept/removed").await.unwrap();
            fs::remove_dir("kept/removed").await.unwrap();
            sync("kept").await.unwrap();
        }
        assert!(fs::metadata("kept").await.unwrap().is_dir());
        let error = File::create("kept/removed/a").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::NotFound);
    });
    assert_eq!(ended, 8);
}

#[test]
fn failed_creation_of_a_directory_fails_for_each_task_that_asked() {
    let failing = "[[fault]]\nat = '1s'\nfor = '2s'\nfail_writes = 'all'";
    assert_ends!(1, 1, failing, async |_: Node| {
        sleep(Duration::from_secs(2)).await;
        let (one, other) = tokio::join!(fs::create_dir_all("a"), fs::create_dir_all("a"));
        assert!(one.is_err() && other.is_err());
        assert!(!fs::try_exists("a").await.unwrap());
    });
}
