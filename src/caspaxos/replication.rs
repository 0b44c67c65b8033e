//! Replication as a measured quantity: a write is replicated once every acceptor of the newest configuration has accepted it.
//!
//! Nothing repairs an acceptor that has missed a write. The write stays in the backlog until the next operation on its key.

use netsplit::kv::Revision;
use netsplit::replication::{Holding, Replicas, TrackedWrite};
use netsplit_common::holding::KvWrite;

use super::CasPaxos;
use super::request::{Request, Response};

pub(super) fn track(
    _: &Replicas<'_, CasPaxos>,
    request: &Request,
    response: &Response,
) -> Option<TrackedWrite<CasPaxos>> {
    let (Request::Store(request), Response::Store(response)) = (request, response) else {
        return None;
    };
    let (key, write) = (request.key(), KvWrite::of(request, response)?);
    Some(TrackedWrite::new(
        move |replicas: &Replicas<'_, CasPaxos>| {
            let Some((_, newest)) = replicas.up().max_by_key(|(_, server)| server.epoch()) else {
                return Holding::Lacks;
            };
            replicas.all(newest.acceptors().all_voters().iter(), |server| {
                server
                    .registers
                    .get(key)
                    .map_or(Holding::Lacks, |register| {
                        let state = register.accepted();
                        write.compare(state.value.0, Revision(state.version.0))
                    })
            })
        },
    ))
}
