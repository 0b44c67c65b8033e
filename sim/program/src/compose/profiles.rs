//! Which services of a project run.

use netsplit::{SortedMap, SortedSet};
use netsplit_testbed::scenario::ScenarioError;

use super::file::{File, text_of};
use super::service::{self, listed};
use crate::container::service::Service;

/// The services that run, and the names of the others. Those of the `chosen` profiles run, a service that is `wanted`, and all that
/// these depend on.
pub(super) fn read_active(
    file: &File,
    chosen: &[String],
    wanted: Option<&str>,
) -> Result<(Vec<Service>, Vec<String>), ScenarioError> {
    let chosen = match chosen {
        [] => file.variable("COMPOSE_PROFILES").unwrap_or_default(),
        chosen => chosen.join(","),
    };
    let chosen = SortedSet::from_iter(chosen.split(',').map(str::trim));
    let all = &file.top["services"];
    let profiles =
        |name: &str| Vec::from_iter(listed(&all[name]["profiles"]).iter().filter_map(text_of));
    let is_chosen = |name: &&str| {
        let own = profiles(name);
        own.is_empty()
            || chosen.contains("*")
            || own.iter().any(|profile| chosen.contains(&**profile))
    };
    let of_wanted = wanted.map(profiles).unwrap_or_default();
    let keys = all.as_mapping().into_iter().flat_map(|all| all.keys());
    let names = Vec::from_iter(keys.filter_map(|name| name.as_str()));
    let needed = names.iter().copied().filter(is_chosen).chain(wanted);
    // Errors come in the order of the file.
    let (mut needed, mut services) = (
        Vec::from_iter(needed.rev().map(str::to_owned)),
        SortedMap::new(),
    );
    while let Some(name) = needed.pop() {
        if services.contains_key(&name) || all.get(&name).is_none() {
            continue;
        }
        let service = service::read(file, &file.project, &name)?;
        let is_needed = |other: &String| {
            all[&name]["depends_on"][other]["required"] != false
                || profiles(other)
                    .iter()
                    .any(|profile| of_wanted.contains(profile))
        };
        let others = service.depends_on.iter().map(|(other, _)| other.clone());
        needed.extend(others.filter(is_needed));
        needed.extend(service.volumes_from.iter().map(|(other, _)| other.clone()));
        let mode = all[&name]["network_mode"].as_str().unwrap_or_default();
        needed.extend(mode.strip_prefix("service:").map(str::to_owned));
        services.insert(name, service);
    }
    let inactive = names.iter().filter(|name| !services.contains_key(**name));
    let inactive = Vec::from_iter(inactive.map(|name| (*name).to_owned()));
    let active = names.iter().filter_map(|name| services.remove(*name));
    Ok((active.collect(), inactive))
}
