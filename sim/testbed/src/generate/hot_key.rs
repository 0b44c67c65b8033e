//! Generated scenarios in which many clients read a key while writes to it are half done.
//!
//! A write that has reached only a minority shows in one read and not in the next, unless the first read writes it back (Attiya,
//! Bar-Noy and Dolev, JACM 1995). That takes few keys, many reads, and requests that miss some servers. Independent random choices
//! seldom give all three, and other generated faults mostly spare the links of clients.

use netsplit::OpKind;

use super::bandwidth::Limited;
use super::motifs::Motif;
use super::plan::FaultEffect;
use super::stage::Stage;
use crate::faults::percent;
use crate::faults::target::Target;
use crate::scenario::ModeInfo;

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

pub(super) const LOSSY_CLIENTS: Motif = Motif {
    name: "lossy clients",
    weight: |stage| 100 * usize::from(stage.shape.has_hot_key),
    play: lossy_clients,
};

/// Adds a fault that loses half of the messages of every second client, or delays them if the mode needs every message.
/// The other clients have no fault, so checkers still hold them to every guarantee.
fn lossy_clients(stage: &mut Stage) {
    let mut keys = ["loss", "reorder"].into_iter();
    if let Some(key) = keys.find(|key| stage.has_packet_fault(key)) {
        let links = FaultEffect::link("flaky_link", stage.every_second_client(), Target::All);
        stage.add_lasting(links.with(key, percent(50)));
    }
}

#[cfg(test)]
mod tests {
    use super::PERIOD;
    use crate::generate::tests::candidate;
    use crate::scenario::ModeInfo;

    /// Value of the lasting fault of clients in the first scenario with a hot key.
    fn fault_of_clients(excluded: &[&'static str]) -> Option<String> {
        let mode = ModeInfo::of_test(excluded);
        let source = candidate(&mode, PERIOD - 1).expect("it is valid");
        let (_, fault) = source.text.split_once(r#""c7"], to = "all", "#)?;
        Some(fault.split_once(" }")?.0.to_owned())
    }

    #[test]
    fn messages_of_clients_are_lost_or_else_delayed_as_the_mode_allows() {
        assert_eq!(fault_of_clients(&[]).as_deref(), Some("loss = 0.5"));
        assert_eq!(
            fault_of_clients(&["loss"]).as_deref(),
            Some("reorder = 0.5")
        );
        assert_eq!(fault_of_clients(&["loss", "reorder"]), None);
        assert_eq!(fault_of_clients(&["flaky_link"]), None);
    }
}
