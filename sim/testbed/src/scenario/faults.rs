//! Validation of faults: from the keys of a table to a [`FaultSpec`].

use std::ops::Range;

use netsplit::{Span, SpanRange};
use netsplit_format::alternatives::Names;
use netsplit_format::fault_file::{CrashAtFile, DropQueueFile, FaultFile, ResolverFile, SlowFile};
use netsplit_format::schema_docs::SchemaDocs;
use toml::Spanned;

use super::ScenarioError;
use super::effect::has_only_clients;
use super::validator::Validator;
use crate::faults::target::Target;
use crate::faults::{
    ClockFault, CrashKind, CrashPoint, DiskFault, DnsFault, EventTrigger, Fault, FaultSpec,
};

/// Points of disk access at which a process can crash.
pub(super) const POINTS: [(&str, CrashPoint); 2] = [
    ("write", CrashPoint::BeforeFlush),
    ("flush", CrashPoint::AfterFlush),
];

/// Directions of a stream: to the node to which it was opened, and from there.
pub(super) const DIRECTIONS: [(&str, [bool; 2]); 2] =
    [("to", [true, false]), ("from", [false, true])];

/// Answers of a faulty name service.
pub(super) const ANSWERS: [(&str, DnsFault); 3] = [
    ("nothing", DnsFault::Empty),
    ("stale", DnsFault::Stale),
    ("never", DnsFault::Silent),
];

/// Shortest interval of a flapping fault.
const LEAST_FLAP: Span = Span::millis(1);

/// Limit for the repetitions of a fault: each has its own random choices.
const MOST_TIMES: u64 = 1 << 16;

impl Validator<'_> {
    pub(super) fn fault(&self, fault: Spanned<FaultFile>) -> Result<FaultSpec, ScenarioError> {
        let place = fault.span();
        let file = fault.into_inner();
        let (at, after) = self.start(place.clone(), &file.at, &file.after, &file.delay)?;
        let (every, lasts, flap) = (file.every.clone(), file.lasts.clone(), file.flap.clone());
        self.check_start(&at, every.as_ref())?;
        let faults = self.faults(file)?;
        let [what] = <[Fault; 1]>::try_from(faults).map_err(|faults| {
            let message = format!("a fault has one effect, and this one has {}", faults.len());
            let form = SchemaDocs::common();
            let known: Vec<&str> = form.faults().iter().map(|fault| fault.key.name).collect();
            let help = match faults.len() {
                0 => format!("one of {}", known.join(", ")),
                _ => "write a [[fault]] for each".into(),
            };
            self.at(place.clone(), message).help(help)
        })?;
        let mut targets = what.groups().into_iter().flatten();
        if after.is_none() && targets.any(|target| *target == Target::ThatNode) {
            let message = "`that_node` is the node of an event, and this fault waits for none";
            return Err(self
                .at(place, message)
                .help("name one, as in after = \"becomes leader\": see `netsplit list MODE`"));
        }
        let lasts = match lasts {
            Some(lasts) if what.is_instant() => {
                return Err(self
                    .at(lasts.span(), "this fault is instantaneous")
                    .help("leave out `for`"));
            }
            Some(lasts) => {
                self.check_duration(*at.get_ref(), &lasts, &what);
                self.check_freeze(*at.get_ref(), flap.iter().chain([&lasts]), &what);
                lasts.into_inner()
            }
            None if what.is_instant() => Span::ZERO.into(),
            None => {
                return Err(self
                    .at(place, "the fault has no duration")
                    .help("add one: for = \"2s\""));
            }
        };
        if let Some(flap) = &flap {
            self.check_flap(flap, &what)?;
        }
        Ok(FaultSpec {
            line: self.line(&place),
            at: at.into_inner(),
            after,
            every: every.map(Spanned::into_inner),
            duration: lasts,
            flap: flap.map(Spanned::into_inner),
            kind: what,
        })
    }

    /// Earliest start of a fault or step, and the event behind which it starts.
    pub(super) fn start(
        &self,
        place: Range<usize>,
        at: &Option<Spanned<SpanRange>>,
        after: &Option<Spanned<String>>,
        delay: &Option<Spanned<SpanRange>>,
    ) -> Result<(Spanned<SpanRange>, Option<EventTrigger>), ScenarioError> {
        match (at, after, delay) {
            (_, None, Some(delay)) => Err(self
                .at(delay.span(), "a delay behind no event")
                .help("name one, as in after = \"becomes leader\", or write `at` alone")),
            (None, None, None) => Err(self
                .at(place, "there is no start")
                .help("add one: at = \"2s\"")),
            (Some(at), None, None) => Ok((at.clone(), None)),
            (at, Some(after), delay) => {
                let kind = self.find(after.get_ref(), after.span(), "event", self.mode.events)?;
                let delay = delay.as_ref();
                let delay = delay.map_or(Span::ZERO.into(), |delay| *delay.get_ref());
                let from_start = || Spanned::new(place, Span::ZERO.into());
                let at = at.clone().unwrap_or_else(from_start);
                Ok((at, Some(EventTrigger { kind, delay })))
            }
        }
    }

    /// Checks that a fault or step starts in the fault phase, and not too often.
    pub(super) fn check_start(
        &self,
        at: &Spanned<SpanRange>,
        every: Option<&Spanned<SpanRange>>,
    ) -> Result<(), ScenarioError> {
        let length = self.within.length;
        if at.get_ref().max >= length {
            let message = format!("it starts at {}, after the fault phase", at.get_ref().max);
            let help = format!("the fault phase lasts {length}");
            return Err(self.at(at.span(), message).help(help));
        }
        if let Some(every) = every
            && length.as_nanos() / every.get_ref().min.as_nanos().max(1) >= MOST_TIMES
        {
            let least = Span::nanos(length.as_nanos() / MOST_TIMES + 1);
            let message = format!("this would happen {MOST_TIMES} times or more");
            let help = format!("in a fault phase of {length} at least {least} apart");
            return Err(self.at(every.span(), message).help(help));
        }
        Ok(())
    }

    fn check_flap(&self, flap: &Spanned<SpanRange>, fault: &Fault) -> Result<(), ScenarioError> {
        if !fault.can_flap() {
            return Err(self
                .at(flap.span(), "this fault cannot come and go")
                .help("leave out `flap`, and say with `every` how often it comes"));
        }
        if flap.get_ref().min < LEAST_FLAP {
            let message = format!("it would stay as it is for {}", flap.get_ref().min);
            return Err(self
                .at(flap.span(), message)
                .help(format!("at least {LEAST_FLAP}")));
        }
        Ok(())
    }

    /// All effects of a fault.
    fn faults(&self, file: FaultFile) -> Result<Vec<Fault>, ScenarioError> {
        let mut faults = Vec::new();
        self.network_faults(&file, &mut faults)?;
        self.process_faults(&file, &mut faults)?;
        self.disk_faults(&file, &mut faults)?;
        if let Some(step) = &file.step_clock {
            let (on, by) = (self.group(&step.on)?, self.signed(&step.by)?);
            let promised = self.within.fault_model.clocks_apart;
            let apart = self.within.apart + Span::nanos(by.unsigned_abs());
            if let Some(most) = promised.filter(|most| apart > *most) {
                let what = format!("wall clocks with a difference of {apart}");
                let problem = self.beyond_fault_model(step.by.span(), &what);
                let offsets = match self.within.apart {
                    Span::ZERO => String::new(),
                    apart => format!(", and `offset` under [clock] takes {apart} of that"),
                };
                return Err(problem.help(format!(
                    "up to {most}{offsets}; or name under [expect] what it violates: violated = \"...\""
                )));
            }
            let skew = ClockFault::Step(by);
            faults.push(Fault::Clock { on, fault: skew });
        }
        if let Some(names) = &file.freeze_clock {
            let (on, skew) = (self.group(names)?, ClockFault::Freeze);
            faults.push(Fault::Clock { on, fault: skew });
        }
        self.dns_faults(&file, &mut faults)?;
        if let Some(lose) = &file.drop_queue {
            faults.push(self.drop_queue(lose)?);
        }
        Ok(faults)
    }

    fn process_faults(
        &self,
        file: &FaultFile,
        faults: &mut Vec<Fault>,
    ) -> Result<(), ScenarioError> {
        let downs = [
            (&file.crash, CrashKind::Crash),
            (&file.power_loss, CrashKind::PowerLoss),
            (&file.wipe, CrashKind::Wipe),
            (&file.corrupt_disk, CrashKind::Corrupt),
            (&file.stop, CrashKind::Stop),
        ];
        for (names, how) in downs {
            if let Some(names) = names {
                let on = self.group(names)?;
                let lost =
                    matches!(how, CrashKind::Wipe | CrashKind::Corrupt) && !has_only_clients(&on);
                if lost && self.within.fault_model.lost_servers == 0 {
                    let what = "the loss of a server's disk with these `nodes` and options";
                    return Err(self.beyond_fault_model(names.span(), what));
                }
                faults.push(Fault::Crash { on, how });
            }
        }
        if let Some(rolling) = &file.rolling {
            let (on, pause_between) = (
                self.group(&rolling.on)?,
                rolling.pause_between.unwrap_or(Span::ZERO.into()),
            );
            let quit = rolling.stop.unwrap_or(false);
            faults.push(Fault::RollingRestart {
                on,
                gap: pause_between,
                graceful: quit,
            });
        }
        if let Some(crash) = &file.crash_at {
            let (on, point) = (self.group(&crash.on)?, self.point(crash)?);
            faults.push(Fault::CrashAt { on, point });
        }
        if let Some(names) = &file.pause {
            faults.push(Fault::Pause(self.group(names)?));
        }
        if let Some(SlowFile { on, factor }) = &file.slow_cpu {
            if !self.within.costs {
                return Err(self
                    .at(
                        factor.span(),
                        "processing takes no time here, so it cannot be slow",
                    )
                    .help("name a machine = \"gce_8_vcpu\", or set the costs under [cpu]"));
            }
            let (on, factor) = (self.group(on)?, self.factor(factor)?);
            faults.push(Fault::SlowCpu { on, factor });
        }
        Ok(())
    }

    fn disk_faults(&self, file: &FaultFile, faults: &mut Vec<Fault>) -> Result<(), ScenarioError> {
        if let Some(SlowFile { on, factor }) = &file.slow_disk {
            let fault = DiskFault::Slow(self.factor(factor)?);
            let on = self.group(on)?;
            faults.push(Fault::Disk { on, fault });
        }
        let kinds = [
            (&file.stall_disk, DiskFault::Stalled),
            (&file.fail_writes, DiskFault::FailingWrites),
            (&file.disk_full, DiskFault::Full),
            (&file.failed_fsync, DiskFault::FailedFsync),
            (&file.lying_fsync, DiskFault::LyingFsync),
            (&file.reorder_flushes, DiskFault::ReorderedFlushes),
        ];
        for (names, fault) in kinds {
            if let Some(names) = names {
                let on = self.group(names)?;
                let lies = fault == DiskFault::LyingFsync && !has_only_clients(&on);
                if lies && !self.within.fault_model.lying_flushes {
                    return Err(self.beyond_fault_model(names.span(), "a lying fsync"));
                }
                faults.push(Fault::Disk { on, fault });
            }
        }
        Ok(())
    }

    fn dns_faults(&self, file: &FaultFile, faults: &mut Vec<Fault>) -> Result<(), ScenarioError> {
        if let Some(names) = &file.dns_remove {
            self.check_uses_dns(names)?;
            let on = self.group(names)?;
            let is_client = |target: &Target| match target {
                Target::Clients => true,
                Target::Node(node) => node.is_client(),
                _ => false,
            };
            if on.iter().any(is_client) {
                return Err(self
                    .at(names.span(), "only servers can be removed")
                    .help("clients are not registered"));
            }
            faults.push(Fault::DnsRemove(on));
        }
        if let Some(ResolverFile { on, answer }) = &file.dns_fault {
            self.check_uses_dns(on)?;
            let answer = self.one_of(answer, "answer of a resolver", &ANSWERS)?;
            let on = self.group(on)?;
            faults.push(Fault::Dns { on, fault: answer });
        }
        Ok(())
    }

    /// Checks that the mode uses the name service.
    fn check_uses_dns(&self, names: &Spanned<Names>) -> Result<(), ScenarioError> {
        if self.within.uses_dns {
            return Ok(());
        }
        let message = format!(
            "{} does not use the name service with these options",
            self.mode.name
        );
        Err(self.at(names.span(), message).help(
            "its processes know each other from the start, so the fault would have no effect; zone_sync looks names up with the option discovery = \"names\"",
        ))
    }

    fn beyond_fault_model(&self, place: Range<usize>, what: &str) -> ScenarioError {
        self.at(place, format!("{} does not survive {what}", self.mode.name))
            .help("name under [expect] what it violates: violated = \"...\"; or, if the mode is yours, widen its `fault_model`")
    }

    /// A kind of message: its index and name.
    pub(super) fn kind(
        &self,
        message: &Spanned<String>,
    ) -> Result<(usize, &'static str), ScenarioError> {
        let known = self.mode.messages;
        let kind = self.find(message.get_ref(), message.span(), "kind of message", known)?;
        Ok((kind, known[kind]))
    }

    pub(super) fn factor(&self, factor: &Spanned<u32>) -> Result<u32, ScenarioError> {
        let at = |message| {
            self.at(factor.span(), message)
                .help("20 makes it take 20 times as long")
        };
        match *factor.get_ref() {
            0 => return Err(at("a factor of 0")),
            1 => self.warn(at("a factor of 1 slows nothing down")),
            _ => {}
        }
        Ok(*factor.get_ref())
    }

    fn point(&self, file: &CrashAtFile) -> Result<CrashPoint, ScenarioError> {
        match (&file.after, &file.before) {
            (Some(after), None) => {
                if let Some(nth) = &file.nth {
                    return Err(self
                        .at(nth.span(), "only messages are counted")
                        .help("leave out `nth`, or write before = \"append\""));
                }
                self.one_of(after, "point", &POINTS)
            }
            (None, Some(message)) => {
                let (kind, name) = self.kind(message)?;
                let nth = file.nth.as_ref().map_or(1, |nth| *nth.get_ref());
                if nth == 0 {
                    let place = file.nth.as_ref().map_or(0..0, Spanned::span);
                    return Err(self
                        .at(place, "messages are counted from 1")
                        .help("nth = 1"));
                }
                Ok(CrashPoint::BeforeSend { kind, name, nth })
            }
            (None, None) | (Some(_), Some(_)) => Err(self
                .at(file.on.span(), "the crash needs one point")
                .help("write after = \"write\", after = \"flush\", or before = \"append\"")),
        }
    }

    fn drop_queue(&self, file: &DropQueueFile) -> Result<Fault, ScenarioError> {
        let (queue, known) = (&file.queue, self.mode.queues);
        let queue = known[self.find(queue.get_ref(), queue.span(), "queue", known)?];
        let share = match &file.share {
            None => crate::random::Chance(1_000_000),
            Some(share) if *share.get_ref() == 0.0 => {
                return Err(self
                    .at(share.span(), "a share of nothing")
                    .help("0.5 loses half of what waits, 1 all of it"));
            }
            Some(share) => self.chance(Some(share))?,
        };
        let on = self.group(&file.on)?;
        Ok(Fault::DropQueue { on, queue, share })
    }

    /// Nanoseconds, negative if the text begins with `-`.
    fn signed(&self, text: &Spanned<String>) -> Result<i64, ScenarioError> {
        let back = text.get_ref().strip_prefix('-');
        let span: Result<Span, _> = back.unwrap_or(text.get_ref()).parse();
        let span = span.map_err(|wrong| {
            self.at(text.span(), wrong.to_string())
                .help("write \"2s\" or \"-2s\"")
        })?;
        if span > Span::secs(24 * 3600 * 365) {
            return Err(self
                .at(text.span(), format!("a step of {span}"))
                .help("at most a year"));
        }
        let nanos = span.as_nanos() as i64;
        Ok(if back.is_some() { -nanos } else { nanos })
    }
}
