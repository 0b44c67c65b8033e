//! Which services of a project run.

use netsplit_testbed::scenario::ScenarioError;

use super::file::{File, text_of};
use super::service::{self, listed};
use crate::container::service::Service;

/// The services that run, and the names of the others. A service that is `wanted` runs with all that it depends on.
pub(super) fn read_active(
    file: &File,
    project: &str,
    wanted: Option<&str>,
) -> Result<(Vec<Service>, Vec<String>), ScenarioError> {
    let chosen = file.variable("COMPOSE_PROFILES").unwrap_or_default();
    let is_chosen =
        |own: &str| (chosen.split(',').map(str::trim)).any(|name| name == "*" || name == own);
    let all = file.top["services"].as_mapping().into_iter().flatten();
    let names = Vec::from_iter(all.filter_map(|(name, _)| text_of(name)));
    let mut services = vec![None; names.len()];
    let mut needed = Vec::from_iter(wanted.map(str::to_owned));
    while let Some(name) = needed.pop() {
        let place = names.iter().position(|other| *other == name);
        if let Some(place) = place.filter(|place| services[*place].is_none()) {
            let service = services[place].insert(service::read(file, project, &name)?);
            needed.extend(service.depends_on.iter().map(|(name, _)| name.clone()));
        }
    }
    let (mut active, mut inactive) = (Vec::new(), Vec::new());
    for (name, service) in names.into_iter().zip(services) {
        let own = listed(&file.top["services"][&name]["profiles"]);
        let own = Vec::from_iter(own.iter().filter_map(text_of));
        match service {
            Some(service) => active.push(service),
            None if own.is_empty() || own.iter().any(|own| is_chosen(own)) => {
                active.push(service::read(file, project, &name)?);
            }
            None => inactive.push(name),
        }
    }
    Ok((active, inactive))
}
