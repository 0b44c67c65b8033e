//! All of tokio, and the few further names that `netsplit-test` has. They cost nothing here. Your own dependency on tokio chooses its
//! features.
//!
//! A service takes this crate in production, and `netsplit_test` under `#[cfg(test)]`:
//!
//! ```
//! use netsplit_tokio as rt;
//!
//! rt::role("leader");
//! let (sender, mut receiver): (_, rt::sync::mpsc::Receiver<u8>) = rt::queue::channel("outbox", 64);
//! sender.try_send(7).expect("it has room");
//! assert_eq!(receiver.try_recv(), Ok(7));
//! ```

pub use tokio::*;

/// tokio's channels, with a name by which a test lets them lose their items.
pub mod queue {
    pub use tokio::sync::mpsc::{Receiver, Sender, UnboundedReceiver, UnboundedSender, error};

    /// [`tokio::sync::mpsc::channel`].
    #[must_use]
    pub fn channel<T: 'static>(_name: &'static str, capacity: usize) -> (Sender<T>, Receiver<T>) {
        tokio::sync::mpsc::channel(capacity)
    }

    /// [`tokio::sync::mpsc::unbounded_channel`].
    #[must_use]
    pub fn unbounded_channel<T: 'static>(
        _name: &'static str,
    ) -> (UnboundedSender<T>, UnboundedReceiver<T>) {
        tokio::sync::mpsc::unbounded_channel()
    }
}

/// Tells a test the role of this server.
pub fn role(_name: &'static str) {}

/// Tells a test that something has happened.
pub fn event(_name: &'static str) {}

/// Lets a test show a part of the state of this server.
pub fn show<T: std::fmt::Debug>(_name: &'static str, _state: impl Fn() -> T + 'static) {}
