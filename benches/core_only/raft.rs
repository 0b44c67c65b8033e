//! A Raft group whose first server wins the election.

use netsplit::kv::Request;
use netsplit::{Incarnation, Input, NodeId};
use netsplit_raft::log::Index;
use netsplit_raft::{Message, Options, Raft, Role, Server, Timer};

use super::{Core, CoreCluster};

impl Core for Raft {
    /// Logs are compacted as often and as far as those of raft-rs, because a short log stays in the processor's cache.
    fn options() -> Options {
        Options {
            snapshot_interval: 1_000,
            catch_up_entries: 1,
            ..Options::default()
        }
    }

    fn servers(count: u32) -> Vec<NodeId> {
        (1..=count).map(NodeId::server).collect()
    }

    fn elect(cluster: &mut CoreCluster<Raft>) {
        cluster.step(0, Input::Fired(Timer::Election));
        cluster.run_until_idle();
        let role = &cluster.leader().role;
        assert!(matches!(role, Role::Leader(_)));
    }

    fn request(seq: u64, request: Request) -> Message {
        Message::Request {
            life: Incarnation(0),
            seq,
            after: Index(0),
            request,
        }
    }

    fn is_response(message: &Message) -> bool {
        matches!(message, Message::Response { .. })
    }

    fn heartbeat() -> Timer {
        Timer::Heartbeat
    }

    fn applied_and_last(server: &Server) -> (u64, u64) {
        (server.commit.0, server.durable.log.last().index.0)
    }
}
