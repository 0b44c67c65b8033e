//! Files as other tools write them, and as people save them.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use insta::assert_snapshot;

use super::parse::error_for;
use super::workloads::calls;
use super::*;
use netsplit_histories::decode;

/// The notes on how a file was read.
#[track_caller]
pub(super) fn report(model: Model, text: &str) -> String {
    let report = check_as(&Source::new("history", text), model, BUDGET);
    report.expect("it is a history").to_string()
}

#[test]
fn missing_value_is_rejected_and_no_nil() {
    let write = r#"{"process": 0, "type": "invoke", "f": "write", "val": 1}"#;
    assert_snapshot!(error_for(&REGISTER, write), @r#"
    error: this invocation of a `write` has no `value`
     --> history.edn:1:1
      |
    1 | {"process": 0, "type": "invoke", "f": "write", "val": 1}
      | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^ is it `val`? Rename that to `value`
      |
    help: an empty value is written as well: :value nil, or "value": null
    "#);
    let read = r#"
{"process": 0, "type": "invoke", "f": "read"}
{"process": 0, "type": "ok", "f": "read", "result": 2}"#;
    assert_snapshot!(error_for(&REGISTER, read), @r#"
    error: this response of a `read` has no `value`
     --> history.edn:3:1
      |
    3 | {"process": 0, "type": "ok", "f": "read", "result": 2}
      | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^ here
      |
    help: an empty value is written as well: :value nil, or "value": null
    "#);
    for f in ["write", "put", "append", "cas", "add"] {
        let event = format!("{{:process 0, :type :invoke, :f :{f}, :key 1}}");
        for model in [&CAS_REGISTER, &KV, &SET] {
            assert!(
                check_as(&Source::new("history", &*event), model, BUDGET).is_err(),
                "{f}"
            );
        }
    }
}

#[test]
fn value_of_a_write_may_stand_in_its_response_alone() {
    let history = "
        {:process 0, :type :invoke, :f :write}
        {:process 0, :type :ok, :f :write, :value 1}
        {:process 0, :type :invoke, :f :read}
        {:process 0, :type :ok, :f :read, :value 1}";
    assert_holds(&REGISTER, history);
    assert_violated(
        &REGISTER,
        &history.replace(":read, :value 1", ":read, :value nil"),
    );
}

#[test]
fn missing_key_of_appends_suggests_no_register() {
    let history = events("0 invoke put 1\n0 ok put 1\n0 invoke append 2\n0 ok append 2");
    let error = error_for(&KV, &history);
    assert!(error.trim_end().ends_with("as [key value]"), "{error}");
}

#[test]
fn missing_key_is_rejected() {
    let history = events("0 invoke put 1\n0 ok put 1");
    assert_snapshot!(error_for(&KV, &history), @r#"
    error: this `put` has no `key`
     --> history.edn:1:32
      |
    1 | {:process 0, :type :invoke, :f :put, :value 1}
      |                                ^^^^ here
      |
    help: the model `kv` has keys: write :key "k" beside :value, or every value as [key value]; for one object, use `--model cas-register`
    "#);
    let misnamed = history.replace(":value", ":k \"a\", :value");
    assert_snapshot!(error_for(&REGISTER, &misnamed), @r#"
    error: the key of an operation is written `key`, and this event has `k`
     --> history.edn:1:1
      |
    1 | {:process 0, :type :invoke, :f :put, :k "a", :value 1}
      | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^ rename `k` to `key`
    "#);
}

#[test]
fn events_are_sorted_if_their_times_go_back() {
    let history = r#"
{"process": 0, "type": "invoke", "f": "write", "value": 1, "time": 10}
{"process": 0, "type": "ok", "f": "write", "value": 1, "time": 20}
{"process": 1, "type": "invoke", "f": "read", "value": null, "time": 70}
{"process": 1, "type": "ok", "f": "read", "value": 1, "time": 80}
{"process": 0, "type": "invoke", "f": "write", "value": 2, "time": 50}
{"process": 0, "type": "ok", "f": "write", "value": 2, "time": 60}
"#;
    assert_snapshot!(report(&REGISTER, history), @"
    history: 3 operations by 2 processes; as register
    note: the times go back in line 6, so the events are sorted by `time`
    VIOLATED: linearizable

    Everything before line 5 is linearizable. With the response in line 5 it is not:
    no order of the operations explains these 2 responses together, whatever value the key had before.

      process 0  write 2    lines 6-7  |----|
      process 1  read -> 1  lines 4-5            |----|
    ");
    // At the same time they are concurrent.
    assert_holds(&REGISTER, &history.replace("60", "70"));
    assert_holds(&REGISTER, &history.replace("time", "at"));
    let without = history.replace(r#", "time": 20"#, "");
    assert_snapshot!(error_for(&REGISTER, &without), @r#"
    error: this event has no `time`, and the times go back in line 6
     --> history.edn:3:1
      |
    3 | {"process": 0, "type": "ok", "f": "write", "value": 1}
      | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^ here
      |
    help: with a time in every event they are sorted; without any, the order of the file counts
    "#);
    let newest_first: Vec<&str> = history.trim().lines().rev().collect();
    assert_violated(&REGISTER, &newest_first.join("\n"));
}

#[test]
fn names_may_have_any_letter_case() {
    let history = r#"
{"Process": 0, "Type": "Invoke", "F": "Write", "Value": 1}
{"Process": 0, "Type": "OK", "F": "Write", "Value": 1}
{":process": 0, ":type": ":invoke", ":f": ":read", ":value": null}
{":process": 0, ":type": ":ok", ":f": ":read", ":value": 1}
"#;
    assert_holds(&REGISTER, history);
    assert_violated(
        &REGISTER,
        &history.replace(r#"":value": 1"#, r#"":value": 2"#),
    );
}

#[test]
fn text_and_logs_are_read_whatever_stands_before_an_event() {
    let text = "0\t:invoke\t:write\t1\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:write\t1\n\
        1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n2\t:invoke\t:write\t3\n2\t:info\t:write\t3\ttimeout of\n3 seconds\n";
    let event = |line: &str| line.starts_with(|c: char| c.is_ascii_digit()) && line.contains('\t');
    for prefix in [
        "",
        "INFO  jepsen.util - ",
        "INFO  jepsen.print - ",
        "2026-07-20 10:00:00,001{GMT}\tINFO\t[jepsen worker 0] jepsen.print: ",
        "INFO [2026-07-20 10:00:00,001] jepsen worker 0 - jepsen.print ",
        "[2026-07-20 10:00:00,001] INFO jepsen.print - ",
        "control | INFO [2026-07-20 10:00:00,001] jepsen worker 0 - jepsen.print ",
    ] {
        let lines = text.lines().map(|line| match event(line) {
            true => format!("{prefix}{line}\r\n"),
            false => format!("{line}\r\n"),
        });
        let text: String = lines.collect();
        for stored in [format!("\u{feff}{text}"), text] {
            let text = decode("history", stored.into()).expect("it is text").text;
            assert_holds(&REGISTER, &text);
            assert_violated(&REGISTER, &text.replace(":read\t1", ":read\t2"));
        }
    }
}

#[test]
fn file_is_decoded_by_its_content() {
    let text = "0\t:invoke\t:write\t\"é\"\n0\t:ok\t:write\t\"é\"\n";
    let utf16 = |unit: fn(u16) -> [u8; 2], text: &str| {
        text.encode_utf16().flat_map(unit).collect::<Vec<u8>>()
    };
    let marked = format!("\u{feff}{text}");
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed
        .write_all(text.as_bytes())
        .expect("it fits into memory");
    let packed = packed.finish().expect("it fits into memory");
    for bytes in [
        text.as_bytes().to_vec(),
        marked.as_bytes().to_vec(),
        utf16(u16::to_le_bytes, &marked),
        utf16(u16::to_be_bytes, &marked),
        [packed.clone(), packed.clone()].concat(),
        packed.clone(),
    ] {
        let source = decode("history", bytes.clone()).expect("it is text");
        assert!(
            source.text == text || source.text == text.repeat(2),
            "{bytes:?}"
        );
    }
    let error = |bytes: &[u8]| match decode("history", bytes.to_vec()) {
        Ok(source) => panic!("{source:?}"),
        Err(problem) => diagnostic::plain(&problem),
    };
    assert_snapshot!(error(&packed[..20]), @"
    error: history: this gzip file cannot be unpacked: incomplete deflate stream
     |
    help: is the file cut short?
    ");
    assert_snapshot!(error(b"0 :ok :read\n1 :ok :read \xe9"), @"
    error: history: line 2 is not in UTF-8: byte 25
     |
    help: save the file as UTF-8
    ");
    assert!(error(&utf16(u16::to_le_bytes, "0 :ok")).contains("needs its byte order mark"));
    assert_snapshot!(error(b"```json\n{}\n```"), @"
    error: history: this is a code block of Markdown
     |
    help: delete the lines that begin with ```
    ");
    let lines = decode("history", b"0 :invoke :read\r0 :ok :read\r".to_vec());
    assert_eq!(
        lines.map(|source| source.text.lines().count()).ok(),
        Some(2)
    );
    assert_snapshot!(error(b"PK\x03\x04..."), @"
    error: history: this is a zip archive
     |
    help: it has to be text, or text packed by gzip
    ");
    for bytes in [
        &b""[..],
        b"0",
        b"\x1f",
        b"\xff\xfe",
        b"\xff\xfe0",
        b"\0\0\0",
    ] {
        let _ = decode("history", bytes.to_vec());
    }
}

/// An operation of Porcupine.
pub(super) fn operation(client: u32, input: &str, call: u32, output: &str, ends: &str) -> String {
    format!(
        r#"{{"ClientId":{client},"Input":{input},"Call":{call},"Output":{output},"Return":{ends},"Metadata":null}}"#
    )
}

#[test]
fn operations_of_porcupine_are_read_whatever_their_notation() {
    for (put, get, found, other) in [
        (
            r#"{"Op":"put","Key":"k","Value":3}"#,
            r#"{"Op":"get","Key":"k"}"#,
            r#"{"Value":3}"#,
            r#"{"Value":4}"#,
        ),
        (
            r#"{"op":1,"key":"k","value":"x"}"#,
            r#"{"op":0,"key":"k","value":""}"#,
            r#"{"value":"x"}"#,
            r#"{"value":""}"#,
        ),
        (
            r#"{"Op":"SET","Value":3}"#,
            r#"{"Op":"GET","Value":0}"#,
            "3",
            "null",
        ),
        (
            r#"{"Type":"write","Value":3}"#,
            r#"{"Type":"read"}"#,
            r#"{"Value":3,"Found":true}"#,
            r#"{"Value":0,"Found":false}"#,
        ),
    ] {
        let history = |found| {
            let put = operation(0, put, 10, "{}", "20");
            // The file is in the order of the responses.
            format!("{}\n{put}", operation(1, get, 30, found, "40"))
        };
        for model in [&REGISTER, &KV] {
            assert_holds(model, &history(found));
            assert_violated(model, &history(other));
            assert_violated(model, &format!("[{}]", history(other).replace('\n', ",")));
        }
    }
}

#[test]
fn operation_of_porcupine_may_have_an_unknown_outcome() {
    let read = |value: u32, at: u32| {
        operation(
            1,
            r#"{"Op":"get"}"#,
            at,
            &format!(r#"{{"Value":{value}}}"#),
            &format!("{}", at + 1),
        )
    };
    let put = |output, ends| operation(0, r#"{"Op":"put","Value":1}"#, 10, output, ends);
    let put_2 = operation(2, r#"{"Op":"put","Value":2}"#, 15, "{}", "20");
    for (put, may_come_later) in [
        (put("{}", "20"), false),
        (put("{}", "null"), true),
        (put("null", "9223372036854775807"), true),
        (put(r#"{"Err":"timeout"}"#, "20"), true),
        (put(r#"{"Err":"OK"}"#, "20"), false),
        (put(r#"{"Unknown":true}"#, "20"), true),
    ] {
        let history = [put.clone(), put_2.clone(), read(2, 30), read(1, 40)].join("\n");
        match may_come_later {
            true => assert_holds(&REGISTER, &history),
            false => drop(assert_violated(&REGISTER, &history)),
        }
    }
}

#[test]
fn unreadable_operation_of_porcupine_is_rejected() {
    for (input, output) in [
        (r#"{"Op":"push","Value":1}"#, "{}"),
        (r#"{"Op":true,"Value":1}"#, "{}"),
        (r#"{"Op":"put"}"#, "{}"),
        (r#"{"Op":"get"}"#, "{}"),
        (r#"{"Op":"put","Table":"a","Value":1}"#, "{}"),
        ("3", "{}"),
    ] {
        let text = operation(0, input, 1, output, "2");
        let source = Source::new("history", text);
        assert!(check_as(&source, &KV, BUDGET).is_err(), "{}", source.text);
    }
    let back = operation(0, r#"{"Op":"put","Value":1}"#, 10, "{}", "9");
    assert_snapshot!(error_for(&KV, &back), @r#"
    error: `Return` is a time, and not before `Call`
     --> history.edn:1:77
      |
    1 | {"ClientId":0,"Input":{"Op":"put","Value":1},"Call":10,"Output":{},"Return":9,"Metadata":null}
      |                                                                             ^ here
      |
    help: an operation is written {"ClientId": 0, "Input": {"Op": "put", "Key": "k", "Value": 1}, "Call": 10, "Output": {}, "Return": 20}
    "#);
}

#[test]
fn initial_value_is_given_for_all_keys_or_for_one() {
    let from = |model, text: &str, initial: &[&str]| {
        let initial: Vec<InitialValue> = initial
            .iter()
            .map(|one| one.parse().expect("any text is one"))
            .collect();
        check_from(&Source::new("history", text), model, BUDGET, &initial)
            .map(|report| report.findings.holds())
    };
    let reads = r#"0 read ["a" nil] => ["a" 0]; 0 read ["b" nil] => ["b" "x y"]"#;
    let text = calls(reads) + &calls(r#"0 write ["a" 1]"#);
    for model in [&REGISTER, &KV] {
        let text = if model == &KV {
            text.replace(":read", ":get")
        } else {
            text.clone()
        };
        for (initial, holds) in [
            (&["a=0", "b=x y"][..], true),
            (&["0", "b=x y"], true),
            (&["\"x y\"", "a=0"], true),
            (&["0"], false),
            (&["a=0"], false),
            (&[], false),
        ] {
            assert_eq!(from(model, &text, initial).ok(), Some(holds), "{initial:?}");
        }
        assert!(from(model, &text, &["c=0"]).is_err());
        assert!(from(model, &text, &["{"]).is_err());
    }
    assert!(from(&SET, &events("0 invoke add 1\n0 ok add 1"), &["0"]).is_err());
}

#[test]
fn initial_value_is_suggested_if_reads_show_it_from_the_start() {
    let begins_at_0 = "0 read nil => 0; 0 write 1; 0 read nil => 1";
    assert_snapshot!(report(&REGISTER, &calls(begins_at_0)), @"
    history: 3 operations by 1 process; as register
    UNKNOWN: linearizable: only the initial value decides: check it with --initial 0, which explains it, or with --initial nil if nothing was there at first
    ");
    // Another violation remains.
    let stale = begins_at_0.replace("=> 1", "=> 0");
    assert_snapshot!(report(&REGISTER, &calls(&stale)), @"
    history: 3 operations by 1 process; as register
    VIOLATED: linearizable

    If the key held 0 at first, this violation is none, but a later one remains: check it with --initial 0.

    Everything before line 2 is linearizable. With the response in line 2 it is not:
    no order of the operations explains this response, given that the key was absent at first.

      process 0  read -> 0  lines 1-2  |----|
    ");
    let keys = r#"0 read ["a" nil] => ["a" 0]; 0 read ["b" nil]; 0 read ["c" nil] => ["c" "it's"]"#;
    let evidence = report(&REGISTER, &calls(keys));
    assert!(
        evidence.contains(r#"--initial 'a=0' --initial "c=it's""#),
        "{evidence}"
    );
}

#[test]
fn place_in_a_line_of_many_events_is_named_by_their_number() {
    let event = r#"{"process": 0, "type": "invoke", "f": "read"}, {"process": 0, "type": "ok", "f": "read", "value": null}"#;
    let many = vec![event; 2_000].join(", ");
    let text = format!(r#"[{many}, {{"process": 0, "type": "invoked", "f": "read"}}, {event}]"#);
    assert_snapshot!(error_for(&REGISTER, &text), @r#"
    error: event 4001: `invoked` is not a type of event
     --> history.edn:1:210025
      |
    note: in this part of the line
      |
    1 | ... "value": null}, {"process": 0, "type": "invoked", "f": "read"}, {"process": 0, ...
      |                                            ^^^^^^^^^ did you mean `invoke`?
    help: known: invoke, ok, fail, info
    "#);
    let wrong = format!("[{many}, {}]", event.replace("null", "1"));
    let evidence = assert_violated(&REGISTER, &wrong);
    assert!(evidence.contains("event 4002"), "{evidence}");
    assert!(evidence.contains("events 4001-4002"), "{evidence}");
}
