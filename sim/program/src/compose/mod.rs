//! Compose files, by the Compose specification. `file` has the YAML, `variables` the interpolation, `service` each key, and
//! `inputs` the hashes of all that a run depends on. `budget` bounds the work of reading, and `secrets` keeps values out of messages.

mod budget;
mod file;
pub(crate) mod inputs;
mod mounts;
mod networks;
mod process;
mod profiles;
mod secrets;
mod service;
mod sharing;
mod variables;

use std::path::Path;
use std::sync::Arc;

use netsplit::SortedSet;
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::ScenarioError;

use self::file::{File, read_text, text_of};
use crate::container::image::Image;
use crate::container::service::Service;

/// The most containers of a project, with all replicas.
const MOST_CONTAINERS: usize = 500;
/// The most bind mounts of all its services. Each is compared with each.
const MOST_BINDS: usize = 2000;

/// The services of a compose file, in its order.
pub(crate) struct Project {
    file: File,
    pub(crate) name: String,
    pub(crate) services: Vec<Service>,
    /// The names of the services that do not run, since none of their profiles is active.
    pub(crate) inactive: Vec<String>,
}

impl Project {
    /// `wanted` names a service that runs whatever its profiles are, as with `docker compose run`. `missing` makes the error if there is
    /// no such file.
    pub(crate) fn read(
        path: &Path,
        wanted: Option<&str>,
        missing: impl Fn(String) -> ScenarioError,
    ) -> Result<Project, ScenarioError> {
        let file = File::read(read_text(path, missing)?)?;
        if file.top.get("include").is_some() {
            return Err(file.refuse(
                &["include"],
                "make one file of them, with `docker compose config`",
            ));
        }
        let of_folder = file
            .folder
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .to_lowercase();
        let of_folder = of_folder.replace(
            |letter: char| !letter.is_ascii_alphanumeric() && !"-_".contains(letter),
            "",
        );
        let name = file
            .variable("COMPOSE_PROJECT_NAME")
            .or(text_of(&file.top["name"]))
            .unwrap_or(of_folder);
        let (mut services, inactive) = profiles::read_active(&file, &name, wanted)?;
        services.retain(|service| service.replicas > 0);
        if services.is_empty() {
            return Err(file
                .error(&["services"], "this compose file has no service")
                .help("list them under `services`"));
        }
        let containers: usize = services
            .iter()
            .map(|service| service.replicas as usize)
            .sum();
        let binds = services
            .iter()
            .flat_map(|service| &service.mounts)
            .filter(|mount| mount.source.is_some());
        if containers > MOST_CONTAINERS || binds.count() > MOST_BINDS {
            let help = format!(
                "a project can have {MOST_CONTAINERS} containers, and {MOST_BINDS} bind mounts"
            );
            return Err(file.refuse(&["services"], help));
        }
        let mut project = Project {
            file,
            name,
            services,
            inactive,
        };
        project.join_networks()?;
        project.check_dependencies()?;
        project.share_mounts()?;
        Ok(project)
    }

    /// The image of a service.
    pub(crate) fn image(&self, service: &Service) -> Result<Arc<Image>, ScenarioError> {
        Image::find(&service.image, &self.file.folder).map_err(|lack| {
            let (message, help) = lack.explain(&service.image, service.build.as_deref());
            self.error(service, "image", message)
                .help(self.file.conceal(&help))
        })
    }

    /// An error at a key of a service.
    pub(crate) fn error(
        &self,
        service: &Service,
        key: &str,
        message: impl Into<String>,
    ) -> ScenarioError {
        let message = self.file.conceal(&message.into());
        self.file.error(&["services", &service.name, key], message)
    }

    /// Replaces passwords and the like in a result, which quotes the commands and logs of guests.
    pub(crate) fn conceal_secrets(&self, run: &mut Run) {
        let concealed = |text: &str| self.file.used.values.conceal_secrets(text);
        for violation in &mut run.violations {
            violation.rewrite(concealed);
        }
        for reason in &mut run.unknown {
            *reason = concealed(reason);
        }
    }

    /// The same for whole lines of a log, which the steps of a failure and its trace show.
    pub(crate) fn conceal_in_log(&self, lines: Vec<u8>) -> Vec<u8> {
        let text = String::from_utf8_lossy(&lines);
        let concealed = self.file.used.values.conceal_secrets(&text);
        if concealed == text {
            lines
        } else {
            concealed.into_bytes()
        }
    }

    /// Drops the dependencies on services that do not run, and refuses those that would wait for ever.
    fn check_dependencies(&mut self) -> Result<(), ScenarioError> {
        let running = Vec::from_iter(self.services.iter().map(|service| service.name.clone()));
        for service in &mut self.services {
            if let Some((name, _)) = service
                .depends_on
                .iter()
                .find(|(name, _)| self.file.top["services"].get(name).is_none())
            {
                return Err(self.file.invalid(
                    &["services", &service.name, "depends_on"],
                    format!(
                        "there is no service {}",
                        self.file.conceal(&format!("`{name}`"))
                    ),
                ));
            }
            service
                .depends_on
                .retain(|(name, _)| running.contains(name));
            let mut seen = SortedSet::new();
            service
                .depends_on
                .retain(|(name, condition)| seen.insert((name.clone(), *condition as u8)));
        }
        let mut waiting = Vec::from_iter(&self.services);
        let mut started = SortedSet::<&String>::new();
        while let Some(place) = waiting.iter().position(|service| {
            service
                .depends_on
                .iter()
                .rev()
                .all(|(name, _)| started.contains(name))
        }) {
            started.insert(&waiting.remove(place).name);
        }
        let help = "these services wait for each other: let one of them start at once";
        waiting.first().map_or(Ok(()), |service| {
            Err(self
                .file
                .invalid(&["services", &service.name, "depends_on"], help))
        })
    }
}

#[cfg(test)]
mod tests;
