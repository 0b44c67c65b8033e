//! Maelstrom's echo: every request gets its payload back.

use crate::util::done;
use crate::{Findings, Names, Operation};

/// The payload of the request.
pub type Input = u64;

/// The payload of the reply.
pub type Output = u64;

/// Options of [`check`]. There are none yet.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {}

/// Finds `wrong-echo`.
pub fn check(history: &[Operation<Input, Output>], _: &Options, names: &dyn Names) -> Findings {
    let mut findings = Findings::default();
    for (index, operation, &reply) in done(history) {
        findings.judged += 1;
        if reply != operation.input {
            findings.report("wrong-echo", || {
                let text = format!(
                    "expected {} to get {} back, but it got {}",
                    names.operation(index),
                    names.value(operation.input),
                    names.value(reply)
                );
                (text, vec![index])
            });
        }
    }
    findings.or_unknown("no request got a reply")
}
