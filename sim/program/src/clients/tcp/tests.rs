use netsplit::{Now, Time};
use netsplit_histories::{Datum, Op};

use super::*;
use crate::clients::example::Memcached;
use crate::clients::{Call, Client, Effects, Entry};
use crate::templates::Node;

/// A client of lines. `put` takes two exchanges, and `get` subscribes to changes.
#[derive(Clone)]
struct Lines(Tcp);

impl Client for Lines {
    fn invoke(&mut self, op: &Op, io: &mut Io<'_>) {
        match op.f {
            "put" => self.0.send("begin\n", io),
            _ => drop(self.0.subscribe("watch\n", io)),
        }
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        let Some(received) = self.0.receive(input, io) else {
            return;
        };
        let Some(end) = received.bytes.iter().rposition(|it| *it == b'\n') else {
            return;
        };
        let text = String::from_utf8(received.bytes.drain(..=end).collect()).unwrap();
        for line in text.lines() {
            match (line.strip_prefix("token "), line.parse::<i64>()) {
                (Some(token), _) => self.0.send(format!("commit {token}\n"), io),
                (_, Ok(value)) => io.effects.stdin += &format!("change {value}"),
                _ => io.end(Answer::Done(Datum::Nil), line),
            }
        }
    }
}

/// Stands in for the host of a client.
#[derive(Clone)]
struct Host<C> {
    client: C,
    open: Option<(OpId, Call)>,
    invoked: u32,
}

impl<C: Client> Host<C> {
    fn new(client: C) -> Self {
        Host {
            client,
            open: None,
            invoked: 0,
        }
    }

    /// What the client does, in words.
    fn call(&mut self, work: impl FnOnce(&mut C, &mut Io<'_>)) -> String {
        let (id, (wall, mono)) = (NodeId::server(1), (Time::ZERO, Time::ZERO));
        let (address, class) = (std::net::Ipv4Addr::LOCALHOST, "store".into());
        let mut io = Io {
            now: Now { wall, mono },
            me: NodeId::client(1),
            server: id,
            named_server: None,
            nodes: &BTreeMap::from([(
                id,
                Node {
                    id,
                    address,
                    address6: address.to_ipv6_mapped(),
                    class,
                },
            )]),
            asked: &[id],
            open: self.open.as_ref().map(|(id, call)| (*id, call)),
            abandonment: None,
            effects: Effects::default(),
        };
        work(&mut self.client, &mut io);
        let effects = io.effects;
        let sent = effects.departures.iter().map(|it| match it {
            Departure::Connect(id, ..) => format!("{id} connect"),
            Departure::Segment(id, Segment::Data(bytes)) => {
                format!("{id} {}", String::from_utf8_lossy(bytes).trim())
            }
            Departure::Segment(id, segment) => format!("{id} {segment:?}"),
            other => format!("{other:?}"),
        });
        let events = Some(effects.stdin.clone()).filter(|it| !it.is_empty());
        let answer = effects.answer.as_ref().map(|it| format!("{:?}", it.0));
        self.open.take_if(|_| answer.is_some());
        Vec::from_iter(sent.chain(events).chain(answer)).join(", ")
    }

    fn invoke(&mut self, operation: &'static str) -> String {
        let call = Call::sample("kv", operation);
        self.invoked += 1;
        self.open = Some((OpId(self.invoked), call.clone()));
        self.call(|client, io| client.invoke(&call.op, io))
    }

    fn arrive(&mut self, arrival: Arrival) -> String {
        self.call(|client, io| client.on_input(Input::Arrival(arrival), io))
    }

    fn data(&mut self, id: ConnectionId, text: &str) -> String {
        self.arrive(Arrival::Segment(id, Segment::Data(text.into())))
    }

    fn time_out(&mut self) -> String {
        self.call(|client, io| client.on_input(Input::Timeout(String::new()), io))
    }
}

#[test]
fn operation_takes_several_exchanges_and_a_clone_goes_its_own_way() {
    let mut host = Host::new(Lines(Tcp::new(80)));
    assert_eq!(host.invoke("put"), "1 connect");
    assert_eq!(host.arrive(Arrival::Connected(1)), "1 begin");
    assert_eq!(host.data(1, "tok"), "");
    assert_eq!(host.data(1, "en 7\n"), "1 commit 7");
    assert_eq!(host.clone().time_out(), "1 Close, Unknown");
    assert_eq!(host.data(1, "ok\n"), "Done(Nil)");
    assert_eq!(host.invoke("put"), "1 begin");
}

#[test]
fn operation_has_failed_only_if_none_of_its_requests_was_sent() {
    let mut host = Host::new(Lines(Tcp::new(80)));
    host.invoke("put");
    assert_eq!(host.clone().time_out(), "1 Reset, Failed");
    assert_eq!(host.clone().arrive(Arrival::Refused(1)), "1 Reset, Failed");
    host.arrive(Arrival::Connected(1));
    let reconnect = host.call(|client, io| {
        client.0.close(io);
        client.0.send("commit\n", io);
    });
    assert_eq!(reconnect, "1 Close, 2 connect");
    assert_eq!(host.arrive(Arrival::Refused(2)), "2 Reset, Unknown");
}

#[test]
fn server_pushes_events_on_a_subscription_but_not_on_an_idle_connection() {
    let mut host = Host::new(Lines(Tcp::new(80)));
    host.invoke("get");
    assert_eq!(host.arrive(Arrival::Connected(1)), "1 watch");
    assert_eq!(host.data(1, "ok\n4\n5"), "change 4, Done(Nil)");
    assert_eq!(host.data(1, "\n"), "change 5");
    assert_eq!(host.invoke("put"), "2 connect");
    host.arrive(Arrival::Connected(2));
    assert_eq!(host.data(1, "6\n"), "change 6");
    assert_eq!(host.data(2, "ok\n"), "Done(Nil)");
    assert_eq!(host.data(2, "7\n"), "2 Close");
}

#[test]
fn example_of_the_manual_reads_a_value() {
    assert_eq!(Entry::of::<Memcached>().keys.len(), 1);
    let mut host = Host::new(Memcached(Tcp::new(11211)));
    host.invoke("get");
    assert!(host.arrive(Arrival::Connected(1)).starts_with("1 get k"));
    assert_eq!(host.data(1, "VALUE k0 0 1\r\n7\r\n"), "");
    assert_eq!(host.data(1, "END\r\n"), "Done(Text(\"7\"))");
}
