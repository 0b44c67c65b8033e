//! A client without code: it fills in the templates of the scenario, and keeps a connection to each server.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use netsplit::{NodeId, Outcome};
use netsplit_supervisor::{Arrival, ConnectionId, Departure, Segment, WINDOW_BYTES};

use super::meaning::{Reading, Values};
use super::{Answer, http, redis};
use crate::system::description::Description;
use crate::system::operation::Request;
use crate::system::options::Exchange;
use crate::system::templates::{self, Variables};
use crate::text::{joined, printable};

const MOST_REDIRECTS: u32 = 5;
const MOST_RESPONSE_BYTES: usize = 64 << 20;
/// The ports of its connections begin here.
const FIRST_PORT: u16 = 40_000;

#[derive(Clone, Copy)]
struct Connection {
    id: ConnectionId,
    /// The bytes that it has read and not reported to the server.
    unreported: u32,
}

/// What the reading of a response has to know of its request.
pub(super) enum Asked {
    Http(http::Line),
    Redis(Vec<redis::Command>),
}

/// An operation that has no answer yet.
struct Call {
    request: Request,
    server: NodeId,
    to: SocketAddrV4,
    connection: Connection,
    /// The request, until the connection is open.
    unsent: Option<Vec<u8>>,
    asked: Asked,
    received: Vec<u8>,
    redirects: u32,
}

#[derive(Default)]
pub(super) struct Caller {
    /// The connections that are open and idle.
    idle: BTreeMap<SocketAddrV4, Connection>,
    last_connection: ConnectionId,
    call: Option<Call>,
    pub(super) departures: Vec<Departure>,
    /// The last request, in a line.
    pub(super) sent: String,
}

/// Whether a request has `padding`.
pub(super) fn is_padded(exchange: &Exchange) -> bool {
    exchange
        .templates()
        .any(|it| templates::uses(it.1, "padding"))
}

/// The variables of a request.
pub(super) fn variables(
    system: &Description,
    request: &Request,
    server: NodeId,
    values: Values,
) -> Variables {
    let mut variables = Variables::from([("node", system.nodes[&server].value())]);
    variables.extend(request.key().map(|it| ("key", it.to_string().into())));
    if let Some(number) = request.number() {
        let bytes = match is_padded(exchange(system, request)) {
            true => request.value().map_or(values.bytes, |it| it.bytes),
            false => 0,
        };
        let padding = Values::PADDING.to_string().repeat(bytes as usize);
        variables.extend([("value", number.into()), ("padding", padding.into())]);
    }
    if request.operation() == Some("cas") {
        variables.insert("old", request.old().into());
    }
    variables
}

/// The bytes of a request. The error has the key of the template that fails.
pub(super) fn encode(
    system: &Description,
    exchange: &Exchange,
    variables: &Variables,
    (host, redirected): (&str, Option<http::Line>),
) -> Result<(Vec<u8>, Asked), (&'static str, String)> {
    if system.options.client.http == 0 {
        let (bytes, commands) =
            redis::request(exchange, variables).map_err(|why| ("request", why))?;
        return Ok((bytes, Asked::Redis(commands)));
    }
    let (bytes, line) = http::request(exchange, variables, host, redirected)?;
    Ok((bytes, Asked::Http(line)))
}

/// The beginning of a request, without its headers or the framing of Redis.
fn in_a_line(bytes: &[u8], asked: &Asked) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(4096)]);
    let line = match asked {
        Asked::Http(line) => {
            let body = text.split_once("\r\n\r\n").map_or("", |it| it.1);
            format!("{} {} {body}", line.method, line.path)
        }
        Asked::Redis(_) => joined(
            text.split("\r\n").filter(|it| !it.starts_with(['*', '$'])),
            " ",
        ),
    };
    printable(joined(line.split_whitespace(), " "), 300)
}

fn exchange<'a>(system: &'a Description, request: &Request) -> &'a Exchange {
    let all = system.options.client.exchanges();
    let found = all.into_iter().find(|it| Some(it.0) == request.operation());
    found.map_or(&system.options.client.get, |it| it.1)
}

/// The server and the port that `host:port` names.
fn locate(system: &Description, authority: &str) -> Option<(NodeId, u16)> {
    let (host, port) = authority.rsplit_once(':').unwrap_or((authority, "80"));
    let by_address = || system.node_at(host.parse::<Ipv4Addr>().ok()?);
    let server = host.parse().ok().or_else(by_address);
    Some((
        server.filter(|it| system.servers.contains_key(it))?,
        port.parse().ok()?,
    ))
}

impl Caller {
    pub(super) fn begin(
        &mut self,
        system: &Description,
        request: Request,
        server: NodeId,
        values: Values,
    ) -> Option<Answer> {
        self.send(
            system,
            request,
            (server, system.options.client.port(), None),
            values,
        )
    }

    fn send(
        &mut self,
        system: &Description,
        request: Request,
        (server, port, line): (NodeId, u16, Option<http::Line>),
        values: Values,
    ) -> Option<Answer> {
        let (variables, host) = (
            variables(system, &request, server, values),
            format!("{server}:{port}"),
        );
        let (bytes, asked) = match encode(
            system,
            exchange(system, &request),
            &variables,
            (&host, line),
        ) {
            Ok(encoded) => encoded,
            Err((key, why)) => return Some(Answer::Mistake(key, why)),
        };
        self.sent = in_a_line(&bytes, &asked);
        let to = SocketAddrV4::new(system.nodes[&server].address, port);
        let (connection, unsent) = match self.idle.remove(&to) {
            Some(idle) => {
                self.departures
                    .push(Departure::Segment(idle.id, Segment::Data(bytes)));
                (idle, None)
            }
            None => {
                self.last_connection += 1;
                let (id, port) = (
                    self.last_connection,
                    FIRST_PORT + (self.last_connection % 20_000) as u16,
                );
                self.departures.push(Departure::Connect(id, port, to));
                (Connection { id, unreported: 0 }, Some(bytes))
            }
        };
        let (received, redirects) = (Vec::new(), 0);
        self.call = Some(Call {
            request,
            server,
            to,
            connection,
            unsent,
            asked,
            received,
            redirects,
        });
        None
    }

    /// Ends the operation without an answer. It has certainly failed if it was never sent.
    pub(super) fn give_up(&mut self, why: &str) -> Option<Answer> {
        let call = self.call.take()?;
        let (segment, outcome) = match call.unsent {
            Some(_) => (Segment::Reset, Outcome::Failed),
            None => (Segment::Close, Outcome::Unknown),
        };
        self.departures
            .push(Departure::Segment(call.connection.id, segment));
        Some(Answer::Missing(
            outcome,
            format!("{}:{} {why}", call.server, call.to.port()),
        ))
    }

    pub(super) fn receive(
        &mut self,
        system: &Description,
        arrival: Arrival,
        values: Values,
    ) -> Option<Answer> {
        let (id, segment) = match arrival {
            Arrival::Connected(id) => {
                let bytes = self
                    .call
                    .as_mut()
                    .filter(|it| it.connection.id == id)?
                    .unsent
                    .take()?;
                self.departures
                    .push(Departure::Segment(id, Segment::Data(bytes)));
                return None;
            }
            Arrival::Refused(id) if self.call.as_ref()?.connection.id == id => {
                return self.give_up("refused the connection");
            }
            Arrival::Segment(id, segment) => (id, segment),
            _ => return None,
        };
        let mut tell = |segment| self.departures.push(Departure::Segment(id, segment));
        match (
            segment,
            self.call.as_mut().filter(|it| it.connection.id == id),
        ) {
            (Segment::Window(_), _) => None,
            (Segment::Probe, _) => {
                tell(Segment::Window(0));
                None
            }
            (Segment::Data(bytes), Some(call)) => {
                call.received.extend(&bytes);
                call.connection.unreported += bytes.len() as u32;
                if call.connection.unreported >= WINDOW_BYTES / 2 {
                    tell(Segment::Window(std::mem::take(
                        &mut call.connection.unreported,
                    )));
                }
                self.read(system, false, values)
            }
            (Segment::Reset, Some(_)) => self.give_up("reset the connection"),
            (_, Some(_)) => {
                (self.read(system, true, values)).or_else(|| self.give_up("closed the connection"))
            }
            (_, None) => {
                tell(Segment::Close);
                self.idle.retain(|_, it| it.id != id);
                None
            }
        }
    }

    /// Ends the operation if its response is complete.
    fn read(&mut self, system: &Description, has_ended: bool, values: Values) -> Option<Answer> {
        let call = self.call.as_ref()?;
        let response = match parse(system, call, has_ended) {
            Ok(None) if call.received.len() <= MOST_RESPONSE_BYTES => return None,
            Ok(response) => response.ok_or_else(|| "it does not end".to_owned()),
            Err(why) => Err(why),
        };
        let call = self.call.take()?;
        let Parsed {
            reading,
            redirect,
            closes,
        } = match response {
            Ok(parsed) => parsed,
            Err(why) => {
                return Some(Answer::Invalid(format!(
                    "{} answered `{}`, and {why}",
                    call.server,
                    printable(&call.received, 200)
                )));
            }
        };
        match closes || has_ended {
            true => self
                .departures
                .push(Departure::Segment(call.connection.id, Segment::Close)),
            false => drop(self.idle.insert(call.to, call.connection)),
        }
        if let Some(target) = redirect.filter(|_| call.redirects < MOST_REDIRECTS) {
            let answer = self.send(system, call.request, target, values);
            self.call
                .iter_mut()
                .for_each(|it| it.redirects = call.redirects + 1);
            return answer;
        }
        let exchange = exchange(system, &call.request);
        Some(reading.answer(call.server, exchange, &call.request, values))
    }
}

struct Parsed {
    reading: Reading,
    /// The server, the port and the request that it points to.
    redirect: Option<(NodeId, u16, Option<http::Line>)>,
    closes: bool,
}

fn parse(system: &Description, call: &Call, has_ended: bool) -> Result<Option<Parsed>, String> {
    let operation = call.request.operation().unwrap_or_default();
    let line = match &call.asked {
        Asked::Http(line) => line,
        Asked::Redis(commands) => {
            let replies = redis::parse_all(&call.received, commands.len())?;
            return Ok(replies.map(|replies| {
                let is_undone = redis::has_failed(&redis::results(commands, &replies));
                let moved = replies
                    .iter()
                    .find_map(|it| it.error()?.strip_prefix("MOVED "));
                let place = moved
                    .filter(|_| is_undone)
                    .and_then(|it| locate(system, it.split_once(' ')?.1));
                Parsed {
                    reading: Reading::of_redis(commands, &replies, operation),
                    redirect: place.map(|(server, port)| (server, port, None)),
                    closes: false,
                }
            }));
        }
    };
    let place = |authority: Option<&str>| {
        authority.map_or(Some((call.server, call.to.port())), |it| locate(system, it))
    };
    Ok(
        http::parse(&call.received, &line.method, has_ended)?.map(|response| {
            let redirect = line.redirected(&response, operation == "get");
            let redirect = redirect.and_then(|(authority, line)| {
                place(authority).map(|(server, port)| (server, port, Some(line)))
            });
            let mut reading = Reading::of_http(&response, operation);
            // A server that redirects to another may not take writes, so the client has to move on.
            let location = response
                .headers
                .get("location")
                .filter(|_| matches!(response.status, 301 | 302));
            let named = location.and_then(|it| place(line.resolve(it)?.0));
            reading.is_accepted &= named.is_none_or(|it| it.0 == call.server);
            let is_old = call.received.starts_with(b"HTTP/1.0");
            Parsed {
                reading,
                redirect,
                closes: response.has_token("connection", "close")
                    || is_old && !response.has_token("connection", "keep-alive"),
            }
        }),
    )
}
