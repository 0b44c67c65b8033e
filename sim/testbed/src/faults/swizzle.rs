//! Swizzle-clogging, as in FoundationDB.

use super::prelude::*;

kinds! {
    swizzle: Links => |reader, on| reader.group(on).map(Fault::Swizzle),
        is_possible = |system| system.servers.len() > 1, comes_with = &["clog"], generate = |_| "all".into(), pin = pin;
}

/// A part is a clog of the links from its node, and one of the links to it.
fn pin(_: &str, _: &Value, groups: &[Vec<NodeId>]) -> Pinned {
    let links = |end: &str| toml::Table::from_iter([(end.into(), names(&groups.concat()))]);
    let clog = |end| ("clog".into(), Value::Table(links(end)));
    vec![clog("from"), clog("to")]
}

pub(super) struct Swizzle;

impl Behavior for Swizzle {
    fn describe(&self, on: Labels) -> String {
        format!("swizzle {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::Clog
    }

    fn can_flap(&self) -> bool {
        false
    }

    fn parts(&self, groups: Bound, now: Time, lasts: SpanRange, draws: &mut Stream) -> Vec<Part> {
        let half = draws.next_draw().within(lasts) / 2;
        let mut chosen = groups.concat();
        let one = chosen[draws.next_draw().below(chosen.len() as u64) as usize];
        chosen.retain(|slot| *slot == one || draws.next_draw().below(2) == 0);
        let mut early = || now + draws.next_draw().within(SpanRange::new(Span::ZERO, half));
        let clog = |slot| (vec![vec![slot]], early(), early() + half);
        chosen.into_iter().map(clog).collect()
    }
}
