//! A client that gives up an operation: it drops the future of the user, which closes the connection of that future.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use netsplit::{NodeId, Span};
use netsplit_async::time::timeout;
use netsplit_testbed::world::Abandonment;

use crate::service::TestRun;

/// The result of an operation of this client; none if a fault makes the client give up first.
pub(crate) async fn unless_abandoned<T>(
    me: NodeId,
    operation: impl Future<Output = T>,
) -> Option<T> {
    let abandonment = TestRun::current().borrow_mut().abandonments.remove(&me);
    match abandonment {
        None => Some(operation.await),
        // Timers are too coarse for a close right behind the request. That leaves in the first poll, or in the second after a connect.
        Some(Abandonment { after, draw, .. }) if after == Span::ZERO => {
            polled(1 + draw.below(2), operation).await
        }
        Some(Abandonment { after, .. }) => {
            let after = Duration::from_nanos(after.as_nanos());
            timeout(after, operation).await.ok()
        }
    }
}

/// The result of a future that is ready within so many polls.
async fn polled<T>(mut polls: u64, future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);
    poll_fn(|context| {
        polls -= 1;
        match future.as_mut().poll(context) {
            Poll::Pending if polls == 0 => Poll::Ready(None),
            poll => poll.map(Some),
        }
    })
    .await
}
