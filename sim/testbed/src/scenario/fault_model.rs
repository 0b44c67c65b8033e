//! The options that keep a mode from surviving a fault.
//!
//! As for [disabled guarantees](super::disabled_guarantees), they are found by asking the mode again with other options.

use netsplit::{Config, FaultModel, Mode};
use serde::Deserialize;
use serde_json::Value;

use super::disabled_guarantees::is_valid;
use super::option_remedy;
use crate::faults::Remedy;
use crate::panics;

/// Changes of the options with which the fault model of the mode `permits` a fault; none if no option is in the way.
pub(super) fn remedy<M: Mode>(
    config: &Config<M>,
    permits: &dyn Fn(&FaultModel) -> bool,
) -> Option<Remedy> {
    let restores = |options: &Value, must_be_valid: bool| {
        let options = M::Options::deserialize(options).ok();
        let mut is_permitted = false;
        if let Some(options) = options.filter(|it| !must_be_valid || is_valid::<M>(it)) {
            let servers = config.servers.clone();
            let other = Config { servers, options };
            panics::of(&mut || is_permitted = permits(&M::fault_model(&other)));
        }
        is_permitted
    };
    let [options, defaults] = [&config.options, &M::Options::default()]
        .map(|it| serde_json::to_value(it).unwrap_or_default());
    let changes = option_remedy::find(&options, &defaults, &restores);
    (!changes.is_empty()).then(|| Remedy {
        cause: option_remedy::causes(&changes),
        advice: option_remedy::advice(&changes),
    })
}
