//! The keys of a service. Each is simulated, passed over, or refused.

use std::path::PathBuf;

use netsplit::sorted::SharedSort;
use netsplit_format::source::shell_words;
use netsplit_testbed::scenario::ScenarioError;
use serde::de::DeserializeOwned;
use serde_norway::Value;

use super::budget::size_of_value;
use super::file::{File, as_mapping, read_variables, text_of};
use super::inputs::InputKind;
use crate::container::health::{HealthSettings, nanoseconds};
use crate::container::service::{Condition, Restart, Service, signal_number};

/// The keys that have no meaning here: they are about the host, its resources or its protection.
const PASSED_OVER: &str = "annotations attach blkio_config cap_add cap_drop cgroup cgroup_parent cpu_count cpu_percent cpu_period \
    cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset develop dns dns_opt dns_search domainname expose group_add isolation \
    label_file labels logging mac_address mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj pids_limit \
    platform ports privileged pull_policy read_only runtime security_opt stdin_open sysctls \
    ulimits userns_mode";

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

/// The bytes of a size as Docker writes it, such as `512m`, `1.5GB` or `2 GiB`. Each unit is a power of 1,024.
pub(super) fn bytes(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let is_unit = |prefix: &&str| {
        ["", "b", "ib"]
            .map(|end| format!("{prefix}{end}"))
            .contains(&unit.to_owned())
    };
    let power = ["", "k", "m", "g", "t", "p"].iter().position(is_unit)?;
    let number: f64 = number.trim_end().parse().ok()?;
    (number >= 0.0).then(|| (number * (1_u64 << (10 * power)) as f64) as u64)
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
    // `environment` overrides `env_file`, wherever it stands.
    keys.shared_sort_by_key(|(key, _)| *key != "env_file");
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
        service
            .build
            .as_ref()
            .ok_or_else(|| file.invalid(&["services", name], help))?;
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

    fn read(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let value = self.value;
        match self.path[2] {
            "image" => service.image = self.text(value)?,
            "build" => service.build = Some(self.build()),
            "entrypoint" => service.entrypoint = Some(self.words()?),
            "command" => service.command = Some(self.words()?),
            "env_file" => self.read_env_files(service)?,
            "environment" => self.read_environment(service)?,
            "user" => service.user = Some(self.text(value)?),
            "working_dir" => service.working_dir = Some(self.text(value)?),
            "hostname" => service.hostname = Some(self.text(value)?),
            "container_name" => service.names.push(self.text(value)?),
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
            "deploy" => {
                if let Some(replicas) = value.get("replicas") {
                    service.replicas = self.replicas(replicas)?;
                }
                if let Some(limit) = value["resources"]["limits"].get("memory") {
                    service.memory_limit = self.memory_limit(limit)?;
                }
                if let Some(policy) = value.get("restart_policy") {
                    service.restart =
                        self.restart(policy.get("condition").unwrap_or(&"any".into()))?;
                }
            }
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
            key if is_passed_over(key) => {}
            _ => {
                let help = "remove it: each service is a machine of its own, with its own address, processes and disk";
                return Err(self.file.refuse(&self.path, help));
            }
        }
        Ok(())
    }

    /// The arguments of `docker build`.
    fn build(&self) -> String {
        let context = self.value.as_str().or(self.value["context"].as_str());
        let context = self
            .file
            .folder
            .join(context.unwrap_or("."))
            .components()
            .collect::<PathBuf>();
        let word = |path: &PathBuf| netsplit_format::source::shell_word(&path.to_string_lossy());
        let file = self.value["dockerfile"]
            .as_str()
            .map(|name| format!("-f {} ", word(&context.join(name))));
        file.unwrap_or_default() + &word(&context)
    }

    fn words(&self) -> Result<Vec<String>, ScenarioError> {
        match self.value {
            // A shell would end the command at a `#`, and Compose does not.
            Value::String(line) => {
                let words =
                    shell_words(&line.replace('#', "\0")).map_err(|why| self.invalid(why))?;
                Ok(words.iter().map(|word| word.replace('\0', "#")).collect())
            }
            list => listed(list).iter().map(|word| self.text(word)).collect(),
        }
    }

    fn read_env_files(&self, service: &mut Service) -> Result<(), ScenarioError> {
        for item in listed(self.value) {
            let path = self
                .file
                .folder
                .join(self.text(item.get("path").unwrap_or(item))?);
            if path.exists() || item["required"] != false {
                let source = self.file.read_named(&path, |why| self.invalid(why))?;
                self.file.note_file(InputKind::EnvFile, &source);
                let lookup = |name: &str| self.file.variable(name);
                read_variables(
                    &source,
                    (&lookup, &self.file.used),
                    &mut service.environment,
                )?;
            }
        }
        for (name, value) in &service.environment {
            self.file.used.values.add(name, value);
        }
        Ok(())
    }

    fn read_environment(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let invalid = || self.invalid("write a list of NAME=value, or a mapping");
        let Value::Mapping(pairs) = as_mapping(self.value.clone()) else {
            return Err(invalid());
        };
        if self.value.is_sequence() && !listed(self.value).iter().all(Value::is_string) {
            return Err(invalid());
        }
        for (name, value) in pairs {
            let name = text_of(&name).ok_or_else(invalid)?;
            let value = match value {
                Value::Null => None,
                value => Some(text_of(&value).ok_or_else(invalid)?),
            };
            let value = value.or_else(|| self.file.variable(&name));
            self.file.spend(value.as_ref().map_or(0, String::len))?;
            self.file
                .used
                .values
                .add_derived(&name, value.as_deref().unwrap_or_default());
            service.environment.extend(value.map(|value| (name, value)));
        }
        Ok(())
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
            let condition = match awaited["condition"].as_str() {
                Some("service_started") => Condition::Started,
                Some("service_healthy") => Condition::Healthy,
                Some("service_completed_successfully") => Condition::Completed,
                _ => return Err(self.invalid(help)),
            };
            Ok((self.typed(name, help)?, condition))
        };
        let all = self.value.as_mapping().ok_or_else(|| self.invalid(help))?;
        all.iter().map(read).collect()
    }

    fn health(&self) -> Result<Option<Vec<String>>, ScenarioError> {
        if self.value["disable"] == true {
            return Ok(Some(Vec::new()));
        }
        let test = self.value.get("test").map(|test| match test.as_str() {
            Some(line) => Ok(vec!["CMD-SHELL".to_owned(), line.to_owned()]),
            None => self.typed(
                test,
                "write its `test` as a string, or as a list of strings",
            ),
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
            Some("no" | "none" | "false") => Ok(Restart::Never),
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
