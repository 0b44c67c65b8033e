//! Injected bugs of data servers of version 5.

use std::sync::Arc;

use netsplit::{Input, Now, Process};

use super::super::message::{Message, Timer};
use super::super::server::Server;
use super::super::v5::data::V5Data;
use super::super::v5::message::V5Timer;
use super::shared::{In, Out};

/// Returns the process if it is a data server of version 5.
fn v5_data(server: &mut Server) -> Option<&mut V5Data> {
    match server {
        Server::V5Data(data) => Some(data),
        _ => None,
    }
}

/// The delay after which a disconnected session process expires goes on when the process connects again.
pub(super) fn expires_reconnected_sessions(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let is_hello = matches!(&input, Input::Arrived(_, Message::Hello(_)));
    let disconnected = v5_data(server).map(|data| data.disconnected.clone());
    server.step(now, input, out);
    if let (Some(data), Some(disconnected)) = (v5_data(server).filter(|_| is_hello), disconnected) {
        data.disconnected = disconnected;
        out.effects_mut().clear();
    }
}

/// The cleaning keeps only services that the data server owns first.
pub(super) fn drops_copies(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_cleaning = matches!(&input, Input::Fired(Timer::V5(V5Timer::Clean)));
    let configured = v5_data(server).filter(|_| is_cleaning).map(|data| {
        let configured = Arc::clone(&data.config);
        Arc::make_mut(&mut data.config).options.ring.store_nodes = 1;
        configured
    });
    server.step(now, input, out);
    if let (Some(data), Some(configured)) = (v5_data(server), configured) {
        data.config = configured;
    }
}
