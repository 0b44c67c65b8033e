//! Selection of the events of a trace that belong to one key.
//!
//! Most of them name the key. The others follow from earlier events: those of a client that waits for the response to a request
//! for the key, and the flushes or the crash of a node that has written it. Crashes, restarts and changes of role belong to every key.

use std::collections::{BTreeMap, BTreeSet};

/// An event of a node, with the fields that tell what happened.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct TraceEvent<'a> {
    pub(super) node: &'a str,
    /// Other end of a message.
    pub(super) peer: &'a str,
    pub(super) text: &'a str,
    pub(super) kind: Kind,
}

/// Kinds of events that matter here.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) enum Kind {
    #[default]
    Other,
    /// A client invokes an operation.
    Invoke,
    /// An operation ends.
    Response,
    Write,
    /// A flush ends, and this number of writes is still not flushed.
    Flush(u64),
    Crash,
    /// A process starts, or changes its role.
    Upheaval,
}

/// State of the selection.
#[derive(Debug)]
pub(super) struct KeyFilter {
    key: String,
    /// The key as timers print it: `Key(7)`.
    debug_form: Option<String>,
    /// Clients that wait for the response to a request for the key.
    waiting: BTreeSet<String>,
    /// Nodes with a write of the key that is not flushed.
    unflushed: BTreeSet<String>,
    /// The last role of each node; empty while it is down.
    roles: BTreeMap<String, String>,
}

impl KeyFilter {
    /// The filter at the start of a trace.
    pub(super) fn of(key: &str) -> KeyFilter {
        KeyFilter {
            key: key.to_owned(),
            debug_form: key.strip_prefix('k').map(|number| format!("Key({number})")),
            waiting: BTreeSet::new(),
            unflushed: BTreeSet::new(),
            roles: BTreeMap::new(),
        }
    }

    /// Whether a node that is up had another role after its last step.
    pub(super) fn has_new_role(&mut self, node: &str, role: &str) -> bool {
        let before = self.roles.insert(node.to_owned(), role.to_owned());
        !role.is_empty() && before.is_some_and(|it| !it.is_empty() && it != role)
    }

    /// Whether an event belongs to the key. The filter needs all events, in order.
    pub(super) fn accepts(&mut self, event: &TraceEvent<'_>) -> bool {
        let TraceEvent {
            node,
            peer,
            text,
            kind,
        } = *event;
        let names_key = words(text).any(|word| word == self.key)
            || self.debug_form.as_ref().is_some_and(|it| text.contains(it));
        match kind {
            Kind::Invoke if names_key => _ = self.waiting.insert(node.to_owned()),
            Kind::Invoke => _ = self.waiting.remove(node),
            Kind::Write if names_key => _ = self.unflushed.insert(node.to_owned()),
            _ => {}
        }
        // A message can carry entries of other clients, so only its ends count. Other events name the client that they are about.
        let is_waiting = |name: &str| self.waiting.contains(name);
        let accepted = names_key
            || is_waiting(node)
            || is_waiting(peer)
            || peer.is_empty() && words(text).any(is_waiting)
            || matches!(kind, Kind::Flush(_)) && self.unflushed.contains(node)
            || matches!(kind, Kind::Crash | Kind::Upheaval);
        if matches!(kind, Kind::Crash | Kind::Response) {
            self.waiting.remove(node);
        }
        if matches!(kind, Kind::Crash | Kind::Flush(0)) {
            self.unflushed.remove(node);
        }
        accepted
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Texts of the events that belong to k7.
    fn accepted<'a>(events: &[(&'a str, &'a str, Kind, &'a str)]) -> Vec<&'a str> {
        let mut filter = KeyFilter::of("k7");
        let mut accepts = |(node, peer, kind, text): &(&str, &str, Kind, &str)| {
            filter.accepts(&TraceEvent {
                node,
                peer,
                text,
                kind: *kind,
            })
        };
        let events = events.iter().filter(|event| accepts(event));
        events.map(|(.., text)| *text).collect()
    }

    #[test]
    fn key_filter_follows_client_until_response_or_crash() {
        let request = ("c1", "", Kind::Invoke, "invokes #4: put k7=v1");
        let followed = [
            request,
            ("n1", "", Kind::Other, "redirects c1"),
            (
                "n1",
                "c1",
                Kind::Other,
                "-> c1: redirect 3, no leader known",
            ),
            ("c1", "", Kind::Other, "fires Retry"),
            ("c1", "", Kind::Response, "completes #4: written @9"),
        ];
        assert_eq!(accepted(&followed).len(), followed.len());
        for end in [Kind::Response, Kind::Crash] {
            let events = [
                request,
                ("c1", "", end, "end"),
                ("c1", "", Kind::Other, "starts"),
            ];
            assert_eq!(accepted(&events), ["invokes #4: put k7=v1", "end"]);
        }
        let other = [
            ("c1", "", Kind::Invoke, "invokes #4: get k70"),
            ("n1", "c1", Kind::Other, "-> c1: found"),
        ];
        assert_eq!(accepted(&other), [""; 0]);
    }

    #[test]
    fn key_filter_follows_write_until_nothing_is_unflushed() {
        let events = [
            ("n1", "", Kind::Flush(0), "a"),
            ("n1", "", Kind::Write, "writes c1/1 put k7=v1"),
            ("n2", "", Kind::Flush(1), "b"),
            ("n1", "", Kind::Flush(1), "c"),
            ("n1", "", Kind::Flush(0), "d"),
            ("n1", "", Kind::Flush(0), "e"),
        ];
        assert_eq!(accepted(&events), ["writes c1/1 put k7=v1", "c", "d"]);
    }

    #[test]
    fn key_filter_keeps_timers_crashes_and_restarts() {
        let events = [
            ("n1", "", Kind::Other, "fires Fetch(Key(7))"),
            ("n1", "", Kind::Other, "fires Fetch(Key(70))"),
            ("n1", "", Kind::Write, "writes k7"),
            ("n1", "", Kind::Crash, "a"),
            ("n2", "", Kind::Upheaval, "b"),
        ];
        assert_eq!(
            accepted(&events),
            ["fires Fetch(Key(7))", "writes k7", "a", "b"]
        );
    }

    #[test]
    fn key_filter_ignores_other_clients_in_messages() {
        let events = [
            ("c1", "", Kind::Invoke, "invokes #4: get k7"),
            ("n1", "n2", Kind::Other, "-> n2: append c1/2 put k8=v1"),
            ("n1", "n2", Kind::Other, "-> n2: append c3/2 put k7=v2"),
        ];
        assert_eq!(
            accepted(&events),
            ["invokes #4: get k7", "-> n2: append c3/2 put k7=v2"]
        );
    }
}
