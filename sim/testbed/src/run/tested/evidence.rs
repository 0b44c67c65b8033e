//! The evidence that a pass needs. Without it the verdict is unknown, while other [gaps](super::gaps) are only named.

use netsplit::OpKind;
use netsplit::plural::counted;

use super::{Gap, GuaranteeCount, OperationCount, Subject, Tested, unit_of};
use crate::setup::WORKLOAD;
use netsplit_checkers::unchecked::Requirement;

impl Tested {
    /// The reasons why these runs prove nothing, but for those that the file accepts: the workload achieved nothing in the fault
    /// phase, or a guarantee that the file names judged nothing that could have failed. No two have one name.
    pub fn missing_evidence(&self) -> Vec<Gap> {
        let of_workload = self.idle_workload().or_else(|| self.idle_checkers());
        let of_workload = of_workload.map(|text| Gap::essential(Subject::Workload, WORKLOAD, text));
        let idle = (self.guarantees.iter()).filter(|it| it.is_named && it.judged == 0);
        let idle = idle.map(|it| Gap::essential(Subject::Guarantee, it.name, idle_guarantee(it)));
        let all = of_workload
            .into_iter()
            .chain(idle)
            .chain(self.lost_replica().filter(|it| it.is_essential));
        all.filter(|gap| !self.accepts(&gap.name)).collect()
    }

    /// Why the workload achieved nothing in the fault phase, if it did not.
    fn idle_workload(&self) -> Option<String> {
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
        let is_accepted = asked.iter().all(|it| self.accepts(&it.name));
        (asked.iter().all(|it| it.succeeded == 0) && !is_accepted).then(|| {
            let invoked: u64 = asked.iter().map(|it| it.invoked).sum();
            format!(
                "no write succeeds in the fault phase of any seed ({invoked} were invoked), so no read can be stale and nothing can be lost. {REMEDY}"
            )
        })
    }

    /// Says that no checker has judged anything, if none has. Response times alone say nothing about the responses. A guarantee
    /// that lacked only the time for its bounds has applied its other rules.
    fn idle_checkers(&self) -> Option<String> {
        let counts = self.guarantees.iter().filter(|it| !it.is_about_times);
        let has_judged = |it: &GuaranteeCount| {
            it.judged > 0 || !it.is_about_members() && it.lacks.is_some_and(Requirement::is_time)
        };
        // A guarantee that is named or accepted speaks for itself.
        let is_told = |it: &GuaranteeCount| it.is_named || self.accepts(it.name);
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

    /// A server that was left out of the guarantees that the file names. To refuse a damaged disk is right, so the gap is essential
    /// only if every run has it.
    pub(super) fn lost_replica(&self) -> Option<Gap> {
        self.guarantees.iter().find(|it| it.is_named)?;
        let server = self.left_out.as_ref()?;
        let (node, at, reason) = (server.node, server.at, &server.reason);
        let seeds = if self.has_complete_cluster {
            "some seeds"
        } else {
            "every seed"
        };
        let text = format!(
            "in {seeds} a server never comes back from its damaged disk, so neither its recovery nor its data is checked: \
             {node} stopped at {at}, since {reason}"
        );
        Some(Gap {
            is_essential: !self.has_complete_cluster,
            ..Gap::essential(Subject::Guarantee, crate::world::RECOVERS, text)
        })
    }
}

fn idle_guarantee(count: &GuaranteeCount) -> String {
    let (name, all) = (count.name, counted(count.concerned, unit_of(count.name)));
    let why = match (count.lacks, count.concerned) {
        (Some(needed), _) => format!("it needs {needed}"),
        (None, 0) => "it needs writes that succeed and reads that show them, and two servers if it compares replicas".to_owned(),
        (None, _) => format!("none of {all} shows the effect of a write"),
    };
    format!("`{name}` judged nothing that could have failed, in any seed: {why}")
}
