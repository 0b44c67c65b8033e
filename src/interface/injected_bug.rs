//! Injected bugs: wrappers around correct processes, each with one defect.
//!
//! A checker is trusted once it has reported a violation. So each mode has bugs by name ([`crate::Mode::BUGS`]), and a
//! scenario under `must_fail/` injects one and names the checker or invariant that must report it.

use crate::outbox::{Effect, Outbox};
use crate::process::{Damage, Input, Process, Protocol};
use crate::time::{Now, Span, Time};
use crate::{NodeId, SortedMap};

/// Records that a process finds at its start.
pub type Found<P> = Vec<Result<<<P as Process>::Protocol as Protocol>::Record, Damage>>;

/// A defect of one process. It stands between the world and the process, and may change inputs and effects.
///
/// One without state is a function with the signature of [`Bug::step`].
pub trait Bug<P: Process>: Send {
    /// Changes the records that the process finds at its start.
    fn boot(&mut self, _disk: &mut Found<P>) {}

    /// Takes the place of a step.
    fn step(
        &mut self,
        process: &mut P,
        now: Now,
        input: Input<P::Protocol>,
        out: &mut Outbox<P::Protocol>,
    ) {
        process.step(now, input, out);
    }

    /// A clone with the present state, if the bug is [`Cloneable`].
    #[doc(hidden)]
    fn try_clone(&self) -> Option<Box<dyn Bug<P>>> {
        None
    }
}

/// Marks a bug whose state a fork of a run may clone: see [`Extras::cloning`](crate::Extras::cloning). A bug without state needs no mark.
/// With any other bug, a fork repeats the run from its start.
#[derive(Clone, Debug)]
pub struct Cloneable<B>(pub B);

impl<P: Process, B: Bug<P> + Clone + 'static> Bug<P> for Cloneable<B> {
    fn boot(&mut self, disk: &mut Found<P>) {
        self.0.boot(disk);
    }

    fn step(
        &mut self,
        process: &mut P,
        now: Now,
        input: Input<P::Protocol>,
        out: &mut Outbox<P::Protocol>,
    ) {
        self.0.step(process, now, input, out);
    }

    fn try_clone(&self) -> Option<Box<dyn Bug<P>>> {
        Some(Box::new(self.clone()))
    }
}

impl<P, F> Bug<P> for F
where
    P: Process,
    F: FnMut(&mut P, Now, Input<P::Protocol>, &mut Outbox<P::Protocol>) + Send,
{
    fn step(
        &mut self,
        process: &mut P,
        now: Now,
        input: Input<P::Protocol>,
        out: &mut Outbox<P::Protocol>,
    ) {
        self(process, now, input, out);
    }
}

/// Priority of one client over the others: part of bugs that let clients starve while another one is active.
#[derive(Clone, Copy, Debug, Default)]
pub struct FavoriteClient(Option<(NodeId, Time)>);

impl FavoriteClient {
    /// How long the client counts as active after a request.
    const ACTIVE: Span = Span::secs(1);

    /// Whether a server ignores a client's request. The active client with the lowest id is the favorite.
    pub fn ignores(&mut self, client: NodeId, now: Now) -> bool {
        let favorite = self
            .0
            .filter(|(_, seen)| now.mono.since(*seen) < Self::ACTIVE);
        let ignored = favorite.is_some_and(|(favorite, _)| favorite < client);
        if !ignored {
            self.0 = Some((client, now.mono));
        }
        ignored
    }
}

/// Loses the first response to each request: a client gets one only when it asks again.
#[derive(Debug)]
pub struct RespondsToRetries<P: Process> {
    is_response: fn(&<P::Protocol as Protocol>::Message) -> bool,
    /// Whether the last response to a client was lost.
    lost: SortedMap<NodeId, bool>,
}

// A derive would ask for `P: Clone`.
impl<P: Process> Clone for RespondsToRetries<P> {
    fn clone(&self) -> Self {
        RespondsToRetries {
            is_response: self.is_response,
            lost: self.lost.clone(),
        }
    }
}

impl<P: Process> RespondsToRetries<P> {
    /// The bug in a server whose responses to clients are these messages.
    pub fn new(
        is_response: fn(&<P::Protocol as Protocol>::Message) -> bool,
    ) -> RespondsToRetries<P> {
        RespondsToRetries {
            is_response,
            lost: SortedMap::new(),
        }
    }

    fn loses(&mut self, effect: &Effect<P::Protocol>) -> bool {
        let Effect::Send { to, message, .. } = effect else {
            return false;
        };
        if !to.is_client() || !(self.is_response)(message) {
            return false;
        }
        let lost = self.lost.entry(*to).or_insert(false);
        *lost = !*lost;
        *lost
    }
}

impl<P: Process> Bug<P> for RespondsToRetries<P> {
    fn step(
        &mut self,
        process: &mut P,
        now: Now,
        input: Input<P::Protocol>,
        out: &mut Outbox<P::Protocol>,
    ) {
        process.step(now, input, out);
        out.effects_mut().retain(|effect| !self.loses(effect));
    }
}

/// A bug that a scenario can name.
#[derive(Debug)]
pub struct InjectedBug<P: Process> {
    /// Name in scenario files.
    pub name: &'static str,
    /// Description in a sentence.
    pub about: &'static str,
    /// Makes the bug for one server, once in a run. Its state survives restarts, unless [`Bug::boot`] resets it.
    pub plant: fn() -> Box<dyn Bug<P>>,
}

impl<P: Process> InjectedBug<P> {
    /// A bug of this name.
    pub const fn new(
        name: &'static str,
        about: &'static str,
        plant: fn() -> Box<dyn Bug<P>>,
    ) -> InjectedBug<P> {
        InjectedBug { name, about, plant }
    }

    /// [`RespondsToRetries`], by the same name in every mode.
    pub const fn responds_to_retries(plant: fn() -> Box<dyn Bug<P>>) -> InjectedBug<P> {
        InjectedBug::new(
            "responds_to_retries",
            "a server loses the first response to each request, so that clients have to ask again",
            plant,
        )
    }
}

/// Makes the list for [`Mode::BUGS`](crate::Mode::BUGS), with one row for each injected bug.
///
/// | row | bug |
/// |---|---|
/// | `function: "about"` or `module::function: "about"` | a function with the signature of [`Bug::step`], under its own name |
/// | `name: "about" => value` | any [`Bug`]; the expression is evaluated once for each server of a run |
/// | `responds_to_retries => is_response` | [`RespondsToRetries`], with the test for a response to a client |
///
/// `netsplit list` shows the bugs in the order of the rows.
///
/// ```
/// use netsplit::{Bug, InjectedBug, Input, Now, Outbox, Process};
///
/// fn ignores_everything<P: Process>(_: &mut P, _: Now, _: Input<P::Protocol>, _: &mut Outbox<P::Protocol>) {}
///
/// struct ForgetsItsDisk;
///
/// impl<P: Process> Bug<P> for ForgetsItsDisk {
///     fn boot(&mut self, disk: &mut netsplit::injected_bug::Found<P>) {
///         disk.clear();
///     }
/// }
///
/// const fn all<P: Process + 'static>() -> &'static [InjectedBug<P>] {
///     netsplit::bugs! {
///         ignores_everything: "a server handles no input",
///         forgets_its_disk: "a restarted server finds no records" => ForgetsItsDisk,
///         responds_to_retries => |_message| true,
///     }
/// }
/// ```
#[macro_export]
macro_rules! bugs {
    (@row responds_to_retries => $is_response:expr) => {
        $crate::InjectedBug::responds_to_retries(|| {
            let bug = $crate::injected_bug::RespondsToRetries::new($is_response);
            Box::new($crate::injected_bug::Cloneable(bug))
        })
    };
    (@row $name:ident: $about:literal => $bug:expr) => {
        $crate::InjectedBug::new(stringify!($name), $about, || Box::new($bug))
    };
    (@row $name:ident: $about:literal) => {
        $crate::bugs!(@row $name: $about => $name)
    };
    (@row $module:ident::$name:ident: $about:literal) => {
        $crate::bugs!(@row $name: $about => $module::$name)
    };
    ($($first:ident $(::$second:ident)? $(: $about:literal)? $(=> $bug:expr)?),* $(,)?) => {
        const { &[$($crate::bugs!(@row $first $(::$second)? $(: $about)? $(=> $bug)?)),*] }
    };
}
