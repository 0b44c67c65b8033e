//! Results of `netsplit bench`, and their comparison with a baseline.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;

use netsplit_report::throughput;
use netsplit_search::bench::matrix::{self, CLIENT, FLUSH, LINKS, LoadLevel, Parameter};
use netsplit_search::bench::selection::Selection;
use netsplit_search::bench::{Figures, Results};
use netsplit_sim::modes::SHIPPED;

use crate::outputs::{netsplit, run_line};
use crate::trace_util::shipped_mode;

const FIGURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../reports/throughput.json");

const SYNC: &str = "caspaxos sync: base";

fn committed() -> Results {
    let text = fs::read_to_string(FIGURES).expect("the figures are committed");
    serde_json::from_str(&text).expect("they are JSON")
}

/// `.ci/run` checks that the committed baseline passes.
#[test]
fn bench_check_names_each_changed_figure() {
    let folder = tempfile::tempdir().expect("a folder");
    let (mut results, lost) = (committed(), matrix::lost(shipped_mode("caspaxos")));
    let changed = [
        (&*lost, "max latency median us"),
        (SYNC, "replicated per s"),
    ];
    for (case, figure) in changed {
        let figures = results.get_mut(case).expect("it is measured");
        *figures.get_mut(figure).expect("it is measured") *= 2;
    }
    let text = serde_json::to_string(&results).expect("it is JSON");
    fs::write(folder.path().join("other.json"), text).expect("it is written");
    let (code, text, _) = run_line(folder.path(), "bench caspaxos --check other.json");
    assert_eq!(code, Some(1), "{text}");
    assert!(
        changed.iter().all(|(case, _)| text.contains(case)),
        "{text}"
    );
    assert_eq!(text.matches("(-50.0 %)").count(), 2, "{text}");
    assert!(text.contains("\n2 of "), "{text}");

    let wrong = netsplit(folder.path(), &["bench", "--check", "nowhere.json"]);
    assert_eq!(wrong.status.code(), Some(3), "{wrong:?}");
}

#[test]
fn measured_latency_respects_lower_bound() {
    let results = committed();
    for mode in SHIPPED {
        let (load, lower_bound) = (mode.load(), mode.load().least);
        for (link, setting) in Parameter::Links.points(load) {
            let (_, latency) = LINKS[setting.link];
            let lower_bound = CLIENT * u64::from(lower_bound.with_client)
                + latency * u64::from(lower_bound.among_servers)
                + FLUSH * u64::from(lower_bound.flushes);
            let figures = results.get(&matrix::name(mode, LoadLevel::Steady, &setting));
            let figures = figures.expect("`netsplit bench --out reports` has measured every mode");
            let measured = figures["latency p50 us"];
            assert!(
                measured >= lower_bound.as_nanos() / 1_000,
                "{} {link}: {measured} us",
                mode.name()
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
    let mut cases: Vec<_> = SHIPPED.into_iter().flat_map(matrix::of).collect();
    cases.retain(|case| case.misconfiguration().is_some());
    let results = netsplit_search::bench::measure(&cases, 1, || {}).expect("they are valid");
    let empty = |size| {
        (
            format!("zone_sync saturated: values of {size}"),
            Figures::new(),
        )
    };
    assert_eq!(results, Results::from(["4KiB", "64KiB"].map(empty)));
}

#[test]
fn sync_figures_are_compared_only_if_the_baseline_has_them() {
    let cases =
        |baseline: &Results| Selection::for_check(&[shipped_mode("caspaxos")], baseline).cases();
    let mut results = committed();
    let with_sync = cases(&results);
    results.remove(SYNC).expect("it is measured");
    assert_eq!(cases(&results), with_sync - 1);
}

#[test]
fn page_of_one_mode_names_no_other() {
    let page = throughput::page(&[shipped_mode("caspaxos")], &committed());
    assert!(page.contains("## By distance") && !page.contains("## By interval"));
    for mode in SHIPPED {
        assert_eq!(page.contains(mode.name()), mode.name() == "caspaxos");
    }
}

#[test]
fn page_shows_each_of_its_pictures() {
    let results = committed();
    let page = throughput::page(&SHIPPED, &results);
    let pictures = throughput::pictures(&SHIPPED, &results);
    assert_eq!(page.matches("\n![").count(), pictures.len());
    for picture in pictures {
        assert!(page.contains(&format!("]({})", picture.file)));
        assert_eq!(picture.svg.is_ok(), cfg!(feature = "plot"));
    }
}
