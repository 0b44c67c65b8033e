//! Lets time pass for a thread that reads a clock again and again by a system call or by `rdtsc`. The vDSO has a count of its own.
//!
//! Many programs read a clock often while they work, and must not become slow in simulated time. A loop that waits for a time reads
//! it at one place, and must take few stops. So a thread is held more often once it has long read the clock at one place only.

use super::Machine;

/// A thread is held for a millisecond after so many readings without a wait, and after so many in a loop.
const READINGS_OF_WORK: u32 = 256;
const READINGS_OF_LOOP: u32 = 16;
/// So many readings at one place are a loop.
const LEAST_ROUNDS: u32 = 1024;

/// The readings of a thread since it last waited of its own accord.
#[derive(Clone, Copy, Default)]
pub(crate) struct Readings {
    /// Those since it was last held.
    count: u32,
    /// The instruction pointer and the stack pointer of the last one, and how many in a row have had these.
    place: [u64; 2],
    rounds: u32,
}

impl Machine {
    /// Counts a reading of the current thread. Returns whether the thread is to be held.
    pub(super) fn count_reading(&mut self) -> bool {
        let thread = self.thread_mut();
        let (registers, readings) = (&thread.registers, &mut thread.readings);
        let place = [registers.instruction_pointer(), registers.stack_pointer()];
        let is_again = std::mem::replace(&mut readings.place, place) == place;
        readings.rounds = readings.rounds.saturating_add(1) * u32::from(is_again);
        readings.count += 1;
        let most = match readings.rounds {
            ..LEAST_ROUNDS => READINGS_OF_WORK,
            _ => READINGS_OF_LOOP,
        };
        let is_due = readings.count >= most;
        if is_due {
            readings.count = 0;
        }
        is_due
    }

    /// The same for the call that is being answered, after which the thread may be held.
    pub(super) fn reading(&mut self) -> &mut Self {
        if self.count_reading() {
            self.hold_after_call();
        }
        self
    }
}
