//! A valid and an invalid history for each model.

use insta::assert_snapshot;

use super::workloads::calls;
use super::*;

#[test]
fn stale_read_is_reported_with_the_newer_write() {
    let history = "
        0 invoke write 1
        0 ok write 1
        1 invoke read
        1 ok read 1
        0 invoke write 2
        2 invoke read
        0 ok write 2
        2 ok read 1
        1 invoke read
        1 ok read 1
        2 invoke read
        2 ok read 2
    ";
    assert_snapshot!(assert_violated(&REGISTER, &events(history)), @"
    Everything before line 10 is linearizable. With the response in line 10 it is not:
    no order of the operations explains these 2 responses together, whatever value the key had before.

      process 0  write 2    lines 5-7   |----|
      process 1  read -> 1  lines 9-10            |----|
    ");
    let concurrent = history
        .replace("0 ok write 2", "")
        .replace("2 ok read 2", "2 ok read 2\n0 ok write 2");
    assert_holds(&REGISTER, &events(&concurrent));
}

#[test]
fn phantom_read_is_reported_alone() {
    let failed = "
        1 invoke read
        2 invoke write 3
        2 fail write 3
        1 ok read 3
    ";
    assert_snapshot!(assert_violated(&REGISTER, &events(failed)), @"
    Everything before line 4 is linearizable. With the response in line 4 it is not:
    no order of the operations explains this response, given that the key was absent at first.

      process 1  read -> 3  lines 1-4  |----|

    Each write of 3 is recorded as failed. An operation that may have taken effect needs `:info`.
    ");
    assert_holds(&REGISTER, &events(&failed.replace("fail", "info")));
}

#[test]
fn two_swaps_must_not_replace_the_same_value() {
    let history = "
        0 invoke write 1
        0 ok write 1
        1 invoke cas [1 2]
        2 invoke cas [1 3]
        1 ok cas [1 2]
        2 ok cas [1 3]
    ";
    assert_snapshot!(assert_violated(&CAS_REGISTER, &events(history)), @"
    Everything before line 6 is linearizable. With the response in line 6 it is not:
    no order of the operations explains these 2 responses together, whatever value the key had before.

      process 1  cas [1 2]  lines 3-5  |---------|
      process 2  cas [1 3]  lines 4-6       |---------|
    ");
    assert_holds(
        &CAS_REGISTER,
        &events(&history.replace("2 ok cas", "2 fail cas")),
    );
    // A write of unknown outcome may have come between them.
    let crashed = format!("3 invoke write 1\n3 info write 1\n{history}");
    assert_holds(&CAS_REGISTER, &events(&crashed));
}

#[test]
fn operation_of_unknown_outcome_may_take_effect_later() {
    let unknown = events("0 invoke write 1\n0 info write timeout");
    let history = unknown + &calls("5 write 2; 1 read nil => 2; 1 read nil => 1");
    assert_holds(&REGISTER, &history);
    // It takes effect only once.
    assert_violated(&REGISTER, &(history + &calls("5 write 2; 1 read nil => 1")));
}

#[test]
fn nil_is_a_value_that_can_be_written() {
    let history = calls("0 read nil; 0 cas [nil 1]; 0 write nil; 0 read nil");
    assert_holds(&CAS_REGISTER, &history);
    let other = history.replace(":write, :value nil", ":write, :value 2");
    assert_violated(&CAS_REGISTER, &other);
}

#[test]
fn read_returns_every_append_once_and_in_order() {
    let history = r#"
        0 invoke put ["k" "a"]
        0 ok put ["k" "a"]
        0 invoke append ["k" "b"]
        1 invoke append ["k" "c"]
        0 ok append ["k" "b"]
        1 ok append ["k" "c"]
        2 invoke get ["k" nil]
        2 ok get ["k" "acb"]
    "#;
    assert_holds(&KV, &events(history));
    for wrong in ["ab", "acbc", "cb", "acbd", ""] {
        let wrong = history.replace("\"acb\"", &format!("\"{wrong}\""));
        assert_violated(&KV, &events(&wrong));
    }
    let reversed = events(history) + &calls(r#"2 get ["k" nil] => ["k" "abc"]"#);
    assert_snapshot!(assert_violated(&KV, &reversed), @r#"
    Everything before line 10 is linearizable. With the response in line 10 it is not:
    no order of the operations on the key "k" explains these 2 responses together, whatever value the key had before.

      process 2  get "k" -> "acb"  lines 7-8   |----|
      process 2  get "k" -> "abc"  lines 9-10            |----|
    "#);
}

#[test]
fn same_text_can_be_appended_twice() {
    let history = r#"
        0 invoke append ["k" "a"]
        0 ok append ["k" "a"]
        1 invoke append ["k" "b"]
        1 ok append ["k" "b"]
        0 invoke append ["k" "a"]
        2 invoke get ["k" nil]
        2 ok get ["k" "ab"]
        0 ok append ["k" "a"]
        2 invoke get ["k" nil]
        2 ok get ["k" "aba"]
    "#;
    assert_holds(&KV, &events(history));
    for wrong in ["aab", "ab", "baa", "abaa"] {
        let wrong = history.replace("\"aba\"", &format!("\"{wrong}\""));
        assert_violated(&KV, &events(&wrong));
    }
}

#[test]
fn value_with_several_decompositions_is_checked() {
    let history = sequence_on_a_key(r#"append "a"; append "aa"; get "aaa""#);
    assert_holds(&KV, &history);
    assert_violated(&KV, &history.replace("aaa", "aaaa"));
}

#[test]
fn acknowledged_element_is_in_every_later_read() {
    let history = "
        0 invoke add 1
        0 ok add 1
        0 invoke add 2
        1 invoke read
        0 ok add 2
        1 ok read #{1}
        1 invoke read
        1 ok read #{2 1}
    ";
    assert_holds(&SET, &events(history));
    let lost = events(&history.replace("#{2 1}", "[2]"));
    assert_snapshot!(assert_violated(&SET, &lost), @"
    1 is lost: the last read does not return it:

      process 0  add 1        lines 1-2  |----|
      process 1  read -> [2]  lines 7-8            |----|
    ");
    let stale = assert_violated(&SET, &(lost + &calls("1 read nil => [1 2]")));
    assert!(stale.starts_with("1 is stale"), "{stale}");
}

#[test]
fn set_has_no_duplicate_and_no_phantom_elements() {
    let history = "
        0 invoke add 1
        0 info add 1
        1 invoke read
        1 ok read [1]
        1 invoke read
        1 ok read [1]
    ";
    assert_holds(&SET, &events(history));
    for (wrong, why) in [
        ("[1 1]", "1 was returned twice by one read"),
        ("[1 2]", "2 was read although no client added it"),
    ] {
        let evidence = assert_violated(&SET, &events(&history.replace("[1]", wrong)));
        assert!(evidence.starts_with(why), "{evidence}");
    }
    let failed = assert_violated(&SET, &events(&history.replace("info", "fail")));
    assert!(
        failed.starts_with("1 was read although its add failed"),
        "{failed}"
    );
    let unread = events("0 invoke add 1\n0 ok add 1");
    assert!(found(&SET, &unread).is_valid().is_none());
}

#[test]
fn duplicate_id_is_reported_with_both_responses() {
    let history = r#"
        0 invoke generate
        1 invoke generate
        1 ok generate "a-1"
        0 ok generate "a-2"
        0 invoke generate
        0 ok generate "a-3"
    "#;
    assert_holds(&IDS, &events(history));
    let again = events(&history.replace("a-3", "a-1"));
    assert_snapshot!(assert_violated(&IDS, &again), @r#"
    "a-1" was issued twice:

      process 1  generate -> "a-1"  lines 2-3  |----|
      process 0  generate -> "a-1"  lines 5-6            |----|
    "#);
}

#[test]
fn result_is_unknown_if_the_search_ends_early() {
    let mut lines = String::new();
    for process in 0..12 {
        lines += &format!(
            "{process} invoke cas [{} {}]\n",
            process % 3,
            (process + 1) % 3
        );
    }
    for process in 0..12 {
        lines += &format!("{process} ok cas [{} {}]\n", process % 3, (process + 1) % 3);
    }
    let text = calls("20 write 0") + &events(&lines) + &calls("20 read nil => 1");
    let source = Source::new("history", text);
    let violated = |budget| {
        check_as(&source, &CAS_REGISTER, budget).map(|violated| violated.findings.is_valid())
    };
    assert!(matches!(violated(3), Ok(None)));
    assert!(matches!(violated(BUDGET), Ok(Some(false))));
}

/// It lies behind the prefixes that are checked before the whole history.
#[test]
fn late_violation_is_found_at_its_line() {
    let round = |value| calls(&format!("0 write {value}; 1 read nil => {value}"));
    let valid: String = (0..17_000).map(|number| round(number % 5)).collect();
    let stale = events("1 invoke read\n1 ok read 3");
    let evidence = assert_violated(&REGISTER, &format!("{valid}{stale}{valid}"));
    assert!(evidence.contains("line 68002 "), "{evidence}");
}

/// Events of one process whose operations, such as `put 1`, all succeed on one key.
fn sequence_on_a_key(operations: &str) -> String {
    let pair = |operation: &str| {
        let (f, value) = operation.split_once(' ').expect("it has a value");
        let input = if f == "get" { "nil" } else { value };
        events(&format!("0 invoke {f} [k {input}]\n0 ok {f} [k {value}]"))
    };
    operations.split("; ").map(pair).collect()
}

#[test]
fn kv_keeps_strings_apart_from_other_values_if_the_store_does() {
    for violated in [
        r#"put ""; get nil"#,
        r#"get nil; cas [nil ""]; cas [nil ""]"#,
        r#"put 1; put "1"; get 1"#,
    ] {
        assert_violated(&KV, &sequence_on_a_key(violated));
    }
    for valid in [
        r#"get nil; put ""; get ""; delete nil; get nil"#,
        r#"get ""; put ""; delete nil; get """#,
        r#"put "1"; put 1; get "1""#,
        r#"put "1"; get 1"#,
        r#"get nil; put ""; get ""; put 5; get "5""#,
        r#"get ""; cas [nil "a"]; put """#,
        r#"put "1"; put 1; cas [1 2]; get "2""#,
        r#"get nil; put ""; append "a"; append "b"; get "ab""#,
    ] {
        assert_acquitted(&KV, &sequence_on_a_key(valid));
    }
}

#[test]
fn read_of_a_failed_write_is_named_unless_another_write_has_its_value() {
    let failed = "0 invoke write 1\n0 fail write 1\n0 invoke read\n0 ok read 1\n";
    for (more, is_named) in [("", true), ("0 invoke write 1\n0 ok write 1", false)] {
        let evidence = assert_violated(&REGISTER, &events(&format!("{failed}{more}")));
        assert_eq!(
            evidence.contains("Each write of 1 is recorded as failed"),
            is_named
        );
    }
}

#[test]
fn violation_with_keys_only_in_writes_has_a_note() {
    for (value, notes) in [("[1 1]", 1), ("1", 0)] {
        let text = events(&format!(
            "0 invoke write {value}\n0 ok write {value}\n0 invoke read\n0 ok read [2 nil]"
        ));
        let report = super::check_as(&super::Source::new("history", &text), &REGISTER, 100);
        assert_eq!(report.expect("it is a history").notes.len(), notes);
    }
}
