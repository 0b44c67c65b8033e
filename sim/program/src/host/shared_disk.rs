//! The storage of containers that share mounts, directly or through others.
//!
//! What one of them does depends on the inputs of all. So they are one [recording](super::recording), and are copied together.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use netsplit::sorted::SharedSort;
use netsplit::{NodeId, Time};
use netsplit_supervisor::{Directory, MountKind, MountPoint, Root, Sharer};
use netsplit_testbed::world::director::DiskSharers;

use crate::container::Files;
use crate::system::description::Description;

/// What a shared storage begins with.
#[derive(Clone, Hash)]
pub(super) struct Plan {
    root: Root,
    /// The folders that begin empty, each before those within it.
    folders: BTreeSet<PathBuf>,
    limit_bytes: u64,
    pub(super) sharers: Vec<Sharer>,
}

/// What a run knows of a shared storage.
pub(super) struct SharedDisk {
    /// A node's number as a [`Sharer`] is its index among the nodes.
    pub(super) sharers: RefCell<DiskSharers>,
    pub(super) plan: Plan,
    /// How many of its power losses the files show.
    pub(super) power_losses: Cell<u32>,
    /// When each node has last started with a wiped disk.
    pub(super) wiped: RefCell<BTreeMap<NodeId, Time>>,
    /// How often one of its users has had a sync fail.
    pub(super) failed_syncs: Cell<u32>,
    /// Whether a fault has wiped or corrupted it, or left it without what was reported as synced.
    pub(super) is_damaged: Cell<bool>,
}

fn files(system: &Description, node: NodeId) -> Option<&Files> {
    let container = system.servers.get(&node)?.first()?.container.as_ref()?;
    Some(&container.files)
}

/// The nodes that have a storage in common with one, in their order. There are none if it has no shared mount.
fn sharers(system: &Description, node: NodeId) -> Vec<NodeId> {
    let tops = |node| {
        files(system, node)
            .into_iter()
            .flat_map(|files| &files.shared)
            .map(|mount| &mount.top)
    };
    let mut known = BTreeSet::from_iter(tops(node));
    loop {
        let servers = system.servers.keys().copied();
        let nodes =
            Vec::from_iter(servers.filter(|node| tops(*node).any(|top| known.contains(top))));
        let before = known.len();
        known.extend(nodes.iter().copied().flat_map(tops));
        if known.len() == before {
            return nodes;
        }
    }
}

/// Sorts nodes as Compose creates them: each after those that it depends on or takes volumes from.
fn in_order_of_creation(system: &Description, nodes: &[NodeId]) -> Vec<NodeId> {
    let mut depths = BTreeMap::<&str, usize>::new();
    for _ in 0..system.services.len() {
        let mut has_changed = false;
        for service in system.services.values() {
            let awaited = service.depends_on.iter().map(|(name, _)| name);
            let earlier = awaited.chain(service.volumes_from.iter().map(|(name, _)| name));
            let depth = earlier
                .filter_map(|name| Some(depths.get(&**name)? + 1))
                .max()
                .unwrap_or(0);
            has_changed |= depths.insert(&service.name, depth) != Some(depth);
        }
        if !has_changed {
            break;
        }
    }
    let mut nodes = nodes.to_vec();
    nodes.shared_sort_by_key(|node| depths.get(&*system.services.get(node)?.name).copied());
    nodes
}

impl Plan {
    /// A volume gets the files of the first image that has any at its target.
    fn new(system: &Description, sharers: &DiskSharers) -> Option<Plan> {
        let nodes = in_order_of_creation(system, &sharers.nodes);
        let all = Vec::from_iter(nodes.iter().filter_map(|node| files(system, *node)));
        let (mut root, mut folders) =
            (Root::new(all.first()?.root.folder.clone()), BTreeSet::new());
        let attributes = all.iter().flat_map(|files| files.root.attributes.iter());
        root.attributes = Arc::new(attributes.map(|(file, own)| (*file, *own)).collect());
        let mounts = || all.iter().flat_map(|files| &files.shared);
        for mount in mounts() {
            let is_known = root.targets().any(|top| top == mount.top);
            match &mount.origin {
                _ if is_known => {}
                _ if mount.is_in_memory => root.points.push(MountPoint {
                    size_bytes: mount.size_bytes,
                    ..MountPoint::new(&mount.top, MountKind::Memory)
                }),
                Some(origin) => root.mounts.push((mount.top.clone(), origin.clone())),
                None => {}
            }
        }
        for mount in mounts() {
            let is_filled = root.mounts.iter().any(|(top, _)| *top == mount.top);
            folders.extend((!is_filled).then(|| mount.top.clone()));
            folders.extend(mount.empty_folder.clone());
        }
        let sharer = |(number, node)| Sharer {
            number,
            is_driver: sharers.drivers.contains(node),
        };
        Some(Plan {
            root,
            folders,
            limit_bytes: nodes.iter().map(|node| system.disk_bytes(*node)).max()?,
            sharers: sharers.nodes.iter().enumerate().map(sharer).collect(),
        })
    }

    pub(super) fn make(&self) -> io::Result<Directory> {
        let storage = Directory::for_sharing(self.root.clone());
        storage.set_limit(self.limit_bytes);
        self.reset(&storage)?;
        storage.take_accesses();
        Ok(storage)
    }

    /// Leaves in a storage only what it begins with.
    pub(super) fn reset(&self, storage: &Directory) -> io::Result<()> {
        storage.wipe()?;
        (self.folders.iter()).try_for_each(|folder| storage.put_folder(folder))
    }
}

impl SharedDisk {
    /// That of a node, if it has one.
    pub(super) fn of(system: &Description, node: NodeId) -> Option<SharedDisk> {
        let nodes = Some(sharers(system, node)).filter(|nodes| !nodes.is_empty())?;
        let drivers = nodes.iter().filter(|node| system.class(**node).is_driver);
        let sharers = DiskSharers {
            drivers: drivers.copied().collect(),
            users: Vec::new(),
            nodes,
        };
        Some(SharedDisk {
            plan: Plan::new(system, &sharers)?,
            sharers: sharers.into(),
            power_losses: Cell::new(0),
            wiped: RefCell::default(),
            failed_syncs: Cell::new(0),
            is_damaged: Cell::new(false),
        })
    }
}
