//! Faults of the name service.

use netsplit::MachineEvent;
use netsplit_format::fault_file::ResolverFile;

use super::Order;
use super::prelude::*;

kinds! {
    dns_remove: NameService => read_removal, is_possible = |system| system.uses_dns;
    dns_fault: NameService => read, warn_among = warn_of_stale_answer, is_possible = |system| system.uses_dns, generate = generate;
}

/// Kind of name service fault. If several affect a node, the last of these applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DnsFault {
    /// Lookups return the directory as of the beginning of the fault.
    Stale,
    /// Lookups return an empty list.
    Empty,
    /// Lookups get no response.
    Silent,
}

/// Answers of a faulty name service.
pub(super) const ANSWERS: [(&str, DnsFault); 3] = [
    ("nothing", DnsFault::Empty),
    ("stale", DnsFault::Stale),
    ("never", DnsFault::Silent),
];

fn read(reader: &Reader, ResolverFile { on, answer }: &ResolverFile) -> Read {
    check_uses_dns(reader, on)?;
    let fault = reader.one_of(answer, "answer of a resolver", &ANSWERS)?;
    reader.group(on).map(|on| Fault::Dns { on, fault })
}

fn read_removal(reader: &Reader, names: &Spanned<Names>) -> Read {
    check_uses_dns(reader, names)?;
    let on = reader.group(names)?;
    if on.iter().any(Target::is_client) {
        let error = reader.at(names.span(), "only servers can be removed");
        return Err(error.help("clients are not registered"));
    }
    Ok(Fault::DnsRemove(on))
}

/// Checks that the mode uses the name service.
fn check_uses_dns(reader: &Reader, names: &Spanned<Names>) -> Read<()> {
    if reader.within.uses_dns {
        return Ok(());
    }
    let message = format!(
        "{} does not use the name service with these options",
        reader.mode.name
    );
    Err(reader.at(names.span(), message).help(
            "its processes know each other from the start, so the fault would have no effect; zone_sync looks names up with the option discovery = \"names\"",
        ))
}

/// Warns of a stale name service while the list of servers does not change: its answers would be right.
fn warn_of_stale_answer(reader: &Reader, file: &FaultFile, spec: &FaultSpec, all: &[FaultSpec]) {
    let length = reader.within.length;
    if let (Some(file), Fault::Dns { fault, .. }) = (&file.dns_fault, &spec.kind)
        && *fault == DnsFault::Stale
        && !all.iter().any(|other| changes_list(other, spec, length))
    {
        let message = "no server is removed or added while the name service is stale, so its answers are right";
        let help =
            "add a [[fault]] with dns_remove = \"any\" that starts or ends while this one lasts";
        reader.warn(reader.at(file.answer.span(), message).help(help));
    }
}

/// Whether a fault can change the list of servers while the name service is stale.
fn changes_list(fault: &FaultSpec, stale: &FaultSpec, length: Span) -> bool {
    let on = match &fault.kind {
        Fault::DnsRemove(on) => on,
        Fault::Operate { on, operation }
            if operation.order == Order::Restart(MachineEvent::NewAddress) =>
        {
            on
        }
        _ => return false,
    };
    let until = |spec: &FaultSpec, latest: Span| match spec.every {
        None if spec.after.is_none() => latest,
        _ => length,
    };
    let during = (
        stale.at.min,
        until(stale, stale.at.max + stale.duration.max),
    );
    let waits = fault.after.is_some() || !on.iter().all(|target| matches!(target, Target::Node(_)));
    let latest = |latest| if waits { length } else { until(fault, latest) };
    let starts = (fault.at.min, latest(fault.at.max));
    let ends = (
        fault.at.min + fault.duration.min,
        latest(fault.at.max + fault.duration.max),
    );
    let overlaps = |(from, to): (Span, Span)| from <= during.1 && to >= during.0;
    overlaps(starts) || overlaps(ends) || fault.flap.is_some() && overlaps((starts.0, ends.1))
}

fn generate(sampler: &mut Sampler) -> Value {
    let (answer, fault) = sampler.rng.one(&ANSWERS);
    // A stale list is wrong only if a server is removed meanwhile.
    sampler.companion = (fault == DnsFault::Stale).then(|| ("dns_remove", "any".into()));
    let on: Value = match sampler.system.mode.has_clients {
        true => vec!["all", "clients"].into(),
        false => "all".into(),
    };
    table!(on = on, answer = answer).into()
}

/// A wrong answer, or else the removal of servers.
pub(super) struct Dns(pub(super) Option<DnsFault>);

impl Behavior for Dns {
    fn describe(&self, on: Labels) -> String {
        let fault = match self.0 {
            None => return format!("remove {} from the name service", &on[0]),
            Some(DnsFault::Stale) => "returns stale lists",
            Some(DnsFault::Empty) => "returns no servers",
            Some(DnsFault::Silent) => "does not respond",
        };
        format!("name service of {} {fault}", &on[0])
    }

    fn action(&self) -> FaultAction {
        self.0.map_or(FaultAction::DnsRemove, FaultAction::Dns)
    }
}
