//! Pauses of processes.

use super::prelude::*;

kinds! {
    pause: Processes => |reader, on| reader.group(on).map(Fault::Pause),
        comes_with = &[], does = &[(TakesAway, 1), (Dulls, 2)], generate = |sampler| sampler.target_or_client(), timing = Timing::Flapping;
}

pub(super) struct Pause;

impl Behavior for Pause {
    fn describe(&self, on: Labels) -> String {
        format!("pause {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::Pause
    }
}
