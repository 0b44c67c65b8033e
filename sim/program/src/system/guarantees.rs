//! The guarantees from which a scenario chooses.

use std::collections::BTreeMap;

use netsplit::kv::{self, Key, KvCall, Revision};
use netsplit::{ClientHistory, Config, CustomGuarantee, Guarantee, Judgement, NodeId};
use netsplit_workloads::typed::{counter, set};

use super::mode::System;
use super::operation::{Data, Request, Response};
use super::options::Options;
use super::vocabulary;

const REPLICAS_AGREE: &str = "replicas_agree";

/// Each guarantee, and what it is about.
pub(super) const ALL: [(&str, Data); 6] = [
    ("linearizable", Data::Registers),
    ("durable", Data::Registers),
    ("no_phantom_reads", Data::Registers),
    (REPLICAS_AGREE, Data::Registers),
    ("eventual_set", Data::Sets),
    ("eventual_counter", Data::Counters),
];

fn data_of(name: &str) -> Option<Data> {
    Some(ALL.iter().find(|it| it.0 == name)?.1)
}

impl Options {
    pub(super) fn data(&self) -> Data {
        let first = self.guarantees.names().into_iter().find_map(data_of);
        first.unwrap_or(Data::Registers)
    }

    /// Whether the final reads wait for `convergence`.
    pub(super) fn allows_stale_reads(&self) -> bool {
        self.guarantees.names().contains(&REPLICAS_AGREE)
            || !self.guarantees.names().contains(&"linearizable")
    }
}

/// Checks the names under `guarantees`. The error says what would be right.
pub(super) fn check(options: &Options) -> Result<(), String> {
    let names = options.guarantees.names();
    if names.is_empty() || names.iter().any(|it| data_of(it).is_none()) {
        return Err(format!(
            "name one or more of {}",
            ALL.map(|it| it.0).join(", ")
        ));
    }
    match names.iter().find(|it| data_of(it) != Some(options.data())) {
        Some(other) => Err(format!(
            "`{}` and `{other}` are about different kinds of data: write a scenario for each",
            names[0]
        )),
        None => Ok(()),
    }
}

/// Real servers name no revisions, so only values are compared.
pub(super) fn view(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    let request = match request {
        Request::Kv(request) => *request,
        Request::GetAt(key, _) => kv::Request::Get(*key),
        _ => return None,
    };
    let response = match response {
        None | Some(Response::Accepted) => None,
        Some(Response::Found(value)) => Some(kv::Response::Found(*value, Revision(0))),
        Some(Response::Done) => Some(kv::Response::Written(Revision(0))),
        Some(_) => return None,
    };
    Some(KvCall::new(request, response))
}

pub(super) fn built_in(options: &Options) -> Vec<Guarantee<System>> {
    let all = [
        Guarantee::Linearizable(view),
        Guarantee::Durable(view),
        Guarantee::Genuine(view),
    ];
    let names = options.guarantees.names();
    all.into_iter()
        .filter(|it| names.contains(&it.name()))
        .collect()
}

/// Those about the state on which the replicas end. They read every key at every server that clients ask.
pub(super) fn eventual(config: &Config<System>) -> Vec<CustomGuarantee<System>> {
    let (options, names) = (&config.options, config.options.guarantees.names());
    let classes = vocabulary::of(options).servers.iter();
    let letter = classes
        .filter(|it| it.name == options.client.asks)
        .map(|it| it.letter)
        .next();
    let read_at = move |key, server: NodeId| {
        (letter.is_none_or(|it| it == server.letter())).then_some(Request::GetAt(key, server))
    };
    let about = "in the end every server returns the same value for each key";
    let all = [
        CustomGuarantee::new(REPLICAS_AGREE, about, replicas_agree).eventual(),
        set::guarantee_with_view(as_set),
        counter::guarantee_with_view(as_counter),
    ];
    let chosen = all.into_iter().filter(|it| names.contains(&it.name()));
    chosen.map(|it| it.with_final_reads(read_at)).collect()
}

fn replicas_agree(history: &ClientHistory<'_, System>) -> Judgement {
    let mut first = BTreeMap::<Key, _>::new();
    let mut judged = 0;
    let nothing = &Response::Found(None);
    for read in history.operations.iter().filter(|it| it.is_final_read) {
        let (Request::GetAt(key, server), Some(found)) = (read.request, read.response()) else {
            continue;
        };
        let (id, other, expected) = *first.entry(*key).or_insert((read.id, server, found));
        // Servers that were never connected agree that a key is absent.
        judged += u64::from(id != read.id && [found, expected] != [nothing; 2]);
        if found != expected {
            let evidence = format!(
                "the servers end with different values of {key}: {other} {expected}, and {server} {found}"
            );
            return Judgement::violated(judged, evidence, [id, read.id]);
        }
    }
    Judgement::holds(judged)
}

fn as_set(
    request: &Request,
    response: Option<&Response>,
) -> Option<(set::Request, Option<set::Response>)> {
    let request = match *request {
        Request::Insert(key, element) => set::Request::Add(key, element),
        Request::Kv(kv::Request::Get(key)) => set::Request::Read(key),
        Request::GetAt(key, server) => set::Request::ReadAt(key, server),
        _ => return None,
    };
    let response = response.filter(|it| **it != Response::Accepted);
    let response = response.map(|it| match it {
        Response::Elements(elements) => set::Response::Elements(elements.clone()),
        _ => set::Response::Added,
    });
    Some((request, response))
}

fn as_counter(
    request: &Request,
    response: Option<&Response>,
) -> Option<(counter::Request, Option<counter::Response>)> {
    let request = match *request {
        Request::Increase(key, amount) => counter::Request::Add(key, amount),
        Request::Kv(kv::Request::Get(key)) => counter::Request::Read(key),
        Request::GetAt(key, server) => counter::Request::ReadAt(key, server),
        _ => return None,
    };
    let response = response.filter(|it| **it != Response::Accepted);
    let response = response.map(|it| match it {
        Response::Sum(sum) => counter::Response::Sum(*sum),
        _ => counter::Response::Added,
    });
    Some((request, response))
}
