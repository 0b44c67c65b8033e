//! Results of checkers.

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
}

/// A kind of anomaly, with one example.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Anomaly {
    /// Name, as Jepsen and Elle write it: `lost`, `G-single-item`.
    pub name: &'static str,
    /// Number of occurrences that were found; a search for cycles may stop at the first.
    pub count: u64,
    /// The example in one sentence: what was expected, and what was found.
    pub text: String,
    /// Indices of the operations that show it.
    pub operations: Vec<usize>,
    /// The cycle among them, if it is one. Each edge begins where the one before it ends.
    pub cycle: Vec<Edge>,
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
            count: 1,
            text,
            operations,
            cycle: Vec::new(),
        }
    }
}

impl Findings {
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

    /// Whether the history is valid; `None` if that is unknown.
    pub fn is_valid(&self) -> Option<bool> {
        match (self.anomalies.is_empty(), &self.unknown) {
            (false, _) => Some(false),
            (true, None) => Some(true),
            (true, Some(_)) => None,
        }
    }
}
