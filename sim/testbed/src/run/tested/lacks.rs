//! Why a claim has no evidence, in words and with the remedy.

use netsplit::plural::counted;
use netsplit::{Membership, OpKind};
use netsplit_checkers::unchecked::Requirement;

use super::{FaultCount, GuaranteeCount, OperationCount, Tested, unit_of};
use crate::setup::Expect;

impl Tested {
    /// Why the workload achieved nothing in the fault phase, if it did not.
    pub(super) fn idle_workload(&self, expect: &Expect) -> Option<String> {
        const REMEDY: &str = "End the faults earlier, or raise `duration`";
        let all = &self.operations;
        // Only a scenario without `[workload]` has no mix.
        all.iter().find(|it| it.is_in_mix)?;
        let invoked: u64 = all.iter().map(|it| it.invoked).sum();
        if invoked == 0 {
            let text = "no operation is invoked in the fault phase of any seed, so only the recovery is tested. Raise `rate` or `duration`";
            return Some(text.into());
        }
        if all.iter().all(|it| it.succeeded == 0) {
            return Some(format!(
                "no operation succeeds in the fault phase of any seed ({invoked} were invoked), so only the recovery is tested. {REMEDY}"
            ));
        }
        let writes = |it: &&OperationCount| matches!(it.kind, OpKind::Write | OpKind::ReadWrite);
        let first = all.iter().find(writes).filter(|_| !self.needs_no_writes)?;
        let asked =
            Vec::from_iter((all.iter().filter(writes)).filter(|it| it.is_in_mix || it.invoked > 0));
        if asked.is_empty() {
            let name = &first.name;
            return Some(format!(
                "there is no write in the whole run, so no read can be wrong. Add `{name}` to `mix`"
            ));
        }
        let is_accepted = asked.iter().all(|it| expect.is_untested(&it.name));
        (asked.iter().all(|it| it.succeeded == 0) && !is_accepted).then(|| {
            let invoked: u64 = asked.iter().map(|it| it.invoked).sum();
            format!(
                "no write succeeds in the fault phase of any seed ({invoked} were invoked), so no read can be stale and nothing can be lost. {REMEDY}"
            )
        })
    }

    /// Says that no checker has judged anything, if none has. Response times alone say nothing about the responses. A guarantee
    /// that lacked only the time for its bounds has applied its other rules.
    pub(super) fn idle_checkers(&self, expect: &Expect) -> Option<String> {
        let counts = self.guarantees.iter().filter(|it| !it.is_about_times);
        let has_judged = |it: &GuaranteeCount| {
            it.judged > 0 || !it.is_about_members() && it.lacks.is_some_and(Requirement::is_time)
        };
        // A guarantee that is named or accepted speaks for itself.
        let is_told = |it: &GuaranteeCount| it.is_named || expect.is_untested(it.name);
        // A run without any operation for a checker is unknown by itself.
        let is_idle = counts.clone().any(|it| it.concerned > 0) && !counts.clone().any(has_judged);
        let names = Vec::from_iter(
            counts
                .filter(|it| it.concerned > 0 && !is_told(it))
                .map(|it| it.name),
        );
        (is_idle && !names.is_empty()).then(|| {
            let names = names.join("`, `");
            format!(
                "no guarantee has judged anything that could have failed, in any seed: `{names}`"
            )
        })
    }

    /// Says that a server was left out of the guarantees that the file names, if one was.
    pub(super) fn lost_replica(&self) -> Option<String> {
        self.guarantees.iter().find(|it| it.is_named)?;
        let server = self.left_out.as_ref()?;
        let (node, at, reason) = (server.node, server.at, &server.reason);
        let seeds = if self.has_complete_cluster {
            "some seeds"
        } else {
            "every seed"
        };
        Some(format!(
            "in {seeds} a server never comes back from its damaged disk, so neither its recovery nor its data is checked: \
             {node} stopped at {at}, since {reason}"
        ))
    }
}

/// The reason of a guarantee that has judged nothing.
pub(super) fn idle_guarantee(count: &GuaranteeCount) -> String {
    let (name, all) = (count.name, counted(count.concerned, unit_of(count.name)));
    let why = match (count.lacks, count.concerned) {
        (Some(needed), _) => format!("it needs {needed}"),
        (None, 0) if count.is_about_members() => "it needs a server that is down or paused".to_owned(),
        (None, 0) => "it needs writes that succeed and reads that show them, and two servers if it compares replicas".to_owned(),
        (None, _) => format!("none of {all} shows the effect of a write"),
    };
    format!("`{name}` judged nothing that could have failed, in any seed: {why}")
}

/// The reason of a bound in time that packet faults under `[network]` suspend, since they never end.
pub(super) fn suspended_bound(count: &GuaranteeCount) -> Option<String> {
    let is_suspended =
        !count.is_about_members() && matches!(count.lacks, Some(Requirement::FaultFree(_)));
    is_suspended.then(|| format!(
        "the bounds in time of `{}` are not checked, since the packet faults under [network] never end. \
         Write them as a `flaky_link` that ends well before `duration`",
        count.name
    ))
}

/// A bound for which the faults or the queues of a scenario leave no time is no gap: the scenario is about something else.
pub(super) fn guarantee(count: &GuaranteeCount) -> Option<String> {
    let (name, needed) = (count.name, count.lacks.filter(|it| !it.is_time())?);
    Some(match count.judged {
        0 => format!(
            "`{name}` judged none of {}: it needs {needed}",
            counted(count.concerned, "operation")
        ),
        _ => format!("a rule of `{name}` was not checked: it needs {needed}"),
    })
}

pub(super) fn membership(count: &GuaranteeCount) -> Option<String> {
    let Some(Requirement::FaultFree(bound)) = count.lacks else {
        return None;
    };
    let (name, all) = (count.name, counted(count.concerned, unit_of(count.name)));
    let needed = match name {
        Membership::DEAD_DETECTED => format!(
            "a server that is down or paused for more than {bound} while nothing else changes: raise `for` of the fault"
        ),
        _ => format!("more than {bound} in which no server restarts and no other fault is active"),
    };
    Some(format!(
        "`{name}` judged none of {all}: it needs {needed}. Packet faults under [network] never end, and only `Membership::despite_loss` tolerates them"
    ))
}

/// Whether so many repetitions were missed that the scenario is another than its author meant. A few are usual: one that is due
/// during an election waits for a leader, and the last may find the fault phase over.
fn misses_many(count: &FaultCount) -> bool {
    (count.due - count.struck) * 4 > count.due || count.struck == 0
}

/// As in `1 of 9 times`, for each run if all runs agree.
fn times(count: &FaultCount, part: u64) -> String {
    let (due, runs) = (count.due, count.runs.max(1));
    match runs {
        1 => format!("{part} of {}", counted(due, "time")),
        _ if due.is_multiple_of(runs) && part.is_multiple_of(runs) => {
            format!(
                "{} of {} in each seed",
                part / runs,
                counted(due / runs, "time")
            )
        }
        _ => format!("{part} of {} in {runs} seeds", counted(due, "time")),
    }
}

pub(super) fn fault(count: &FaultCount) -> Option<String> {
    let head = match count.line {
        Some(line) => format!("the [[fault]] `{}` in line {line}", count.key),
        None => format!("the `{}` that the test orders", count.key),
    };
    let why = count.obstacle.unwrap_or("it was skipped");
    if count.struck > 0 && count.is_idle {
        Some(format!(
            "{head} affects nothing for any seed: no message, disk access or lookup that it applies to occurs while it lasts. \
             Make it last longer, or change its target"
        ))
    } else if count.due == 0 {
        Some(format!("{head} never struck: {why}"))
    } else if misses_many(count) || count.is_beyond_fault_model {
        let remedy = match count.is_beyond_fault_model {
            true => "Add servers, or let it strike less often",
            false => "Change its target or its times",
        };
        Some(format!(
            "{head} struck {}: {why}. {remedy}",
            times(count, count.struck)
        ))
    } else {
        None
    }
}

pub(super) fn step(count: &FaultCount) -> Option<String> {
    let head = format!("the [[step]] `{}` in line {}", count.key, count.line?);
    let skipped = count.due - count.struck - count.refused;
    let obstacle = count.obstacle.unwrap_or("it was skipped");
    if count.due == 0 {
        Some(format!("{head} was never invoked: {obstacle}"))
    } else if let Some(why) = count
        .refusal
        .as_ref()
        .filter(|_| misses_many(count) && count.refused >= skipped)
    {
        Some(format!(
            "{head} was refused {}: {why}. Ask for something that the system can do at that time",
            times(count, count.refused)
        ))
    } else if misses_many(count) {
        Some(format!(
            "{head} was invoked {}: {obstacle}. Add clients, or lower `rate`",
            times(count, count.due - skipped)
        ))
    } else {
        (count.unanswered == count.struck).then(|| {
            format!("{head} never got a response, so it may have had no effect. Move it to a time at which the system can answer")
        })
    }
}

pub(super) fn operation(count: &OperationCount) -> Option<String> {
    let (name, invoked) = (&count.name, counted(count.invoked, "time"));
    match &count.refusal {
        _ if count.invoked == 0 => Some(format!(
            "no `{name}` was invoked in the fault phase. Raise `rate`, `duration`, or its weight in `mix`"
        )),
        _ if count.succeeded == 0 => Some(format!(
            "`{name}` was invoked {invoked} in the fault phase, and never succeeded. End the faults earlier, or raise `duration`"
        )),
        Some(why) if count.refused == count.succeeded => Some(format!(
            "`{name}` was invoked {invoked}, and every response was a refusal: {why}. Change the cluster, or take it out of `mix`"
        )),
        _ => None,
    }
}
