//! Records of the faults that happened, for reports and for shrinking.

use netsplit::{NodeId, SortedSet, Span, Time};

use crate::world::environment::Environment;

/// Record of a fault that happened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultRecord {
    /// Time at which it began.
    pub at: Time,
    /// Description.
    pub text: String,
    /// Index of its `[[fault]]` in the scenario file; none for faults that persist in the recovery phase.
    pub spec: Option<usize>,
    /// Its parts.
    pub parts: Vec<FaultPart>,
}

impl FaultRecord {
    /// How long it lasted in a run that ended at this time, as in `2s` or `1s to 3s each`; `None` if it has no duration, or has
    /// not happened.
    pub fn lasted(&self, ended: Time) -> Option<String> {
        let happened = |part: &&FaultPart| part.until < Time::NEVER && part.from <= ended;
        let spans = self.parts.iter().filter(happened);
        // Milliseconds are enough, except for what is shorter.
        let rounded = |span: Span| match span.as_nanos() / 1_000_000 {
            0 => span,
            millis => Span::millis(millis),
        };
        let spans = spans.map(|part| rounded(part.until.min(ended).since(part.from)));
        let spans: Vec<Span> = spans.collect();
        let (shortest, longest) = (spans.iter().min()?, spans.iter().max()?);
        Some(match (spans.len(), shortest == longest) {
            (1, _) => shortest.to_string(),
            (_, true) => format!("{shortest} each"),
            (_, false) => format!("{shortest} to {longest} each"),
        })
    }

    /// Whether it went on until this time.
    pub fn lasted_until(&self, time: Time) -> bool {
        self.parts.iter().any(|part| part.until == time)
    }
}

/// Part of a fault that begins and ends at one time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultPart {
    /// Affected nodes, by group of targets.
    pub groups: Vec<Vec<NodeId>>,
    /// Beginning; [`Time::NEVER`] if it depends on something else.
    pub from: Time,
    /// End; [`Time::NEVER`] if the fault has no duration or its end depends on something else.
    pub until: Time,
}

/// Names of the nodes in each group of targets, over all these parts.
pub(super) fn node_names<'a>(parts: impl IntoIterator<Item = &'a FaultPart>) -> Vec<String> {
    let (mut names, mut seen) = (Vec::<Vec<String>>::new(), SortedSet::new());
    for part in parts {
        names.resize(part.groups.len(), Vec::new());
        for (number, group) in part.groups.iter().enumerate() {
            let new = group.iter().filter(|id| seen.insert((number, **id)));
            names[number].extend(new.map(NodeId::to_string));
        }
    }
    names.iter().map(|group| group.join(" ")).collect()
}

impl Environment<'_> {
    pub(crate) fn part_record(&self, groups: &[Vec<usize>], from: Time, until: Time) -> FaultPart {
        let ids = |group: &Vec<usize>| group.iter().map(|slot| self.ids[*slot]).collect();
        FaultPart {
            groups: groups.iter().map(ids).collect(),
            from,
            until,
        }
    }
}
