//! The service as a system under test: which future a server runs, and how a client turns operations into calls.

use std::net::Ipv4Addr;
use std::time::Duration;

use netsplit::kv::{self, Request, Response, Revision};
use netsplit::{Guarantee, Operation};
use netsplit_madsim::{Guest, Node, Operations, Service, value};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::service::{self, Client, PutError, Version};

pub(crate) struct MadsimKv;

/// Settings under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Options {
    /// Whether a read stores the newest version on a majority before it returns it.
    read_repair: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options { read_repair: true }
    }
}

/// Operations on a key-value store. The last one is `cas`, for which registers without a leader are not enough.
const ALL: &[Operation<Guest<MadsimKv>>] = &kv::operations();

impl Service for MadsimKv {
    const NAME: &'static str = "madsim_kv";
    const ABOUT: &'static str =
        "replicated key-value service with gRPC, written for madsim; linearizable";
    const OPERATIONS: &'static [Operation<Guest<Self>>] = ALL.split_at(3).0;

    type Request = Request;
    type Response = Response;
    type Options = Options;

    async fn server(_: Node<Options>) {
        let address = (Ipv4Addr::UNSPECIFIED, service::PORT);
        // A process that fails is started again.
        let _ = service::serve(address.into()).await;
    }

    async fn client(node: Node<Options>, mut operations: Operations<Self>) {
        let addresses = node.servers.iter();
        let addresses = addresses.map(|name| format!("http://{name}:{}", service::PORT));
        let client = Client::new(addresses, node.options.read_repair);
        let client = client.expect("names of nodes are valid in an address");
        while let Some(operation) = operations.next().await {
            match timeout(Duration::from_secs(2), call(&client, &operation.request)).await {
                Ok(Ok(response)) => operation.ok(response),
                Ok(Err(PutError::NotDone)) => operation.failed(),
                Ok(Err(PutError::Unknown)) | Err(_) => operation.unknown(),
            }
        }
    }

    fn guarantees(_: &Options) -> Vec<Guarantee<Guest<Self>>> {
        vec![
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ]
    }

    fn observed_value(
        request: &Request,
        response: &Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        kv::observed_value(request, response)
    }

    fn can_make_progress(_: &Options, servers: usize, up: usize) -> bool {
        up > servers / 2
    }
}

async fn call(client: &Client, request: &Request) -> Result<Response, PutError> {
    let key = request.key().to_string();
    let value = match request {
        Request::Get(_) => {
            let found = client.get(&key).await;
            let Version { number, value } = found.map_err(|_| PutError::NotDone)?;
            let value = value.map(|text| value::from_text(&text)).transpose();
            let value = value.expect("every value was written by `put`");
            return Ok(Response::Found(value, Revision(number)));
        }
        Request::Put(_, value) | Request::Cas(_, _, value) => Some(value::to_text(*value)),
        Request::Delete(_) => None,
    };
    let number = client.put(&key, value).await?;
    Ok(Response::Written(Revision(number)))
}
