//! A server keeps the newest version of each key on its disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use netsplit::kv::{Key, Revision};
use netsplit::{Config, Damage, Effect, Incarnation, Input, NodeId, Now, Outbox, Process};

use super::{GOSSIP_INTERVAL, Message, Registers, Replication, Version};

#[derive(Hash, Debug)]
pub(crate) struct Server {
    me: NodeId,
    config: Arc<Config<Registers>>,
    newest: BTreeMap<Key, Version>,
}

impl Server {
    /// The state on which the replicas must converge, if there is one.
    pub(super) fn compared_state(&self) -> Option<&BTreeMap<Key, Version>> {
        (self.gossips() && !self.config.options.gossip.is_opaque).then_some(&self.newest)
    }

    fn gossips(&self) -> bool {
        self.config.options.replication == Replication::Gossip
    }

    fn version(&self, key: Key) -> Version {
        let found = self.newest.get(&key).copied();
        found.unwrap_or(Version::initial(key))
    }

    fn store(&mut self, version: Version, out: &mut Outbox<Registers>) {
        if version > self.version(version.key) {
            self.newest.insert(version.key, version);
            out.write(version);
            out.flush();
        }
    }
}

impl Process for Server {
    type Protocol = Registers;

    fn boot(
        config: &Arc<Config<Registers>>,
        me: NodeId,
        incarnation: Incarnation,
        _: Now,
        disk: &[Result<Version, Damage>],
        out: &mut Outbox<Registers>,
    ) -> Server {
        let stored = disk.iter().flatten();
        let server = Server {
            me,
            config: Arc::clone(config),
            newest: stored.map(|version| (version.key, *version)).collect(),
        };
        let failures = &config.options.failures;
        if server.gossips() {
            out.arm((), GOSSIP_INTERVAL);
        } else if let Some(life) = failures.server_expires {
            out.arm((), life);
        }
        if failures.server_stops && incarnation.0 > 0 {
            out.stop("its lock file exists");
        }
        server
    }

    fn step(&mut self, now: Now, input: Input<Registers>, out: &mut Outbox<Registers>) {
        match input {
            Input::Delivered(client, Message::Query(op, key)) => {
                out.send(client, Message::Found(op, self.version(key)));
            }
            Input::Delivered(client, Message::Store(Some(op), mut version)) => {
                // A client that asks one server knows no counter, so the time orders the writes.
                if self.gossips() {
                    version.counter = now.wall.as_nanos();
                }
                self.store(version, out);
                out.send(client, Message::Stored(op, Revision(version.counter)));
            }
            Input::Delivered(_, Message::Store(None, version)) => self.store(version, out),
            Input::Fired(()) if self.gossips() => {
                out.arm((), GOSSIP_INTERVAL);
                for version in self.newest.values() {
                    for peer in self.config.others(self.me) {
                        out.send(peer, Message::Store(None, *version));
                    }
                }
            }
            Input::Fired(()) => out.stop("it cannot join"),
            Input::Failed(_) | Input::Quit => out.stop("cannot go on"),
            _ => {}
        }
    }
}

pub(super) fn skips_writes(
    server: &mut Server,
    now: Now,
    input: Input<Registers>,
    out: &mut Outbox<Registers>,
) {
    server.step(now, input, out);
    out.effects_mut()
        .retain(|effect| !matches!(effect, Effect::Write(_)));
}

pub(super) fn never_gossips(
    server: &mut Server,
    now: Now,
    input: Input<Registers>,
    out: &mut Outbox<Registers>,
) {
    if !matches!(input, Input::Fired(())) {
        server.step(now, input, out);
    }
}
