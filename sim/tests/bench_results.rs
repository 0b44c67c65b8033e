//! Results of `netsplit bench`, and their comparison with a baseline.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;

use netsplit_report::chart;
use netsplit_report::throughput::Page;
use netsplit_search::bench::baseline::{Baseline, Entry};
use netsplit_search::bench::case::Case;
use netsplit_search::bench::question::QUESTIONS;
use netsplit_search::bench::setting::{CLIENT, FLUSH, LINKS};
use netsplit_search::bench::subject::Subject;
use netsplit_search::bench::{Figures, Results};
use netsplit_sim::Source;
use netsplit_sim::modes::SHIPPED;

use crate::outputs::{netsplit, run_line};
use crate::trace_util::shipped_mode;

/// A file by its path from `sim/`.
fn read(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(path).expect("it is committed")
}

fn committed() -> Results {
    serde_json::from_str(&read("../reports/throughput.json")).expect("the figures are JSON")
}

/// `.ci/run` checks that the committed baseline passes.
#[test]
fn bench_check_names_each_changed_figure() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut results = committed();
    let changed = [
        ("caspaxos any dies", "max latency median us"),
        ("caspaxos sync: base", "replicated per s"),
    ];
    for (case, figure) in changed {
        let figures = results.get_mut(case).expect("it is measured");
        *figures.get_mut(figure).expect("it is measured") *= 2;
    }
    let text = serde_json::to_string(&results).expect("it is JSON");
    fs::write(folder.path().join("other.json"), text).expect("it is written");
    let (code, text, _) = run_line(folder.path(), "bench caspaxos --check other.json");
    assert_eq!(code, Some(1), "{text}");
    for (case, figure) in changed {
        assert!(text.contains(&format!("`{case}` | {figure} |")), "{text}");
    }
    assert_eq!(text.matches("| -50.0 % |").count(), 2, "{text}");
    assert!(text.contains("6 cases: 2 figures are different"), "{text}");

    let wrong = netsplit(folder.path(), &["bench", "--check", "nowhere.json"]);
    assert_eq!(wrong.status.code(), Some(3), "{wrong:?}");
}

#[test]
fn committed_figures_are_those_of_the_cases_of_shipped_modes() {
    let cases = Vec::from_iter(SHIPPED.into_iter().flat_map(Case::all));
    let mut names = Vec::from_iter(cases.iter().map(|case| case.name.clone()));
    names.sort();
    assert_eq!(names, Vec::from_iter(committed().into_keys()));
    let errors = cases.iter().filter_map(|case| case.scenario().err());
    assert_eq!(Vec::from_iter(errors.map(|it| it.in_one_line())), [""; 0]);
}

#[test]
fn measured_latency_respects_lower_bound() {
    let results = committed();
    for mode in SHIPPED {
        let least = mode.load().least;
        for link @ (_, latency) in LINKS {
            let lower_bound = CLIENT * u64::from(least.with_client)
                + latency * u64::from(least.among_servers)
                + FLUSH * u64::from(least.flushes);
            let case = Case::steady(mode, link).name;
            let measured = results[&case]["latency p50 us"];
            assert!(
                measured >= lower_bound.as_nanos() / 1_000,
                "{case}: {measured} us"
            );
        }
    }
}

#[test]
fn bench_check_before_a_mode_suggests_the_other_order() {
    let (code, _, error) = run_line(Path::new("."), "bench --check raft");
    assert_eq!(code, Some(3));
    assert!(error.contains("bench raft --check"), "{error}");
}

#[test]
fn values_that_are_never_replicated_get_no_throughput() {
    let subject = Subject::all(shipped_mode("zone_sync")).next();
    let question = QUESTIONS.iter().find(|it| it.key == "value");
    let mut points = (question.expect("it is asked")).points(&subject.expect("it has a row"));
    points.retain(|(_, case)| case.scenario().is_err());
    let figures = |(value, case): (String, Case<'_>)| (value, case.measure().expect("no error"));
    let empty = |value: &str| (value.to_owned(), Figures::new());
    assert_eq!(
        Vec::from_iter(points.into_iter().map(figures)),
        ["4 KiB", "64 KiB"].map(empty)
    );
}

/// The files have some cases of `raft` from the `throughput.json` of each release.
#[test]
fn released_baselines_have_each_figure_of_today() {
    let today = committed();
    // The first two releases searched for no rate.
    for (release, checked) in [("0_1_0", 5), ("0_2_0", 5), ("0_3_0", 6), ("0_4_0", 6)] {
        let path = format!("tests/released/baselines/{release}.json");
        let mut cases = Case::all(shipped_mode("raft"));
        cases.retain(|case| case.is_checked);
        let baseline = Baseline::of_modes(&Source::new(&path, read(&path)), &mut cases);
        assert_eq!(cases.len(), checked, "{release}");
        let measured = cases
            .iter()
            .map(|it| Entry::of_case(&it.name, &today[&it.name]));
        let changes = (baseline.expect("it opens")).compare(&Vec::from_iter(measured), None);
        let table = changes.markdown();
        // A figure that only one side has would be shown beside a dash.
        assert!(
            !table.contains("| - |") && !table.contains("missing"),
            "{release}:\n{table}"
        );
    }
}

#[test]
fn page_of_one_mode_names_no_other() {
    let page = Page::new(&[shipped_mode("caspaxos")], &committed()).text;
    assert!(page.contains("## By distance") && !page.contains("## By interval"));
    for mode in SHIPPED {
        assert_eq!(page.contains(mode.name()), mode.name() == "caspaxos");
    }
}

#[test]
fn page_shows_each_of_its_pictures() {
    let results = committed();
    let page = Page::new(&SHIPPED, &results);
    assert_eq!(page.text.matches("\n![").count(), page.pictures.len());
    for (file, charts) in &page.pictures {
        assert!(page.text.contains(&format!("]({file})")));
        assert_eq!(chart::panels(charts).is_ok(), cfg!(feature = "plot"));
    }
}
