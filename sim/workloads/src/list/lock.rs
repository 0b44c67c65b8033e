//! `lock`: `acquire` for a lease in milliseconds, which returns a fencing token; `write` to the guarded resource and `release`, each with
//! that token. A client holds one lock at a time, and goes on writing when its lease has ended: it cannot know.

use netsplit_checkers::lock::{self, Input, Output};

use super::*;

const ACQUIRE: Operation = Operation::write(
    "acquire",
    "take a lock for a lease, and get its token",
    |turn| turn.lease_ms().into(),
)
.with_fields(|lease| vec![("lease_ms", lease.clone())])
.returning(Reply {
    field: "token",
    expected: "an integer, or null if the lock is taken",
    read: |_, token| (token.is_nil() || token.int().is_some()).then_some(token),
})
.remembering(|token, _| token?.int());

const fn with_token(name: &'static str, about: &'static str) -> Operation {
    Operation::write(name, about, |turn| turn.remembered().unwrap_or(0).into())
        .with_fields(|token| vec![("token", token.clone())])
}

pub(crate) static LOCK: Workload = Workload {
    has_leases: true,
    choose: Some(|turn| match (turn.remembered(), turn.below(3)) {
        (None, _) => "acquire",
        (Some(_), 0) => "release",
        (Some(_), _) => "write",
    }),
    ..Workload::new(
        "lock",
        "Leases do not overlap, and no holder writes after a later one",
        &[
            ACQUIRE,
            with_token("write", "write to the resource that the lock guards"),
            with_token("release", "give up the lock").remembering(|_, _| None),
        ],
        check,
        NO_CONTROLS,
    )
};

fn convert(call: &Call<'_, '_>, _: &mut Words) -> Conversion<Input, Output> {
    match call.f() {
        "acquire" => {
            let lease = (!call.input.is_nil())
                .then(|| call.integer(call.input))
                .transpose()?;
            let granted = call
                .output
                .filter(|it| !it.is_nil())
                .map(|it| token(call, it));
            let nanos = lease
                .unwrap_or(0)
                .max(0)
                .cast_unsigned()
                .saturating_mul(1_000_000);
            Ok((Input::Acquire(nanos), Some(granted.transpose()?)))
        }
        "write" => Ok((Input::Write(token(call, call.argument())?), None)),
        "release" => Ok((Input::Release(token(call, call.argument())?), None)),
        _ => Err(call.unknown()),
    }
}

/// JSON often has a number of 64 bits as its digits.
fn token(call: &Call<'_, '_>, form: &Form<'_>) -> Result<i64, ScenarioError> {
    let number = call
        .integer(form)
        .ok()
        .or_else(|| form.name()?.parse().ok());
    let example = "7 or \"7\"; `--model mutex` is for a lock without tokens and leases";
    number.ok_or_else(|| {
        call.refuse(
            form,
            "a token that is a whole number, since tokens must rise",
            example,
        )
    })
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    history.each_key(
        "tokens rise, leases do not overlap, and no write is stale",
        convert,
        lock::check,
    )
}
