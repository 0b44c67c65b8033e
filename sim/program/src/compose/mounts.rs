//! The volumes, bind mounts, secrets and configs of a project's services.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use netsplit::SortedMap;
use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

use super::service::Reader;
use super::{Project, inputs};
use crate::container::service::{Mount, Service, Shared};

/// The keys of a volume in its long form.
const VOLUME_KEYS: [&str; 7] = [
    "type",
    "source",
    "target",
    "read_only",
    "bind",
    "volume",
    "tmpfs",
];

const MOST_MOUNTS: usize = 256;

impl Reader<'_> {
    /// Adds a mount in place of an earlier one at its target, as `extends` needs it.
    pub(super) fn add_mount(
        &self,
        item: &Value,
        service: &mut Service,
    ) -> Result<(), ScenarioError> {
        let (key, mount) = (self.path[2], self.mount(item)?);
        if service.mounts.len() >= MOST_MOUNTS {
            return Err(self.invalid(format!("a service can have {MOST_MOUNTS} mounts")));
        }
        let options = item.as_str().and_then(|text| text.splitn(3, ':').nth(2));
        let is_read_only = ["secrets", "configs"].contains(&key)
            || item["read_only"] == true
            || options.is_some_and(|options| options.split(',').any(|option| option == "ro"));
        // The usual way to a volume in memory that has a name.
        let volume = item.as_str().and_then(|text| text.split(':').next());
        let volume =
            &self.file.top["volumes"][volume.or(item["source"].as_str()).unwrap_or_default()];
        let is_tmpfs = key == "tmpfs"
            || item["type"] == "tmpfs"
            || mount.volume.is_some() && volume["driver_opts"]["type"] == "tmpfs";
        service.mounts.retain(|other| other.target != mount.target);
        for (targets, is_one) in [
            (&mut service.tmpfs, is_tmpfs),
            (&mut service.read_only, is_read_only),
        ] {
            targets.retain(|target| *target != mount.target);
            targets.extend(is_one.then(|| mount.target.clone()));
        }
        service.mounts.push(mount);
        Ok(())
    }

    /// The source and the target of an item of `volumes`, and whether the source is a path.
    fn volume(&self, item: &Value) -> Result<(Option<String>, PathBuf, bool), ScenarioError> {
        if let Some(text) = item.as_str() {
            return Ok(match Vec::from_iter(text.split(':'))[..] {
                [source, target, ..] => (
                    Some(source.to_owned()),
                    target.into(),
                    source.starts_with(['.', '/', '~']),
                ),
                _ => (None, text.into(), false),
            });
        }
        let help = "write SOURCE:TARGET, or a mapping with `type` and `target`";
        let keys: BTreeMap<String, Value> = self.typed(item, help)?;
        if let Some(key) = keys.keys().find(|key| !VOLUME_KEYS.contains(&key.as_str())) {
            let known = VOLUME_KEYS.join(", ");
            return Err(self.invalid(format!("remove `{key}`: a volume has the keys {known}")));
        }
        self.typed::<Option<bool>>(&item["read_only"], "write true or false as `read_only`")?;
        Ok((
            self.typed(&item["source"], help)?,
            self.typed(&item["target"], help)?,
            self.typed::<String>(&item["type"], help)? == "bind",
        ))
    }

    fn mount(&self, item: &Value) -> Result<Mount, ScenarioError> {
        let (source, target, is_file) = match self.path[2] {
            "tmpfs" => (
                None,
                self.text(item)?
                    .split(':')
                    .next()
                    .unwrap_or_default()
                    .into(),
                false,
            ),
            "volumes" => self.volume(item)?,
            kind => {
                let name = self.text(item.get("source").unwrap_or(item))?;
                let file = self.file.top[kind][&name]["file"].as_str();
                let file = file.ok_or_else(|| {
                    let name = self.file.conceal(&format!("`{name}`"));
                    self.file
                        .refuse(&self.path, format!("give {name} a `file` under `{kind}`"))
                })?;
                let folder = PathBuf::from(if kind == "secrets" {
                    "/run/secrets"
                } else {
                    "/"
                });
                (
                    Some(file.to_owned()),
                    folder.join(item["target"].as_str().unwrap_or(&name)),
                    true,
                )
            }
        };
        if is_file
            && source
                .as_ref()
                .is_some_and(|source| source.ends_with(".sock"))
        {
            return Err(self.file.refuse(
                &self.path,
                "remove the socket: a node reaches nothing outside the simulation",
            ));
        }
        let real = |source: &String| match source.strip_prefix("~/").zip(std::env::home_dir()) {
            Some((rest, home)) => home.join(rest),
            None => self.file.folder.join(source),
        };
        Ok(Mount {
            target,
            source: source.as_ref().filter(|_| is_file).map(real),
            volume: source
                .filter(|_| !is_file)
                .map(|name| format!("{}_{name}", self.project)),
        })
    }
}

impl Project {
    /// Tells each service which parts of its writable bind mounts another node has too.
    pub(super) fn find_shared_mounts(&mut self) {
        let mut binds = Vec::new();
        for (index, service) in self.services.iter().enumerate() {
            for (mount, source) in service
                .mounts
                .iter()
                .filter_map(|mount| Some((mount, mount.source.as_ref()?)))
            {
                let real = source
                    .canonicalize()
                    .unwrap_or_else(|_| source.components().collect());
                let name = inputs::relative(source, &self.file.folder)
                    .unwrap_or_else(|| source.display().to_string());
                binds.push((
                    index,
                    mount.target.clone(),
                    real,
                    self.file.conceal(&format!("`{name}`")),
                ));
            }
        }
        for (index, target, source, name) in &binds {
            let (own, mut parts) = (&self.services[*index], SortedMap::new());
            let others = binds
                .iter()
                .filter(|other| other.0 != *index || own.replicas > 1);
            for (other, _, other_source, _) in others.filter(|_| !own.read_only.contains(target)) {
                let whole = source.starts_with(other_source).then_some(Path::new(""));
                if let Some(part) = whole.or(other_source.strip_prefix(source).ok()) {
                    parts.entry(part).or_insert(*other);
                }
            }
            let shared = Vec::from_iter(parts.into_iter().map(|(part, other)| Shared {
                target: target.clone(),
                part: part.to_owned(),
                name: match other == *index {
                    true => format!("{name}, which all replicas of `{}` have", own.name),
                    false => format!("{name}, which `{}` has too", self.services[other].name),
                },
            }));
            self.services[*index].shared.extend(shared);
        }
    }

    pub(super) fn check_volumes(&self) -> Result<(), ScenarioError> {
        let mut users = SortedMap::new();
        for service in &self.services {
            for volume in service
                .mounts
                .iter()
                .filter_map(|mount| mount.volume.as_ref())
            {
                let other = users
                    .insert(volume, &service.name)
                    .filter(|other| **other != service.name);
                if let Some(other) = other.or((service.replicas > 1).then_some(&service.name)) {
                    let volume = self.file.conceal(&format!("`{volume}`"));
                    let help = format!(
                        "nodes share no disk, and `{other}` has the volume {volume} too: give each its own"
                    );
                    return Err(self
                        .file
                        .refuse(&["services", &service.name, "volumes"], help));
                }
            }
        }
        Ok(())
    }
}
