//! Bugs in request limits.

use netsplit::injected_bug::Bug;
use netsplit::{Effect, Input, Now, Process};

use super::super::message::{Message, Timer};
use super::super::module::Module;
use super::super::node::Node;
use super::super::rate_limit::{Limiter, counter_key};
use super::super::record::{Content, Record};
use super::super::request::{Request, Response};
use super::shared::{In, Out, received, request};

pub(super) fn counts_old_admissions(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let counters = received(&input).filter(|(module, _)| *module == Module::Limit);
    let zone = node.zone(Module::Limit);
    let with_previous = |record: Record| {
        let previous = zone.and_then(|zone| zone.stored(record.key)).copied();
        (record, previous)
    };
    let counters = counters.into_iter().flat_map(|(_, records)| records);
    let counters: Vec<(Record, Option<Record>)> = counters.map(with_previous).collect();
    node.step(now, input, out);
    for (mut record, previous) in counters {
        if let Content::Usage(usage) = &mut record.content
            && previous.is_none()
            && usage.recent < usage.total
        {
            usage.recent = usage.total;
            let options = &node.config.options.limit;
            node.limiter.on_counter(None, &record, options, now);
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct RefusesBelowTheLimit {
    admitted: u64,
}

impl Bug<Node> for RefusesBelowTheLimit {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        node.step(now, input, out);
        for effect in out.effects_mut() {
            if let Effect::Send { message, .. } = effect
                && let Message::Response { response, .. } = message
                && let Response::Admitted(id) = **response
            {
                self.admitted += 1;
                if self.admitted.is_multiple_of(10) {
                    **response = Response::Refused(id);
                }
            }
        }
    }
}

pub(super) fn admits_everyone(message: &mut Message) -> bool {
    if let Message::Response { response, .. } = message
        && let Response::Refused(node) = **response
    {
        **response = Response::Admitted(node);
    }
    true
}

pub(super) fn empties_its_buckets(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if input == Input::Fired(Timer::Interval) {
        node.limiter = Limiter::of_node(&node.config, node.me);
    }
    node.step(now, input, out);
}

#[derive(Clone, Default)]
pub(super) struct RestartsItsCounter {
    admitted: u64,
}

impl Bug<Node> for RestartsItsCounter {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        let key = match request(&input) {
            Some(Request::Call(key)) => Some(counter_key(*key, node.me)),
            _ => None,
        };
        node.step(now, input, out);
        let Some(key) = key else {
            return;
        };
        self.admitted += 1;
        if self.admitted.is_multiple_of(100)
            && let Some(zone) = node.zone_mut(Module::Limit)
            && let Some(Record {
                stamp,
                ttl,
                content: Content::Usage(mut usage),
                ..
            }) = zone.stored(key).copied()
        {
            usage.total = 1;
            zone.write(key, Content::Usage(usage), stamp, ttl);
        }
    }
}

pub(super) fn keeps_idle_buckets(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let before = (input == Input::Fired(Timer::Interval)).then(|| node.limiter.clone());
    node.step(now, input, out);
    if let Some(before) = before {
        node.limiter = before;
    }
}
