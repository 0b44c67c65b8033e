//! The names that ids of nodes refer to. The table only grows, so an id keeps its name in every thread.

use std::sync::{PoisonError, RwLock};

use crate::SortedMap;

struct Table {
    names: Vec<&'static str>,
    indexes: SortedMap<&'static str, u32>,
}

static TABLE: RwLock<Table> = RwLock::new(Table {
    names: Vec::new(),
    indexes: SortedMap::new(),
});

/// The index of a name. A new name gets none if the table has `most` names.
pub(super) fn index(name: &str, most: u32) -> Option<u32> {
    let mut table = TABLE.write().unwrap_or_else(PoisonError::into_inner);
    if let Some(index) = table.indexes.get(name) {
        return Some(*index);
    }
    let index = Some(table.names.len() as u32).filter(|index| *index < most)?;
    let name: &'static str = name.to_owned().leak();
    table.names.push(name);
    table.indexes.insert(name, index);
    Some(index)
}

/// The name with an index that [`index`] has returned.
pub(super) fn name(index: u32) -> &'static str {
    TABLE.read().unwrap_or_else(PoisonError::into_inner).names[index as usize]
}
