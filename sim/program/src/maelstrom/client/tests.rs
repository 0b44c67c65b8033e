//! Steps of one client, with replies that a test writes.

use std::cell::RefCell;
use std::rc::Rc;

use netsplit::{Effect, SpanRange};
use netsplit_histories::Op;

use super::*;
use crate::maelstrom::options::Options;
use crate::maelstrom::session::Setting;

struct Bench {
    client: Client,
    session: Shared,
    /// The last request on the wire.
    sent: Option<Message>,
}

impl Bench {
    fn new(workload: &str, nodes: usize) -> Bench {
        let options = Options {
            workload: workload.to_owned().try_into().unwrap(),
            ..Options::default()
        };
        let latency = Latency::Uniform(SpanRange::exactly(Span::millis(1)));
        let setting = Setting {
            nodes,
            clients: 1,
            latency,
            is_lossy: false,
            program: None,
        };
        let session = Rc::new(RefCell::new(Session::new(setting, &options)));
        let config = Arc::new(Config {
            servers: Vec::new(),
            options,
        });
        let mut out = Outbox::new();
        out.share(Some(session.clone()));
        let client = Client::boot(
            &config,
            NodeId::client(1),
            Incarnation(0),
            Now::default(),
            &[],
            &mut out,
        );
        Bench {
            client,
            session,
            sent: None,
        }
    }

    /// The line that a step sends, or the outcome with which it ends the operation.
    fn step(&mut self, input: Input<Maelstrom>) -> String {
        let mut out = Outbox::new();
        self.client.step(Now::default(), input, &mut out);
        let shown = out.drain().filter_map(|effect| match effect {
            Effect::Send { message, .. } => {
                let message = self.sent.insert(message);
                Some(format!("{} {} {message}", message.src, message.dest))
            }
            Effect::Respond(_, outcome) => Some(outcome.to_string()),
            _ => None,
        });
        shown.collect()
    }

    fn ask(&mut self, f: &'static str, value: impl Into<Datum>) -> String {
        let (key, value) = ((f == "cas").then_some(0), value.into());
        self.step(Input::Requested(
            OpId(0),
            Request::new(0, Op { f, key, value }),
        ))
    }

    /// Answers the last request.
    fn reply(&mut self, fields: &str) -> String {
        let request = self.sent.clone().unwrap();
        let body = format!(
            r#"{{{fields},"in_reply_to":{}}}"#,
            request.body().text("msg_id").unwrap()
        );
        self.step(Input::Delivered(
            node_id(0),
            Message::new(0, request.dest, request.src, &body),
        ))
    }
}

#[test]
fn client_gets_new_name_after_unknown_outcome_and_ignores_late_reply() {
    let mut bench = Bench::new("broadcast", 1);
    assert_eq!(
        bench.ask("broadcast", 7_u64),
        r#"c1 n0 {"type":"broadcast","message":7,"msg_id":1}"#
    );
    let first = bench.sent.clone();
    assert_eq!(bench.step(Input::Fired(Timer::Timeout)), "unknown");
    assert_eq!(
        bench.ask("read", Datum::Nil),
        r#"c2 n0 {"type":"read","msg_id":1}"#
    );
    bench.sent = first;
    assert_eq!(bench.reply(r#""type":"broadcast_ok""#), "");
    assert_eq!(bench.step(Input::Fired(Timer::Timeout)), "failed");
}

#[test]
fn error_code_decides_the_outcome() {
    let mut bench = Bench::new("lin-kv", 1);
    for (code, outcome) in [
        (11, "failed"),
        (13, "unknown"),
        (1000, "unknown"),
        (22, "ok precondition failed"),
    ] {
        assert!(bench.ask("cas", [1_u64, 2]).starts_with("c1 "));
        assert_eq!(
            bench.reply(&format!(r#""type":"error","code":{code}"#)),
            outcome
        );
    }
}

#[test]
fn reply_of_another_type_is_a_failure() {
    let mut bench = Bench::new("unique-ids", 1);
    bench.ask("generate", Datum::Nil);
    assert_eq!(bench.reply(r#""type":"generate","id":1"#), "unknown");
    assert_eq!(
        bench
            .session
            .borrow()
            .guests
            .failure
            .as_ref()
            .unwrap()
            .invariant,
        VALID_REPLY
    );
}

#[test]
fn poll_commits_what_it_got_and_goes_on_behind_it() {
    let mut bench = Bench::new("kafka", 1);
    bench.ask("assign", [Datum::Text("3".into())]);
    bench.reply(r#""type":"list_committed_offsets_ok","offsets":{}"#);
    bench.ask("poll", [[Datum::Keyword("poll")]]);
    assert_eq!(
        bench.reply(r#""type":"poll_ok","msgs":{"3":[[1,8],[4,9]]}"#),
        r#"c1 n0 {"type":"commit_offsets","offsets":{"3":4},"msg_id":3}"#
    );
    assert_eq!(
        bench.reply(r#""type":"commit_offsets_ok""#),
        r#"ok poll {"3" [[1 8] [4 9]]}"#
    );
    assert_eq!(bench.client.consumer.unwrap().positions, [(3, 5)].into());
}

#[test]
fn clients_wait_for_the_setup_and_end_with_a_read_of_every_node() {
    let mut bench = Bench::new("g-counter", 3);
    assert_eq!(bench.client.choose(false), None);
    let mut nodes = Vec::new();
    while let Some(request) = bench.client.choose(true) {
        nodes.push(request.node);
        let is_silent = request.node == 1;
        bench.step(Input::Requested(OpId(0), request));
        bench.step(Input::Fired(Timer::Retry));
        match is_silent {
            true => bench.step(Input::Fired(Timer::Timeout)),
            false => bench.reply(r#""type":"read_ok","value":0"#),
        };
    }
    assert_eq!(nodes, [&[0][..], &[1; PATIENCE as usize], &[2]].concat());
}
