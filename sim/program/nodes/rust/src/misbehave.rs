//! Nodes for the workload `echo` that break the protocol, each in one way.

use std::{hint, process};

use serde_json::json;

use crate::node::{Node, receive};

/// Logs to the standard output.
pub(crate) fn no_json() {
    Node::start();
    while receive().is_some() {
        println!("got a request");
    }
}

pub(crate) fn no_init_ok() {
    while receive().is_some() {}
}

pub(crate) fn crash() {
    Node::start().serve(|_| {
        eprintln!("the table of handlers is empty");
        process::exit(7)
    });
}

pub(crate) fn endless_loop() {
    Node::start();
    receive();
    loop {
        hint::spin_loop();
    }
}

/// Answers each message with a thousand to its peers.
pub(crate) fn storm() {
    let node = Node::start();
    while receive().is_some() {
        for peer in node.peers.iter().cycle().take(1000) {
            node.send(peer, json!({"type": "rumour"}));
        }
    }
}

/// Gives up, since it cannot confine itself to its working directory.
pub(crate) fn unsupported_call() {
    #[cfg(unix)]
    std::os::unix::fs::chroot(".").expect("the node can change its root");
    crate::echo::correct();
}

/// Gets by without that, and crashes for a reason of its own.
pub(crate) fn probe_and_crash() {
    #[cfg(unix)]
    let _ = std::os::unix::fs::chroot(".");
    crash();
}
