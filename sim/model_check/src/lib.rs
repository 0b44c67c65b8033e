//! Bounded model checker: visits every reachable state of a small system, breadth first.
//!
//! A simulation draws from a seed and shows a sample. The model checker takes every possible action in every state, so an
//! invariant that holds here holds in all runs of the [`SmallWorld`], and a violation comes with a shortest trace. With
//! three servers, two terms, one put and one crash, Raft has 15 million states, up to 29 actions deep.
//!
//! ```text
//! state = servers (process, disk, cache, timers) + messages in flight + used budgets + history of the invariants
//!
//!   n2 receives from n1: ...   a message arrives: any of those in flight
//!   n2 receives from c1: ...   a client request arrives, at any server
//!   n1: Election fires         a timer fires: any of those that are set
//!   n3 crashes, restarts       with the flushed records and a prefix of the others
//! ```
//!
//! A state leaves out:
//!
//! * *time*: a timer fires at any moment after it was set, a message takes any time, and `Now` is constant. So code that waits
//!   for `now` to reach a deadline never runs;
//! * *loss*: a message that never arrives has the same effect as a lost one. Only where a link holds more messages than
//!   its limit, the checker loses one after another, in every possible choice. So losses cost no states and have no
//!   bound;
//! * *downtime*: a server that is down does nothing, and no message needs to reach it, so a crash and the restart are one
//!   action. A server that stops while it boots stays down, which is no violation. A restart after `stop` counts as no crash, so
//!   bound what causes the stop, or the search has no end;
//! * *flushes*, unless [disks are slow](netsplit::small_world::Bounds::slow_disks): a flush is done by the end of its
//!   step. Records written before it are durable then; records behind it stay in the cache, and a crash keeps any prefix
//!   of them. Only slow disks show a crash between a message that leaves before a flush and the end of that flush, and
//!   one report for the flushes of several steps (group commit);
//! * *random numbers*: `boot_seed` has one fixed value for each server and incarnation;
//! * torn and corrupt records, disk errors, reordered reports of flushes, `Quit`, streams, name lookups, and clients as processes:
//!   requests come from outside, and messages to any node that is no server of the model are passed to [`SmallWorld::tells`].
//!
//! Only panics, `Invariants::after_step` and [`SmallWorld::tells`] are checked: guarantees and recovery need a simulation.
//! [`SearchResult::events`] shows whether a model reaches the code in question. Ids of flushes do not begin at 1. They
//! start again when the `Hash` of the servers, their timers and records, the messages and the invariants shows none.
//!
//! To check your protocol, implement [`SmallWorld`], call [`explore`] in a test, and assert [`SearchResult::complete`].
//! `sim/tests/model_check/sender.rs` is a small example.
//!
//! States are known by 64-bit fingerprints, so the checker could take two states for one. With a hundred million states,
//! the probability of any such collision is 1 in 3,700.
//!
//! The memory of the invariants is part of every state. It adds few states, because nearly all of it follows from the
//! rest.

mod flush_ids;
mod interner;
mod model;
mod search;
mod state;
mod transition;

use std::fmt;

use netsplit::small_world::SmallWorld;
use netsplit::{InvariantViolation, Mode};

pub use model::{Action, Model};
pub use state::State;

use model::Edge;
use state::ModelState;

/// Limits of the search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SearchLimits {
    /// Number of threads.
    pub threads: usize,
    /// Number of generated states after which the search gives up. States are counted each time they are reached. There
    /// are two to five times fewer distinct states, and each of those takes some hundred bytes.
    pub states: usize,
}

/// Result of a search.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SearchResult {
    /// Number of generated states, counted each time they were reached.
    pub generated: usize,
    /// Number of distinct states.
    pub states: usize,
    /// Number of actions to the farthest state.
    pub depth: usize,
    /// Whether the search visited every state within the bounds.
    pub complete: bool,
    /// Names of all events that occurred: they show what the model is large enough to cover.
    pub events: Vec<&'static str>,
    /// Violation, if one was found.
    pub violation: Option<Trace>,
}

/// Shortest sequence of actions to a violation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trace {
    /// Actions, one a line.
    pub actions: Vec<String>,
    /// Violated invariants.
    pub broken: Vec<InvariantViolation>,
}

/// Checks a model.
pub fn explore<W: SmallWorld>(world: W, limits: SearchLimits) -> SearchResult {
    search::run(&Model::new(world, None), limits)
}

/// Checks a model in which every server has this injected bug. A bug that keeps state between steps has no effect here.
///
/// # Panics
/// If the mode has no bug of that name.
pub fn explore_with_bug<W: SmallWorld>(world: W, bug: &str, limits: SearchLimits) -> SearchResult {
    let injected = W::Mode::BUGS.iter().find(|injected| injected.name == bug);
    let injected =
        injected.unwrap_or_else(|| panic!("{} has no injected bug `{bug}`", W::Mode::NAME));
    search::run(&Model::new(world, Some(injected)), limits)
}

impl<W: SmallWorld> Model<W> {
    /// Describes an action and the events that it causes.
    fn describe(&self, state: &ModelState<W>, edge: Edge) -> String {
        let id = |server: u8| self.config.servers[usize::from(server)];
        let packet = |place: u16| &state.packets[usize::from(place)];
        let mut text = match edge.action {
            Action::Receive {
                packet: place,
                twice,
            } => {
                let (link, message) = (packet(place).link, &*packet(place).message);
                let twice = if twice { ", and again later" } else { "" };
                format!(
                    "{} receives from {}{twice}: {message}",
                    id(link.to),
                    id(link.from)
                )
            }
            Action::Lose { packet: place } => {
                let (link, message) = (packet(place).link, &*packet(place).message);
                format!(
                    "message from {} to {} is lost: {message}",
                    id(link.from),
                    id(link.to)
                )
            }
            Action::Request { request, server } => {
                let request = &self.requests[usize::from(request)];
                format!(
                    "{} receives from {}: {}",
                    id(server),
                    request.from,
                    request.message
                )
            }
            Action::Fire { server, timer } => {
                let timer = state.nodes[usize::from(server)].timers[usize::from(timer)];
                format!("{}: {timer:?} fires", id(server))
            }
            Action::Flush { server } => match edge.flushes {
                1 => format!("{}: a flush finishes", id(server)),
                count => format!("{}: {count} flushes finish together", id(server)),
            },
            Action::Restart {
                server,
                kept_writes,
            } => {
                let node = &state.nodes[usize::from(server)];
                let verb = match node.server() {
                    Some(_) => "crashes and restarts",
                    None => "restarts",
                };
                let lost = match node.cache.len() - usize::from(kept_writes) {
                    0 => String::new(),
                    1 => " without its last write".into(),
                    lost => format!(" without its last {lost} writes"),
                };
                format!("{} {verb}{lost}", id(server))
            }
        };
        let (_, events) = self.apply(state, edge);
        let events: Vec<String> = events.iter().map(ToString::to_string).collect();
        if !events.is_empty() {
            text = format!("{text} [{}]", events.join("; "));
        }
        text
    }
}

impl fmt::Display for SearchResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SearchResult {
            generated,
            states,
            depth,
            ..
        } = self;
        write!(f, "{states} states, {generated} generated, depth {depth}: ")?;
        match (&self.violation, self.complete) {
            (Some(trace), _) => write!(f, "violated\n{trace}"),
            (None, true) => write!(f, "all invariants hold"),
            (None, false) => write!(f, "the limit is reached, and no violation was found"),
        }
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for action in &self.actions {
            writeln!(f, "  {action}")?;
        }
        for InvariantViolation {
            invariant,
            evidence,
        } in &self.broken
        {
            writeln!(f, "  => {invariant}: {evidence}")?;
        }
        Ok(())
    }
}
