//! openraft's network on TCP: one connection to each server and purpose.

use std::io::{self, ErrorKind};

use netsplit_async::time::timeout;
use openraft::error::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use openraft::{BasicNode, RaftNetworkFactory, RaftNetworkV2};
use serde::de::DeserializeOwned;

use crate::message::{Connection, Request};
#[cfg(not(feature = "alpha_28"))]
use crate::store::Store;
use crate::types::{AppendResponse, SentAppendResponse, Snapshot, TransferResponse, Types, Vote};

/// Opens connections to other servers.
pub(crate) struct Network;

impl RaftNetworkFactory<Types> for Network {
    type Network = Connection;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Connection {
        Connection::new(node.addr.clone())
    }
}

impl Connection {
    /// Calls a server, within the time that openraft gives.
    async fn rpc<R: DeserializeOwned>(
        &mut self,
        request: Request,
        option: &RPCOption,
    ) -> Result<R, RPCError<Types>> {
        let response = timeout(option.soft_ttl(), self.call(&request)).await;
        if response.is_err() {
            // The time of the next call may be too short for a handshake and a round trip together.
            self.begin_connecting();
        }
        response
            .unwrap_or_else(|elapsed| Err(elapsed.into()))
            .map_err(rpc_error)
    }
}

/// openraft tries a server that refuses connections again after a while, and any other one at once.
fn rpc_error(error: io::Error) -> RPCError<Types> {
    if error.kind() == ErrorKind::ConnectionRefused {
        RPCError::Unreachable(Unreachable::new(&error))
    } else {
        RPCError::Network(NetworkError::new(&error))
    }
}

impl RaftNetworkV2<Types> for Connection {
    #[cfg(not(feature = "alpha_28"))]
    type SnapshotData = Store;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResponse, RPCError<Types>> {
        let sent: SentAppendResponse = self.rpc(Request::Append(rpc), &option).await?;
        Ok(sent.into())
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.rpc(Request::Vote(rpc), &option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.rpc(Request::PreVote(rpc), &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let request = Request::Snapshot(vote, snapshot.meta, snapshot.snapshot);
        netsplit_async::select! {
            closed = cancel => Err(closed.into()),
            response = self.rpc(request, &option) => Ok(response?),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferResponse, RPCError<Types>> {
        self.rpc(Request::Transfer(request), &option).await
    }
}
