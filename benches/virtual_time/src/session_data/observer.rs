//! Observer of the registry's servers: traffic between them, and notification latency.

use std::collections::{BTreeMap, BTreeSet};

use netsplit::kv::Key;
use netsplit::{Effect, Input, Kinds, NodeId, Span, Time};
use netsplit_session_data::SessionData;
use netsplit_session_data::message::{ClientRequest, Message};
use netsplit_session_data::server::Server;
use netsplit_testbed::world::{Inspector, Traffic};

use crate::run::{count, read, run};

/// Observer of the servers.
#[derive(Default)]
pub(crate) struct RegistryObserver {
    /// Time from which traffic counts; `None` if it does not.
    traffic_from: Option<Time>,
    /// Messages between servers by kind.
    pub(crate) between_servers: BTreeMap<&'static str, Traffic>,
    /// Time at which a session server received each published value. Values are unique.
    published: BTreeMap<u64, Time>,
    /// Time from publication until a value was first pushed to a subscriber that had been sent its service before.
    pub(crate) notifications: Vec<Span>,
    /// Registrations at the session servers when the run ends.
    pub(crate) registrations: u64,
    /// Subscribers, each with a value that was pushed to it.
    pushed_values: BTreeSet<(NodeId, u64)>,
    /// Subscribers, each with a service that was pushed to it.
    pushed_services: BTreeSet<(NodeId, Key)>,
}

impl Inspector<SessionData> for RegistryObserver {
    fn on_input(&mut self, at: Time, _: NodeId, _: &Server, input: &Input<SessionData>) {
        let Input::Delivered(_, Message::Register { requests, .. }) = input else {
            return;
        };
        for request in requests.iter() {
            if let ClientRequest::Publish(_, _, value) = request {
                self.published.entry(value.name).or_insert(at);
            }
        }
    }

    fn on_effect(&mut self, at: Time, _: NodeId, effect: &Effect<SessionData>) {
        let (to, message) = match effect {
            Effect::Send { to, message, .. } => (*to, message),
            Effect::Push {
                stream, message, ..
            } => (stream.to, message),
            _ => return,
        };
        if let Message::Push { datum, .. } = message {
            let is_first_push = self.pushed_services.insert((to, datum.service));
            for (_, value) in datum.registered.iter() {
                let is_new = self.pushed_values.insert((to, value.name));
                if let Some(published) = self.published.get(&value.name)
                    && is_new
                    && !is_first_push
                {
                    self.notifications.push(at.since(*published));
                }
            }
        }
        if self.traffic_from.is_some_and(|from| from <= at) && !to.is_client() {
            let kind = Message::KINDS[message.kind()];
            count(self.between_servers.entry(kind).or_default(), message);
        }
    }
}

/// Runs a scenario under seed 0 and observes it. Traffic counts from an instant on, if one is given.
pub(crate) fn observe(text: String, traffic_from: Option<Time>) -> RegistryObserver {
    let mut observer = RegistryObserver {
        traffic_from,
        ..RegistryObserver::default()
    };
    let result = run(&read(text), 0, &mut observer);
    observer.registrations = sum_of_sessions(&result.gauges, "registrations");
    observer
}

/// Sum of a gauge over the session servers.
pub(crate) fn sum_of_sessions(gauges: &[(NodeId, Vec<(&str, u64)>)], gauge: &str) -> u64 {
    let sessions = gauges.iter().filter(|(id, _)| id.letter() == 's');
    let values = sessions.flat_map(|(_, values)| values);
    values
        .filter(|(name, _)| *name == gauge)
        .map(|(_, value)| value)
        .sum()
}
