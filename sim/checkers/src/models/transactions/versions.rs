//! What is known of the order of a register's versions.
//!
//! A version is the last write of a committed transaction to a key, or the key's initial state.

use super::anomalies::Order;
use super::explain::Words;
use super::graph::Slot;
use super::store::{NONE, Transactions};

/// Number of versions of one key that are remembered as possibly the newest. More arise only from as many concurrent transactions.
const FRONTIER: usize = 128;

/// A step that wrote or read a version.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sight {
    pub(super) version: u32,
    pub(super) step: u32,
}

/// What one transaction did with one key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Access {
    pub(super) key: u32,
    pub(super) transaction: u32,
    /// Its first step, if that is a read.
    pub(super) read: Option<Sight>,
    /// Its last write.
    pub(super) write: Option<Sight>,
}

/// One version comes before another.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fact {
    /// Its step is [`NONE`] if the reason is that the initial state comes first.
    pub(super) earlier: Sight,
    pub(super) later: Sight,
    /// The order between the two steps; none if they are in one transaction.
    pub(super) order: Order,
}

impl Fact {
    pub(super) fn reason(self, words: Words) -> String {
        if self.earlier.step == NONE {
            return "every key begins as nil".to_owned();
        }
        let (earlier, later) = (words.step(self.earlier.step), words.deed(self.later.step));
        let who = words.who(self.later.step);
        match self.order {
            Order::None => format!("{earlier} and then {later}"),
            Order::Process => format!("{earlier}, and later in the same process {who} {later}"),
            Order::Realtime => format!("{earlier} and ended before {who} began, which {later}"),
        }
    }
}

/// Adds the facts that follow if no key goes back in an order: what a transaction leaves is no newer than what a later one writes,
/// nor, `with_reads`, than what it reads.
pub(super) fn add_ordered(
    history: &Transactions,
    accesses: &[Access],
    order: Order,
    with_reads: bool,
    facts: &mut Vec<Fact>,
) {
    let mut events = Vec::new();
    for (number, access) in accesses.iter().enumerate() {
        if let Some(slot) = Slot::of(history, access.transaction, order) {
            events.push((access.key, slot.line, slot.begin, false, number as u32));
            if slot.end != u64::MAX {
                events.push((access.key, slot.line, slot.end, true, number as u32));
            }
        }
    }
    events.sort_unstable();
    for line in events.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        // The versions that ended transactions left, each with the time of that end, as long as no later one is known to replace them.
        let mut frontier: Vec<(Sight, u64)> = Vec::new();
        for &(_, _, time, is_end, number) in line {
            let access = accesses[number as usize];
            let bounds = [access.read.filter(|_| with_reads), access.write];
            if !is_end {
                for later in bounds.into_iter().flatten() {
                    let others = frontier.iter().filter(|it| it.0.version != later.version);
                    facts.extend(others.map(|it| Fact {
                        earlier: it.0,
                        later,
                        order,
                    }));
                }
            } else if let Some(left) = access.write.or(access.read) {
                let slot = Slot::of(history, access.transaction, order)
                    .filter(|_| bounds.iter().any(Option::is_some));
                frontier.retain(|it| slot.is_none_or(|slot| it.1 >= slot.begin));
                if frontier.len() < FRONTIER
                    && frontier.iter().all(|it| it.0.version != left.version)
                {
                    frontier.push((left, time));
                }
            }
        }
    }
}
