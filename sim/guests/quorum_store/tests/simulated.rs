//! The production binary in tests as code.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use std::process::Command;

use netsplit_test::io::{AsyncReadExt, AsyncWriteExt, Error, ErrorKind, Result};
use netsplit_test::net::TcpStream;
use netsplit_test::{Sim, secs};

fn cluster(flags: &[&str]) -> Sim {
    Sim::new().binaries(3, |node| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorum-store"));
        command.args(["--listen", "0.0.0.0:8080", "--data"]);
        command.arg(node.dir().join("data")).args(flags);
        for server in node.servers {
            command.args(["--replica", &format!("{server}:8080")]);
        }
        command
    })
}

/// The body of the response, or `None` for the status 404.
async fn http(server: &str, method: &str, key: &str, body: &str) -> Result<Option<String>> {
    let mut stream = TcpStream::connect((server, 8080)).await?;
    let length = body.len();
    let request = format!("{method} /kv/{key} HTTP/1.0\r\ncontent-length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.0 2") => Ok(Some(body.to_owned())),
        Some((head, _)) if head.starts_with("HTTP/1.0 404") => Ok(None),
        _ => Err(Error::other(response)),
    }
}

#[test]
fn minority_refuses_writes() {
    cluster(&[]).seeds(0..4).test(async |sim| {
        sim.partition(["n1"], ["n2", "n3"]);
        assert!(http("n1", "PUT", "k", "1").await.is_err());
        sim.heal();
        sim.power_loss("n2").await;
        sim.eventually(secs(10), || http("n1", "PUT", "k", "2"))
            .await;
        sim.kill("n1");
        let refused = http("n1", "GET", "k", "").await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        assert_eq!(http("n2", "GET", "k", "").await.unwrap().unwrap(), "2");
    });
}

#[test]
fn missing_sync_loses_a_write_under_some_seed() {
    use std::sync::atomic::{AtomicBool, Ordering};
    static IS_LOST: AtomicBool = AtomicBool::new(false);
    cluster(&["--bug", "missing_sync"])
        .seeds(0..8)
        .test(async |sim| {
            http("n1", "PUT", "k", "1").await.unwrap();
            sim.power_loss("all").await;
            let found = sim
                .eventually(secs(10), || http("n1", "GET", "k", ""))
                .await;
            IS_LOST.fetch_or(found.is_none(), Ordering::Relaxed);
        });
    assert!(IS_LOST.load(Ordering::Relaxed));
}

#[test]
#[should_panic(expected = "is not possible")]
fn queue_of_a_binary_is_a_mistake_of_the_test() {
    cluster(&[])
        .seeds(0..1)
        .test(async |sim| sim.drop_queue("n1", "outbox"));
}

fn with_clients() -> Sim {
    cluster(&[]).kv_clients(
        async |server, key| http(&server, "GET", &key, "").await,
        async |server, key, value| http(&server, "PUT", &key, &value).await,
    )
}

#[test]
fn store_is_linearizable() {
    with_clients().sweep(4);
}

#[test]
fn store_keeps_large_values_while_clients_give_up() {
    let settings = "workload.other_values = ['0B', '70KiB']
        fault = [{ at = '0s', for = '2s', abandon = { on = 'clients' } }]";
    let sim = with_clients().settings(settings).seeds(0..1);
    sim.test(async |_| netsplit_test::time::sleep(secs(2)).await);
}

const CLIENT: &str = r#"
http = 8080
get = "GET /kv/{{ key }}"
put = { request = "PUT /kv/{{ key }}", body = "{{ value }}" }
"#;

#[test]
fn ready_clients_sweep_it() {
    cluster(&[]).ready_clients(CLIENT).sweep(4);
}

#[test]
fn fault_hits_a_role_from_the_log_while_ready_clients_work() {
    let sim = cluster(&[])
        .ready_clients(CLIENT)
        .log_role("listener", "listening on");
    sim.seeds(0..2).test(async |sim| {
        netsplit_test::time::sleep(secs(1)).await;
        sim.kill("listener");
        let mut refusals = 0;
        for server in sim.servers() {
            refusals += u8::from(TcpStream::connect((&**server, 8080)).await.is_err());
        }
        assert_eq!(refusals, 1);
    });
}

#[test]
#[should_panic(expected = "the assertion `has a quorum` (always) is false")]
fn false_assertion_of_a_binary_fails_the_test() {
    let line = r#"{"antithesis_assert": {"assert_type": "always", "message": "has a quorum", "condition": false}}"#;
    let script = format!("echo '{line}' > $ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 9");
    let binary = |_| {
        let mut command = Command::new("sh");
        command.args(["-c", &script]);
        command
    };
    Sim::new().binaries(1, binary).test(async |_| {});
}
