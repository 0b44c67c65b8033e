//! Gaps: what a scenario set out to test, and none of its runs has tested. Each comes with its remedy.

use std::fmt;

use netsplit::Membership;
use netsplit::plural::counted;

use super::{FaultCount, GuaranteeCount, OperationCount, Tested, unit_of};
use crate::name::Name;
use crate::setup::WORKLOAD;
use netsplit_checkers::unchecked::Requirement;

/// Kind of thing that was not tested.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Subject {
    /// A guarantee, or one of its rules.
    Guarantee,
    /// A `[[fault]]`.
    Fault,
    /// A `[[step]]`.
    Step,
    /// Operations of the workload.
    Workload,
}

/// Something that a scenario set out to test, and did not.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Gap {
    /// Its kind.
    pub subject: Subject,
    /// Name with which `untested` under `[expect]` accepts it.
    pub name: Name,
    /// What is missing, why, and the remedy.
    pub text: String,
    /// Whether there is no pass with it, since the runs prove nothing.
    pub is_essential: bool,
}

impl Gap {
    pub(super) fn essential(subject: Subject, name: &'static str, text: String) -> Gap {
        Gap {
            subject,
            name: name.into(),
            text,
            is_essential: true,
        }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Gaps of runs without a violation, but for those that the file accepts; the essential ones first. `is_starved` says that clients had
/// service for a twentieth of the fault phase at most.
pub(in crate::run) fn gaps(tested: &Tested, is_starved: bool) -> Vec<Gap> {
    let gap = |subject, name, text| Gap {
        subject,
        name,
        text,
        is_essential: false,
    };
    let of_workload = workload(tested, is_starved).into_iter();
    let mut gaps =
        Vec::from_iter(of_workload.map(|(name, text)| gap(Subject::Workload, name, text)));
    gaps.extend(tested.faults.iter().filter_map(|it| match it.is_step {
        true => Some(gap(Subject::Step, it.key.clone(), step(it)?)),
        false => Some(gap(Subject::Fault, it.key.clone(), fault(it)?)),
    }));
    let disabled = tested.disabled.iter();
    gaps.extend(disabled.map(|it| gap(Subject::Guarantee, it.guarantee.into(), it.text.clone())));
    gaps.extend(tested.guarantees.iter().filter_map(|it| {
        let text = if it.is_about_members() {
            membership(it)
        } else {
            guarantee(it)
        };
        Some(gap(Subject::Guarantee, it.name.into(), text?))
    }));
    gaps.extend(tested.lost_replica());
    gaps.extend(
        tested
            .properties
            .unmet()
            .map(|text| gap(Subject::Guarantee, "assertion".into(), text)),
    );
    let mut essential = tested.missing_evidence();
    // An idle workload explains each of its operations.
    let is_told = |gap: &Gap| {
        let mut all = essential.iter();
        all.any(|it| it.subject == gap.subject && (it.name == gap.name || it.name == WORKLOAD))
    };
    gaps.retain(|gap| !tested.accepts(&gap.name) && !is_told(gap));
    essential.append(&mut gaps);
    essential
}

/// A bound for which the faults or the queues of a scenario leave no time is no gap: the scenario is about something else.
fn guarantee(count: &GuaranteeCount) -> Option<String> {
    let (name, needed) = (count.name, count.lacks.filter(|it| !it.is_time())?);
    Some(match count.judged {
        0 => format!(
            "`{name}` judged none of {}: it needs {needed}",
            counted(count.concerned, "operation")
        ),
        _ => format!("a rule of `{name}` was not checked: it needs {needed}"),
    })
}

fn membership(count: &GuaranteeCount) -> Option<String> {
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

fn fault(count: &FaultCount) -> Option<String> {
    let head = format!("the [[fault]] `{}` in line {}", count.key, count.line);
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

fn step(count: &FaultCount) -> Option<String> {
    let head = format!("the [[step]] `{}` in line {}", count.key, count.line);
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

/// Operations that tested nothing, each with its name under `untested`.
fn workload(tested: &Tested, is_starved: bool) -> Vec<(Name, String)> {
    let all = &tested.operations;
    // That nothing succeeded is an essential gap.
    if all.iter().all(|it| !it.is_in_mix) || all.iter().all(|it| it.succeeded == 0) {
        return Vec::new();
    }
    if is_starved {
        let text = "the start or an outage fills the fault phase of every seed. End the faults earlier, or raise `duration`";
        return vec![(WORKLOAD.into(), text.into())];
    }
    let in_mix = all.iter().filter(|it| it.is_in_mix);
    Vec::from_iter(in_mix.filter_map(|it| Some((it.name.clone(), operation(it)?))))
}

fn operation(count: &OperationCount) -> Option<String> {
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
