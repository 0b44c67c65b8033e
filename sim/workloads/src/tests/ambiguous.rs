//! Histories that can be read in several ways: the result is right, or a note names the assumption.

use super::formats::report;
use super::parse::error_for;
use super::*;

/// Operations of Porcupine on one key, one after another: the fields of each input, and its output.
fn porcupine(operations: &[(&str, &str)]) -> String {
    let line = |((input, output), time): (&(&str, &str), u32)| {
        format!(
            r#"{{"Input":{{"Key":"k",{input}}},"Call":{time},"Output":{output},"Return":{time}}}"#
        )
    };
    operations.iter().zip(0..).map(line).collect()
}

const PUT: &str = r#""Op":"put","Value":1"#;
const CAS: &str = r#""Op":"cas","Old":1,"New":2"#;
const GET: &str = r#""Op":"get""#;

#[track_caller]
fn assert_reports(model: Model, text: &str, part: &str) {
    let report = report(model, text);
    assert!(report.contains(part), "{report}");
}

#[test]
fn porcupine_fields_of_a_cas_do_not_discard_reads() {
    for field in ["Ok", "Swapped"] {
        let read = |value| {
            let unset = format!(r#"{{"{field}":false,"Value":{value}}}"#);
            let set = format!(r#"{{"{field}":true}}"#);
            porcupine(&[(PUT, &unset), (CAS, &set), (GET, &unset)])
        };
        assert_holds(&KV, &read(2));
        assert_violated(&KV, &read(1));
    }
}

#[test]
fn porcupine_refused_cas_has_no_effect() {
    for output in ["false", r#"{"Ok":true,"Swapped":false}"#] {
        let other = r#""Op":"cas","Old":3,"New":2"#;
        let read = |cas, value| porcupine(&[(PUT, "{}"), (cas, output), (GET, value)]);
        assert_holds(&KV, &read(other, "1"));
        assert_violated(&KV, &read(other, "2"));
        assert_violated(&KV, &read(CAS, "1"));
    }
}

#[test]
fn porcupine_cas_that_is_not_ok_may_have_failed_for_any_reason() {
    let (done, failed) = (r#"{"Ok":true}"#, r#"{"Ok":false,"Swapped":false}"#);
    let history = porcupine(&[(PUT, done), (CAS, failed), (GET, "1")]);
    assert_reports(&KV, &history, "value of its key\nholds");
}

#[test]
fn porcupine_errors_report_absent_keys_or_unknown_outcomes() {
    let history = |put, get| porcupine(&[(PUT, put), (GET, get)]);
    let absent = r#"{"Err":"key not found"}"#;
    assert_violated(&KV, &history("{}", absent));
    assert_acquitted(&KV, &history(r#"{"Err":{}}"#, absent));
    assert_acquitted(&KV, &history(r#"{"Err":"ErrNoKey"}"#, absent));
    let failed = history("{}", r#"{"Err":"leader not found"}"#);
    assert_reports(&KV, &failed, "for an absent key\nUNKNOWN");
}

#[test]
fn strings_are_equal_whatever_their_escapes() {
    let read = |value| porcupine(&[(r#""Op":"put","Value":"<é\n""#, "{}"), (GET, value)]);
    for model in [&KV, &REGISTER] {
        assert_holds(model, &read(r#""\u003c\u00e9\u000a""#));
        assert_violated(model, &read(r#""\\u003cé\n""#));
    }
}

#[test]
fn lines_of_named_clients_and_types_without_a_colon_count() {
    assert_violated(&REGISTER, "c1 :invoke :read nil\nc1 :ok :read 7");
    assert_violated(&REGISTER, "1 :invoke :read nil\n1 ok :read 7");
}

#[test]
fn unchecked_operations_are_named() {
    let skipped = events("0 invoke read\n0 ok read\n:b invoke incr\n:b ok incr");
    assert_reports(&REGISTER, &skipped, ":incr of process :b is skipped");
    let unread =
        "0 invoke add\n0 ok add 1\n0 invoke read\n0 ok read [1]\n0 invoke add 2\n0 ok add 2";
    assert_reports(&SET, &events(unread), "checked 1 of 2 elements\nholds");
}

#[test]
fn ignored_times_are_named() {
    let at = |time| {
        events(&format!(
            "0 invoke read nil :time 1\n0 ok read nil :time {time:?}"
        ))
    };
    assert_reports(&REGISTER, &at("10:00:03"), "neither a number nor a date");
    assert_reports(&REGISTER, &at("2026-07-20T10:00:00Z"), "several kinds");
}

#[track_caller]
fn assert_refuses(model: Model, text: &str, part: &str) {
    let error = error_for(model, text);
    assert!(error.contains(part), "{error}");
}

#[test]
fn logs_are_read_whatever_surrounds_their_events() {
    for (before, after) in [
        ("\u{1b}[32mINFO", "\u{1b}[0m"),
        ("INFO", "\u{1b}[0;39m\u{1b}[K\r"),
        ("[main] INFO", ""),
        ("$ lein run test\nINFO", ""),
    ] {
        let line = |event| format!("{before} jepsen.util - 0 {event}{after}\n");
        let log = |response| line(":invoke :read nil") + &line(response);
        assert_acquitted(&REGISTER, &log(":ok :read nil"));
        assert_violated(&REGISTER, &log(":ok :read 1"));
    }
}

#[test]
fn logger_in_an_error_text_makes_no_log() {
    let text = "0 :invoke :read nil\n0 :ok :read 2\n1 :info :read nil jepsen.util.Timeout\n at jepsen.util$f";
    assert_violated(&REGISTER, text);
    let edn = events("0 invoke read\n0 ok read 2 :error \"jepsen.util - 1 :invoke :read nil \"");
    assert_violated(&REGISTER, &format!("; a run\n[{edn}]"));
}

#[test]
fn list_read_after_appends_is_refused() {
    let (append, put) = (r#""Op":"append","Value":1"#, r#""Op":"put","Value":[1]"#);
    let list = porcupine(&[(append, "{}"), (GET, "[1]")]);
    assert_refuses(&KV, &list, "`append` joins strings");
    let written = porcupine(&[(append, "{}"), (put, "{}"), (GET, "[1]")]);
    assert_holds(&KV, &written);
}

#[test]
fn unknown_operation_of_a_named_client_is_refused() {
    let edn = events(":a invoke incr\n:a ok incr\n:a invoke read\n:a ok read 1");
    let text = ":a :invoke :read nil\n:a :ok :read nil\n:a :invoke :incr 1";
    for history in [&edn, text] {
        assert_refuses(&REGISTER, history, "`incr` is not a known operation");
    }
    let logged = events(":a info connect\n:a invoke read\n:a ok read");
    assert_acquitted(&REGISTER, &logged);
    let failed = events(":a invoke incr\n:a fail incr\n:a invoke read\n:a ok read");
    assert_acquitted(&REGISTER, &failed);
}

#[test]
fn other_value_in_the_response_to_a_write_is_named() {
    let write = |value| events(&format!("0 invoke write [k 1]\n0 ok write {value}"));
    let note = "line 2 names 2 for a write of 1";
    assert_reports(&REGISTER, &write("[k 2]"), note);
    for same in ["[k 1]", "[k nil]", "nil"] {
        assert_reports(&REGISTER, &write(same), "as register\nUNKNOWN");
    }
}

#[test]
fn unreadable_time_is_the_cause_if_others_go_back() {
    let history = "0 invoke read nil :time 2\n0 ok read nil :time x\n1 invoke read nil :time 1";
    assert_refuses(&REGISTER, &events(history), "the time x is neither");
}

#[test]
fn appended_text_may_overlap_itself() {
    let history = |read: &str| {
        let writes = [("put", "12"), ("append", "121"), ("append", "11")];
        let writes =
            writes.map(|(f, it)| format!("0 invoke {f} [0 {it:?}]\n0 ok {f} [0 {it:?}]\n"));
        events(&format!(
            "{}0 invoke get [0 nil]\n0 ok get [0 {read:?}]",
            writes.concat()
        ))
    };
    assert_holds(&KV, &history("1212111"));
    assert_violated(&KV, &history("1211121"));
}

#[test]
fn pair_may_name_the_written_value_only_in_the_response() {
    let history = "0 invoke write [0 nil]\n0 ok write [0 3]\n0 invoke read [0 nil]\n0 ok read";
    assert_holds(&REGISTER, &events(&format!("{history} [0 3]")));
    assert_violated(&REGISTER, &events(&format!("{history} [0 nil]")));
}

#[test]
fn write_of_unknown_outcome_may_name_its_value_in_the_response() {
    for (nil, three, four) in [
        ("nil", "3", "4"),
        ("nil", "true", "false"),
        ("[0 nil]", "[0 3]", "[0 4]"),
    ] {
        let history =
            format!("0 invoke write {nil}\n0 info write {three}\n1 invoke read {nil}\n1 ok read");
        assert_holds(&REGISTER, &events(&format!("{history} {three}")));
        assert_violated(&REGISTER, &events(&format!("{history} {four}")));
    }
    let begun = "0 invoke write 1\n0 ok write 1\n0 invoke write nil";
    for no_value in ["write :timed-out", "write timeout", "read 3"] {
        let history = format!("{begun}\n0 info {no_value}\n1 invoke read nil\n1 ok read nil");
        assert_holds(&REGISTER, &events(&history));
    }
}

#[test]
fn append_may_name_its_text_in_the_response() {
    let history = "0 invoke append [0 nil]\n0 ok append [0 \"a\"]\n0 invoke get [0 nil]\n0 ok get";
    assert_holds(&KV, &events(&format!("{history} [0 \"a\"]")));
    assert_violated(&KV, &events(&format!("{history} [0 \"\"]")));
}

#[test]
fn written_value_of_another_key_is_refused() {
    let history = events("0 invoke write [0 nil]\n0 ok write [1 3]");
    assert_refuses(&REGISTER, &history, "response is for key 1");
}

#[test]
fn key_that_only_the_response_has_is_refused() {
    let source = Source::new("history", events("0 invoke write 1\n0 ok write 1 :key 0"));
    let error = check_as(&source, &REGISTER, BUDGET).map(drop).unwrap_err();
    assert!(error.to_string().contains("key"), "{error}");
}

#[test]
fn porcupine_errors_may_be_flags_or_codes() {
    let lost = |error| porcupine(&[(PUT, &format!(r#"{{"Err":{error}}}"#)), (GET, "null")]);
    for (none, error) in [("false", "true"), ("0", "3")] {
        assert_violated(&KV, &lost(none));
        assert_acquitted(&KV, &lost(error));
    }
    for read in ["null", r#""a""#] {
        let append = (r#""Op":"append","Value":"a""#, r#"{"Err":"ErrNoKey"}"#);
        assert_acquitted(&KV, &porcupine(&[append, (GET, read)]));
    }
}

#[test]
fn porcupine_put_with_the_number_of_a_get_is_refused() {
    let history = |put, get| {
        let put = format!(r#""Op":{put},"Value":1"#);
        porcupine(&[(&put, "0"), (&format!(r#""Op":{get},"Value":0"#), "1")])
    };
    assert_reports(&KV, &history(1, 0), "get, put and append\nholds");
    assert_refuses(&KV, &history(0, 1), "operation 0 is read as a get");
}

#[test]
fn porcupine_fields_that_weaken_the_check_are_named() {
    let history = |put, output| porcupine(&[(put, output), (GET, "1")]);
    assert_reports(&KV, &history(PUT, r#"{"Ok":true}"#), "as kv\nholds");
    assert_reports(&KV, &history(PUT, r#"{"Ok":false}"#), "for every write");
    let versioned = r#""Op":"put","Value":1,"Version":0"#;
    assert_reports(&KV, &history(versioned, "{}"), "not checked: versions");
}

#[test]
fn violation_names_a_last_line_that_may_be_cut_off() {
    let text = "0 :invoke :write 12\n0 :ok :write 12\n0 :invoke :read nil\n0 :ok :read 1";
    assert_reports(&REGISTER, text, "may be cut off");
    assert_reports(&REGISTER, &format!("{text}\n"), "as register\nVIOLATED");
}

#[test]
fn unquoted_words_in_a_column_are_refused() {
    let text = |value| format!("0\t:invoke\t:write\t{value}\n0\t:ok\t:write\t{value}\tslow disk\n");
    assert_acquitted(&REGISTER, &text("\"a b\""));
    for line in ["3 retried", "-1.5 retried", "true retried", "\"a\" retried"] {
        assert_acquitted(&REGISTER, &text(line));
    }
    assert_refuses(&REGISTER, &text("a b"), "several words");
}

#[test]
fn second_run_in_a_file_is_named() {
    let log =
        "jepsen.core Running test:\njepsen.util 0 :invoke :read nil\njepsen.util 0 :ok :read nil\n";
    assert_acquitted(&REGISTER, log);
    assert_refuses(&REGISTER, &log.repeat(2), "a second test begins");
    let edn = events("0 invoke read nil :time 1\n0 ok read nil :time 2");
    assert_refuses(&REGISTER, &edn.repeat(2), "after sorting by `time`");
}

#[test]
fn evidence_shows_where_shortened_values_differ() {
    let [a, b] = [1, 2].map(|it| format!("{0}{it}{0}", "x".repeat(30)));
    let writes = format!("0 invoke write {a}\n0 ok write\n0 invoke write {b}\n0 ok write");
    let history = events(&format!("{writes}\n0 invoke read\n0 ok read {a}"));
    assert_reports(&REGISTER, &history, "differ after 30 characters: `2x");
}
