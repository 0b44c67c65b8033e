//! A guest on a node of the world.

use std::hash::{Hash, Hasher};
use std::path::Path;

use netsplit::{NodeId, Now, Outbox, Span, Time};
use netsplit_supervisor::{Clock, Pace};

use super::links::{Links, Owner};
use super::node::{Life, Node, Stepped, Turn};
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
    id: NodeId,
    owner: Owner,
    pub(super) node: Node,
    pub(super) log: Log,
}

/// A new node with the files of a client.
fn of_client(run: &Run) -> Result<Node, String> {
    let node = Node::new(run.recordings.clone(), false);
    let files = run.system.options.client.files.clone();
    node.change_files(files, |directory, own| {
        let own = own.iter().map(|(path, text)| (&**path, &**text));
        let mut all = [PYTHON_MODULE].into_iter().chain(own);
        all.try_for_each(|(path, text)| {
            directory.put_file(&Path::new(DIRECTORY).join(path), text.as_bytes())
        })
    })?;
    Ok(node)
}

impl Hosted {
    /// Starts a command on the node of a server, or else on a new one with the files of a client. If that fails, the run ends.
    pub(super) fn start(
        run: &mut Run,
        (id, owner): (NodeId, Owner),
        command: &Command,
        node: Option<Node>,
        now: Now,
    ) -> Option<Hosted> {
        let lives = run.starts.entry(id).or_default();
        let mut life = Life {
            program: command.program.clone(),
            hostname: run.system.hostname(id),
            address: run.nodes[&id].address,
            number: std::mem::replace(lives, *lives + 1),
            seed: run.seed,
            clock: clock(now),
            is_plain: run.is_plain,
        };
        // The program of a client is started anew after each timeout. Its boot is the same in many runs, whenever that is.
        let boots = id.is_client() && owner == Owner::Main;
        if boots {
            (life.seed, life.clock) = (run.seed_of_clients, run.system.options.date.eve());
        }
        let node = node.map_or_else(|| of_client(run), Ok);
        let started = node.and_then(|node| node.start(life).and(Ok(node)));
        let node = started.map_err(|why| run.give_up(format!("{id} could not be started: {why}")));
        let (node, log) = (node.ok()?, Log::new("log"));
        if boots {
            node.boot(run.seed, clock(now));
        }
        Some(Hosted {
            id,
            owner,
            node,
            log,
        })
    }

    /// Runs the guest until it waits. Its traffic is left for [`Hosted::send`].
    pub(super) fn step(
        &mut self,
        run: &mut Run,
        links: &Links,
        now: Now,
        out: &mut Outbox<System>,
    ) -> Stepped {
        let (id, timer, host) = (self.id, Timer::Wake(self.owner), *out.host());
        let costs = if id.is_client() {
            Default::default()
        } else {
            run.call_cpu
        };
        let mut stepped = self.node.step(Turn {
            clock: clock(now),
            pace: match host.slowdown {
                _ if host.is_paused => Pace::Stopped,
                Some(factor) => Pace::Slow(factor),
                None => Pace::Full,
            },
            costs_ns: (costs.message.as_nanos(), costs.kib.as_nanos()),
            undelivered: links.undelivered(self.owner, out.undelivered()),
        });
        let [was_busy, busy_until] = stepped.busy_until_ns.map(Time::from_nanos);
        match stepped.deadline_ns.map(Time::from_nanos) {
            Some(at) if at == busy_until && costs.message > Span::ZERO => {
                out.arm(timer, at.since(now.mono))
            }
            Some(at) => out.arm(timer, at.since(now.mono).max(LEAST_SLEEP)),
            None => out.disarm(timer),
        }
        let was_busy = was_busy.max(now.mono);
        run.add_work(id, busy_until.max(was_busy).since(was_busy));
        (id, now.mono, &stepped.stdout, &stepped.stderr).hash(&mut run.digest);
        run.take_reports(id, std::mem::take(&mut stepped.reports), out);
        if stepped.is_interrupted {
            let first = || format!("the first such thread was on {id}");
            run.interruption.get_or_insert_with(first);
        }
        if let Some(ending) = stepped.ending.as_ref().filter(|it| it.is_imposed()) {
            run.give_up(format!("{id} {ending}"));
        }
        if self.node.has_differed() {
            run.give_up(format!(
                "NOT DETERMINISTIC: {id} took another course than in an earlier run that began alike"
            ));
        }
        stepped
    }

    pub(super) fn send(
        &self,
        run: &mut Run,
        links: &mut Links,
        stepped: &mut Stepped,
        out: &mut Outbox<System>,
    ) {
        let departures = std::mem::take(&mut stepped.departures);
        links.depart(run, self.owner, departures, out);
    }

    /// Kills the guest, and adds to the run what only it knows. Returns the end of its log.
    pub(super) fn retire(self, run: &mut Run) -> String {
        let remains = self.node.retire();
        run.assertions.end_life(self.id);
        run.digest.write_u64(remains.path_digest);
        run.reports.add(self.id, remains.report, remains.has_ended);
        *run.stops.entry(self.id).or_default() += remains.stops;
        self.log.last_lines()
    }

    /// The same on a node that goes on.
    pub(super) fn end(self, run: &mut Run, links: &mut Links, out: &mut Outbox<System>) -> String {
        links.abandon(run, self.owner, out);
        out.disarm(Timer::Wake(self.owner));
        self.retire(run)
    }
}
