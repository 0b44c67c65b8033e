//! Sentences about steps and edges, in the words of the history.

use super::anomalies::Kind;
use super::graph::{Dependency, Link};
use super::store::{Stored, Transactions};
use crate::{Anomaly, Edge, Names};

/// Number of elements that are shown from the end of a list.
const ELEMENTS_SHOWN: usize = 8;

#[derive(Clone, Copy)]
pub(super) struct Words<'a> {
    pub(super) history: &'a Transactions,
    pub(super) names: &'a dyn Names,
}

impl Words<'_> {
    pub(super) fn transaction(self, transaction: u32) -> String {
        self.names.operation(self.history.get(transaction).index)
    }

    /// The transaction that has this step.
    pub(super) fn who(self, step: u32) -> String {
        self.transaction(self.history.owner(step))
    }

    pub(super) fn key(self, step: u32) -> String {
        let key = self.history.step(step).key();
        format!(
            "key {}",
            self.names.key(self.history.keys[key as usize].name)
        )
    }

    /// What a step wrote or read.
    pub(super) fn value(self, step: u32) -> String {
        match self.history.step(step) {
            Stored::Append { value, .. }
            | Stored::Write { value, .. }
            | Stored::Read { value, .. } => self.names.value(value),
            Stored::ReadList { .. } => self.list(self.history.elements(step)),
            Stored::ReadNil { .. } => "nil".to_owned(),
        }
    }

    pub(super) fn list(self, elements: &[u64]) -> String {
        let hidden = elements.len().saturating_sub(ELEMENTS_SHOWN);
        let shown: Vec<_> = elements[hidden..]
            .iter()
            .map(|it| self.names.value(*it))
            .collect();
        format!(
            "[{}{}]",
            if hidden > 0 { "... " } else { "" },
            shown.join(" ")
        )
    }

    /// A step without its subject: `appended 3 to key 7`.
    pub(super) fn deed(self, step: u32) -> String {
        let (key, value) = (self.key(step), self.value(step));
        match self.history.step(step) {
            Stored::Append { .. } => format!("appended {value} to {key}"),
            Stored::Write { .. } => format!("wrote {value} to {key}"),
            _ => format!("read {key} as {value}"),
        }
    }

    /// A step with its subject: `#4 appended 3 to key 7`.
    pub(super) fn step(self, step: u32) -> String {
        format!("{} {}", self.who(step), self.deed(step))
    }

    /// Indices of the transactions that have these steps, each once.
    pub(super) fn indices(self, steps: &[u32]) -> Vec<usize> {
        let mut indices = Vec::new();
        for index in steps
            .iter()
            .map(|it| self.history.get(self.history.owner(*it)).index)
        {
            if !indices.contains(&index) {
                indices.push(index);
            }
        }
        indices
    }

    /// The anomaly that a cycle is. `overwrite` gives the reason of a ww or rw edge.
    pub(super) fn cycle(
        self,
        kind: Kind,
        links: &[Link],
        overwrite: &dyn Fn(Link) -> String,
    ) -> Anomaly {
        let edges = Vec::from_iter(links.iter().map(|it| self.edge(*it, overwrite)));
        let mut text = format!(
            "each of {} transactions must come before the next: ",
            edges.len()
        );
        for (link, edge) in links.iter().zip(&edges) {
            text += &format!("{} -{}-> ", self.transaction(link.from), edge.kind);
        }
        text += &self.transaction(links[0].from);
        let mut anomaly = Anomaly::new(kind.name(), text, edges.iter().map(|it| it.from).collect());
        anomaly.cycle = edges;
        anomaly
    }

    /// An edge with its reason. `overwrite` gives that of a ww or rw edge.
    fn edge(self, link: Link, overwrite: &dyn Fn(Link) -> String) -> Edge {
        let (from, to) = (self.transaction(link.from), self.transaction(link.to));
        let (kind, text) = match link.dependency {
            Dependency::Ww => ("ww", overwrite(link)),
            Dependency::Rw => ("rw", overwrite(link)),
            Dependency::Wr => (
                "wr",
                format!(
                    "{}, and {to} read it as {}",
                    self.step(link.cause),
                    self.value(link.effect)
                ),
            ),
            Dependency::Process => ("process", format!("one process ran {from} and later {to}")),
            Dependency::Realtime | Dependency::Onward => {
                ("realtime", format!("{from} ended before {to} began"))
            }
        };
        Edge {
            from: self.history.get(link.from).index,
            to: self.history.get(link.to).index,
            kind,
            text,
        }
    }
}
