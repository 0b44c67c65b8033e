//! The workload of a system of real servers.

use netsplit::{Config, CustomGuarantee, NodeId, OpArgs, kv};
use netsplit_testbed::random::{Key, Purpose, Stream};
use netsplit_testbed::run::export::Exported;
use netsplit_workloads::Limits;
use netsplit_workloads::calls::{self, Call, Calls, Choice, GUARANTEES, Request, Response};

use super::mode::System;
use super::options::Options;
use super::{service_names, vocabulary};
use crate::clients::promised_model;
use crate::values::Words;

/// The draws for the operations of a run. The world has the purposes from 0 on, one for each client.
pub(super) fn draws(seed: u64) -> Stream {
    Key::new(seed, Purpose::Workload(u32::MAX)).stream()
}

impl Choice for Options {
    fn workload_name(&self) -> &str {
        &self.workload
    }

    fn guarantees(&self) -> Vec<&str> {
        self.guarantees.names()
    }

    fn durable_writes(&self) -> bool {
        self.durable_writes
    }

    fn consistency_models(&self) -> Vec<String> {
        let promised =
            promised_model(&self.client.keys).filter(|_| self.consistency_models.is_empty());
        let all = self.consistency_models.names().into_iter().chain(promised);
        all.map(str::to_owned).collect()
    }
}

impl Options {
    /// Each operation that can have a request, in the forms that a template may tell apart. A file with `guarantees` may have requests
    /// for the operations of all of them.
    pub(super) fn samples(&self) -> Vec<Call> {
        let others = GUARANTEES.iter().filter(|_| !self.names_workload());
        let others = others.map(|(name, _)| Options {
            guarantees: Words::Text((*name).to_owned()),
            ..Options::default()
        });
        let (key, value) = (kv::Key(0), kv::Value { name: 1, bytes: 1 });
        let mut draws = draws(0);
        let mut samples = Vec::<Call>::new();
        for options in [self].into_iter().chain(&Vec::from_iter(others)) {
            let mut calls = Calls::new(options, Limits::default());
            for (name, _) in options.operations() {
                if samples.iter().all(|sample| sample.name != name) {
                    let args = [None, Some(value)].map(|known| OpArgs { key, value, known });
                    samples.extend(
                        args.into_iter().filter_map(|it| {
                            calls.sample(name, it, &mut || draws.next_draw().bits())
                        }),
                    );
                }
            }
        }
        samples
    }
}

/// The guarantees without a checker of their own. Their final reads go to the servers that clients ask.
pub(super) fn custom_guarantees(config: &Config<System>) -> Vec<CustomGuarantee<System>> {
    let (options, classes) = (&config.options, vocabulary::of(&config.options).servers);
    let is_asked = |server: &NodeId| {
        let mut own = classes.iter().filter(|it| it.letter == server.letter());
        own.any(|class| service_names::is_asked(options, *server, &class.name))
    };
    let asked = Vec::from_iter(config.servers.iter().copied().filter(is_asked));
    calls::custom(options, move |server| {
        asked.is_empty() || asked.contains(&server)
    })
}

/// An operation as `netsplit check` reads it.
pub(super) fn exported(request: &Request, response: Option<&Response>) -> Option<Exported> {
    let (name, key, value) = request.recorded(response)?;
    let exported = Exported::named(name, key, serde_json::json!(value))
        .with_refusal(request.refusal(response));
    Some(exported.with_unknown_outcome(response == Some(&Response::Accepted)))
}
