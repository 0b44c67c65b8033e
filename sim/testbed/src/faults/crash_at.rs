//! Crashes at a point in the execution of a process.

use netsplit_format::fault_file::CrashAtFile;

use super::prelude::*;

kinds! {
    crash_at: Disk => |reader, it| Ok(Fault::CrashAt { on: reader.group(&it.on)?, point: point(reader, it)? }),
        is_conditional = true, comes_with = &["crash"], generate = generate;
}

/// Point in the execution of a process at which a fault crashes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CrashPoint {
    /// Between a write and its flush.
    BeforeFlush,
    /// Between the end of a flush and the effects that were held for it.
    AfterFlush,
    /// Just before it sends the `nth` message of a kind.
    BeforeSend {
        /// Kind of message.
        kind: usize,
        /// Name of the kind.
        name: &'static str,
        /// Ordinal of the message, from 1, counted from the beginning of the fault.
        nth: u32,
    },
}

/// Points of disk access at which a process can crash.
pub(super) const POINTS: [(&str, CrashPoint); 2] = [
    ("write", CrashPoint::BeforeFlush),
    ("flush", CrashPoint::AfterFlush),
];

fn point(reader: &Reader, file: &CrashAtFile) -> Read<CrashPoint> {
    match (&file.after, &file.before) {
        (Some(after), None) => {
            if let Some(nth) = &file.nth {
                return Err(reader
                    .at(nth.span(), "only messages are counted")
                    .help("leave out `nth`, or write before = \"append\""));
            }
            reader.one_of(after, "point", &POINTS)
        }
        (None, Some(message)) => {
            let (kind, name) = reader.kind(message)?;
            let nth = file.nth.as_ref().map_or(1, |nth| *nth.get_ref());
            if nth == 0 {
                let place = file.nth.as_ref().map_or(0..0, Spanned::span);
                return Err(reader
                    .at(place, "messages are counted from 1")
                    .help("nth = 1"));
            }
            Ok(CrashPoint::BeforeSend { kind, name, nth })
        }
        (None, None) | (Some(_), Some(_)) => Err(reader
            .at(file.on.span(), "the crash needs one point")
            .help("write after = \"write\", after = \"flush\", or before = \"append\"")),
    }
}

fn generate(sampler: &mut Sampler) -> Value {
    let on = sampler.target();
    let messages = sampler.system.mode.messages;
    let point = match sampler.rng.below(if messages.is_empty() { 2 } else { 4 }) {
        0 => table!(on = on, after = "write"),
        1 => table!(on = on, after = "flush"),
        _ => {
            let (message, nth) = (sampler.rng.one(messages), sampler.rng.between(1, 3));
            table!(on = on, before = message, nth = nth)
        }
    };
    point.into()
}

impl Behavior for CrashPoint {
    fn describe(&self, on: Labels) -> String {
        let point = match self {
            CrashPoint::BeforeFlush => "between write and flush at".into(),
            CrashPoint::AfterFlush => "between flush and reply at".into(),
            CrashPoint::BeforeSend { name, nth, .. } => format!("before {name} number {nth} from"),
        };
        format!("conditional crash {point} {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::CrashTrigger(*self)
    }

    /// The part of a node gets its times when the node reaches the point.
    fn parts(&self, groups: Bound, _: Time, _: SpanRange, _: &mut Stream) -> Vec<Part> {
        let waiting = |slot: &usize| (vec![vec![*slot]], Time::NEVER, Time::NEVER);
        groups[0].iter().map(waiting).collect()
    }
}
