//! The cases that also run under tokio, and those of their kind that need a simulated clock or a second node.

#[cfg(target_os = "linux")]
mod cases;

#[cfg(target_os = "linux")]
mod rt {
    pub(super) use netsplit_async::net::Interest;
    pub(super) use netsplit_async::{fs, net, task, time};
}

use std::io::ErrorKind;
use std::time::SystemTime;

use netsplit_async::net::{TcpListener, TcpStream};
use netsplit_async::time::{Duration, Instant, interval, sleep, system_time, timeout};
use netsplit_async::{Node, select, spawn};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::simulate::Count;
use crate::{assert_ends, simulate};

#[test]
#[cfg(target_os = "linux")]
fn cases_end_as_with_tokio_on_linux() {
    assert_ends!(1, 8, "", async |_| cases::run("/".as_ref()).await.unwrap());
}

#[test]
fn timer_of_zero_waits_for_other_tasks() {
    assert_ends!(1, 16, "", async |_| {
        let other = spawn(async {});
        sleep(Duration::ZERO).await;
        assert!(other.is_finished());
        assert!(timeout(Duration::ZERO, spawn(async {})).await.is_ok());
        let mut ticks = interval(Duration::from_secs(1));
        assert!(select! { biased; _ = ticks.tick() => false, () = async {} => true });
    });
}

#[test]
fn wall_clock_starts_on_the_first_of_january_2026() {
    assert_ends!(1, 2, "", async |_| {
        let since = system_time()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap();
        assert!(since.as_secs().abs_diff(1_767_225_600) <= 1, "{since:?}");
    });
}

#[test]
#[should_panic(expected = "comes from the real clock")]
#[expect(clippy::disallowed_methods, reason = "the mistake under test")]
fn instant_of_the_real_clock_is_refused() {
    simulate!(1, 1, "", async |_| {
        let _ = Instant::from_std(std::time::Instant::now());
    });
}

#[test]
fn close_with_unread_input_cuts_a_long_response_to_another_node() {
    static CUT: Count = Count::new();
    const LENGTH: usize = 50_000;
    let ended = simulate!(2, 16, "", async |node: Node| {
        if node.name == "n1" {
            let listener = TcpListener::bind("0.0.0.0:1").await.unwrap();
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.readable().await.unwrap();
            return stream.write_all(&vec![1; LENGTH]).await.unwrap();
        }
        sleep(Duration::from_millis(10)).await;
        let mut stream = TcpStream::connect("n1:1").await.unwrap();
        stream.write_u8(0).await.unwrap();
        let mut response = Vec::new();
        let error = stream.read_to_end(&mut response).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        if (14_590..LENGTH).contains(&response.len()) {
            CUT.add();
        }
    });
    assert_eq!((ended, CUT.get()), (32, 16));
}
