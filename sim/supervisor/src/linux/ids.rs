//! The user and the group of a process. They protect nothing: every file belongs to whoever looks at it.

/// Stands for an id that a call leaves as it is.
pub(crate) const UNCHANGED: u32 = u32::MAX;

#[derive(Clone, Copy)]
pub(crate) struct Ids {
    /// The real, the effective and the saved id, of the user and of the group.
    pub(crate) all: [[u32; 3]; 2],
    /// Whether it has been root, and has asked to keep its capabilities until it executes another program.
    pub(crate) keeps_privileges: bool,
}

impl Ids {
    pub(crate) fn of(owner: [u32; 2]) -> Ids {
        Ids {
            all: owner.map(|id| [id; 3]),
            keeps_privileges: false,
        }
    }

    /// The effective user and group.
    pub(crate) fn owner(self) -> [u32; 2] {
        self.all.map(|ids| ids[1])
    }

    pub(crate) fn is_root(self) -> bool {
        self.owner()[0] == 0 || self.keeps_privileges
    }

    /// Sets the ids of the user (0) or of the group (1), as setresuid(2) does. Returns whether that is permitted.
    pub(crate) fn set(&mut self, kind: usize, new: [u32; 3]) -> bool {
        let (is_root, old) = (self.is_root(), self.all[kind]);
        let is_permitted = is_root || new.iter().all(|id| *id == UNCHANGED || old.contains(id));
        for (id, new) in self.all[kind].iter_mut().zip(new) {
            if is_permitted && new != UNCHANGED {
                *id = new;
            }
        }
        is_permitted
    }
}
