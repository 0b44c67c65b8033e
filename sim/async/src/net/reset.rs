//! A close with unread input, which resets the connection and drops the output that was not sent yet.

use super::connection::{ConnectionId, Peer, SEGMENT};
use super::network::{Call, Network};
use crate::message::Message;
use crate::splitmix::Random;

/// Number of bytes that leave at once: the initial congestion window of Linux.
const SENT_AT_ONCE: usize = 10 * SEGMENT;

/// Keeps the beginning of some output, and cuts the rest at a place from the seed. Returns whether it has dropped any.
fn cut(pieces: Vec<&mut Vec<u8>>, sent: usize, random: &mut Random) -> bool {
    let length: usize = pieces.iter().map(|piece| piece.len()).sum();
    if length <= sent {
        return false;
    }
    let mut kept = sent + random.below(length - sent);
    for piece in pieces {
        piece.truncate(kept);
        kept -= piece.len();
    }
    true
}

impl Network {
    /// Drops the output of a connection that would still be in the send buffer.
    pub(super) fn drop_unsent(&mut self, id: ConnectionId, random: &mut Random) {
        let Some(connection) = self.connections.get(id) else {
            return;
        };
        match connection.peer {
            Peer::Remote(_, Some(stream)) => {
                let pieces = self.calls.iter_mut().filter_map(|call| match call {
                    Call::Push(to, Message::Data(data)) if *to == stream => Some(data),
                    _ => None,
                });
                if !cut(pieces.collect(), SENT_AT_ONCE, random) {
                    return;
                }
                self.calls.retain(|call| match call {
                    Call::Push(_, Message::Data(data)) => !data.is_empty(),
                    // The end of the data is behind the dropped part.
                    Call::Push(to, Message::Finish) => *to != stream,
                    _ => true,
                });
                self.connections
                    .get_mut(id)
                    .into_iter()
                    .for_each(|it| it.has_finished = false);
            }
            // Loopback sends at once, until the peer has no room.
            Peer::Local(other) if connection.peer_room == 0 && !connection.has_finished => {
                if let Some(peer) = self.connections.get_mut(other) {
                    let sent = peer.taken + SENT_AT_ONCE;
                    cut(peer.received.iter_mut().collect(), sent, random);
                    peer.received.retain(|piece| !piece.is_empty());
                }
            }
            Peer::Remote(_, None) | Peer::Local(_) | Peer::None => {}
        }
    }
}
