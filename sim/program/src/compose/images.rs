//! The images of a project, and the command that builds or pulls those that are missing.

use std::path::Path;
use std::sync::Arc;

use netsplit::SortedSet;
use netsplit_format::source::shell_word;
use netsplit_testbed::scenario::ScenarioError;

use super::Project;
use crate::container::image::{ELSEWHERE, Image, Lack, engine, is_path};
use crate::container::service::Service;
use crate::text::joined;

impl Project {
    fn find_image(&self, service: &Service) -> Result<Arc<Image>, Lack> {
        let find = |name: &str| Image::find(name, &self.file.folder);
        let default = service
            .image
            .strip_prefix(&self.name)
            .and_then(|rest| rest.strip_prefix('-'));
        match (find(&service.image), default) {
            // So podman-compose names what it builds.
            (Err(Lack::Missing), Some(own)) if service.is_built => {
                find(&format!("{}_{own}", self.name))
            }
            (found, _) => found,
        }
    }

    /// The name of an image for a message. One that stands in a file as it is has no secret, though a variable may have a part of it.
    fn shown_image(&self, service: &Service) -> String {
        let mut sources = self.file.sources.iter();
        let is_known = service.image == format!("{}-{}", self.name, service.name)
            || sources.any(|source| source.text.contains(&service.image));
        let name = format!("`{}`", service.image);
        if is_known {
            name
        } else {
            self.file.conceal(&name)
        }
    }

    /// The image of a service. If that is missing, the error names all that are.
    pub(crate) fn image(&self, service: &Service) -> Result<Arc<Image>, ScenarioError> {
        self.find_image(service).map_err(|lack| match lack {
            Lack::Missing if !is_path(&service.image) => self.missing_images(service),
            lack => {
                let (message, help) = lack.explain(&service.image);
                (self.error(service, "image", message)).help(self.file.conceal(&help))
            }
        })
    }

    fn missing_images(&self, first: &Service) -> ScenarioError {
        let is_missing = |service: &&Service| {
            !is_path(&service.image) && matches!(self.find_image(service), Err(Lack::Missing))
        };
        let missing = self.services.iter().filter(is_missing);
        let (mut built, mut pulled): (Vec<_>, Vec<_>) =
            missing.partition(|service| service.is_built);
        // One service stands for each image, and none pulls what another builds.
        let mut seen = SortedSet::new();
        built.retain(|service| seen.insert(&service.image));
        pulled.retain(|service| seen.insert(&service.image));
        let names = joined(
            built
                .iter()
                .chain(&pulled)
                .map(|service| self.shown_image(service)),
            ", ",
        );
        let message = match seen.len() {
            1 => format!("the image {names} is missing"),
            count => format!("{count} images are missing: {names}"),
        };
        let steps = [("build", built), ("pull", pulled)]
            .into_iter()
            .filter(|(_, services)| !services.is_empty());
        let command = joined(
            steps.map(|(verb, services)| self.command(verb, &services)),
            " && ",
        );
        let path = ["services", &first.name, "image"];
        (self.file.error(&path, message)).help(format!("run `{command}`; or {ELSEWHERE}"))
    }

    /// A command of Compose for these services.
    fn command(&self, verb: &str, services: &[&Service]) -> String {
        let flag =
            |name: &str, path: &Path| format!(" {name} {}", shell_word(&path.to_string_lossy()));
        let files = self.selection.files.iter().map(|path| flag("-f", path));
        let env_files = self
            .selection
            .env_files
            .iter()
            .map(|path| flag("--env-file", path));
        let has_profiles = self
            .services
            .iter()
            .any(|service| !service.profiles.is_empty());
        let flags = String::from_iter(files.chain(env_files))
            + if has_profiles { " --profile '*'" } else { "" };
        let names = services
            .iter()
            .map(|service| shell_word(super::hooks::declaring(&service.name)));
        format!("{} compose{flags} {verb} {}", engine(), joined(names, " "))
    }
}
