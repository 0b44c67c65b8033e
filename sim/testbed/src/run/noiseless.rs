//! Bounds in time of a scenario that has packet faults under `[network]`.
//!
//! Those faults never end, and with enough bad luck they make any request late. So no run that has them can judge a bound in time. Some
//! seeds are therefore run once more without them.

use netsplit::Violation;

use super::claims::{ClaimKind, Claims};
use super::tested::Tested;
use super::{Run, RunOptions, Runnable};

/// One seed in so many is run again.
const SHARE: usize = 4;

/// Runs seeds without the packet faults, if those have suspended a bound, and adds what they have judged. Returns the claims of the bounds
/// for which the backend allows no such run.
///
/// # Errors
/// The first seed with a violation, and that violation.
pub(super) fn judge(
    scenario: &dyn Runnable,
    runs: &[Run],
    tested: &mut Tested,
) -> Result<Claims, (u64, Box<Violation>)> {
    let (setup, mut suspended) = (scenario.setup(), Claims::default());
    tested.add_suspended_bounds(setup, &mut suspended);
    // Code that brings its own network takes the faults from the scenario.
    let has_own_network = setup.backend.is_some_and(|backend| !backend.can_stop());
    if !suspended.has(ClaimKind::Enabled) || setup.expect.has_optional_faults {
        return Ok(Claims::default());
    } else if has_own_network {
        return Ok(suspended);
    }
    for seed in runs.iter().step_by(SHARE).map(|run| run.seed) {
        let options = RunOptions {
            is_noiseless: true,
            ..RunOptions::default()
        };
        let mut run = scenario.start(seed, options).finish();
        if !run.violations.is_empty() {
            return Err((seed, Box::new(run.violations.swap_remove(0))));
        }
        tested.add_guarantees_of(&run.tested);
    }
    Ok(Claims::default())
}
