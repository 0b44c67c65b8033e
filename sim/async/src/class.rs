//! Classes of servers, and their host names.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};

use netsplit::{NodeClass, NodeId};

/// Stands for the number of a server in a host name.
const NUMBER: &str = "{n}";
/// Largest number of a server: it is the last two bytes of an address.
const MOST_SERVERS: u32 = u16::MAX as u32;
/// What a fault can name besides a class.
const TARGETS: &str = "any minority majority others all clients that_node that_peer any_zone";

/// Name, letter, least and largest number of a class.
type Key = (String, char, u32, u32);

/// The testbed wants classes that live for ever, and a sweep reads thousands of scenarios with the same ones.
static KNOWN: Mutex<BTreeMap<Vec<Key>, &'static [NodeClass]>> = Mutex::new(BTreeMap::new());

/// A class of servers, for [`Service::classes`](crate::Service::classes).
///
/// With several classes a scenario gives the number of each, as in `nodes = { db = 3, web = 2 }`. Faults and traces name a server
/// by the letter of its class and its number, as in `d2`, and all its servers by `db`.
///
/// ```
/// use netsplit_async::Class;
///
/// // `db-2:5432` reaches the second one, and `db` resolves to all.
/// let databases = Class::new("db", 1..=5).host("db-{n}").host("db");
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Class {
    name: String,
    number: RangeInclusive<u32>,
    letter: Option<char>,
    /// Host names of its first servers, one each.
    listed: Vec<String>,
    patterns: Vec<String>,
}

impl Class {
    /// A class with its name in scenario files, and the allowed number of servers.
    pub fn new(name: impl Into<String>, number: RangeInclusive<u32>) -> Class {
        Class {
            name: name.into(),
            number,
            letter: None,
            listed: Vec::new(),
            patterns: Vec::new(),
        }
    }

    /// Sets its letter, from `a` to `z` but not `c`. Default: `n` for the only class, or else the first free letter of its name.
    #[must_use]
    pub fn letter(mut self, letter: char) -> Class {
        self.letter = Some(letter);
        self
    }

    /// Adds a host name, in which `{n}` stands for the number of a server, from 1. One without `{n}` resolves to all servers of the
    /// class, in order.
    #[must_use]
    pub fn host(mut self, pattern: impl Into<String>) -> Class {
        self.patterns.push(pattern.into());
        self
    }

    /// Gives its first servers one host name each.
    #[must_use]
    pub fn hosts(mut self, names: impl IntoIterator<Item: Into<String>>) -> Class {
        self.listed.extend(names.into_iter().map(Into::into));
        self
    }

    /// Host names of a server, each with whether it is for that one alone.
    fn names_of(&self, number: u32) -> impl Iterator<Item = (String, bool)> {
        let listed = self.listed.get(number as usize - 1);
        let patterns = self.patterns.iter().map(move |it| {
            let is_own = it.contains(NUMBER) || *self.number.end() == 1;
            (it.replace(NUMBER, &number.to_string()), is_own)
        });
        (listed.map(|it| (it.clone(), true)).into_iter()).chain(patterns)
    }
}

/// The letter of each class; `None` for one that finds no free letter.
fn letters(classes: &[Class]) -> Vec<Option<char>> {
    let mut all = Vec::from_iter(classes.iter().map(|it| it.letter));
    for (place, class) in classes.iter().enumerate() {
        let own = class.name.chars().filter(char::is_ascii_lowercase);
        let single = (classes.len() == 1).then_some('n');
        let mut wanted = single.into_iter().chain(own).chain('a'..='z');
        let free = wanted.find(|it| *it != 'c' && !all.contains(&Some(*it)));
        all[place] = all[place].or(free);
    }
    all
}

/// Checks a class against those before it.
fn check(class: &Class, earlier: &[Class]) -> Result<(), String> {
    let name = &class.name;
    let is_word = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
    if name.is_empty() || !name.chars().all(is_word) {
        return Err(format!(
            "`{name}` cannot name a class: use letters, digits, `-`, `_` and `.`"
        ));
    }
    if TARGETS.split(' ').any(|it| it == name) || name.parse::<NodeId>().is_ok() {
        return Err(format!(
            "`{name}` cannot name a class, since faults give it another meaning: choose another name"
        ));
    }
    if earlier.iter().any(|it| it.name == *name) {
        return Err(format!("two classes are named `{name}`: rename one"));
    }
    if *class.number.end() > MOST_SERVERS {
        return Err(format!(
            "the class `{name}` allows {} servers: at most {MOST_SERVERS} have an address",
            class.number.end()
        ));
    }
    for (host, _) in (1..=class.listed.len().max(1) as u32).flat_map(|it| class.names_of(it)) {
        if host.is_empty() || !host.chars().all(is_word) {
            return Err(format!(
                "`{host}` cannot name a host of `{name}`: use letters, digits, `-`, `_`, `.` and `{NUMBER}`, and no port"
            ));
        }
        if host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok() {
            return Err(format!(
                "`{host}` cannot name a host of `{name}`, since it is an address already: choose another name"
            ));
        }
    }
    Ok(())
}

/// The classes as the testbed knows them.
pub(crate) fn node_classes(classes: &[Class]) -> Result<&'static [NodeClass], String> {
    let mut keys = Vec::new();
    for (place, (class, letter)) in classes.iter().zip(letters(classes)).enumerate() {
        check(class, &classes[..place])?;
        let letter = letter.ok_or("there are more than 25 classes: each needs a letter")?;
        let (least, most) = (*class.number.start(), *class.number.end());
        keys.push((class.name.clone(), letter, least, most));
    }
    let leak = |(name, letter, least, most): &Key| NodeClass {
        name: name.clone().leak(),
        letter: *letter,
        number: *least..=*most,
    };
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let entry = known.entry(keys);
    Ok(entry.or_insert_with_key(|keys| Vec::from_iter(keys.iter().map(leak)).leak()))
}

/// The names and classes of the servers of a cluster. [`hosts`](crate::hosts) returns those of the running one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Hosts {
    /// Servers by host name, in small letters.
    by_name: BTreeMap<String, Vec<NodeId>>,
    /// The first host name that a server has alone.
    names: BTreeMap<NodeId, String>,
    /// Name and servers of each class.
    classes: Vec<(String, Vec<NodeId>)>,
}

impl Hosts {
    /// The hosts of these servers. Without classes, all are of the class `server`.
    pub fn new(classes: &[Class], servers: &[NodeId]) -> Hosts {
        let mut hosts = Hosts::default();
        if classes.is_empty() {
            hosts.classes.push(("server".into(), servers.to_vec()));
        }
        for (class, letter) in classes.iter().zip(letters(classes)) {
            let own = servers.iter().filter(|it| Some(it.letter()) == letter);
            let own = Vec::from_iter(own.copied());
            for &server in &own {
                for (name, is_own) in class.names_of(server.number()) {
                    let named = hosts.by_name.entry(name.to_ascii_lowercase()).or_default();
                    named.extend((!named.contains(&server)).then_some(server));
                    if is_own {
                        hosts.names.entry(server).or_insert(name);
                    }
                }
            }
            hosts.classes.push((class.name.clone(), own));
        }
        let by_name = &hosts.by_name;
        let is_own = |name: &str| by_name[&name.to_ascii_lowercase()].len() == 1;
        hosts.names.retain(|_, name| is_own(name));
        hosts
    }

    /// The servers with this host name, whatever its case; empty if there is none. `n1` is no host name.
    pub fn resolve(&self, name: &str) -> &[NodeId] {
        let servers = match self.by_name.is_empty() {
            true => None,
            false => self.by_name.get(&name.to_ascii_lowercase()),
        };
        servers.map_or(&[], Vec::as_slice)
    }

    /// The first host name that a node has alone, or else its name in scenarios, as in `n2`.
    pub fn name(&self, node: NodeId) -> String {
        let name = self.names.get(&node).cloned();
        name.unwrap_or_else(|| node.to_string())
    }

    /// The class of a server; `None` for a client.
    pub fn class(&self, node: NodeId) -> Option<&str> {
        let class = self.classes.iter().find(|it| it.1.contains(&node));
        class.map(|it| it.0.as_str())
    }

    /// The servers of a class, in order; `None` if there is no such class.
    pub fn servers_of(&self, class: &str) -> Option<&[NodeId]> {
        let class = self.classes.iter().find(|it| it.0 == class);
        class.map(|it| it.1.as_slice())
    }

    /// Names of the classes.
    pub(crate) fn class_names(&self) -> Vec<&str> {
        self.classes.iter().map(|it| it.0.as_str()).collect()
    }

    /// All host names.
    pub(crate) fn host_names(&self) -> impl Iterator<Item = &str> {
        self.by_name.keys().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_get_free_letters_but_not_that_of_clients() {
        let class = |name| Class::new(name, 1..=3);
        let of = |classes: &[Class]| String::from_iter(letters(classes).into_iter().flatten());
        assert_eq!(of(&[class("db")]), "n");
        let three = [class("cache"), class("db"), class("web").letter('d')];
        assert_eq!(of(&three), "abd");
    }

    #[test]
    fn server_is_named_by_the_first_name_that_it_has_alone() {
        let classes = [
            Class::new("db", 1..=3).host("db").host("DB-{n}"),
            Class::new("web", 1..=3).hosts(["front"]).host("www"),
        ];
        let servers = ["d1", "d2", "w1", "w2"].map(|it| it.parse().unwrap());
        let hosts = Hosts::new(&classes, &servers);
        let names = servers.map(|it| hosts.name(it));
        assert_eq!(names, ["DB-1", "DB-2", "front", "w2"]);
        assert_eq!(hosts.resolve("db"), &servers[..2]);
        assert_eq!(hosts.resolve("db-2"), &servers[1..2]);
        assert_eq!(hosts.resolve("db-3"), []);
    }

    #[test]
    fn wrong_class_is_explained() {
        let class = |name| Class::new(name, 1..=3);
        for (classes, expected) in [
            (vec![class("all")], "faults give it another meaning"),
            (vec![class("a b")], "use letters"),
            (vec![class("db"), class("db")], "two classes"),
            (vec![class("db").host("db-{n}:5432")], "and no port"),
            (vec![class("db").hosts(["x", "localhost"])], "an address"),
            (vec![Class::new("db", 1..=70_000)], "at most 65535"),
        ] {
            let error = node_classes(&classes).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
