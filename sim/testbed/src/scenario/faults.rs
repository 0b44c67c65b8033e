//! Validation of faults: from the keys of a table to a [`FaultSpec`].

use std::ops::Range;
use std::sync::Arc;

use netsplit::{Span, SpanRange};
use netsplit_format::alternatives::After;
use netsplit_format::fault_file::FaultFile;
use netsplit_format::schema_docs::SchemaDocs;
use toml::Spanned;

use super::ScenarioError;
use super::validator::Validator;
use crate::faults::target::Target;
use crate::faults::world_event::WorldEvent;
use crate::faults::{Awaited, EventTrigger, Fault, FaultSpec, Point, kinds};

/// Shortest interval of a flapping fault.
const LEAST_FLAP: Span = Span::millis(1);

/// Limit for the repetitions of a fault: each has its own random choices.
const MOST_TIMES: u64 = 1 << 16;

impl Validator<'_> {
    /// A fault, with the key that selects its effect.
    pub(super) fn fault(
        &self,
        fault: &Spanned<FaultFile>,
    ) -> Result<(super::Name, FaultSpec), ScenarioError> {
        let place = fault.span();
        let file = fault.get_ref();
        let (at, after) = self.start(place.clone(), &file.at, &file.after, &file.delay)?;
        let (every, lasts, flap) = (file.every.clone(), file.lasts.clone(), file.flap.clone());
        self.check_start(&at, every.as_ref())?;
        let read = kinds().filter_map(|kind| Some((kind.read)(self, file)?.map(|it| (kind, it))));
        let faults: Vec<_> = read.collect::<Result<_, _>>()?;
        let [(kind, what)] = <[_; 1]>::try_from(faults).map_err(|faults| {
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
        self.check_peer(
            what.groups().into_iter().flatten(),
            after.as_ref(),
            place.clone(),
        )?;
        let lasts = match lasts {
            Some(lasts) if what.is_instant() => {
                return Err(self
                    .at(lasts.span(), "this fault is instantaneous")
                    .help("leave out `for`"));
            }
            Some(lasts) => {
                self.check_duration(*at.get_ref(), &lasts, &what);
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
        let spec = FaultSpec {
            line: self.line(&place),
            at: at.into_inner(),
            after,
            every: every.map(Spanned::into_inner),
            duration: lasts,
            flap: flap.map(Spanned::into_inner),
            kind: what,
        };
        (kind.warn)(self, file, &spec);
        Ok((kind.key.into(), spec))
    }

    /// Refuses `that_peer` among the targets of a fault or step that waits for no message.
    pub(super) fn check_peer<'t>(
        &self,
        mut targets: impl Iterator<Item = &'t Target>,
        after: Option<&EventTrigger>,
        place: Range<usize>,
    ) -> Result<(), ScenarioError> {
        let has_peer = after
            .and_then(EventTrigger::point)
            .is_some_and(Point::is_message);
        match has_peer || !targets.any(|target| *target == Target::ThatPeer) {
            true => Ok(()),
            false => Err(self
                .at(
                    place,
                    "`that_peer` is the receiver of a message, and this waits for none",
                )
                .help("name one, as in after = { sends = \"XACK\" }")),
        }
    }

    /// Earliest start of a fault or step, and the event behind which it starts.
    pub(super) fn start(
        &self,
        place: Range<usize>,
        at: &Option<Spanned<SpanRange>>,
        after: &Option<Spanned<After>>,
        delay: &Option<Spanned<SpanRange>>,
    ) -> Result<(Spanned<SpanRange>, Option<EventTrigger>), ScenarioError> {
        match (at, after, delay) {
            (_, None, Some(delay)) => Err(self
                .at(delay.span(), "`delay` without `after`")
                .help("name one, as in after = \"becomes leader\", or write `at` alone")),
            (None, None, None) => Err(self
                .at(place, "there is no start")
                .help("add one: at = \"2s\"")),
            (Some(at), None, None) => Ok((at.clone(), None)),
            (at, Some(after), delay) => {
                let awaited = match after.get_ref() {
                    After::Event(name) => {
                        let events = WorldEvent::after(&self.mode.events);
                        Awaited::Event(self.find(name, after.span(), "event", &events)?)
                    }
                    After::Point(point) => {
                        Awaited::Point(Arc::new(self.point(point, after.span())?))
                    }
                };
                let delay = delay.as_ref();
                let delay = delay.map_or(Span::ZERO.into(), |delay| *delay.get_ref());
                let from_start = || Spanned::new(place, Span::ZERO.into());
                let at = at.clone().unwrap_or_else(from_start);
                Ok((at, Some(EventTrigger { awaited, delay })))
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
}
