//! The clients of a test: how they ask, and which server.

use std::time::Duration;

use netsplit::Outcome;
use netsplit_async::time::{sleep, timeout};
use netsplit_async::{Operations, hosts, random};
use netsplit_workloads::calls::{self, Call, Choice, Request, Response};
use toml::Table;

use crate::kv::KvClients;
use crate::service::{Options, Planned};
use crate::workload::{Ask, Op};

/// Time from an operation without success to the next request.
const BACKOFF: Duration = Duration::from_millis(10);
/// A client goes back to its own server once in so many operations: one that is cut off must still be asked.
const OPERATIONS_AWAY: u64 = 8;

pub(crate) enum Clients {
    Kv(KvClients),
    Workload(Ask),
    /// The table `[options.client]` of a scenario file, for binaries.
    #[cfg_attr(
        not(feature = "binaries"),
        expect(dead_code, reason = "only binaries have one")
    )]
    Ready(Table),
}

impl Clients {
    /// The names of the operations that they do.
    pub(crate) fn operations(&self, options: &Options) -> Vec<&'static str> {
        let is_done = |name: &&str| match self {
            _ if options.names_workload() || ["get", "put"].contains(name) => true,
            Clients::Kv(clients) => *name == "cas" && clients.cas.is_some(),
            Clients::Ready(table) => table.contains_key(*name),
            Clients::Workload(_) => true,
        };
        options
            .operations()
            .map(|it| it.0)
            .filter(is_done)
            .collect()
    }

    /// `None` is an error.
    async fn ask(&self, server: String, call: &Call) -> Option<Outcome<Response>> {
        match self {
            Clients::Kv(clients) => clients.ask(server, call.stored()?).await,
            Clients::Workload(ask) => {
                let (f, key, value) = (call.op.f, call.op.key, call.op.value.clone());
                let answer = ask(server, Op { f, key, value }).await?;
                Some(
                    calls::outcome(call, answer.0)
                        .unwrap_or_else(|why| panic!("the result of `{call}` is wrong: {why}")),
                )
            }
            Clients::Ready(_) => None,
        }
    }

    /// The `main` of the client with this number.
    pub(crate) async fn serve(
        &self,
        (number, servers): (u32, &[String]),
        patience: Duration,
        mut operations: Operations<Planned>,
    ) {
        let own = (number as usize - 1) % servers.len();
        let mut asked = own;
        while let Some(operation) = operations.next().await {
            let Request::Call(call, named) = &operation.request else {
                continue;
            };
            if random::below(OPERATIONS_AWAY) == 0 {
                asked = own;
            }
            let server = named.map_or_else(|| servers[asked].clone(), |it| hosts().name(it));
            match timeout(patience, self.ask(server, call))
                .await
                .ok()
                .flatten()
            {
                Some(Outcome::Ok(response)) => operation.ok(response),
                // A `cas` that has not written says nothing against its server.
                Some(_) if call.is_cas() => operation.failed(),
                outcome => {
                    sleep(BACKOFF).await;
                    asked = random::below(servers.len() as u64) as usize;
                    match outcome.is_some() || call.is_read() {
                        true => operation.failed(),
                        false => operation.unknown(),
                    }
                }
            }
        }
    }
}
