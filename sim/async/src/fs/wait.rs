//! Waits of file operations: for the disk, and for the other tasks that would run beside a thread of tokio.

use std::future::poll_fn;
use std::io;

use super::record::{Batch, Record};
use crate::context::{System, system};
use crate::task::yield_now;

/// Waits until the disk has accepted the changes of a batch.
pub(super) async fn written(batch: Batch) -> io::Result<()> {
    poll_fn(|cx| system(|system| system.disk.poll_written(batch, cx.waker()))).await
}

/// Waits for the writes of this step, which return early. Their error belongs to their handles, and must not fail the next call.
pub(super) async fn earlier_writes_ended() {
    if let Some(batch) = system(|system| system.disk.batch_that_needs_space()) {
        let _ = written(batch).await;
    }
}

/// Lets other tasks run, and returns whether the disk accepts the changes that are visible now. If it does not, a call that has
/// seen them must be repeated.
pub(super) async fn view_is_confirmed() -> bool {
    if let Some(batch) = system(|system| system.disk.unconfirmed_batch()) {
        return written(batch).await.is_ok();
    }
    yield_now().await;
    true
}

/// Runs a call that changes nothing as a thread of tokio does: other tasks run before it, and before its result is returned.
pub(super) async fn on_thread<T>(call: impl Fn() -> T) -> T {
    yield_now().await;
    loop {
        let result = call();
        if view_is_confirmed().await {
            return result;
        }
    }
}

/// Makes a change, and waits until the disk has accepted it. Other tasks run before an error is returned, so it can be outdated.
pub(super) async fn change(record: impl Fn(&System) -> io::Result<Record>) -> io::Result<()> {
    earlier_writes_ended().await;
    loop {
        match system(|system| record(system).map(|it| system.disk.change(it))) {
            Ok(batch) => return written(batch).await,
            Err(error) if view_is_confirmed().await => return Err(error),
            Err(_) => {}
        }
    }
}
