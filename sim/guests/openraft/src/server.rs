//! A server: openraft, its storage, and the port for other servers and clients.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use netsplit::kv;
use netsplit_async::net::{TcpListener, TcpStream};
use netsplit_async::time::Instant;
use netsplit_async::{Node, expose, select, spawn};
use openraft::async_runtime::WatchReceiver;
use openraft::error::Fatal;
use openraft::{BasicNode, Config, ReadPolicy, SnapshotPolicy};
use tokio::sync::watch;

use crate::log::Log;
use crate::message::{ClientResponse, PORT, Request, receive, refused, send};
use crate::network::Network;
use crate::operator::{self, LastRequest};
use crate::options::Options;
use crate::replica::Replica;
use crate::state_machine::{Raft, StateMachine};
use crate::store::Command;
use crate::types::{SentAppendResponse, Snapshot, Types};

/// Serves until storage fails: a restart reads what is on disk.
pub(crate) async fn serve(node: Node<Options>) -> io::Result<()> {
    let names = (1..).zip(&node.servers);
    let members: BTreeMap<u64, BasicNode> =
        names.map(|(id, name)| (id, BasicNode::new(name))).collect();
    let me = members.iter().find(|(_, member)| member.addr == node.name);
    let me = *me.ok_or(io::ErrorKind::NotFound)?.0;
    let heartbeat_interval = node.options.heartbeat_interval.as_nanos() / 1_000_000;
    let config = Config {
        heartbeat_interval,
        election_timeout_min: 3 * heartbeat_interval,
        election_timeout_max: 6 * heartbeat_interval,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(node.options.snapshot_interval),
        max_in_snapshot_log_to_keep: node.options.catch_up_entries,
        enable_pre_vote: node.options.pre_vote.into(),
        enable_leader_restore: node.options.leader_restore.into(),
        ..Config::default()
    };
    let config = Arc::new(config.validate().map_err(refused)?);
    let log = Log::open(node.options.report_delay).await?;
    let machine = StateMachine::open().await?;
    // A restart would hide a fatal error that is openraft's own.
    let fatal = |error: Fatal<Types>| {
        assert!(
            log.has_failed() || machine.has_failed(),
            "openraft has stopped without a failure of the disk: {error}"
        );
        refused(error)
    };
    let raft = Raft::new(me, config, Network, log.clone(), machine.clone()).await;
    #[cfg(not(feature = "alpha_37"))]
    let raft = raft.map_err(|error| error.into_fatal().expect("the options are valid"));
    let raft = raft.map_err(fatal)?;
    expose(Replica::new(&raft, log.clone(), machine.clone()));
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    if !raft.is_initialized().await.map_err(fatal)? {
        // Every server proposes the same first configuration. It fails where a leader's entries came first.
        let _ = raft.initialize(members.clone()).await;
    }
    let last_request = LastRequest::new(Cell::new(Instant::now()));
    operator::start(&raft, members.len() as u64, &node.options, &last_request);
    let recovered = recovery(&raft, &node.options);
    let mut metrics = raft.metrics();
    let stopped = metrics.wait_until(|metrics| metrics.running_state.is_err());
    let accept = async {
        loop {
            let (stream, _) = listener.accept().await?;
            spawn(serve_connection(
                raft.clone(),
                machine.clone(),
                recovered.clone(),
                last_request.clone(),
                stream,
            ));
        }
    };
    select! {
        _ = stopped => raft.metrics().borrow_watched().running_state.clone().map_err(fatal),
        error = accept => error,
    }
}

/// Whether the state machine, which is in memory, has again all that it had before the restart.
fn recovery(raft: &Raft, options: &Options) -> watch::Receiver<bool> {
    let (sender, recovered) = watch::channel(options.skips_recovery);
    let raft = raft.clone();
    spawn(async move {
        if raft.wait_for_recovery(None).await.is_ok() {
            sender.send_replace(true);
        }
    });
    recovered
}

async fn serve_connection(
    raft: Raft,
    machine: StateMachine,
    mut recovered: watch::Receiver<bool>,
    last_request: LastRequest,
    mut stream: TcpStream,
) -> io::Result<()> {
    loop {
        let stream = &mut stream;
        match receive(stream).await? {
            Request::Append(request) => {
                let response = raft.append_entries(request).await.map_err(refused)?;
                send(stream, &SentAppendResponse::from(response)).await?;
            }
            Request::Vote(request) => {
                send(stream, &raft.vote(request).await.map_err(refused)?).await?;
            }
            Request::PreVote(request) => {
                send(stream, &raft.pre_vote(request).await.map_err(refused)?).await?;
            }
            Request::Snapshot(vote, meta, snapshot) => {
                let snapshot = Snapshot { meta, snapshot };
                let response = raft.install_full_snapshot(vote, snapshot).await;
                send(stream, &response.map_err(refused)?).await?;
            }
            Request::Transfer(request) => {
                let response = raft.handle_transfer_leader(request).await;
                send(stream, &response.map_err(refused)?).await?;
            }
            Request::Client(command) => {
                last_request.set(Instant::now());
                send(
                    stream,
                    &execute(&raft, &machine, &mut recovered, command).await?,
                )
                .await?;
            }
        }
    }
}

/// Writes through the log. Reads ask a majority whether this server still leads, and wait until all that was committed is applied.
async fn execute(
    raft: &Raft,
    machine: &StateMachine,
    recovered: &mut watch::Receiver<bool>,
    command: Command,
) -> io::Result<ClientResponse> {
    let leader = if let kv::Request::Get(key) = command.request {
        match raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
            Ok(_) => {
                recovered
                    .wait_for(|is_done| *is_done)
                    .await
                    .map_err(refused)?;
                return Ok(ClientResponse::Done(machine.read(key)));
            }
            Err(error) => error.forward_to_leader().map(|forward| forward.leader_id),
        }
    } else {
        match raft.client_write(command).await {
            Ok(response) => return Ok(ClientResponse::Done(response.data)),
            Err(error) => error.forward_to_leader().map(|forward| forward.leader_id),
        }
    };
    Ok(ClientResponse::Redirect(leader.flatten()))
}
