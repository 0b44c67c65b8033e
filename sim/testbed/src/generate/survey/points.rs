//! Sorts what the servers have done in the runs of a survey into points.

use netsplit::{NodeId, SortedMap, SortedSet, Span, Time};
use toml::Table;

use super::occasions::Kind;
use super::{Base, Occasion};
use crate::journal::{REPLY, Reached, Verb};
use crate::scenario::Setup;
use crate::world::nemesis::message_kinds::masked;

/// More names than this behind the same words or in the same folder are taken for ids.
const MOST_SIBLINGS: usize = 16;
/// So many last words of a name can be ids.
const MOST_IDS: usize = 3;
/// What [`Setup::kind_of`] calls servers that are all alike.
const ALL: &str = "all";

/// What tells a point from others.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    on: String,
    pub(super) verb: Verb,
    pub(super) object: String,
    to: Option<String>,
    /// It is given only where the bytes say nothing.
    port: Option<u16>,
}

pub(super) struct Point {
    pub(super) key: Key,
    /// The index of the first occasion on which it is reached.
    pub(super) occasion: usize,
    pub(super) kind: Kind,
    /// When it is reached there, and by which server.
    pub(super) times: Vec<(Span, NodeId)>,
    /// Whether it is a message to a server that faults may strike.
    pub(super) has_peer: bool,
    /// If it is a message on a stream: whether its sender has opened that.
    pub(super) is_from_opener: Option<bool>,
    /// Whether it is a request that gets a reply.
    pub(super) is_answered: bool,
}

impl Key {
    fn of(reached: &Reached, setup: &Setup) -> Key {
        let is_by_size = reached.opener.is_some() && reached.object.ends_with(" bytes");
        Key {
            on: setup.kind_of(reached.node).to_owned(),
            verb: reached.verb,
            object: match reached.verb {
                Verb::Sends => reached.object.clone(),
                _ => masked(&reached.object),
            },
            to: reached.peer.map(|peer| setup.kind_of(peer).to_owned()),
            port: Some(reached.port).filter(|port| is_by_size && *port > 0),
        }
    }

    /// The key with `*` for the last word or name of its object, if that has several.
    fn general(&self) -> Option<Key> {
        let (parent, _) = self
            .object
            .trim_end_matches([' ', '/', '*'])
            .rsplit_once([' ', '/'])?;
        let object = format!("{}*", &self.object[..=parent.len()]);
        (self.port.is_none()).then(|| Key {
            object,
            ..self.clone()
        })
    }

    /// The value of `after`.
    pub(super) fn table(&self) -> Table {
        let named = |key: &str, kind: &String| {
            (kind != ALL).then(|| (key.to_owned(), kind.as_str().into()))
        };
        let mut table = Table::from_iter(named("on", &self.on));
        table.insert(self.verb.key().to_owned(), self.object.as_str().into());
        table.extend(self.to.iter().filter_map(|to| named("to", to)));
        table.extend(
            self.port
                .map(|port| ("port".to_owned(), i64::from(port).into())),
        );
        table
    }

    /// Whether its bytes say nothing.
    pub(super) fn is_by_size(&self) -> bool {
        self.port.is_some()
    }

    pub(super) fn is_reply(&self) -> bool {
        self.verb == Verb::Sends && self.object.starts_with(REPLY)
    }
}

/// The value of `after` that names what a server has reached.
pub fn point_of(reached: &Reached, setup: &Setup) -> Table {
    Key::of(reached, setup).table()
}

/// Replaces the names that are too many to be kinds.
fn generalise(keys: &mut [Vec<Key>]) {
    for _ in 0..MOST_IDS {
        let mut siblings = SortedMap::<Key, usize>::new();
        for general in SortedSet::from_iter(keys.iter().flatten())
            .iter()
            .filter_map(|key| key.general())
        {
            *siblings.entry(general).or_default() += 1;
        }
        siblings.retain(|_, count| *count > MOST_SIBLINGS);
        if siblings.is_empty() {
            return;
        }
        for key in keys.iter_mut().flatten() {
            if let Some(general) = key
                .general()
                .filter(|general| siblings.contains_key(general))
            {
                *key = general;
            }
        }
    }
}

/// The points of a system, given what its servers have reached on each occasion.
pub(super) fn list(base: &Base, occasions: &[Occasion], reached: &[Vec<Reached>]) -> Vec<Point> {
    let keys_of =
        |run: &Vec<Reached>| Vec::from_iter(run.iter().map(|one| Key::of(one, &base.setup)));
    let mut keys = Vec::from_iter(reached.iter().map(keys_of));
    generalise(&mut keys);
    let answered = reached
        .iter()
        .flatten()
        .filter_map(|reply| reply.object.strip_prefix(REPLY));
    let answered = SortedSet::from_iter(answered);
    let (mut points, mut known) = (Vec::<Point>::new(), SortedMap::new());
    for (occasion, own) in occasions.iter().enumerate() {
        let (during, is_of_start) = (own.from..own.until, own.kind == Kind::FirstStart);
        // The commands of a setup need not survive a fault.
        let is_in_setup = |one: &Reached| {
            is_of_start && base.setup.waits_for_setup && one.peer.is_some_and(NodeId::is_client)
        };
        let first_of_period = points.len();
        for (one, key) in reached[occasion]
            .iter()
            .take_while(|one| !is_in_setup(one))
            .zip(&keys[occasion])
        {
            let at = one.at.since(Time::ZERO);
            if !during.contains(&at) || !base.setup.servers.contains(&one.node) {
                continue;
            }
            // A file is another matter while it is made than when it is in use.
            let is_new_file = is_of_start && key.verb != Verb::Sends;
            let index = *known.entry((key, is_new_file)).or_insert(points.len());
            if index == points.len() {
                points.push(Point {
                    key: key.clone(),
                    occasion,
                    kind: own.kind,
                    times: Vec::new(),
                    has_peer: one
                        .peer
                        .is_some_and(|peer| peer != one.node && base.setup.servers.contains(&peer)),
                    is_from_opener: one.opener.map(|opener| opener == one.node),
                    is_answered: one.opener == Some(one.node) && answered.contains(&*one.object),
                });
            }
            if index >= first_of_period {
                points[index].times.push((at, one.node));
            }
        }
    }
    points
}
