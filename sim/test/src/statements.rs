//! What the servers of a test report of themselves.

use std::fmt::Display;

use netsplit::{Cluster, InvariantViolation, NodeId};
use netsplit_async::Async;
use netsplit_checkers::statements::{Rule, Statement, Statements};

use crate::node::Node;
use crate::service::{Planned, TestRun};

/// The reports of one run, and the violations that the world has not taken yet.
#[derive(Default)]
pub(crate) struct Reports(Statements, Vec<InvariantViolation>);

impl Reports {
    pub(crate) fn violations(
        cluster: &impl Cluster<Async<Planned>>,
        server: NodeId,
    ) -> Vec<InvariantViolation> {
        let run = cluster
            .server(server)
            .and_then(|it| it.shared_with::<TestRun>());
        run.map_or(Vec::new(), |it| {
            std::mem::take(&mut it.borrow_mut().reports.1)
        })
    }

    pub(crate) fn disagreement(
        cluster: &impl Cluster<Async<Planned>>,
    ) -> Option<InvariantViolation> {
        let run = cluster.up().find_map(|it| it.1.shared_with::<TestRun>())?;
        let servers = cluster.servers().iter().copied();
        let sound = Vec::from_iter(servers.filter(|server| cluster.is_sound(*server)));
        run.borrow().reports.0.disagreement(&sound)
    }
}

/// Checks on what a server reports, across servers and restarts. They find bugs that no client sees. Each check has a name, and keys
/// that are judged apart.
///
/// They panic outside of the `main` of a server.
impl Node {
    /// Requires that all servers report one value for this key, in all their lives: the entry at an index, or the leader of a term.
    pub fn one_value(&self, check: &str, key: impl Display, value: impl Display) {
        self.report(Rule::OneValue, check, &key, &value);
    }

    /// The same for this server by itself, as for its vote in a term.
    pub fn one_own_value(&self, check: &str, key: impl Display, value: impl Display) {
        self.report(Rule::OneOwnValue, check, &key, &value);
    }

    /// Requires that the first number after a restart is no less than the last before it. Report it when it is on the disk.
    pub fn never_less(&self, check: &str, key: impl Display, number: u64) {
        self.report(Rule::NeverLess, check, &key, &number);
    }

    /// Requires that the last values of all servers become equal after the faults.
    pub fn agree(&self, check: &str, key: impl Display, value: impl Display) {
        self.report(Rule::Agree, check, &key, &value);
    }

    fn report(&self, rule: Rule, check: &str, key: &dyn Display, value: &dyn Display) {
        let (run, (server, life)) = (TestRun::current(), self.life);
        let statement = Statement {
            rule,
            check,
            key: key.to_string(),
            value: value.to_string(),
            server,
            life,
        };
        let Reports(statements, violations) = &mut run.borrow_mut().reports;
        violations.extend(statements.add(statement));
    }
}
