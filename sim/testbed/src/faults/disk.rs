//! Faults of writes, flushes and reads.

use netsplit::FileError;
use netsplit_format::alternatives::Disks;

use super::prelude::*;

kinds! {
    slow_disk: Disk => |reader, it| read(reader, &it.on, DiskFault::Slow(reader.factor(&it.factor)?)),
        does = &[(Dulls, 1)], aim = slow_down, generate = |sampler| sampler.slowdown();
    stall_disk: Disk => |reader, on| read(reader, on, DiskFault::Stalled), does = &[(Dulls, 1)], timing = Timing::Flapping;
    fail_writes: Disk => |reader, on| read_error(reader, on, FileError::Write, Some(DiskFault::FailingWrites));
    disk_full: Disk => |reader, on| read_error(reader, on, FileError::Full, Some(DiskFault::Full));
    // A program may give up a disk whose sync has failed, so repetitions would take one server after another.
    failed_fsync: Disk => |reader, on| read_error(reader, on, FileError::Sync, Some(DiskFault::FailedFsync)),
        may_repeat = |system| !system.mode.runs_programs;
    fail_reads: Disk => |reader, on| read_error(reader, on, FileError::Read, None), is_possible = |system| system.mode.hosts_programs;
    lying_fsync: Disk => |reader, on| read(reader, on, DiskFault::LyingFsync),
        is_possible = |system| system.fault_model.lying_flushes, loses_data = true;
    reorder_flushes: Disk => |reader, on| read(reader, on, DiskFault::ReorderedFlushes),
        is_possible = |system| system.mode.compares_flushes;
}

/// Kind of disk fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskFault {
    /// A flush takes this many times as long.
    Slow(u32),
    /// No flush finishes.
    Stalled,
    /// Writes fail.
    FailingWrites,
    /// Writes fail because the disk is full.
    Full,
    /// Flushes fail.
    FailedFsync,
    /// Flushes are reported as done, and are not.
    LyingFsync,
    /// Flushes are reported out of order.
    ReorderedFlushes,
}

fn read(reader: &Reader, names: &Spanned<Names>, fault: DiskFault) -> Read {
    let on = reader.group(names)?;
    let lies = fault == DiskFault::LyingFsync && !has_only_clients(&on);
    if lies && !reader.within.fault_model.lying_flushes {
        let fault = ("a lying fsync", "Its `fault_model` allows none.");
        return Err(reader.beyond_fault_model(names.span(), fault, &|it| it.lying_flushes));
    }
    Ok(Fault::Disk { on, fault })
}

/// Reads a fault that may be limited to some files. `whole` is the fault of a whole disk, if the world has one.
fn read_error(
    reader: &Reader,
    disks: &Spanned<Disks>,
    error: FileError,
    whole: Option<DiskFault>,
) -> Read {
    let all = |names: &Vec<String>| Spanned::new(disks.span(), Names(names.clone()));
    let (on, files) = match (disks.get_ref(), whole) {
        (Disks::Whole(names), Some(fault)) => return read(reader, &all(names), fault),
        _ if !reader.mode.hosts_programs => {
            let message = format!("{} has no real servers", reader.mode.name);
            let help = "`files` and `fail_reads` are for the mode `system`";
            return Err(reader.at(disks.span(), message).help(help));
        }
        (Disks::Whole(names), None) => (reader.group(&all(names))?, ALL_FILES),
        (Disks::Files(some), _) => (reader.group(&some.on)?, &**some.files.get_ref()),
    };
    let files = files.to_owned();
    Ok(Fault::Files { on, error, files })
}

const ALL_FILES: &str = "*";

/// An error on the files that a pattern names.
pub(super) struct Files<'a>(pub(super) FileError, pub(super) &'a str);

impl Behavior for Files<'_> {
    fn describe(&self, on: Labels) -> String {
        let what = match self.0 {
            FileError::Full => "had no space for",
            FileError::Write => "could not write",
            FileError::Sync => "could not sync",
            FileError::Read => "could not read",
        };
        let files = if self.1 == ALL_FILES {
            "its files"
        } else {
            self.1
        };
        format!("{} {what} {}", &on[0], files.escape_debug())
    }

    fn action(&self) -> FaultAction {
        FaultAction::Files(self.0, self.1.to_owned())
    }
}

impl Behavior for DiskFault {
    fn describe(&self, on: Labels) -> String {
        let fault = match self {
            DiskFault::Slow(factor) => &format!("is slow by a factor of {factor}"),
            DiskFault::Stalled => "stalls",
            DiskFault::FailingWrites => "fails writes",
            DiskFault::Full => "is full",
            DiskFault::FailedFsync => "fails flushes",
            DiskFault::LyingFsync => "reports flushes that did not happen",
            DiskFault::ReorderedFlushes => "reports flushes out of order",
        };
        format!("disk of {} {fault}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::Disk(*self)
    }
}
