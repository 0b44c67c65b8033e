//! Values that a read returns with another size than they were written with. A value is printed by its name alone, so the evidence of
//! a checker would show two different values alike.
//!
//! A client that compares the contents of values says in its response how a damaged one differs.

use netsplit::SortedMap;
use netsplit::kv::{Request, Value};

use crate::append_log::LogHistory;
use crate::history::AnyHistory;
use crate::profile::{CheckedOperations, CheckerProfile, Property};
use crate::service_registry::RegistryHistory;
use crate::{Call, CheckerHistories};

/// A sentence about the first such value among the operations that a guarantee is about.
pub(crate) fn first_changed(
    profile: &CheckerProfile,
    histories: &mut CheckerHistories<'_>,
) -> Option<String> {
    if !profile.has(Property::ComparesValues) {
        return None;
    }
    match &profile.operations {
        CheckedOperations::Store(view, _) => {
            let history = histories.history;
            let calls = histories.calls(view);
            first_damaged(calls, history).or_else(|| in_calls(calls))
        }
        CheckedOperations::Registry(view) => in_registry(&histories.history.registry_history(view)),
        CheckedOperations::Log(view, _) => in_logs(&histories.history.log_history(view)),
        _ => None,
    }
}

fn first_damaged(calls: &[Call], history: AnyHistory<'_>) -> Option<String> {
    let call = calls.iter().find(|call| call.has_read_damage())?;
    let response = history.entry(call.op)?.1.response?;
    Some(format!(
        "damaged value: {} {} {response} ({})",
        call.client, call.request, call.op
    ))
}

fn in_calls(calls: &[Call]) -> Option<String> {
    let written = |call: &Call| match call.request {
        Request::Put(_, value) | Request::Cas(_, _, value) => Some(value),
        Request::Get(_) | Request::Delete(_) => None,
    };
    let read = calls.iter().filter_map(Call::read_value);
    compare(calls.iter().filter_map(written), read)
}

fn in_registry(history: &RegistryHistory) -> Option<String> {
    let written = history.updates.iter().filter_map(|update| update.value);
    let found = history.reads.iter().flat_map(|read| read.found.iter());
    compare(written, found.map(|(_, value)| *value))
}

fn in_logs(history: &LogHistory) -> Option<String> {
    let written = history.appends.iter().map(|append| append.value);
    let read = history.reads.iter().flat_map(|read| read.values.iter());
    compare(written, read.copied())
}

fn compare(
    written: impl Iterator<Item = Value>,
    mut read: impl Iterator<Item = Value>,
) -> Option<String> {
    let sizes: SortedMap<u64, u32> = written.map(|value| (value.name, value.bytes)).collect();
    read.find_map(|value| {
        let size = sizes.get(&value.name).filter(|it| **it != value.bytes)?;
        Some(format!(
            "{value} was written with {size} bytes and read with {}: these are two values",
            value.bytes
        ))
    })
}
