//! Results of checkers.

use netsplit::custom_guarantee::Verdict;
use netsplit::{Allowed, Counterexample, Judgement, OpId, Time, ViolationKind};

/// What a checker has found. Any anomaly is a violation; without one, the history is valid unless it is `unknown`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Findings {
    /// One entry for each kind of anomaly that the model forbids.
    pub anomalies: Vec<Anomaly>,
    /// Why the history proves nothing, such as that no read completed.
    pub unknown: Option<String>,
    /// Whether it is unknown only because no operation was judged. Other keys, or other runs of the same test, can make up for that.
    pub lacks_evidence: bool,
    /// Number of operations that could have failed. A read counts only if there is a write for it to show.
    pub judged: u64,
    /// The parts of the model that the checker could not judge. A verdict that the history is valid has to name them.
    pub unchecked: Vec<String>,
    /// The weakest consistency models that the anomalies rule out.
    pub ruled_out: Vec<&'static str>,
    /// Stronger ones, which are ruled out with them.
    pub also_ruled_out: Vec<&'static str>,
    /// Counts and times that decide nothing, under the names that Jepsen gives them, such as `stale-count`.
    pub figures: Vec<(&'static str, Figure)>,
    /// Sentences for the reader, such as a hint at an option.
    pub notes: Vec<String>,
    /// What the checker has found and its rule allows, as in [`Judgement::allowed`]. The user gets these also if the history is valid.
    pub allowed: Vec<Allowed>,
    /// Whether the history can have more violations than the anomalies count.
    pub(crate) is_abridged: bool,
    /// Time of the earliest violation, if the checker knows it. Otherwise the prefixes of the history are searched for it.
    pub(crate) violated_at: Option<Time>,
}

/// A kind of anomaly, with one example.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Anomaly {
    /// Name, as Jepsen and Elle write it: `lost`, `G-single-item`. It is empty for a rule of a guarantee, which has a name itself.
    pub name: &'static str,
    /// Number of occurrences that were found; a search for cycles may stop at the first.
    pub count: u64,
    /// The example. Only a guarantee cites operations in it, since only the operations of a run have ids.
    pub evidence: Counterexample,
    /// Indices of the operations that show it.
    pub operations: Vec<usize>,
    /// The cycle among them, if it is one. Each edge begins where the one before it ends.
    pub cycle: Vec<Edge>,
    /// Indices of the acknowledged writes that all its occurrences have lost.
    pub lost: Vec<usize>,
}

/// A dependency between two operations: `from` must come before `to`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Edge {
    /// Index of the earlier operation.
    pub from: usize,
    /// Index of the later one.
    pub to: usize,
    /// `ww`, `wr`, `rw`, `process` or `realtime`.
    pub kind: &'static str,
    /// The reason, in one sentence.
    pub text: String,
}

/// A number that a checker reports.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Figure {
    /// A count, or a sum.
    Number(i64),
    /// Milliseconds at the quantiles 0, 0.5, 0.95, 0.99 and 1.
    Quantiles([u64; 5]),
}

impl Anomaly {
    /// One occurrence, which is no cycle.
    pub fn new(name: &'static str, text: String, operations: Vec<usize>) -> Anomaly {
        Anomaly {
            name,
            operations,
            ..Counterexample::new(ViolationKind::Anomaly(name), text).into()
        }
    }

    /// The example, with the number of the other occurrences.
    pub fn counted(&self) -> Counterexample {
        let mut evidence = self.evidence.clone();
        if self.count > 1 {
            evidence.text += &format!("; and {} more like this", self.count - 1);
        }
        evidence
    }
}

/// One violation of the rule of a guarantee.
impl From<Counterexample> for Anomaly {
    fn from(evidence: Counterexample) -> Anomaly {
        Anomaly {
            name: "",
            count: 1,
            evidence,
            operations: Vec::new(),
            cycle: Vec::new(),
            lost: Vec::new(),
        }
    }
}

impl Findings {
    /// The result for one violation of a guarantee.
    pub fn violated(evidence: Counterexample) -> Findings {
        Findings::from_violations(vec![evidence])
    }

    /// The result of a checker that cannot tell, for this reason.
    pub fn undecided(why: impl Into<String>) -> Findings {
        Findings {
            unknown: Some(why.into()),
            ..Findings::default()
        }
    }

    /// The result of one rule: its first violation in full, and the number of the others.
    pub(crate) fn from_violations(violations: Vec<Counterexample>) -> Findings {
        Findings::from_rules([violations])
    }

    /// The result of several rules, each with its violations: one anomaly for each rule that is violated.
    pub(crate) fn from_rules(rules: impl IntoIterator<Item = Vec<Counterexample>>) -> Findings {
        let anomaly = |violations: Vec<Counterexample>| {
            Some(Anomaly {
                count: violations.len() as u64,
                ..violations.into_iter().next()?.into()
            })
        };
        Findings {
            anomalies: rules.into_iter().filter_map(anomaly).collect(),
            ..Findings::default()
        }
    }

    /// Counts an occurrence of an anomaly. The first is its example, so `example` is called only for that: it gives the sentence and the
    /// operations.
    pub fn report(&mut self, name: &'static str, example: impl FnOnce() -> (String, Vec<usize>)) {
        match self.anomalies.iter_mut().find(|it| it.name == name) {
            Some(known) => known.count += 1,
            None => {
                let (text, operations) = example();
                self.anomalies.push(Anomaly::new(name, text, operations));
            }
        }
    }

    /// The same for an occurrence that has lost the write with this index.
    pub fn report_loss(
        &mut self,
        name: &'static str,
        write: usize,
        example: impl FnOnce() -> (String, Vec<usize>),
    ) {
        self.report(name, example);
        let anomaly = self.anomalies.iter_mut().find(|it| it.name == name);
        if let Some(anomaly) = anomaly {
            anomaly.evidence.kind = ViolationKind::LostWrite;
            anomaly.lost.push(write);
        }
    }

    /// Tells the user how often something has happened that the rule allows, unless it never has.
    pub fn allow(&mut self, what: &str, count: usize) {
        if count > 0 {
            let (what, count) = (what.to_owned(), Some(count as u64));
            self.allowed.push(Allowed { what, count });
        }
    }

    /// Indices of all lost writes.
    pub fn lost(&self) -> impl Iterator<Item = usize> {
        self.anomalies.iter().flat_map(|it| &it.lost).copied()
    }

    /// Whether the history is valid; `None` if that is unknown.
    pub fn is_valid(&self) -> Option<bool> {
        match (self.anomalies.is_empty(), &self.unknown) {
            (false, _) => Some(false),
            (true, None) => Some(true),
            (true, Some(_)) => None,
        }
    }

    /// Whether the history is valid.
    pub fn holds(&self) -> bool {
        self.is_valid() == Some(true)
    }

    /// Whether the history has an anomaly.
    pub fn is_violated(&self) -> bool {
        !self.anomalies.is_empty()
    }

    /// The evidence against a guarantee, if it is violated: the first anomaly, and a line for each other and for each note.
    pub(crate) fn cases(&self) -> Option<(Counterexample, Vec<String>)> {
        self.cases_from(0)
    }

    /// The same, with the anomaly of this index at the head.
    fn cases_from(&self, head: usize) -> Option<(Counterexample, Vec<String>)> {
        let mut cases = Vec::from_iter(self.anomalies.iter().map(Anomaly::counted));
        let first = (head < cases.len()).then(|| cases.remove(head))?;
        let others = cases.into_iter().map(|case| case.text);
        Some((first, others.chain(self.notes.iter().cloned()).collect()))
    }

    /// The same, with the first violation of `earliest` at the head, which is the one at the time of the violation. It is added if
    /// these findings leave it out.
    pub(crate) fn cases_including(
        &self,
        earliest: &Findings,
    ) -> Option<(Counterexample, Vec<String>)> {
        let earliest = &earliest.anomalies.first()?.evidence;
        let is_abridged =
            self.is_abridged || self.anomalies.iter().any(|anomaly| anomaly.count > 1);
        match self
            .anomalies
            .iter()
            .position(|anomaly| anomaly.evidence == *earliest)
        {
            Some(place) => self.cases_from(place),
            None if is_abridged => {
                let (first, mut notes) = self.cases()?;
                notes.insert(0, format!("in the whole run: {first}"));
                Some((earliest.clone(), notes))
            }
            None => self.cases(),
        }
    }

    /// Its anomalies and notes as lines, if it has an anomaly.
    pub fn evidence(&self) -> Option<String> {
        self.cases().map(lines)
    }

    /// The verdict on a run, if it has an anomaly. `id` gives the operation with an index.
    pub fn violation(&self, id: impl Fn(usize) -> Option<OpId>) -> Option<Judgement> {
        let case = |anomaly: &Anomaly| {
            let head = format!("{}: {}", anomaly.name, anomaly.counted());
            let edges = anomaly.cycle.iter();
            edges.fold(head, |text, edge| {
                format!("{text}\n  {}: {}", edge.kind, edge.text)
            })
        };
        let (first, others) = self.anomalies.split_first()?;
        let operations = first.operations.iter().filter_map(|index| id(*index));
        let mut judgement = Judgement::violated(self.judged, case(first), operations);
        judgement.kind = first.evidence.kind;
        judgement.key.clone_from(&first.evidence.key);
        judgement.lost = self.lost().filter_map(&id).collect();
        judgement.notes = others.iter().map(case).collect();
        if !self.ruled_out.is_empty() {
            let models = self.ruled_out.join(", ");
            judgement.notes.push(format!("this rules out {models}"));
        }
        Some(judgement)
    }
}

fn lines((first, notes): (Counterexample, Vec<String>)) -> String {
    notes
        .iter()
        .fold(first.text, |text, note| text + "\n" + note)
}

impl From<Judgement> for Findings {
    fn from(judgement: Judgement) -> Findings {
        let mut findings = Findings {
            judged: judgement.judged,
            allowed: judgement.allowed,
            notes: judgement.notes,
            ..Findings::default()
        };
        match judgement.verdict {
            Verdict::Holds => {}
            Verdict::Violated {
                evidence,
                operations,
            } => {
                let mut evidence =
                    Counterexample::new(judgement.kind, evidence).about(&operations[..]);
                evidence.key = judgement.key;
                findings.anomalies.push(Anomaly {
                    lost: judgement.lost.iter().map(|op| op.0 as usize).collect(),
                    ..evidence.into()
                });
            }
            Verdict::Unknown(why) => findings.unknown = Some(why),
            other => findings.unknown = Some(format!("{other:?}")),
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(rules: &[&[&str]]) -> Findings {
        Findings::from_rules(rules.iter().map(|rule| {
            rule.iter()
                .map(|text| netsplit::counterexample!(WrongAnswer, [], "{text}"))
                .collect()
        }))
    }

    #[test]
    fn counts_of_what_is_allowed_are_added_up() {
        let mut findings = Findings::default();
        findings.allow("repeats", 2);
        findings.allow("gaps", 0);
        let more = [("slow: 1", None), ("repeats", Some(3)), ("slow: 1", None)];
        let more = more.map(|(what, count)| Allowed {
            what: what.to_owned(),
            count,
        });
        Allowed::add_all(&mut findings.allowed, &more);
        let told = Vec::from_iter(findings.allowed.iter().map(Allowed::to_string));
        assert_eq!(told, ["repeats: 5", "slow: 1"]);
    }

    #[test]
    fn earliest_violation_is_moved_to_the_head() {
        let whole = rules(&[&["#1"], &["#2\n  why", "#3"], &["#4"]]);
        let including = |earliest| lines(whole.cases_including(&rules(&[&[earliest]])).unwrap());
        assert_eq!(
            including("#2\n  why"),
            "#2\n  why; and 1 more like this\n#1\n#4"
        );
        assert_eq!(including("#4"), "#4\n#1\n#2\n  why; and 1 more like this");
    }

    #[test]
    fn earliest_violation_is_added_only_if_it_is_left_out() {
        let including =
            |whole: &Findings, earliest| lines(whole.cases_including(&rules(&[earliest])).unwrap());
        let (whole, text) = (
            rules(&[&["#1"], &["#2", "#3", "#4"]]),
            "#1\n#2; and 2 more like this",
        );
        assert_eq!(including(&whole, &["#1", "#5"]), text);
        assert_eq!(
            including(&whole, &["#3", "#4"]),
            format!("#3\nin the whole run: {text}")
        );
        let mut single = rules(&[&["#2"]]);
        assert_eq!(including(&single, &["#2, still open"]), "#2");
        single.is_abridged = true;
        assert_eq!(including(&single, &["#1"]), "#1\nin the whole run: #2");
    }
}
