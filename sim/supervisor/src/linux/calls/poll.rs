//! Waiting for descriptors: epoll, poll and select.

use nix::errno::Errno;
use nix::libc;

use super::time::time_bytes;
use super::{Answer, DONE, Outcome, Request, value};
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{
    BROKEN, Device, HUNG_UP, Interest, Interests, Kind, ObjectId, READABLE, WRITABLE,
};
use crate::linux::process::Reason;

const MOST_POLLED: u64 = 1 << 16;

impl Machine {
    pub(super) fn new_epoll(&mut self, flags: i32) -> Answer {
        value(self.open(Kind::Epoll(Interests::new()), libc::O_RDWR | flags)?)
    }

    /// Nothing is ready: waits under the signal mask at `mask`, or returns 0 if the time is up.
    fn wait_for(
        &mut self,
        request: &Request,
        watched: Vec<(ObjectId, u32)>,
        mask: u64,
        deadline: &dyn Fn(&Self) -> Result<Deadline>,
    ) -> Answer {
        let deadline = request.again.map_or_else(|| deadline(self), Ok)?;
        if deadline.at <= self.clocks.now {
            self.thread_mut().polls += u32::from(request.again.is_none());
            return DONE;
        }
        if mask != 0 {
            self.wait_under_mask(mask)?;
        }
        Ok(Outcome::Block(Reason::Ready(watched), deadline))
    }

    fn interests(&mut self, id: ObjectId) -> Result<&mut Interests> {
        match &mut self.objects.get_mut(id)?.kind {
            Kind::Epoll(interests) => Ok(interests),
            _ => fail(Errno::EINVAL),
        }
    }

    pub(super) fn epoll_control(
        &mut self,
        number: u64,
        operation: i32,
        watched_number: u64,
        event: u64,
    ) -> Answer {
        let (id, watched) = (self.object_id(number)?, self.object_id(watched_number)?);
        let key = (watched_number as i32, watched);
        let kind = &self.objects.get(watched)?.kind;
        let is_stdin = kind.is_stdin();
        if matches!(
            kind,
            Kind::Device(_) | Kind::File(_) | Kind::Folder { .. } | Kind::Text { .. }
        ) && !matches!(kind, Kind::Device(Device::Terminal(_)))
        {
            return fail(Errno::EPERM);
        }
        match (operation, self.interests(id)?.contains_key(&key)) {
            (libc::EPOLL_CTL_ADD, true) => return fail(Errno::EEXIST),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return fail(Errno::ENOENT),
            (libc::EPOLL_CTL_DEL, true) => {
                self.interests(id)?.remove(&key);
                return DONE;
            }
            _ if self.objects.leads_to(watched, &|other, _| other == id) => {
                return fail(Errno::ELOOP);
            }
            (libc::EPOLL_CTL_ADD | libc::EPOLL_CTL_MOD, _) => {}
            _ => return fail(Errno::EINVAL),
        }
        let mut bytes = [[0; 4]; 3];
        self.tracee().read_into(event, bytes.as_flattened_mut())?;
        let [events, low, high] = bytes.map(u32::from_le_bytes);
        let data = u64::from(low) | u64::from(high) << 32;
        if is_stdin && events & libc::EPOLLET as u32 == 0 {
            self.stop_direct_stdin()?;
        }
        self.interests(id)?.insert(
            key,
            Interest {
                events: Some(events),
                data,
                reported: None,
                turn: 0,
            },
        );
        DONE
    }

    pub(super) fn epoll_wait(
        &mut self,
        request: &Request,
        mask: u64,
        deadline: &dyn Fn(&Self) -> Result<Deadline>,
    ) -> Answer {
        let [number, address, most, ..] = request.arguments;
        let id = self.object_id(number)?;
        let (Kind::Epoll(interests), 1..) = (&self.objects.get(id)?.kind, most as i32) else {
            return fail(Errno::EINVAL);
        };
        let all = interests.iter().map(|(key, interest)| {
            (
                *key,
                *interest,
                self.objects.due(key.1, interest, self.clocks.now),
            )
        });
        let mut due: Vec<_> = all
            .filter(|(_, _, readiness)| readiness.events != 0)
            .collect();
        if due.is_empty() {
            return self.wait_for(request, vec![(id, READABLE)], mask, deadline);
        }
        due.sort_by_key(|(_, interest, _)| interest.turn);
        due.truncate(most as i32 as usize);
        let (mut bytes, turn) = (Vec::new(), self.stops);
        for (key, interest, readiness) in &due {
            bytes.extend_from_slice(&readiness.events.to_le_bytes());
            bytes.extend_from_slice(&interest.data.to_le_bytes());
            let flags = interest.events.unwrap_or(0) as i32;
            let events = interest.events.filter(|_| flags & libc::EPOLLONESHOT == 0);
            let reported = (flags & libc::EPOLLET != 0).then_some(readiness.version);
            self.interests(id)?.insert(
                *key,
                Interest {
                    events,
                    reported,
                    turn,
                    ..*interest
                },
            );
        }
        self.tracee().write(address, &bytes)?;
        value(due.len())
    }

    /// The object of a descriptor, and its events.
    fn level(&mut self, number: u64) -> Result<(ObjectId, u32)> {
        let id = self.object_id(number)?;
        if self.objects.get(id)?.kind.is_stdin() {
            self.stop_direct_stdin()?;
        }
        Ok((id, self.objects.readiness(id, self.clocks.now).events))
    }

    pub(super) fn poll(
        &mut self,
        request: &Request,
        mask: u64,
        deadline: &dyn Fn(&Self) -> Result<Deadline>,
    ) -> Answer {
        let [address, count, ..] = request.arguments;
        if count > MOST_POLLED {
            return fail(Errno::EINVAL);
        }
        let mut list = self.tracee().read(address, 8 * count as usize)?;
        let (mut watched, mut ready) = (Vec::new(), 0);
        for entry in list.as_chunks_mut::<8>().0 {
            let word = u64::from_le_bytes(*entry);
            let (number, wanted) = (word as i32, u32::from((word >> 32) as u16));
            let events = match self.level(number as u64) {
                _ if number < 0 => 0,
                Ok((id, events)) => {
                    watched.push((id, wanted));
                    events & (wanted | BROKEN | HUNG_UP)
                }
                Err(_) => libc::POLLNVAL as u32,
            };
            entry[6..].copy_from_slice(&(events as u16).to_le_bytes());
            ready += u32::from(events != 0);
        }
        self.tracee().write(address, &list)?;
        if ready > 0 {
            value(ready)
        } else {
            self.wait_for(request, watched, mask, deadline)
        }
    }

    pub(super) fn select(&mut self, request: &Request, mask: u64, unit: u64) -> Answer {
        let [count, reads, writes, exceptions, timeout, _] = request.arguments;
        let count = u64::try_from(count as i32)
            .map_err(|_| Errno::EINVAL)?
            .min(MOST_POLLED) as usize;
        let (mut watched, mut ready, mut sets) = (Vec::new(), 0, Vec::new());
        let kinds = [
            (reads, READABLE | HUNG_UP | BROKEN),
            (writes, WRITABLE | BROKEN),
            (exceptions, 0),
        ];
        for (address, wanted) in kinds.into_iter().filter(|(address, _)| *address != 0) {
            let asked = self.tracee().read(address, count.div_ceil(8))?;
            let mut found = vec![0; asked.len()];
            for number in (0..count).filter(|number| asked[number / 8] >> (number % 8) & 1 == 1) {
                let (id, events) = self.level(number as u64)?;
                if events & wanted != 0 {
                    found[number / 8] |= 1 << (number % 8);
                    ready += 1;
                } else if events & (HUNG_UP | BROKEN) == 0 {
                    // These two end every wait, although this set does not ask for them.
                    watched.push((id, wanted));
                }
            }
            sets.push((address, found));
        }
        let outcome = if ready > 0 {
            Outcome::Return(ready)
        } else {
            self.wait_for(request, watched, mask, &|machine| {
                machine.relative_deadline(timeout, unit)
            })?
        };
        if matches!(outcome, Outcome::Return(_)) {
            sets.iter()
                .try_for_each(|(address, found)| self.tracee().write(*address, found))?;
            if let Some(deadline) = request.again {
                // Linux too ignores a timeout that cannot be written.
                let _ = self.tracee().write_optional(
                    timeout,
                    &time_bytes(deadline.at.saturating_sub(self.clocks.now), unit),
                );
            }
        }
        Ok(outcome)
    }
}
