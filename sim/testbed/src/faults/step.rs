//! Steps: operations that share the schedule of faults. They have no key, since `scenario` reads them from `[[step]]`.

use super::prelude::*;
use crate::load::StepAction;

impl Fault {
    /// A step by one of some clients, for these servers.
    pub(crate) fn step(by: Group, on: Vec<Target>, action: StepAction) -> Fault {
        let on = on.into_iter().map(|it| vec![it]).collect();
        Fault::Step { by, on, action }
    }
}

impl FaultSpec {
    /// Whether it is a `[[step]]`.
    pub fn is_step(&self) -> bool {
        matches!(self.kind, Fault::Step { .. })
    }
}

impl Behavior for &StepAction {
    fn describe(&self, on: Labels) -> String {
        let key = self.key.iter().map(ToString::to_string);
        let servers = self.servers.iter().map(ToString::to_string);
        let servers = servers.chain(on.0.iter().skip(1).cloned());
        let words = [self.operation.1.to_string()].into_iter();
        let words: Vec<String> = words.chain(key).chain(servers).collect();
        format!("{} invokes {}", &on[0], words.join(" "))
    }

    fn action(&self) -> FaultAction {
        FaultAction::Invoke((*self).clone())
    }
}
