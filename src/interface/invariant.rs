//! Properties of the processes' state, checked after every step of a server.
//!
//! Invariants read the state of the processes and what is durable on their disks; guarantees to clients are the checkers'
//! part. They run after every step, so each first tests whether anything that it depends on has changed.

use crate::mode::Mode;
use crate::process::Damage;
use crate::{Counterexample, Incarnation, NodeId, Subject, ViolationKind};

/// Durable state of one node.
#[derive(Clone, Copy, Debug)]
pub struct DiskView<'a, R> {
    /// Grows whenever records were replaced instead of appended. In the model checker it is a digest of the records, so an
    /// append changes it too.
    pub generation: u32,
    /// Records, oldest first. After a power failure the last one can be torn: the next start does not read it.
    pub records: &'a [Result<R, Damage>],
}

/// The cluster, as invariants and convergence checks read it.
pub trait Cluster<M: Mode> {
    /// All servers, up or down.
    fn servers(&self) -> &[NodeId];
    /// Process of a server; `None` while it is down.
    fn server(&self, id: NodeId) -> Option<&M::Server>;
    /// All clients, up or down.
    fn clients(&self) -> &[NodeId];
    /// Process of a client; `None` while it is down.
    fn client(&self, id: NodeId) -> Option<&M::Client>;
    /// Whether this node must recover: not if it refused to start from its disk, nor if it stays faulty.
    fn is_sound(&self, node: NodeId) -> bool;
    /// Incarnation of a node: the number of its restarts.
    fn life(&self, node: NodeId) -> Incarnation;
    /// Durable state of a node, up or down.
    fn disk(&self, node: NodeId) -> DiskView<'_, M::Record>;

    /// Datagrams that were sent to a node and that it has not handled yet. They may outlive all knowledge of their sender, which
    /// matters to [`Mode::can_make_progress`]. Each call searches all pending events.
    ///
    /// It lacks the messages on streams and on madsim's network, and is empty in the model checker.
    fn messages_in_flight<'a>(&'a self, _to: NodeId) -> Vec<&'a M::Message>
    where
        M: 'a,
    {
        Vec::new()
    }

    /// A scratch process that has booted from the durable records of a server, up or down: what the server would know after a
    /// power failure now. The run does not notice it. Each call costs a whole boot.
    ///
    /// It is `None` if the process stops in its boot. It is always `None` in the model checker, and for modes whose boot starts
    /// foreign code: those with [`crate::Extras::hosts_programs`] or without [`Mode::HOLDS_EFFECTS`], such as async services.
    fn boot_from_disk(&self, _server: NodeId) -> Option<M::Server> {
        None
    }

    /// Servers that are up, with their processes.
    fn up<'a>(&'a self) -> impl Iterator<Item = (NodeId, &'a M::Server)>
    where
        M: 'a,
    {
        let up = |id: &NodeId| Some((*id, self.server(*id)?));
        self.servers().iter().filter_map(up)
    }
}

/// Invariants of a mode, with what they remember of the run. `()` has none.
pub trait Invariants<M: Mode>: Default {
    /// Names, as verdicts show them. [`invariants!`](crate::invariants) makes them and [`Invariants::DOCS`] from one table.
    const NAMES: &'static [&'static str];
    /// Sources with a table of the invariants in their `//!` docs, as by `include_str!("invariants.rs")`. Its rows, such as
    /// ``| `log_matching` | logs with an equal entry are equal up to there |``, describe the invariants in `netsplit list` and the manual.
    const DOCS: &'static [&'static str] = &[];

    /// Checks the cluster after a server has started or taken a step, and adds violations to `found`.
    ///
    /// Servers start one after another, so [`Cluster::server`] can be `None` even in a run without faults.
    fn after_step(
        &mut self,
        cluster: &impl Cluster<M>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    );

    /// Checks only those of its invariants that netsplit has ready-made. A run that measures what these find on their own calls
    /// it instead of [`Invariants::after_step`], from its first step to its last.
    fn after_step_ready_made(
        &mut self,
        _cluster: &impl Cluster<M>,
        _server: NodeId,
        _found: &mut Vec<InvariantViolation>,
    ) {
    }

    /// Checks the cluster once more at the end of the recovery phase, when nothing moves.
    fn after_calm(&mut self, _cluster: &impl Cluster<M>, _found: &mut Vec<InvariantViolation>) {}

    /// Checks a cluster that has not [settled](Mode::settled) when the time for its recovery is over. What it finds is reported in
    /// place of `recovers`.
    fn after_timeout(&mut self, _cluster: &impl Cluster<M>, _found: &mut Vec<InvariantViolation>) {}
}

impl<M: Mode> Invariants<M> for () {
    const NAMES: &'static [&'static str] = &[];

    fn after_step(&mut self, _: &impl Cluster<M>, _: NodeId, _: &mut Vec<InvariantViolation>) {}
}

/// Declares invariants in one table, with the name and the expected property of each.
///
/// It defines these items in the module that calls it:
///
/// | item | for |
/// |---|---|
/// | `NAMES`, `DOCS` | [`Invariants::NAMES`] and [`Invariants::DOCS`] |
/// | `CONSEQUENCES` | [`Mode::CONSEQUENCES`]: the names of the rows with the mark `#[consequence]` |
/// | `invariant_table!()` | the table in Markdown, as in `#[doc = invariant_table!()]` |
/// | `CONSTANT`, for a row `name as CONSTANT` | the name, so that the compiler checks it where a violation is reported |
///
/// ```
/// netsplit::invariants! {
///     one_leader as ONE_LEADER: "a term has one leader at most",
///     #[consequence] replicas_converge: "in the end all servers have the same state",
/// }
///
/// assert_eq!(NAMES, [ONE_LEADER, "replicas_converge"]);
/// assert_eq!(CONSEQUENCES, ["replicas_converge"]);
/// assert!(DOCS[0].starts_with("//! | `one_leader` | a term has one leader at most |\n"));
/// assert!(invariant_table!().ends_with("| `replicas_converge` | in the end all servers have the same state |\n"));
/// ```
#[macro_export]
macro_rules! invariants {
    (@consequence $name:ident) => {
        stringify!($name)
    };
    ($($(#[$mark:ident])? $name:ident $(as $constant:ident)?: $about:literal),* $(,)?) => {
        pub(crate) const NAMES: &[&str] = &[$(stringify!($name)),*];
        pub(crate) const DOCS: &[&str] =
            &[concat!($("//! | `", stringify!($name), "` | ", $about, " |\n"),*)];
        #[allow(dead_code)]
        pub(crate) const CONSEQUENCES: &[&str] = &[$($($crate::invariants!(@$mark $name),)?)*];
        $($(pub(crate) const $constant: &str = stringify!($name);)?)*

        #[allow(unused_macros)]
        macro_rules! invariant_table {
            () => {
                concat!(
                    "\n| invariant | expected |\n|---|---|\n",
                    $("| `", stringify!($name), "` | ", $about, " |\n"),*
                )
            };
        }
    };
}

/// A violated invariant; the world adds the time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct InvariantViolation {
    /// Name, one of [`Invariants::NAMES`].
    pub invariant: &'static str,
    /// Expected and found state.
    pub evidence: Counterexample,
}

impl InvariantViolation {
    /// A violation of the named invariant.
    pub fn new(invariant: &'static str, evidence: String) -> InvariantViolation {
        let evidence = Counterexample::new(ViolationKind::BrokenInvariant, evidence);
        InvariantViolation {
            invariant,
            evidence,
        }
    }

    /// Names the servers that it is about, the most suspect first, or its key. A report shows the last steps of the first server.
    /// Without one, the violation is about the server that has taken the step.
    #[must_use]
    pub fn about(mut self, subject: impl Subject) -> InvariantViolation {
        subject.cite(&mut self.evidence);
        self
    }
}
