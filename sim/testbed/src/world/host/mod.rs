//! Machines, with their clocks, processors, disks and timers: the effect of faults on a flush or a step is decided here.

pub mod clock;
pub mod cpu;
pub mod disk;
pub(super) mod lifecycle;
pub(super) mod machine;
pub(super) mod timers;
