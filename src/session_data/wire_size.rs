//! Sizes of messages on the wire.

use netsplit::kv::Value;
use netsplit::process::Size;

use super::ids::RegisterId;
use super::message::{BatchItem, ClientRequest, Datum, Message};
use super::store::Registration;

/// Sizes in bytes: id of a registration 16 (a UUID), stamp 16, digest 16, version 16, service 4, call 8.
impl Size for Message {
    fn size(&self) -> usize {
        let requests = |requests: &[ClientRequest]| requests.iter().map(Size::size).sum::<usize>();
        match self {
            Message::Hello(_) | Message::TableChanged(_) => 8,
            Message::Ping(sum) => 1 + sum.map_or(0, |_| 16),
            Message::Pong => 1,
            Message::Register { requests: all, .. } | Message::Registered { requests: all, .. } => {
                8 + requests(all)
            }
            Message::RegisterAgain { held, .. } => {
                8 + held.as_ref().map_or(0, |held| 12 * held.len())
            }
            Message::Push { datum, .. } => 16 + datum.size(),
            Message::PushAck(_) | Message::ChangedAck(_) | Message::NotLeader(_) => 8,
            Message::Batch { items, .. } => 36 + items.iter().map(Size::size).sum::<usize>(),
            Message::BatchAck(..) => 9,
            Message::Fetch { .. } => 32,
            Message::Fetched(_, Ok(datum)) => 8 + datum.size(),
            Message::Fetched(_, Err(_)) | Message::Scanned(_, Err(_)) => 9,
            Message::Scan { known, .. } => 28 + 20 * known.len(),
            Message::Scanned(_, Ok(others)) => 24 + 20 * others.versions.len(),
            Message::Changed(_, known) => 8 + 20 * known.len(),
            // The slots are a bitmap, one bit for each of 256.
            Message::Compare { .. } | Message::SlotVersions { .. } => 8 + 32 + 16,
            Message::NewerSlots(_, levels) => 8 + 18 * levels.len(),
            Message::Compared { sums, .. } => 24 + 18 * sums.len(),
            Message::Digests { service_sums, .. } => 20 + 20 * service_sums.len(),
            Message::Differing {
                services,
                tombstones,
                ..
            } => 24 + 4 * services.len() + 32 * tombstones.len(),
            Message::Summaries {
                services, known, ..
            } => 44 + 4 * services.len() + 32 * known.len(),
            Message::Publishers {
                updated,
                removed,
                tombstones,
                ..
            } => {
                let updated = updated.iter().map(Size::size);
                41 + updated.sum::<usize>() + 32 * (removed.len() + tombstones.len())
            }
            Message::Outdated { items, .. } => 8 + 32 * items.len(),
            Message::Heartbeat(beat) => 28 + beat.known.as_ref().map_or(0, |table| table.size()),
            Message::HeartbeatAck {
                table, server_list, ..
            } => {
                let table = table.as_ref().map_or(0, |table| table.size());
                9 + table
                    + server_list
                        .as_ref()
                        .map_or(0, |server_list| server_list.size())
            }
            Message::Leader(_) => 5,
            Message::Lock(message) => message.size(),
            Message::V5(word) => word.size(),
        }
    }
}

impl Size for ClientRequest {
    fn size(&self) -> usize {
        match self {
            ClientRequest::Publish(_, _, value) => 28 + value.bytes as usize,
            ClientRequest::Withdraw(..) => 28,
            ClientRequest::Subscribe(..) => 20,
        }
    }
}

impl Size for BatchItem {
    fn size(&self) -> usize {
        match self {
            BatchItem::Put(registration) => registration.size(),
            BatchItem::ClientOff(items) => 8 + 32 * items.len(),
        }
    }
}

impl Size for Registration {
    fn size(&self) -> usize {
        40 + self.content.map_or(0, |value| value.bytes as usize)
    }
}

impl Size for Datum {
    fn size(&self) -> usize {
        let of = |(_, value): &(RegisterId, Value)| 16 + value.bytes as usize;
        20 + self.registered.iter().map(of).sum::<usize>() + 8 * self.client_versions.len()
    }
}
