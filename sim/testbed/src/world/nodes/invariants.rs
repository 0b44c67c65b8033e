//! The checks of a mode's invariants, after each step of a server and at the end of a run.

use netsplit::{InvariantViolation, Invariants, Mode, NodeId};

use super::Nodes;
use super::cluster_view::View;
use crate::world::environment::Environment;

impl<M: Mode> Nodes<'_, M> {
    /// Checks the invariants after a step of a server.
    #[inline(never)]
    pub(super) fn check_invariants(&mut self, env: &mut Environment, slot: usize) {
        let view = View {
            scenario: self.scenario,
            nodes: &self.all,
            events: &self.events,
            env,
        };
        let (id, found) = (env.ids[slot], &mut self.found_violations);
        match env.setup.expect.ignores_invariants {
            true => self.invariants.after_step_ready_made(&view, id, found),
            false => self.invariants.after_step(&view, id, found),
        }
        if !self.found_violations.is_empty() {
            self.report_violations(env, Some(id));
        }
    }

    /// Checks the invariants of a cluster that has converged, or whose time for that is over.
    pub(super) fn check_invariants_at_end(&mut self, env: &mut Environment, has_converged: bool) {
        let view = View {
            scenario: self.scenario,
            nodes: &self.all,
            events: &self.events,
            env,
        };
        let found = &mut self.found_violations;
        match has_converged {
            true if env.setup.expect.ignores_invariants => {}
            true => self.invariants.after_calm(&view, found),
            false => self.invariants.after_timeout(&view, found),
        }
        self.report_violations(env, None);
    }

    /// Reports violated invariants. One that names no node is about the server that has just taken a step, if there is one.
    #[cold]
    fn report_violations(&mut self, env: &mut Environment, stepped: Option<NodeId>) {
        let known = <M::Invariants as Invariants<M>>::NAMES;
        for InvariantViolation {
            invariant,
            mut evidence,
        } in std::mem::take(&mut self.found_violations)
        {
            // Real servers report a failure with the next step of any server.
            if evidence.nodes.is_empty() && !M::EXTRAS.hosts_programs {
                evidence.nodes.extend(stepped);
            }
            assert!(
                known.contains(&invariant),
                "`{invariant}` is not among `Invariants::NAMES`, {known:?}"
            );
            let expected = &self.scenario.expect.violated;
            let is_named = expected.is_empty() || expected.contains(&invariant);
            if !is_named && M::CONSEQUENCES.contains(&invariant) {
                env.violate_too(invariant, evidence);
            } else {
                env.violate(invariant, "", evidence);
            }
        }
    }
}
