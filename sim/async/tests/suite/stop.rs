//! Processes that end: at the operator's request, or by themselves.

use netsplit_async::net::UdpSocket;
use netsplit_async::signal::unix::SignalKind;
use netsplit_async::time::{Duration, sleep, timeout};
use netsplit_async::{Node, fs, signal, task};
use tokio::io::AsyncWriteExt;

use crate::simulate::Count;
use crate::{assert_ends, simulate};

const STOP: &str = "fault = [{ at = '1s', for = '2s', stop = 'n1' }]";

/// A process that ends by itself loses nothing, synced or not: the operating system writes its files back.
#[test]
fn process_that_listens_finishes_its_work() {
    static FOUND: Count = Count::new();
    let without_sync = format!("bug = 'skip_sync'\n{STOP}");
    let ended = simulate!(1, 8, &without_sync, async |node: Node| {
        if node.restarts == 0 {
            fs::write("state", "started").await.unwrap();
            signal::ctrl_c().await.unwrap();
            sleep(Duration::from_millis(100)).await;
            fs::write("state", "finished").await.unwrap();
            return true;
        }
        assert_eq!(fs::read_to_string("state").await.unwrap(), "finished");
        FOUND.add();
        false
    });
    assert_eq!((ended, FOUND.get()), (16, 8));
}

#[test]
fn process_that_does_not_listen_is_stopped() {
    assert_ends!(1, 4, STOP, async |node: Node| {
        if node.restarts == 0 {
            std::future::pending::<()>().await;
        }
    });
}

#[test]
fn server_that_returns_before_it_waits_is_restarted() {
    let ended = simulate!(1, 1, "", async |node: Node| node.restarts < 2);
    assert_eq!(ended, 3);
}

#[test]
fn exit_after_a_failed_write_keeps_earlier_names() {
    for fault in ["disk_full", "fail_writes"] {
        let fault = format!("fault = [{{ at = '1s', for = '1s', {fault} = 'n1' }}]");
        let ended = simulate!(1, 32, &fault, async |node: Node| {
            if node.restarts == 0 {
                fs::create_dir("old").await.unwrap();
                fs::rename("old", "new").await.unwrap();
                sleep(Duration::from_millis(1500)).await;
                fs::write("log", "more").await.unwrap_err();
            }
            assert!(fs::try_exists("new").await.unwrap());
            node.restarts == 0
        });
        assert_eq!(ended, 64);
    }
}

#[test]
fn exit_with_a_write_to_a_full_disk_keeps_earlier_data() {
    let fault = "fault = [{ at = '1s', for = '1s', disk_full = 'n1' }]";
    let ended = simulate!(1, 32, fault, async |node: Node| {
        if node.restarts > 0 {
            assert_eq!(fs::read("state").await.unwrap(), b"kept");
            return false;
        }
        fs::write("state", "kept").await.unwrap();
        let mut log = fs::File::create("log").await.unwrap();
        sleep(Duration::from_millis(1500)).await;
        log.write_all(b"more").await.unwrap();
        true
    });
    assert_eq!(ended, 64);
}

#[test]
fn task_is_not_polled_after_the_server_has_returned() {
    static POLLED: Count = Count::new();
    let ended = simulate!(1, 4, "", async |node: Node| {
        task::spawn(async { POLLED.add() });
        node.restarts == 0
    });
    assert_eq!((ended, POLLED.get()), (8, 4));
}

#[test]
fn stop_is_one_signal() {
    let ended = simulate!(1, 2, STOP, async |node: Node| {
        if node.restarts == 0 {
            let kinds = [SignalKind::terminate(), SignalKind::interrupt()];
            let [mut term, mut int] = kinds.map(|kind| signal::unix::signal(kind).unwrap());
            term.recv().await;
            timeout(Duration::from_millis(100), int.recv())
                .await
                .unwrap_err();
        }
        node.restarts == 0
    });
    assert_eq!(ended, 4);
}

/// Socket that sends a datagram to n3 when it is dropped.
struct Farewell(UdpSocket);

impl Drop for Farewell {
    fn drop(&mut self) {
        self.0
            .try_send(b"bye")
            .expect("a datagram can always be sent");
    }
}

#[test]
fn destructor_sends_after_a_return_but_not_after_a_signal() {
    static RECEIVED: Count = Count::new();
    simulate!(3, 1, STOP, async |node: Node| {
        let socket = UdpSocket::bind("0.0.0.0:7").await.unwrap();
        while node.name == "n3" && socket.recv_from(&mut [0; 3]).await.is_ok() {
            RECEIVED.add();
        }
        if node.restarts == 0 {
            socket.connect("n3:7").await.unwrap();
            let _farewell = Farewell(socket);
            sleep(Duration::from_secs(2)).await;
        }
        node.restarts == 0
    });
    assert_eq!(RECEIVED.get(), 1);
}
