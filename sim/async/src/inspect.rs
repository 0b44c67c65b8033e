//! State that a server shows to the invariants and the convergence check of its service.

use std::any::{Any, type_name};
use std::fmt;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use netsplit::{Cluster, InvariantViolation, Invariants, NodeId};

use crate::context::{NO_PROCESS, current};
use crate::members::Members;
use crate::process::AsyncProcess;
use crate::service::{Async, Service};

/// Shows a value to [`Service::after_step`] and [`Service::settled`], which find it with [`AsyncProcess::exposed`]. It replaces
/// the one before. Handles that share their state, such as an `Rc<RefCell<_>>` or a `watch::Receiver`, always show the present one.
///
/// These checks run outside of any process, where `Instant::now` and `elapsed` panic.
///
/// [`Members`] are for [`Service::membership`]. They replace only earlier `Members`, and no other value replaces them.
///
/// # Panics
/// Outside of a simulated process.
#[track_caller]
pub fn expose<T: 'static>(value: T) {
    let context = current().expect(NO_PROCESS);
    let value: Rc<dyn Any> = Rc::new(value);
    match value.downcast::<Members>() {
        Ok(members) => drop(context.members.replace(Some(members))),
        Err(other) => drop(context.exposed.replace(Some(other))),
    }
}

impl<S: Service> AsyncProcess<S> {
    /// The value that this process has shown with [`expose`]; `None` if there is none of this type, and from the step on in which
    /// the process ends. An ended process counts as up until its files are written back.
    ///
    /// # Panics
    /// If the value is an `Rc<T>` or an `Arc<T>`: an invariant that asks for `T` would silently check nothing.
    #[track_caller]
    #[must_use]
    pub fn exposed<T: 'static>(&self) -> Option<Rc<T>> {
        let value = self.context.exposed.borrow().clone();
        let value = value.filter(|_| self.ended.is_none())?;
        assert!(
            !value.is::<Rc<T>>() && !value.is::<Arc<T>>(),
            "the server exposes an `Rc` or `Arc` of `{}`: ask for that type, as in `exposed::<Rc<_>>()`",
            type_name::<T>()
        );
        value.downcast().ok()
    }
}

/// Memory of a service's invariants during one run.
#[derive(Default)]
pub struct Memory(Option<Box<dyn Any>>);

impl Memory {
    /// The value that is remembered, which is the default one at first.
    ///
    /// # Panics
    /// If a value of another type is remembered.
    pub fn get<T: Default + 'static>(&mut self) -> &mut T {
        let value = self.0.get_or_insert_with(|| Box::new(T::default()));
        let value = value.downcast_mut();
        value.expect("the invariants of a service have one type of memory")
    }
}

impl fmt::Debug for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Memory")
    }
}

/// Invariants of a mode of async code: those of its service.
#[derive(Debug)]
pub struct ServiceInvariants<S> {
    memory: Memory,
    service: PhantomData<fn() -> S>,
}

impl<S> Default for ServiceInvariants<S> {
    fn default() -> ServiceInvariants<S> {
        ServiceInvariants {
            memory: Memory::default(),
            service: PhantomData,
        }
    }
}

impl<S: Service> Invariants<Async<S>> for ServiceInvariants<S> {
    const NAMES: &'static [&'static str] = S::INVARIANTS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<Async<S>>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        S::after_step(cluster, server, &mut self.memory, found);
    }

    fn after_step_ready_made(
        &mut self,
        cluster: &impl Cluster<Async<S>>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        S::after_step_ready_made(cluster, server, &mut self.memory, found);
    }

    fn after_timeout(
        &mut self,
        cluster: &impl Cluster<Async<S>>,
        found: &mut Vec<InvariantViolation>,
    ) {
        S::after_timeout(cluster, found);
    }
}
