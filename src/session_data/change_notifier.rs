//! Notifications of session servers about changed services: collected for a while, sent in batches, and retried.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::{NodeId, Outbox, SortedSet};

use super::SessionData;
use super::data::Data;
use super::events::Event;
use super::ids::{CallId, SlotId, Version};
use super::message::{Message, Timer};

/// Changed services that session servers have to be notified of.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NotifyQueue {
    capacity: usize,
    services: SortedSet<Key>,
}

impl NotifyQueue {
    /// An empty queue with this capacity.
    pub fn new(capacity: usize) -> NotifyQueue {
        NotifyQueue {
            capacity,
            services: SortedSet::new(),
        }
    }
}

impl LossyQueue for NotifyQueue {
    fn waiting(&self) -> usize {
        self.services.len()
    }

    fn lose(&mut self, count: usize) {
        for _ in 0..count {
            self.services.pop_last();
        }
    }
}

/// Notification without a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Notification {
    to: NodeId,
    changes: Arc<[(Key, Version)]>,
    pub(super) tries: u32,
}

impl Data {
    /// Queues a changed service. If the queue is full, session servers find the change by their version scan.
    pub(super) fn queue_notification(&mut self, service: Key, out: &mut Outbox<SessionData>) {
        let NotifyQueue { capacity, services } = &mut self.notify_queue;
        if services.is_empty() {
            out.arm(Timer::Notify, self.config.options.data.notify);
        }
        if services.len() < *capacity {
            services.insert(service);
        }
    }

    /// Notifies every connected session server of the queued services.
    pub(super) fn notify(&mut self, out: &mut Outbox<SessionData>) {
        let services = std::mem::take(&mut self.notify_queue.services);
        let slots = self.config.options.slots;
        let with_version = |service: Key| {
            let replica = self.slots.get(&SlotId::of(service, slots))?;
            let group = replica.store.group(service).filter(|_| replica.serves())?;
            Some((service, group.version))
        };
        let changes: Vec<(Key, Version)> = services.into_iter().filter_map(with_version).collect();
        let sessions = self.connected.servers();
        for changes in changes.chunks(self.config.options.data.notify_batch) {
            let changes: Arc<[(Key, Version)]> = changes.into();
            for to in &sessions {
                let call = self.calls.next_id();
                let notification = Notification {
                    to: *to,
                    changes: Arc::clone(&changes),
                    tries: 0,
                };
                self.send_notification(call, notification, out);
            }
        }
    }

    fn send_notification(
        &mut self,
        call: CallId,
        notification: Notification,
        out: &mut Outbox<SessionData>,
    ) {
        let changes = Arc::clone(&notification.changes);
        out.send(notification.to, Message::Changed(call, changes));
        out.arm(Timer::Retry(call), self.config.options.data.notify);
        self.notifications.insert(call, notification);
        self.notified.push(call);
    }

    pub(super) fn on_changed_ack(&mut self, call: CallId, out: &mut Outbox<SessionData>) {
        if self.notifications.remove(&call).is_some() {
            out.disarm(Timer::Retry(call));
        }
    }

    /// Sends an unanswered notification again, for a number of attempts.
    pub(super) fn retry_notification(&mut self, call: CallId, out: &mut Outbox<SessionData>) {
        let Some(mut notification) = self.notifications.remove(&call) else {
            return;
        };
        notification.tries += 1;
        if notification.tries > self.config.options.data.notice_retries {
            out.note(Event::NotificationFailed(notification.to));
        } else {
            self.send_notification(call, notification, out);
        }
    }
}
