//! Corner cases whose expected results are those of tokio on Linux.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::future::poll_fn;
use std::io::{self, ErrorKind, IoSlice, SeekFrom};
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

use netsplit_async::fs;
use netsplit_async::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use netsplit_async::task::JoinSet;
use netsplit_async::time::{Duration, Instant, sleep};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWrite, AsyncWriteExt};

use crate::{assert_ends, simulate};

const LOOPBACK: &str = "127.0.0.1:0";
const PAUSE: Duration = Duration::from_millis(100);

fn kind(result: io::Result<impl Debug>) -> ErrorKind {
    result.expect_err("the call fails").kind()
}

async fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind(LOOPBACK).await.expect("a free port");
    let near = TcpStream::connect(listener.local_addr().expect("it is bound")).await;
    (
        near.expect("it connects"),
        listener.accept().await.expect("it accepts").0,
    )
}

#[test]
fn sleep_that_is_reset_wakes_its_task_without_another_poll() {
    assert_ends!(1, 2, "", async |_| {
        for after in [Duration::ZERO, PAUSE, 3 * PAUSE] {
            let start = Instant::now();
            let mut timer = pin!(sleep(2 * PAUSE));
            let mut deadline = Some(start + after);
            poll_fn(|cx| {
                let poll = timer.as_mut().poll(cx);
                if let Some(deadline) = deadline.take() {
                    timer.as_mut().reset(deadline);
                }
                poll
            })
            .await;
            assert!((after..after + PAUSE).contains(&start.elapsed()));
        }
    });
}

#[test]
fn reset_is_reported_to_the_first_read_peek_or_write_only() {
    assert_ends!(1, 2, "", async |_| {
        for first in 0..3 {
            let (mut near, far) = pair().await;
            near.write_u8(1).await.unwrap();
            far.readable().await.unwrap();
            drop(far);
            sleep(PAUSE).await;
            assert_eq!(kind(near.peer_addr()), ErrorKind::NotConnected);
            let result = match first {
                0 => near.read(&mut [0]).await,
                1 => near.peek(&mut [0]).await,
                _ => near.write(b"a").await,
            };
            assert_eq!(kind(result), ErrorKind::ConnectionReset);
            assert_eq!(near.read(&mut [0]).await.unwrap(), 0);
            assert_eq!(kind(near.write(b"a").await), ErrorKind::BrokenPipe);
        }
    });
}

#[test]
fn stream_to_a_closed_peer_is_connected_until_it_sends_data_or_shuts_down() {
    assert_ends!(1, 2, "", async |_| {
        for shuts_down in [false, true] {
            let (mut near, _) = pair().await;
            sleep(PAUSE).await;
            assert_eq!(near.write(b"").await.unwrap(), 0);
            near.peer_addr().unwrap();
            if shuts_down {
                near.shutdown().await.unwrap();
            } else {
                near.write_u8(1).await.unwrap();
            }
            sleep(PAUSE).await;
            assert_eq!(kind(near.peer_addr()), ErrorKind::NotConnected);
        }
    });
}

#[test]
fn shared_stream_wakes_every_waiting_task() {
    assert_ends!(1, 2, "", async |_| {
        let (near, mut far) = pair().await;
        while near.try_write(&[0; 4096]).is_ok() {}
        let (near, mut tasks) = (Arc::new(near), JoinSet::new());
        for task in 0..6 {
            let near = Arc::clone(&near);
            tasks.spawn(async move {
                match task % 3 {
                    0 => near.readable().await.unwrap(),
                    1 => near.writable().await.unwrap(),
                    _ => assert_eq!(near.peek(&mut [0]).await.unwrap(), 1),
                }
            });
        }
        sleep(PAUSE).await;
        far.write_u8(1).await.unwrap();
        drop(far);
        tasks.join_all().await;
    });
}

#[test]
fn nodelay_is_off_until_it_is_set_or_inherited() {
    assert_ends!(1, 2, "", async |_| {
        let (near, far) = pair().await;
        near.set_nodelay(true).unwrap();
        assert!(near.nodelay().unwrap() && !far.nodelay().unwrap());
        let [server, client] = [(); 2].map(|()| TcpSocket::new_v4().unwrap());
        server.set_nodelay(true).unwrap();
        client.set_nodelay(true).unwrap();
        server.bind(LOOPBACK.parse().unwrap()).unwrap();
        let listener = server.listen(1).unwrap();
        let near = client.connect(listener.local_addr().unwrap()).await;
        assert!(near.unwrap().nodelay().unwrap());
        assert!(listener.accept().await.unwrap().0.nodelay().unwrap());
    });
}

#[test]
fn udp_socket_filters_by_the_peer_that_it_has_when_a_datagram_arrives() {
    assert_ends!(1, 2, "", async |_| {
        let socket = UdpSocket::bind(LOOPBACK).await.unwrap();
        let sender = UdpSocket::bind(LOOPBACK).await.unwrap();
        let (to, from) = (socket.local_addr().unwrap(), sender.local_addr().unwrap());
        assert_eq!(kind(socket.try_recv(&mut [0])), ErrorKind::WouldBlock);
        sender.send_to(&[0], to).await.unwrap();
        assert_eq!(socket.recv(&mut [0]).await.unwrap(), 1);
        for (length, next_peer) in [(2, to), (3, from), (4, from)] {
            sender.send_to(&vec![0; length], to).await.unwrap();
            sleep(PAUSE).await;
            socket.connect(next_peer).await.unwrap();
        }
        assert_eq!(socket.recv(&mut [0; 8]).await.unwrap(), 2);
        assert_eq!(socket.recv(&mut [0; 8]).await.unwrap(), 4);
    });
}

#[test]
fn set_len_of_a_read_only_file_is_invalid_input() {
    assert_ends!(1, 2, "", async |_| {
        fs::write("a", "one").await.unwrap();
        let file = fs::File::open("a").await.unwrap();
        assert_eq!(kind(file.set_len(0).await), ErrorKind::InvalidInput);
        assert_eq!(fs::read("a").await.unwrap(), b"one");
    });
}

#[test]
fn vectored_write_takes_all_slices() {
    async fn write(mut to: impl AsyncWrite + Unpin) {
        let slices = ["ab", "", "c"].map(|text| IoSlice::new(text.as_bytes()));
        assert!(to.is_write_vectored());
        assert_eq!(to.write_vectored(&slices).await.unwrap(), 3);
        to.flush().await.unwrap();
    }
    assert_ends!(1, 2, "", async |_| {
        write(fs::File::create("a").await.unwrap()).await;
        assert_eq!(fs::read("a").await.unwrap(), b"abc");
        let ((mut near, mut far), mut text) = (pair().await, String::new());
        write(&mut near).await;
        write(near.into_split().1).await;
        far.read_to_string(&mut text).await.unwrap();
        assert_eq!(text, "abcabc");
    });
}

#[test]
#[cfg(target_os = "linux")]
fn random_changes_of_names_have_the_results_of_the_real_file_system() {
    assert_ends!(1, 32, "", async |_| {
        let root = tempfile::tempdir().unwrap();
        for _ in 0..500 {
            let mut draws = [0; 3];
            netsplit_async::random::fill(&mut draws);
            let paths = ["a", "b", "a/a", "a/b", "b/a", "a/a/a"];
            let [from, to] = [1, 2].map(|at| paths[usize::from(draws[at]) % paths.len()]);
            macro_rules! both {
                ($call:ident($($path:ident),+ $(; $data:literal)?)) => {{
                    let simulated = fs::$call($($path),+ $(, $data)?).await.err();
                    let real = std::fs::$call($(root.path().join($path)),+ $(, $data)?).err();
                    let [simulated, real] = [simulated, real].map(|error| Some(error?.kind()));
                    assert_eq!(simulated, real, "{} {:?}", stringify!($call), [$($path),+]);
                }};
            }
            match draws[0] % 11 {
                0 => both!(create_dir(from)),
                1 => both!(create_dir_all(from)),
                2 => both!(remove_dir(from)),
                3 => both!(remove_dir_all(from)),
                4 => both!(remove_file(from)),
                5 => both!(read_dir(from)),
                6 => both!(metadata(from)),
                7 => both!(read(from)),
                8 => both!(write(from; "data")),
                _ => both!(rename(from, to)),
            }
        }
    });
}

#[test]
fn bind_takes_the_first_free_address() {
    assert_ends!(1, 2, "", async |_| {
        let both = &[80, 81].map(|port| SocketAddr::from(([127, 0, 0, 1], port)))[..];
        let mut sockets = Vec::new();
        for address in both {
            let tcp = TcpListener::bind(both).await.unwrap();
            let udp = UdpSocket::bind(both).await.unwrap();
            assert_eq!(tcp.local_addr().unwrap(), *address);
            assert_eq!(udp.local_addr().unwrap(), *address);
            sockets.push((tcp, udp));
        }
        assert_eq!(kind(UdpSocket::bind(both).await), ErrorKind::AddrInUse);
    });
}

#[test]
fn peek_leaves_the_whole_datagram() {
    assert_ends!(1, 2, "", async |_| {
        let socket = UdpSocket::bind(LOOPBACK).await.unwrap();
        let address = socket.local_addr().unwrap();
        socket.send_to(b"ping", address).await.unwrap();
        assert_eq!(socket.peek_from(&mut [0; 2]).await.unwrap(), (2, address));
        assert_eq!(socket.recv(&mut [0; 9]).await.unwrap(), 4);
    });
}

#[test]
fn ephemeral_port_changes_with_a_restart() {
    static PORTS: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    let faults = "fault = [{ at = '1s', for = '1s', crash = 'n1' }]";
    simulate!(1, 1, faults, async |_| {
        let socket = UdpSocket::bind(LOOPBACK).await.unwrap();
        let port = socket.local_addr().unwrap().port();
        PORTS.lock().unwrap().insert(port);
    });
    assert_eq!(PORTS.lock().unwrap().len(), 2);
}

#[test]
fn write_to_a_closed_peer_succeeds_only_within_the_window() {
    assert_ends!(1, 1, "", async |_| {
        for (length, succeeds) in [(64 << 10, true), ((64 << 10) + 1, false)] {
            let (mut near, _) = pair().await;
            sleep(PAUSE).await;
            assert_eq!(near.write_all(&vec![0; length]).await.is_ok(), succeeds);
        }
    });
}

fn yields(call: impl Future) -> bool {
    pin!(call)
        .poll(&mut Context::from_waker(Waker::noop()))
        .is_pending()
}

#[test]
fn file_operations_let_other_tasks_run() {
    assert_ends!(1, 1, "", async |_| {
        let mut file = fs::File::create("log").await.unwrap();
        assert!(yields(file.seek(SeekFrom::End(0))));
        assert!(yields(file.metadata()));
        assert!(yields(file.try_clone()));
        assert!(yields(fs::read_dir(".")));
        assert!(yields(fs::File::open("missing")));
        assert!(yields(fs::remove_file("missing")));
    });
}

#[test]
fn file_beyond_the_largest_length_gives_errors() {
    assert_ends!(1, 1, "", async |_| {
        let mut file = fs::File::create("log").await.unwrap();
        assert_eq!(kind(file.set_len(1 << 62).await), ErrorKind::FileTooLarge);
        assert_eq!(
            kind(file.seek(SeekFrom::Start(1 << 63)).await),
            ErrorKind::InvalidInput
        );
        file.seek(SeekFrom::Start((1 << 63) - 1)).await.unwrap();
        assert_eq!(kind(file.write(b"a").await), ErrorKind::FileTooLarge);
    });
}

#[test]
fn entry_keeps_its_type_after_its_removal() {
    assert_ends!(1, 1, "", async |_| {
        assert_eq!(kind(fs::create_dir("a\0b").await), ErrorKind::InvalidInput);
        fs::create_dir("ab").await.unwrap();
        let entry = fs::read_dir(".").await.unwrap().next_entry().await;
        fs::remove_dir("ab").await.unwrap();
        assert!(entry.unwrap().unwrap().file_type().await.unwrap().is_dir());
    });
}

#[test]
fn task_that_enters_a_polled_set_wakes_its_joiner() {
    assert_ends!(1, 2, "", async |_| {
        let (start, mut set) = (Instant::now(), JoinSet::new());
        set.spawn(async {});
        set.detach_all();
        set.spawn(sleep(5 * PAUSE));
        let mut short = Some(sleep(PAUSE));
        poll_fn(|cx| {
            let poll = set.poll_join_next(cx);
            if let Some(short) = short.take() {
                set.spawn(short);
            }
            poll
        })
        .await;
        assert!((PAUSE..2 * PAUSE).contains(&start.elapsed()));
    });
}

#[test]
fn overdue_sleeps_let_time_pass_although_they_are_polled_twice() {
    assert_ends!(1, 2, "", async |_| {
        let start = Instant::now();
        while start.elapsed() < PAUSE {
            tokio::join!(
                netsplit_async::time::sleep_until(start),
                netsplit_async::task::yield_now()
            );
        }
    });
}

#[test]
fn socket_cannot_be_bound_to_the_port_of_a_listener() {
    assert_ends!(1, 1, "", async |_| {
        let listener = TcpListener::bind(LOOPBACK).await.unwrap();
        let (socket, address) = (TcpSocket::new_v4().unwrap(), listener.local_addr().unwrap());
        assert_eq!(kind(socket.bind(address)), ErrorKind::AddrInUse);
        drop(listener);
        socket.bind(address).unwrap();
    });
}

#[test]
fn last_free_port_serves_one_connection_at_a_time() {
    assert_ends!(1, 1, "", async |_| {
        let _listener = TcpListener::bind("127.0.0.1:80").await.unwrap();
        let mut sockets = Vec::new();
        for _ in 0..16_384 {
            sockets.push(UdpSocket::bind(LOOPBACK).await.unwrap());
        }
        assert_eq!(kind(UdpSocket::bind(LOOPBACK).await), ErrorKind::AddrInUse);
        sockets.pop();
        let connect = || TcpStream::connect("127.0.0.1:80");
        let first = connect().await.unwrap();
        assert_eq!(kind(connect().await), ErrorKind::AddrNotAvailable);
        drop(first);
        connect().await.unwrap();
    });
}

#[test]
fn loopback_stream_carries_more_than_four_gibibytes() {
    assert_ends!(1, 1, "", async |_| {
        let ((mut near, mut far), mut data) = (pair().await, vec![0; 1 << 15]);
        for _ in 0..=1 << 17 {
            near.write_all(&data).await.unwrap();
            far.read_exact(&mut data).await.unwrap();
        }
    });
}
