//! Probes of a state transfer. A large part or replay can take longer than any timeout to cross the link, and its copies would fill
//! that link. So the timer sends a probe behind it, and only the response causes a resend.

use netsplit::process::Size;
use netsplit::{NodeId, Outbox};

use super::SiblingQuorum;
use super::group_config::CopyId;
use super::log::Seq;
use super::message::{Payload, ProbeResult, Timer, TransferStep};
use super::progress::{MemberState, Progress};
use super::replica::{Replica, ReplicaRole};
use super::state_machine::size_of_resources;

/// Message of a state transfer that a node has not acknowledged.
fn awaited_step(receiver: &Progress) -> Option<TransferStep> {
    match receiver.member_state {
        MemberState::StateTransfer { part, .. } => Some(TransferStep::Part(part)),
        MemberState::Replay { upto, .. } => Some(TransferStep::Replay(upto)),
        MemberState::Voter | MemberState::Learner => None,
    }
}

impl Replica {
    pub(super) fn send_transfer_probe(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        if let ReplicaRole::Primary(state) = &mut self.role
            && let Some(receiver) = state.progress_of(node)
            && let Some(step) = awaited_step(receiver)
        {
            let (copy, number) = (receiver.copy, receiver.large_messages);
            self.send(node, Payload::TransferProbe { copy, number, step }, out);
            self.arm_resend(node, out);
        }
    }

    /// Responds to a probe, and returns the response.
    pub(super) fn on_transfer_probe(
        &mut self,
        from: NodeId,
        (copy, number): (CopyId, u64),
        step: TransferStep,
        out: &mut Outbox<SiblingQuorum>,
    ) -> ProbeResult {
        let result = match &mut self.role {
            ReplicaRole::Joining(transfer) if transfer.copy == copy => {
                transfer.probe(step, &self.config.options.rules)
            }
            _ if self.durable.copy == Some(copy) => ProbeResult::Received,
            _ => ProbeResult::CannotContinue,
        };
        self.send(
            from,
            Payload::TransferProbed {
                copy,
                number,
                result,
            },
            out,
        );
        result
    }

    /// Resends a missing message, or starts the transfer again. A probe that overtakes its message causes one needless copy.
    pub(super) fn on_transfer_probed(
        &mut self,
        from: NodeId,
        probe: (CopyId, u64),
        result: ProbeResult,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let is_awaited = |one: &&mut Progress| (one.copy, one.large_messages) == probe;
        let Some(receiver) = state.progress_of(from).filter(is_awaited) else {
            return;
        };
        let Some((since, step)) = receiver.in_transit_since.zip(awaited_step(receiver)) else {
            return;
        };
        let was_absent = receiver.resend_after == self.config.options.resend_max;
        receiver.recently_active = true;
        out.arm(
            Timer::Resend(self.group, from),
            self.config.options.resend_min,
        );
        match (result, step) {
            // Under load, the updates during one lost message can exceed a small state too. That must not discard the parts.
            _ if was_absent && self.is_copy_smaller_than_updates(since) => {
                self.start_state_transfer(from, out)
            }
            (ProbeResult::CannotContinue, _) => self.start_state_transfer(from, out),
            (ProbeResult::Missing, TransferStep::Part(_)) => self.send_part(from, out),
            (ProbeResult::Missing, TransferStep::Replay(_)) => self.send_replay(from, out),
            (ProbeResult::Received, _) => {}
        }
    }

    /// Returns whether a new copy has fewer bytes than the accepted updates after `since`.
    fn is_copy_smaller_than_updates(&self, since: Seq) -> bool {
        let count = (self.accepted.0 - since.0) as usize;
        let updates = self.durable.log.slice(since.next(), count).iter();
        size_of_resources(&self.machine.resources(None, None)) < updates.map(Size::size).sum()
    }
}
