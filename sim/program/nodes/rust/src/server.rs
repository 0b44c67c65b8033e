//! A store with a log on disk and HTTP at port 80, and its client, for the tests of the mode `system`.
//!
//! - `serve [no-sync] [no-name-sync] [strict]`: `strict` exits if its log is damaged. A request to `/accept/..` gets 202 and is
//!   done later, and `/moved/..` redirects with 307
//! - `ask SERVER METHOD PATH BODY`: one request; fails unless the status is 200
//! - `client [no-delete]`: takes operations as JSON lines
//! - `write FILE TEXT`, `exit CODE`

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, process, thread};

use serde_json::{Value, json};

struct Store {
    log: File,
    /// What each key has been given since it was last set.
    values: BTreeMap<String, Vec<i64>>,
    syncs: bool,
}

impl Store {
    fn open(flags: &[&str]) -> io::Result<Store> {
        let log = File::options().append(true).create(true).open("log")?;
        let (values, syncs) = (BTreeMap::new(), !flags.contains(&"no-sync"));
        let mut store = Store { log, values, syncs };
        for line in String::from_utf8_lossy(&fs::read("log")?).split('\n') {
            let is_whole = |it: &(&str, &str)| it.1 == checksum(it.0);
            match line.rsplit_once(' ').filter(is_whole) {
                Some((entry, _)) => store.apply(entry),
                None if flags.contains(&"strict") && !line.is_empty() => {
                    return Err(io::Error::other("the log is damaged"));
                }
                None => {}
            }
        }
        store.log.sync_all()?;
        if !flags.contains(&"no-name-sync") {
            File::open(".")?.sync_all()?;
        }
        Ok(store)
    }

    fn apply(&mut self, entry: &str) {
        if let [method, key, value] = Vec::from_iter(entry.split(' '))[..] {
            let values = self.values.entry(key.to_owned()).or_default();
            values.retain(|_| method == "POST");
            values.extend(value.parse::<i64>());
        }
    }

    fn answer(&mut self, method: &str, key: &str, body: &str) -> io::Result<Value> {
        if method != "GET" {
            let entry = format!("{method} {key} {body}");
            (self.log).write_all(format!("\n{entry} {}\n", checksum(&entry)).as_bytes())?;
            if self.syncs {
                self.log.sync_data()?;
            }
            self.apply(&entry);
        }
        Ok(json!({ "values": self.values.get(key).cloned().unwrap_or_default() }))
    }
}

fn checksum(entry: &str) -> String {
    entry.bytes().map(u64::from).sum::<u64>().to_string()
}

/// The first line of a request or a response, and its body.
fn receive(stream: &mut impl BufRead) -> io::Result<(String, String)> {
    let lines = stream.lines().map_while(Result::ok);
    let head = Vec::from_iter(lines.take_while(|it| !it.is_empty()));
    let length = |line: &String| {
        let line = line.to_lowercase();
        line.strip_prefix("content-length: ")?.parse().ok()
    };
    let mut body = String::new();
    (stream.take(head.iter().find_map(length).unwrap_or(0))).read_to_string(&mut body)?;
    let first = head.into_iter().next();
    Ok((first.ok_or(io::ErrorKind::UnexpectedEof)?, body))
}

fn send(mut stream: &TcpStream, first: &str, body: &str) -> io::Result<()> {
    let message = format!("{first}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(message.as_bytes())
}

fn converse(stream: &TcpStream, store: &Mutex<Store>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let (first, body) = receive(&mut reader)?;
        let words = Vec::from_iter(first.split(' '));
        if let Some(path) = words[1].strip_prefix("/moved") {
            send(
                stream,
                &format!("HTTP/1.1 307 Moved\r\nLocation: {path}"),
                "",
            )?;
            continue;
        }
        let accepted = words[1].strip_prefix("/accept");
        if accepted.is_some() {
            send(stream, "HTTP/1.1 202 Accepted", "")?;
            // The next request on this connection ends the wait.
            stream.set_read_timeout(Some(Duration::from_millis(30)))?;
            let _ = reader.fill_buf();
            stream.set_read_timeout(None)?;
        }
        let mut store = store.lock().expect("no thread panics");
        let answer = store.answer(words[0], accepted.unwrap_or(words[1]), &body);
        let answer = answer.unwrap_or_else(|error| fail(&error));
        drop(store);
        if accepted.is_none() {
            send(stream, "HTTP/1.1 200 OK", &answer.to_string())?;
        }
    }
}

fn serve(flags: &[&str]) -> io::Result<()> {
    let store = Arc::new(Mutex::new(Store::open(flags)?));
    let listener = TcpListener::bind("0.0.0.0:80")?;
    let greeting = fs::read_to_string("greeting").unwrap_or_default();
    eprintln!(
        "{greeting}{}",
        env::var_os("ENDING").unwrap_or_default().display()
    );
    for stream in listener.incoming() {
        let (stream, store) = (stream?, store.clone());
        thread::spawn(move || converse(&stream, &store));
    }
    Ok(())
}

fn ask(server: &str, method: &str, path: &str, body: &str) -> io::Result<Value> {
    let stream = TcpStream::connect((server, 80))?;
    send(&stream, &format!("{method} {path} HTTP/1.1"), body)?;
    let (_, body) = receive(&mut BufReader::new(stream))?;
    Ok(serde_json::from_str(&body)?)
}

fn client(flags: &[&str]) -> io::Result<()> {
    for line in io::stdin().lines() {
        let body = serde_json::from_str::<Value>(&line?)?["body"].take();
        let [kind, node, key] = ["type", "node", "key"].map(|it| body[it].as_str().unwrap_or(""));
        let (path, value) = (format!("/{key}"), body["value"].to_string());
        let answer = match kind {
            "init" => Ok(Value::Null),
            "delete" if flags.contains(&"no-delete") => Ok(Value::Null),
            "read" => ask(node, "GET", &path, ""),
            _ => ask(node, "PUT", &path, &value),
        };
        let mut reply = match answer {
            Ok(it) => json!({ "type": format!("{kind}_ok"), "value": it["values"][0] }),
            Err(error) => json!({ "type": "error", "code": 13, "text": error.to_string() }),
        };
        reply["in_reply_to"] = body["msg_id"].clone();
        println!("{}", json!({ "body": reply }));
    }
    Ok(())
}

fn fail(error: &io::Error) -> ! {
    eprintln!("{error}");
    process::exit(1)
}

fn main() {
    let arguments = Vec::from_iter(env::args().skip(1));
    let result = match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["serve", ref flags @ ..] => serve(flags),
        ["ask", server, method, path, body] => ask(server, method, path, body).map(drop),
        ["client", ref flags @ ..] => client(flags),
        ["write", file, text] => fs::write(file, text),
        ["exit", code] => {
            eprintln!("last words");
            process::exit(code.parse().unwrap_or(1))
        }
        _ => Err(io::Error::other("unknown arguments")),
    };
    result.unwrap_or_else(|error| fail(&error));
}
