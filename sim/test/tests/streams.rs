//! Connections that break or stall within a message.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use netsplit_test::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Result};
use netsplit_test::net::{TcpListener, TcpStream};
use netsplit_test::time::{sleep, timeout};
use netsplit_test::{Sim, millis, secs, spawn};

const LINE_BYTES: usize = 5_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Bug {
    /// The receiver takes the end of the connection for the end of a line.
    TakesEnd,
    /// The same with an error.
    TakesError,
    /// It takes what one read returns for a line.
    ReadsOnce,
    /// The sender keeps its connection after a write has timed out.
    GoesOn,
    /// The receiver has the first of these bugs, and the sender closes its connection behind each line.
    TakesEndOfOnlyLine,
}

async fn receive(stream: TcpStream, bug: Option<Bug>, is_misled: Arc<AtomicBool>) {
    let apply = |line: &[u8]| {
        let is_wrong = !line.is_empty() && line.len() != LINE_BYTES;
        is_misled.fetch_or(is_wrong, Ordering::Relaxed);
    };
    let mut reader = BufReader::new(stream);
    if bug == Some(Bug::ReadsOnce) {
        return apply(reader.fill_buf().await.unwrap_or_default());
    }
    loop {
        let mut line = Vec::new();
        match (reader.read_until(b'\n', &mut line).await, bug) {
            (Ok(_), _) if line.ends_with(b"\n") => apply(&line),
            (Ok(_), Some(Bug::TakesEnd | Bug::TakesEndOfOnlyLine))
            | (Err(_), Some(Bug::TakesError)) => return apply(&line),
            _ => return,
        }
    }
}

async fn send(peer: &str, bug: Option<Bug>) -> Result<()> {
    let mut stream = TcpStream::connect(peer).await?;
    let line = "x".repeat(LINE_BYTES - 1) + "\n";
    loop {
        match timeout(millis(100), stream.write_all(line.as_bytes())).await {
            Err(_) if bug == Some(Bug::GoesOn) => {}
            written => written??,
        }
        if bug == Some(Bug::TakesEndOfOnlyLine) {
            return Ok(());
        }
        sleep(millis(100)).await;
    }
}

async fn relay(peer: String, bug: Option<Bug>, is_misled: Arc<AtomicBool>) -> Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7000").await?;
    spawn(async move {
        loop {
            sleep(millis(100)).await;
            let _ = send(&peer, bug).await;
        }
    });
    loop {
        spawn(receive(listener.accept().await?.0, bug, is_misled.clone()));
    }
}

/// Whether a receiver applies a wrong line under these faults.
fn applies_wrong_line(faults: &str, bug: Option<Bug>) -> bool {
    let is_misled = Arc::new(AtomicBool::new(false));
    let shared = is_misled.clone();
    Sim::new()
        .servers(2, move |node| {
            relay(node.peers(7000).remove(0), bug, shared.clone())
        })
        .settings(&format!("fault = [{faults}]"))
        .seeds(0..4)
        .test(async |_| sleep(secs(5)).await);
    is_misled.load(Ordering::Relaxed)
}

/// Checks that the faults expose each of the bugs, and do the correct relay no harm.
fn exposes(faults: &str, bugs: &[Bug]) {
    assert!(!applies_wrong_line(faults, None));
    for bug in bugs {
        assert!(applies_wrong_line(faults, Some(*bug)), "{bug:?}");
    }
}

#[test]
fn reset_behind_a_large_message_exposes_a_receiver_of_half_a_line() {
    let cuts = "{ after = 'a large message', every = '300ms', reset_streams = { from = 'all', to = 'all' } }";
    exposes(
        cuts,
        &[Bug::TakesEnd, Bug::TakesError, Bug::TakesEndOfOnlyLine],
    );
}

#[test]
fn large_message_arrives_in_several_reads() {
    exposes("", &[Bug::ReadsOnce]);
}

#[test]
fn stalled_reader_exposes_a_sender_that_goes_on_after_a_partial_write() {
    for stall in ["stall_streams = { from = 'n1', to = 'n2' }", "pause = 'n2'"] {
        exposes(
            &format!("{{ at = '500ms', for = '3s', {stall} }}"),
            &[Bug::GoesOn],
        );
    }
}
