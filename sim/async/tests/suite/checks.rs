//! Roles, invariants and convergence by the state that servers expose. In [`simulate`](crate::simulate) it is a number: the server with
//! the largest one leads, none may decrease, and all must converge.

use std::cell::Cell;
use std::rc::Rc;

use netsplit_async::time::{Duration, sleep};
use netsplit_async::{Node, expose};

use crate::simulate;
use crate::simulate::Count;

#[test]
fn invariant_finds_a_number_that_decreases() {
    let expected = "expect = { violated = 'numbers_never_decrease' }";
    simulate!(1, 1, expected, async |_: Node| {
        let number = Rc::new(Cell::new(2_u64));
        expose(Rc::clone(&number));
        sleep(Duration::from_secs(1)).await;
        number.set(1);
    });
}

#[test]
fn recovery_waits_until_servers_have_converged() {
    static CONVERGED: Count = Count::new();
    simulate!(2, 1, "", async |node: Node| {
        let number = Rc::new(Cell::new(u64::from(node.name == "n1")));
        expose(Rc::clone(&number));
        sleep(Duration::from_secs(20)).await;
        number.set(1);
        CONVERGED.add();
    });
    assert_eq!(CONVERGED.get(), 2);
}

#[test]
fn run_fails_if_servers_never_converge() {
    simulate!(
        2,
        1,
        "expect = { violated = 'recovers' }",
        async |node: Node| {
            expose(Rc::new(Cell::new(u64::from(node.name == "n1"))));
        }
    );
}

#[test]
fn fault_hits_the_leader() {
    static RESTARTED: Count = Count::new();
    let crash = "fault = [{ at = '1s', for = '1s', crash = 'leader' }]";
    simulate!(3, 1, crash, async |node: Node| {
        if node.name == "n2" {
            expose(Rc::new(Cell::new(1_u64)));
        }
        if node.restarts > 0 {
            assert_eq!(node.name, "n2");
            RESTARTED.add();
        }
    });
    assert_eq!(RESTARTED.get(), 1);
}

#[test]
fn ended_process_does_not_lead_while_its_files_are_written_back() {
    static RESTARTED: Count = Count::new();
    let crash = "disk.flush = '2s'\nfault = [{ at = '1s', for = '1s', crash = 'leader' }]";
    simulate!(2, 1, crash, async |node: Node| {
        let (is_first, exits) = (node.restarts == 0, node.name == "n1");
        if is_first {
            expose(Rc::new(Cell::new(1 + u64::from(exits))));
            netsplit_async::fs::write("log", "x").await.unwrap();
        } else if !exits {
            RESTARTED.add();
        }
        is_first && exits
    });
    assert_eq!(RESTARTED.get(), 1);
}

#[test]
#[should_panic(expected = "ask for that type")]
fn invariant_that_asks_for_the_content_of_an_exposed_handle_fails() {
    simulate!(1, 1, "", async |_: Node| {
        expose(Rc::new(Rc::new(Cell::new(1_u64))));
    });
}
