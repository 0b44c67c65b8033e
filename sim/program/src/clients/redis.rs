//! The protocol of Redis, RESP 2, with requests as templates.

use std::fmt;

use minijinja::Value;
use netsplit::NodeId;
use netsplit_format::source::shell_words;
use netsplit_histories::Op;
use netsplit_testbed::scenario::ScenarioError;

use super::requests::{Reading, Requests, STREAM};
use super::streams::Streams;
use super::table::{Key, Kind, Table};
use super::tcp::locate;
use super::{Answer, Call, Client, Input, Io, Protocol, Tcp, steps};
use crate::templates::{Variables, fixed};
use crate::text::{joined, printable};

const DEEPEST_LIST: usize = 16;

/// The errors with which a server says that it has not run a command.
const REFUSALS: &str = "READONLY LOADING MASTERDOWN NOREPLICAS MISCONF OOM BUSY NOAUTH MOVED ASK TRYAGAIN CLUSTERDOWN EXECABORT";

#[derive(Clone)]
pub(super) struct Redis {
    tcp: Tcp,
    requests: Requests,
    streams: Streams,
    /// Those of the last request.
    commands: Vec<Command>,
}

impl Protocol for Redis {
    const KEYS: &'static [Key] = &[Key::new(
        "redis",
        Kind::Port,
        "Port at which the servers speak the protocol of Redis.",
    )];
    const REQUEST_KEYS: Option<&'static [Key]> = Some(&[STREAM]);

    fn read(table: &Table<'_>) -> Result<Redis, ScenarioError> {
        Ok(Redis {
            tcp: Tcp::new(table.get("redis")),
            requests: Requests::read(table, &variables(&[]))?,
            streams: Streams::default(),
            commands: Vec::new(),
        })
    }
}

impl Client for Redis {
    fn invoke(&mut self, _: &Op, io: &mut Io<'_>) {
        self.requests.begin();
        if !self.streams.answer(&mut self.tcp, io) {
            self.send(io);
        }
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        let Some(received) = self.tcp.receive(input, io) else {
            return;
        };
        let (id, server, is_last) = (received.id, received.from, received.is_last);
        let wanted = if received.is_subscription {
            usize::MAX
        } else {
            self.commands.len()
        };
        let (replies, length) = match parse_all(received.bytes, wanted) {
            Ok(parsed) => parsed,
            Err(why) => return io.end(Answer::Invalid, format!("{}, and {why}", received.text())),
        };
        if !received.is_subscription {
            if replies.len() == wanted {
                self.take(&replies, server, io);
            }
            return;
        }
        received.bytes.drain(..length);
        let is_refused = replies.iter().any(|it| it.error().is_some());
        if is_refused && self.tcp.awaits(id, io) {
            io.end(
                Answer::Failed,
                format_args!(
                    "{server} answered `{}`",
                    printable(joined(&replies, ", "), 200)
                ),
            );
        } else if !replies.is_empty() {
            let messages = replies.chunks(1).map(variables).collect();
            self.streams
                .take(id, messages, &self.requests, &mut self.tcp, io);
        }
        if is_refused || is_last {
            self.streams.close(id, &mut self.tcp, io);
        }
    }
}

impl Redis {
    /// Sends the present request of the open operation.
    fn send(&mut self, io: &mut Io<'_>) {
        let filling = self.requests.filling(self.tcp.peer(io).0, io);
        let encoded = filling.and_then(|filling| {
            let lines = filling.text("request")?;
            let encoded = encode(&lines).map_err(|why| (Answer::Mistake(Some("request")), why))?;
            Ok((encoded, lines, filling.request))
        });
        match encoded {
            Ok(((bytes, commands), lines, request)) => {
                self.commands = commands;
                self.streams.send(&request, bytes, &mut self.tcp, io);
                let words = lines.split_whitespace().take(300);
                io.effects.sent = Some(printable(joined(words, " "), 300));
            }
            Err((answer, why)) => io.end(answer, why),
        }
    }

    /// Takes the replies to all commands of a request.
    fn take(&mut self, replies: &[Reply], server: NodeId, io: &mut Io<'_>) {
        let Some(call) = io.call() else { return };
        let reading = reading(&self.commands, replies, call);
        let moved = replies
            .iter()
            .find_map(|it| it.error()?.strip_prefix("MOVED "));
        let place = moved.and_then(|it| locate(it.split_once(' ')?.1, io));
        let is_moved = reading.has_failed && place.is_some_and(|peer| self.tcp.redirect(peer));
        if is_moved || self.requests.end(reading, server, io) {
            self.send(io);
        }
    }
}

fn variables(replies: &[Reply]) -> Variables {
    fixed([
        ("reply", replies.last().unwrap_or(&Reply::Nil).value()),
        ("replies", replies.iter().map(Reply::value).collect()),
        ("error", replies.iter().find_map(Reply::error).into()),
    ])
}

fn reading(commands: &[Command], replies: &[Reply], call: &Call) -> Reading {
    let results = results(commands, replies);
    let has_run = replies.iter().all(|it| it.error().is_none()) && !results.iter().any(is_refused);
    let has_declined = !call.is_cas()
        && (results.iter()).any(|it| it.0 == Command::Conditional && it.1.truth() == Some(false));
    let is_unconfirmed = !call.is_read() && (has_declined || results.iter().any(falls_short));
    // The last command may be a transaction, of which any part can be the one that compares. A `WAIT` behind it has no result of its own.
    let is_own = |command: &Command| !matches!(command, Command::Wait(..));
    let last = commands.iter().zip(replies).rfind(|it| is_own(it.0));
    let last = last
        .map(|it| it.1)
        .or(replies.last())
        .unwrap_or(&Reply::Nil);
    let result = results.iter().rfind(|it| is_own(&it.0)).or(results.last());
    Reading {
        text: printable(joined(replies, ", "), 200),
        is_ok: has_run && !is_unconfirmed,
        is_accepted: has_run && is_unconfirmed,
        has_failed: has_failed(&results),
        is_harmless: commands.iter().all(|it| it.is_harmless()),
        has_swapped: last.truth(),
        value: match steps(&call.op.value) {
            Some(_) => last.value(),
            None => result.map_or(().into(), |it| it.1.value()),
        },
        variables: variables(replies),
    }
}

/// The first command or reply in some bytes, for a trace.
pub(crate) fn headline(bytes: &[u8]) -> Option<String> {
    Some(match parse(bytes).ok()??.0 {
        Reply::List(words) => joined(words, " "),
        reply => reply.to_string(),
    })
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Reply {
    Text(String),
    Error(String),
    Number(i64),
    Nil,
    List(Vec<Reply>),
}

impl Reply {
    fn value(&self) -> Value {
        match self {
            Reply::Text(text) => text.into(),
            Reply::Number(number) => (*number).into(),
            Reply::Error(_) | Reply::Nil => ().into(),
            Reply::List(items) => items.iter().map(Reply::value).collect(),
        }
    }

    /// The first error in it. That of a command in a transaction is in the list with which `EXEC` answers.
    fn error(&self) -> Option<&str> {
        match self {
            Reply::Error(text) => Some(text),
            Reply::List(items) => items.iter().find_map(Reply::error),
            _ => None,
        }
    }

    fn is_refusal(&self) -> bool {
        matches!(self, Reply::Error(text) if is_among(REFUSALS, text.split(' ').next()))
    }

    /// Whether it says yes or no; none for a list that says both.
    fn truth(&self) -> Option<bool> {
        match self {
            Reply::List(items) => {
                let first = items.first().map_or(Some(false), Reply::truth);
                first.filter(|_| items.iter().all(|it| it.truth() == first))
            }
            Reply::Text(text) => Some(!["", "0"].contains(&&**text)),
            Reply::Number(number) => Some(*number != 0),
            Reply::Error(_) | Reply::Nil => Some(false),
        }
    }
}

fn is_among(names: &str, word: Option<&str>) -> bool {
    word.is_some_and(|word| names.split(' ').any(|it| it.eq_ignore_ascii_case(word)))
}

/// What matters of a command for the meaning of its reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Command {
    Multi,
    Exec,
    /// It changes no data.
    Harmless,
    /// `WAIT` or `WAITAOF`: so many local syncs and so many replicas are to confirm the writes before it.
    Wait(i64, i64),
    /// It answers nil or 0 if it has not written.
    Conditional,
    Other,
}

impl Command {
    fn of(words: &[String]) -> Command {
        let is = |names| is_among(names, words.first().map(String::as_str));
        let returns_old = || {
            words
                .iter()
                .skip(3)
                .any(|it| it.eq_ignore_ascii_case("GET"))
        };
        let number = |place: usize| words.get(place).and_then(|it| it.parse().ok()).unwrap_or(0);
        match () {
            () if is("MULTI") => Command::Multi,
            () if is("EXEC") => Command::Exec,
            () if is("WAIT") => Command::Wait(0, number(1)),
            () if is("WAITAOF") => Command::Wait(number(1), number(2)),
            () if is("WATCH UNWATCH SELECT AUTH PING GET MGET HGET HMGET") => Command::Harmless,
            () if is("SETNX MSETNX HSETNX") || is("SET") && !returns_old() => Command::Conditional,
            () => Command::Other,
        }
    }

    fn is_harmless(self) -> bool {
        matches!(self, Command::Harmless | Command::Wait(..))
    }
}

/// Whether fewer have confirmed the writes than a command has waited for.
fn falls_short((command, reply): &(Command, &Reply)) -> bool {
    match (*command, reply) {
        (Command::Wait(_, wanted), Reply::Number(replicas)) => *replicas < wanted,
        (Command::Wait(syncs, wanted), Reply::List(counts)) => {
            matches!(counts[..], [Reply::Number(local), Reply::Number(replicas)] if local < syncs || replicas < wanted)
        }
        _ => false,
    }
}

/// Each command that has run or was refused, with its result. Those of a transaction have theirs from `EXEC`, unless it was aborted.
fn results<'a>(commands: &[Command], replies: &'a [Reply]) -> Vec<(Command, &'a Reply)> {
    let (mut results, mut queued) = (Vec::new(), None::<Vec<(Command, &Reply)>>);
    for (command, reply) in commands.iter().copied().zip(replies) {
        match (command, reply, &mut queued) {
            (Command::Multi, Reply::Text(_), None) => queued = Some(Vec::new()),
            (Command::Exec, Reply::List(items), Some(commands)) => {
                results.extend(commands.iter().map(|it| it.0).zip(items));
                queued = None;
            }
            (Command::Exec, ..) => {
                results.push((command, reply));
                queued = None;
            }
            (_, _, Some(commands)) => commands.push((command, reply)),
            (_, _, None) => results.push((command, reply)),
        }
    }
    results
}

/// Whether the server has not run a command. Nil is the reply to `EXEC` after a change of a watched key.
fn is_refused((command, reply): &(Command, &Reply)) -> bool {
    reply.is_refusal() || *command == Command::Exec && **reply == Reply::Nil
}

/// Whether the server has refused a request, and done nothing of it.
fn has_failed(results: &[(Command, &Reply)]) -> bool {
    results.iter().any(is_refused)
        && results
            .iter()
            .all(|it| is_refused(it) || it.0.is_harmless())
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Text(text) => f.write_str(text),
            Reply::Error(text) => write!(f, "-{text}"),
            Reply::Number(number) => write!(f, "{number}"),
            Reply::Nil => f.write_str("nil"),
            Reply::List(items) => write!(f, "[{}]", joined(items, " ")),
        }
    }
}

/// The bytes of the commands of a request, and their kinds.
fn encode(lines: &str) -> Result<(Vec<u8>, Vec<Command>), String> {
    let (mut text, mut commands) = (String::new(), Vec::new());
    for line in lines.lines() {
        let words = shell_words(line)?;
        if !words.is_empty() {
            commands.push(Command::of(&words));
            text += &format!("*{}\r\n", words.len());
            text.extend(words.iter().map(|it| format!("${}\r\n{it}\r\n", it.len())));
        }
    }
    match commands.len() {
        0 => Err("write a command, as in \"GET {{ key }}\"".to_owned()),
        _ => Ok((text.into_bytes(), commands)),
    }
}

/// The reply that these bytes begin with, if it is complete, and the bytes behind it.
fn parse(bytes: &[u8]) -> Result<Option<(Reply, &[u8])>, String> {
    parse_within(bytes, 0)
}

fn parse_within(bytes: &[u8], depth: usize) -> Result<Option<(Reply, &[u8])>, String> {
    let wrong = || "it is not in the protocol of Redis".to_owned();
    if depth > DEEPEST_LIST || bytes.first().is_some_and(|it| !b"+-:$*".contains(it)) {
        return Err(wrong());
    }
    let Some(end) = bytes.windows(2).position(|it| it == b"\r\n") else {
        return Ok(None);
    };
    let (line, mut rest) = (String::from_utf8_lossy(&bytes[1..end]), &bytes[end + 2..]);
    let reply = match (bytes[0], line.parse::<i64>()) {
        (b'+', _) => Reply::Text(line.into_owned()),
        (b'-', _) => Reply::Error(line.into_owned()),
        (_, Err(_)) => return Err(wrong()),
        (b':', Ok(number)) => Reply::Number(number),
        (_, Ok(..0)) => Reply::Nil,
        (b'$', Ok(length)) => {
            let Some((text, [_, _, later @ ..])) = rest.split_at_checked(length as usize) else {
                return Ok(None);
            };
            rest = later;
            Reply::Text(String::from_utf8_lossy(text).into_owned())
        }
        (_, Ok(count)) => {
            let mut items = Vec::new();
            for _ in 0..count {
                let Some((item, later)) = parse_within(rest, depth + 1)? else {
                    return Ok(None);
                };
                items.push(item);
                rest = later;
            }
            Reply::List(items)
        }
    };
    Ok(Some((reply, rest)))
}

/// The complete replies that these bytes begin with, up to so many, and the number of their bytes.
fn parse_all(bytes: &[u8], most: usize) -> Result<(Vec<Reply>, usize), String> {
    let (mut replies, mut rest) = (Vec::new(), bytes);
    while replies.len() < most
        && let Some((reply, later)) = parse(rest)?
    {
        replies.push(reply);
        rest = later;
    }
    Ok((replies, bytes.len() - rest.len()))
}

#[cfg(test)]
mod tests {
    use netsplit_histories::Datum::{self, Int, Nil};

    use super::*;
    use crate::clients::requests::Request;

    #[test]
    fn replies_are_complete_only_with_their_last_byte() {
        let whole = b"+OK\r\n*4\r\n$4\r\na\r\nb\r\n:-7\r\n$-1\r\n*0\r\n-READONLY no\r\n";
        assert!((0..whole.len()).all(|end| parse_all(&whole[..end], 3).unwrap().0.len() < 3));
        let replies = parse_all(whole, 3).unwrap().0;
        assert_eq!(
            joined(&replies, ", "),
            "OK, [a\r\nb -7 nil []], -READONLY no"
        );
        assert!(replies[2].is_refusal() && !replies[0].is_refusal());
        assert!(parse(b"HTTP/1.1").is_err() && parse(&b"*1\r\n".repeat(99)).is_err());
    }

    fn answer(call: &Call, request: &str, replies: &str) -> Answer {
        let (_, commands) = encode(request).unwrap();
        let bytes = replies.replace(' ', "\r\n") + "\r\n";
        let replies = parse_all(bytes.as_bytes(), commands.len()).unwrap().0;
        let reading = reading(&commands, &replies, call);
        Request::default().answer(&reading, call).unwrap()
    }

    #[test]
    fn replies_within_a_list_count() {
        use Answer::{Accepted, Done, Failed, Mismatch, Unknown};
        let transaction = "WATCH k\nmulti\nSET k 1 XX\nEXEC";
        for (operation, request, replies, expected) in [
            ("put", transaction, "+OK +OK +QUEUED *1 +OK", Done(Nil)),
            ("put", transaction, "+OK +OK +QUEUED *1 -ERR", Unknown),
            ("put", transaction, "+OK +OK +QUEUED *1 $-1", Accepted),
            ("put", transaction, "+OK +OK +QUEUED *-1", Failed),
            ("put", transaction, "+OK +OK -ERR -EXECABORT", Failed),
            ("put", "SET k 1\nMULTI\nEXEC", "+OK +OK *-1", Unknown),
            ("put", "SET k 1 GET", "$-1", Done(Nil)),
            (
                "get",
                "MULTI\nGET k\nEXEC",
                "+OK +QUEUED *1 :7",
                Done(Int(7)),
            ),
            ("get", "MULTI\nGET k\nEXEC", "+OK +QUEUED *-1", Failed),
            ("put", "SET k 1\nWAIT 2 10", "+OK :1", Accepted),
            ("put", "SET k 1\nWAIT 2 10", "+OK :2", Done(Nil)),
            ("put", "SET k 1\nWAIT 0 0", "+OK :0", Done(Nil)),
            ("put", "SET k 1\nWAIT 1 10", "-READONLY :0", Failed),
            ("put", "SET k 1\nwaitaof 1 0 10", "+OK *2 :0 :0", Accepted),
            ("put", "SET k 1\nWAITAOF 1 1 10", "+OK *2 :1 :0", Accepted),
            ("put", "SET k 1\nWAITAOF 1 0 10", "+OK *2 :1 :0", Done(Nil)),
            ("get", "GET k\nWAIT 1 10", ":7 :0", Done(Int(7))),
            ("cas", "EVAL x 0\nWAIT 1 10", ":0 :1", Mismatch(None)),
            ("cas", "EVAL x 0\nWAIT 1 10", ":1 :0", Accepted),
            ("cas", "EVAL x 0", "*1 :0", Mismatch(None)),
            ("cas", "EVAL x 0", "*1 :1", Done(Nil)),
            ("cas", "EVAL x 0", "*2 :0 :7", Accepted),
        ] {
            let answer = answer(&Call::sample("kv", operation), request, replies);
            assert_eq!(answer, expected, "{request}: {replies}");
        }
    }

    #[test]
    fn transaction_gets_all_results_of_exec() {
        let json = |text| Datum::from_json(text).unwrap();
        let mut call = Call::sample("list-append", "txn");
        call.op.value = json(r#"[["append", 1, 5], ["r", 2, null]]"#);
        let request = "MULTI\nRPUSH 1 5\nLRANGE 2 0 -1\nEXEC";
        assert_eq!(
            answer(&call, request, "+OK +QUEUED +QUEUED *2 :1 *3 +6 +7 +8"),
            Answer::Done(json(r#"[1, ["6", "7", "8"]]"#))
        );
        let refused = answer(&call, request, "+OK -READONLY +QUEUED -EXECABORT");
        assert_eq!(refused, Answer::Failed);
    }
}
