//! Tasks, time and their order.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Mutex;

use netsplit_async::Node;
use netsplit_async::task::{JoinSet, spawn, spawn_blocking, yield_now};
use netsplit_async::time::{
    Duration, Instant, MissedTickBehavior, interval, sleep, sleep_until, system_time, timeout,
};

use crate::{assert_ends, simulate};

/// Order in which three tasks take their first step.
async fn order() -> String {
    let order = Rc::new(RefCell::new(String::new()));
    let tasks = ["a", "b", "c"].map(|name| {
        let order = Rc::clone(&order);
        spawn(async move { order.borrow_mut().push_str(name) })
    });
    for task in tasks {
        task.await.expect("no task is aborted");
    }
    order.take()
}

#[test]
fn seeds_try_every_order_of_tasks() {
    static ORDERS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    simulate!(1, 64, "", async |_: Node| {
        let order = order().await;
        ORDERS.lock().unwrap().insert(order);
    });
    assert_eq!(ORDERS.lock().unwrap().len(), 6);
    let ended = simulate!(1, 4, "", Spawned, async |_: Node| assert_eq!(
        order().await,
        "abc"
    ));
    assert_eq!(ended, 4);
}

#[test]
fn time_passes_for_sleeping_tasks_only_if_tasks_run_in_rounds() {
    let ended = simulate!(1, 4, "", Spawned, async |_: Node| {
        let (start, wall) = (Instant::now(), system_time());
        for _ in 0..1000 {
            yield_now().await;
        }
        assert_eq!(Instant::now(), start);
        sleep(Duration::from_millis(250)).await;
        let late = start.elapsed() - Duration::from_millis(250);
        assert!(late <= Duration::from_millis(2), "{late:?}");
        assert!(system_time() > wall);
        let never = timeout(Duration::from_millis(10), std::future::pending::<()>());
        assert!(never.await.is_err());
        assert_eq!(timeout(Duration::ZERO, async { 7 }).await, Ok(7));
    });
    assert_eq!(ended, 4);
}

#[test]
fn loop_of_overdue_sleeps_lets_time_pass() {
    assert_ends!(1, 2, "", async |_: Node| {
        let (start, mut sleeps) = (Instant::now(), 0);
        while Instant::now() == start {
            sleep_until(start - Duration::from_secs(1)).await;
            sleeps += 1;
        }
        assert_eq!(sleeps, 129);
    });
}

#[test]
fn interval_makes_up_for_missed_ticks_as_it_is_told() {
    assert_ends!(1, 2, "", async |_: Node| {
        for (behavior, planned) in [
            (MissedTickBehavior::Burst, [0, 100, 200, 300]),
            (MissedTickBehavior::Skip, [0, 100, 400, 500]),
        ] {
            let start = Instant::now();
            let mut ticks = interval(Duration::from_millis(100));
            ticks.set_missed_tick_behavior(behavior);
            let mut found = Vec::new();
            for tick in 0..4 {
                found.push((ticks.tick().await - start).as_millis());
                if tick == 0 {
                    sleep_until(start + Duration::from_millis(350)).await;
                }
            }
            assert_eq!(found, planned, "{behavior:?}");
        }
    });
}

#[test]
fn aborted_task_is_dropped_at_its_next_turn_and_joined_with_an_error() {
    assert_ends!(1, 4, "", async |_: Node| {
        let held = Rc::new(());
        let inner = Rc::clone(&held);
        let task = spawn(async move {
            std::future::pending::<()>().await;
            drop(inner);
        });
        yield_now().await;
        task.abort();
        assert!(!task.is_finished());
        assert_eq!(Rc::strong_count(&held), 2);
        assert!(task.await.unwrap_err().is_cancelled());
        assert_eq!(Rc::strong_count(&held), 1);

        let mut set = JoinSet::new();
        for wait in [30, 10, 20] {
            set.spawn(async move {
                sleep(Duration::from_millis(wait)).await;
                wait
            });
        }
        let mut ended = Vec::new();
        while let Some(wait) = set.join_next().await {
            ended.push(wait.unwrap());
        }
        assert_eq!(ended, [10, 20, 30]);
    });
}

#[test]
fn branches_of_select_are_polled_in_an_order_from_the_seed() {
    assert_ends!(1, 4, "", async |_: Node| {
        let mut chosen = [0; 2];
        for _ in 0..200 {
            let branch = netsplit_async::select! {
                branch = async { 0 } => branch,
                branch = async { 1 }, if true => { branch }
                else => unreachable!(),
            };
            chosen[branch] += 1;
        }
        assert!(chosen.iter().all(|count| *count > 50), "{chosen:?}");
        let first = netsplit_async::select! { biased; _ = async {} => 0, _ = async {} => 1 };
        assert_eq!(first, 0);
    });
}

#[test]
#[should_panic(expected = "a closed channel or stream; it is the main task")]
fn loop_on_a_closed_channel_is_reported() {
    simulate!(1, 1, "", async |_: Node| {
        let (_, mut closed) = tokio::sync::mpsc::channel::<()>(1);
        loop {
            netsplit_async::select! { _ = closed.recv() => {}, () = std::future::pending() => break }
        }
    });
}

#[test]
#[should_panic(expected = "without time passing; the last one was spawned at sim/async/tests")]
fn task_that_never_waits_is_reported_with_its_place() {
    simulate!(1, 1, "", async |_: Node| {
        spawn(async {
            loop {
                yield_now().await;
            }
        })
        .await
        .unwrap();
    });
}

/// A value whose destructor panics, as one does that finds a lock poisoned.
struct PanicOnDrop;

impl Drop for PanicOnDrop {
    fn drop(&mut self) {
        panic!("a destructor fails");
    }
}

fn spawn_tasks_that_panic_on_drop() {
    for guard in [PanicOnDrop, PanicOnDrop, PanicOnDrop] {
        spawn(async move {
            let _guard = guard;
            std::future::pending::<()>().await;
        });
    }
}

#[test]
fn panics_of_destructors_at_a_crash_and_at_the_end_are_ignored() {
    let fault = "fault = [{ at = '1s', for = '1s', power_loss = 'n1' }]";
    let ended = simulate!(1, 1, fault, async |_: Node| spawn_tasks_that_panic_on_drop(
    ));
    assert_eq!(ended, 2);
}

#[test]
#[should_panic(expected = "n1 panicked: the cause")]
fn panic_in_a_step_is_reported_although_destructors_panic() {
    simulate!(1, 1, "", async |node: Node| {
        spawn_tasks_that_panic_on_drop();
        sleep(Duration::from_secs(1)).await;
        assert!(node.restarts > 0, "the cause");
    });
}

#[test]
#[should_panic(expected = "n1 panicked: the cause")]
fn panic_in_the_boot_is_reported_although_destructors_panic() {
    simulate!(1, 1, "", async |node: Node| {
        spawn_tasks_that_panic_on_drop();
        assert!(node.restarts > 0, "the cause");
    });
}

/// Starts this test again as a child process, which aborts.
#[test]
#[expect(clippy::disallowed_methods, reason = "a variable marks the child")]
fn abort_by_a_destructor_prints_the_first_panic() {
    const CHILD: &str = "NETSPLIT_TEST_ABORT";
    if std::env::var(CHILD).is_ok() {
        simulate!(1, 1, "", async |node: Node| {
            let _guard = PanicOnDrop;
            assert!(node.restarts > 0, "the cause");
        });
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .arg("abort_by_a_destructor_prints_the_first_panic")
        .env(CHILD, "1")
        .current_dir(folder.path()) // for a core dump
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains(".toml, seed 0: a panic in"), "{output:?}");
    assert!(errors.contains("panics:\n  the cause ("), "{output:?}");
    assert!(errors.contains("\n  a destructor fails ("), "{output:?}");
}

#[test]
fn timeout_counts_from_its_creation() {
    assert_ends!(1, 2, "", async |_: Node| {
        let start = Instant::now();
        let late = timeout(Duration::from_millis(300), std::future::pending::<()>());
        sleep(Duration::from_millis(200)).await;
        assert!(late.await.is_err());
        assert!((300..=301).contains(&start.elapsed().as_millis()));
    });
}

#[test]
fn join_set_returns_ended_tasks_without_waiting_and_all_in_order_of_their_end() {
    assert_ends!(1, 2, "", async |_: Node| {
        let after = async |millis| {
            sleep(Duration::from_millis(millis)).await;
            millis
        };
        let mut set: JoinSet<u64> = [30, 10, 20].map(after).into_iter().collect();
        assert_eq!(set.try_join_next(), None);
        sleep(Duration::from_millis(15)).await;
        assert_eq!(set.try_join_next(), Some(Ok(10)));
        sleep(Duration::from_millis(50)).await;
        assert_eq!(set.join_all().await, [20, 30]);
    });
}

#[test]
fn abort_cancels_a_task_that_was_never_polled_but_no_blocking_function() {
    assert_ends!(1, 2, "", async |_: Node| {
        let (task, blocking) = (spawn(async { 7 }), spawn_blocking(|| 7));
        task.abort();
        blocking.abort();
        assert_eq!((task.await.ok(), blocking.await.ok()), (None, Some(7)));
    });
}

#[test]
#[should_panic(expected = "JoinHandle polled after completion")]
fn second_join_of_a_task_panics() {
    simulate!(1, 1, "", async |_: Node| {
        let mut task = spawn(async {});
        (&mut task).await.unwrap();
        let _ = task.await;
    });
}

#[test]
#[should_panic(expected = "overflow of an instant")]
fn instant_plus_longest_duration_panics() {
    simulate!(1, 1, "", async |_: Node| {
        sleep_until(Instant::now() + Duration::MAX).await;
    });
}

#[test]
fn timers_accept_the_longest_duration() {
    assert_ends!(1, 1, "", async |_: Node| {
        interval(Duration::MAX).tick().await;
        let never = timeout(Duration::MAX, sleep(Duration::MAX));
        assert!(timeout(Duration::from_secs(1), never).await.is_err());
    });
}

#[test]
fn sleep_elapses_only_after_a_poll() {
    assert_ends!(1, 1, "", async |_: Node| {
        let mut short = sleep(Duration::from_millis(1));
        sleep(Duration::from_millis(10)).await;
        assert!(!short.is_elapsed());
        (&mut short).await;
        assert!(short.is_elapsed());
    });
}

#[test]
fn instant_reaches_before_the_start_of_the_machine() {
    assert_ends!(1, 4, "", async |_: Node| {
        let (now, year) = (Instant::now(), Duration::from_secs(365 * 86_400));
        assert_eq!((now - year).elapsed(), year);
        sleep_until(now.checked_sub(year).unwrap()).await;
        assert_eq!(Instant::now(), now);
    });
}

#[test]
fn select_needs_no_branch_but_else() {
    assert_eq!(netsplit_async::select! { else => 3 }, 3);
}
