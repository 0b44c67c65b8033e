//! Descriptions of faults for traces and reports.

use netsplit::Span;

use super::link_rule::{LinkFault, PacketFaults};
use super::{ClockFault, CrashKind, CrashPoint, DiskFault, DnsFault, Fault};
use crate::faults::target::PartitionShape;

impl Fault {
    /// Description of the fault, given the names of the nodes in each group.
    ///
    /// Coverage takes the first word for the kind of fault.
    #[expect(clippy::too_many_lines, reason = "a line or two for each fault")]
    pub fn describe(&self, groups: &[String]) -> String {
        let on = |place: usize| groups.get(place).map_or("all", String::as_str);
        match self {
            Fault::Partition(_) => format!("partition {}", groups.join(" | ")),
            Fault::ShapedPartition(PartitionShape::Halves) => {
                format!("halves {}", groups.join(" | "))
            }
            Fault::ShapedPartition(PartitionShape::One) => {
                format!("isolate {}", groups.join(" | "))
            }
            Fault::ShapedPartition(PartitionShape::Bridge) => {
                format!("bridge {}", groups.join(" - "))
            }
            Fault::ShapedPartition(PartitionShape::MajoritiesRing) => {
                format!("ring of majorities {}", on(0))
            }
            Fault::OneWayPartition { .. } => format!("one-way partition {} -> {}", on(0), on(1)),
            Fault::Links {
                from,
                to,
                kind,
                effect,
            } => {
                let receivers = if from.is_some() { on(1) } else { on(0) };
                let links = match (from, to) {
                    (None, None) => "on all links".into(),
                    (Some(_), None) => format!("from {}", on(0)),
                    (None, Some(_)) => format!("to {receivers}"),
                    (Some(_), Some(_)) => format!("{} -> {receivers}", on(0)),
                };
                let message = kind.map_or("message", |(_, name)| name);
                match effect {
                    LinkFault::Drop => format!("drop every {message} {links}"),
                    LinkFault::Clog => format!("clog every {message} {links}"),
                    LinkFault::Slow(factor) => {
                        format!("slow every {message} by a factor of {factor} {links}")
                    }
                    LinkFault::PacketFaults(packet_faults) => {
                        let PacketFaults {
                            loss,
                            duplicate,
                            late_duplicate,
                            reorder,
                            corrupt,
                        } = packet_faults;
                        format!(
                            "packet faults on every {message} {links}: loss {}, duplicate {}, late duplicate {}, reorder {}, corrupt {} ppm",
                            loss.0, duplicate.0, late_duplicate.0, reorder.0, corrupt.0
                        )
                    }
                }
            }
            Fault::ResetStreams { .. } => {
                format!("streams reset, opened by {} to {}", on(0), on(1))
            }
            Fault::StallStreams { directions, .. } => {
                let directions = match directions {
                    [true, false] => "from the opener",
                    [false, true] => "to the opener",
                    _ => "in both directions",
                };
                format!(
                    "streams stalled {directions}, opened by {} to {}",
                    on(0),
                    on(1)
                )
            }
            Fault::Swizzle(_) => format!("swizzle {}", on(0)),
            Fault::Crash { how, .. } => {
                let how = match how {
                    CrashKind::Crash => "crash",
                    CrashKind::PowerLoss => "power loss at",
                    CrashKind::Wipe => "crash and disk wipe at",
                    CrashKind::Corrupt => "crash, and a corrupt record, at",
                    CrashKind::Stop => "stop",
                };
                format!("{how} {}", on(0))
            }
            Fault::RollingRestart {
                graceful: false, ..
            } => format!("rolling restart of {}", on(0)),
            Fault::RollingRestart { graceful: true, .. } => {
                format!("rolling graceful restart of {}", on(0))
            }
            Fault::CrashAt {
                point: CrashPoint::BeforeFlush,
                ..
            } => {
                format!("conditional crash between write and flush at {}", on(0))
            }
            Fault::CrashAt {
                point: CrashPoint::AfterFlush,
                ..
            } => {
                format!("conditional crash between flush and reply at {}", on(0))
            }
            Fault::CrashAt {
                point: CrashPoint::BeforeSend { name, nth, .. },
                ..
            } => {
                format!(
                    "conditional crash before {name} number {nth} from {}",
                    on(0)
                )
            }
            Fault::Pause(_) => format!("pause {}", on(0)),
            Fault::SlowCpu { factor, .. } => {
                format!("processor of {} slow by a factor of {factor}", on(0))
            }
            Fault::Disk { fault, .. } => {
                let fault = match fault {
                    DiskFault::Slow(factor) => format!("is slow by a factor of {factor}"),
                    DiskFault::Stalled => "stalls".into(),
                    DiskFault::FailingWrites => "fails writes".into(),
                    DiskFault::Full => "is full".into(),
                    DiskFault::FailedFsync => "fails flushes".into(),
                    DiskFault::LyingFsync => "reports flushes that did not happen".into(),
                    DiskFault::ReorderedFlushes => "reports flushes out of order".into(),
                };
                format!("disk of {} {fault}", on(0))
            }
            Fault::Clock {
                fault: ClockFault::Freeze,
                ..
            } => format!("wall clock of {} is frozen", on(0)),
            Fault::Clock {
                fault: ClockFault::Step(nanos),
                ..
            } => {
                let way = if *nanos < 0 { "back" } else { "forward" };
                let by = Span::nanos(nanos.unsigned_abs());
                format!("wall clock of {} steps {way} by {by}", on(0))
            }
            Fault::DnsRemove(_) => format!("remove {} from the name service", on(0)),
            Fault::Dns { fault, .. } => {
                let fault = match fault {
                    DnsFault::Stale => "returns stale lists",
                    DnsFault::Empty => "returns no servers",
                    DnsFault::Silent => "does not respond",
                };
                format!("name service of {} {fault}", on(0))
            }
            Fault::Step { action, .. } => {
                let key = action.key.iter().map(ToString::to_string);
                let servers = action.servers.iter().map(ToString::to_string);
                let words = [action.operation.1.to_owned()].into_iter();
                let words: Vec<String> = words.chain(key).chain(servers).collect();
                format!("{} invokes {}", on(0), words.join(" "))
            }
            Fault::DropQueue { queue, share, .. } => {
                format!(
                    "lose {}% of the queue `{queue}` of {}",
                    share.0 / 10_000,
                    on(0)
                )
            }
        }
    }
}
