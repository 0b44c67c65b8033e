//! Sockets.

use std::io::ErrorKind;

use netsplit_async::Node;
use netsplit_async::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use netsplit_async::time::{Duration, Instant, sleep, timeout};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::simulate::Count;
use crate::{assert_ends, simulate};

#[test]
fn stream_carries_more_than_its_window_both_ways_and_ends_with_its_write_half() {
    assert_ends!(2, 8, "network = { loss = 0.05 }", async |node: Node| {
        let data: Vec<u8> = (0..300_000_u32).map(|n| (n % 251) as u8).collect();
        if node.name == "n1" {
            let listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            let (mut stream, from) = listener.accept().await.unwrap();
            assert!(from.to_string().starts_with("10.13.0.2:"), "{from}");
            let (mut read, mut write) = stream.split();
            let copied = tokio::io::copy(&mut read, &mut write).await.unwrap();
            assert_eq!(copied, data.len() as u64);
        } else {
            let (mut read, mut write) = TcpStream::connect("n1:80").await.unwrap().into_split();
            let sent = data.clone();
            let writer = netsplit_async::spawn(async move { write.write_all(&sent).await });
            let mut received = Vec::new();
            read.read_to_end(&mut received).await.unwrap();
            assert!(received == data);
            writer.await.unwrap().unwrap();
        }
    });
}

#[test]
fn writer_waits_while_its_peer_reads_nothing() {
    assert_ends!(2, 2, "", async |node: Node| {
        if node.name == "n1" {
            let listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            let (mut stream, _) = listener.accept().await.unwrap();
            sleep(Duration::from_secs(1)).await;
            stream.read_exact(&mut vec![0; 100_000]).await.unwrap();
        } else {
            let mut stream = TcpStream::connect("n1:80").await.unwrap();
            stream.write_all(&[0; 65_536]).await.unwrap();
            let start = Instant::now();
            stream.write_all(&[0; 34_464]).await.unwrap();
            assert!(start.elapsed() > Duration::from_millis(900));
        }
    });
}

#[test]
fn errors_have_the_kinds_of_the_operating_system() {
    assert_ends!(2, 2, "", async |node: Node| {
        let kind = async |address: &str| TcpStream::connect(address).await.unwrap_err().kind();
        if node.name == "n1" {
            let listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            let taken = TcpListener::bind("0.0.0.0:80").await.unwrap_err();
            assert_eq!(taken.kind(), ErrorKind::AddrInUse);
            let foreign = TcpListener::bind("n2:81").await.unwrap_err();
            assert_eq!(foreign.kind(), ErrorKind::AddrNotAvailable);
            // A connection that is dropped with unread data is reset.
            let (stream, _) = listener.accept().await.unwrap();
            stream.peek(&mut [0]).await.unwrap();
        } else {
            assert_eq!(kind("n1:81").await, ErrorKind::ConnectionRefused);
            assert_eq!(kind("localhost:81").await, ErrorKind::ConnectionRefused);
            assert_eq!(kind("n3:80").await, ErrorKind::HostUnreachable);
            assert_eq!(kind("c1:80").await, ErrorKind::ConnectionRefused);
            assert_eq!(kind("c2:80").await, ErrorKind::HostUnreachable);
            assert_eq!(kind("db:80").await, ErrorKind::NotFound);
            assert_eq!(kind("n1").await, ErrorKind::InvalidInput);
            let mut stream = TcpStream::connect("n1:80").await.unwrap();
            stream.write_all(b"hello").await.unwrap();
            let reset = stream.read(&mut [0]).await.unwrap_err();
            assert_eq!(reset.kind(), ErrorKind::ConnectionReset);
        }
    });
}

#[test]
fn crash_of_a_process_ends_its_connections_or_resets_one_with_input() {
    static RESETS: Count = Count::new();
    let faults = "fault = [{ at = '1s', for = '1s', crash = 'n1' }]";
    let ended = simulate!(2, 32, faults, async |node: Node| {
        if node.name == "n1" {
            let _listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            return std::future::pending().await;
        }
        let mut silent = TcpStream::connect("n1:80").await.unwrap();
        let mut talking = TcpStream::connect("n1:80").await.unwrap();
        talking.write_all(b"unread").await.unwrap();
        assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
        if let Err(reset) = talking.read(&mut [0]).await {
            assert_eq!(reset.kind(), ErrorKind::ConnectionReset);
            RESETS.add();
        }
        assert_eq!(talking.read(&mut [0]).await.unwrap(), 0);
    });
    assert_eq!(ended, 32);
    assert!((1..32).contains(&RESETS.get()), "{}", RESETS.get());
}

#[test]
fn bytes_that_never_arrive_time_out_after_a_quarter_of_an_hour() {
    let faults =
        "duration = '1200s'\nfault = [{ at = '1s', for = '1190s', partition = ['n1', 'n2'] }]";
    let ended = simulate!(2, 2, faults, async |node: Node| {
        if node.name == "n1" {
            let _listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            return std::future::pending().await;
        }
        let (mut stream, start) = (TcpStream::connect("n1:80").await.unwrap(), Instant::now());
        sleep(Duration::from_secs(2)).await;
        stream.write_all(b"lost").await.unwrap();
        assert_eq!(
            stream.read(&mut [0]).await.unwrap_err().kind(),
            ErrorKind::TimedOut
        );
        assert!(
            (926..1100).contains(&start.elapsed().as_secs()),
            "{:?}",
            start.elapsed()
        );
    });
    assert_eq!(ended, 2);
}

#[test]
fn datagrams_and_local_connections_reach_their_sockets() {
    assert_ends!(2, 2, "", async |node: Node| {
        let socket = UdpSocket::bind("0.0.0.0:53").await.unwrap();
        let mut buffer = [0; 9];
        if node.name == "n1" {
            let (length, from) = socket.recv_from(&mut buffer).await.unwrap();
            socket.send_to(&buffer[..length], from).await.unwrap();
        } else {
            socket.connect("n1:53").await.unwrap();
            assert_eq!(socket.local_addr().unwrap().to_string(), "10.13.0.2:53");
            let answer = async {
                socket.send(b"ping").await.unwrap();
                socket.recv(&mut buffer).await.unwrap()
            };
            assert_eq!(timeout(Duration::from_secs(1), answer).await, Ok(4));
        }
        let listener = TcpListener::bind("0.0.0.0:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut near = TcpStream::connect(("localhost", port)).await.unwrap();
        let (mut far, from) = listener.accept().await.unwrap();
        assert_eq!(from, near.local_addr().unwrap());
        near.write_all(b"me").await.unwrap();
        drop(near);
        let mut text = String::new();
        far.read_to_string(&mut text).await.unwrap();
        assert_eq!(text, "me");
    });
}

#[test]
fn calls_that_must_not_wait_would_block_until_their_socket_is_ready() {
    assert_ends!(2, 4, "", async |node: Node| {
        let would_block =
            |result: std::io::Result<usize>| result.unwrap_err().kind() == ErrorKind::WouldBlock;
        let datagrams = UdpSocket::bind("0.0.0.0:53").await.unwrap();
        if node.name == "n1" {
            let socket = TcpSocket::new_v4().unwrap();
            socket.set_reuseaddr(true).unwrap();
            socket.bind("0.0.0.0:80".parse().unwrap()).unwrap();
            let (stream, _) = socket.listen(16).unwrap().accept().await.unwrap();
            datagrams.connect("n2:53").await.unwrap();
            assert!(would_block(datagrams.try_recv(&mut [0; 8])));
            datagrams.readable().await.unwrap();
            assert_eq!(datagrams.try_recv(&mut [0; 8]).unwrap(), 4);
            let ((read, _write), mut received) = (stream.into_split(), Vec::new());
            loop {
                read.readable().await.unwrap();
                if read.try_read_buf(&mut received).unwrap() == 0 {
                    break;
                }
            }
            assert_eq!(received.len(), 65_537);
        } else {
            let stream = TcpStream::connect("n1:80").await.unwrap();
            assert!(would_block(stream.try_read(&mut [0; 8])));
            assert_eq!(stream.try_write(&vec![0; 70_000]).unwrap(), 65_536);
            assert!(would_block(stream.try_write(b"x")));
            sleep(Duration::from_millis(100)).await;
            datagrams.send_to(b"read", "n1:53").await.unwrap();
            stream.writable().await.unwrap();
            assert_eq!(stream.try_write(b"x").unwrap(), 1);
        }
    });
}

#[test]
fn socket_receives_only_at_the_address_that_it_is_bound_to() {
    const BOUND: [&str; 5] = ["127.0.0.1", "::1", "n1", "0.0.0.0", "::"];
    assert_ends!(2, 2, "", async |node: Node| {
        let reached = async |host: &str| {
            let mut reached = Vec::new();
            for (port, bound) in (1..).zip(BOUND) {
                let stream = TcpStream::connect((host, port)).await;
                let socket = UdpSocket::bind("[::]:0").await.unwrap();
                socket.connect((host, port)).await.unwrap();
                socket.send(b"?").await.unwrap();
                let echo = timeout(Duration::from_millis(200), socket.readable()).await;
                assert_eq!(echo.is_ok(), stream.is_ok(), "{bound} at {host}");
                match stream {
                    Ok(_) => reached.push(bound),
                    Err(error) => assert_eq!(error.kind(), ErrorKind::ConnectionRefused),
                }
            }
            reached
        };
        if node.name == "n1" {
            for (port, bound) in (1..).zip(BOUND) {
                let listener = TcpListener::bind((bound, port)).await.unwrap();
                let socket = UdpSocket::bind((bound, port)).await.unwrap();
                netsplit_async::spawn(async move {
                    let _listener = listener;
                    while let Ok((_, from)) = socket.recv_from(&mut [0]).await {
                        socket.send_to(b"!", from).await.unwrap();
                    }
                });
            }
            assert_eq!(reached("localhost").await, ["127.0.0.1", "0.0.0.0", "::"]);
            assert_eq!(reached("0.0.0.0").await, ["127.0.0.1", "0.0.0.0", "::"]);
            assert_eq!(reached("::1").await, ["::1", "::"]);
        }
        assert_eq!(reached("n1").await, ["n1", "0.0.0.0", "::"]);
    });
}

#[test]
fn socket_on_loopback_cannot_send_to_another_node() {
    assert_ends!(2, 1, "", async |node: Node| {
        let peer = netsplit_async::net::lookup_host((node.peers().next().unwrap(), 80));
        let peer = peer.await.unwrap().next().unwrap();
        let udp = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let tcp = TcpSocket::new_v4().unwrap();
        tcp.bind(udp.local_addr().unwrap()).unwrap();
        for error in [
            udp.send_to(b"x", peer).await.unwrap_err(),
            udp.connect(peer).await.unwrap_err(),
            tcp.connect(peer).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::InvalidInput);
        }
    });
}

#[test]
fn first_write_to_a_closed_peer_succeeds_and_the_second_fails() {
    assert_ends!(2, 2, "", async |node: Node| {
        if node.name == "n1" {
            let listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            listener.accept().await.unwrap();
        } else {
            let mut stream = TcpStream::connect("n1:80").await.unwrap();
            sleep(Duration::from_secs(1)).await;
            stream.write_all(b"lost").await.unwrap();
            let error = stream.write_all(b"more").await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::BrokenPipe);
        }
    });
}

#[test]
fn dropped_listener_resets_what_it_has_not_accepted() {
    assert_ends!(2, 4, "", async |node: Node| {
        if node.name == "n1" {
            let _listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            sleep(Duration::from_secs(2)).await;
        } else {
            sleep(Duration::from_secs(1)).await;
            let mut stream = TcpStream::connect("n1:80").await.unwrap();
            let error = stream.read_u8().await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        }
    });
}

#[test]
fn two_writes_arrive_cut_apart_or_joined() {
    static CUT: Count = Count::new();
    static APART: Count = Count::new();
    static JOINED: Count = Count::new();
    let slow = "network = { bandwidth = '100kbit/s' }";
    let ended = simulate!(2, 64, slow, async |node: Node| {
        if node.name == "n2" {
            let mut stream = TcpStream::connect("n1:80").await.unwrap();
            stream.write_all(&[0; 200]).await.unwrap();
            return stream.write_all(&[0; 200]).await.unwrap();
        }
        let listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        stream.readable().await.unwrap();
        sleep(Duration::from_millis(1)).await;
        match stream.peek(&mut [0; 400]).await.unwrap() {
            200 => APART.add(),
            400 => JOINED.add(),
            _ => CUT.add(),
        }
    });
    let counts = [&CUT, &APART, &JOINED].map(Count::get);
    assert!(
        ended == 128 && counts.iter().all(|it| *it > 4),
        "{counts:?}"
    );
}

#[test]
fn connect_that_is_polled_after_the_peer_has_closed_gets_its_data() {
    assert_ends!(2, 2, "", async |node: Node| {
        if node.name == "n1" {
            let listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_u8(7).await.unwrap();
        } else {
            let mut connect = std::pin::pin!(TcpStream::connect("n1:80"));
            timeout(Duration::ZERO, &mut connect).await.unwrap_err();
            sleep(Duration::from_secs(1)).await;
            assert_eq!(connect.await.unwrap().read_u8().await.unwrap(), 7);
        }
    });
}

#[test]
fn connection_is_reset_if_its_listener_closes_during_the_handshake() {
    assert_ends!(
        2,
        2,
        "network = { latency = '100ms' }",
        async |node: Node| {
            if node.name == "n1" {
                let _listener = TcpListener::bind("0.0.0.0:80").await.unwrap();
                sleep(Duration::from_millis(200)).await;
            } else {
                let mut stream = TcpStream::connect("n1:80").await.unwrap();
                let error = stream.read_u8().await.unwrap_err();
                assert_eq!(error.kind(), ErrorKind::ConnectionReset);
            }
        }
    );
}
