//! The input formats, and the errors for malformed input.

use insta::assert_snapshot;

use super::*;

const LINES: &str = "
    0 invoke write 1
    0 ok write 1
    1 invoke read
    1 ok read 1
";

/// The error message for a malformed file.
#[track_caller]
pub(super) fn error_for(model: Model, text: &str) -> String {
    let Err(problem) = check_as(&Source::new("history.edn", text), model, BUDGET) else {
        panic!("it was read");
    };
    diagnostic::plain(&problem)
}

#[test]
fn history_is_read_from_edn_json_and_logs() {
    let edn = events(LINES);
    let log = "
INFO  jepsen.core - Everything is set up
INFO  jepsen.util - 0\t:invoke\t:write\t1
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 0\t:ok\t:write\t1
2026-01-01 10:00:00,000{GMT}\tINFO\t[worker 1] jepsen.util: 1\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:ok\t:read\t1
";
    let json = r#"
{"process": 0, "type": "invoke", "f": "write", "value": 1, "time": 1.5}
{"process": 0, "type": "ok", "f": "write", "value": 1}
{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"ok","f":"read","value":1}
"#;
    let tagged = edn.replace('{', "#jepsen.history.Op{:index 7, :error [:a \"]\"], ");
    for text in [
        edn.clone(),
        format!("; by hand\n[{edn}]"),
        format!("({edn} #_{{:not \"there\"}})"),
        tagged,
        log.to_owned(),
        json.to_owned(),
        format!("[{}]", json.trim().replace("}\n", "},\n")),
    ] {
        assert_holds(&REGISTER, &text);
        // Each format is parsed, and not ignored.
        let wrong = text.replace(":read\t1", ":read\t2");
        let wrong = wrong.replace(":f :read, :value 1", ":f :read, :value 2");
        let wrong = wrong.replace(r#""f":"read","value":1"#, r#""f":"read","value":2"#);
        assert_violated(&REGISTER, &wrong);
    }
}

#[test]
fn nemesis_events_are_ignored() {
    let anomaly = "{:process :nemesis, :type :info, :f :partition, :value [:n1 :n2]}\n";
    assert_holds(&REGISTER, &format!("{anomaly}{}{anomaly}", events(LINES)));
}

#[test]
fn process_is_a_number_or_a_name() {
    for name in ["17", "0.0", "\"a client\""] {
        let event = |kind, f, value| {
            format!(r#"{{"process": {name}, "type": "{kind}", "f": "{f}", "value": {value}}}"#)
        };
        let write = [event("invoke", "write", 1), event("ok", "write", 1)].join("\n");
        let read = |value| [event("invoke", "read", 0), event("ok", "read", value)].join("\n");
        assert_holds(&REGISTER, &format!("{write}\n{}", read(1)));
        assert_violated(&REGISTER, &format!("{write}\n{}", read(2)));
    }
}

#[test]
fn key_stands_before_the_value_or_in_its_own_field() {
    let pairs = events(
        "0 invoke write [7 1]
         0 ok write [7 1]
         1 invoke read [8 nil]
         1 ok read [8 nil]
         1 invoke cas [7 [1 2]]
         1 ok cas [7 [1 2]]
         1 invoke read #jepsen.independent.MapEntry[7 nil]
         1 ok read [7 2]",
    );
    assert_acquitted(&CAS_REGISTER, &pairs);
    assert_violated(&CAS_REGISTER, &pairs.replace("[8 nil]", "[7 nil]"));
    let maps = r#"
{:process 0, :type :invoke, :f :put, :key "a", :value "x"}
{:process 0, :type :ok, :f :put, :key "a", :value "x"}
{:process 0, :type :invoke, :f :get, :key "b", :value nil}
{:process 0, :type :ok, :f :get, :key "b", :value ""}
"#;
    assert_acquitted(&KV, maps);
    assert_violated(&KV, &maps.replace("\"b\"", "\"a\""));
}

#[test]
fn number_may_have_any_size() {
    let large = "184467440737095516160000";
    let lines = LINES
        .replace('1', large)
        .replace(&format!("{large} "), "1 ");
    assert_holds(&REGISTER, &events(&lines));
    let other = events(&lines).replacen(
        &format!("read, :value {large}"),
        "read, :value 184467440737095516160001",
        1,
    );
    assert_violated(&REGISTER, &other);
}

#[test]
fn unknown_event_type_is_rejected_with_a_suggestion() {
    let text = events(LINES).replace(":ok, :f :write", ":okay, :f :write");
    assert_snapshot!(error_for(&REGISTER, &text), @"
    error: `okay` is not a type of event
     --> history.edn:2:20
      |
    2 | {:process 0, :type :okay, :f :write, :value 1}
      |                    ^^^^^ did you mean `ok`?
      |
    help: known: invoke, ok, fail, info
    ");
}

#[test]
fn operation_of_another_model_is_rejected() {
    let text = events(LINES).replace(":read", ":cas");
    assert_snapshot!(error_for(&REGISTER, &text), @"
    error: `cas` is not a known operation of the model `register`
     --> history.edn:3:32
      |
    3 | {:process 1, :type :invoke, :f :cas, :value nil}
      |                                ^^^^ an operation of `--model cas-register`
      |
    help: known: read, write
    ");
}

#[test]
fn unclosed_bracket_is_reported_with_its_position() {
    let text = format!("[{}", events(LINES));
    assert_snapshot!(error_for(&REGISTER, &text), @"
    error: `[` is never closed
     --> history.edn:1:1
      |
    1 | [{:process 0, :type :invoke, :f :write, :value 1}
      | ^ here
      |
    help: is the file cut short? `]` is missing
    ");
}

#[test]
fn response_without_invocation_is_rejected() {
    let text = events("0 invoke read\n0 ok read nil\n0 ok read nil");
    assert_snapshot!(error_for(&REGISTER, &text), @"
    error: process 0 has a response, but no open invocation
     --> history.edn:3:1
      |
    3 | {:process 0, :type :ok, :f :read, :value nil}
      | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^ here
      |
    help: an :ok or :fail follows an :invoke of the same process
    ");
}

#[test]
fn malformed_input_is_rejected_without_a_panic() {
    for text in [
        "]",
        "{",
        "{:process}",
        "[1 2 3]",
        "\"",
        "#",
        "#_",
        "##",
        "\\",
        "{\"process\" 0}",
        "(]",
        "{:a 1, :b",
        "hello",
        "{:process 0, :type :invoke}",
        "{:process 0, :type 3, :f :read}",
        "é}",
        "#{é",
        "{\"a\"é",
        "{:process 0, :type :invoke, :f 3}",
        "{:process 0, :type :invoke, :f :cas, :value 3}",
        "{:process 0, :type :invoke, :f :read} {:process 0, :type :invoke, :f :read}",
        "{:process 0, :type :invoke, :f :read, :value [1 nil]} {:process 1, :type :invoke, :f :read}",
    ] {
        let source = Source::new("history", text);
        assert!(check_as(&source, &CAS_REGISTER, BUDGET).is_err(), "{text}");
    }
    error_for(&REGISTER, &"[".repeat(100_000));
    error_for(&REGISTER, &"#a ".repeat(100_000));
}

#[test]
fn result_of_an_empty_history_is_unknown() {
    for text in [
        "",
        "[]",
        "; nothing",
        "{:process 0, :type :invoke, :f :read}",
    ] {
        assert!(found(&REGISTER, text).is_valid().is_none(), "{text}");
    }
}

#[test]
fn process_named_by_keyword_is_a_client_unless_it_is_a_nemesis() {
    let read_by = |process| {
        events(&format!(
            "0 invoke write 1\n0 ok write 1\n{process} invoke read\n{process} ok read 2"
        ))
    };
    assert_violated(&REGISTER, &read_by(":c1"));
    assert_acquitted(&REGISTER, &read_by(":nemesis"));
    assert_acquitted(
        &REGISTER,
        &(events(":monitor invoke start\n:monitor info start") + &read_by(":clock-nemesis")),
    );
}

#[test]
fn response_to_another_operation_or_key_is_rejected() {
    for (lines, cause) in [
        (
            "0 invoke write 1\n0 ok read 2",
            "another `f` than its invocation in line 1",
        ),
        (
            "0 invoke read nil :key 1\n0 ok read nil :key 2",
            "another key than",
        ),
        (
            "0 invoke read [1 nil]\n0 ok read [2 nil]",
            "for key 2, and its invocation for 1",
        ),
    ] {
        let error = error_for(&REGISTER, &events(lines));
        assert!(error.contains(cause), "{error}");
    }
    assert_acquitted(
        &REGISTER,
        &events("0 invoke read [[a 1] nil]\n0 ok READ [[a, 1] nil]"),
    );
}
