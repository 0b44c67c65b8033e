//! Modes with several classes of servers, such as the admins and replicas of Ravel.

use miette::Diagnostic;
use netsplit_sim::{AnyMode, Source, assert_scenario, modes};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::ScenarioError;

use crate::registers::Registers;

fn scenario(nodes: &str, fault: &str) -> Source {
    let text = format!(
        "mode = 'ravel'\nnodes = {nodes}\nseeds = '0..4'\nduration = '3s'\n\
         workload = {{ clients = 2, rate = '50/s', mix = {{ get = 1, put = 1 }} }}\n\
         fault = [{{ at = '1500ms', for = '500ms', {fault} }}]\n"
    );
    Source::new("ravel.toml", text)
}

fn read(nodes: &str, fault: &str) -> Result<Box<dyn Runnable>, String> {
    modes::read(&modes::SHIPPED, &scenario(nodes, fault)).map_err(message)
}

fn message(problem: ScenarioError) -> String {
    match Diagnostic::help(&problem) {
        Some(help) => format!("{problem}: {help}"),
        None => problem.to_string(),
    }
}

#[track_caller]
fn refused(nodes: &str, fault: &str, why: &str) {
    let message = read(nodes, fault).map(|_| ()).expect_err("it is wrong");
    assert_eq!(message, why);
}

const NODES: &str = "{ admin = 2, replica = 3 }";

#[test]
fn servers_are_named_by_letter_of_their_class() {
    let scenario = read(NODES, "crash = 'any'").expect("it is sound");
    let names: Vec<String> = scenario.nodes().iter().map(ToString::to_string).collect();
    assert_eq!(names, ["a1", "a2", "n1", "n2", "n3", "c1", "c2"]);
}

#[test]
fn faults_can_target_class_role_or_server() {
    for fault in [
        "partition = ['admin', 'replica']",
        "crash = ['a1', 'n3']",
        "pause = 'follower'",
        "partition = ['a2', 'others']",
        "crash = 'replica'",
    ] {
        assert_scenario(&modes::SHIPPED, &scenario(NODES, fault));
    }
}

#[test]
fn invalid_nodes_are_rejected_with_suggestion() {
    let crash = "crash = 'any'";
    refused(
        "5",
        crash,
        "ravel has 2 kinds of node: write nodes = { admin = 5, replica = 5 }",
    );
    refused(
        "{ admin = 2 }",
        crash,
        "`replica` is missing: write replica = 1",
    );
    refused(
        "{ admin = 8, replica = 2 }",
        crash,
        "ravel cannot run with `admin = 8`: it runs with 1 to 7",
    );
    refused(
        "{ admin = 2, replicas = 3 }",
        crash,
        "`replicas` is not a kind of node: known: admin, replica",
    );
    refused(
        NODES,
        "crash = 'n4'",
        "there is no `n4` in this scenario: they are n1 to n3",
    );
    refused(
        NODES,
        "crash = 'a3'",
        "there is no `a3` in this scenario: they are a1 to a2",
    );
}

#[test]
fn unknown_options_are_rejected_without_deny_unknown_fields() {
    let refusal = |options: &str| {
        let text = format!(
            "mode = 'registers'\nnodes = 3\nseeds = '0..1'\nduration = '1s'\noptions = {options}\n\
             workload = {{ clients = 1, rate = '5/s', mix = {{ put = 1 }} }}\n"
        );
        let read = Registers.read(&Source::new("registers.toml", text));
        read.err().map(message)
    };
    assert_eq!(refusal("{ gossip = { is_opaque = true } }"), None);
    assert_eq!(
        refusal("{ gosip = {} }").as_deref(),
        Some(
            "`gosip` is not a key of the options: known: replication, skips_write_back, gossip, failures"
        )
    );
    assert_eq!(
        refusal("{ gossip = { is_opaqeu = true } }").as_deref(),
        Some("`is_opaqeu` is not a key of the options: known: delay, is_opaque, hides_revisions")
    );
}

#[test]
fn mode_with_one_class_rejects_table_of_nodes() {
    let text = "mode = 'raft'\nnodes = { server = 5 }\nseeds = '0..1'\nduration = '1s'\n\
                workload = { clients = 1, rate = '5/s', mix = { put = 1 } }\n";
    let read = modes::read(&modes::SHIPPED, &Source::new("raft.toml", text));
    let message = read.map(|_| ()).expect_err("it is wrong");
    assert_eq!(
        message.in_one_line(),
        "line 2: raft has one kind of node; write nodes = 5"
    );
}
