//! A server's part in a [shared disk](crate::host::shared_disk).

use std::path::Path;
use std::rc::Rc;

use netsplit::{Host, NodeId};
use netsplit_testbed::random::Stream;
use netsplit_testbed::world::director::{Order, Orders};

use super::Storage;
use crate::host::node::Node;
use crate::host::shared_disk::SharedDisk;
use crate::system::shared::{Run, world_time};

pub(super) struct Share {
    disk: Rc<SharedDisk>,
    me: NodeId,
    /// The failed syncs of the disk that its server has been told of.
    failed_syncs: u32,
}

impl Share {
    fn is_used(&self) -> bool {
        self.disk.sharers.borrow().users.contains(&self.me)
    }
}

impl Storage {
    /// Takes that of a server out of the run. The first time it makes that, with those of all that share a disk with the server.
    pub(in crate::host) fn take(run: &mut Run, me: NodeId) -> Result<Storage, String> {
        if let Some(storage) = run.storages.remove(&me) {
            return Ok(storage);
        }
        let recordings = run.guests.recordings.clone();
        let Some(disk) = SharedDisk::of(&run.system, me) else {
            return Ok(Storage::new(
                Node::new(recordings, true),
                run.system.disk_bytes(me),
            ));
        };
        let (ids, disk) = (disk.sharers.clone().into_inner().nodes, Rc::new(disk));
        for (id, node) in ids
            .into_iter()
            .zip(Node::sharing(recordings, disk.plan.clone())?)
        {
            let mut storage = Storage::new(node, run.system.disk_bytes(id));
            storage.share = Some(Share {
                disk: disk.clone(),
                me: id,
                failed_syncs: 0,
            });
            run.storages.insert(id, storage);
        }
        run.storages
            .remove(&me)
            .ok_or_else(|| "it has no disk".to_owned())
    }

    /// Lets its shared disk lose power, if that has happened since any of its nodes last looked. None of its users runs then.
    pub(in crate::host) fn follow_shared_power(
        &mut self,
        host: Host,
        draws: &mut Stream,
    ) -> Result<(), String> {
        let losses = host.shared_power_losses;
        if self
            .share
            .as_ref()
            .is_some_and(|share| share.disk.power_losses.replace(losses) < losses)
        {
            self.node
                .change_files(draws.next_draw().bits(), |directory, seed| {
                    directory
                        .shared_storage()
                        .map_or(Ok(()), |storage| storage.lose_power(*seed))
                })?;
            self.tell();
        }
        Ok(())
    }

    /// Notes that it starts with a wiped disk. The shared one is wiped too when all that rely on it do so at once, but for the drivers.
    pub(super) fn on_wipe(&mut self) -> Result<(), String> {
        let Some(Share { disk, me, .. }) = self.share.as_ref().filter(|share| share.is_used())
        else {
            return Ok(());
        };
        let (sharers, mut wiped, now) =
            (disk.sharers.borrow(), disk.wiped.borrow_mut(), world_time());
        wiped.insert(*me, now);
        let is_kept = |node| !sharers.drivers.contains(node) && wiped.get(node) != Some(&now);
        if sharers.drivers.contains(me) || sharers.users.iter().any(is_kept) {
            return Ok(());
        }
        disk.is_damaged.set(true);
        self.node
            .change_files(disk.plan.clone(), |directory, plan| {
                directory
                    .shared_storage()
                    .map_or(Ok(()), |storage| plan.reset(storage))
            })
    }

    /// Tells the world what the last step or the end of its guest means for the other nodes of its shared disk.
    pub(in crate::host) fn tell_sharers(&self, orders: &Orders) {
        let Some(Share { disk, .. }) = &self.share else {
            return;
        };
        let news = self
            .node
            .call((), |real, ()| real.directory.take_shared_news());
        let sharers = &mut *disk.sharers.borrow_mut();
        if news.users.len() > sharers.users.len() {
            sharers.users = news
                .users
                .iter()
                .map(|number| sharers.nodes[*number])
                .collect();
            orders.push(Order::ShareDisk(sharers.clone()));
        }
        for number in news.woken {
            orders.push(Order::Wake(sharers.nodes[number]));
        }
    }

    /// Takes over what faults have done to its shared disk through other nodes. Returns whether a sync has failed there since the last
    /// time, which Linux reports to all who have the file open.
    pub(in crate::host) fn learn_of_shared_faults(&mut self) -> bool {
        let Some(share) = self.share.as_mut().filter(|share| share.is_used()) else {
            return false;
        };
        self.is_damaged |= share.disk.is_damaged.get();
        let failed_syncs = share.disk.failed_syncs.get();
        std::mem::replace(&mut share.failed_syncs, failed_syncs) < failed_syncs
    }

    /// Notes a sync that has failed, or else has lied.
    pub(super) fn on_bad_sync(&mut self, has_failed: bool) {
        self.is_damaged = true;
        if let Some(Share { disk, .. }) = self.share.as_ref().filter(|share| share.is_used()) {
            disk.is_damaged.set(true);
            disk.failed_syncs
                .update(|count| count + u32::from(has_failed));
        }
    }

    /// Notes that a fault has damaged a file.
    pub(super) fn on_damage(&mut self, path: &Path) {
        (self.is_damaged, self.damaged_exits) = (true, 0);
        if let Some(share) = &self.share {
            let is_shared = self
                .node
                .call(path.to_owned(), |real, path| real.directory.is_shared(path));
            share
                .disk
                .is_damaged
                .update(|was_damaged| was_damaged || is_shared);
        }
    }
}
