//! The nearest passing scenario, to be shown beside a failing one.

use std::ops::ControlFlow;

use netsplit_testbed::modes;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::world::runtime::Backend;

use super::resolve::WHEN;
use super::{Failure, Shrinker, identities};
use crate::in_order;

impl Shrinker<'_> {
    /// The scenario without one part, such that its run passes under the same seed, and the name of that part: a fault, the
    /// last one first; the injected bug; the faults outside of a core; all faults; network noise.
    pub fn nearest(&self, failure: &Failure) -> Option<(Source, String)> {
        let document = failure.document.without_expectations();
        let explicit = identities::explicit(&document);
        let faults = explicit.faults();
        let without = |place: usize| {
            let mut rest = faults.clone();
            let fault = rest.remove(place);
            let kind = fault.keys().find(|key| !WHEN.contains(&key.as_str()));
            let kind = kind.map(String::as_str).unwrap_or_default();
            let time = |key: &str| fault.get(key).and_then(toml::Value::as_str);
            let name = match (fault.get("after"), time("at")) {
                (Some(event), _) => format!("{kind} after {event}"),
                (None, at) => format!("{kind} at {}", at.unwrap_or_default()),
            };
            let repeats = time("every").map(|period| format!(" and every {period}"));
            (
                identities::implicit(explicit.with_faults(rest)),
                name + &repeats.unwrap_or_default(),
            )
        };
        let mut candidates: Vec<(Document, String)> =
            (0..faults.len()).rev().map(without).collect();
        candidates.push((document.with(&["bug"], None), "the injected bug".into()));
        let healed = document.with(&["heal"], None);
        let mut quiet = healed.with_faults(Vec::new());
        if document.at(&["heal"]).is_some() {
            let name = "the faults of the fault phase";
            candidates.push((healed, "the faults outside of the core".into()));
            candidates.push((document.with_faults(Vec::new()), name.into()));
        }
        candidates.push((quiet.clone(), "all faults".into()));
        for key in ["loss", "duplicate", "late_duplicate", "reorder", "corrupt"] {
            let path = ["network", key];
            if document.at(&path).is_some() {
                candidates.push((document.with(&path, None), format!("network.{key}")));
                quiet = quiet.with(&path, None);
            }
        }
        candidates.push((quiet, "all faults and network noise".into()));
        let holds = |place: usize| {
            let (document, name) = &candidates[place];
            let source = Source::new("-", document.write(""));
            let scenario = modes::read(self.modes, &source).ok()?;
            let run = scenario.run(failure.run.seed, Backend::Default);
            run.violations.is_empty().then(|| (source, name.clone()))
        };
        let mut found = None;
        in_order(candidates.len(), self.threads, holds, |source| {
            found = source;
            match found {
                Some(_) => ControlFlow::Break(()),
                None => ControlFlow::Continue(()),
            }
        });
        found
    }
}
