//! The workload of a scenario, and the guarantees from which it chooses.

use std::collections::BTreeMap;

use netsplit::kv::{self, KvCall, Revision};
use netsplit::{
    ClientHistory, Config, CustomGuarantee, Guarantee, Judgement, NodeId, OpArgs, OpKind, Protocol,
    ViolationKind,
};
use netsplit_histories::Op;

use super::call::{Call, sized};
use super::exchange::{Calls, Request, Response, seen};
use crate::{CheckOptions, Keys, Limits, Operation, Workload, find_generated};

/// A protocol whose clients do calls.
pub trait Calling: Protocol<Request = Request, Response = Response> {}

impl<P: Protocol<Request = Request, Response = Response>> Calling for P {}

/// The guarantee that the servers end with the same values.
pub const REPLICAS_AGREE: &str = "replicas_agree";

/// The guarantee that the servers keep the newest write of each key. It implies [`REPLICAS_AGREE`], whose reads show a lost write.
pub const LAST_WRITE_WINS: &str = "last_write_wins";

/// The workload whose guarantees have checkers of their own, which also see the faults.
const STORE: &str = "kv";

/// Each name under `guarantees`, and the workload that it stands for.
pub const GUARANTEES: [(&str, &str); 7] = [
    ("linearizable", STORE),
    ("durable", STORE),
    ("no_phantom_reads", STORE),
    (REPLICAS_AGREE, STORE),
    (LAST_WRITE_WINS, STORE),
    ("eventual_set", "g-set"),
    ("eventual_counter", "g-counter"),
];

fn workload_of(guarantee: &str) -> Option<&'static str> {
    Some(GUARANTEES.iter().find(|it| it.0 == guarantee)?.1)
}

/// Options that choose a workload, by its name or by some of the [`GUARANTEES`].
pub trait Choice {
    /// The name of the workload; empty if the guarantees imply it.
    fn workload_name(&self) -> &str;

    /// The names of the guarantees.
    fn guarantees(&self) -> Vec<&str>;

    /// The consistency models that its transactions satisfy; none for the strongest.
    fn consistency_models(&self) -> Vec<String>;

    /// Whether an acknowledged write must survive a crash of its server, under [`LAST_WRITE_WINS`].
    fn durable_writes(&self) -> bool;

    /// The names of the guarantees, and of those that they imply.
    fn checked_guarantees(&self) -> Vec<&str> {
        let mut names = self.guarantees();
        names.extend(names.contains(&LAST_WRITE_WINS).then_some(REPLICAS_AGREE));
        names
    }

    /// Whether it has a name in place of guarantees.
    fn names_workload(&self) -> bool {
        !self.workload_name().is_empty()
    }

    /// The workload.
    fn workload(&self) -> &'static Workload {
        let implied = self.guarantees().into_iter().find_map(workload_of);
        let names = [self.workload_name(), implied.unwrap_or(STORE)];
        let found = names.into_iter().find_map(|name| find_generated(name).ok());
        found
            .expect("the list has the workload of each guarantee")
            .outside_maelstrom()
    }

    /// The operations of its workload, with their names in the scenario. With `guarantees`, each read is called `get`.
    fn operations(&self) -> impl Iterator<Item = (&'static str, &'static Operation)> {
        let all = self.workload().generated_operations();
        all.map(|operation| match operation.name {
            "read" if !self.names_workload() => ("get", operation),
            name => (name, operation),
        })
    }

    /// Whether the final reads wait for `convergence`.
    fn allows_stale_reads(&self) -> bool {
        let names = self.checked_guarantees();
        match self.names_workload() {
            true => self.workload().has_final_reads(),
            false => names.contains(&REPLICAS_AGREE) || !names.contains(&"linearizable"),
        }
    }
}

/// Checks `workload` and `guarantees`. The error has the key, and what would be right.
pub fn check_choice(options: &impl Choice) -> Result<(), (&'static str, String)> {
    let names = options.guarantees();
    if options.names_workload() {
        find_generated(options.workload_name()).map_err(|help| ("workload", help))?;
        (options.workload().validate(&rules(options)))
            .map_err(|help| ("consistency_models", help))?;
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
            let all = GUARANTEES.map(|it| it.0).join(", ");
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

fn rules(options: &impl Choice) -> CheckOptions {
    CheckOptions {
        replicas_agree: true,
        has_closing_reads: true,
        consistency_models: options.consistency_models(),
        ..CheckOptions::default()
    }
}

/// Real servers name no revisions, so only values are compared.
pub fn kv_view(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    let server = response.and_then(Response::server);
    let response = match response {
        None | Some(Response::Accepted) => None,
        Some(Response::Found { value, bytes, .. }) => {
            Some(kv::Response::Found(sized(value, *bytes), Revision(0)))
        }
        Some(Response::Done { .. }) => Some(kv::Response::Written(Revision(0))),
        Some(_) => return None,
    };
    let call = KvCall::new(request.call()?.stored()?, response);
    Some(KvCall { server, ..call })
}

/// The same with each `cas` that says only that it did not match.
fn view_with_mismatches(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    let call = request.call()?;
    if response != Some(&Response::Mismatch) || !call.compares_exactly() {
        return kv_view(request, response);
    }
    let response = kv::Response::Found(Some(kv::Value::OTHER), Revision(0));
    Some(KvCall::new(call.stored()?, Some(response)))
}

/// The chosen guarantees that have checkers of their own.
pub fn built_in<P: Calling>(options: &impl Choice) -> Vec<Guarantee<P>> {
    let all = [
        Guarantee::Linearizable(view_with_mismatches),
        Guarantee::Durable(kv_view),
        Guarantee::Genuine(kv_view),
        Guarantee::LastWriteWins {
            view: kv_view,
            durable_writes: options.durable_writes(),
        },
    ];
    let names = options.guarantees();
    all.into_iter()
        .filter(|it| names.contains(&it.name()))
        .collect()
}

/// The others. Those about the state on which the replicas end read every key at every server that `is_asked`.
pub fn custom<P: Calling>(
    options: &impl Choice,
    is_asked: impl Fn(NodeId) -> bool + Clone + Send + Sync + 'static,
) -> Vec<CustomGuarantee<P>> {
    let names = options.checked_guarantees();
    let check = rules(options);
    let of_guarantee = |&(name, workload): &(&'static str, &str)| match name {
        REPLICAS_AGREE => {
            let about = "when they have had the time to converge, all servers return the same value for each key";
            let guarantee = CustomGuarantee::new(name, about, replicas_agree);
            Some(
                guarantee
                    .eventual()
                    .comparing_replicas()
                    .convicting(&[netsplit::NegativeControl::Separate]),
            )
        }
        _ if workload == STORE => None,
        _ => Some(
            find_generated(workload)
                .ok()?
                .guarantee(name, check.clone(), seen),
        ),
    };
    let chosen = GUARANTEES.iter().filter(|it| names.contains(&it.0));
    let own = find_generated(options.workload_name())
        .ok()
        .map(|it| named(it.name, options.workload(), check.clone()));
    let all = chosen
        .filter_map(of_guarantee)
        .chain(own.map(CustomGuarantee::essential));
    let with_reads = |guarantee: CustomGuarantee<P>| match guarantee.is_eventual() {
        true => guarantee.with_final_reads(final_read(options, is_asked.clone())),
        false => guarantee,
    };
    all.map(with_reads).collect()
}

/// The guarantee of a workload that a scenario names, with its closing reads.
fn named<P: Calling>(
    name: &'static str,
    workload: &'static Workload,
    rules: CheckOptions,
) -> CustomGuarantee<P> {
    let guarantee = workload.guarantee(name, rules.clone(), seen);
    if workload.closing_reads.is_none() {
        return guarantee;
    }
    guarantee.with_closing_reads(move |closing| {
        let reads = workload.next_closing_reads(closing, seen, &rules);
        let request = |op: Op| Request::Call(Call::new(op.f, workload, op), None);
        Vec::from_iter(reads.into_iter().map(|(client, op)| (client, request(op))))
    })
}

/// Makes the final read of a key at a server.
type FinalRead = dyn Fn(kv::Key, NodeId) -> Option<Request> + Send + Sync;

fn final_read(
    options: &impl Choice,
    is_asked: impl Fn(NodeId) -> bool + Send + Sync + 'static,
) -> Box<FinalRead> {
    let workload = options.workload();
    let last = workload.final_reads(None).first().map(|op| op.f);
    let read = options
        .operations()
        .find(|(name, it)| last.unwrap_or("get") == it.name || *name == "get");
    Box::new(move |key, server| {
        let (name, operation) = read.filter(|_| is_asked(server))?;
        let op = Op {
            f: operation.name,
            key: (workload.keys != Keys::InValue).then_some(key.0.into()),
            value: workload.final_value.into(),
        };
        // Not every server takes a write, such as a dequeue.
        let server = (operation.kind == OpKind::Read).then_some(server);
        Some(Request::Call(Call::new(name, workload, op), server))
    })
}

fn replicas_agree<P: Calling>(history: &ClientHistory<'_, P>) -> Judgement {
    let mut first = BTreeMap::new();
    let mut judged = 0;
    for read in &history.operations {
        let (
            Some(comparison),
            Request::Call(call, Some(server)),
            Some(Response::Found { value, .. }),
        ) = (read.comparison, read.request, read.response())
        else {
            continue;
        };
        let key = kv::Key(call.op.key.unwrap_or_default() as u32);
        let (id, other, held) = *first
            .entry((comparison, key))
            .or_insert((read.id, server, value));
        // Servers that were never connected agree that a key is absent.
        judged += u64::from(id != read.id && !(value.is_nil() && held.is_nil()));
        if value != held {
            let [held, value] = [held, value].map(|shown| Response::found(shown.clone(), 0));
            let evidence = format!(
                "the replicas differ after the time to converge: for {key}, a read at {other} {held}, and one at {server} {value}"
            );
            let mut judgement = Judgement::violated(judged, evidence, [id, read.id]);
            (judgement.kind, judgement.key) =
                (ViolationKind::ReplicasDiffer, Some(key.to_string()));
            return judgement;
        }
    }
    Judgement::holds(judged)
}

/// A request of an operation, or of the first one if the workload has no such. A run takes its own from its session.
fn sample<P: Calling<Options: Choice>>(config: &Config<P>, name: &str, args: OpArgs) -> Request {
    let mut calls = Calls::new(&config.options, Limits::default());
    let mut names = [name]
        .into_iter()
        .chain(config.options.operations().map(|it| it.0));
    let call = names
        .find_map(|name| calls.sample(name, args, &mut || netsplit::hash::mix(args.value.name)));
    Request::Call(
        call.expect("a workload with a generator has an operation"),
        None,
    )
}

/// The operations of a mode whose options name guarantees.
pub const fn operations<P: Calling<Options: Choice> + netsplit::Mode>()
-> [netsplit::Operation<P>; 5] {
    use netsplit::OpKind::{Read, Write};
    use netsplit::Operation;
    [
        Operation::new("get", "read a key", Read, |it, args| {
            sample(it, "get", args)
        }),
        Operation::new("put", "write a key", Write, |it, args| {
            sample(it, "put", args)
        }),
        Operation::new("delete", "delete a key", Write, |it, args| {
            sample(it, "delete", args)
        }),
        Operation::new(
            "cas",
            "compare and set: write a key if it still holds what was seen last",
            Write,
            |it, args| sample(it, "cas", args),
        ),
        Operation::new(
            "add",
            "add an element to a set, or an amount to a counter",
            Write,
            |it, args| sample(it, "add", args),
        ),
    ]
}
