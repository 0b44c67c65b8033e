//! Appends as compare-and-set operations.
//!
//! An append changes whatever value it finds, and the linearizability checker has no such operation. But a read of
//! `"ab"` shows that `"b"` was appended to `"a"`: so that append replaced `"a"` by `"ab"`. An append that no read shows
//! left a value that no operation observed, which makes it a plain write.
//!
//! Where one text was appended several times, a read does not show which append it observed, and a history has several
//! *interpretations*. The history is linearizable if one of them is. Most are impossible, since no read returns an
//! append before it is invoked, and no append returns before the value that it found was written.

use netsplit::{SortedMap, SortedSet};

use super::register_op::{Effect, RegisterOp, Values};

/// The most interpretations that are checked; with more of them the result is unknown.
const MAX_INTERPRETATIONS: usize = 64;

/// The change that each operation made, for appends that a read shows. Empty without appends.
pub(super) type Interpretation = Vec<Option<Change>>;

/// The state that an append found, and the state that it left.
pub(super) type Change = (u32, u32);

/// An append that reads show, and when it can have taken effect.
struct ObservedAppend {
    piece: u32,
    /// The last invocation of a write that it depends on: the append returned later.
    after: u64,
    /// The first return of a read that shows it: the append was invoked earlier.
    before: u64,
}

/// Returns true if reads identify each append: no text is appended twice, and there is no compare-and-set, which may
/// observe a state that no read shows. Then one interpretation holds if the history is linearizable.
pub(super) fn are_distinguishable(ops: &[RegisterOp]) -> bool {
    let swaps = ops
        .iter()
        .any(|op| matches!(op.effect, Effect::CompareAndSet(..)));
    let pieces = pieces(ops);
    pieces.is_empty() || !swaps && pieces.values().all(|appends| appends.len() == 1)
}

/// The texts that were written and appended.
struct Parts<'v> {
    /// The texts that a value can begin with, and the first invocation of each.
    roots: SortedMap<&'v str, u64>,
    /// The texts that can follow: the number of each, and its first invocation.
    pieces: SortedMap<&'v str, (u32, u64)>,
    /// The lengths of the pieces.
    lengths: SortedSet<usize>,
}

/// The offsets of a piece in a text, including overlapping ones, which `match_indices` skips.
fn occurrences(text: &str, piece: &str) -> impl Iterator<Item = usize> {
    let step = piece.chars().next().map_or(1, char::len_utf8);
    std::iter::successors(text.find(piece), move |at| {
        let from = at + step;
        Some(from + text.get(from..)?.find(piece)?)
    })
}

/// Numbers every state that an append can have found or left, as far as a read shows it.
pub(super) fn number_states(ops: &[RegisterOp], values: &mut Values) {
    let mut states = SortedSet::new();
    for (piece, _) in pieces(ops) {
        let piece = values.text(piece);
        for (read, _) in reads(ops) {
            let read = values.text(read);
            for at in occurrences(read, piece) {
                states.extend([read[..at].to_owned(), read[..at + piece.len()].to_owned()]);
            }
        }
    }
    for state in states {
        values.number(&state);
    }
}

/// The states that the append of a piece may have found, by the values that reads returned.
pub(super) fn possible_states_before(piece: u32, ops: &[RegisterOp], values: &Values) -> Vec<u32> {
    let piece = values.text(piece);
    let mut found = Vec::new();
    for (read, _) in reads(ops) {
        let read = values.text(read);
        let before = occurrences(read, piece).map(|at| &read[..at]);
        found.extend(before.filter_map(|state| values.known(state)));
    }
    found
}

/// The interpretations of a history with the initial value `start`: at least one, and exactly one without appends.
///
/// # Errors
/// The reason if they cannot be determined.
pub(super) fn interpretations(
    ops: &[RegisterOp],
    values: &Values,
    start: Option<u32>,
) -> Result<Vec<Interpretation>, String> {
    let pieces = pieces(ops);
    if pieces.is_empty() {
        return Ok(vec![Interpretation::new()]);
    }
    let nothing: Interpretation = vec![None; ops.len()];
    let mut interpretations = vec![nothing.clone()];
    for (change, observed) in observed_appends(ops, values, start)? {
        let mut more = Vec::new();
        for interpretation in &interpretations {
            for &append in &pieces[&observed.piece] {
                let op = &ops[append];
                let is_possible = op.invoked < observed.before && op.returned > observed.after;
                if is_possible && interpretation[append].is_none() {
                    let mut interpretation = interpretation.clone();
                    interpretation[append] = Some(change);
                    more.push(interpretation);
                }
            }
        }
        if more.len() > MAX_INTERPRETATIONS {
            let piece = values.text(observed.piece);
            return Err(format!(
                "\"{piece}\" was appended several times, and which append a read observed is not known"
            ));
        }
        interpretations = more;
    }
    if interpretations.is_empty() {
        // Some read returned a value that no append can have left. Without a writer for that value, the checker reports
        // a violation.
        interpretations.push(nothing);
    }
    Ok(interpretations)
}

/// The appends that reads show.
fn observed_appends(
    ops: &[RegisterOp],
    values: &Values,
    start: Option<u32>,
) -> Result<SortedMap<Change, ObservedAppend>, String> {
    let parts = Parts::of(ops, values, start);
    let mut all: SortedMap<Change, ObservedAppend> = SortedMap::new();
    for (read, returned) in reads(ops) {
        let read = values.text(read);
        let cuts = parts.cut(read)?;
        let Some(&(root, _)) = cuts.first() else {
            continue;
        };
        let mut after = parts.roots.get(&read[..root]).copied().unwrap_or(0);
        for (from, to) in cuts {
            let (piece, invoked) = parts.pieces[&read[from..to]];
            let states = [&read[..from], &read[..to]].map(|state| values.known(state));
            if let [Some(found), Some(left)] = states {
                let observed = all.entry((found, left)).or_insert(ObservedAppend {
                    piece,
                    after,
                    before: returned,
                });
                observed.before = observed.before.min(returned);
            }
            after = after.max(invoked);
        }
    }
    Ok(all)
}

impl<'v> Parts<'v> {
    fn of(ops: &[RegisterOp], values: &'v Values, start: Option<u32>) -> Parts<'v> {
        let (mut roots, mut pieces) = (SortedMap::new(), SortedMap::new());
        for op in ops {
            match op.effect {
                Effect::Write(value) | Effect::CompareAndSet(_, value) => {
                    let first = roots.entry(values.text(value)).or_insert(op.invoked);
                    *first = op.invoked.min(*first);
                }
                Effect::Append(piece) => {
                    let first = pieces
                        .entry(values.text(piece))
                        .or_insert((piece, op.invoked));
                    first.1 = op.invoked.min(first.1);
                }
                Effect::Read(_) | Effect::Mismatch(_) => {}
            }
        }
        roots.extend(start.map(|start| (values.text(start), 0)));
        let lengths = pieces.keys().map(|piece| piece.len()).collect();
        Parts {
            roots,
            pieces,
            lengths,
        }
    }

    /// Cuts a value into a text that was written and the pieces after it: the start and end of each piece. Returns
    /// nothing if the value cannot be composed so, or has no piece.
    ///
    /// # Errors
    /// The reason if there are several ways to compose it.
    fn cut(&self, value: &str) -> Result<Vec<(usize, usize)>, String> {
        // For each position, the number of ways to reach it, at most two, and the position before it.
        let mut paths = vec![(0_u8, None); value.len() + 1];
        for root in self.roots.keys().filter(|root| value.starts_with(**root)) {
            paths[root.len()].0 = 1;
        }
        for from in 0..value.len() {
            let (reached, _) = paths[from];
            for len in self.lengths.iter().filter(|_| reached > 0) {
                let piece = value.get(from..from + len);
                if piece.is_some_and(|piece| self.pieces.contains_key(piece)) {
                    let (before, _) = paths[from + len];
                    paths[from + len] = ((before + reached).min(2), Some(from));
                }
            }
        }
        let (reached, mut from) = paths[value.len()];
        if reached > 1 {
            return Err(format!(
                "\"{value}\" can be the result of different appends"
            ));
        }
        let (mut cuts, mut to) = (Vec::new(), value.len());
        while let Some(start) = from.filter(|_| reached == 1) {
            cuts.push((start, to));
            (from, to) = (paths[start].1, start);
        }
        cuts.reverse();
        Ok(cuts)
    }
}

/// The indices of the appends, by the text that they append.
fn pieces(ops: &[RegisterOp]) -> SortedMap<u32, Vec<usize>> {
    let mut pieces: SortedMap<u32, Vec<usize>> = SortedMap::new();
    for (position, op) in ops.iter().enumerate() {
        if let Effect::Append(piece) = op.effect {
            pieces.entry(piece).or_default().push(position);
        }
    }
    pieces
}

/// The values that reads returned, each with the first return.
fn reads(ops: &[RegisterOp]) -> SortedMap<u32, u64> {
    let mut reads = SortedMap::new();
    for op in ops {
        if let Effect::Read(seen) = op.effect {
            let first = reads.entry(seen).or_insert(op.returned);
            *first = op.returned.min(*first);
        }
    }
    reads
}
