//! Recovery from disk, and the size of a majority.

use crate::process::Damage;

/// Reason why a node must not take part with the disk that it finds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum RecoveryError {
    /// The identity that the disk was formatted with is missing: the node would act as if it had promised nothing.
    Wiped,
    /// A record that was durable cannot be read, or is missing.
    Corrupt,
}

/// Records that survived, oldest first, on a disk that begins with an identity ([`crate::Process::format`]).
///
/// A torn record ends them: the crash cut that write short, and nothing that left the node rests on it.
///
/// # Errors
/// If the identity is missing or a record is corrupt.
pub fn readable<R>(
    disk: &[Result<R, Damage>],
    is_identity: fn(&R) -> bool,
) -> Result<impl Iterator<Item = &R>, RecoveryError> {
    match disk.first() {
        Some(Ok(record)) if is_identity(record) => {}
        Some(Err(Damage::Rotten)) => return Err(RecoveryError::Corrupt),
        _ => return Err(RecoveryError::Wiped),
    }
    let damage = disk.iter().find_map(|record| record.as_ref().err());
    if damage == Some(&Damage::Rotten) {
        return Err(RecoveryError::Corrupt);
    }
    Ok(disk.iter().map_while(|record| record.as_ref().ok()))
}

/// The smallest number of members that is more than half of them.
pub const fn majority(members: usize) -> usize {
    members / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records(disk: &[Result<u64, Damage>]) -> Result<Vec<u64>, RecoveryError> {
        Ok(readable(disk, |record| *record == 0)?.copied().collect())
    }

    #[test]
    fn readable_records_end_at_a_torn_one() {
        assert_eq!(records(&[Ok(0), Ok(7)]), Ok(vec![0, 7]));
        assert_eq!(records(&[Ok(0), Ok(7), Err(Damage::Torn)]), Ok(vec![0, 7]));
    }

    #[test]
    fn disk_without_identity_is_wiped() {
        assert_eq!(records(&[]), Err(RecoveryError::Wiped));
        assert_eq!(records(&[Ok(7)]), Err(RecoveryError::Wiped));
        assert_eq!(records(&[Err(Damage::Torn)]), Err(RecoveryError::Wiped));
    }

    #[test]
    fn disk_with_a_rotten_record_is_corrupt() {
        for disk in [
            &[Err(Damage::Rotten)][..],
            &[Ok(0), Err(Damage::Rotten), Ok(7)],
        ] {
            assert_eq!(records(disk), Err(RecoveryError::Corrupt));
        }
    }

    #[test]
    fn majority_is_more_than_half() {
        assert_eq!([1, 2, 3, 4, 5].map(majority), [1, 2, 2, 3, 3]);
    }
}
