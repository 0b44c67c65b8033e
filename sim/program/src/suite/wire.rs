//! What a run of the suite has met on its connections, and when it has waited.
//!
//! A test that ignores an error goes on to fail with a message that shows nothing of it. The bytes show it in any language.

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::{Range, RangeInclusive};

use netsplit::{NodeId, Span, Time};
use netsplit_supervisor::{Arrival, ConnectionId, Segment};
use rustc_hash::FxBuildHasher;

/// So many bytes of a request tell it from others.
const KEPT_BYTES: usize = 1 << 16;
/// A client that closes its connection sooner after its last bytes has said goodbye, and has not given up.
const GOODBYE: Span = Span::millis(10);
/// The port of a lookup that has failed.
const NO_PORT: u16 = 0;
/// A loop that polls is held so many looks before its last, since the cleanup of a test can look like one more.
const SPARE_LOOKS: usize = 3;
/// A read that takes so long may have waited in the server, as a long poll or `BLPOP` does.
const BLOCKING: Span = Span::millis(250);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Open,
    Answered,
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Read,
    /// It has a hash of its method and its path, without the parts that have a digit.
    Write(u64),
    /// It is not HTTP.
    Other,
}

/// A request with its response, or a connection that has failed without one.
#[derive(Clone)]
struct Exchange {
    at: Time,
    ended: Time,
    port: u16,
    /// A hash of the request. That of HTTP leaves out the headers, which a retry may change.
    key: Option<u64>,
    kind: Kind,
    outcome: Outcome,
    /// Whether it is the first request after a wait.
    is_look: bool,
}

#[derive(Clone)]
struct Connection {
    peer: Option<NodeId>,
    port: u16,
    is_http: bool,
    /// The exchange that waits for its response, and its bytes.
    open: Option<(usize, Vec<u8>)>,
}

#[derive(Clone, Default)]
pub(crate) struct Wire {
    connections: BTreeMap<ConnectionId, Connection>,
    exchanges: Vec<Exchange>,
    /// When its sleeps and timeouts have ended.
    waits: Vec<Time>,
    has_waited: bool,
    /// Whether the name service has answered, and no connection has followed yet.
    has_resolved: bool,
}

/// The requests of HTTP that a run has got answers to, in order. Repetitions and reads in a row count once.
#[derive(Clone, Default)]
struct Course(Vec<Kind>);

/// What a test does without faults.
#[derive(Default)]
pub(crate) struct Usual {
    /// That of its whole run.
    course: Course,
    /// For each kind of write, how often the test sends one and the same.
    copies: BTreeMap<Kind, usize>,
}

impl Kind {
    fn is_write(self) -> bool {
        matches!(self, Kind::Write(_))
    }
}

impl Course {
    /// Whether it lacks a write of the `usual` course, or looks the same as if it lacked the one at `place`.
    fn may_lack_write(&self, usual: &Course, place: usize) -> bool {
        let mut pairs = self.0.iter().zip(&usual.0);
        let difference = pairs.find(|(own, usual)| own != usual);
        let rest = self.0.get(place..).unwrap_or_default();
        difference.is_some_and(|(_, usual)| usual.is_write())
            || matches!(usual.0.get(place..), Some([Kind::Write(_), later @ ..]) if later.starts_with(rest))
    }
}

fn describe(request: &[u8]) -> (Kind, u64) {
    let mut headers = [httparse::EMPTY_HEADER; 100];
    let mut parsed = httparse::Request::new(&mut headers);
    let Ok(httparse::Status::Complete(head)) = parsed.parse(request) else {
        return (Kind::Other, FxBuildHasher.hash_one(request));
    };
    let parts = parsed.path.unwrap_or_default().split(['/', '?', '&']);
    let route = Vec::from_iter(parts.filter(|part| !part.contains(|c: char| c.is_ascii_digit())));
    let kind = match parsed.method {
        Some("GET" | "HEAD") => Kind::Read,
        method => Kind::Write(FxBuildHasher.hash_one((method, route))),
    };
    (
        kind,
        FxBuildHasher.hash_one((parsed.method, parsed.path, &request[head..])),
    )
}

/// Whether a response begins with a status of HTTP by which a server says that it cannot serve now.
fn is_refusal(response: &[u8]) -> bool {
    let status = response
        .strip_prefix(b"HTTP/1.")
        .and_then(|rest| rest.get(2..5));
    matches!(status, Some([b'5', ..] | b"408" | b"429"))
}

impl Wire {
    pub(crate) fn on_wait(&mut self, now: Time) {
        self.end_lookup(now);
        self.waits.push(now);
        self.has_waited = true;
    }

    /// Notes that the suite does something else than to connect. If it has just looked a name up, that name was unknown.
    pub(crate) fn end_lookup(&mut self, now: Time) {
        if std::mem::take(&mut self.has_resolved) {
            self.begin(now, NO_PORT, Outcome::Failed);
        }
    }

    pub(crate) fn on_connect(&mut self, id: ConnectionId, peer: Option<NodeId>, port: u16) {
        self.has_resolved = false;
        let connection = Connection {
            peer,
            port,
            is_http: false,
            open: None,
        };
        self.connections.insert(id, connection);
    }

    fn begin(&mut self, now: Time, port: u16, outcome: Outcome) -> usize {
        self.exchanges.push(Exchange {
            at: now,
            ended: now,
            port,
            key: None,
            kind: Kind::Other,
            outcome,
            is_look: std::mem::take(&mut self.has_waited),
        });
        self.exchanges.len() - 1
    }

    /// Ends the open exchange of a connection, if it has one.
    fn end(&mut self, now: Time, id: ConnectionId, outcome: Outcome) -> Option<()> {
        let connection = self.connections.get_mut(&id)?;
        let (index, request) = connection.open.take()?;
        let (exchange, (kind, key)) = (&mut self.exchanges[index], describe(&request));
        (exchange.kind, exchange.key, exchange.outcome) = (kind, Some(key), outcome);
        exchange.ended = now;
        connection.is_http |= kind != Kind::Other;
        // A loop may poll without a sleep, or with one that is too short to be reported.
        let repeats = index > 0 && self.exchanges[index - 1].key == Some(key);
        let own = &mut self.exchanges[index];
        if (repeats || now >= own.at + BLOCKING)
            && !kind.is_write()
            && !std::mem::replace(&mut own.is_look, true)
        {
            let place = self.waits.partition_point(|wait| *wait <= own.at);
            self.waits.insert(place, own.at);
        }
        Some(())
    }

    pub(crate) fn on_sent(&mut self, now: Time, id: ConnectionId, segment: &Segment) {
        let Some(mut connection) = self.connections.remove(&id) else {
            return;
        };
        if let Segment::Data(bytes) = segment {
            let port = connection.port;
            let new = || (self.begin(now, port, Outcome::Open), Vec::new());
            let (_, request) = connection.open.get_or_insert_with(new);
            request.extend(bytes.iter().take(KEPT_BYTES - request.len()));
        }
        let since = connection
            .open
            .as_ref()
            .map(|(index, _)| self.exchanges[*index].at);
        self.connections.insert(id, connection);
        if matches!(segment, Segment::Close | Segment::Reset) {
            if since.is_some_and(|since| now >= since + GOODBYE) {
                self.end(now, id, Outcome::Failed);
            }
            self.connections.remove(&id);
        }
    }

    pub(crate) fn on_arrival(&mut self, now: Time, arrival: &Arrival) {
        match arrival {
            Arrival::Hosts(_) => self.has_resolved = true,
            Arrival::Refused(id) => {
                if let Some(connection) = self.connections.remove(id) {
                    self.begin(now, connection.port, Outcome::Failed);
                }
            }
            Arrival::Segment(id, Segment::Data(bytes)) => {
                let outcome = if is_refusal(bytes) {
                    Outcome::Failed
                } else {
                    Outcome::Answered
                };
                self.end(now, *id, outcome);
            }
            Arrival::Segment(id, Segment::Finish | Segment::Close | Segment::Reset) => {
                self.end(now, *id, Outcome::Failed);
                self.connections.remove(id);
            }
            _ => {}
        }
    }

    /// Takes the end of a server. A connection of HTTP loses nothing while it is idle, but any other may have been a subscription.
    pub(crate) fn on_down(&mut self, now: Time, server: NodeId) {
        let own = self
            .connections
            .iter()
            .filter(|(_, connection)| connection.peer == Some(server));
        for (id, port, is_http) in Vec::from_iter(own.map(|(id, own)| (*id, own.port, own.is_http)))
        {
            if self.end(now, id, Outcome::Failed).is_none() && !is_http {
                self.begin(now, port, Outcome::Failed);
            }
            self.connections.remove(&id);
        }
    }

    /// Its course until a time.
    fn course(&self, until: Time) -> Course {
        let answered = self
            .exchanges
            .iter()
            .filter(|exchange| exchange.at <= until && exchange.outcome == Outcome::Answered);
        let mut answered = Vec::from_iter(answered.filter(|exchange| exchange.kind != Kind::Other));
        answered.dedup_by(|one, other| {
            one.key == other.key || [one.kind, other.kind] == [Kind::Read; 2]
        });
        Course(answered.iter().map(|exchange| exchange.kind).collect())
    }

    /// What a run without faults shows of the test that it has in this time.
    pub(crate) fn usual(&self, during: &RangeInclusive<Time>) -> Usual {
        let (mut counts, mut copies) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, usize>::new());
        for write in self.exchanges[self.requests_in(during)]
            .iter()
            .filter(|exchange| exchange.kind.is_write())
        {
            let count = counts.entry(write.key).or_default();
            *count += 1;
            let most = copies.entry(write.kind).or_default();
            *most = (*most).max(*count);
        }
        let course = self.course(Time::NEVER);
        Usual { course, copies }
    }

    /// Whether a request in this time has failed, and was not repeated with success. An equal write is no repetition if the test sends
    /// that many anyway. A request that was never sent counts as repeated, unless the run may lack a write of its usual course.
    pub(crate) fn has_setback(&self, during: &RangeInclusive<Time>, usual: &Usual) -> bool {
        let (course, own) = (
            self.course(*during.end()),
            &self.exchanges[self.requests_in(during)],
        );
        let is_repeated = |place: usize, failed: &Exchange| {
            let is_answer = |other: &&Exchange| {
                other.outcome == Outcome::Answered
                    && [NO_PORT, other.port].contains(&failed.port)
                    && failed.key.is_none_or(|key| other.key == Some(key))
            };
            let Some(answer) = own[place..].iter().find(is_answer) else {
                return false;
            };
            let equal = own
                .iter()
                .filter(is_answer)
                .filter(|other| other.key == answer.key);
            usual
                .copies
                .get(&answer.kind)
                .is_none_or(|copies| equal.count() >= *copies)
                && (failed.key.is_some()
                    || !course.may_lack_write(&usual.course, self.course(failed.at).0.len()))
        };
        let mut failed = own
            .iter()
            .enumerate()
            .filter(|(_, exchange)| exchange.outcome == Outcome::Failed);
        failed.any(|(place, exchange)| !is_repeated(place, exchange))
    }

    pub(crate) fn requests(&self) -> usize {
        self.exchanges.len()
    }

    /// The numbers of the requests in this time.
    pub(crate) fn requests_in(&self, during: &RangeInclusive<Time>) -> Range<usize> {
        let all = &self.exchanges;
        all.partition_point(|exchange| exchange.at < *during.start())
            ..all.partition_point(|exchange| exchange.at <= *during.end())
    }

    /// The longest time from a request in this time to its answer, or to that of its repetition.
    pub(crate) fn longest_delay(&self, during: &RangeInclusive<Time>) -> Span {
        let mut answered = Time::ZERO;
        let delays = self.exchanges[self.requests_in(during)]
            .iter()
            .rev()
            .map(|exchange| {
                if exchange.outcome == Outcome::Answered {
                    answered = exchange.ended;
                }
                answered.since(exchange.at.min(answered))
            });
        delays.max().unwrap_or_default()
    }

    /// How many requests have come before the first that failed, if one did.
    pub(crate) fn first_failure(&self) -> Option<usize> {
        self.exchanges
            .iter()
            .position(|exchange| exchange.outcome == Outcome::Failed)
    }

    /// When the waits in this time have ended.
    pub(crate) fn waits(&self, during: &RangeInclusive<Time>) -> Vec<Time> {
        Vec::from_iter(self.waits.iter().copied().filter(|at| during.contains(at)))
    }

    /// The latest moment at which a test that ran in this time still had a look at the system ahead of it; none if it has not waited for
    /// what it saw last.
    pub(crate) fn last_chance(&self, during: &RangeInclusive<Time>) -> Option<Time> {
        let waits = self.waits(during);
        let (first_wait, last_wait) = (*waits.first()?, *waits.last()?);
        let own = Vec::from_iter(
            self.exchanges
                .iter()
                .filter(|exchange| during.contains(&exchange.at)),
        );
        let looks = Vec::from_iter(
            (0..own.len()).filter(|index| own[*index].is_look && own[*index].at >= first_wait),
        );
        let repeats = |look: &usize| {
            own[..*look]
                .iter()
                .any(|earlier| earlier.key == own[*look].key)
        };
        let mut since_wait = own.iter().skip_while(|exchange| exchange.at < last_wait);
        let reads_own_write = since_wait.any(|exchange| exchange.kind.is_write())
            && since_wait.any(|exchange| exchange.kind == Kind::Read);
        let look = match looks[..] {
            [] => return Some(waits[waits.len() / 2]),
            _ if looks.len() > SPARE_LOOKS => looks[looks.len() - SPARE_LOOKS],
            [.., earlier, _] if repeats(&earlier) => earlier,
            _ if reads_own_write => return None,
            [.., last] => last,
        };
        waits.into_iter().rfind(|wait| *wait <= own[look].at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALWAYS: RangeInclusive<Time> = Time::ZERO..=Time::NEVER;

    /// Each step takes a second, and is `wait` or a method, a path and a status.
    fn wire(steps: &str) -> Wire {
        let mut wire = Wire::default();
        for (id, step) in (0..).zip(steps.split(", ")) {
            let now = Time::ZERO + Span::secs(id);
            let Some((request, status)) = step.rsplit_once(' ') else {
                wire.on_wait(now);
                continue;
            };
            wire.on_connect(id, None, 80);
            let request = format!("{request} HTTP/1.1\r\nRequest-Id: {id}\r\n\r\n");
            wire.on_sent(now, id, &Segment::Data(request.into()));
            let response = Segment::Data(format!("HTTP/1.1 {status} Text\r\n").into());
            wire.on_arrival(now, &Arrival::Segment(id, response));
        }
        wire
    }

    #[test]
    fn error_is_a_setback_unless_its_request_is_repeated_with_success() {
        assert!(wire("POST /a 503, GET /a 200").has_setback(&ALWAYS, &Usual::default()));
        assert!(wire("POST /a 201, POST /a 500").has_setback(&ALWAYS, &Usual::default()));
        assert!(
            !wire("POST /a 503, wait, POST /a 201, GET /a 404")
                .has_setback(&ALWAYS, &Usual::default())
        );
    }

    #[test]
    fn refused_connection_is_a_setback_if_a_write_is_missing() {
        let usual = wire("POST /a 201, POST /b 201, GET /b 200").usual(&ALWAYS);
        let with_second_refused = |steps| {
            let mut wire = wire(steps);
            wire.exchanges[1].key = None;
            wire.has_setback(&ALWAYS, &usual)
        };
        assert!(with_second_refused("POST /a 201, POST /b 500, GET /b 404"));
        assert!(!with_second_refused(
            "POST /a 201, POST /b 500, POST /b 201, GET /b 404"
        ));
    }

    #[test]
    fn next_write_is_not_taken_for_the_repetition_of_a_refused_one() {
        let with_first_refused = |steps, usual| {
            let (mut own, usual) = (wire(steps), wire(usual).usual(&ALWAYS));
            own.exchanges[0].key = None;
            own.has_setback(&ALWAYS, &usual)
        };
        let (unlike, alike) = ("POST /a/1 201, POST /b 200", "POST /a/1 201, POST /a/2 201");
        assert!(with_first_refused("POST /a/7 500, POST /b 404", unlike));
        assert!(with_first_refused("POST /a/7 500, POST /a/8 201", alike));
        let retried = "POST /a/7 500, POST /a/7 201, POST /b 404";
        assert!(!with_first_refused(retried, unlike));
    }

    #[test]
    fn equal_write_is_no_repetition_if_the_test_sends_it_anyway() {
        let usual = wire("POST /a 201, POST /a 409").usual(&ALWAYS);
        assert!(wire("POST /a 503, POST /a 201").has_setback(&ALWAYS, &usual));
        assert!(!wire("POST /a 503, POST /a 201, POST /a 201").has_setback(&ALWAYS, &usual));
        let mut never_sent = wire("POST /a 503, POST /a 201");
        never_sent.exchanges[0].key = None;
        assert!(never_sent.has_setback(&ALWAYS, &usual));
    }

    #[test]
    fn read_that_blocks_in_the_server_is_a_wait() {
        let (mut wire, sent) = (wire("POST /a 201"), Time::ZERO + Span::secs(1));
        wire.on_connect(1, None, 6379);
        wire.on_sent(sent, 1, &Segment::Data("BLPOP done 2".into()));
        let nothing = Arrival::Segment(1, Segment::Data("*-1".into()));
        wire.on_arrival(sent + Span::secs(2), &nothing);
        assert_eq!(wire.last_chance(&ALWAYS), Some(sent));
        assert_eq!(wire.longest_delay(&ALWAYS), Span::secs(2));
    }

    #[test]
    fn last_chance_comes_before_the_last_look_and_not_before_a_cleanup() {
        let second = |steps| {
            wire(steps)
                .last_chance(&ALWAYS)
                .map(|at| at.as_nanos() / 1_000_000_000)
        };
        assert_eq!(second("POST /a 201, GET /a 200"), None);
        assert_eq!(
            second("POST /a 201, GET /a 200, GET /a 200, GET /a 200"),
            Some(2)
        );
        assert_eq!(second("wait, PUT /a 200, GET /a 200"), None);
        assert_eq!(second("wait, POST /a 201, wait, GET /a 200"), Some(2));
        assert_eq!(
            second("GET /a 200, wait, GET /a 200, wait, DELETE /a 200"),
            Some(1)
        );
    }
}
