//! Injected bugs in what the crate leaves to its application.

use netsplit::{Effect, InjectedBug, Input, Now, Outbox, Process};

use crate::protocol::OmniPaxos;
use crate::server::Server;
use crate::storage::Record;

pub(crate) const ALL: &[InjectedBug<Server>] = &[
    InjectedBug::new(
        "skips_flush",
        "sends messages without a flush of the changes behind them",
        || Box::new(skips_flush),
    ),
    InjectedBug::new(
        "splits_atomic_writes",
        "writes changes that are atomic together as single records",
        || Box::new(splits_atomic_writes),
    ),
    InjectedBug::new(
        "forgets_responses",
        "executes a repeated request again",
        || Box::new(forgets_responses),
    ),
];

fn skips_flush(
    server: &mut Server,
    now: Now,
    input: Input<OmniPaxos>,
    out: &mut Outbox<OmniPaxos>,
) {
    server.step(now, input, out);
    let effects = out.effects_mut();
    effects.retain(|effect| !matches!(effect, Effect::Flush(_)));
}

fn splits_atomic_writes(
    server: &mut Server,
    now: Now,
    input: Input<OmniPaxos>,
    out: &mut Outbox<OmniPaxos>,
) {
    server.step(now, input, out);
    let effects = std::mem::take(out.effects_mut());
    for effect in effects {
        match effect {
            Effect::Write(Record::Changes(changes)) => {
                let single = changes.into_iter().map(|change| vec![change]);
                let writes = single.map(|change| Effect::Write(Record::Changes(change)));
                out.effects_mut().extend(writes);
            }
            other => out.effects_mut().push(other),
        }
    }
}

fn forgets_responses(
    server: &mut Server,
    now: Now,
    input: Input<OmniPaxos>,
    out: &mut Outbox<OmniPaxos>,
) {
    server.state_machine.responses.clear();
    server.step(now, input, out);
}
