//! The guarantee `rewrite_keeps_state`: a process that boots from its disk after a rewrite knows what it would have known before.
//!
//! It needs no code from the user. When a rewrite is durable, scratch processes boot from the old records, from the new ones, and
//! from a formatted disk. They cannot be required to be equal, since a snapshot takes the place of a log. So their `Debug` texts are
//! compared field by field, and one pattern is a violation: the old records restore a field, the running process still has that
//! value, and the new records leave it as a formatted disk does.
//!
//! Collections are exempt, since a server may keep the tail of its log in memory alone. If one is lost, so may be the fields beside it,
//! and any number: they can describe it. Clients see a loss of data in any case, once the power fails.
//!
//! It is also a violation if a process boots from the old records, and panics or stops with the new ones alone. A crash can fall
//! right behind the rewrite.

use std::fmt::Debug;

use netsplit::{Damage, Mode, NodeId, counterexample};

use super::Nodes;
use super::participant::Participant;
use crate::debug_text::DebugText;
use crate::panics;
use crate::world::environment::Environment;
use crate::world::guarantees::REWRITE_KEEPS_STATE;

/// Bytes of text that the checks of a run may write for each delivered message. That bounds their share of its time, whatever the
/// size of the state.
const BYTES_PER_MESSAGE: u64 = 8;

type Records<M> = Vec<Result<<M as netsplit::Protocol>::Record, Damage>>;

/// The rewrite that is being checked; one at a time.
#[derive(Clone)]
pub(crate) struct Rewrites<M: Mode> {
    pending: Option<Pending<M>>,
    spent_bytes: u64,
}

#[derive(Clone)]
struct Pending<M: Mode> {
    slot: usize,
    life: netsplit::Incarnation,
    /// Generation of the disk without the rewrite.
    generation: u32,
    old: Records<M>,
    new: Records<M>,
}

impl<M: Mode> Rewrites<M> {
    pub(crate) fn new() -> Rewrites<M> {
        Rewrites {
            pending: None,
            spent_bytes: 0,
        }
    }
}

impl<M: Mode> Nodes<'_, M> {
    /// Keeps the records before and after a rewrite, if there is time to check it.
    #[cold]
    pub(super) fn note_rewrite(&mut self, env: &Environment, slot: usize, new: &[M::Record]) {
        let Some(rewrites) = &mut self.rewrites else {
            return;
        };
        let (disk, machine) = (&self.all[slot].disk, &env.machines[slot]);
        let is_alive = |it: &Pending<M>| {
            let machine = &env.machines[it.slot];
            machine.up && machine.incarnation == it.life
        };
        let is_busy = rewrites.pending.as_ref().is_some_and(is_alive);
        let has_time = rewrites.spent_bytes <= env.stats.delivered * BYTES_PER_MESSAGE;
        if slot < env.servers && !self.booting && !is_busy && has_time {
            rewrites.pending = disk.with_appends().map(|old| Pending {
                slot,
                life: machine.incarnation,
                generation: disk.view().generation,
                old,
                new: new.iter().cloned().map(Ok).collect(),
            });
        }
    }

    /// Checks the pending rewrite of a server that has handled the end of a flush. By then it has reset what counts the old file.
    #[inline(never)]
    pub(super) fn check_rewrite(&mut self, env: &mut Environment, slot: usize) {
        let (node, machine) = (&self.all[slot], &env.machines[slot]);
        let is_durable = |it: &mut Pending<M>| {
            (it.slot, it.life) == (slot, machine.incarnation)
                && it.generation != node.disk.view().generation
        };
        let pending = self.rewrites.as_mut();
        let Some(pending) = pending.and_then(|it| it.pending.take_if(is_durable)) else {
            return;
        };
        let (running, id) = (node.process.as_ref(), machine.id);
        let (Some(running), Some(present)) = (
            running.and_then(Participant::server),
            node.disk.with_appends(),
        ) else {
            return;
        };
        let mut formatted = Vec::new();
        for record in Participant::<M>::format(&self.scenario.config, id) {
            formatted.push(Ok(record));
        }
        let disks = [&pending.old, &pending.new, &present, &formatted];
        let boot = |disk: usize| -> Option<Box<dyn Debug + '_>> {
            Some(Box::new(self.view(env).boot(id, disks[disk])?))
        };
        let Some((evidence, bytes)) = compare(id, running, &boot, M::FORGETTABLE_FIELDS) else {
            return;
        };
        let bytes = bytes + pending.old.len() + pending.new.len();
        if let Some(rewrites) = &mut self.rewrites {
            rewrites.spent_bytes += bytes as u64;
        }
        if let Some(evidence) = evidence {
            env.violate(
                REWRITE_KEEPS_STATE,
                "",
                counterexample!(BrokenInvariant, [id], "{evidence}"),
            );
        }
    }
}

/// Compares a running server with those that `boot` from the disks with these indexes: before the rewrite, right behind it, now, and
/// formatted. Returns the evidence of a loss and the bytes of text that it has written, unless there is nothing to compare with.
fn compare<'a>(
    id: NodeId,
    running: &dyn Debug,
    boot: &dyn Fn(usize) -> Option<Box<dyn Debug + 'a>>,
    forgettable: &[&str],
) -> Option<(Option<String>, usize)> {
    let boot = |disk| {
        let mut booted = None;
        let panic = panics::of(&mut || booted = boot(disk));
        booted.ok_or_else(|| panic.map_or("stops".into(), |it| format!("panics: {it}")))
    };
    let (Ok(old), Ok(blank)) = (boot(0), boot(3)) else {
        return None;
    };
    // A server may retire, and note that on its disk.
    Some(match (boot(1), boot(2)) {
        (Err(why), present) if present.is_ok() || why != "stops" => {
            let evidence = format!(
                "{id} starts from its records before a rewrite, but after a crash right behind the rewrite it {why}"
            );
            (Some(evidence), 0)
        }
        (_, Ok(new)) => {
            let texts = [running, &*old, &*new, &*blank].map(|it| format!("{it:?}"));
            let versions = texts.each_ref().map(|it| DebugText(it));
            (
                lost_field(id, versions, forgettable),
                texts.iter().map(String::len).sum(),
            )
        }
        _ => (None, 0),
    })
}

/// One field in the running process, and in those that have booted from the old, the new and the formatted disk.
type Versions<'a> = [DebugText<'a>; 4];

/// Evidence of a field that a rewrite has lost, unless it is among the `forgettable` ones.
fn lost_field(id: NodeId, processes: Versions<'_>, forgettable: &[&str]) -> Option<String> {
    let mut lost = Vec::new();
    changed_fields(&mut Vec::new(), processes, &mut lost);
    lost.retain(|(_, [running, old, new, blank])| running == old && new == blank);
    let (collections, values): (Vec<_>, Vec<_>) =
        lost.iter().partition(|it| it.1[1].is_collection());
    let parent = |path: &str| path.rsplit_once('.').map(|it| it.0.to_owned());
    let describes_collection = |path: &str, value: DebugText| {
        let is_number = value.0.parse::<i128>().is_ok();
        (collections.iter()).any(|(other, _)| is_number || parent(other) == parent(path))
    };
    let is_excused =
        |path: &str, value| forgettable.contains(&path) || describes_collection(path, value);
    let (path, [_, old, new, _]) = values.into_iter().find(|it| !is_excused(&it.0, it.1[1]))?;
    Some(format!(
        "{id} has `{path}` = {}, and its disk restored that before a rewrite; after it a restart gives {}, as with a new disk. \
         If that is intended, name the field in `Mode::FORGETTABLE_FIELDS`",
        old.short(),
        new.short()
    ))
}

/// Collects the innermost fields in which the old and the new records differ, with their paths.
fn changed_fields<'a>(
    path: &mut Vec<&'a str>,
    versions: Versions<'a>,
    changed: &mut Vec<(String, Versions<'a>)>,
) {
    if versions[1] == versions[2] {
        return;
    }
    match versions.map(DebugText::fields) {
        [Some(a), Some(b), Some(c), Some(d)]
            if [&b, &c, &d].map(|it| (it.0, it.1.len())) == [(a.0, a.1.len()); 3] =>
        {
            for (place, (name, _)) in a.1.iter().enumerate() {
                path.push(name);
                changed_fields(path, [&a, &b, &c, &d].map(|it| it.1[place].1), changed);
                path.pop();
            }
        }
        _ => {
            let names = Vec::from_iter(path.iter().copied().filter(|it| !it.is_empty()));
            changed.push((names.join("."), versions));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The evidence for the fields of the running process, and after a boot from the old and from the new records.
    fn lost(running: &str, old: &str, new: &str, forgettable: &[&str]) -> Option<String> {
        let blank = "vote: None, bytes: 0, log: Log { tail: [], oldest: None }";
        let texts =
            [running, old, new, blank].map(|it| format!("Server {{ disk: Disk {{ {it} }} }}"));
        lost_field(
            NodeId::server(1),
            texts.each_ref().map(|it| DebugText(it)),
            forgettable,
        )
    }

    const BEFORE: &str = "vote: Some(n2), bytes: 3, log: Log { tail: [1, 2], oldest: Some(1) }";

    #[test]
    fn field_that_only_the_old_records_restore_is_lost_unless_it_is_forgettable() {
        let new = "vote: None, bytes: 0, log: Log { tail: [], oldest: None }";
        let evidence = lost(BEFORE, BEFORE, new, &[]).unwrap();
        assert!(
            evidence.starts_with("n1 has `disk.vote` = Some(n2), "),
            "{evidence}"
        );
        assert_eq!(lost(BEFORE, BEFORE, new, &["disk.vote"]), None);
    }

    #[test]
    fn tail_of_a_log_may_stay_in_memory_alone_with_what_describes_it() {
        let new = "vote: Some(n2), bytes: 0, log: Log { tail: [], oldest: None }";
        assert_eq!(lost(BEFORE, BEFORE, new, &[]), None);
    }

    #[test]
    fn number_is_lost_if_no_collection_is() {
        let new = BEFORE.replace("bytes: 3", "bytes: 0");
        let evidence = lost(BEFORE, BEFORE, &new, &[]).unwrap();
        assert!(evidence.contains("`disk.bytes` = 3"), "{evidence}");
    }

    #[test]
    fn field_that_the_process_has_reset_is_not_lost() {
        let after = BEFORE.replace("Some(n2)", "None");
        assert_eq!(lost(&after, BEFORE, &after, &[]), None);
    }
}
