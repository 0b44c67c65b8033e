//! Drops whole episodes: all that lies before a long silence of the clients. The replicas have agreed in that silence, so a failure after
//! it seldom needs more than the values that they held.

use netsplit::Span;
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::document::Document;
use toml::{Table, Value};

use super::steps::{duration, range, tables, without_start};
use super::strikes::violated_at;

/// A shorter silence is a part of its episode.
const LEAST_SILENCE: Span = Span::secs(2);

/// The scenario from the end of each long silence on, the last one before the violation first. Each comes once more with all loads, since
/// a failure may need the keys that they have written.
pub(super) fn without_earlier(document: &Document, run: &Run) -> Vec<Document> {
    let length = duration(document).unwrap_or_default();
    let violated = violated_at(run).since(run.origin).min(length);
    let ends = tables(document, "load").into_iter().rev();
    let ends = ends.filter_map(|phase| end_of_silence(&phase));
    let mut candidates = Vec::new();
    for end in ends.filter(|end| *end < violated) {
        let (mut faults, all) = (document.faults(), document.faults().len());
        faults.retain(|fault| range(fault, "at").is_some_and(|at| at.min >= end));
        if (1..all).contains(&faults.len()) {
            let later = document.with_faults(faults);
            let rest = Value::from((length - end).to_string());
            candidates.push(without_start(&later, end).with(&["duration"], Some(rest)));
            candidates.push(later);
        }
    }
    candidates
}

fn end_of_silence(phase: &Table) -> Option<Span> {
    let (at, lasts) = (range(phase, "at")?.min, range(phase, "for")?.min);
    let is_silent = phase.get("rate")?.as_str() == Some("0/s");
    (is_silent && lasts >= LEAST_SILENCE).then_some(at + lasts)
}

#[cfg(test)]
mod tests {
    use netsplit::Time;

    use super::*;

    #[test]
    fn episodes_before_the_last_silence_go_first() {
        let document = |text: &str| Document(text.parse().unwrap());
        let whole = document(
            "duration = '12s'\nfault = [{ at = '1s', crash = 'n1' }, { at = '11s', crash = 'n2' }]\n\
             load = [{ at = '2s', for = '8s', rate = '0/s' }, { at = '10s', for = '2s', rate = '9/s' }]",
        );
        let last = document(
            "duration = '2s'\nfault = [{ at = '1s', crash = 'n2' }]\nload = [{ at = '0s', for = '2s', rate = '9/s' }]",
        );
        let run = Run {
            ended: Time::ZERO + Span::secs(16),
            ..Run::default()
        };
        let candidates = without_earlier(&whole, &run);
        assert_eq!((candidates.len(), &candidates[0].0), (2, &last.0));
        assert_eq!(candidates[1].faults(), whole.faults()[1..]);
    }
}
