//! Exchange of configurations: a server adopts a newer one, and rejects messages of an older one.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{NodeId, Outbox, Time};
use netsplit_common::register::Action;

use super::CasPaxos;
use super::configuration::{Configuration, SenderConfiguration, epoch};
use super::events::Event;
use super::message::Message;
use super::server::Server;
use super::storage::Record;

impl Server {
    /// Compares the configuration of a sender with the own one, and adopts a newer one. A message of an older configuration is
    /// rejected: its sender may count a quorum that is none any more.
    pub(super) fn has_same_configuration(
        &mut self,
        from: NodeId,
        theirs: &SenderConfiguration,
        out: &mut Outbox<CasPaxos>,
    ) -> bool {
        if let Some(theirs) = theirs
            && theirs.epoch > self.epoch()
        {
            self.adopt(Arc::clone(theirs), out);
        }
        let is_same = epoch(theirs) == self.epoch();
        if !is_same && let Some(newer) = &self.change.configuration {
            out.note(Event::RejectsConfiguration(epoch(theirs)));
            out.send(from, Message::Configuration(Arc::clone(newer)));
        }
        is_same
    }

    /// Adopts a newer configuration. Proposals in progress start again.
    pub(super) fn adopt(&mut self, configuration: Arc<Configuration>, out: &mut Outbox<CasPaxos>) {
        out.note(Event::AdoptsConfiguration(Arc::clone(&configuration)));
        out.write(Record::Configuration(Arc::clone(&configuration)));
        self.change.configuration_flush = out.flush();
        self.change.configuration = Some(configuration);
        self.change.step = None;
        let keys: Vec<Key> = self.registers.keys().collect();
        let acceptors = &self.acceptors().into();
        for key in keys {
            let actions = self.register(key).set_acceptors(acceptors);
            if !actions.is_empty() {
                self.carry_out(key, actions, out);
            }
        }
        let actions = self.configuration_register().set_acceptors(acceptors);
        self.carry_out_configuration(actions, out);
        if self.change.step.is_some() {
            return;
        }
        if self.is_changing() {
            self.watch_change(out);
        } else {
            self.begin_step(false, out);
        }
    }

    /// Lets no message pass the flush of the configuration that it carries. The quorum that has chosen the configuration may
    /// include this server's own acceptance, which a crash before the flush undoes.
    pub(super) fn hold_behind_configuration<V>(&self, actions: &mut [Action<V>]) {
        if self.flushed >= self.change.configuration_flush {
            return;
        }
        for action in actions {
            if let Action::Send { pass, .. } = action {
                *pass = false;
            }
        }
    }

    /// Shows its configuration to all servers; one that knows a newer configuration responds with that. If this server has
    /// missed a change, the acceptors that it waits for may be switched off.
    pub(super) fn inquire_configuration(&mut self, now: Time, out: &mut Outbox<CasPaxos>) {
        if self.has_fixed_acceptors() || now < self.change.next_inquiry {
            return;
        }
        self.change.next_inquiry = now + self.config.options.patience.max * 5;
        for to in self.config.others(self.me) {
            let message = Message::Confirm {
                configuration: self.change.configuration.clone(),
                // No step has this number, so a confirmation has no effect.
                seq: 0,
                keys: false,
            };
            out.send(to, message);
        }
    }
}
