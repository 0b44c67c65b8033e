//! `register`, `cas-register` and `kv`: linearizable registers, one for each key.
//!
//! A read that returned `nil` observed an absent key, as in Porcupine. In Knossos such a read may have observed any value. A `cas` that
//! failed does not show which value it found, as in Knossos: it may have failed for another reason. One that names a mismatch as the
//! reason shows that the key did not hold the old value.
//!
//! `convert` makes the checker's operations, with the texts of `notation`, and `evidence` the findings for all keys.

pub(crate) mod convert;
mod evidence;
mod notation;

use super::*;
use crate::check::Whole;

/// The number of values that Maelstrom's clients write.
const VALUES: u64 = 5;

const VALUE: Reply = Reply {
    expected: "an integer that was written",
    read: |_, result| (result.is_nil() || result.natural().is_some()).then_some(result),
    ..Reply::ANY
};

const READ: Operation = Operation::read("read", "read a key", VALUE).also_called("get");
const WRITE: Operation = Operation::write("write", "write a key", new_value).also_called("put");
const CAS: Operation = Operation::write("cas", "write a key if it has a given value", change)
    .with_fields(|change| {
        ["from", "to"]
            .into_iter()
            .zip(change.elements().to_vec())
            .collect()
    });

pub(crate) static REGISTER: Workload = Workload {
    keys: Keys::Required,
    flags: &["--initial"],
    ..Workload::new(
        "register",
        "Reads and writes are linearizable",
        &[READ, WRITE],
        check,
        KEEPS_DATA,
    )
};

pub(crate) static CAS_REGISTER: Workload = Workload {
    name: "cas-register",
    other_name: Some("lin-kv"),
    about: "Reads, writes and compare-and-sets are linearizable",
    operations: &[READ, WRITE, CAS],
    choose: Some(|turn| match (turn.is_reader(), turn.below(3)) {
        (true, _) => "read",
        (false, 0) => "write",
        (false, _) => "cas",
    }),
    ..REGISTER
};

/// `nil` and `""` mean absent here, and `append` joins strings.
pub(crate) static KV: Workload = Workload {
    name: "kv",
    about: "Keys with get, put, append, delete and cas are linearizable",
    operations: &[
        Operation::read("get", "read a key", VALUE).sent_as("read"),
        Operation::write("put", "write a key", new_value).sent_as("write"),
        Operation::recorded("append"),
        Operation::write("delete", "delete a key", |_| Datum::Nil),
        CAS,
        Operation::recorded("read"),
        Operation::recorded("write"),
    ],
    ..REGISTER
};

fn new_value(turn: &mut Turn<'_>) -> Datum {
    match turn.given {
        Some(_) => turn.fresh().into(),
        None => turn.below(VALUES).into(),
    }
}

/// The old and the new value of a `cas`.
fn change(turn: &mut Turn<'_>) -> Datum {
    let old = match turn.given {
        Some(given) => given.known.map(|it| it.name).into(),
        None => turn.below(VALUES).into(),
    };
    [old, new_value(turn)].into()
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let options = history.options;
    history.whole("linearizable", |whole| {
        refuse_missing_keys(whole)?;
        let findings = evidence::registers(whole, options)?;
        let mut done = (whole.recorded.operations.iter()).filter(|it| it.output().is_some());
        let has_reads = done.any(|it| matches!(it.f, "read" | "get" | "cas"));
        Ok(whole.or_unknown(findings, |it| it.or_unread(has_reads)))
    })
}

fn refuse_missing_keys(whole: &Whole<'_, '_>) -> Result<(), ScenarioError> {
    let operations = &whole.recorded.operations;
    if let Some(first) = operations.first()
        && *whole.model == KV
        && first.key.is_none()
        && KV.has(first.f)
        && !whole.recorded.is_one_object
    {
        let message = format!("this `{}` has no `key`", first.f);
        let mut help = "the model `kv` has keys: write :key \"k\" beside :value, or every value as [key value]".to_owned();
        if operations.iter().all(|it| CAS_REGISTER.has(it.f)) {
            help.push_str("; for one object, use `--model cas-register`");
        }
        return Err(ScenarioError::new(whole.source, Some(first.at.clone()), message).help(help));
    }
    Ok(())
}
