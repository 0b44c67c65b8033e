//! Responses of a slot's leader to the comparisons of its followers.

use std::sync::Arc;

use netsplit::{NodeId, Outbox};

use super::super::SessionData;
use super::super::data::Data;
use super::super::ids::SlotId;
use super::super::message::Message;
use super::super::slot_state::SlotReplica;
use super::respond::{DiffRequest, SlotContents, diff, differing_services};

impl Data {
    /// Handles the comparison request of a follower.
    pub(super) fn on_follower_request(
        &self,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            Message::Digests {
                call,
                slot,
                service_sums,
                ..
            } => {
                let response = match self.led_slot(slot) {
                    Some(replica) => {
                        let services = differing_services(&replica.store.sums(), &service_sums);
                        Message::Differing {
                            call,
                            process: self.me,
                            last: self.calls.last_id(),
                            services: services.into(),
                            tombstones: Arc::default(),
                        }
                    }
                    None => Message::NotLeader(call),
                };
                out.send(from, response);
            }
            Message::Summaries {
                call,
                slot,
                services,
                after,
                up_to,
                known,
                ..
            } => {
                let request = DiffRequest {
                    services: &services,
                    after,
                    up_to,
                    known: &known,
                };
                let most = self.config.options.data.reply_batch;
                let response = match self.led_slot(slot) {
                    Some(replica) => {
                        let diff = diff(&replica.store, &request, most);
                        Message::Publishers {
                            call,
                            process: self.me,
                            last: self.calls.last_id(),
                            updated: diff.updated.into(),
                            removed: diff.removed.into(),
                            tombstones: Arc::default(),
                            more: diff.more,
                        }
                    }
                    None => Message::NotLeader(call),
                };
                out.send(from, response);
            }
            _ => {}
        }
    }

    fn led_slot(&self, slot: SlotId) -> Option<&SlotReplica> {
        self.slots.get(&slot).filter(|replica| replica.leads())
    }
}
