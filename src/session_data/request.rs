//! Operations of clients and their results.

use std::fmt;
use std::sync::Arc;

use netsplit::NodeId;
use netsplit::kv::{self, Key, KvCall, Value};
use netsplit::mode::RegistryCall;

use super::ids::{RegisterId, Version};
use super::marker::{Marker, ValueText};

/// Operation that a client is asked to perform.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// Registers a value under a service, in place of the client's previous one.
    Publish(Key, Value),
    /// Ends the client's registration under a service.
    Withdraw(Key),
    /// Reads the registrations under a service. The first read subscribes to the service.
    Look(Key),
}

/// Any operation as the checkers of availability and promptness see it: a read, as all are answered alike.
pub fn any_call(_: &Request, _: Option<&Response>) -> Option<KvCall> {
    Some(KvCall::new(kv::Request::Get(Key(0)), None))
}

/// Change of a registration, as [`any_call`]. Subscribers wait longer, since changes are collected before they are pushed.
pub fn update_call(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    let is_read = matches!(request, Request::Look(_));
    any_call(request, response).filter(|_| !is_read)
}

/// Result of an operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// The session server has acknowledged the change.
    Acknowledged,
    /// Registrations that were pushed last, with their version, and those that `self_preservation` keeps. With
    /// `live_instances_stay_listed`, one more entry follows that names the reading process; [`registry`] leaves it out.
    Shown(Version, Arc<[(RegisterId, Value)]>),
}

/// Splits the list of a response into the registrations, and the id of [`Marker::Reader`] if it has one.
pub(super) fn split_reader(
    shown: &[(RegisterId, Value)],
) -> (&[(RegisterId, Value)], Option<RegisterId>) {
    match shown {
        [listed @ .., (id, value)] if *value == Marker::Reader.value() => (listed, Some(*id)),
        _ => (shown, None),
    }
}

/// Converts an operation for the registry checker.
pub fn registry(request: &Request, response: Option<&Response>) -> Option<RegistryCall> {
    Some(match *request {
        Request::Publish(key, value) => RegistryCall::Publishes { key, value },
        Request::Withdraw(key) => RegistryCall::Withdraws { key },
        Request::Look(key) => {
            let shown = response.and_then(|response| match response {
                Response::Shown(_, registered) => Some(split_reader(registered).0),
                Response::Acknowledged => None,
            });
            let of = |(id, value): &(RegisterId, Value)| (id.client, *value);
            RegistryCall::Sees {
                key,
                shown: shown
                    .map(|registered| registered.iter().map(of).collect::<Vec<(NodeId, Value)>>()),
            }
        }
    })
}

/// Writes at most eight registrations, and how many more there are.
pub(super) fn shown_list(
    f: &mut fmt::Formatter<'_>,
    registered: &[(RegisterId, Value)],
) -> fmt::Result {
    const MOST: usize = 8;
    if registered.is_empty() {
        return f.write_str(" none");
    }
    for (id, value) in registered.iter().take(MOST) {
        write!(f, " {}={}", id.client, ValueText(*value))?;
    }
    match registered.len().saturating_sub(MOST) {
        0 => Ok(()),
        more => write!(f, " and {more} more"),
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Publish(service, value) => write!(f, "publish {service}={value}"),
            Request::Withdraw(service) => write!(f, "withdraw {service}"),
            Request::Look(service) => write!(f, "look {service}"),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Acknowledged => f.write_str("acknowledged"),
            Response::Shown(version, registered) => {
                write!(f, "shown {version}:")?;
                shown_list(f, split_reader(registered).0)
            }
        }
    }
}
