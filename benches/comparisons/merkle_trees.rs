//! Comparison of registrations by Merkle search trees, which find differences by the hashes of their pages.
//!
//! A tree holds keys and hashes of values, and returns ranges of keys that differ. The values are in a map beside it, in
//! which those ranges are searched. Like the crate, this finds only registrations that the other side has; the registry's
//! comparison also finds those that it lacks. Only the ranges are put into messages.

use std::collections::BTreeMap;

use merkle_search_tree::MerkleSearchTree;
use merkle_search_tree::diff::diff;
use netsplit::kv::Value;
use netsplit_session_data::ids::{RegisterId, Stamp};

const VALUE: Value = Value { name: 1, bytes: 64 };

/// Id of a registration as bytes, in the same order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct RegistrationKey([u8; 12]);

impl RegistrationKey {
    fn of(id: RegisterId) -> RegistrationKey {
        let words = [id.service.0, id.client.number(), id.incarnation.0].map(u32::to_be_bytes);
        let mut name = [0; 12];
        name.copy_from_slice(words.as_flattened());
        RegistrationKey(name)
    }
}

impl AsRef<[u8]> for RegistrationKey {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// Registrations with their tree.
#[derive(Clone)]
pub(crate) struct HashedRegistrations {
    tree: MerkleSearchTree<RegistrationKey, Stamp>,
    registered: BTreeMap<RegistrationKey, (Stamp, Value)>,
}

impl HashedRegistrations {
    /// Makes a tree of these registrations.
    pub(crate) fn of(registered: &[(RegisterId, Stamp)]) -> HashedRegistrations {
        let mut held = HashedRegistrations {
            tree: MerkleSearchTree::default(),
            registered: BTreeMap::new(),
        };
        held.put(registered);
        held
    }

    /// Adds registrations, and updates the hashes.
    pub(crate) fn put(&mut self, registered: &[(RegisterId, Stamp)]) {
        for (id, stamp) in registered {
            let name = RegistrationKey::of(*id);
            self.tree.upsert(name, stamp);
            self.registered.insert(name, (*stamp, VALUE));
        }
        self.tree.root_hash();
    }

    /// Registrations of `other` that are missing here or differ.
    pub(crate) fn differing(
        &mut self,
        other: &mut HashedRegistrations,
    ) -> Vec<(RegistrationKey, Stamp, Value)> {
        if self.tree.root_hash() == other.tree.root_hash() {
            return Vec::new();
        }
        let mine = self
            .tree
            .serialise_page_ranges()
            .expect("all pages are hashed");
        let theirs = other
            .tree
            .serialise_page_ranges()
            .expect("all pages are hashed");
        let mut differing = Vec::new();
        for range in diff(mine, theirs) {
            let range = *range.start()..=*range.end();
            let mut mine = self.registered.range(range.clone()).peekable();
            for (name, (stamp, value)) in other.registered.range(range) {
                while mine.next_if(|(own, _)| *own < name).is_some() {}
                let own = mine.next_if(|(own, _)| *own == name);
                if own.is_none_or(|(_, (own, _))| own != stamp) {
                    differing.push((*name, *stamp, *value));
                }
            }
        }
        differing
    }
}
