//! A service as a mode of the command line, all of whose runs execute on madsim.

use std::marker::PhantomData;

use netsplit_testbed::generate::{Overrides, ScenarioGenerator};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{ModeInfo, Scenario, ScenarioError};
use netsplit_testbed::world::runtime::Backend;
use netsplit_testbed::{AnyMode, Source};

use crate::service::{Guest, Service};
use crate::unsupported;

/// The mode of a service: `Madsim::new(Store)`.
///
/// Its scenarios always run on madsim, with `--host madsim` or without it.
pub struct Madsim<S>(PhantomData<fn() -> S>);

impl<S: Service> Madsim<S> {
    /// The mode of a service.
    #[must_use]
    pub fn new(_: S) -> Madsim<S> {
        Madsim(PhantomData)
    }
}

netsplit::generic_marker!(Madsim);

impl<S: Service> AnyMode for Madsim<S> {
    fn info(&self) -> ModeInfo {
        let mut info = ModeInfo::of::<Guest<S>>();
        info.refuses_bench = Some("madsim simulates no processor time, bandwidth or disk latency");
        info.amend_description = |sections| {
            // The only kind of message is internal.
            sections.retain(|(heading, _)| *heading != "messages");
            sections.push(("faults that are refused", unsupported::faults()));
        };
        info
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        unsupported::check(source)?;
        let mut scenario = Scenario::<Guest<S>>::read(source)?;
        if let Some(refusal) = Backend::Madsim.refuses(&scenario.network) {
            return Err(unsupported::latency(source, &refusal));
        }
        scenario.backend = Some(Backend::Madsim);
        Ok(Box::new(scenario))
    }

    fn generator(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<ScenarioGenerator, ScenarioError> {
        Ok(ScenarioGenerator::new(self.info(), seed, overrides).edited(unsupported::leave_out))
    }
}
