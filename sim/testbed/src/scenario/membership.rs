//! The terms of a membership protocol in one scenario.

use netsplit::{Membership, NodeId, Span};

use super::{ModeInfo, ScenarioError, Setup};
use netsplit_checkers::membership::Terms;

/// Parts per million in a percent.
const PERCENT: u64 = 10_000;

/// Binds the bounds of a mode to the servers, clocks and network of a scenario.
pub(super) fn terms(
    membership: &Membership,
    mode: &ModeInfo,
    setup: &Setup,
) -> Result<Terms, ScenarioError> {
    if membership.detection.min(membership.convergence) == Span::ZERO {
        let message = format!("the membership of {} has a bound of zero", mode.name);
        let help = "give `Membership::within` the timeout of the protocol, plus the time that news needs to spread";
        return Err(ScenarioError::new(&setup.source, None, message).help(help));
    }
    let classes = Vec::from_iter(mode.servers.iter().map(|it| &*it.name));
    let named = membership.classes.iter().map(String::as_str);
    mode.check_names("membership", "class", named, &classes)?;
    let is_member = |server: &NodeId| {
        let mut own = mode
            .servers
            .iter()
            .filter(|it| it.letter == server.letter());
        membership.classes.is_empty()
            || own.any(|class| membership.classes.iter().any(|it| *it == class.name))
    };
    let faults = setup.network.packet_faults;
    let lost = u64::from(faults.loss.0) + u64::from(faults.corrupt.0);
    let tolerated = membership.tolerated_loss.map(|it| u64::from(it) * PERCENT);
    Ok(Terms {
        members: setup.servers.iter().copied().filter(is_member).collect(),
        detection: setup.clock.on_slowest(membership.detection),
        convergence: setup.clock.on_slowest(membership.convergence),
        tolerates_network: faults.late_duplicate.0 == 0 && tolerated.is_some_and(|it| lost <= it),
        needs_quorum: membership.needs_quorum,
    })
}
