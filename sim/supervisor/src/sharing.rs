//! Storage that several nodes have. It is a [`Directory`] of its own, to which the [shared mounts](crate::MountKind::Shared) of each lead.

use std::path::{Path, PathBuf};

use crate::{Directory, DiskAccess, FileEvent, Loss};

/// A node among those that have one storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Sharer {
    /// What tells it from the others.
    pub number: usize,
    /// Whether it only tests the others. No power loss then takes what it writes.
    pub is_driver: bool,
}

/// What the guests of a shared storage mean for each other. Each node is given by its [`Sharer::number`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharedNews {
    /// The nodes that need a step, since another has given up a lock or has changed a file that they watch.
    pub woken: Vec<usize>,
    /// The nodes that have made or seen a change that a power loss can undo. None of them may run through such a loss.
    pub users: Vec<usize>,
}

impl Directory {
    /// The path by which its guests know one of the shared storage, if they have it.
    pub(crate) fn visible_path(&self, shared: &Path) -> Option<PathBuf> {
        self.ledger().root()?.paths_of_shared(shared).next()
    }

    fn show(&self, shared: &mut PathBuf) {
        if let Some(path) = self.visible_path(shared) {
            *shared = path;
        }
    }

    /// Takes the accesses to the shared storage, which are those of the node that has run last.
    pub(crate) fn take_shared_accesses(&self) -> Vec<DiskAccess> {
        let storage = self.shared_storage();
        let mut accesses = storage.map(Self::take_accesses).unwrap_or_default();
        for access in &mut accesses {
            if let DiskAccess::Write(path, _)
            | DiskAccess::Refused(path)
            | DiskAccess::Sync(path, _)
            | DiskAccess::Rename(path) = access
            {
                self.show(path);
            }
        }
        accesses
    }

    /// The same for its story.
    pub(crate) fn take_shared_story(&self) -> Vec<FileEvent> {
        let storage = self.shared_storage();
        let mut story = storage.map(Self::take_story).unwrap_or_default();
        for event in &mut story {
            match event {
                FileEvent::Rename(one, other) | FileEvent::Loss(one, Loss::Rename(other, _)) => {
                    self.show(one);
                    self.show(other);
                }
                FileEvent::Create(path)
                | FileEvent::CreateFolder(path)
                | FileEvent::Remove(path)
                | FileEvent::Write(path, _)
                | FileEvent::Punch(path, _)
                | FileEvent::Resize(path, _)
                | FileEvent::Sync(path)
                | FileEvent::Loss(path, _) => self.show(path),
                FileEvent::WriteBack => {}
            }
        }
        story
    }
}
