//! tokio's channels with a name, whose waiting items the fault `drop_queue` loses. In production `netsplit_tokio::queue` has tokio's own.
//!
//! The senders are tokio's. A lost item keeps its place in the channel until the receiver passes it.

use std::collections::BTreeSet;
use std::fmt;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, ready};

use netsplit_async::{Backlog, Reports};
use tokio::sync::mpsc;
pub use tokio::sync::mpsc::{Sender, UnboundedSender, error};

use self::error::TryRecvError;
use crate::reported;

/// A channel for so many items, as [`mpsc::channel`]. Several of one server may share a name.
#[must_use]
pub fn channel<T: 'static>(name: &'static str, capacity: usize) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::channel(capacity);
    (sender, Receiver(named(name, receiver)))
}

/// A channel without a limit, as [`mpsc::unbounded_channel`].
#[must_use]
pub fn unbounded_channel<T: 'static>(
    name: &'static str,
) -> (UnboundedSender<T>, UnboundedReceiver<T>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    (sender, UnboundedReceiver(named(name, receiver)))
}

/// A receiver of tokio, and which of its items are lost.
struct Lossy<R> {
    receiver: R,
    /// The number of items that it has given so far, which is that of the next.
    taken: usize,
    lost: BTreeSet<usize>,
}

impl<R> Lossy<R> {
    /// Counts an item of the receiver, and returns whether it is lost.
    fn passes_lost(&mut self) -> bool {
        self.taken += 1;
        self.lost.remove(&(self.taken - 1))
    }
}

/// The world's handle, which does not keep the channel open.
struct Handle<R>(Weak<Mutex<Lossy<R>>>);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn named<R: 'static>(name: &'static str, receiver: R) -> Arc<Mutex<Lossy<R>>>
where
    Handle<R>: Backlog,
{
    let lossy = Arc::new(Mutex::new(Lossy {
        receiver,
        taken: 0,
        lost: BTreeSet::new(),
    }));
    reported::queue(name);
    Reports::change(|it| it.add_queue(name, Rc::new(Handle(Arc::downgrade(&lossy)))));
    lossy
}

macro_rules! receiver {
    ($name:ident) => {
        #[doc = concat!("As [`mpsc::", stringify!($name), "`].")]
        pub struct $name<T>(Arc<Mutex<Lossy<mpsc::$name<T>>>>);

        impl<T> Backlog for Handle<mpsc::$name<T>> {
            fn waiting(&self) -> Option<usize> {
                Some($name(self.0.upgrade()?).len())
            }

            fn lose_newest(&self) {
                if let Some(lossy) = self.0.upgrade() {
                    let Lossy {
                        receiver,
                        taken,
                        lost,
                    } = &mut *lock(&lossy);
                    let newest = (*taken..*taken + receiver.len()).rfind(|it| !lost.contains(it));
                    lost.extend(newest);
                }
            }
        }

        impl<T> $name<T> {
            /// The next item; none once the channel is closed and empty.
            pub async fn recv(&mut self) -> Option<T> {
                poll_fn(|cx| self.poll_recv(cx)).await
            }

            /// Waits for an item, and adds up to `limit` to the buffer. Returns their number.
            pub async fn recv_many(&mut self, buffer: &mut Vec<T>, limit: usize) -> usize {
                poll_fn(|cx| self.poll_recv_many(cx, buffer, limit)).await
            }

            /// The next item, if one waits.
            ///
            /// # Errors
            /// If none does.
            pub fn try_recv(&mut self) -> Result<T, TryRecvError> {
                let mut lossy = lock(&self.0);
                loop {
                    let item = lossy.receiver.try_recv()?;
                    if !lossy.passes_lost() {
                        return Ok(item);
                    }
                }
            }

            /// [`recv`](Self::recv) for a future of one's own.
            pub fn poll_recv(&mut self, cx: &mut Context<'_>) -> Poll<Option<T>> {
                let mut lossy = lock(&self.0);
                loop {
                    let item = ready!(lossy.receiver.poll_recv(cx));
                    if item.is_none() || !lossy.passes_lost() {
                        return Poll::Ready(item);
                    }
                }
            }

            /// The same for [`recv_many`](Self::recv_many).
            pub fn poll_recv_many(
                &mut self,
                cx: &mut Context<'_>,
                buffer: &mut Vec<T>,
                limit: usize,
            ) -> Poll<usize> {
                let before = buffer.len();
                if limit > 0 {
                    buffer.extend(ready!(self.poll_recv(cx)));
                    buffer.extend(std::iter::from_fn(|| self.try_recv().ok()).take(limit - 1));
                }
                Poll::Ready(buffer.len() - before)
            }

            /// Refuses further items. Those that wait can still be received.
            pub fn close(&mut self) {
                lock(&self.0).receiver.close();
            }

            /// Whether it is closed, or all senders are gone.
            #[must_use]
            pub fn is_closed(&self) -> bool {
                lock(&self.0).receiver.is_closed()
            }

            /// The number of items that wait.
            #[must_use]
            pub fn len(&self) -> usize {
                let lossy = lock(&self.0);
                lossy.receiver.len() - lossy.lost.len()
            }

            /// Whether none does.
            #[must_use]
            pub fn is_empty(&self) -> bool {
                self.len() == 0
            }
        }

        impl<T> fmt::Debug for $name<T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($name))
                    .field("len", &self.len())
                    .finish()
            }
        }
    };
}

receiver!(Receiver);
receiver!(UnboundedReceiver);

impl<T> Receiver<T> {
    /// The number of items that can be sent now.
    #[must_use]
    pub fn capacity(&self) -> usize {
        lock(&self.0).receiver.capacity()
    }

    /// The capacity of the empty channel.
    #[must_use]
    pub fn max_capacity(&self) -> usize {
        lock(&self.0).receiver.max_capacity()
    }
}
