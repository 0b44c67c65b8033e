//! A primary with backups. The first managing node is promoted.

use netsplit::kv;
use netsplit::{Incarnation, Input, NodeId};
use netsplit_sibling_quorum::group_config::GroupConfig;
use netsplit_sibling_quorum::log::Seq;
use netsplit_sibling_quorum::replica::Replica;
use netsplit_sibling_quorum::request::RequestId;
use netsplit_sibling_quorum::{
    GroupId, Message, Options, Payload, Request, Server, SiblingQuorum, Timer,
};

use super::{Core, CoreCluster};

const GROUP: GroupId = GroupId(0);

/// There are no controllers. The primary would send them a heartbeat in every round here, and sends one a second in reality.
impl Core for SiblingQuorum {
    /// Logs are compacted as often as those of Raft, because a short log stays in the processor's cache.
    fn options() -> Options {
        Options {
            compact_after: 1_000,
            ..Options::default()
        }
    }

    fn servers(count: u32) -> Vec<NodeId> {
        (1..=count).map(|number| NodeId::new('m', number)).collect()
    }

    fn elect(cluster: &mut CoreCluster<SiblingQuorum>) {
        let controller = NodeId::new('l', 1);
        let config = GroupConfig::initial(&cluster.config, GROUP);
        let epoch = config.epoch;
        let renewal = 1;
        for payload in [
            Payload::Promote(Box::new(config)),
            Payload::LeaseRenewed { epoch, renewal },
        ] {
            let group = GROUP;
            cluster.step(0, Input::Delivered(controller, Message { group, payload }));
        }
        cluster.run_until_idle();
        assert_eq!(group(cluster.leader()).primary_epoch(), Some(epoch));
    }

    fn request(number: u64, request: kv::Request) -> Message {
        let group = GROUP;
        let payload = Payload::Request {
            id: RequestId {
                incarnation: Incarnation(0),
                number,
            },
            request: Request::Store(request),
            seen: Seq(0),
            is_retry: false,
        };
        Message { group, payload }
    }

    fn is_response(message: &Message) -> bool {
        matches!(message.payload, Payload::Response { .. })
    }

    fn heartbeat() -> Timer {
        Timer::Heartbeat(GROUP)
    }

    fn applied_and_last(server: &Server) -> (u64, u64) {
        let replica = group(server);
        (replica.accepted.0, replica.durable.log.last().seq.0)
    }
}

fn group(server: &Server) -> &Replica {
    match server {
        Server::Node(node) => &node.replicas[0],
        Server::Controller(_) => panic!("there are none"),
    }
}
