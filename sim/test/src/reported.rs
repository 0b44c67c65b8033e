//! The roles, events and queues of a service. A scenario needs their names before it runs, so trial runs collect them.

use std::collections::BTreeSet;
use std::fmt::{Debug, Write as _};
use std::rc::Rc;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use netsplit_async::{Event, Reports};
use netsplit_testbed::scenario::{Name, Vocabulary};
use netsplit_testbed::{AnyMode, Source};

use crate::plan::TestMode;
use crate::service::TestRun;
use crate::sim::Sim;

/// So many servers are cut off in turn, each for so many seconds.
const TURNS: usize = 5;
const TURN_SECONDS: usize = 2;

#[derive(Clone, PartialEq, Default)]
pub(crate) struct NameSets {
    roles: BTreeSet<&'static str>,
    events: BTreeSet<&'static str>,
    queues: BTreeSet<&'static str>,
}

/// The names of one test.
#[derive(Default)]
pub(crate) struct Reported {
    /// Those that its scenarios have.
    known: OnceLock<NameSets>,
    /// Those that any run has reported, or that the test has declared.
    seen: Mutex<NameSets>,
}

impl Reported {
    fn seen(&self) -> MutexGuard<'_, NameSets> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Says which names have come too late for the scenarios, if any has.
    pub(crate) fn note(&self) -> Option<String> {
        let (known, seen) = (self.known.get()?, self.seen());
        let lists = [
            ("roles", &seen.roles, &known.roles),
            ("events", &seen.events, &known.events),
            ("queues", &seen.queues, &known.queues),
        ];
        let calls = lists.iter().filter(|it| it.1 != it.2);
        let calls = String::from_iter(
            calls.map(|it| format!(".{}(&{:?})", it.0, Vec::from_iter(it.1 - it.2))),
        );
        (!calls.is_empty())
            .then(|| format!("some names were missing in the trial runs, so no fault was aimed at them: add `{calls}`"))
    }
}

impl TestMode {
    /// Adds the names of its service to a vocabulary.
    pub(crate) fn add_reported(&self, vocabulary: &mut Vocabulary) {
        if self.is_trial {
            return;
        }
        let names = self
            .plan
            .reported
            .known
            .get_or_init(|| self.collect_names());
        vocabulary.roles = names.roles.iter().map(|it| Name::from(*it)).collect();
        let beginnings = names
            .roles
            .iter()
            .map(|it| Name::from(format!("becomes {it}")));
        vocabulary.events = beginnings
            .chain(names.events.iter().map(|it| Name::from(*it)))
            .collect();
        vocabulary.queues = names.queues.iter().copied().collect();
    }

    /// Runs the service at rest. If it reports anything or is swept, also while each server is cut off in turn, and all restart.
    fn collect_names(&self) -> NameSets {
        let trial = TestMode {
            is_trial: true,
            ..self.clone()
        };
        let run = |seconds: usize, faults: &str| {
            let document = trial
                .at_rest()
                .with(&["duration"], Some(format!("{seconds}s").into()))
                .with(&["expect"], None);
            let scenario = trial
                .read(&Source::new("the test", document.write("") + faults))
                .ok()?;
            scenario.run_unconfirmed(0);
            Some(scenario.setup().servers.clone())
        };
        let servers = run(TURN_SECONDS, "").unwrap_or_default();
        if self.plan.body.is_none() || *self.plan.reported.seen() != NameSets::default() {
            let cuts = servers.iter().take(TURNS).filter(|_| servers.len() > 1);
            let cuts = cuts.map(|it| ("partition", format!("['{it}', 'others']")));
            let all = cuts.chain([("crash", "'all'".to_owned())]);
            let (mut faults, mut at) = (String::new(), TURN_SECONDS);
            for (key, value) in all.filter(|it| !self.plan.excluded_faults.contains(&it.0)) {
                let _ = write!(
                    faults,
                    "\n[[fault]]\nat = '{at}s'\nfor = '{TURN_SECONDS}s'\n{key} = {value}\n"
                );
                at += TURN_SECONDS + 1;
            }
            run(at, &faults);
        }
        self.plan.reported.seen().clone()
    }
}

/// Notes a name of the running test. Returns its place among the known ones of its kind, and the number of known roles.
fn place(
    name: &'static str,
    of_kind: fn(&NameSets) -> &BTreeSet<&'static str>,
    add: fn(&mut NameSets, &'static str) -> bool,
) -> Option<(usize, usize)> {
    let run = TestRun::running()?;
    let reported = &run.borrow().mode.plan.reported;
    let known = reported.known.get();
    let place = known.and_then(|known| {
        Some((
            of_kind(known).iter().position(|it| *it == name)?,
            known.roles.len(),
        ))
    });
    if place.is_none() {
        add(&mut reported.seen(), name);
    }
    place
}

/// Gives this server a role, until it takes another or restarts. Faults can name it, as in `sim.kill("leader")`, and wait for the event
/// `becomes leader`. If several servers have the role, they hit the one that has taken it last.
pub fn role(name: &'static str) {
    let Some(((kind, _), run)) =
        place(name, |it| &it.roles, |it, name| it.roles.insert(name)).zip(TestRun::running())
    else {
        Reports::change(|it| it.role = None);
        return;
    };
    Reports::change(|reports| {
        if reports.role.is_none_or(|it| it.0.name != name) {
            run.borrow_mut().changes_of_roles += 1;
            let event = Event {
                kind,
                is_role: true,
                name,
            };
            reports.role = Some((event, run.borrow().changes_of_roles));
            reports.events.push(event);
        }
    });
}

/// Reports that something has happened, such as `saves a snapshot`. Traces show it, sweeps aim faults at it, and `after`, `sometimes` and
/// `never` can name it.
pub fn event(name: &'static str) {
    if let Some((place, roles)) = place(name, |it| &it.events, |it, name| it.events.insert(name)) {
        Reports::change(|it| {
            it.events.push(Event {
                kind: roles + place,
                is_role: false,
                name,
            })
        });
    }
}

/// Lets `replay --state` show a part of the state of this server. `state` is called between steps, where `Instant::now` panics.
pub fn show<T: Debug>(name: &'static str, state: impl Fn() -> T + 'static) {
    Reports::change(|it| it.show(name, Rc::new(move || format!("{:?}", state()))));
}

pub(crate) fn queue(name: &'static str) {
    place(name, |it| &it.queues, |it, name| it.queues.insert(name));
}

/// Names that trial runs may not see, since the service reports them only after rare faults. A test that lacks one says so.
impl Sim {
    /// Declares names for [`role`].
    pub fn roles(self, names: &[&'static str]) -> Sim {
        self.plan.reported.seen().roles.extend(names);
        self
    }

    /// Declares names for [`event`].
    pub fn events(self, names: &[&'static str]) -> Sim {
        self.plan.reported.seen().events.extend(names);
        self
    }

    /// Declares names of [queues](crate::queue).
    pub fn queues(self, names: &[&'static str]) -> Sim {
        self.plan.reported.seen().queues.extend(names);
        self
    }
}
