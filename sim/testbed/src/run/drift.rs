//! The clocks of a scenario, as checkers allow for them.

use netsplit::Span;

use crate::setup::Setup;
use crate::setup::resources::ClockSetup;
use netsplit_checkers::Checkers;
use netsplit_checkers::profile::Drift;

impl Drift for ClockSetup {
    fn on_slowest(&self, span: Span) -> Span {
        ClockSetup::on_slowest(*self, span)
    }

    fn on_fastest(&self, span: Span) -> Span {
        ClockSetup::on_fastest(*self, span)
    }
}

impl Setup {
    /// Takes the checkers of the mode, and binds them to the clocks and the members of the scenario.
    pub(crate) fn declare(&mut self, mut checkers: Checkers) {
        checkers.allow_drift(&self.clock);
        if let Some(terms) = &self.membership {
            checkers.add_membership(terms);
        }
        self.checkers = checkers.into();
    }
}
