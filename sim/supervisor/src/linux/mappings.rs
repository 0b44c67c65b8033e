//! The mappings of a process, as the kernel lists them.

use std::ops::Range;
use std::path::{Path, PathBuf};

use super::Machine;
use super::failure::Result;
use super::tracee::Tracee;

pub(crate) struct Mapping {
    pub(crate) addresses: Range<u64>,
    pub(crate) is_writable: bool,
    pub(crate) is_shared: bool,
    /// Where it begins in its file.
    pub(crate) offset: u64,
    pub(crate) real_inode: u64,
    pub(crate) path: PathBuf,
}

impl Mapping {
    fn parse(line: &str) -> Option<Self> {
        let [addresses, access, offset, _, inode, path] = Vec::from_iter(line.splitn(6, ' '))[..]
        else {
            return None;
        };
        let number = |text| u64::from_str_radix(text, 16).ok();
        let (start, end) = addresses.split_once('-')?;
        Some(Self {
            addresses: number(start)?..number(end)?,
            is_writable: access.contains('w'),
            is_shared: access.contains('s'),
            offset: number(offset)?,
            real_inode: inode.parse().ok()?,
            path: path.trim_start().into(),
        })
    }
}

impl Tracee {
    pub(crate) fn mappings(&self) -> Result<Vec<Mapping>> {
        let maps = std::fs::read(format!("/proc/{}/maps", self.pid()))?;
        let maps = String::from_utf8_lossy(&maps);
        Ok(maps.lines().filter_map(Mapping::parse).collect())
    }
}

impl Machine {
    /// The mappings of the node's own files that overlap so many bytes from an address on, with the guest's paths.
    pub(super) fn own_mappings(&self, address: u64, length: u64) -> Result<Vec<Mapping>> {
        let Some(root) = self.overlay.0.existing() else {
            return Ok(Vec::new());
        };
        let (root, end) = (std::fs::canonicalize(root)?, address.saturating_add(length));
        let own = |mapping: Mapping| {
            let path = Path::new("/").join(mapping.path.strip_prefix(&root).ok()?);
            let overlaps = mapping.addresses.start < end && address < mapping.addresses.end;
            overlaps.then_some(Mapping { path, ..mapping })
        };
        let all = self.tracee().mappings()?;
        Ok(all.into_iter().filter_map(own).collect())
    }
}
