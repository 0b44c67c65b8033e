//! Files that several tasks or handles use while the disk fails.

use std::io::{ErrorKind, SeekFrom};

use netsplit_async::Node;
use netsplit_async::fs::{self, File};
use netsplit_async::time::{Duration, sleep};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

use crate::assert_ends;

const FAIL_WRITES: &str = "fault = [{ at = '1s', for = '2s', fail_writes = 'n1' }]";

#[test]
fn rejected_file_is_never_found() {
    assert_ends!(1, 4, FAIL_WRITES, async |_: Node| {
        sleep(Duration::from_secs(2)).await;
        let (created, again, opened, exists) = tokio::join!(
            File::create_new("log"),
            File::create_new("log"),
            File::open("log"),
            fs::try_exists("log")
        );
        assert_eq!(again.unwrap_err().kind(), created.unwrap_err().kind());
        assert_eq!(opened.unwrap_err().kind(), ErrorKind::NotFound);
        assert!(!exists.unwrap());
    });
}

#[test]
fn rejected_write_is_never_read() {
    assert_ends!(1, 4, FAIL_WRITES, async |_: Node| {
        let mut writer = File::create("log").await.unwrap();
        let mut reader = File::open("log").await.unwrap();
        writer.write_all(b"kept").await.unwrap();
        sleep(Duration::from_secs(2)).await;
        writer.write_all(b" lost").await.unwrap();
        let mut buffer = [0; 16];
        let (whole, length) = tokio::join!(fs::read("log"), reader.read(&mut buffer));
        assert_eq!((whole.unwrap().len(), length.unwrap()), (4, 4));
        writer.flush().await.unwrap_err();
        writer.write_all(b" lost").await.unwrap();
        assert_eq!(reader.seek(SeekFrom::End(0)).await.unwrap(), 4);
    });
}

#[test]
fn failed_sync_is_reported_once_to_each_handle_that_was_open() {
    let faults = "fault = [{ at = '1s', for = '500ms', failed_fsync = 'n1' }]";
    assert_ends!(1, 4, faults, async |_: Node| {
        let mut writer = File::create("log").await.unwrap();
        let syncer = File::open("log").await.unwrap();
        let clone = syncer.try_clone().await.unwrap();
        sleep(Duration::from_millis(1200)).await;
        writer.write_all(b"text").await.unwrap();
        syncer.sync_data().await.unwrap_err();
        sleep(Duration::from_secs(1)).await;
        writer.sync_data().await.unwrap_err();
        for file in [writer, clone, File::open("log").await.unwrap()] {
            file.sync_data().await.unwrap();
        }
    });
}
