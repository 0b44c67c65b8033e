//! Committed writes that the final reads lack.
//!
//! Without real time a model lets any read be stale, so no cycle shows that a write is gone for good. A final read has waited for the
//! replicas, and returns the last version of its key. What that must contain depends on the model:
//!
//! | the model forbids | the last version of a list | the last version of a register |
//! |---|---|---|
//! | `lost-update` | has every committed append | is not nil, nor one that a committed transaction has read and replaced |
//! | `incompatible-order` | is not empty, and has every element that was ever read | is any: replicas need not exchange their writes |

use super::anomalies::Kinds;
use super::models::Options;
use super::store::{Stored, Transactions};
use crate::{Findings, Names};

/// Adds `incomplete-final-read` to the findings of [`list_append`](super::list_append) or [`rw_register`](super::rw_register).
pub fn check_final_reads(
    history: &Transactions,
    options: &Options,
    names: &dyn Names,
    findings: &mut Findings,
) {
    let finals = || history.numbers().filter(|it| history.get(*it).is_final);
    if finals().next().is_none() {
        return;
    }
    let mut reads = vec![None; history.keys.len()];
    for step in finals().flat_map(|it| history.steps_of(it)) {
        if history.step(step).written().is_none() {
            reads[history.step(step).key() as usize] = Some(step);
        }
    }
    let forbids = |name| Kinds::named(name).is_some_and(|it| options.forbidden().meets(it));
    let (keeps_updates, keeps_order) = (forbids("lost-update"), forbids("incompatible-order"));
    history.for_each_access(|writer, key, steps| {
        let (Some(read), writer) = (reads[key as usize], history.get(writer)) else {
            return;
        };
        let (found, key) = (history.step(read), &history.keys[key as usize]);
        let is_empty = matches!(found, Stored::ReadNil { .. });
        let was_read =
            |value| (key.lists.iter()).any(|it| history.lists[*it as usize].contains(&value));
        let is_lost = |step: &u32| match history.step(*step) {
            Stored::Append { value, .. } if !history.elements(read).contains(&value) => {
                writer.is_ok() && (keeps_updates || keeps_order && is_empty)
                    || keeps_order && !writer.is_failed() && was_read(value)
            }
            Stored::Write { .. } => {
                writer.is_ok() && keeps_updates && (is_empty || history.step(steps[0]) == found)
            }
            _ => false,
        };
        let Some(value) =
            (steps.iter().copied().rfind(is_lost)).and_then(|it| history.step(it).written())
        else {
            return;
        };
        let reader = history.get(history.owner(read)).index;
        findings.report_loss("incomplete-final-read", writer.index, || {
            let what = match found {
                Stored::ReadNil { .. } => "found nothing".to_owned(),
                Stored::Read { value, .. } => format!(
                    "found {}, which that transaction replaced",
                    names.value(value)
                ),
                _ => "lacks it".to_owned(),
            };
            let text = format!(
                "expected the final read {} to show that {} wrote {} to {}, but it {what}",
                names.operation(reader),
                names.operation(writer.index),
                names.value(value),
                names.key(key.name)
            );
            (text, vec![writer.index, reader])
        });
    });
}

#[cfg(test)]
mod tests {
    use super::super::{Step, Transaction};
    use super::*;
    use crate::{Numbers, Outcome};

    /// Whether the last of these transactions has lost a write under read uncommitted, read committed and serializability.
    fn is_lost(first: Outcome<()>, all: &[&[Step<'_>]]) -> [bool; 3] {
        let mut history = Transactions::default();
        for (index, steps) in all.iter().enumerate() {
            let outcome = if index == 0 {
                first.clone()
            } else {
                Outcome::Ok(())
            };
            let mut transaction = Transaction::new(index, outcome);
            transaction.is_final = index + 1 == all.len();
            history.push(transaction, steps.iter().copied());
        }
        ["read-uncommitted", "read-committed", "serializable"].map(|model| {
            let (options, mut findings) =
                (Options::default().with_models([model]), Findings::default());
            check_final_reads(&history, &options.unwrap(), &Numbers, &mut findings);
            findings.is_violated()
        })
    }

    #[test]
    fn model_decides_what_the_last_version_must_have() {
        use Step::{Append, Read, ReadList, Write};
        let (ok, list) = (|| Outcome::Ok(()), |all| [ReadList(0, Some(all))]);
        let (one, two) = (&[Append(0, 1)][..], &[Append(0, 2)][..]);
        assert_eq!(is_lost(ok(), &[one, two, &list(&[2, 1])]), [false; 3]);
        assert_eq!(
            is_lost(ok(), &[one, two, &list(&[2])]),
            [false, false, true]
        );
        assert_eq!(is_lost(ok(), &[one, &list(&[])]), [false, true, true]);
        assert_eq!(is_lost(Outcome::Unknown, &[one, &list(&[])]), [false; 3]);
        let seen = [one, two, &list(&[2, 1]), &list(&[2])];
        assert_eq!(is_lost(Outcome::Unknown, &seen), [false, true, true]);
        let (one, found) = (&[Write(0, 1)][..], &[Read(0, Some(1))][..]);
        assert_eq!(
            is_lost(ok(), &[one, &[Read(0, None)]]),
            [false, false, true]
        );
        assert_eq!(is_lost(ok(), &[one, &[Write(0, 2)], found]), [false; 3]);
        assert_eq!(
            is_lost(ok(), &[one, &[Read(0, Some(1)), Write(0, 2)], found]),
            [false, false, true]
        );
    }
}
