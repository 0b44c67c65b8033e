//! Connections of session servers and data servers, the same in both versions.

use netsplit::{NodeId, Now, Outbox, SortedMap, SortedSet, StreamId, Time};

use super::SessionData;
use super::connection::DataConnections;
use super::ids::ProcessId;
use super::message::Message;
use super::options::Options;
use super::publisher_store::PublisherStore;

/// Connections of a session server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct SessionServerConnections {
    /// Client connections, each with the monotonic time of its last message.
    pub(crate) clients: SortedMap<StreamId, Time>,
    /// Connections to data servers.
    pub(crate) data: DataConnections,
}

impl SessionServerConnections {
    /// Handles a new connection of a client, or to a data server. Returns false if this server has given it up.
    pub(crate) fn on_opened(
        &mut self,
        now: Now,
        (me, stream): (ProcessId, StreamId),
        options: &Options,
        out: &mut Outbox<SessionData>,
    ) -> bool {
        if stream.opener != me.node {
            self.clients.insert(stream, now.mono);
            return true;
        }
        let connection = self.data.get_mut(stream.to);
        connection
            .is_some_and(|connection| connection.on_opened((me, stream), &options.client, out))
    }

    /// Handles a keep-alive of a client or a data server.
    pub(crate) fn on_keep_alive(
        &mut self,
        now: Now,
        (stream, message): (StreamId, &Message),
        publishers: &PublisherStore,
        options: &Options,
        out: &mut Outbox<SessionData>,
    ) {
        if let Some(connection) = self.data.get_mut(stream.to) {
            return connection.on_pong(stream);
        }
        if self.hear_client(now, stream)
            && let Message::Ping(sum) = message
        {
            out.push(stream, Message::Pong);
            if let Some(sum) = sum {
                publishers.compare_client(options.rules.digest, stream, *sum, out);
            }
        }
    }

    /// Records a message of a client. Returns false if its connection is not known.
    pub(crate) fn hear_client(&mut self, now: Now, connection: StreamId) -> bool {
        let heard = self.clients.get_mut(&connection);
        heard.map(|heard| *heard = now.mono).is_some()
    }

    /// Client connections that were silent for too long.
    pub(crate) fn silent_clients(&self, now: Now, options: &Options) -> Vec<StreamId> {
        let clients = self.clients.iter();
        let silent = clients.filter(|(_, heard)| now.mono.since(**heard) > options.session.idle);
        silent.map(|(stream, _)| *stream).collect()
    }
}

/// Connections of a data server, which session servers open: for each the process, once it has identified itself, and the time of
/// its last message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct DataServerConnections(SortedMap<StreamId, (Option<ProcessId>, Time)>);

impl DataServerConnections {
    pub(crate) fn on_opened(&mut self, now: Now, stream: StreamId) {
        self.0.insert(stream, (None, now.mono));
    }

    /// Handles a keep-alive of a session server. Returns false if its connection is not known.
    pub(crate) fn on_keep_alive(
        &mut self,
        now: Now,
        stream: StreamId,
        message: &Message,
        out: &mut Outbox<SessionData>,
    ) -> bool {
        let Some((process, heard)) = self.0.get_mut(&stream) else {
            return false;
        };
        *heard = now.mono;
        match message {
            Message::Hello(sender) => *process = Some(*sender),
            Message::Ping(_) => out.push(stream, Message::Pong),
            _ => {}
        }
        true
    }

    /// Removes a connection, and returns its process if that has identified itself.
    pub(crate) fn remove(&mut self, stream: StreamId) -> Option<ProcessId> {
        self.0.remove(&stream)?.0
    }

    /// Connections that were silent for too long.
    pub(crate) fn silent(&self, now: Now, options: &Options) -> Vec<StreamId> {
        let all = self.0.iter();
        let silent = all.filter(|(_, (_, heard))| now.mono.since(*heard) > options.session.idle);
        silent.map(|(stream, _)| *stream).collect()
    }

    /// Session processes that have identified themselves, once for each connection.
    pub(crate) fn processes(&self) -> impl Iterator<Item = ProcessId> {
        self.0.values().filter_map(|(process, _)| *process)
    }

    /// Session servers with a connection.
    pub(crate) fn servers(&self) -> SortedSet<NodeId> {
        self.0.keys().map(|stream| stream.opener).collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }
}
