//! Futures cannot be cloned, so a fork of async code repeats its run.

use netsplit_async::net::UdpSocket;
use netsplit_async::time::{Duration, sleep};
use netsplit_async::{Node, fs, task};
use netsplit_sim::modes;
use netsplit_sim::run::{RunOptions, Stop, Verdict};

use crate::simulate::{mode, scenario};

/// Greets all servers in one task, and stores what it hears in another.
async fn gossip(node: Node) -> bool {
    let socket = UdpSocket::bind("0.0.0.0:7000")
        .await
        .expect("the port is free");
    task::spawn(async move {
        let sender = UdpSocket::bind("0.0.0.0:7001")
            .await
            .expect("the port is free");
        for server in node.servers.iter().cycle() {
            let address = (server.as_str(), 7000);
            sender
                .send_to(node.name.as_bytes(), address)
                .await
                .expect("it is sent");
            sleep(Duration::from_millis(50)).await;
        }
    });
    let mut buffer = [0; 16];
    loop {
        let (length, _) = socket.recv_from(&mut buffer).await.expect("it is bound");
        fs::write("heard", &buffer[..length])
            .await
            .expect("the disk is sound");
    }
}

#[test]
fn forks_and_their_original_have_the_digest_of_an_unbroken_run() {
    let crash = "fault = [{ at = '1s', for = '1s', crash = 'n1' }]";
    let (source, _) = scenario(3, 1, crash, |node| Box::pin(gossip(node)));
    let scenario = modes::read(&[&mode()], &source).unwrap();
    let unbroken = scenario.run_with(0, RunOptions::default());
    assert_eq!(unbroken.verdict(), Verdict::Holds, "{unbroken:?}");
    let mut original = scenario.start(0, RunOptions::default());
    for stop in 0..5 {
        original.advance(Stop::Step(unbroken.events * stop / 5));
        assert_eq!(original.fork().finish().digest, unbroken.digest);
    }
    let mut varied = original.fork();
    varied.vary(1);
    let fork_of_varied = varied.fork();
    assert_eq!(original.finish().digest, unbroken.digest);
    let varied = varied.finish().digest;
    assert_ne!(varied, unbroken.digest);
    assert_eq!(fork_of_varied.finish().digest, varied);
}
