//! The lines of a server's log as statements.

use netsplit::InvariantViolation;
use netsplit_checkers::statements::{NEVER_LESS, Rule, Statement};

use super::Server;
use crate::system::installation::Pattern;
use crate::system::mode::ONE_LEADER;
use crate::system::shared::Run;
use crate::text::{joined, printable};

/// The roles of which a term has one holder.
const LEADERS: [&str; 3] = ["leader", "primary", "master"];

impl Server {
    /// Checks a line that a pattern matches. With one group, that is a key which only one server may report.
    pub(super) fn check_line(&self, run: &mut Run, pattern: &Pattern, line: &str) {
        let role = pattern.role.map(|it| &self.system.vocabulary.roles[it]);
        // A server that has lost its disk may vote again.
        let leads = role.is_some_and(|it| LEADERS.contains(&&**it))
            && run.storages.values().all(|it| !it.is_damaged);
        let Some(rule) = pattern.rule.or(leads.then_some(Rule::OneValue)) else {
            return;
        };
        let groups = pattern.regex.captures(line);
        let mut groups = Vec::from_iter(
            groups
                .iter()
                .flat_map(|it| it.iter().skip(1).flatten())
                .map(|it| printable(it.as_str(), super::LONGEST_LINE)),
        );
        let is_of_holder = leads || rule == Rule::OneValue && groups.len() == 1;
        let value = match groups.first() {
            Some(term) if leads && term.parse::<u64>().is_err() => return,
            Some(_) if is_of_holder => self.me.to_string(),
            Some(_) => groups.pop().unwrap_or_default(),
            None => return,
        };
        let (check, server) = (&*pattern.event.name, self.me);
        if rule == Rule::NeverLess && value.parse::<i128>().is_err() {
            return run.guests.give_up(format!("`{NEVER_LESS}.{check}` needs a whole number in its last group, and has found `{value}`"));
        }
        // Classes may be clusters of their own.
        let class = leads
            .then(|| self.system.cluster(server).to_owned())
            .filter(|_| self.system.options.nodes.len() > 1);
        let statement = Statement {
            rule,
            check,
            key: joined(groups.into_iter().chain(class), ", "),
            value,
            server,
            life: run.guests.starts.get(&server).copied().unwrap_or(0),
        };
        if let Some(InvariantViolation {
            invariant,
            mut evidence,
        }) = run.statements.add(statement)
        {
            evidence.text += &format!("\n  its line: {}", printable(line, 300));
            run.guests
                .fail(if leads { ONE_LEADER } else { invariant }, evidence);
        }
    }

    /// How the last reports of these servers differ, if they do.
    pub(crate) fn disagreement(&self, servers: &[netsplit::NodeId]) -> Option<InvariantViolation> {
        self.shared.borrow().statements.disagreement(servers)
    }

    pub(crate) fn is_member(&self) -> bool {
        self.phase == super::Phase::Ready
    }
}
