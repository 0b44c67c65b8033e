//! The names that a scenario defines: its classes, roles, events and commands.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use netsplit::NodeClass;
use netsplit_testbed::scenario::Vocabulary;

use super::mode::{MOST_COMMANDS, OWN_EVENTS};
use super::options::Options;

/// The most servers of a class: the last byte of an address is the number.
const MOST_SERVERS: u32 = 250;
const MOST_CLASSES: usize = 16;

/// What a fault can name besides a class or a role.
const TARGETS: &str = "any minority majority others all clients that_node any_zone";

/// The testbed wants names that live for ever, and a sweep reads one file thousands of times.
static KNOWN: Mutex<BTreeMap<[Vec<String>; 4], Vocabulary>> = Mutex::new(BTreeMap::new());

/// The event with which a role begins.
pub(super) fn event_of(role: &str) -> String {
    format!("becomes {role}")
}

/// Checks the names. The error has the path of the key, and what would be right.
pub(super) fn check(options: &Options) -> Result<(), (Vec<&str>, String)> {
    let is_word = |name: &str| {
        name.starts_with(|it: char| it.is_ascii_lowercase())
            && (name.bytes()).all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_'))
    };
    let wrong_target = |name: &str| match name {
        _ if !is_word(name) => Some("use small letters, digits and `_`".to_owned()),
        _ if TARGETS.split(' ').any(|it| it == name)
            || name.parse::<netsplit::NodeId>().is_ok() =>
        {
            Some(format!(
                "faults give `{name}` another meaning: choose another name"
            ))
        }
        _ => None,
    };
    if !(1..=MOST_CLASSES).contains(&options.nodes.len()) {
        let help = format!(
            "describe 1 to {MOST_CLASSES} classes of servers, each in a table such as [options.nodes.server] with its `command`"
        );
        return Err((vec!["nodes"], help));
    }
    for (name, class) in &options.nodes {
        if let Some(help) = wrong_target(name) {
            return Err((vec!["nodes", name], help));
        }
        if !class.starts_after.is_empty() && !options.commands.contains_key(&class.starts_after) {
            let help = "name one of the commands under [options.commands]".to_owned();
            return Err((vec!["nodes", name, "starts_after"], help));
        }
        for role in class.roles.keys() {
            let taken = || {
                options
                    .nodes
                    .contains_key(role)
                    .then(|| "a class has this name: choose another".to_owned())
            };
            if let Some(help) = wrong_target(role).or_else(taken) {
                return Err((vec!["nodes", name, "roles", role], help));
            }
        }
    }
    let samples = options.samples();
    for (place, name) in options.commands.keys().enumerate() {
        let help = match samples.iter().any(|it| it.name == name) {
            true => "an operation of the workload has this name: choose another".to_owned(),
            false if !is_word(name) => "use small letters, digits and `_`".to_owned(),
            false if place >= MOST_COMMANDS => {
                format!("a scenario has at most {MOST_COMMANDS} commands")
            }
            false => continue,
        };
        return Err((vec!["commands", name], help));
    }
    Ok(())
}

/// The vocabulary of options that [`check`] accepts.
pub(super) fn of(options: &Options) -> Vocabulary {
    let classes = options.nodes.values();
    let roles = BTreeSet::from_iter(classes.clone().flat_map(|it| it.roles.keys().cloned()));
    let mut events = Vec::from_iter(OWN_EVENTS.iter().map(|it| (*it).to_owned()));
    let logged = classes.flat_map(|it| it.events.keys().cloned());
    for event in roles.iter().map(|it| event_of(it)).chain(logged) {
        events.extend((!events.contains(&event)).then_some(event));
    }
    let names = [
        options.nodes.keys().cloned().collect(),
        roles.into_iter().collect(),
        events,
        options.commands.keys().cloned().collect(),
    ];
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let vocabulary = known.entry(names).or_insert_with_key(|names| {
        let [classes, roles, events, commands] = names
            .each_ref()
            .map(|names| &*Vec::from_iter(names.iter().map(|it| &*it.clone().leak())).leak());
        let mut vocabulary = Vocabulary::default();
        vocabulary.servers = lettered(classes).leak();
        (vocabulary.roles, vocabulary.events, vocabulary.commands) = (roles, events, commands);
        vocabulary
    });
    vocabulary.clone()
}

/// Gives a single class the letter `n`, and each of several the first letter of its name that is free.
fn lettered(names: &[&'static str]) -> Vec<NodeClass> {
    let mut classes: Vec<NodeClass> = Vec::new();
    for name in names {
        let is_free =
            |letter: &char| *letter != 'c' && classes.iter().all(|it| it.letter != *letter);
        let mut letters = name
            .chars()
            .filter(char::is_ascii_lowercase)
            .chain('a'..='z');
        classes.push(NodeClass {
            name,
            letter: letters
                .find(is_free)
                .filter(|_| names.len() > 1)
                .unwrap_or('n'),
            number: 1..=MOST_SERVERS,
        });
    }
    classes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_get_letters_of_their_own_but_not_that_of_clients() {
        let letters = |names| String::from_iter(lettered(names).iter().map(|it| it.letter));
        assert_eq!(letters(&["etcd"]), "n");
        assert_eq!(letters(&["cache", "sentinel", "server"]), "ase");
    }
}
