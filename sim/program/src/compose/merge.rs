//! How a later file, or a service that extends another, changes what is there: the section "Merge and override" of the specification.

use std::collections::BTreeMap;

use netsplit::SortedMap;
use serde_norway::Value;

use super::yaml::{Content, Node, Tag};

/// How the two values of a key become one.
#[derive(Clone, Copy, PartialEq)]
enum Rule {
    /// Mappings are merged key by key, a list gets the items that it lacks, and a scalar is replaced.
    Usual,
    /// The later value counts, also if it is null.
    Replace,
    /// Either may be a list of names or of `NAME=value`, which stands for a mapping.
    AsMap,
    /// Either may be a single item or a mapping, which stands for a list.
    AsList,
}

fn rule(path: &[&str]) -> Rule {
    match path {
        ["services", _, "command" | "entrypoint"]
        | ["services", _, "healthcheck", "test"]
        | ["services", _, "environment", _] => Rule::Replace,
        ["services", _, "environment" | "depends_on" | "networks"] => Rule::AsMap,
        [
            "services",
            _,
            "env_file" | "tmpfs" | "extra_hosts" | "dns" | "dns_search",
        ] => Rule::AsList,
        _ => Rule::Usual,
    }
}

impl Node {
    /// Makes a mapping of a list such as `[A=1, B]`, which is the value of this key. A list of anything else stays, for its reader to refuse.
    pub(super) fn make_map(&mut self, key: &str) {
        let entry = |item: &Node| {
            let text = item.text()?;
            let (name, content) = match text.split_once('=') {
                Some((name, value)) => (name, Content::Scalar(value.into())),
                None if key == "depends_on" => {
                    let condition = item.with(Content::Scalar("service_started".into()));
                    (
                        &*text,
                        Content::Map([("condition".to_owned(), condition)].into()),
                    )
                }
                None => (&*text, Content::Scalar(Value::Null)),
            };
            Some((name.to_owned(), item.with(content)))
        };
        if let Content::List(items) = &self.content
            && let Some(entries) = items.iter().map(entry).collect()
        {
            self.content = Content::Map(entries);
        }
    }

    fn make_list(&mut self) {
        let of_entry = |(name, inner): (&String, &Node)| {
            let lines = inner.items().iter().filter_map(Node::text);
            let item = |text| inner.with(Content::Scalar(format!("{name}={text}").into()));
            Vec::from_iter(lines.map(item))
        };
        self.content = Content::List(match &self.content {
            Content::Map(entries) => entries.iter().flat_map(of_entry).collect(),
            _ => self.items().to_vec(),
        });
    }

    /// Applies a later value to this one, which is at `path`. Tags stay, since they also hold against the files before.
    pub(super) fn merge(&mut self, mut later: Node, path: &[&str]) {
        let (rule, key) = (rule(path), path.last().copied().unwrap_or_default());
        if later.tag != Tag::Merge || rule == Rule::Replace {
            *self = later;
            return;
        }
        if later.is_null() {
            return;
        }
        for node in [&mut *self, &mut later] {
            match rule {
                Rule::AsMap => node.make_map(key),
                Rule::AsList => node.make_list(),
                Rule::Usual | Rule::Replace => {}
            }
        }
        // A service keeps its position among the others.
        if path.len() > 2 || self.place.is_none() {
            self.place = later.place;
        }
        match (&mut self.content, later.content) {
            (Content::Map(entries), Content::Map(others)) => merge_entries(entries, others, path),
            (Content::List(items), Content::List(others)) => merge_items(items, others, key),
            (content, other) => *content = other,
        }
    }

    /// Removes what has `!reset`, and forgets all tags.
    pub(super) fn settle(&mut self) {
        let stays = |inner: &mut Node| {
            let is_reset = inner.tag == Tag::Reset;
            inner.settle();
            !is_reset
        };
        self.tag = Tag::Merge;
        match &mut self.content {
            Content::Scalar(_) => {}
            Content::List(items) => items.retain_mut(stays),
            Content::Map(entries) => entries.retain(|_, inner| stays(inner)),
        }
    }
}

fn merge_entries(
    entries: &mut BTreeMap<String, Node>,
    later: BTreeMap<String, Node>,
    path: &[&str],
) {
    for (key, inner) in later {
        match entries.get_mut(&key) {
            Some(earlier) => earlier.merge(inner, &[path, &[&key]].concat()),
            None => drop(entries.insert(key, inner)),
        }
    }
}

/// What tells an item of the list under a key from the others: its target if it is mounted, and else all of it.
fn identity(item: &Node, key: &str) -> String {
    let field = |name| item.get(name).and_then(Node::text);
    let short = |index: usize| Some(item.text()?.split(':').take(index + 1).last()?.to_owned());
    let own = match key {
        "volumes" => field("target").or_else(|| short(1)),
        "tmpfs" => short(0),
        "secrets" | "configs" => field("target")
            .or_else(|| field("source"))
            .or_else(|| item.text()),
        "env_file" => field("path").or_else(|| item.text()),
        _ => None,
    };
    own.unwrap_or_else(|| format!("{:?}", item.to_value()))
}

/// A later item takes the position of the earlier one that it replaces.
fn merge_items(items: &mut Vec<Node>, later: Vec<Node>, key: &str) {
    let known = items.iter().enumerate();
    let known = SortedMap::from_iter(known.map(|(index, item)| (identity(item, key), index)));
    for item in later {
        match known.get(&identity(&item, key)) {
            Some(index) => items[*index] = item,
            None => items.push(item),
        }
    }
}
