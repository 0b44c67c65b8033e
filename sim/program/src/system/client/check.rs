//! Checks of `[options.client]`, so that a mistake in a template is an error of the file.

use netsplit::kv::{self, Key};
use netsplit_testbed::Source;
use netsplit_testbed::scenario::{ScenarioError, Setup};

use super::meaning::{Reading, Values};
use super::{caller, http};
use crate::file::place;
use crate::system::description::{Description, error_at, invalid};
use crate::system::operation::{Data, Request};
use crate::system::options::Exchange;
use crate::system::templates::{check_expression, render};

/// The most bytes of `padding` in one request, and in the open requests of all clients.
const MOST_PADDING: u32 = 16 << 20;
const MOST_PADDING_OF_ALL: u32 = 256 << 20;

const VALUE: kv::Value = kv::Value { name: 1, bytes: 1 };

/// A request of each operation, and of each form that a template may tell apart.
fn samples() -> [Request; 6] {
    [
        kv::Request::Get(Key(0)).into(),
        kv::Request::Put(Key(0), VALUE).into(),
        kv::Request::Delete(Key(0)).into(),
        kv::Request::Cas(Key(0), None, VALUE).into(),
        kv::Request::Cas(Key(0), Some(VALUE), VALUE).into(),
        Request::Insert(Key(0), VALUE),
    ]
}

pub(in crate::system) fn check(source: &Source, system: &Description) -> Result<(), ScenarioError> {
    let client = &system.options.client;
    let ways = [
        client.http != 0,
        client.redis != 0,
        !client.command.is_empty(),
        system.drivers.is_some(),
    ];
    if ways.iter().filter(|it| **it).count() != 1 {
        let help = "under [options.client], set one of `http = PORT`, `redis = PORT` and `command = \"program\"`";
        return Err(error_at(
            source,
            &["client"],
            "the clients need one way to ask the servers",
        )
        .help(help));
    }
    for (name, exchange) in client.exchanges() {
        match *exchange == Exchange::default() {
            true => {}
            false if client.port() == 0 => {
                return Err(invalid(
                    source,
                    &["client", name],
                    "a client with a `command` makes its own requests: remove this one",
                ));
            }
            false => check_exchange(source, system, name, exchange)?,
        }
    }
    Ok(())
}

/// Checks that the clients can do an operation that the scenario asks for.
pub(in crate::system) fn check_operation(
    source: &Source,
    system: &Description,
    name: &str,
) -> Result<(), ScenarioError> {
    let (client, is_register) = (
        &system.options.client,
        system.options.data() == Data::Registers,
    );
    if name != "get" && is_register == (name == "add") {
        let at = place(source, &["workload", "mix", name])
            .or_else(|| place(source, &["options", "guarantees"]));
        let help = match is_register {
            true => {
                "`add` is for `eventual_set` and `eventual_counter`; use get, put, delete and cas"
            }
            false => "sets and counters have `get` and `add`",
        };
        return Err(ScenarioError::new(
            source,
            at,
            format!("no guarantee of this scenario checks `{name}`"),
        )
        .help(help));
    }
    let mut missing = client
        .exchanges()
        .into_iter()
        .filter(|it| it.1.request.is_empty());
    if client.port() != 0 && missing.any(|it| it.0 == name) {
        let why = if name == "get" {
            "every run ends with reads"
        } else {
            "the workload has this operation"
        };
        let error = error_at(
            source,
            &["client", name],
            format!("the clients have no request for `{name}`"),
        );
        return Err(error.help(format!(
            "{why}: write {name} = \"...\" under [options.client]"
        )));
    }
    Ok(())
}

/// Checks that the values fit into memory, if one of these operations sends `padding`.
pub(in crate::system) fn check_padding(
    source: &Source,
    system: &Description,
    setup: &Setup,
    operations: &[&str],
) -> Result<(), ScenarioError> {
    let most = MOST_PADDING.min(MOST_PADDING_OF_ALL / setup.workload.clients.max(1));
    let mut exchanges = system.options.client.exchanges().into_iter();
    let padded = exchanges.find(|it| operations.contains(&it.0) && caller::is_padded(it.1));
    let Some((name, _)) = padded.filter(|_| setup.largest_value() > most) else {
        return Ok(());
    };
    let key = match setup.workload.value_bytes > most {
        true => "value",
        false => "other_values",
    };
    let message = format!("values of this size are too large for the `padding` of `{name}`");
    let error = ScenarioError::new(source, place(source, &["workload", key]), message);
    Err(error.help(format!("at most {}KiB with these clients", most >> 10)))
}

fn check_exchange(
    source: &Source,
    system: &Description,
    name: &str,
    exchange: &Exchange,
) -> Result<(), ScenarioError> {
    let is_http = system.options.client.http != 0;
    if !is_http && (!exchange.body.is_empty() || !exchange.headers.is_empty()) {
        return Err(invalid(
            source,
            &["client", name],
            "`body` and `headers` are for HTTP",
        ));
    }
    let values = Values {
        data: system.options.data(),
        bytes: 1,
    };
    let wrong = |key: &[&str], help| invalid(source, &[&["client", name], key].concat(), help);
    for request in samples().iter().filter(|it| it.operation() == Some(name)) {
        for server in &system.asked {
            let variables = caller::variables(system, request, *server, values);
            for (key, template) in exchange.templates() {
                render(template, &variables).map_err(|help| wrong(&key, help))?;
            }
            caller::encode(system, exchange, &variables, ("", None))
                .map_err(|(key, help)| wrong(&[key], help))?;
        }
    }
    let (status, headers, body) = (200, [].into(), Vec::new());
    let reading = match is_http {
        true => Reading::of_http(
            &http::Response {
                status,
                headers,
                body,
            },
            name,
        ),
        false => Reading::of_redis(&[], &[], name),
    };
    let expressions = [
        ("value", &exchange.value),
        ("ok", &exchange.ok),
        ("failed", &exchange.failed),
        ("swapped", &exchange.swapped),
    ];
    for (key, text) in expressions.into_iter().filter(|it| !it.1.is_empty()) {
        let checked = match text.contains("{{") {
            true => Err("write an expression without braces, such as \"json.value\"".to_owned()),
            false => check_expression(text, &reading.variables),
        };
        checked.map_err(|help| wrong(&[key], help))?;
    }
    Ok(())
}
