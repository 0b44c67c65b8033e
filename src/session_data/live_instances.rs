//! The guarantee `live_instances_stay_listed`: a live instance does not vanish from a subscriber's list.
//!
//! If a `look` lists a registration, the next one of the same client process under that service lists it too, with any value. There are
//! two exceptions, and no fault is one:
//!
//! - The publisher has begun a withdrawal, after it published the listed value and before the second `look` returned.
//! - The publishing process may have died. It is known to have lived if it later answers a `look` of its own, or begins to publish a value
//!   that some `look` lists. In the recovery phase every client looks, so this covers all processes that survive the run.
//!
//! A subscriber that restarts has no list yet. Whether its first one is complete is a matter of `service_registry`.

use netsplit::custom_guarantee::Position;
use netsplit::kv::{Key, Value};
use netsplit::plural::counted;
use netsplit::{
    ClientHistory, ClientOperation, CustomGuarantee, Judgement, NodeId, OpId, SortedMap, Span,
};

use super::SessionData;
use super::ids::{ProcessId, RegisterId};
use super::options::Options;
use super::request::{Request, Response, split_reader};

type Operation<'a> = ClientOperation<'a, SessionData>;

/// The guarantee, if the options ask for it.
pub(super) fn guarantee(options: &Options) -> Option<CustomGuarantee<SessionData>> {
    let preservation = options.self_preservation;
    options.live_instances_stay_listed.then(|| {
        CustomGuarantee::new(
            "live_instances_stay_listed",
            "an instance that lives and has not withdrawn does not vanish from a subscriber's list",
            move |history| check(history, preservation),
        )
    })
}

/// A `look` that was answered.
#[derive(Clone, Copy)]
struct Look<'a> {
    op: OpId,
    /// Process of the subscriber, and the service.
    reader: RegisterId,
    /// Registrations, in order.
    listed: &'a [(RegisterId, Value)],
    returned: Position,
}

impl<'a> Look<'a> {
    fn of(operation: &Operation<'a>) -> Option<Look<'a>> {
        let Response::Shown(_, shown) = operation.response()? else {
            return None;
        };
        let (listed, reader) = split_reader(shown);
        Some(Look {
            op: operation.id,
            reader: reader?,
            listed,
            returned: operation.ended?,
        })
    }

    fn lists(&self, id: RegisterId) -> bool {
        self.listed.binary_search_by_key(&id, |it| it.0).is_ok()
    }
}

/// What a history shows of the publishers.
#[derive(Default)]
struct Publishers {
    /// Beginning of the operation that published each value.
    published: SortedMap<Value, (Position, OpId)>,
    /// Beginnings of the withdrawals of each client under each service, in order.
    withdrawals: SortedMap<(NodeId, Key), Vec<Position>>,
    /// Last time at which each process is known to have lived, and the operation that shows it.
    last_alive: SortedMap<ProcessId, (Position, OpId)>,
}

impl Publishers {
    fn of(operations: &[Operation<'_>], looks: &[Look<'_>]) -> Publishers {
        let mut all = Publishers::default();
        for operation in operations {
            match *operation.request {
                Request::Publish(_, value) => {
                    let begun = (operation.invoked, operation.id);
                    all.published.insert(value, begun);
                }
                Request::Withdraw(service) => {
                    let withdrawals = all.withdrawals.entry((operation.client, service));
                    withdrawals.or_default().push(operation.invoked);
                }
                Request::Look(_) => {}
            }
        }
        for look in looks {
            all.add_sign_of_life(look.reader, (look.returned, look.op));
            for (id, value) in look.listed {
                if let Some(&published) = all.published.get(value) {
                    all.add_sign_of_life(*id, published);
                }
            }
        }
        all
    }

    fn add_sign_of_life(&mut self, id: RegisterId, sign: (Position, OpId)) {
        let last = self.last_alive.entry(process(id)).or_insert(sign);
        if last.0 < sign.0 {
            *last = sign;
        }
    }

    /// If a registration that had this value must still be listed at a time, returns the operation that shows its process alive.
    fn proof_of_life(&self, (id, value): (RegisterId, Value), at: Position) -> Option<OpId> {
        let (published, _) = *self.published.get(&value)?;
        let has_withdrawn = (self.withdrawals.get(&(id.client, id.service))).is_some_and(|all| {
            let next = all.get(all.partition_point(|begun| *begun < published));
            next.is_some_and(|begun| *begun < at)
        });
        let (alive, proof) = *self.last_alive.get(&process(id))?;
        (!has_withdrawn && alive >= at).then_some(proof)
    }
}

fn process(id: RegisterId) -> ProcessId {
    ProcessId {
        node: id.client,
        incarnation: id.incarnation,
    }
}

/// Compares each `look` with the one before it. It counts as judged if it has to list some instance.
fn check(history: &ClientHistory<'_, SessionData>, preservation: Span) -> Judgement {
    let looks: Vec<Look<'_>> = history.operations.iter().filter_map(Look::of).collect();
    let publishers = Publishers::of(&history.operations, &looks);
    let mut previous: SortedMap<RegisterId, Look<'_>> = SortedMap::new();
    let mut judged = 0;
    for look in looks {
        let Some(before) = previous.insert(look.reader, look) else {
            continue;
        };
        let with_proof =
            |it: &(RegisterId, Value)| Some((it.0, publishers.proof_of_life(*it, look.returned)?));
        judged += u64::from(before.listed.iter().any(|it| with_proof(it).is_some()));
        let missing = before.listed.iter().filter(|it| !look.lists(it.0));
        if let Some((id, proof)) = missing.clone().find_map(with_proof) {
            let evidence = evidence([before, look], (id, proof), missing.count(), preservation);
            return Judgement::violated(judged, evidence, [before.op, look.op, proof]);
        }
    }
    Judgement::holds(judged)
}

fn evidence(
    [before, look]: [Look<'_>; 2],
    (id, proof): (RegisterId, OpId),
    lost: usize,
    preservation: Span,
) -> String {
    let help = if preservation == Span::ZERO {
        "The option `self_preservation` keeps such instances listed.".to_owned()
    } else {
        format!("`self_preservation` keeps a missing instance listed for {preservation} only.")
    };
    let (subscriber, publisher, service) = (look.reader.client, id.client, id.service);
    format!(
        "{subscriber} listed {publisher} under {service} at {} ({}), and no longer at {} ({}), although {publisher} had not withdrawn \
         and still lived ({proof}). The list lost {lost} of {}. {help}",
        before.returned.at,
        before.op,
        look.returned.at,
        look.op,
        counted(before.listed.len(), "instance"),
    )
}
