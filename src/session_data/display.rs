//! Text of messages in traces.

use std::fmt;

use netsplit::kv::Key;
use netsplit::plural::counted;
use netsplit::process::Kinds;

use super::ids::{CallId, Version};
use super::marker::ValueText;
use super::message::{BatchItem, ClientRequest, Datum, Message, SlotAddress, SlotStatus};
use super::request::shown_list;
use super::store::Registration;

impl fmt::Display for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0 as u32)
    }
}

impl fmt::Display for SlotAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, leader epoch {}", self.slot, self.leader_epoch)
    }
}

impl fmt::Display for SlotStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            SlotStatus::Accept => "accepted",
            SlotStatus::Migrating => "migrating",
            SlotStatus::Moved => "moved",
            SlotStatus::MisMatch => "mismatch",
        })
    }
}

impl fmt::Display for ClientRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientRequest::Publish(service, version, value) => {
                write!(f, "publish {service}={} v{version}", ValueText(*value))
            }
            ClientRequest::Withdraw(service, version) => write!(f, "withdraw {service} v{version}"),
            ClientRequest::Subscribe(service, _) => write!(f, "subscribe {service}"),
        }
    }
}

impl fmt::Display for Registration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.content {
            Some(value) => write!(f, "{}={} {}", self.id, ValueText(value), self.stamp),
            None => write!(f, "{} withdrawn {}", self.id, self.stamp),
        }
    }
}

impl fmt::Display for BatchItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BatchItem::Put(registration) => write!(f, "{registration}"),
            BatchItem::ClientOff(items) => {
                f.write_str("client off")?;
                list(f, items.iter().map(|(id, _)| id))
            }
        }
    }
}

impl fmt::Display for Datum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}:", self.service, self.version)?;
        shown_list(f, &self.registered)
    }
}

/// Writes a list of at most eight items, and how many more there are.
fn list<T: fmt::Display>(
    f: &mut fmt::Formatter<'_>,
    items: impl ExactSizeIterator<Item = T>,
) -> fmt::Result {
    const MOST: usize = 8;
    let more = items.len().saturating_sub(MOST);
    for (place, item) in items.take(MOST).enumerate() {
        let before = if place == 0 { " " } else { "; " };
        write!(f, "{before}{item}")?;
    }
    if more > 0 {
        write!(f, "; and {more} more")?;
    }
    Ok(())
}

/// Service with its version.
struct Versioned(Key, Version);

impl fmt::Display for Versioned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.0, self.1)
    }
}

fn versions(f: &mut fmt::Formatter<'_>, all: &[(Key, Version)]) -> fmt::Result {
    list(
        f,
        all.iter().map(|(key, version)| Versioned(*key, *version)),
    )
}

impl fmt::Display for Message {
    #[expect(
        clippy::too_many_lines,
        reason = "a match with an arm for each message"
    )]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = Message::KINDS[self.kind()];
        match self {
            Message::Hello(process) => write!(f, "hello from {process}"),
            Message::Ping(None) | Message::Pong => f.write_str(kind),
            Message::Ping(Some(sum)) => write!(f, "ping {sum}"),
            Message::Register {
                connection,
                requests,
                ..
            }
            | Message::Registered {
                connection,
                requests,
            } => {
                write!(f, "{kind} {connection}")?;
                list(f, requests.iter())
            }
            Message::RegisterAgain { connection, held } => {
                write!(f, "{kind} {connection}, ")?;
                match held {
                    Some(held) => write!(f, "{} held", counted(held.len(), "registration")),
                    None => f.write_str("unknown connection"),
                }
            }
            Message::Push {
                connection,
                call,
                datum,
            } => write!(f, "push {call} {connection} {datum}"),
            Message::PushAck(call) | Message::ChangedAck(call) | Message::NotLeader(call) => {
                write!(f, "{kind} {call}")
            }
            Message::Batch {
                call,
                address,
                items,
                ..
            } => {
                write!(f, "{kind} {call} {address}:")?;
                list(f, items.iter())
            }
            Message::BatchAck(call, status) => write!(f, "{kind} {call} {status}"),
            Message::Fetch { call, service, .. } => write!(f, "fetch {call} {service}"),
            Message::Fetched(call, Ok(datum)) => write!(f, "fetched {call} {datum}"),
            Message::Fetched(call, Err(status)) | Message::Scanned(call, Err(status)) => {
                write!(f, "{kind} {call} {status}")
            }
            Message::Scan {
                call,
                address,
                known,
            } => {
                write!(f, "scan {call} {address}:")?;
                versions(f, known)
            }
            Message::Scanned(call, Ok(changed)) => {
                write!(f, "scanned {call}:")?;
                versions(f, &changed.versions)
            }
            Message::Changed(call, known) => {
                write!(f, "changed {call}:")?;
                versions(f, known)
            }
            Message::SlotVersions { call, slots, sum } => {
                write!(f, "{kind} {call} {}, {sum}", counted(slots.len(), "slot"))
            }
            Message::NewerSlots(call, versions) => match versions.len() {
                0 => write!(f, "{kind} {call} none"),
                slots => write!(f, "{kind} {call} among {}", counted(slots, "slot")),
            },
            Message::Compare { call, slots, sum } => {
                write!(f, "compare {call} {}, {sum}", counted(slots.len(), "slot"))
            }
            Message::Compared { call, sums, .. } => match sums.len() {
                0 => write!(f, "compared {call} equal"),
                slots => write!(f, "compared {call} different, {}", counted(slots, "slot")),
            },
            Message::Digests {
                call,
                slot,
                service_sums,
                ..
            } => {
                write!(
                    f,
                    "digests {call} {slot}, {}",
                    counted(service_sums.len(), "service")
                )
            }
            Message::Differing { call, services, .. } => {
                write!(f, "differing {call}:")?;
                list(f, services.iter())
            }
            Message::Summaries {
                call,
                slot,
                services,
                known,
                ..
            } => {
                let (services, known) = (services.len(), known.len());
                write!(
                    f,
                    "summaries {call} {slot}, {known} of {}",
                    counted(services, "service")
                )
            }
            Message::Publishers {
                call,
                updated,
                removed,
                ..
            } => {
                write!(f, "publishers {call}:")?;
                list(f, updated.iter())?;
                write!(f, "; removed")?;
                list(f, removed.iter().map(|(id, _)| id))
            }
            Message::Outdated { items, .. } => {
                write!(f, "outdated:")?;
                list(f, items.iter().map(|(id, _)| id))
            }
            Message::Heartbeat(heartbeat) => {
                let (process, table) = (heartbeat.process, heartbeat.table);
                write!(f, "{kind} of {process}, table {table}")?;
                f.write_str(if heartbeat.is_stopping { ", stops" } else { "" })?;
                f.write_str(if heartbeat.is_answered {
                    ""
                } else {
                    ", unanswered"
                })
            }
            Message::HeartbeatAck {
                term,
                table,
                server_list,
                ..
            } => {
                write!(f, "{kind}, term {term}")?;
                if let Some(table) = table {
                    write!(f, ", {table}")?;
                }
                server_list
                    .as_ref()
                    .map_or(Ok(()), |server_list| write!(f, ", {server_list}"))
            }
            Message::Leader(Some(leader)) => write!(f, "leader is {leader}"),
            Message::Leader(None) => f.write_str("leader is unknown"),
            Message::TableChanged(epoch) => write!(f, "{kind}: table {epoch}"),
            Message::Lock(message) => write!(f, "lock {message}"),
            Message::V5(message) => write!(f, "{message}"),
        }
    }
}
