//! What few modes declare, as one value with defaults.

use std::fmt;

use crate::bench_profile::ClusterSize;
use crate::generator::Theme;
use crate::mode::{Action, Conditions, Mode, NodeClass};
use crate::{BenchProfile, Config, Host, NodeId, Outbox, RealBug, kv};

type DiskText<M> = fn(&Outbox<M>, NodeId, Host) -> String;

/// The further declarations of a mode, for [`Mode::EXTRAS`]. A mode names those that it needs:
///
/// ```text
/// const EXTRAS: Extras<Self> = Extras { validate: Options::validate, queues: &["reads"], ..Extras::DEFAULT };
/// ```
#[derive(Debug)]
pub struct Extras<M: Mode> {
    /// Checks the options for values that the type alone does not exclude.
    pub validate: fn(&M::Options) -> Result<(), OptionProblem>,
    /// Options that do not fit the rest of a scenario, such as one that names a server which does not exist. The scenario runs with
    /// a warning, unless it expects a violation. A generated scenario leaves out the requests of operators if they cause a warning.
    pub option_warnings: fn(&Config<M>, &Conditions) -> Vec<OptionProblem>,
    /// Whether it has clients under these options. If not, a scenario has no `[workload]`. With clients, only the scenario of a mode with
    /// a [`Mode::membership`] can leave it out. Default: whether it has [`Mode::OPERATIONS`].
    pub has_clients: fn(&M::Options) -> bool,
    /// Operations for which a scenario can name the servers, as in `do = "lead n2"`.
    pub actions: &'static [Action<M>],
    /// Gives the request of one of the actions its key, for a system in which each key has its own members:
    /// `do = "remove m3 k1"`. Default none: they take no key.
    pub key_of_action: Option<WithKey<M::Request>>,
    /// Tells the options of a server that a `[[step]]` names, before anything else reads them. It is for a mode whose fault model or
    /// recovery depends on which servers operators change.
    pub note_named_server: fn(&mut M::Options, NodeId),
    /// Names of the in-memory queues that its processes expose ([`crate::Process::queues`]).
    pub queues: &'static [&'static str],
    /// Operations that wait for a change and make none. They have the kind [`ReadWrite`](crate::OpKind::ReadWrite), so that the
    /// recovery phase does not wait for them, but a run does not count them as its writes.
    pub watches: &'static [&'static str],
    /// Whether its processes compare the ids of [`crate::Input::Flushed`], so that late reports of earlier flushes do no harm.
    /// If not, no generated scenario has them.
    pub compares_flushes: bool,
    /// Servers that must keep their disks, whatever [`crate::FaultModel::lost_servers`] permits, unless the scenario expects a
    /// violation.
    pub needed_disks: fn(&Config<M>) -> Vec<NodeId>,
    /// Whether the write of a record fails on a full disk. One that stands for the removal of a file does not, for example. A
    /// [rewrite](crate::Outbox::rewrite) fails there if one of its records does, or if it has none. Default true.
    pub needs_disk_space: fn(&M::Record) -> bool,
    /// Bugs of real systems that some of [`Mode::BUGS`] repeat.
    pub real_bugs: &'static [RealBug],
    /// Themes of generated scenarios, of which most have one.
    pub themes: &'static [Theme],
    /// Benchmark profile. The default is for one class of servers.
    pub bench: BenchProfile,
    /// The kind of a message on the timeline, where it is known only at run time. Default: its name in [`crate::Kinds`].
    pub message_label: fn(&M::Message) -> Option<String>,
    /// Whether its servers are named `n0`, `n1` and so on, for code that expects these names.
    pub numbers_from_zero: bool,
    /// Lets clients make their requests themselves, as those of another test harness do. The world then decides only when. The
    /// recovery asks for no operation of its own: it waits for the open ones, for [`Mode::settled`] and for
    /// [`Mode::final_reads_delay`], and ends when no client has a final request left. Clients must end each operation.
    pub choose_request: Option<ChooseRequest<M::Client, M::Request>>,
    /// The request that follows a final read at a replica after this response, for a state that takes several, such as a queue.
    pub follow_up: FollowUp<M::Request, M::Response>,
    /// Whether its processes host programs that a scenario describes. They then see their machine ([`crate::Outbox::host`]), and
    /// the scenario names their roles.
    pub hosts_programs: bool,
    /// What `--state` shows in place of the records of a server, whose machine has this history.
    pub disk_text: Option<DiskText<M>>,
    /// Whether its processes have sockets as on Linux. The streams of one that is killed then end in order as a rule, and TCP gives up
    /// a stream whose segments do not arrive.
    pub has_kernel: bool,
    /// Damages a message by some random bits, so that its receiver notices. With it, one in eight of the segments that `corrupt` of a
    /// `flaky_link` hits passes the checksum of TCP. Default none: all are lost, and sent again.
    pub damage: Option<fn(&mut M::Message, u64)>,
    /// Shortens a message of a stream to so many bytes. With it and [`has_kernel`](Self::has_kernel), a stream that breaks can end after
    /// any byte. Default none: it ends between two messages.
    pub truncate: Option<fn(&mut M::Message, usize)>,
    /// With [`has_kernel`](Self::has_kernel), the bytes of a message that has any, and the port to which a datagram goes, or else 0.
    pub payload: Payload<M::Message>,
    /// Lets a fork of a run clone the processes and the invariants: `Some(Cloning::CLONE)`. That makes `replay --when` faster.
    /// Default none: a fork repeats the run from its start.
    pub cloning: Option<Cloning<M>>,
}

/// See [`Extras::payload`].
type Payload<Message> = fn(&Message) -> Option<(&[u8], u16)>;

/// The functions that clone the state of a mode, for [`Extras::cloning`].
///
/// A clone must behave as its original would, whatever the original does later. So the two must not share anything that changes, such
/// as the content of an `Rc<RefCell<T>>` or the number of references behind a `Weak`.
#[non_exhaustive]
pub struct Cloning<M: Mode> {
    /// Clones a server.
    pub server: fn(&M::Server) -> M::Server,
    /// Clones a client.
    pub client: fn(&M::Client) -> M::Client,
    /// Clones the invariants, with what they remember of the run.
    pub invariants: fn(&M::Invariants) -> M::Invariants,
}

impl<M: Mode<Server: Clone, Client: Clone, Invariants: Clone>> Cloning<M> {
    /// The functions of [`Clone`].
    pub const CLONE: Cloning<M> = Cloning {
        server: Clone::clone,
        client: Clone::clone,
        invariants: Clone::clone,
    };
}

// A derive would ask for `M::Invariants: Debug`.
impl<M: Mode> fmt::Debug for Cloning<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Cloning")
    }
}

/// The key of an option, with what is wrong and what would be right.
type OptionProblem = (&'static str, String);

/// Returns a request for another key.
type WithKey<R> = fn(R, kv::Key) -> R;

/// Returns the request that follows one with its response, if one does.
type FollowUp<R, A> = fn(&R, &A) -> Option<R>;

/// Returns the next request of an idle client, if it has one now. The flag asks for a final read.
type ChooseRequest<C, R> = fn(&mut C, bool) -> Option<R>;

impl<M: Mode> Extras<M> {
    /// The defaults: none, empty or false, unless a field says otherwise.
    pub const DEFAULT: Extras<M> = Extras {
        validate: |_| Ok(()),
        option_warnings: |_, _| Vec::new(),
        has_clients: |_| !M::OPERATIONS.is_empty(),
        actions: &[],
        key_of_action: None,
        note_named_server: |_, _| {},
        queues: &[],
        watches: &[],
        compares_flushes: false,
        needed_disks: |_| Vec::new(),
        needs_disk_space: |_| true,
        real_bugs: &[],
        themes: &[],
        bench: BenchProfile {
            sizes: &[
                nearest_size(3, M::SERVERS),
                nearest_size(5, M::SERVERS),
                nearest_size(7, M::SERVERS),
            ],
            ..BenchProfile::DEFAULT
        },
        message_label: |_| None,
        numbers_from_zero: false,
        choose_request: None,
        follow_up: |_, _| None,
        hosts_programs: false,
        disk_text: None,
        has_kernel: false,
        damage: None,
        truncate: None,
        payload: |_| None,
        cloning: None,
    };
}

/// This number of equal servers, or the nearest that their class allows.
const fn nearest_size(servers: u32, classes: &[NodeClass]) -> ClusterSize {
    let servers = match classes {
        [class] if servers < *class.number.start() => *class.number.start(),
        [class] if servers > *class.number.end() => *class.number.end(),
        _ => servers,
    };
    ClusterSize::of(servers, "", servers)
}
