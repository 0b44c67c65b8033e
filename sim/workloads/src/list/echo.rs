//! `echo`: a payload, which the response has by itself or under `:echo` in the body of the reply.

use netsplit_checkers::echo::{self, Input, Options, Output};

use super::*;

/// Maelstrom's histories have the body of the reply.
const BODY: Reply = Reply {
    field: "echo",
    expected: "the payload",
    read: |_, payload| {
        let kind = (Datum::Keyword("type"), Datum::Text("echo_ok".to_owned()));
        Some(Datum::Map(vec![kind, (Datum::Keyword("echo"), payload)]))
    },
};

const REQUEST: Operation = Operation::write("echo", "get a payload back", |turn| {
    Datum::Text(format!("Please echo {}", turn.below(128)))
})
.with_fields(|payload| vec![("echo", payload.clone())])
.returning(BODY);

pub(crate) static ECHO: Workload = Workload {
    keys: Keys::InValue,
    ..Workload::new(
        "echo",
        "Every request gets its payload back",
        &[REQUEST],
        check,
        NO_CONTROLS,
    )
};

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    if call.f() != "echo" {
        return Err(call.unknown());
    }
    let payload = words.number(call.input);
    let [sent, ended] = call.operation.stamps;
    if sent == ended {
        return Err(call.refuse(
            call.input,
            "an invocation before each response, to compare their payloads",
            "{:process 0, :type :invoke, :f :echo, :value \"hello\"}",
        ));
    }
    let reply = call.output.map(|body| match words.number(body) {
        same if same == payload => same,
        other => body.get("echo").map_or(other, |it| words.number(it)),
    });
    Ok((payload, reply))
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    // A payload may be a pair.
    history.has_pairs = Some(false);
    history.each_key(
        "every request gets its payload back",
        convert,
        |history, names| echo::check(history, &Options::default(), names),
    )
}
