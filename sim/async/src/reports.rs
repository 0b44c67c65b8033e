//! What a process of a test reports of itself: its role, its events, its queues and its state.

use std::fmt::{self, Debug, Display};
use std::rc::Rc;

use netsplit::{Kinds, LossyQueue};

use crate::context::current;

/// Something that has happened in a process, with its index among the events of the scenario.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Event {
    /// The index.
    pub kind: usize,
    /// Whether it is the beginning of the role with that name.
    pub is_role: bool,
    /// The name.
    pub name: &'static str,
}

impl Kinds for Event {
    const KINDS: &'static [&'static str] = &[];

    fn kind(&self) -> usize {
        self.kind
    }
}

impl Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}",
            if self.is_role { "becomes " } else { "" },
            self.name
        )
    }
}

/// The items that wait in one channel.
pub trait Backlog {
    /// Their number; none once the channel is gone.
    fn waiting(&self) -> Option<usize>;
    /// Loses the newest. No code of the process may run for that.
    fn lose_newest(&self);
}

/// The channels of a process that share a name, such as one for each peer.
#[derive(Clone, Default)]
pub(crate) struct Channels(Vec<Rc<dyn Backlog>>);

impl LossyQueue for Channels {
    fn waiting(&self) -> usize {
        self.0.iter().filter_map(|it| it.waiting()).sum()
    }

    fn lose(&mut self, count: usize) {
        for _ in 0..count {
            let longest = self.0.iter().max_by_key(|it| it.waiting());
            longest.inspect(|it| it.lose_newest());
        }
    }
}

type View = Rc<dyn Fn() -> String>;

/// The reports of one life of a process.
#[derive(Default)]
pub struct Reports {
    /// The beginning of its present role, and its rank.
    pub role: Option<(Event, u64)>,
    /// The events of the running step.
    pub events: Vec<Event>,
    pub(crate) queues: Vec<(&'static str, Channels)>,
    pub(crate) views: Vec<(&'static str, View)>,
}

impl Reports {
    /// Changes those of the process that runs now, if one does.
    pub fn change<R>(change: impl FnOnce(&mut Reports) -> R) -> Option<R> {
        Some(change(&mut current()?.reports.borrow_mut()))
    }

    /// Adds a channel that `drop_queue` hits.
    pub fn add_queue(&mut self, name: &'static str, backlog: Rc<dyn Backlog>) {
        if self.queues.iter().all(|it| it.0 != name) {
            self.queues.push((name, Channels::default()));
        }
        for (_, channels) in self.queues.iter_mut().filter(|it| it.0 == name) {
            channels.0.retain(|it| it.waiting().is_some());
            channels.0.push(backlog.clone());
        }
    }

    /// Sets a part of the state that `replay --state` shows.
    pub fn show(&mut self, name: &'static str, view: View) {
        self.views.retain(|it| it.0 != name);
        self.views.push((name, view));
    }
}

impl Debug for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((role, _)) = self.role {
            write!(f, "\nrole: {}", role.name)?;
        }
        for (name, channels) in &self.queues {
            write!(f, "\nitems in the queue `{name}`: {}", channels.waiting())?;
        }
        self.views
            .iter()
            .try_for_each(|(name, view)| write!(f, "\n{name}: {}", view()))
    }
}
