//! The operator's request to stop, with the names of `tokio::signal`.
//!
//! A process that has listened once has to stop by itself: its `server` future returns. Until then the signal ends it. One that
//! does not stop in time is killed.

use std::future::poll_fn;
use std::io;
use std::task::Poll;

use crate::context::system;
use crate::waiter::add_waker;

/// Waits for the next request to stop.
///
/// # Errors
/// Never; tokio's can fail.
pub async fn ctrl_c() -> io::Result<()> {
    wait(None).await;
    Ok(())
}

/// Waits for a request after those that were `seen`, or after those of now; returns their number.
async fn wait(mut seen: Option<u64>) -> u64 {
    poll_fn(|cx| {
        system(|system| {
            let shutdown = &mut system.shutdown;
            shutdown.is_handled = true;
            let seen = *seen.get_or_insert(shutdown.requests);
            if shutdown.requests > seen {
                return Poll::Ready(shutdown.requests);
            }
            add_waker(&mut shutdown.waiting, cx.waker());
            Poll::Pending
        })
    })
    .await
}

/// Signals of Unix.
pub mod unix {
    use std::io;

    use crate::context::system;

    /// A signal. The simulation sends SIGTERM and SIGINT alike.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub struct SignalKind(bool);

    impl SignalKind {
        /// SIGTERM.
        #[must_use]
        pub const fn terminate() -> SignalKind {
            SignalKind(true)
        }

        /// SIGINT.
        #[must_use]
        pub const fn interrupt() -> SignalKind {
            SignalKind(true)
        }

        /// SIGHUP, which is never sent.
        #[must_use]
        pub const fn hangup() -> SignalKind {
            SignalKind(false)
        }
    }

    /// Listener for a signal.
    #[derive(Debug)]
    pub struct Signal {
        is_sent: bool,
        seen: u64,
    }

    /// Listens for a signal from now on.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub fn signal(kind: SignalKind) -> io::Result<Signal> {
        let seen = system(|system| {
            system.shutdown.is_handled |= kind.0;
            system.shutdown.requests
        });
        Ok(Signal {
            is_sent: kind.0,
            seen,
        })
    }

    impl Signal {
        /// Waits for the next signal.
        pub async fn recv(&mut self) -> Option<()> {
            if !self.is_sent {
                std::future::pending::<()>().await;
            }
            self.seen = super::wait(Some(self.seen)).await;
            Some(())
        }
    }
}
