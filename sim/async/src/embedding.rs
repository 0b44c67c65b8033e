//! What another host than the world needs to know of a process.

use std::cell::RefCell;
use std::rc::Rc;

use netsplit::StreamId;

use crate::context::current;
use crate::process::AsyncProcess;
use crate::service::Service;

impl<S: Service> AsyncProcess<S> {
    /// What [`Outbox::shared`](netsplit::Outbox::shared) has given the process that runs now.
    #[doc(hidden)]
    pub fn shared<T: 'static>() -> Option<Rc<RefCell<T>>> {
        current()?.shared.clone()?.downcast().ok()
    }

    /// The own port and the remote one of the connection that a stream carries.
    pub fn ports(&self, stream: StreamId) -> Option<(u16, u16)> {
        let mut system = self.context.system.borrow_mut();
        let connection = system.network.connection(stream)?;
        Some((connection.local.port(), connection.remote.port()))
    }
}
