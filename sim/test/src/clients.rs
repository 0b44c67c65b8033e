//! The clients of a test: how they ask, and which server.

use std::time::Duration;

use netsplit::{NodeId, Outcome, Time};
use netsplit_async::time::{sleep, timeout};
use netsplit_async::{Operations, hosts, random};
use netsplit_testbed::world::current_step;
use netsplit_workloads::calls::{self, Call, Choice, Observers, Request, Response};
use toml::Table;

use crate::abandoning::unless_abandoned;
use crate::kv::KvClients;
use crate::service::{Options, Planned, TestRun};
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

/// Calls the observers of the run with its time, if it has any.
fn with_observers<R>(call: impl FnOnce(&mut Observers, Time) -> R) -> Option<R> {
    Some(call(
        TestRun::current().borrow_mut().observers.as_mut()?,
        current_step::get()?.0,
    ))
}

/// The server with this host name, or with this name in scenarios.
fn id_of(server: &str) -> Option<NodeId> {
    let host = hosts().resolve(server).first().copied();
    host.or_else(|| server.parse().ok())
}

impl Clients {
    /// The names of the operations that they do.
    pub(crate) fn operations(&self, options: &Options) -> Vec<&'static str> {
        let is_done = |name: &&str| match self {
            _ if options.names_workload() || ["get", "put"].contains(name) => true,
            Clients::Kv(clients) if *name == "delete" => clients.delete.is_some(),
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

    /// The `main` of a client in a run whose performance is measured. The last ones are observers.
    async fn measure(
        &self,
        (me, own): (NodeId, NodeId),
        patience: Duration,
        mut operations: Operations<Planned>,
    ) -> Option<()> {
        let ask = async |server, call: &Call| match timeout(
            patience,
            self.ask(hosts().name(server), call),
        )
        .await
        {
            Ok(Some(Outcome::Ok(response))) => Some(response),
            _ => None,
        };
        while let Some(operation) = operations.next().await {
            while with_observers(|it, _| it.has(me))? {
                match with_observers(|it, now| it.next_read(me, now))? {
                    Ok((read, look)) => {
                        let response = ask(look.replica, &read).await;
                        with_observers(|it, now| it.answered(look, response.as_ref(), now));
                    }
                    Err(wait) => sleep(Duration::from_nanos(wait.as_nanos())).await,
                }
            }
            let (call, server) = (
                operation.request.call()?,
                with_observers(|it, _| it.server_for(me, own))?,
            );
            with_observers(|it, now| it.begun(call, now));
            let response = ask(server, call).await;
            with_observers(|it, now| it.ended(call, server, response.as_ref(), now));
            match response {
                Some(response) => operation.ok(response),
                None => operation.unknown(),
            }
        }
        Some(())
    }

    /// The `main` of a client.
    pub(crate) async fn serve(
        &self,
        (me, servers): (NodeId, &[String]),
        (patience, names_servers): (Duration, bool),
        mut operations: Operations<Planned>,
    ) {
        let own = (me.number() as usize - 1) % servers.len();
        if let Some(server) = with_observers(|_, _| hosts().resolve(&servers[own]).first().copied())
        {
            self.measure(
                (me, server.unwrap_or(NodeId::server(own as u32 + 1))),
                patience,
                operations,
            )
            .await;
            return;
        }
        let mut asked = own;
        while let Some(operation) = operations.next().await {
            let Request::Call(call, named) = &operation.request else {
                continue;
            };
            if random::below(OPERATIONS_AWAY) == 0 {
                asked = own;
            }
            let server = named.map_or_else(|| servers[asked].clone(), |it| hosts().name(it));
            let answerer = id_of(&server).filter(|_| names_servers);
            let awaited = unless_abandoned(me, timeout(patience, self.ask(server, call))).await;
            let is_abandoned = awaited.is_none();
            let outcome = awaited.and_then(Result::ok).flatten();
            let (place, ended) = (
                me.number() as usize - 1,
                outcome.as_ref().unwrap_or(&Outcome::Unknown),
            );
            TestRun::current()
                .borrow_mut()
                .calls
                .0
                .learn(place, call, ended);
            match outcome {
                Some(Outcome::Ok(mut response)) => {
                    response.name_server(answerer);
                    operation.ok(response);
                }
                None if is_abandoned => operation.unknown(),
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
