//! Faults of writes and flushes.

use super::prelude::*;

kinds! {
    slow_disk: Disk => |reader, it| read(reader, &it.on, DiskFault::Slow(reader.factor(&it.factor)?)),
        does = &[(Dulls, 1)], aim = slow_down, generate = |sampler| sampler.slowdown();
    stall_disk: Disk => |reader, on| read(reader, on, DiskFault::Stalled), does = &[(Dulls, 1)], timing = Timing::Flapping;
    fail_writes: Disk => |reader, on| read(reader, on, DiskFault::FailingWrites);
    disk_full: Disk => |reader, on| read(reader, on, DiskFault::Full);
    // A program may give up a disk whose sync has failed, so repetitions would take one server after another.
    failed_fsync: Disk => |reader, on| read(reader, on, DiskFault::FailedFsync), may_repeat = |system| !system.mode.runs_programs;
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
