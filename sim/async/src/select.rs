//! `select!` with an order of branches from the seed.

/// tokio's `select!`, with the same syntax. Which branch is polled first comes from the seed of the run.
///
/// `tokio::select!` draws it from a generator that the runtime of tokio seeds, and without that runtime the operating system.
///
/// ```
/// # async fn example() {
/// use netsplit_async::time::{Duration, sleep};
///
/// netsplit_async::select! {
///     () = sleep(Duration::from_secs(1)) => println!("one second"),
///     _ = netsplit_async::signal::ctrl_c() => println!("asked to stop"),
/// }
/// # }
/// ```
#[macro_export]
macro_rules! select {
    (biased; $($branches:tt)*) => {
        $crate::__tokio::select! { biased; $($branches)* }
    };
    ($(else => $otherwise:expr $(,)?)?) => {
        $crate::__tokio::select! { $(else => $otherwise)? }
    };
    // This is the form that `tokio::select!` gives itself, with another generator.
    ($($branches:tt)*) => {
        $crate::__tokio::select! {
            @{ start={ $crate::random::first_branch(BRANCHES) }; () } $($branches)*
        }
    };
}
