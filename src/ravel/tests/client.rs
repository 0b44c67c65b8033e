//! Steps of a client.

use netsplit::test_node::StepOutput;
use netsplit::{Input, OpId};

use super::super::client::Client;
use super::super::request::Request;
use super::*;

fn client() -> TestNode<Client> {
    TestNode::boot_among(config(3, 3), NodeId::client(1), &[]).0
}

fn invoke(client: &mut TestNode<Client>, op: u32, request: kv::Request) -> StepOutput<Ravel> {
    client.step(Input::Requested(OpId(op), Request::Store(request)))
}

fn response(seq: u64) -> Message {
    let response = raft::Message::Response {
        life: Incarnation(0),
        seq,
        response: kv::Response::Written(kv::Revision(4)),
    };
    Message::Raft(ONE, response)
}

#[test]
fn client_retries_at_next_admin_with_same_sequence_number() {
    let mut client = client();
    let put = kv::Request::Put(Key(7), Value { name: 9, bytes: 8 });
    invoke(&mut client, 5, put).assert_effects(
        "arm OperationTimeout within 5s
         arm Retry within 200ms..400ms
         send a2: client request 1: put k7=v9",
    );
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 200ms..400ms
         send a3: client request 1: put k7=v9",
    );
    client.deliver(n(1), response(1)).assert_effects(
        "disarm Retry
         disarm OperationTimeout
         respond #5 ok written @4",
    );
    client.deliver(n(1), response(1)).assert_effects("");
    invoke(&mut client, 6, put).assert_effects(
        "arm OperationTimeout within 5s
         arm Retry within 200ms..400ms
         send a3: client request 2: put k7=v9",
    );
}

#[test]
fn client_timeout_fails_read_and_leaves_write_unknown() {
    let mut client = client();
    invoke(&mut client, 5, kv::Request::Get(Key(7)));
    client.fire(Timer::OperationTimeout).assert_effects(
        "note client timeout: get k7
         disarm Retry
         respond #5 failed",
    );
    invoke(&mut client, 6, kv::Request::Delete(Key(7)));
    client.fire(Timer::OperationTimeout).assert_effects(
        "note client timeout: delete k7
         disarm Retry
         respond #6 unknown",
    );
}
