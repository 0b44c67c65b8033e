//! The keys of a service. Each is simulated, passed over, or refused.

use netsplit::sorted::SharedSort;
use netsplit_format::source::nearest;
use netsplit_testbed::scenario::ScenarioError;
use serde::de::DeserializeOwned;
use serde_norway::Value;

use super::budget::size_of_value;
use super::file::{File, text_of};
use super::scalars::{self, bytes};
use crate::container::health::{HealthSettings, nanoseconds};
use crate::container::service::{Condition, Restart, Service, signal_number};

/// The keys that have no meaning here: they are about the host, its resources or its protection.
const PASSED_OVER: &str = "annotations attach blkio_config cap_add cap_drop cgroup cgroup_parent cpu_count cpu_percent cpu_period \
    cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset credential_spec develop device_cgroup_rules dns dns_opt dns_search \
    domainname expose group_add isolation label_file labels logging mac_address mem_reservation mem_swappiness memswap_limit \
    oom_kill_disable oom_score_adj pids_limit platform ports privileged pull_policy pull_refresh_after read_only runtime security_opt \
    stdin_open sysctls ulimits userns_mode uts volume_driver";
/// The keys that give a container something of the host or of another container. Most programs run without it.
const UNSIMULATED: [&str; 7] = [
    "devices",
    "external_links",
    "gpus",
    "ipc",
    "models",
    "pid",
    "umask",
];
/// The other keys, for the message about an unknown one.
const SIMULATED: &str = "build command configs container_name depends_on deploy entrypoint env_file environment extends extra_hosts \
    healthcheck hostname image init links mem_limit network_mode networks post_start pre_start pre_stop profiles restart scale secrets \
    shm_size stop_grace_period stop_signal storage_opt tmpfs tty user volumes volumes_from working_dir";

const MOST_REPLICAS: u32 = 250;

/// Whether a key of a service has no effect on a run.
pub(super) fn is_passed_over(key: &str) -> bool {
    key.starts_with("x-") || PASSED_OVER.split_whitespace().any(|known| known == key)
}

/// The items of a list, or else the value by itself.
pub(super) fn listed(value: &Value) -> &[Value] {
    value
        .as_sequence()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Reads one key of a service.
pub(super) struct Reader<'a> {
    pub(super) file: &'a File,
    pub(super) project: &'a str,
    pub(super) path: [&'a str; 3],
    pub(super) value: &'a Value,
}

/// Reads a service of the project with this name.
pub(super) fn read(file: &File, project: &str, name: &str) -> Result<Service, ScenarioError> {
    let mut service = Service {
        name: name.to_owned(),
        names: vec![name.to_owned()],
        replicas: 1,
        ..Service::default()
    };
    let keys = file.service(name)?;
    let size: usize = keys.values().map(size_of_value).sum();
    let mut keys = Vec::from_iter(keys.iter().filter(|(_, value)| !value.is_null()));
    // An env file can use the values of `environment`, wherever that stands.
    // `deploy` overrides `restart` and `mem_limit`.
    keys.shared_sort_by_key(|(key, _)| *key == "env_file" || *key == "deploy");
    for (key, value) in keys {
        let path = ["services", name, key.as_str().unwrap_or_default()];
        Reader {
            file,
            project,
            path,
            value,
        }
        .read(&mut service)?;
    }
    let variables = service
        .environment
        .iter()
        .map(|(name, value)| name.len() + value.len());
    file.spend((size + variables.sum::<usize>()) * service.replicas as usize)?;
    if service.image.is_empty() {
        let help = "give it an `image`, or a `build`";
        (service.is_built).ok_or_else(|| file.invalid(&["services", name], help))?;
        service.image = format!("{project}-{name}");
    }
    Ok(service)
}

impl Reader<'_> {
    pub(super) fn invalid(&self, help: impl Into<String>) -> ScenarioError {
        self.file.invalid(&self.path, help)
    }

    pub(super) fn typed<T: DeserializeOwned>(
        &self,
        value: &Value,
        help: &str,
    ) -> Result<T, ScenarioError> {
        T::deserialize(value.clone()).map_err(|_| self.invalid(help))
    }

    pub(super) fn text(&self, value: &Value) -> Result<String, ScenarioError> {
        text_of(value).ok_or_else(|| self.invalid("write a string"))
    }

    /// An empty string, as of a variable that is not set, leaves a setting to the image.
    fn unless_empty(&self) -> Result<Option<String>, ScenarioError> {
        Ok(Some(self.text(self.value)?).filter(|text| !text.is_empty()))
    }

    fn read(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let value = self.value;
        match self.path[2] {
            "image" => service.image = self.text(value)?,
            "build" => service.is_built = true,
            "entrypoint" => service.entrypoint = Some(self.words(value)?),
            "command" => service.command = Some(self.words(value)?),
            "env_file" => self.read_env_files(service)?,
            "environment" => self.read_environment(service)?,
            "user" => service.user = self.unless_empty()?,
            "working_dir" => service.working_dir = self.unless_empty()?,
            "hostname" => service.hostname = self.unless_empty()?,
            "container_name" => service.names.extend(self.unless_empty()?),
            "volumes" | "volumes_from" | "tmpfs" | "secrets" | "configs" | "shm_size"
            | "storage_opt" => self.read_storage(service)?,
            "depends_on" => service.depends_on.extend(self.dependencies()?),
            "links" => {
                let linked = listed(value)
                    .iter()
                    .filter_map(|link| link.as_str()?.split(':').next());
                service
                    .depends_on
                    .extend(linked.map(|name| (name.to_owned(), Condition::Started)));
            }
            "healthcheck" => {
                (service.health, service.health_settings) =
                    (self.health()?, self.health_settings()?);
            }
            "restart" => service.restart = self.restart(value)?,
            "scale" => service.replicas = self.replicas(value)?,
            "deploy" => self.read_deploy(service)?,
            "post_start" => service.post_start = self.hooks()?,
            "pre_stop" => service.pre_stop = self.hooks()?,
            "stop_signal" => {
                let number = signal_number(&self.text(value)?);
                service.stop_signal =
                    Some(number.ok_or_else(|| {
                        self.invalid("write a signal such as SIGINT, or its number")
                    })?);
            }
            key if super::networks::KEYS.contains(&key) => {}
            "init" | "tty" | "stop_grace_period" => self.read_process(service)?,
            "mem_limit" => service.memory_limit = self.memory_limit(value)?,
            "profiles" => service.profiles = listed(value).iter().filter_map(text_of).collect(),
            _ => self.read_other(service)?,
        }
        Ok(())
    }

    /// Reads a key that is not simulated.
    fn read_other(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let refuse = |help| Err(self.file.refuse(&self.path, help));
        match (self.path[2], self.value.as_str()) {
            (key, _) if is_passed_over(key) => {}
            ("ipc", Some("" | "none" | "private" | "shareable")) | ("pid", Some("")) => {}
            (key, _) if UNSIMULATED.contains(&key) => service.unsimulated.push(key.to_owned()),
            ("use_api_socket", _) if *self.value == false => {}
            ("use_api_socket", _) => {
                return refuse("remove it: a node reaches nothing outside the simulation");
            }
            ("provider", _) => {
                return refuse(
                    "give the service an `image`: a provider is a program outside the simulation",
                );
            }
            (key, _) => {
                let known = [SIMULATED, PASSED_OVER]
                    .into_iter()
                    .flat_map(str::split_whitespace);
                let help = match nearest(key, &Vec::from_iter(known.chain(UNSIMULATED))) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => "remove it, or begin its name with `x-`".to_owned(),
                };
                let message = format!("`{key}` is not a key of a service");
                return Err(self.file.error(&self.path, message).help(help));
            }
        }
        Ok(())
    }

    fn read_deploy(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let given = |value: &'_ Value| Some(value.clone()).filter(|value| !value.is_null());
        let resources = &self.value["resources"];
        if let Some(replicas) = given(&self.value["replicas"]) {
            service.replicas = self.replicas(&replicas)?;
        }
        if let Some(limit) = given(&resources["limits"]["memory"]) {
            service.memory_limit = self.memory_limit(&limit)?;
        }
        if !resources["reservations"]["devices"].is_null() {
            service
                .unsimulated
                .push("deploy.resources.reservations.devices".to_owned());
        }
        if let Some(policy) = given(&self.value["restart_policy"]) {
            service.restart = self.restart(policy.get("condition").unwrap_or(&"any".into()))?;
        }
        Ok(())
    }

    pub(super) fn words(&self, value: &Value) -> Result<Vec<String>, ScenarioError> {
        match value {
            Value::String(line) => scalars::words(line).map_err(|why| self.invalid(why)),
            list => listed(list).iter().map(|word| self.text(word)).collect(),
        }
    }

    fn dependencies(&self) -> Result<Vec<(String, Condition)>, ScenarioError> {
        let help = "write a list of services, or for each a `condition`: service_started, service_healthy or service_completed_successfully";
        if self.value.is_sequence() {
            let names: Vec<String> = self.typed(self.value, help)?;
            return Ok(Vec::from_iter(
                names.into_iter().map(|name| (name, Condition::Started)),
            ));
        }
        let read = |(name, awaited): (&Value, &Value)| {
            let name = self.text(name)?;
            let condition = match awaited["condition"].as_str() {
                None if awaited.is_null() || awaited.is_mapping() => Condition::Started,
                Some("service_started") => Condition::Started,
                Some("service_healthy") => Condition::Healthy,
                Some("service_completed_successfully") => Condition::Completed,
                _ => return Err(self.file.at_part(self.invalid(help), &self.path, name)),
            };
            Ok((name, condition))
        };
        let all = self.value.as_mapping().ok_or_else(|| self.invalid(help))?;
        all.iter().map(read).collect()
    }

    fn health(&self) -> Result<Option<Vec<String>>, ScenarioError> {
        if self.value["disable"] == true {
            return Ok(Some(Vec::new()));
        }
        let test = self
            .value
            .get("test")
            .filter(|test| !test.is_null())
            .map(|test| match test.as_str() {
                Some(line) => Ok(vec!["CMD-SHELL".to_owned(), line.to_owned()]),
                None => (test
                    .as_sequence()
                    .and_then(|words| words.iter().map(text_of).collect()))
                .ok_or_else(|| {
                    self.invalid("write its `test` as a string, or as a list of strings")
                }),
            });
        test.transpose()
    }

    fn health_settings(&self) -> Result<HealthSettings, ScenarioError> {
        let setting = |key: &str, read: fn(&str) -> Option<i64>, help: &str| match &self.value[key]
        {
            Value::Null => Ok(0),
            value => text_of(value)
                .and_then(|text| read(&text))
                .ok_or_else(|| self.file.invalid(&[&self.path[..], &[key]].concat(), help)),
        };
        let span = |key| setting(key, nanoseconds, "write a duration such as 10s or 1m30s");
        let count = |text: &str| text.parse::<u32>().ok().map(i64::from);
        Ok(HealthSettings {
            timeout: span("timeout")?,
            interval: span("interval")?,
            retries: setting("retries", count, "write a whole number")?,
            start_period: span("start_period")?,
        })
    }

    fn restart(&self, value: &Value) -> Result<Restart, ScenarioError> {
        match self.text(value)?.split(':').next() {
            Some("" | "no" | "none" | "false") => Ok(Restart::Never),
            Some("on-failure") => Ok(Restart::OnFailure),
            Some("always" | "unless-stopped" | "any") => Ok(Restart::Always),
            _ => Err(self.invalid("write no, on-failure, always or unless-stopped")),
        }
    }

    /// As under Docker, 0 and -1 stand for no limit.
    fn memory_limit(&self, value: &Value) -> Result<Option<u64>, ScenarioError> {
        let text = self.text(value)?;
        let limit = bytes(&text).or((text == "-1").then_some(0));
        let limit = limit.ok_or_else(|| self.invalid("write a size such as 512m or 1.5g"))?;
        Ok((limit > 0).then_some(limit))
    }

    fn replicas(&self, value: &Value) -> Result<u32, ScenarioError> {
        let count = self
            .text(value)?
            .parse()
            .ok()
            .filter(|count| *count <= MOST_REPLICAS);
        count.ok_or_else(|| {
            self.invalid(format!(
                "write a number of replicas, at most {MOST_REPLICAS}"
            ))
        })
    }
}
