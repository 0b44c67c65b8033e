//! Files after failed syncs and after compactions of the simulated log.

use std::io::ErrorKind;
use std::time::Duration;

use netsplit_async::Node;
use netsplit_async::fs::{self, File};
use netsplit_async::time::{Instant, sleep};
use tokio::io::AsyncWriteExt;

use crate::simulate::Count;
use crate::{assert_ends, simulate};

const CRASH: &str = "fault = [{ at = '3s', for = '10ms', crash = 'n1' }]";

pub(crate) async fn sync(path: &str) -> std::io::Result<()> {
    File::open(path).await?.sync_all().await
}

/// Writes so much that the log is compacted.
async fn compact() {
    for _ in 0..3 {
        fs::write("large", vec![1; 1 << 20])
            .await
            .expect("the disk works");
        sync("large").await.expect("the disk works");
    }
}

#[test]
fn failed_sync_can_lose_data_of_its_file_but_no_other_data_and_no_name() {
    static LOST: Count = Count::new();
    let faults = "fault = [{ at = '1s', for = '1s', failed_fsync = 'n1' }, { at = '3s', for = '10ms', crash = 'n1' }]";
    let ended = simulate!(1, 32, faults, async |node: Node| {
        if node.restarts > 0 {
            assert_eq!(fs::read("old").await.unwrap(), b"first");
            assert_eq!(fs::read("log").await.unwrap(), b"second");
            if fs::read("failed").await.unwrap() != b"text" {
                LOST.add();
            }
            return;
        }
        fs::write("log", "first").await.unwrap();
        sync("log").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        fs::rename("log", "old").await.unwrap();
        fs::write("log", "second").await.unwrap();
        fs::write("failed", "text").await.unwrap();
        assert!(sync("failed").await.is_err());
        sleep(Duration::from_secs(1)).await;
        sync("log").await.unwrap();
        sync("failed").await.unwrap();
        compact().await;
    });
    assert_eq!(ended, 64);
    assert!((1..32).contains(&LOST.get()), "{}", LOST.get());
}

#[test]
fn crash_can_leave_zeros_inside_an_unsynced_tail() {
    static HOLES: Count = Count::new();
    simulate!(1, 100, CRASH, async |node: Node| {
        if node.restarts > 0 {
            let bytes = fs::read("log").await.unwrap_or_default();
            if bytes.contains(&0) && bytes.last() == Some(&1) {
                HOLES.add();
            }
            return;
        }
        let mut file = File::create("log").await.unwrap();
        for _ in 0..4 {
            file.write_all(&[1; 3000]).await.unwrap();
        }
        sleep(Duration::from_secs(1)).await;
        fs::write("other", "x").await.unwrap();
        sync("other").await.unwrap();
    });
    assert!(HOLES.get() > 0);
}

#[test]
fn compaction_leaves_unsynced_data_in_the_page_cache_until_its_sync() {
    static LOST: Count = Count::new();
    let ended = simulate!(1, 24, CRASH, async |node: Node| {
        if node.restarts > 0 {
            assert_eq!(fs::read("synced").await.unwrap(), b"text");
            if fs::read("unsynced").await.unwrap() != b"text" {
                LOST.add();
            }
            return;
        }
        fs::write("synced", "text").await.unwrap();
        fs::write("unsynced", "text").await.unwrap();
        compact().await;
        sync("synced").await.unwrap();
    });
    assert_eq!(ended, 48);
    assert!(LOST.get() > 0);
}

#[test]
fn compaction_takes_neither_time_nor_space() {
    let faults =
        "disk = { bandwidth = '2MiB/s' }\nfault = [{ at = '2s', for = '2s', disk_full = 'n1' }]";
    assert_ends!(1, 2, faults, async |_: Node| {
        let mut small = File::create("small").await.unwrap();
        fs::write("large", vec![1; 2 << 20]).await.unwrap();
        sync("large").await.unwrap();
        sleep(Duration::from_millis(1500)).await;
        let (large, start) = (File::open("large").await.unwrap(), Instant::now());
        fs::rename("large", "renamed").await.unwrap();
        small.write_all(b"x").await.unwrap();
        large.sync_all().await.unwrap();
        assert!(start.elapsed() < Duration::from_millis(10));
        assert_eq!(
            small.flush().await.unwrap_err().kind(),
            ErrorKind::StorageFull
        );
    });
}

#[test]
fn crash_after_removal_of_a_directory_can_leave_any_of_its_files() {
    static ALONE: [Count; 2] = [const { Count::new() }; 2];
    simulate!(1, 100, CRASH, async |node: Node| {
        if node.restarts > 0 {
            let has_second = fs::try_exists("d/b").await.unwrap();
            if fs::try_exists("d/a").await.unwrap() != has_second {
                ALONE[usize::from(has_second)].add();
            }
            return;
        }
        fs::create_dir("d").await.unwrap();
        File::create("d/a").await.unwrap();
        File::create("d/b").await.unwrap();
        sync("d").await.unwrap();
        fs::remove_dir_all("d").await.unwrap();
    });
    assert!(ALONE.iter().all(|count| count.get() > 0));
}

#[test]
fn exit_after_a_failed_sync_writes_other_files_back() {
    let faults = "fault = [{ at = '0s', for = '1s', failed_fsync = 'n1' }]";
    let ended = simulate!(1, 16, faults, async |node: Node| {
        if node.restarts > 0 {
            assert_eq!(fs::read("a").await.unwrap(), b"text");
            return false;
        }
        sleep(Duration::from_millis(100)).await;
        fs::write("a", "text").await.unwrap();
        assert!(sync(".").await.is_err());
        sleep(Duration::from_secs(1)).await;
        true
    });
    assert_eq!(ended, 32);
}

#[test]
fn sync_that_a_full_disk_rejects_can_be_repeated() {
    let faults = "fault = [{ at = '1s', for = '1s', disk_full = 'n1' }, { at = '3s', for = '10ms', crash = 'n1' }]";
    let ended = simulate!(1, 16, faults, async |node: Node| {
        if node.restarts > 0 {
            return assert_eq!(fs::read("a").await.unwrap(), b"text");
        }
        fs::write("a", "text").await.unwrap();
        let file = File::open("a").await.unwrap();
        let mut other = File::create("b").await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        let (synced, _) = tokio::join!(file.sync_all(), other.write_all(b"x"));
        assert_eq!(synced.unwrap_err().kind(), ErrorKind::StorageFull);
        file.sync_all().await.unwrap();
    });
    assert_eq!(ended, 32);
}

#[test]
fn wipe_within_the_fault_model_loses_files_only_once() {
    let faults =
        "fault = [{ at = '1s', for = '1s', wipe = 'n1' }, { at = '3s', for = '1s', crash = 'n1' }]";
    let ended = simulate!(1, 2, faults, async |node: Node| {
        assert_eq!(fs::read("data").await.is_ok(), node.restarts == 2);
        File::create("data")
            .await
            .unwrap()
            .sync_all()
            .await
            .unwrap();
        File::open(".").await.unwrap().sync_all().await.unwrap();
    });
    assert_eq!(ended, 6);
}
