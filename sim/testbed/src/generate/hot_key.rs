//! Generated scenarios in which many clients read a key while writes to it are half done.
//!
//! A write that has reached only a minority shows in one read and not in the next, unless the first read writes it back (Attiya,
//! Bar-Noy and Dolev, JACM 1995). That takes few keys, many reads, and requests that miss some servers. Independent random choices
//! seldom give all three, and other generated faults mostly spare the links of clients.

use netsplit::OpKind;

use super::bandwidth::Limited;
use super::combined::{allows_flaky_link, every_second_client, lasting};
use crate::scenario::{ModeInfo, Setup};

/// Every so many seeds one has a hot key. It is a prime, so that these meet all other shapes of scenarios.
const PERIOD: u64 = 17;

/// Whether the scenario of a seed has a hot key. Scenarios with limited bandwidth have none, since it would congest their links.
pub(super) fn is_chosen(mode: &ModeInfo, seed: u64) -> bool {
    seed % PERIOD == PERIOD - 1 && Limited::choose(mode, seed).is_none()
}

/// Weight of an operation in the mix; `None` keeps the random choice.
pub(super) fn weight(kind: OpKind) -> Option<u32> {
    match kind {
        OpKind::Read => Some(80),
        OpKind::Write | OpKind::ReadWrite => Some(10),
        OpKind::Admin => None,
    }
}

/// A `[[fault]]` that loses half of the messages of every second client, or delays them if the mode needs every message.
/// The other clients have no fault, so checkers still hold them to every guarantee.
pub(super) fn lossy_clients(mode: &ModeInfo, setup: &Setup) -> String {
    let mut keys = ["loss", "reorder"].into_iter();
    let Some(key) = keys.find(|key| allows_flaky_link(mode, key)) else {
        return String::new();
    };
    let clients = every_second_client(setup);
    lasting(
        setup,
        &format!("flaky_link = {{ from = [{clients}], to = \"all\", {key} = 0.5 }}"),
    )
}
