//! Observer of reconnections: when each client of a crashed server first reached another one.

use std::collections::BTreeMap;

use netsplit::{Input, NodeId, Time};
use netsplit_sticky_session::StickySession;
use netsplit_sticky_session::message::{ClientMessage, Message};
use netsplit_sticky_session::server::Server;
use netsplit_testbed::world::Inspector;

/// Observer of the clients of server `s1`, which crashes.
pub(crate) struct ReconnectObserver {
    pub(crate) crash: Time,
    /// Time of each client's first request to connect after the crash.
    pub(crate) reconnects: BTreeMap<NodeId, Time>,
}

impl Inspector<StickySession> for ReconnectObserver {
    fn on_input(&mut self, at: Time, _: NodeId, _: &Server, input: &Input<StickySession>) {
        if let Input::Delivered(client, message) = input
            && let Message::Upstream(_, route, ClientMessage::Hello { .. }) = message
            && route.cookie == Some(NodeId::new('s', 1))
            && at > self.crash
        {
            self.reconnects.entry(*client).or_insert(at);
        }
    }
}
