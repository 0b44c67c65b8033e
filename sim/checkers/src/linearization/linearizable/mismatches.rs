//! The compare-and-swaps that did not match, and that no conflict with another write excuses.

use netsplit::SortedMap;
use netsplit::kv::{Request, Response, Value};
use netsplit::sorted::SharedSort;

use super::Calls;
use crate::Call;

/// The value that a call expected, if it says only that the key had another.
pub(super) fn expected(call: &Call) -> Option<Option<Value>> {
    match (call.request, call.response) {
        (Request::Cas(_, old, _), Some(Response::Found(Some(Value::OTHER), _))) => Some(old),
        _ => None,
    }
}

/// Those of the calls at these indices, all on one key, that overlap no other attempt to write.
///
/// An attempt without a response lasts until the next call of its client. So a mismatch that is excused is so in each prefix too.
pub(super) fn judged(calls: Calls<'_>, indices: &[u32]) -> Vec<u32> {
    let mut indices = indices.to_vec();
    indices.sort_by_number(|index| calls.get(*index).invoked);
    let (mut next_calls, mut attempts, mut spans) = (SortedMap::new(), Vec::new(), Vec::new());
    for &index in indices.iter().rev() {
        let call = calls.get(index);
        let next = next_calls.insert(call.client, call.invoked);
        if !call.request.is_read() {
            let end = call.response.map(|_| call.returned).or(next);
            attempts.push((index, expected(&call).is_some()));
            spans.push((call.invoked, end.unwrap_or(u64::MAX)));
        }
    }
    let all = attempts.into_iter().zip(are_alone(&spans));
    let judged = all.filter(|((_, is_mismatch), is_alone)| *is_mismatch && *is_alone);
    judged.map(|it| it.0.0).collect()
}

/// For each of some spans of positions, whether it overlaps no other.
pub fn are_alone(spans: &[(u64, u64)]) -> Vec<bool> {
    let mut order = Vec::from_iter(0..spans.len());
    order.sort_by_key(|it| spans[*it]);
    let (mut are_alone, mut busy_until) = (vec![false; spans.len()], 0);
    for (place, &index) in order.iter().enumerate() {
        let ((begin, end), next) = (spans[index], order.get(place + 1));
        are_alone[index] = busy_until <= begin && next.is_none_or(|it| end <= spans[*it].0);
        busy_until = busy_until.max(end);
    }
    are_alone
}
