//! The networks of a project, and the names that its services have in them.

use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

use super::Project;
use super::file::text_of;
use super::service::{Reader, listed};
use crate::container::service::Service;

impl Reader<'_> {
    /// All networks are one here.
    pub(super) fn read_networks(&self, service: &mut Service) -> Result<(), ScenarioError> {
        for settings in self
            .value
            .as_mapping()
            .into_iter()
            .flat_map(|networks| networks.values())
        {
            service
                .names
                .extend(listed(&settings["aliases"]).iter().filter_map(text_of));
            if let Some(address) = settings.get("ipv4_address") {
                let address = self.typed(address, "write an address such as 172.20.0.2")?;
                if service.address.replace(address).is_some() {
                    return Err(self.file.refuse(
                        &self.path,
                        "a node has one address: keep one `ipv4_address`",
                    ));
                }
            }
        }
        Ok(())
    }

    /// No node reaches the host, so its name stays unknown.
    pub(super) fn read_extra_hosts(&self, service: &mut Service) {
        let lines = listed(self.value)
            .iter()
            .filter_map(|line| line.as_str()?.split_once([':', '=']));
        let pairs = self
            .value
            .as_mapping()
            .into_iter()
            .flatten()
            .filter_map(|(name, address)| name.as_str().zip(address.as_str()));
        service.extra_hosts.extend(
            lines
                .chain(pairs)
                .filter_map(|(name, address)| Some((name.to_owned(), address.parse().ok()?))),
        );
    }
}

impl Project {
    /// Makes the name of each link one of the linked service.
    pub(super) fn add_links(&mut self) -> Result<(), ScenarioError> {
        for name in Vec::from_iter(self.services.iter().map(|service| service.name.clone())) {
            let keys = self.file.service(&name)?;
            let links = keys
                .get("links")
                .and_then(Value::as_sequence)
                .into_iter()
                .flatten();
            for (linked, alias) in links.filter_map(|link| link.as_str()?.split_once(':')) {
                let linked = self
                    .services
                    .iter_mut()
                    .filter(|service| service.name == linked);
                linked.for_each(|service| service.names.push(alias.to_owned()));
            }
        }
        Ok(())
    }
}
