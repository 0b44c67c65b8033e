//! A failure detector that trusts every message, however late, and whose servers say goodbye before they stop. It is correct, so no
//! generated scenario may convict it, over UDP or over TCP.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::rc::Rc;

use netsplit::{Membership, Never, Span};
use netsplit_async::net::{TcpListener, TcpStream, UdpSocket};
use netsplit_async::signal::ctrl_c;
use netsplit_async::time::{Duration, Instant, sleep, timeout};
use netsplit_async::{Async, Members, Node, Service, expose, select, spawn};
use netsplit_sim::AnyMode;
use netsplit_sim::run::Backend;
use netsplit_sim::run::Verdict;
use netsplit_testbed::generate::Overrides;

const INTERVAL: Duration = Duration::from_millis(300);
const TIMEOUT: Duration = Duration::from_millis(1000);

/// When each peer was last heard.
type Heard = Rc<RefCell<BTreeMap<IpAddr, Instant>>>;

struct Pings<const OVER_TCP: bool>;

impl<const OVER_TCP: bool> Service for Pings<OVER_TCP> {
    const NAME: &'static str = "pings";
    const ABOUT: &'static str = "";
    const SERVERS: std::ops::RangeInclusive<u32> = 3..=3;

    type Request = Never;
    type Response = Never;
    type Options = ();

    async fn server(node: Node) {
        serve(node, OVER_TCP).await.expect("the sockets work");
    }

    fn membership((): &()) -> Option<Membership> {
        Some(Membership::within(Span::millis(1600)))
    }
}

async fn serve(node: Node, over_tcp: bool) -> io::Result<()> {
    let heard = Heard::default();
    let shown = Rc::clone(&heard);
    expose(Members::new(move || {
        let mut alive = shown.borrow().clone();
        alive.retain(|_, at| at.elapsed() < TIMEOUT);
        alive.into_keys()
    }));
    let socket = Rc::new(UdpSocket::bind("0.0.0.0:1").await?);
    let listener = TcpListener::bind("0.0.0.0:1").await?;
    let (peers, sender) = (
        Vec::from_iter(node.peers().map(|it| format!("{it}:1"))),
        Rc::clone(&socket),
    );
    let pings = async {
        loop {
            for peer in &peers {
                match over_tcp {
                    true => drop(spawn(timeout(INTERVAL, TcpStream::connect(peer.clone())))),
                    false => drop(sender.send_to(b"+", peer).await),
                }
            }
            sleep(INTERVAL).await;
        }
    };
    select! {
        () = pings => {}
        result = listen(&socket, &listener, &heard) => result?,
        _ = ctrl_c() => {}
    }
    for peer in &peers {
        socket.send_to(b"-", peer).await?;
    }
    // The others drop it while it still runs.
    listen(&socket, &listener, &heard).await
}

async fn listen(socket: &UdpSocket, listener: &TcpListener, heard: &Heard) -> io::Result<()> {
    let mut sign = [0];
    loop {
        let (from, is_alive) = select! {
            accepted = listener.accept() => (accepted?.1, true),
            received = socket.recv_from(&mut sign) => (received?.1, sign == *b"+"),
        };
        match is_alive {
            true => heard.borrow_mut().insert(from.ip(), Instant::now()),
            false => heard.borrow_mut().remove(&from.ip()),
        };
    }
}

#[test]
fn late_messages_and_goodbyes_raise_no_false_alarm() {
    let modes: [&dyn AnyMode; 2] = [&Async::new(Pings::<false>), &Async::new(Pings::<true>)];
    for mode in modes {
        for seed in 0..100 {
            let scenario = mode.read_generated(seed, Overrides::default()).unwrap();
            let run = scenario.run(seed, Backend::Default);
            let text = &scenario.source().text;
            assert_eq!(run.verdict(), Verdict::Holds, "{text}{:?}", run.violations);
        }
    }
}
