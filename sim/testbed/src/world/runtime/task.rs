//! Tasks of madsim, and the events that they hand to the simulation.

use std::pin::Pin;
use std::sync::Arc;

use crate::world::scheduler::AnyEvent;

/// Event that is on its way to the simulation, and counted until it is there.
pub(super) struct PendingEvent {
    pub(super) event: AnyEvent,
    _counted: Arc<()>,
}

impl PendingEvent {
    pub(super) fn new(event: AnyEvent, counted: Arc<()>) -> PendingEvent {
        let _counted = counted;
        PendingEvent { event, _counted }
    }
}

/// Boxes a task, so that madsim's executor is compiled once and not for each task.
pub(super) fn task(
    work: impl Future<Output = ()> + Send + 'static,
) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(work)
}
