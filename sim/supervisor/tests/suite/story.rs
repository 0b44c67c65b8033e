//! What a disk says of its files is compared with the files themselves, before and after a power loss.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use netsplit_supervisor::{Directory, FileEvent, FileState, Loss};

use crate::disk::{Node, RANDOM_CALLS, Syncs};
use crate::script::{Dice, System, calls, seeds};

/// The bytes at each path of a guest; a directory has none.
type Tree = BTreeMap<PathBuf, Option<Vec<u8>>>;

fn tree(directory: &Directory) -> Tree {
    let (root, mut tree) = (directory.path().unwrap(), Tree::new());
    let mut folders = vec![root.join("data")];
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()) {
            let name = Path::new("/").join(path.strip_prefix(root).unwrap());
            tree.insert(name, fs::read(&path).ok());
            folders.extend(path.is_dir().then_some(path));
        }
    }
    tree
}

fn size(tree: &Tree, path: &Path) -> Option<Option<u64>> {
    Some(tree.get(path)?.as_ref().map(|it| it.len() as u64))
}

/// The names that a story leaves of earlier ones.
fn names_after(mut names: BTreeSet<PathBuf>, story: &[FileEvent]) -> BTreeSet<PathBuf> {
    for event in story {
        match event {
            FileEvent::Create(path) | FileEvent::CreateFolder(path) => {
                assert!(names.insert(path.clone()), "{event:?}");
            }
            FileEvent::Remove(path) => assert!(names.remove(path), "{event:?}"),
            FileEvent::Rename(from, to) => {
                assert!(names.contains(from), "{event:?}");
                let moved =
                    |it: PathBuf| it.strip_prefix(from).map_or(it.clone(), |it| to.join(it));
                names = names.into_iter().map(moved).collect();
            }
            _ => {}
        }
    }
    names
}

/// Requires that a statement about a loss is true. Bytes are those of a file that may have had any name.
fn assert_true(path: &Path, loss: &Loss, [before, after]: [&Tree; 2]) {
    let kept = || after[path].as_deref().unwrap();
    let mut earlier = before.values().flatten();
    match loss {
        Loss::Name(lost, _) => {
            assert_eq!((size(before, path), size(after, path)), (Some(*lost), None))
        }
        Loss::Replacement(lost, _) => {
            assert!(size(before, path) == Some(*lost) && after.contains_key(path))
        }
        Loss::Rename(former, _) => assert!(before.contains_key(path) && after.contains_key(former)),
        Loss::Removal(back) => assert_eq!(size(after, path), Some(*back)),
        Loss::Length([seen, left], _) => {
            assert!(seen != left && kept().len() as u64 == *left);
            assert!(earlier.any(|it| it.len() as u64 == *seen));
        }
        Loss::Bytes(first, count, _) => assert!(earlier.any(|seen| {
            let differing = (0..)
                .zip(seen.iter().zip(kept()))
                .filter(|(_, (one, other))| one != other);
            let offsets = Vec::from_iter(differing.map(|it| it.0));
            offsets.first() == Some(first) && offsets.len() as u64 == *count
        })),
    }
}

/// Requires that the sizes are true, and that a file of which nothing was said to be volatile is whole, unless its directory is not.
fn assert_states(states: &[FileState], [before, after]: [&Tree; 2], lost: &[&PathBuf]) {
    let seen = states.iter().filter_map(|it| Some((&it.path, it.size?)));
    let files = before
        .iter()
        .filter_map(|(path, bytes)| Some((path, bytes.as_ref()?.len() as u64)));
    assert!(seen.eq(files), "{states:?}");
    for state in states {
        let is_synced =
            state.size == state.durable_size && !state.is_replaced && state.changed_bytes == 0;
        if is_synced && before.get(&state.path) != after.get(&state.path) {
            assert!(
                lost.iter().any(|it| state.path.starts_with(it)),
                "{state:?}"
            );
        }
    }
}

#[test]
fn no_statement_about_a_disk_is_false_and_no_loss_is_untold() {
    let mut kinds = BTreeSet::new();
    for seed in seeds(90) {
        let (mut node, dice) = (Node::new(), &mut Dice(seed));
        node.directory.keep_story();
        for syncs in [Syncs::Work, Syncs::Fail(seed), Syncs::Lie] {
            let first = tree(&node.directory).into_keys().collect();
            node.syncs = syncs;
            calls(&dice.script(RANDOM_CALLS, 30)).for_each(|line| drop(node.call(line)));
            let (before, states) = (tree(&node.directory), node.directory.files().unwrap());
            let names = names_after(first, &node.directory.take_story());
            assert!(names.iter().eq(before.keys()), "seed {seed}: {names:?}");
            node = node.lose_power(seed);
            let (after, story, mut told) = (
                tree(&node.directory),
                node.directory.take_story(),
                Vec::new(),
            );
            for event in &story {
                let FileEvent::Loss(path, loss) = event else {
                    panic!("seed {seed}: no guest has done {event:?}");
                };
                println!("seed {seed}: {event:?}");
                assert_true(path, loss, [&before, &after]);
                kinds.insert(format!("{loss:?}").split('(').next().unwrap().to_owned());
                told.push(path);
                if let Loss::Rename(former, _) = loss {
                    told.push(former);
                }
            }
            for path in before.keys().chain(after.keys()) {
                let is_told = told.iter().any(|it| path.starts_with(it));
                assert!(
                    is_told || before.get(path) == after.get(path),
                    "seed {seed}: {path:?}"
                );
            }
            assert_states(&states, [&before, &after], &told);
        }
    }
    assert_eq!(kinds.len(), 6, "{kinds:?}");
}
