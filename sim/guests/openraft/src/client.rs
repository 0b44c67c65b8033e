//! A client: it finds the leader, and repeats a request until it is answered. The server executes it once.

use netsplit_async::time::{Duration, sleep, timeout};
use netsplit_async::{Node, Operations, random};

use crate::message::{ClientResponse, Connection, Request};
use crate::mode::OpenRaft;
use crate::options::Options;
use crate::store::{Command, Reply};

/// Timeout of a request; the client then asks another server.
const RETRY: Duration = Duration::from_millis(500);
/// Timeout of an operation.
const GIVE_UP: Duration = Duration::from_secs(5);
/// Delay after a response of a server that knows no leader.
const NO_LEADER: Duration = Duration::from_millis(20);

pub(crate) async fn run(node: Node<Options>, mut operations: Operations<OpenRaft>) {
    let connect = |server: usize| Connection::new(node.servers[server].clone());
    let any = || random::below(node.servers.len() as u64) as usize;
    let mut connection = connect(any());
    let client = node.name.parse().expect("a client has the name of a node");
    while let Some(operation) = operations.next().await {
        let request = Request::Client(Command {
            client,
            operation: operation.id(),
            request: operation.request,
        });
        let answer = async {
            loop {
                match timeout(RETRY, connection.call(&request)).await {
                    Ok(Ok(ClientResponse::Done(reply))) => return reply,
                    Ok(Ok(ClientResponse::Redirect(Some(leader)))) => {
                        connection = connect(leader as usize - 1);
                        // Two servers can each take the other one for the leader.
                        sleep(Duration::from_millis(1)).await;
                    }
                    _ => {
                        sleep(NO_LEADER).await;
                        connection = connect(any());
                    }
                }
            }
        };
        match timeout(GIVE_UP, answer).await.map(Reply::response) {
            Ok(Some(response)) => operation.ok(response),
            _ if operation.request.is_read() => operation.failed(),
            _ => operation.unknown(),
        }
    }
}
