//! Values of very different sizes, whose whole content is compared.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use netsplit_test::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use netsplit_test::net::{TcpListener, TcpStream};
use netsplit_test::{self as rt, Sim};
use tempfile::TempDir;

use crate::failures::expect;

/// Sends a line, and returns the line of the response.
pub(crate) async fn ask(server: &str, request: &str) -> io::Result<String> {
    let mut stream = BufReader::new(TcpStream::connect(format!("{server}:80")).await?);
    stream.write_all(format!("{request}\n").as_bytes()).await?;
    line(&mut stream).await
}

pub(crate) async fn line(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    let whole = line.strip_suffix('\n').map(str::to_owned);
    whole.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

pub(crate) async fn get(server: String, key: String) -> io::Result<Option<String>> {
    Ok(Some(ask(&server, &key).await?).filter(|value| !value.is_empty()))
}

pub(crate) async fn put(server: String, key: String, value: String) -> io::Result<String> {
    ask(&server, &format!("{key} {value}")).await
}

/// A server in memory, which does this to each value of more than 100 bytes.
async fn serve(damage: fn(&mut String)) -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    let values = Rc::new(RefCell::new(BTreeMap::<String, String>::new()));
    loop {
        let (mut stream, values) = (BufReader::new(listener.accept().await?.0), values.clone());
        rt::spawn(async move {
            let request = line(&mut stream).await?;
            if let Some((key, value)) = request.split_once(' ') {
                let mut value = value.to_owned();
                if value.len() > 100 {
                    damage(&mut value);
                }
                values.borrow_mut().insert(key.to_owned(), value);
            }
            let found = values.borrow().get(&request).cloned().unwrap_or_default();
            stream.write_all(format!("{found}\n").as_bytes()).await
        });
    }
}

pub(crate) fn store(damage: fn(&mut String)) -> Sim {
    Sim::new()
        .servers(1, move |_| serve(damage))
        .kv_clients(get, put)
        .settings("workload.other_values = ['0B', '300KiB']")
        .seeds(0..1)
}

pub(crate) fn run(sim: Sim) {
    sim.test(async |_| rt::time::sleep(rt::secs(1)).await);
}

#[test]
fn values_of_all_sizes_are_read_as_they_were_written() {
    run(store(|_| {}));
}

#[test]
fn damaged_value_is_a_violation_that_says_how_it_differs() {
    let folder = TempDir::new().unwrap();
    let texts = ["linearizable", "307200 bytes and read with 100"];
    expect(&folder, "value_is_cut", "0", &texts);
    expect(&folder, "value_is_changed", "0", &["differs at byte 100"]);
}
