//! Recognises the service that runs tests, and makes the containers in which they run.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::container::service::{Restart, Service};

/// The words in the name of a service that runs tests.
const NAMES: &str = "acceptance cypress e2e integration jest playwright pytest smoke spec specs sut test tester tests";

/// The command lines of test runners.
static RUNNER: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = concat!(
        r"(^|[\s/;&])(pytest|py\.test|unittest|behave|jest|vitest|mocha|gotestsum|nextest|rspec|cucumber|phpunit|bats|newman)(\s|;|$)",
        r"|\b(go|cargo|npm|pnpm|yarn|bun|deno|dotnet|mix|rails|rake|make|mvnw?|gradlew?|playwright|manage\.py)( run)? (test|verify)\b",
        r"|\bnode .*--test\b",
    );
    Regex::new(pattern).expect("the pattern is valid")
});

/// The report that netsplit asks for.
const REPORT: &str = "/node/junit.xml";

pub(crate) fn has_name_of_suite(service: &str) -> bool {
    let mut words = service.split(['-', '_', '.']);
    words.any(|word| NAMES.split(' ').any(|name| word.eq_ignore_ascii_case(name)))
}

pub(crate) fn starts_runner(words: &[String]) -> bool {
    RUNNER.is_match(&words.join(" "))
}

/// Whether a service may be a suite: no other needs it, and it is not meant to stay up.
pub(crate) fn is_candidate<'a>(
    service: &Service,
    all: impl IntoIterator<Item = &'a Service>,
) -> bool {
    service.restart != Restart::Always && service.replicas == 1 && !is_needed(service, all)
}

fn is_needed<'a>(service: &Service, all: impl IntoIterator<Item = &'a Service>) -> bool {
    let mut awaited = all.into_iter().flat_map(|other| &other.depends_on);
    awaited.any(|(name, _)| *name == service.name)
}

/// Whether the compose file itself shows that a service runs tests.
fn is_plainly_suite(service: &Service) -> bool {
    let words = service.entrypoint.iter().chain(&service.command).flatten();
    starts_runner(&Vec::from_iter(words.cloned()))
}

/// Turns the service with this name into the two containers of a suite, and leaves other suites out. With a `command`, a service that is a
/// server stays one, and the suite runs beside it. The error says what would be right.
pub(crate) fn make_suite(
    services: &mut Vec<Service>,
    name: &str,
    command: Option<Vec<String>>,
) -> Result<(), String> {
    let Some(own) = services
        .iter()
        .find(|service| service.name == name)
        .cloned()
    else {
        let names = crate::text::joined(services.iter().map(|service| &service.name), ", ");
        return Err(format!("name one of the services: {names}"));
    };
    let is_needed = is_needed(&own, &*services);
    if is_needed && command.is_none() {
        return Err(format!(
            "other services depend on `{name}`. Name the service that runs the tests, or give the `command` that runs them in a new container of `{name}`"
        ));
    }
    let stays =
        command.is_some() && (is_needed || !has_name_of_suite(name) && !is_plainly_suite(&own));
    let all = services.clone();
    services.retain(|service| match service.name == name {
        true => stays,
        false => {
            let is_alike = service.image == own.image && has_name_of_suite(&service.name);
            !(is_candidate(service, &all) && (is_alike || is_plainly_suite(service)))
        }
    });
    if services.is_empty() {
        return Err(format!(
            "`{name}` is the only service, so faults have nothing to strike"
        ));
    }
    // An entrypoint without a command is the whole command line of the service.
    let is_whole = command.is_some() && own.command.is_none();
    let suite = Service {
        entrypoint: (own.entrypoint.clone()).map(|words| if is_whole { Vec::new() } else { words }),
        command: command.or(own.command.clone()),
        restart: Restart::Never,
        health: Some(Vec::new()),
        replicas: 1,
        is_suite: true,
        ..own
    };
    let first = match stays {
        true => one_off(&suite, "run", services),
        false => suite,
    };
    let second = one_off(&first, "2", services);
    services.extend([first, second]);
    Ok(())
}

/// A further container of a service. As under `docker compose run`, it has none of the service's names and addresses.
fn one_off(service: &Service, suffix: &str, others: &[Service]) -> Service {
    let mut name = format!("{}-{suffix}", service.name);
    while others.iter().any(|other| other.name == name) {
        name = format!("{name}-{suffix}");
    }
    let mut networking = service.networking.clone();
    for attachment in &mut networking.attachments {
        (attachment.aliases, attachment.fixed_addresses) = Default::default();
    }
    Service {
        names: vec![name.clone()],
        name,
        hostname: None,
        networking,
        ..service.clone()
    }
}

/// Adds the variables with which Go runs tests whose results it has cached, and with which pytest and gotestsum write a report. The suite's
/// own settings take precedence.
pub(crate) fn add_variables(words: &[String], variables: &mut Vec<(String, String)>) {
    let texts = variables.iter().flat_map(|(name, value)| [name, value]);
    let has_report = texts
        .chain(words)
        .any(|text| text.to_lowercase().contains("junit"));
    let mut add = |name: &str, word: &str| {
        let own = variables.extract_if(.., |(own, _)| own == name).last();
        let value = own.map_or(word.to_owned(), |(_, own)| format!("{word} {own}"));
        variables.push((name.to_owned(), value));
    };
    add("GOFLAGS", "-count=1");
    if !has_report {
        add("PYTEST_ADDOPTS", &format!("--junitxml={REPORT}"));
        add("GOTESTSUM_JUNITFILE", REPORT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runners_are_told_from_servers() {
        let starts = |line: &str| starts_runner(&[line.to_owned()]);
        for line in [
            "python -m pytest -q",
            "sh -c ./wait.sh && npm run test:e2e",
            "/go/bin/gotestsum",
            "node --test",
        ] {
            assert!(starts(line), "{line}");
        }
        for line in [
            "npm start",
            "redis-server --test-memory 1",
            "go run ./cmd/latest",
            "sh -c test -f ready",
            "jester",
        ] {
            assert!(!starts(line), "{line}");
        }
        assert!(has_name_of_suite("API_e2e") && !has_name_of_suite("attestation"));
    }
}
