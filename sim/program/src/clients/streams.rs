//! Responses that go on after their operation has ended, such as a watch or a subscription.
//!
//! The first operation on a key opens the stream. Later ones send nothing, and return what has come since. After the stream has broken,
//! the next one opens another.

use std::collections::BTreeMap;

use netsplit::{Span, Time};
use netsplit_histories::Datum;
use netsplit_supervisor::ConnectionId;

use super::requests::{Request, Requests};
use super::{Answer, Io, Tcp};
use crate::templates::Variables;

/// A stream that is silent for so long is opened anew, since its server may be cut off.
const LONGEST_SILENCE: Span = Span::secs(3);

/// The streams of a client, by the operation and the key of each.
#[derive(Clone, Default)]
pub(super) struct Streams(BTreeMap<(&'static str, Option<u64>), Stream>);

#[derive(Clone)]
struct Stream {
    /// None once it has broken.
    connection: Option<ConnectionId>,
    request: Request,
    heard: Time,
    items: Vec<Datum>,
}

impl Streams {
    /// Ends the open operation with what its stream has brought. Returns false if it has to send a request.
    pub(super) fn answer(&mut self, tcp: &mut Tcp, io: &mut Io<'_>) -> bool {
        let Some(stream) = io
            .call()
            .and_then(|call| self.0.get_mut(&(call.name, call.op.key)))
        else {
            return false;
        };
        if let Some(id) =
            (stream.connection).take_if(|_| io.now.mono.since(stream.heard) > LONGEST_SILENCE)
        {
            tcp.unsubscribe(id, io);
        }
        let has_answer = stream.connection.is_some() || !stream.items.is_empty();
        if has_answer {
            stream.hand_over(io);
        }
        has_answer
    }

    /// Sends a request of the open operation, on a connection of its own if its response is a stream.
    pub(super) fn send(
        &mut self,
        request: &Request,
        bytes: Vec<u8>,
        tcp: &mut Tcp,
        io: &mut Io<'_>,
    ) {
        let Some(call) = io.call().filter(|_| request.is_stream()) else {
            return tcp.send(bytes, io);
        };
        let stream = Stream {
            connection: Some(tcp.subscribe(bytes, io)),
            request: request.clone(),
            heard: io.now.mono,
            items: Vec::new(),
        };
        self.0.insert((call.name, call.op.key), stream);
    }

    /// Takes the next messages of a stream, and ends the operation that has opened it.
    pub(super) fn take(
        &mut self,
        id: ConnectionId,
        messages: Vec<Variables>,
        requests: &Requests,
        tcp: &mut Tcp,
        io: &mut Io<'_>,
    ) {
        let Some(stream) = self.0.values_mut().find(|it| it.connection == Some(id)) else {
            return;
        };
        stream.heard = io.now.mono;
        for message in messages {
            match stream.request.items(&requests.with_kept(message)) {
                Ok(Some(items)) => stream.items.extend(items),
                Ok(None) => {
                    if tcp.awaits(id, io) {
                        io.end(Answer::Failed, "the server has ended the stream");
                    }
                    return self.close(id, tcp, io);
                }
                Err((mistake, why)) => return io.end(mistake, why),
            }
        }
        if tcp.awaits(id, io) {
            stream.hand_over(io);
        }
    }

    /// Whether one of them is open on this connection.
    pub(super) fn has(&self, id: ConnectionId) -> bool {
        self.0.values().any(|it| it.connection == Some(id))
    }

    /// Ends a stream. What it has brought stays for the next operation.
    pub(super) fn close(&mut self, id: ConnectionId, tcp: &mut Tcp, io: &mut Io<'_>) {
        tcp.unsubscribe(id, io);
        for stream in self.0.values_mut() {
            stream.connection.take_if(|it| *it == id);
        }
    }
}

impl Stream {
    fn hand_over(&mut self, io: &mut Io<'_>) {
        let items = Datum::List(std::mem::take(&mut self.items));
        let text = format!("its stream has brought {}", items.json());
        io.end(Answer::Done(items), text);
    }
}
