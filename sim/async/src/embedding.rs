//! What another host than the world needs to know of a process.

use std::cell::RefCell;
use std::rc::Rc;

use netsplit::{NodeId, StreamId};

use crate::class::{Class, node_classes};
use crate::context::current;
use crate::process::AsyncProcess;
use crate::service::Service;

impl<S: Service> AsyncProcess<S> {
    /// What [`Outbox::shared`](netsplit::Outbox::shared) has given the process that runs now.
    #[doc(hidden)]
    pub fn shared<T: 'static>() -> Option<Rc<RefCell<T>>> {
        current()?.shared.clone()?.downcast().ok()
    }

    /// The same for this process, also between its steps.
    #[doc(hidden)]
    pub fn shared_with<T: 'static>(&self) -> Option<Rc<RefCell<T>>> {
        self.context.shared.clone()?.downcast().ok()
    }

    /// The role that it has reported, as an index among those of the scenario, and its rank.
    #[doc(hidden)]
    pub fn reported_role(&self) -> Option<(usize, u64)> {
        let role = self
            .context
            .reports
            .borrow()
            .role
            .filter(|_| self.ended.is_none());
        role.map(|(event, rank)| (event.kind, rank))
    }

    /// Its node.
    #[doc(hidden)]
    pub fn id(&self) -> NodeId {
        self.context.me
    }

    /// The own port and the remote one of the connection that a stream carries.
    pub fn ports(&self, stream: StreamId) -> Option<(u16, u16)> {
        let mut system = self.context.system.borrow_mut();
        let connection = system.network.connection(stream)?;
        Some((connection.local.port(), connection.remote.port()))
    }
}

/// The letter in the names of the servers of the first of these classes.
pub fn first_letter(classes: &[Class]) -> Option<char> {
    Some(node_classes(classes).ok()?.first()?.letter)
}
