//! Damage to what a disk holds: a flipped bit, or a file that has lost its end.

use std::io;
use std::path::{Path, PathBuf};

use super::Disk;
use super::inode::Inode;
use crate::Harm;
use crate::linux::random::Random;

impl Inode {
    /// Cuts the file before a byte that is not zero: in half of all cases one of the last thousand, where a log has its newest records.
    fn truncate(&mut self, random: &mut Random) -> io::Result<Option<u64>> {
        let count = self.durable.used_bytes().count() as u64;
        let among = if random.once_in(2) {
            count.min(1000)
        } else {
            count
        };
        let Some(length) = self
            .durable
            .used_bytes()
            .nth((count - among + random.below(among)) as usize)
        else {
            return Ok(None);
        };
        self.mark_resized(u64::MAX, length);
        self.durable.resize(length);
        self.cache.set_len(length).and(Ok(Some(length)))
    }
}

impl Disk {
    /// Damages a file that `may_hit` allows, and returns it with the offset. Larger files are hit more often.
    pub(crate) fn damage(
        &mut self,
        harm: Harm,
        seed: u64,
        may_hit: &dyn Fn(&Path) -> bool,
    ) -> io::Result<Option<(PathBuf, u64)>> {
        let random = &mut Random::keyed(seed, "corruption");
        let (mut files, mut sum) = (Vec::new(), 0);
        for (path, (_, note)) in self.journal.names.iter().filter(|it| may_hit(it.0)) {
            let inode = self.inodes.get(&note.inode);
            sum += inode.map_or(0, |it| it.durable.used_bytes().count() as u64);
            files.push((sum, path, note.inode));
        }
        let place = random.below(sum);
        let file = files.into_iter().find(|it| it.0 > place);
        let Some((path, inode)) = file.and_then(|it| Some((it.1, self.inodes.get_mut(&it.2)?)))
        else {
            return Ok(None);
        };
        let offset = match harm {
            Harm::FlippedBit => inode.durable.corrupt(&inode.cache, random)?,
            Harm::Truncation => inode.truncate(random)?,
        };
        Ok(offset.map(|offset| (path.clone(), offset)))
    }
}
