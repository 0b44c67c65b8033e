//! What the failure of a real server says of itself.

use libtest_mimic::Trial;
use serde_json::Value;

use crate::systems::{NO_SYNC, POWER_LOSS, RUN, TRACE, store};

const NO_NAME_SYNC: (&str, &str) = ("serve\"", "serve no-name-sync\"");

/// Requires these texts in this order.
fn assert_order(mut text: &str, parts: &[&str]) {
    for part in parts {
        let rest = text.split_once(part);
        text = rest.unwrap_or_else(|| panic!("no `{part}` in\n{text}")).1;
    }
}

fn violation_ends_the_run_and_is_announced_before_the_second_one() {
    let folder = store(&[NO_SYNC, POWER_LOSS, ("\"2s\"", "\"1h\"")]);
    let texts = [
        "a second run confirms and explains it",
        "VIOLATED linearizable",
    ];
    let said = folder.expect("replay store.toml", 1, &texts);
    let ended = said
        .split_once("ended at ")
        .and_then(|it| it.1.split_once('.'));
    let seconds = ended.and_then(|it| it.0.parse::<u32>().ok());
    assert!(seconds.is_some_and(|it| it < 5), "{said}");
}

fn power_loss_says_what_it_took_in_the_failure_the_causes_and_the_trace() {
    let folder = store(&[NO_NAME_SYNC, POWER_LOSS]);
    for command in [RUN, "replay store.toml --why", TRACE] {
        folder.expect(
            command,
            1,
            &["loses `log` (", " B): its directory was not synced"],
        );
    }
    let texts = [
        "accused: n1, whose disk lost data",
        "-> n1: GET /k",
        "<- n1: HTTP/1.1 ",
    ];
    folder.expect(RUN, 1, &texts);
    store(&[NO_SYNC, POWER_LOSS]).expect(RUN, 1, &["of `log`", ": it was not synced"]);
}

fn trace_has_the_calls_of_a_request_in_their_order() {
    let trace = store(&[]).expect(TRACE, 0, &[]);
    let request = trace.split_once("PUT /").map_or("", |it| it.1);
    let first = request
        .split_inclusive("the sync of log ends")
        .next()
        .unwrap_or_default();
    assert_order(
        first,
        &[" B to log at 0", "syncs log", "the sync of log ends"],
    );
    assert!(!trace.contains("not flushed"), "{trace}");
}

fn timeline_dates_the_bytes_of_a_request_after_its_invocation() {
    let folder = store(&[]);
    folder.expect("replay store.toml --html page.html", 0, &[]);
    let page = folder.read("page.html");
    let data = page.split_once(r#"<script id="run" type="application/json">"#);
    let data = data.and_then(|(_, rest)| rest.split_once("</script>"));
    let data: Value = serde_json::from_str(data.expect("the page has data").0).expect("it is JSON");
    let rows = |name: &str| data[name].as_array().expect("a list");
    let text = |mark: &Value| data["texts"][mark[3].as_u64()? as usize].as_str();
    let is_request = |mark: &&Value| text(mark).is_some_and(|text| text.starts_with("PUT /"));
    let requests = Vec::from_iter(rows("marks").iter().filter(is_request));
    assert!(!requests.is_empty());
    for request in requests {
        let (at, client) = (request[0].as_u64(), &request[1]);
        let is_its_put = |operation: &Value| {
            let is_open = operation[4][0].as_u64().is_none_or(|end| at <= Some(end));
            let is_put = operation[3]
                .as_str()
                .is_some_and(|text| text.starts_with("put"));
            is_put && operation[1] == *client && operation[2].as_u64() <= at && is_open
        };
        assert!(rows("operations").iter().any(is_its_put), "{request}");
    }
    assert!(rows("marks").is_sorted_by_key(|mark| mark[0].as_u64()));
}

fn state_has_the_durable_and_the_volatile_size_of_each_file() {
    let command = "replay store.toml --state n1 --at 250ms";
    let state = store(&[NO_SYNC]).expect(command, 0, &[]);
    assert_order(
        &state,
        &["durable", "volatile", " 0 B ", " B ", "log: not synced"],
    );
    store(&[NO_NAME_SYNC]).expect(command, 0, &["log: its directory is not synced"]);
}

fn shrinking_says_how_long_it_takes() {
    let texts = ["a run takes ", "the budget pays for", "power_loss"];
    store(&[NO_SYNC, POWER_LOSS]).expect("shrink store.toml --events 300000", 0, &texts);
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        violation_ends_the_run_and_is_announced_before_the_second_one,
        power_loss_says_what_it_took_in_the_failure_the_causes_and_the_trace,
        trace_has_the_calls_of_a_request_in_their_order,
        timeline_dates_the_bytes_of_a_request_after_its_invocation,
        state_has_the_durable_and_the_volatile_size_of_each_file,
        shrinking_says_how_long_it_takes,
    ]
}
