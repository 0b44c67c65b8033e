//! Files as the field writes them, of any workload.

use super::*;

pub(super) fn checked(model: Option<&str>, text: &str) -> Result<CheckReport, String> {
    let model = model.map(|name| find(name).expect("it is a model"));
    let options = CheckOptions {
        model,
        ..CheckOptions::default()
    };
    crate::check(&Source::new("history", text), &options).map_err(|it| it.in_one_line())
}

#[track_caller]
fn verdict(model: &str, text: &str) -> Option<bool> {
    checked(Some(model), text)
        .expect("it is a history")
        .findings()
        .is_valid()
}

#[track_caller]
fn inferred(text: &str) -> &'static str {
    checked(None, text).expect("one model fits").model().name
}

/// Events from lines such as `0 add 3 => 3`, each an invocation and its response.
pub(super) fn calls(lines: &str) -> String {
    let call = |line: &str| {
        let (process, rest) = line.trim().split_once(' ').expect("it has a process");
        let (f, values) = rest.split_once(' ').unwrap_or((rest, "nil"));
        let (input, output) = values.split_once(" => ").unwrap_or((values, values));
        events(&format!(
            "{process} invoke {f} {input}\n{process} ok {f} {output}"
        ))
    };
    lines.split(';').map(call).collect()
}

#[test]
fn transactions_need_neither_f_nor_process() {
    let text = "{:type :invoke, :value [[:append :x 1]]} {:type :ok, :value [[:append :x 1]]}
        {:type :invoke, :value [[:r :x nil]]} {:type :ok, :value [[:r :x []]]}";
    assert_eq!(inferred(text), "list-append");
    assert_eq!(verdict("list-append", text), Some(false));
    assert!(
        checked(Some("counter"), text)
            .expect_err("it has no f")
            .contains("no `f`")
    );
}

#[test]
fn completions_only_make_no_claim_on_real_time() {
    let stale = |reader| {
        events(&format!(
            "0 ok txn [[:append 1 1]]\n{reader} ok txn [[:r 1 []]]\n2 ok txn [[:r 1 [1]]]"
        ))
    };
    let report = checked(None, &stale(1)).expect("it is a history");
    assert!(report.findings.holds());
    assert!(report.to_string().contains("real time"), "{report}");
    assert_eq!(verdict("list-append", &stale(0)), Some(false));

    let register = |reader, value| events(&format!("0 ok write 1\n{reader} ok read {value}"));
    assert_eq!(verdict("register", &register(1, "1")), Some(true));
    assert_eq!(verdict("register", &register(1, "nil")), None);
    assert_eq!(verdict("register", &register(0, "nil")), Some(false));
    assert_eq!(verdict("register", &register(0, "7")), Some(false));
    assert_eq!(
        verdict("mutex", &events("0 ok acquire\n1 ok acquire\n0 ok release")),
        None
    );
}

#[test]
fn first_completion_of_unknown_outcome_may_be_read() {
    let text = events("0 info txn [[:append 1 1]]\n1 ok txn [[:r 1 [1]]]");
    assert_eq!(verdict("list-append", &text), Some(true));
}

#[test]
fn response_without_invocation_among_others_is_refused() {
    let text = events("0 ok add 1") + &calls("1 add 2");
    assert!(
        checked(Some("set-full"), &text)
            .expect_err("it lacks an event")
            .contains("no open invocation")
    );
}

#[test]
fn independent_keys_are_checked_one_by_one() {
    for (model, valid, invalid) in [
        (
            "set-full",
            "0 add [:a 1]; 0 add [:b 2]; 0 read [:a nil] => [:a #{1}]",
            "; 0 read [:b nil] => [:b #{}]",
        ),
        (
            "counter",
            "0 add [1 5]; 0 add [2 7]; 0 read [1 nil] => [1 5]",
            "; 0 read [2 nil] => [2 12]",
        ),
        (
            "mutex",
            "0 acquire [1 nil]; 1 acquire [2 nil]; 0 release [1 nil]; 0 acquire [1 nil]",
            "; 2 acquire [2 nil]",
        ),
        (
            "multi-register",
            "0 txn [1 [[:w 0 3]]]; 0 txn [2 [[:w 0 4]]]; 0 txn [1 [[:r 0 3]]]",
            "; 0 txn [2 [[:r 0 3]]]",
        ),
        (
            "list-append",
            "0 txn [1 [[:append 0 3]]]; 0 txn [2 [[:append 0 3]]]; 0 txn [1 [[:r 0 [3]]]]",
            "; 0 txn [2 [[:r 0 []]]]",
        ),
    ] {
        assert_eq!(verdict(model, &calls(valid)), Some(true), "{model}");
        let report =
            checked(Some(model), &calls(&format!("{valid}{invalid}"))).expect("it is a history");
        let anomaly = &report.findings().anomalies[0];
        assert!(anomaly.evidence.text.starts_with("on the key"), "{report}");
        assert!(
            anomaly
                .operations
                .contains(&(report.operations().len() - 1)),
            "{report}"
        );
    }
}

#[test]
fn pairs_are_elements_if_reads_have_no_key() {
    assert_eq!(
        verdict(
            "set-full",
            &calls("0 add [1 2]; 0 add [1 3]; 0 read nil => [[1 2] [1 3]]")
        ),
        Some(true)
    );
}

#[test]
fn model_is_inferred_from_steps_and_results() {
    for (model, lines) in [
        ("rw-register", "0 txn [[:w 1 1]]; 0 txn [[:w 1 2]]"),
        (
            "multi-register",
            "0 txn [[:w 1 1]]; 0 txn [[:w 1 2]]; 0 txn [[:w 1 1]]",
        ),
        (
            "long-fork",
            "0 write [[:w 1 1]]; 0 read [[:r 0 nil] [:r 1 1]]",
        ),
        (
            "broadcast",
            "0 topology {}; 0 broadcast 1; 0 read nil => [1]",
        ),
        ("cas-register", "0 write [1 2]; 0 cas [1 [2 3]]"),
        ("kv", "0 put [1 2]; 0 get [1 nil] => [1 2]"),
        ("pn-counter", "0 add -1; 0 read nil => -1"),
        ("counter", "0 add 1; 0 add 1"),
        ("ids", "0 generate nil => 4"),
    ] {
        assert_eq!(inferred(&calls(lines)), model);
    }
    let error = |lines| checked(None, &calls(lines)).expect_err("no model fits");
    assert!(error("0 fly 1").contains("no model has the operation `fly`"));
    assert!(error("0 acquire; 0 enqueue 1").contains("acquire, enqueue"));
}

#[test]
fn accounts_in_json_are_the_same_as_keys_of_maps() {
    let text = r#"[{"type":"ok","f":"read","process":0,"value":{"0":5,"1":0}},
        {"type":"ok","f":"transfer","process":0,"value":{"from":0,"to":1,"amount":2}},
        {"type":"ok","f":"read","process":0,"value":{"0":3,"1":2}}]"#;
    assert_eq!(verdict("bank", text), Some(true));
}

#[test]
fn echo_is_read_from_text_without_quotes() {
    let text = |reply| {
        format!("0\t:invoke\t:echo\tSay 41\n0\t:ok\t:echo\t{{:echo {reply}, :type echo_ok}}\n")
    };
    assert_eq!(verdict("echo", &text("Say 41")), Some(true));
    assert_eq!(verdict("echo", &text("Say 42")), Some(false));
}

#[test]
fn all_that_clojure_prints_is_read() {
    for value in [
        "#'a.b/c!",
        "#object[java.net.Socket 0x1f \"Socket[port=1]\"]",
        "#error {:cause \"x\", :via [{:at [a$b invoke \"a.clj\" 1]}]}",
        "#inst \"2020-01-01T00:00:00Z\"",
        "[1/2 ##Inf ##-Inf ##NaN 1.5M \\] \\newline]",
        "#\"a\\\"[\"",
        "^{:line 1} [1]",
        "^:private x",
        "#<Socket Socket[a b]>",
        "'(1 2)",
        "#(inc %)",
        "#:a{:x 1}",
    ] {
        let text = calls(&format!("0 write {value}; 0 read nil => {value}"));
        assert_eq!(verdict("register", &text), Some(true), "{value}");
    }
    let text = calls("0 write #:a{:x 1, :_/y 2, :b/z 3}; 0 read nil => {:a/x 1, :y 2, :b/z 3}");
    assert_eq!(verdict("register", &text), Some(true));
}

#[test]
fn value_of_wrong_form_is_refused_at_its_line() {
    for (model, lines, expected) in [
        (
            "list-append",
            "0 txn [[:append 1 1]]; 0 txn [[:w 1 1]]",
            ":append or :r",
        ),
        (
            "list-append",
            "0 txn [[:append 1 1]]; 0 txn [[:r 1 nil]] => [[:r 1 1]]",
            "a list or nil",
        ),
        (
            "rw-register",
            "0 txn [[:w 1 1]]; 0 txn [[:r 1 nil]] => nil",
            "what they read",
        ),
        ("counter", "0 add 1; 0 read nil => 1.5", "whole number"),
        (
            "bank",
            "0 read nil => {0 1}; 0 transfer {:from 0}",
            "an amount",
        ),
        (
            "kafka",
            "0 assign [1]; 0 poll [[:poll]] => [[:poll {1 [2]}]]",
            "an offset",
        ),
    ] {
        let options = CheckOptions {
            model: find(model).ok(),
            ..CheckOptions::default()
        };
        let problem =
            crate::check(&Source::new("history", calls(lines)), &options).expect_err(model);
        assert!(
            problem.line() > 2 && problem.in_one_line().contains(expected),
            "{problem}"
        );
    }
}

#[test]
fn option_of_another_model_is_error_unless_other_histories_share_it() {
    let source = Source::new("history", calls("0 add 1; 0 read nil => 1"));
    let mut options = CheckOptions {
        total_amount: Some(3),
        ..CheckOptions::default()
    };
    assert!(crate::check(&source, &options).is_err());
    options.is_shared = true;
    let report = crate::check(&source, &options).expect("the model is inferred");
    assert_eq!(report.unused_flags(), ["--total-amount"]);
    options.model = Some(&COUNTER);
    assert!(crate::check(&source, &options).is_err());
}

#[test]
fn unknown_model_is_refused_with_nearest() {
    let error = find("list-apend").expect_err("it is misspelt");
    assert!(error.contains("did you mean `list-append`?"));
    assert_eq!(find("lin-kv"), Ok(&CAS_REGISTER));
}

#[test]
fn operations_have_their_places_times_and_texts() {
    let text = "{:process 7, :type :invoke, :f :add, :value 1, :time 10}
        {:process 8, :type :invoke, :f :read, :value nil, :time 20}
        {:process 8, :type :ok, :f :read, :value 1, :time 30}
        {:process 7, :type :info, :f :add, :value 1, :time 40}";
    let report = checked(None, text).expect("it is a history");
    let seen = report
        .operations()
        .map(|it| (it.process, it.line, it.end_line, it.returned, it.ended_at));
    assert_eq!(
        Vec::from_iter(seen),
        [
            ("7", 1, Some(4), u64::MAX, Some(40)),
            ("8", 2, Some(3), 2, Some(30))
        ]
    );
    let texts = [0, 1].map(|index| report.operation_text(&Source::new("history", text), index));
    assert_eq!(
        texts,
        [Some("add 1".to_owned()), Some("read -> 1".to_owned())]
    );
}

#[test]
fn multi_register_suggests_its_initial_value() {
    let text = calls(
        "0 txn [[:read :x nil]] => [[:read :x 0]]; 0 txn [[:write :x 1]]; 0 txn [[:read :x 1]]",
    );
    let report = checked(None, &text).expect("it is a history");
    assert!(report.to_string().contains("--initial 0"), "{report}");
    let initial = vec!["0".parse().expect("it is a value")];
    let options = CheckOptions {
        initial,
        ..CheckOptions::default()
    };
    let report = crate::check(&Source::new("history", text), &options);
    assert_eq!(report.map(|it| it.findings.holds()).ok(), Some(true));
}

#[test]
fn hint_chooses_set_only_for_one_last_read() {
    let options = CheckOptions {
        model_hint: Some(&SET),
        ..CheckOptions::default()
    };
    let check = |lines| crate::check(&Source::new("history", calls(lines)), &options);
    let report = check("0 add 1; 0 read nil => [1]").expect("the hint chooses");
    assert!(report.notes()[0].contains("names `set`"), "{report}");
    assert!(check("0 add 1; 0 read nil => []; 0 read nil => [1]").is_err());
}
