//! Selection of the events of a trace that belong to one key.
//!
//! Most of them name the key. The others follow from earlier events: those of a client that waits for the response to a request
//! for the key, and the flushes or the crash of a node that has written it. Crashes, restarts and changes of role belong to every key.

use netsplit::{NodeId, SortedSet};
use netsplit_testbed::journal::Observed;

/// State of the selection.
#[derive(Debug)]
pub(super) struct KeyFilter {
    key: String,
    /// The key as timers print it: `Key(7)`.
    debug_form: Option<String>,
    /// Clients that wait for the response to a request for the key.
    waiting: SortedSet<NodeId>,
    /// Nodes with a write of the key that is not flushed.
    unflushed: SortedSet<NodeId>,
}

impl KeyFilter {
    /// The filter at the start of a trace.
    pub(super) fn of(key: &str) -> KeyFilter {
        KeyFilter {
            key: key.to_owned(),
            debug_form: key.strip_prefix('k').map(|number| format!("Key({number})")),
            waiting: SortedSet::new(),
            unflushed: SortedSet::new(),
        }
    }

    /// Whether what happens at a node belongs to the key. The filter needs all lines, in order.
    pub(super) fn accepts(&mut self, node: NodeId, what: &Observed<'_>, text: &str) -> bool {
        use Observed::*;
        let names_key = words(text).any(|word| word == self.key)
            || self.debug_form.as_ref().is_some_and(|it| text.contains(it));
        match what {
            Invocation(..) if names_key => _ = self.waiting.insert(node),
            Invocation(..) => _ = self.waiting.remove(&node),
            Write | FileChange { .. } | Rename { .. } if names_key => {
                self.unflushed.insert(node);
            }
            _ => {}
        }
        // A message can carry entries of other clients, so only its ends count. Other events name the client that they are about.
        let names_client = |client: &NodeId| {
            let name = client.to_string();
            words(text).any(|word| word == name)
        };
        let is_related = match what {
            Send { message, .. } | Arrival { message, .. } => self.waiting.contains(&message.peer),
            Crash | Start | Role { .. } => true,
            FlushEnd { .. } if self.unflushed.contains(&node) => true,
            _ => self.waiting.iter().any(names_client),
        };
        let accepted = names_key || is_related || self.waiting.contains(&node);
        if matches!(what, Crash | Completion(..)) {
            self.waiting.remove(&node);
        }
        if matches!(what, Crash | FlushEnd { unflushed: 0, .. }) {
            self.unflushed.remove(&node);
        }
        accepted
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
}

#[cfg(test)]
mod tests {
    use netsplit::OpId;
    use netsplit_testbed::journal::Observed::{Crash, Start, Timer, Write};
    use netsplit_testbed::journal::{Fate, Level, Message, MessageId};

    use super::*;

    const INVOCATION: Observed<'_> = Observed::Invocation(OpId(4), &"");
    const COMPLETION: Observed<'_> = Observed::Completion(OpId(4), &"");
    const OTHER: Observed<'_> = Observed::Other(Level::DEBUG);

    fn node(name: &str) -> NodeId {
        name.parse().unwrap()
    }

    fn send(to: &str) -> Observed<'static> {
        let (id, peer, content) = (MessageId::default(), node(to), &"");
        Observed::Send {
            message: Message { id, peer, content },
            kind: "",
            bytes: 0,
            fate: Fate::OnStream,
        }
    }

    fn flush_end(unflushed: usize) -> Observed<'static> {
        let level = Level::TRACE;
        Observed::FlushEnd { unflushed, level }
    }

    /// Texts of the events that belong to k7.
    fn accepted<'a>(events: &[(&str, Observed<'_>, &'a str)]) -> Vec<&'a str> {
        let mut filter = KeyFilter::of("k7");
        let events = events.iter();
        let events = events.filter(|(name, what, text)| filter.accepts(node(name), what, text));
        events.map(|(.., text)| *text).collect()
    }

    #[test]
    fn key_filter_follows_client_until_response_or_crash() {
        let request = || ("c1", INVOCATION, "invokes #4: put k7=v1");
        let followed = [
            request(),
            ("n1", OTHER, "redirects c1"),
            ("n1", send("c1"), "-> c1: redirect 3, no leader known"),
            ("c1", Timer, "fires Retry"),
            ("c1", COMPLETION, "completes #4: written @9"),
        ];
        assert_eq!(accepted(&followed).len(), followed.len());
        for end in [COMPLETION, Crash] {
            let events = [request(), ("c1", end, "end"), ("c1", OTHER, "starts")];
            assert_eq!(accepted(&events), ["invokes #4: put k7=v1", "end"]);
        }
        let other = [
            ("c1", INVOCATION, "invokes #4: get k70"),
            ("n1", send("c1"), "-> c1: found"),
        ];
        assert_eq!(accepted(&other), [""; 0]);
    }

    #[test]
    fn key_filter_follows_write_until_nothing_is_unflushed() {
        let events = [
            ("n1", flush_end(0), "a"),
            ("n1", Write, "writes c1/1 put k7=v1"),
            ("n2", flush_end(1), "b"),
            ("n1", flush_end(1), "c"),
            ("n1", flush_end(0), "d"),
            ("n1", flush_end(0), "e"),
        ];
        assert_eq!(accepted(&events), ["writes c1/1 put k7=v1", "c", "d"]);
    }

    #[test]
    fn key_filter_keeps_timers_crashes_and_restarts() {
        let events = [
            ("n1", Timer, "fires Fetch(Key(7))"),
            ("n1", Timer, "fires Fetch(Key(70))"),
            ("n1", Write, "writes k7"),
            ("n1", Crash, "a"),
            ("n2", Start, "b"),
        ];
        assert_eq!(
            accepted(&events),
            ["fires Fetch(Key(7))", "writes k7", "a", "b"]
        );
    }

    #[test]
    fn key_filter_ignores_other_clients_in_messages() {
        let events = [
            ("c1", INVOCATION, "invokes #4: get k7"),
            ("n1", send("n2"), "-> n2: append c1/2 put k8=v1"),
            ("n1", send("n2"), "-> n2: append c3/2 put k7=v2"),
        ];
        assert_eq!(
            accepted(&events),
            ["invokes #4: get k7", "-> n2: append c3/2 put k7=v2"]
        );
    }
}
