//! Maelstrom's services: three key-value stores and a source of timestamps. No fault hits them.

use std::collections::{BTreeMap, VecDeque};

use netsplit_testbed::random::Draw;

use super::body::Body;
use super::message::{Address, canonical};

/// Number of states of `seq-kv` that a request can see.
const STATES: usize = 32;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Service {
    LinKv,
    SeqKv,
    LwwKv,
    LinTso,
}

impl Service {
    pub(crate) fn name(self) -> &'static str {
        ["lin-kv", "seq-kv", "lww-kv", "lin-tso"][self as usize]
    }

    pub(crate) fn named(name: &str) -> Option<Service> {
        let all = [
            Service::LinKv,
            Service::SeqKv,
            Service::LwwKv,
            Service::LinTso,
        ];
        all.into_iter().find(|it| it.name() == name)
    }
}

/// Values by key, both as JSON.
type Store = BTreeMap<String, String>;

/// The state of all services.
#[derive(Default)]
pub(crate) struct Services {
    linearizable: Store,
    sequential: Sequential,
    /// The replicas of `lww-kv`. As in Maelstrom, they never merge.
    replicas: [Store; 2],
    timestamps: u64,
}

impl Services {
    /// The body of the reply; none to a request of an unknown type.
    pub(crate) fn handle(
        &mut self,
        service: Service,
        caller: Address,
        body: &Body<'_>,
        draw: Draw,
    ) -> Option<String> {
        let request = || StoreRequest::read(body, service != Service::LwwKv);
        let fields = match service {
            Service::LinKv => request()?.apply(&mut self.linearizable),
            Service::SeqKv => self.sequential.handle(caller, request()?, draw),
            Service::LwwKv => request()?.apply(&mut self.replicas[draw.below(2) as usize]),
            Service::LinTso if body.kind() == "ts" => {
                self.timestamps += 1;
                format!(r#""type":"ts_ok","ts":{}"#, self.timestamps - 1)
            }
            Service::LinTso => return None,
        };
        let msg_id = body.text("msg_id").unwrap_or("null");
        Some(format!(r#"{{{fields},"in_reply_to":{msg_id}}}"#))
    }
}

struct StoreRequest<'a> {
    key: String,
    action: Action<'a>,
}

enum Action<'a> {
    Read,
    Write(&'a str),
    Cas {
        from: &'a str,
        to: &'a str,
        creates: bool,
    },
}

/// Whether two texts are the same JSON value.
fn is_same(one: &str, other: &str) -> bool {
    one == other || canonical(one) == canonical(other)
}

impl<'a> StoreRequest<'a> {
    fn read(body: &Body<'a>, can_create: bool) -> Option<StoreRequest<'a>> {
        let field = |key| body.text(key).unwrap_or("null");
        let action = match &*body.kind() {
            "read" => Action::Read,
            "write" => Action::Write(field("value")),
            "cas" => Action::Cas {
                from: field("from"),
                to: field("to"),
                creates: can_create && !matches!(field("create_if_not_exists"), "null" | "false"),
            },
            _ => return None,
        };
        let key = canonical(field("key"));
        Some(StoreRequest { key, action })
    }

    /// The fields of the reply if the key has this value, and the new value if that is another.
    fn answer(&self, value: Option<&str>) -> (String, Option<&'a str>) {
        let error = |code, text: &str| {
            let text = serde_json::Value::from(text);
            (
                format!(r#""type":"error","code":{code},"text":{text}"#),
                None,
            )
        };
        let done = |kind, new: &'a str| {
            let is_change = value.is_none_or(|old| !is_same(old, new));
            (format!(r#""type":"{kind}_ok""#), is_change.then_some(new))
        };
        match (&self.action, value) {
            (Action::Read, Some(value)) => (format!(r#""type":"read_ok","value":{value}"#), None),
            (Action::Write(new), _) => done("write", new),
            (Action::Cas { from, .. }, Some(value)) if !is_same(from, value) => {
                error(22, &format!("current value {value} is not {from}"))
            }
            (Action::Cas { to, creates, .. }, _) if value.is_some() || *creates => done("cas", to),
            _ => error(20, "key does not exist"),
        }
    }

    fn apply(self, store: &mut Store) -> String {
        let (reply, new) = self.answer(store.get(&self.key).map(String::as_str));
        store.extend(new.map(|new| (self.key, new.to_owned())));
        reply
    }
}

/// A sequentially consistent store: a request that changes nothing may be answered from the past.
#[derive(Default)]
struct Sequential {
    newest: Store,
    /// Number of the newest state.
    version: usize,
    /// The key of each of the last changes with its value before it, oldest first.
    undo: VecDeque<(String, Option<String>)>,
    /// The state that each caller has seen last.
    positions: BTreeMap<Address, usize>,
}

impl Sequential {
    fn handle(&mut self, caller: Address, request: StoreRequest<'_>, draw: Draw) -> String {
        let position = self.positions.entry(caller).or_default();
        let most = (self.version - *position).min(self.undo.len());
        let age = draw.below(most as u64 + 1) as usize;
        let newest = self.newest.get(&request.key).map(String::as_str);
        let mut later = self.undo.range(self.undo.len() - age..);
        let changed = later.find(|(key, _)| *key == request.key);
        if let (reply, None) = request.answer(changed.map_or(newest, |(_, old)| old.as_deref())) {
            *position = self.version - age;
            return reply;
        }
        let (reply, new) = request.answer(newest);
        let old = newest.map(str::to_owned);
        self.newest
            .extend(new.map(|new| (request.key.clone(), new.to_owned())));
        if self.undo.len() == STATES - 1 {
            self.undo.pop_front();
        }
        self.undo.push_back((request.key, old));
        self.version += 1;
        *position = self.version;
        reply
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use netsplit_testbed::random::{Key, Purpose, Stream};

    use super::*;

    struct Caller(Services, Service, Stream);

    impl Caller {
        fn of(service: Service, seed: u64) -> Caller {
            Caller(
                Services::default(),
                service,
                Key::new(seed, Purpose::Core).stream(),
            )
        }

        /// The value, the timestamp or the code of the reply, or else its type.
        fn ask(&mut self, node: u32, kind: &str, fields: &str) -> String {
            let request = format!(r#"{{"type":"{kind}","key":"k","msg_id":4{fields}}}"#);
            let draw = self.2.next_draw();
            let reply = self
                .0
                .handle(self.1, Address::Node(node), &Body::of(&request), draw);
            let Some(reply) = reply else {
                return "silence".to_owned();
            };
            let reply = Body::of(&reply);
            assert_eq!(reply.get("in_reply_to"), Some(4));
            let found = ["value", "ts", "code"]
                .iter()
                .find_map(|key| reply.text(key));
            found.map_or(reply.kind(), str::to_owned)
        }
    }

    #[test]
    fn lin_kv_compares_values_and_creates_on_request() {
        let mut kv = Caller::of(Service::LinKv, 0);
        assert_eq!(kv.ask(0, "read", ""), "20");
        assert_eq!(kv.ask(0, "cas", r#","from":1,"to":2"#), "20");
        let create = r#","from":0,"to":{"a":1,"b":2},"create_if_not_exists":true"#;
        assert_eq!(kv.ask(0, "cas", create), "cas_ok");
        assert_eq!(kv.ask(1, "cas", create), "22");
        assert_eq!(
            kv.ask(1, "cas", r#","from":{"b":2, "a":1},"to":3"#),
            "cas_ok"
        );
        assert_eq!(kv.ask(0, "read", ""), "3");
        assert_eq!(kv.ask(0, "delete", ""), "silence");
    }

    #[test]
    fn seq_kv_reads_are_stale_but_never_go_back() {
        let mut first_reads = BTreeSet::new();
        for seed in 0..500 {
            let mut kv = Caller::of(Service::SeqKv, seed);
            for value in 1..=40 {
                kv.ask(0, "write", &format!(r#","value":{value}"#));
            }
            assert_eq!(kv.ask(0, "read", ""), "40");
            let reads = [(); 3].map(|()| kv.ask(1, "read", "").parse::<u32>().unwrap());
            assert!(reads.is_sorted());
            first_reads.insert(reads[0]);
            kv.ask(1, "write", r#","key":"other","value":1"#);
            assert_eq!(kv.ask(1, "read", ""), "40");
        }
        assert_eq!(first_reads, (9..=40).collect());
    }

    #[test]
    fn seq_kv_cas_that_changes_nothing_may_succeed_in_the_past() {
        let outcome = |seed, cas| {
            let mut kv = Caller::of(Service::SeqKv, seed);
            kv.ask(0, "write", r#","value":1"#);
            kv.ask(1, "write", r#","value":2"#);
            kv.ask(0, "cas", cas)
        };
        let outcomes = |cas| BTreeSet::from_iter((0..20).map(|seed| outcome(seed, cas)));
        assert_eq!(
            Vec::from_iter(outcomes(r#","from":1,"to":1"#)),
            ["22", "cas_ok"]
        );
        assert_eq!(Vec::from_iter(outcomes(r#","from":1,"to":5"#)), ["22"]);
    }

    #[test]
    fn lww_kv_has_two_replicas_and_creates_nothing() {
        let mut kv = Caller::of(Service::LwwKv, 0);
        assert_eq!(
            kv.ask(0, "cas", r#","to":2,"create_if_not_exists":true"#),
            "20"
        );
        kv.ask(0, "write", r#","value":1"#);
        let reads = BTreeSet::from_iter((0..20).map(|_| kv.ask(0, "read", "")));
        assert_eq!(Vec::from_iter(reads), ["1", "20"]);
    }

    #[test]
    fn lin_tso_counts_from_zero() {
        let mut tso = Caller::of(Service::LinTso, 0);
        let replies = ["ts", "read", "ts"].map(|kind| tso.ask(0, kind, ""));
        assert_eq!(replies, ["0", "silence", "1"]);
    }
}
