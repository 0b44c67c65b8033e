//! Options turn no check off in silence: a bound follows from them, or a message names the values that turn the check on.
#![cfg(feature = "modes")]

use netsplit::{Config, Mode, Span};
use netsplit_raft::Raft;
use netsplit_sibling_quorum::SiblingQuorum;
use netsplit_testbed::scenario::{Contract, Scenario, Source};
use serde_json::{Value, json};

use crate::ineffective_scenarios::{scenario, summary};
use crate::mode_list::map_modes;

fn contract<M: Mode>(options: &Value) -> Option<Contract> {
    let options: M::Options = serde_json::from_value(options.clone()).ok()?;
    (M::EXTRAS.validate)(&options).ok()?;
    let servers = M::SERVERS
        .iter()
        .flat_map(|class| class.names(3.clamp(*class.number.start(), *class.number.end())));
    let servers = servers.collect();
    Some(Contract::of::<M>(&Config { servers, options }))
}

/// Other values for each option, with its JSON pointer.
fn variations(value: &Value, pointer: &str) -> Vec<(String, Value)> {
    let values = match value {
        Value::Object(table) => {
            let below = |(key, it)| variations(it, &format!("{pointer}/{key}"));
            return table.iter().flat_map(below).collect();
        }
        Value::Bool(it) => vec![json!(!it)],
        Value::Number(_) => vec![json!(1), json!(20_000)],
        Value::String(_) => vec![json!("100ms"), json!("1s..2s"), json!("1h")],
        Value::Array(_) => vec![json!(["n1"])],
        Value::Null => Vec::new(),
    };
    let with_pointer = |it| (pointer.to_owned(), it);
    values.into_iter().map(with_pointer).collect()
}

fn set(options: &mut Value, pointer: &str, value: &Value) {
    *options.pointer_mut(pointer).expect(pointer) = value.clone();
}

/// The options after a user has done what a message says.
fn follow(text: &str, options: &Value) -> Value {
    let (_, advice) = text.split_once(". Set ").expect(text);
    let mut options = options.clone();
    for line in advice.split('`').skip(1).step_by(2) {
        let (name, value) = line.split_once(" = ").expect(text);
        assert!(text.contains(&format!("`{name}`")), "no cause: {text}");
        let value = serde_json::from_str(value).expect(text);
        set(
            &mut options,
            &format!("/{}", name.replace('.', "/")),
            &value,
        );
    }
    options
}

/// Follows the advice for all pairs of changed options. Returns the guarantees that were off.
fn follow_all_advice<M: Mode>(_: &M) -> (&'static str, Vec<&'static str>) {
    let defaults = serde_json::to_value(M::Options::default()).expect("options are data");
    let mut changes = variations(&defaults, "");
    changes.retain(|(pointer, value)| {
        let mut options = defaults.clone();
        set(&mut options, pointer, value);
        serde_json::from_value::<M::Options>(options).is_ok()
    });
    let mut names = Vec::new();
    for (index, one) in changes.iter().enumerate() {
        for other in &changes[index..] {
            let mut options = defaults.clone();
            set(&mut options, &one.0, &one.1);
            set(&mut options, &other.0, &other.1);
            for off in contract::<M>(&options).map_or(Vec::new(), |it| it.disabled) {
                let after = contract::<M>(&follow(&off.text, &options)).expect(&off.text);
                let is_on = !after.disabled_guarantees.contains(&off.guarantee);
                assert!(is_on, "{}, {one:?}, {other:?}: {}", M::NAME, off.text);
                names.push(off.guarantee);
            }
        }
    }
    names.sort_unstable();
    names.dedup();
    (M::NAME, names)
}

#[test]
fn advice_turns_the_check_on_in_every_mode() {
    let found = map_modes!(follow_all_advice).map(|(mode, names)| (mode, names.join(" ")));
    let of_zone_sync = "last_write_wins monotonic no_needless_refusals rate_limit read_your_writes session_affinity";
    let expected = [
        ("raft", "available prompt"),
        ("ravel", ""),
        ("sibling_quorum", "available prompt"),
        ("session_data", ""),
        ("sticky_session", "prompt"),
        ("zone_sync", of_zone_sync),
        ("caspaxos", ""),
    ];
    assert_eq!(found, expected.map(|(mode, it)| (mode, it.to_owned())));
}

fn texts(mix: &str, options: &str) -> Vec<String> {
    let text = format!(
        "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '20s'\noptions = {{ {options} }}\n\
         workload = {{ clients = 3, rate = '20/s', mix = {{ {mix} }} }}"
    );
    let scenario = Scenario::<Raft>::read(&Source::new("mine.toml", text));
    let disabled = scenario.expect("it is valid").setup.contract.disabled;
    disabled.into_iter().map(|it| it.text).collect()
}

#[test]
fn message_names_operations_cause_and_remedy() {
    for (options, expected) in [
        (
            "election = '1s..2s', heartbeat = '200ms'",
            "`available` is not checked for `members` and `lead`, since `give_up` (5s) is shorter than 10s. Set `give_up = \"10s\"`.",
        ),
        (
            "session_ttl_entries = 100, batch = 64",
            "`available` is not checked for `put`, `delete` and `cas`, since `session_ttl_entries` (100) is less than 500. Set `session_ttl_entries = 500`.",
        ),
        (
            "follower_reads = true",
            "`prompt` is not checked, since `follower_reads` is true. Set `follower_reads = false`.",
        ),
    ] {
        assert_eq!(texts("put = 9, lead = 1", options), [expected]);
    }
    assert_eq!(
        texts("put = 1", "window = 1, give_up = '400ms'")[0],
        "`available` is not checked, since `window` (1) is less than 2 and `give_up` (400ms) is shorter than 2s. Set `window = 2` and `give_up = \"2s\"`."
    );
}

#[test]
fn operations_that_the_workload_lacks_are_not_mentioned() {
    assert!(texts("put = 1", "election = '1s..2s'").is_empty());
    assert!(texts("get = 1", "session_ttl_entries = 100").is_empty());
}

#[test]
fn one_of_two_options_that_are_too_small_together_is_raised() {
    let contract = contract::<SiblingQuorum>(&json!({ "batch": 4, "window": 4 }));
    let text = &contract.expect("they are valid").disabled[0].text;
    assert!(
        text.ends_with(" = 8`.") && !text.contains(" and "),
        "{text}"
    );
}

#[test]
fn starved_client_is_found_with_short_timeouts_and_sessions() {
    for option in [
        "give_up = '400ms'",
        "retry = '600ms..1200ms'",
        "session_ttl_entries = 100",
    ] {
        let with = |bug| summary(&scenario("raft", 3, &format!("{bug}\noptions.{option}")));
        assert_eq!(with("").first_failing, None, "{option}");
        let failure = format!("{:?}", with("bug = 'starves_clients'").first_failing);
        assert!(failure.contains("available"), "{option}: {failure}");
    }
}

#[test]
fn very_long_timeout_is_no_bound() {
    fn needed<M: Mode>() -> Span {
        let contract = contract::<M>(&json!({ "client": { "give_up": "10h" } }));
        contract.expect("it is valid").fault_free_time
    }
    assert!(needed::<netsplit_sticky_session::StickySession>() < Span::secs(600));
    assert!(needed::<netsplit_session_data::SessionData>() < Span::secs(600));
}
