//! The workload of a scenario, and the guarantees from which it chooses.

use std::collections::BTreeMap;

use netsplit::kv::{self, KvCall, Revision};
use netsplit::{ClientHistory, Config, CustomGuarantee, Guarantee, Judgement, NodeId, OpArgs};
use netsplit_histories::{Datum, Op};
use netsplit_workloads::{CheckOptions, Keys, Limits, Operation, Workload, find_generated};

use super::mode::System;
use super::operation::{Calls, Request, Response, seen};
use super::options::Options;
use super::vocabulary;
use crate::clients::{Call, sized};
use crate::values::Words;

const REPLICAS_AGREE: &str = "replicas_agree";

/// The workload whose guarantees have checkers of their own, which also see the faults.
const STORE: &str = "kv";

/// Each name under `guarantees`, and the workload that it stands for.
pub(super) const ALL: [(&str, &str); 6] = [
    ("linearizable", STORE),
    ("durable", STORE),
    ("no_phantom_reads", STORE),
    (REPLICAS_AGREE, STORE),
    ("eventual_set", "g-set"),
    ("eventual_counter", "g-counter"),
];

fn workload_of(guarantee: &str) -> Option<&'static str> {
    Some(ALL.iter().find(|it| it.0 == guarantee)?.1)
}

impl Options {
    pub(super) fn names_workload(&self) -> bool {
        !self.workload.is_empty()
    }

    pub(super) fn workload(&self) -> &'static Workload {
        let implied = self.guarantees.names().into_iter().find_map(workload_of);
        let names = [self.workload.as_str(), implied.unwrap_or(STORE)];
        let found = names.into_iter().find_map(|name| find_generated(name).ok());
        found.expect("the list has the workload of each guarantee")
    }

    /// The operations of its workload, with their names in the scenario. With `guarantees`, each read is called `get`.
    pub(super) fn operations(&self) -> impl Iterator<Item = (&'static str, &'static Operation)> {
        let all = self.workload().generated_operations();
        all.map(|operation| match operation.name {
            "read" if !self.names_workload() => ("get", operation),
            name => (name, operation),
        })
    }

    /// Each operation that can have a request, in the forms that a template may tell apart. A file with `guarantees` may have requests
    /// for the operations of all of them.
    pub(super) fn samples(&self) -> Vec<Call> {
        let others = ALL.iter().filter(|_| !self.names_workload());
        let others = others.map(|(name, _)| Options {
            guarantees: Words::Text((*name).to_owned()),
            ..Options::default()
        });
        let (key, value) = (kv::Key(0), kv::Value { name: 1, bytes: 1 });
        let mut samples = Vec::<Call>::new();
        for options in [self].into_iter().chain(&Vec::from_iter(others)) {
            let mut calls = Calls::new(options, Limits::default(), 0);
            for (name, _) in options.operations() {
                if samples.iter().all(|sample| sample.name != name) {
                    let args = [None, Some(value)].map(|known| OpArgs { key, value, known });
                    samples.extend(args.into_iter().filter_map(|it| calls.next(name, it, 0)));
                }
            }
        }
        samples
    }

    /// Whether the final reads wait for `convergence`.
    pub(super) fn allows_stale_reads(&self) -> bool {
        let names = self.guarantees.names();
        match self.names_workload() {
            true => self.workload().has_final_reads(),
            false => names.contains(&REPLICAS_AGREE) || !names.contains(&"linearizable"),
        }
    }
}

/// Checks `workload` and `guarantees`. The error has the key, and what would be right.
pub(super) fn check(options: &Options) -> Result<(), (&'static str, String)> {
    let names = options.guarantees.names();
    if options.names_workload() {
        find_generated(&options.workload).map_err(|help| ("workload", help))?;
        let help = "leave it out: a `workload` has its own";
        return names
            .is_empty()
            .then_some(())
            .ok_or(("guarantees", help.to_owned()));
    }
    let other = names
        .iter()
        .find(|it| workload_of(it) != workload_of(names[0]));
    let help = match other {
        _ if names.is_empty() || names.iter().any(|it| workload_of(it).is_none()) => {
            let all = ALL.map(|it| it.0).join(", ");
            format!("name one or more of {all}, or else a `workload`")
        }
        Some(other) => format!(
            "`{}` and `{other}` are about different kinds of data: write a scenario for each",
            names[0]
        ),
        None => return Ok(()),
    };
    Err(("guarantees", help))
}

/// Real servers name no revisions, so only values are compared.
pub(super) fn view(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    let response = match response {
        None | Some(Response::Accepted) => None,
        Some(Response::Found { value, bytes, .. }) => {
            Some(kv::Response::Found(sized(value, *bytes), Revision(0)))
        }
        Some(Response::Done) => Some(kv::Response::Written(Revision(0))),
        Some(_) => return None,
    };
    Some(KvCall::new(request.call()?.stored()?, response))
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

/// The others. Those about the state on which the replicas end read every key at every server that clients ask.
pub(super) fn custom(config: &Config<System>) -> Vec<CustomGuarantee<System>> {
    let (options, names) = (&config.options, config.options.guarantees.names());
    let mut check = CheckOptions::default();
    check.replicas_agree = true;
    let of_guarantee = |&(name, workload): &(&'static str, &str)| match name {
        REPLICAS_AGREE => {
            let about = "in the end every server returns the same value for each key";
            Some(CustomGuarantee::new(name, about, replicas_agree).eventual())
        }
        _ if workload == STORE => None,
        _ => Some(
            find_generated(workload)
                .ok()?
                .guarantee(name, check.clone(), seen),
        ),
    };
    let chosen = ALL.iter().filter(|it| names.contains(&it.0));
    let named = find_generated(&options.workload)
        .ok()
        .map(|it| it.guarantee(it.name, check.clone(), seen));
    let all = chosen
        .filter_map(of_guarantee)
        .chain(named.map(CustomGuarantee::essential));
    let with_reads = |guarantee: CustomGuarantee<System>| match guarantee.is_eventual() {
        true => guarantee.with_final_reads(final_read(options)),
        false => guarantee,
    };
    all.map(with_reads).collect()
}

/// Makes the final read of a key at a server.
fn final_read(options: &Options) -> impl Fn(kv::Key, NodeId) -> Option<Request> + use<> {
    let classes = vocabulary::of(options).servers;
    let asks = options.client.asks.names();
    let asked = classes.iter().filter(|it| asks.contains(&&*it.name));
    let (letters, workload) = (
        Vec::from_iter(asked.map(|it| it.letter)),
        options.workload(),
    );
    let last = workload.final_reads(None).first().map(|op| op.f);
    let read = options
        .operations()
        .find(|(name, it)| last.unwrap_or("get") == it.name || *name == "get");
    move |key, server| {
        let (name, operation) =
            read.filter(|_| letters.is_empty() || letters.contains(&server.letter()))?;
        let op = Op {
            f: operation.name,
            key: (workload.keys != Keys::InValue).then_some(key.0.into()),
            value: Datum::Nil,
        };
        Some(Request::Call(Call::new(name, workload, op), Some(server)))
    }
}

fn replicas_agree(history: &ClientHistory<'_, System>) -> Judgement {
    let mut first = BTreeMap::new();
    let mut judged = 0;
    for read in history.operations.iter().filter(|it| it.is_final_read) {
        let (Request::Call(call, Some(server)), Some(found @ Response::Found { value, .. })) =
            (read.request, read.response())
        else {
            continue;
        };
        let key = call.op.key.unwrap_or_default();
        let (id, other, expected, held) =
            *first.entry(key).or_insert((read.id, server, found, value));
        // Servers that were never connected agree that a key is absent.
        judged += u64::from(id != read.id && !(value.is_nil() && held.is_nil()));
        if value != held {
            let evidence = format!(
                "the servers end with different values of k{key}: {other} {expected}, and {server} {found}"
            );
            return Judgement::violated(judged, evidence, [id, read.id]);
        }
    }
    Judgement::holds(judged)
}
