//! Guarantees that bring their own checker: the history in their terms, and their judgement in those of a run.

use std::fmt::Write;

use netsplit::custom_guarantee::Position;
use netsplit::violation::Mention;
use netsplit::{ClientHistory, ClientOperation, CustomGuarantee, Judgement, Outcome, Protocol};

use super::prelude::*;
use crate::history::Exchange;

/// Most accused operations that get a line under the evidence.
const LISTED: usize = 12;
/// Most characters of a request or a response in such a line. A read of a set can have thousands of elements.
const WIDTH: usize = 160;

type Judge = dyn Fn(AnyHistory<'_>, bool) -> Judgement + Send + Sync;

struct Custom {
    /// The user's checker, for a history and whether that is complete.
    judge: Box<Judge>,
    is_eventual: bool,
    is_essential: bool,
    controls: &'static [NegativeControl],
}

impl Declared {
    /// The checker of a custom guarantee.
    pub(crate) fn custom<P: Protocol>(guarantee: CustomGuarantee<P>) -> Declared {
        let (name, about) = (guarantee.name(), guarantee.about());
        let checker = Custom {
            is_eventual: guarantee.is_eventual(),
            is_essential: guarantee.is_essential(),
            controls: guarantee.controls(),
            judge: Box::new(move |history, is_complete| {
                guarantee.check(&history.of_clients(is_complete))
            }),
        };
        Declared::new(name, about, Box::new(checker))
    }
}

impl Checker for Custom {
    fn profile(&self) -> CheckerProfile {
        let properties: &[_] = match (self.is_eventual, self.is_essential) {
            (false, false) => &[ShowsPrefixOnly],
            (false, true) => &[ShowsPrefixOnly, IsEssential],
            (true, false) => &[ShowsPrefixOnly, IsEventual],
            (true, true) => &[ShowsPrefixOnly, IsEventual, IsEssential],
        };
        CheckerProfile::new(CheckedOperations::Custom, properties)
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> Findings {
        let mut findings = Findings::from((self.judge)(histories.history, histories.is_complete));
        for anomaly in &mut findings.anomalies {
            list_operations(&mut anomaly.evidence, histories.history);
        }
        findings
    }

    fn judged(&self, _: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        Judged::all(run.counted as usize)
    }

    fn shows_loss(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> bool {
        self.is_eventual && Findings::from((self.judge)(histories.history, true)).is_violated()
    }

    fn controls(&self) -> &'static [NegativeControl] {
        self.controls
    }
}

impl<'a> AnyHistory<'a> {
    /// The history as a custom guarantee of its protocol gets it.
    pub fn of_clients<P: Protocol>(self, is_complete: bool) -> ClientHistory<'a, P> {
        let mut operations = Vec::new();
        for (header, exchange) in self.entries() {
            let Some((request, response)) = exchange.typed() else {
                continue;
            };
            let mut operation =
                ClientOperation::new(header.op, header.client, request, position(header.invoked));
            operation.is_final_read = self.is_final_read(header.op);
            operation.is_closing_read = is_complete && self.is_closing_read(header.op);
            operation.comparison = self.comparison_of(header.op);
            if let Some((moment, _)) = header.ended {
                operation.ended = Some(position(moment));
            }
            operation.outcome = match response {
                Some(response) => Outcome::Ok(response),
                None if header.has_failed() => Outcome::Failed,
                None => Outcome::Unknown,
            };
            operations.push(operation);
        }
        ClientHistory::new(operations, is_complete)
    }
}

fn position(moment: Moment) -> Position {
    Position::new(moment.order, moment.at)
}

/// Adds a line for each accused operation to the text.
fn list_operations(evidence: &mut Counterexample, history: AnyHistory<'_>) {
    let (text, mut operations) = (&mut evidence.text, Vec::from_iter(&mut evidence.operations));
    operations.sort_by_number(|cited| cited.id.0.into());
    for cited in operations.iter_mut().take(LISTED) {
        let unknown = || format!("{} is no operation of this run", cited.id);
        let line = history.entry(cited.id).map_or_else(unknown, describe);
        text.extend(["\n  ", &line]);
        cited.mention = Mention::Line(line);
    }
    if operations.len() > LISTED {
        let _ = write!(text, "\n  and {} more", operations.len() - LISTED);
    }
}

fn describe((header, exchange): (Header, Exchange<'_>)) -> String {
    let outcome = match exchange.response {
        Some(response) => shortened(response.to_string()),
        None if header.has_failed() => "failed".to_owned(),
        None => "unknown".to_owned(),
    };
    let (id, client, from) = (header.op, header.client, header.invoked.at);
    let until = header.ended.map(|(moment, _)| moment.at.to_string());
    let (request, until) = (
        shortened(exchange.request.to_string()),
        until.unwrap_or_default(),
    );
    format!("{id} {client} {from}..{until} {request} -> {outcome}")
}

fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(WIDTH) {
        text.replace_range(end.., "...");
    }
    text
}
