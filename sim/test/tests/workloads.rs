//! A server for many workloads, which keeps all in memory and gives a lock to everybody. `failures` has what it is convicted of.

use netsplit_test::io::{AsyncReadExt, AsyncWriteExt, ErrorKind, Result};
use netsplit_test::net::{TcpListener, TcpStream};
use netsplit_test::{Answer, Node, Op, Sim};
use serde_json::{Value, json};

use crate::failures::expect_panic;

fn execute(object: &mut Value, f: &str, value: Value) -> Value {
    let number = |value: &Value| value.as_i64().unwrap_or(0);
    let mut list = object["list"].as_array().cloned().unwrap_or_default();
    let result = match f {
        "acquire" => {
            object["token"] = json!(number(&object["token"]) + 1);
            return object["token"].clone();
        }
        "transfer" => {
            for (side, sign) in [("from", -1), ("to", 1)] {
                let account = &mut object[value[side].to_string()];
                *account = json!(number(account) + sign * number(&value["amount"]));
            }
            return Value::Null;
        }
        "read" if value.is_null() => return object.clone(),
        _ if value.is_array() => {
            let step = |step: &Value| {
                let cell = &mut object[step[1].to_string()];
                if step[0] == "w" {
                    *cell = step[2].clone();
                }
                json!([step[0], step[1], cell])
            };
            return value.as_array().into_iter().flatten().map(step).collect();
        }
        "dequeue" => json!(list.pop()),
        "poll" | "watch" => {
            let from = number(&value) + i64::from(f == "watch");
            let entries = (1..).zip(&list).filter(|(place, _)| *place >= from);
            entries.take(5).map(|entry| json!(entry)).collect()
        }
        _ => {
            list.push(value);
            json!(list.len())
        }
    };
    object["list"] = list.into();
    result
}

async fn serve(_: Node) -> Result<()> {
    let (listener, mut objects) = (TcpListener::bind("0.0.0.0:80").await?, Value::Null);
    loop {
        let (mut stream, mut text) = (listener.accept().await?.0, String::new());
        if stream.read_to_string(&mut text).await.is_ok()
            && let Ok((f, key, value)) = serde_json::from_str::<(String, Value, Value)>(&text)
        {
            let result = execute(&mut objects[key.to_string()], &f, value);
            let _ = stream.write_all(result.to_string().as_bytes()).await;
        }
    }
}

async fn ask(server: String, op: Op) -> Result<Answer> {
    let (mut stream, mut text) = (TcpStream::connect((&*server, 80)).await?, String::new());
    let request = json!([op.f, op.key, op.value::<Value>()]);
    stream.write_all(request.to_string().as_bytes()).await?;
    stream.shutdown().await?;
    stream.read_to_string(&mut text).await?;
    let result: Value = serde_json::from_str(&text).map_err(|_| ErrorKind::UnexpectedEof)?;
    Ok(Answer::done(result))
}

pub(crate) fn servers(count: u32, workload: &str) -> Sim {
    Sim::new().servers(count, serve).workload(workload, ask)
}

#[test]
fn one_server_passes() {
    for workload in [
        "bank",
        "long-fork",
        "rw-register",
        "queue",
        "kafka",
        "watch",
    ] {
        servers(1, workload).without_crashes().sweep(4);
    }
}

#[test]
fn transactions_are_held_to_the_claimed_models() {
    let claiming = |model| {
        servers(2, "rw-register")
            .without_crashes()
            .consistency_models(&[model])
    };
    claiming("read-committed").sweep(4);
    expect_panic(
        || claiming("serialisable").sweep(1),
        &["`consistency_models`"],
    );
}
