//! A guest on a node of the world.

use std::hash::{Hash, Hasher};
use std::path::Path;

use netsplit::{NodeId, Now, Outbox, Span, Time};
use netsplit_supervisor::{Clock, Directory, Ending, Guest, Network, Pace, Start};

use super::links::{Links, Owner};
use super::programs::{Command, DIRECTORY};
use crate::clients::PYTHON_MODULE;
use crate::output::Log;
use crate::system::mode::{System, Timer};
use crate::system::shared::Run;

/// Shortest time between two steps without input, which bounds the cost of a program that sleeps for a microsecond at a time.
const LEAST_SLEEP: Span = Span::micros(200);

pub(super) fn clock(now: Now) -> Clock {
    Clock {
        monotonic_ns: now.mono.as_nanos(),
        wall_ns: now.wall.as_nanos(),
    }
}

pub(super) struct Hosted {
    node: NodeId,
    owner: Owner,
    pub(super) guest: Guest,
    pub(super) log: Log,
}

/// What a guest has done in a step, but for its traffic.
pub(super) struct Output {
    pub(super) stdout: Vec<u8>,
    pub(super) stderr: Vec<u8>,
    pub(super) ending: Option<Ending>,
}

impl Hosted {
    /// Starts a command in the directory of a server, or else in a new one with the files of a client. If that fails, the run ends.
    pub(super) fn start(
        run: &mut Run,
        (node, owner): (NodeId, Owner),
        command: &Command,
        directory: Option<Directory>,
        now: Now,
    ) -> Option<Hosted> {
        let life = run.starts.entry(node).or_default();
        *life += 1;
        let start = Start::new(run.seed, node.to_string(), clock(now)).life(*life - 1);
        let of_client = || {
            let (directory, own) = (Directory::new(), &run.system.options.client.files);
            let own = own
                .iter()
                .map(|(path, text)| (path.as_str(), text.as_str()));
            for (path, text) in [PYTHON_MODULE].into_iter().chain(own) {
                directory.put_file(&Path::new(DIRECTORY).join(path), text.as_bytes())?;
            }
            std::io::Result::Ok(directory)
        };
        let guest = directory
            .map_or_else(of_client, Ok)
            .map_err(|it| it.to_string());
        let guest = guest.and_then(|directory| {
            let start = start
                .directory(&directory)
                .network(Network::new(run.nodes[&node].address));
            Guest::start(&command.program, &start).map_err(|it| it.to_string())
        });
        let guest = guest.map_err(|why| run.give_up(format!("{node} could not be started: {why}")));
        Some(Hosted {
            node,
            owner,
            guest: guest.ok()?,
            log: Log::new("log"),
        })
    }

    /// Runs the guest until it waits. Its traffic is left for [`Hosted::send`].
    pub(super) fn step(
        &mut self,
        run: &mut Run,
        links: &Links,
        now: Now,
        out: &mut Outbox<System>,
    ) -> Output {
        let (timer, host) = (Timer::Wake(self.owner), *out.host());
        self.guest.set_pace(match host.slowdown {
            _ if host.is_paused => Pace::Stopped,
            Some(factor) => Pace::Slow(factor),
            None => Pace::Full,
        });
        let pushed = &*out.undelivered();
        self.guest
            .acknowledge(|id| links.undelivered((self.owner, id), pushed));
        let costs = if self.node.is_client() {
            Default::default()
        } else {
            run.call_cpu
        };
        self.guest
            .set_costs(costs.message.as_nanos(), costs.kib.as_nanos());
        let was_busy = Time::from_nanos(self.guest.busy_until_ns()).max(now.mono);
        let deadline = self
            .guest
            .step(clock(now))
            .deadline_ns
            .map(Time::from_nanos);
        let busy_until = Time::from_nanos(self.guest.busy_until_ns());
        match deadline {
            Some(at) if at == busy_until && costs.message > Span::ZERO => {
                out.arm(timer, at.since(now.mono))
            }
            Some(at) => out.arm(timer, at.since(now.mono).max(LEAST_SLEEP)),
            None => out.disarm(timer),
        }
        run.add_work(self.node, busy_until.max(was_busy).since(was_busy));
        let (stdout, stderr) = (self.guest.take_stdout(), self.guest.take_stderr());
        (self.node, now.mono, &stdout, &stderr).hash(&mut run.digest);
        if !self.guest.is_repeatable() {
            let first = || format!("the first such thread was on {}", self.node);
            run.interruption.get_or_insert_with(first);
        }
        let ending = self.guest.ended().cloned();
        if let Some(ending) = ending.as_ref().filter(|it| it.is_imposed()) {
            run.give_up(format!("{} {ending}", self.node));
        }
        Output {
            stdout,
            stderr,
            ending,
        }
    }

    pub(super) fn send(&mut self, run: &mut Run, links: &mut Links, out: &mut Outbox<System>) {
        links.depart(run, self.owner, self.guest.take_departures(), out);
    }

    /// Kills the guest, and adds to the run what only it knows. Returns the end of its log.
    pub(super) fn retire(self, run: &mut Run) -> String {
        run.digest.write_u64(self.guest.path_digest());
        run.reports.add(self.node, &self.guest);
        *run.stops.entry(self.node).or_default() += self.guest.stops();
        self.log.last_lines()
    }

    /// The same on a node that goes on.
    pub(super) fn end(self, run: &mut Run, links: &mut Links, out: &mut Outbox<System>) -> String {
        links.abandon(run, self.owner, out);
        out.disarm(Timer::Wake(self.owner));
        self.retire(run)
    }
}
