//! Operations that run inside a server ([`Site`]).

use netsplit::{Input, Mode, NodeClass, NodeId, OpId, Outcome, Site};

use super::Nodes;
use crate::faults::world_event::WorldEvent;
use crate::random::{Key, Purpose};
use crate::world::environment::Environment;

/// Keeps the choice of a server apart from the draws of the workload, which have the same purpose.
const SITE_DRAWS: u64 = 0x5173 << 48;

impl<M: Mode> Nodes<'_, M> {
    /// Hands the request of a client to the process in which it runs.
    #[inline]
    pub(super) fn hand_over(
        &mut self,
        env: &mut Environment,
        client: usize,
        (op, request): (OpId, M::Request),
    ) {
        let slot = match M::site(&self.scenario.config, &request) {
            Site::Client => Some(env.servers + client),
            site => {
                let classes = M::classes(&self.scenario.config.options).unwrap_or(M::SERVERS);
                env.choose_server(classes, &site, (client, op))
            }
        };
        match slot {
            Some(slot) => self.dispatch(env, slot, Input::Requested(op, request)),
            None => self.respond(env, env.servers + client, op, Outcome::Failed),
        }
    }

    /// Ends an operation to which a server has responded, unless its client has crashed or given it up.
    pub(super) fn respond_in_server(
        &mut self,
        env: &mut Environment,
        slot: usize,
        op: OpId,
        outcome: Outcome<M::Response>,
    ) {
        let hosted = env.clients.hosted.remove(&op).filter(|it| it.0 == slot);
        let Some((_, client)) = hosted else {
            let node = env.ids[slot];
            panic!("{node} ends {op}, which is not an open operation of its own");
        };
        env.saw(self, slot, WorldEvent::Response);
        if env.clients.is_open(client, op) {
            self.respond(env, env.servers + client, op, outcome);
        }
    }
}

impl Environment<'_> {
    /// Slot of a random server of a site that is up and has to recover, which then hosts the operation.
    fn choose_server(
        &mut self,
        classes: &[NodeClass],
        site: &Site,
        (client, op): (usize, OpId),
    ) -> Option<usize> {
        let letter = match site {
            Site::Class(name) => Some(letter_of(classes, name)),
            _ => None,
        };
        let servers = &self.ids[..self.servers];
        if let Site::Server(id) = site {
            assert!(
                servers.contains(id),
                "the site of {op} is {id}, which is not among the servers, {servers:?}"
            );
        }
        let fits = |id: NodeId| match site {
            Site::Server(only) => id == *only,
            _ => letter.is_none_or(|it| it == id.letter()),
        };
        let machines = self.machines[..self.servers].iter().enumerate();
        let able = machines.filter(|(_, it)| it.up && it.is_sound() && fits(it.id));
        let able = Vec::from_iter(able.map(|(slot, _)| slot));
        let draws = Key::new(self.seed ^ SITE_DRAWS, Purpose::Workload(client as u32));
        let place = draws.draw(op.0.into()).below(able.len().max(1) as u64);
        let slot = *able.get(place as usize)?;
        self.debug(slot, format_args!("runs {op}"));
        self.clients.hosted.insert(op, (slot, client));
        Some(slot)
    }
}

fn letter_of(classes: &[NodeClass], name: &str) -> char {
    let class = classes.iter().find(|it| it.name == name);
    let known = || Vec::from_iter(classes.iter().map(|it| it.name));
    let unknown = || panic!("the site `{name}` is not among the classes, {:?}", known());
    class.unwrap_or_else(unknown).letter
}
