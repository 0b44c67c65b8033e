//! The search for the highest rate within a bound.
#![cfg(feature = "modes")]

use netsplit_search::bench::sustainable::{self, ERROR, Query};
use netsplit_search::figures::Figure;
use netsplit_sim::modes::SHIPPED;
use netsplit_sim::{Source, shipped};
use netsplit_testbed::scenario::document::Document;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::full_size::quick_or_full;

/// Each resource, at a value and at a worse one. A slow processor keeps the rates low, and so the test short.
fn resources(message_us: u64, factor: u64) -> [([&'static str; 2], [toml::Value; 2]); 5] {
    let both = |text: &dyn Fn(u64) -> String| [1, factor].map(|it| text(it).into());
    [
        (
            ["cpu", "message"],
            both(&|it| format!("{}us", message_us * it)),
        ),
        (["disk", "flush"], both(&|it| format!("{it}ms"))),
        (
            ["network", "latency"],
            both(&|it| format!("{}us", 200 * it)),
        ),
        (
            ["network", "bandwidth"],
            both(&|it| format!("{}Mbit/s", 20 / it)),
        ),
        (
            ["network", "loss"],
            [0.0.into(), (0.001 * factor as f64).into()],
        ),
    ]
}

fn rate(document: &Document) -> f64 {
    let found = sustainable::find(
        &SHIPPED,
        &Source::new("cell.toml", document.write("")),
        Query::RATE,
    );
    found
        .expect("it is valid")
        .figures
        .get(Figure::Ok)
        .expect("it has clients")
}

#[test]
fn worse_resource_never_raises_the_rate() {
    let files = shipped::all()
        .into_iter()
        .filter(|it| it.path.contains("scenarios/throughput/"));
    let files =
        Vec::from_iter(files.map(|it| (it.path.clone(), Document::read(&it).expect("it is TOML"))));
    assert!(files.len() >= SHIPPED.len());
    let mut runner = TestRunner::new_with_rng(
        Config::default(),
        TestRng::deterministic_rng(RngAlgorithm::ChaCha),
    );
    let mut draw = || {
        (500..1500_u64, 2..=10_u64)
            .new_tree(&mut runner)
            .expect("it has values")
            .current()
    };
    let mut exceptions = Vec::new();
    for (path, mut base) in files.into_iter().take(quick_or_full(1, usize::MAX)) {
        let (message_us, factor) = draw();
        let resources = resources(message_us, factor);
        resources
            .iter()
            .for_each(|(key, [usual, _])| base.set(key, Some(usual.clone())));
        let usual = rate(&base);
        for (key, [_, worse]) in resources {
            let found = rate(&base.with(&key, Some(worse.clone())));
            if found > usual * (1.0 + ERROR) {
                exceptions.push(format!(
                    "{path}, {message_us}us: {key:?} = {worse} gives {found:.0}/s for {usual:.0}/s"
                ));
            }
        }
    }
    assert!(exceptions.is_empty(), "{exceptions:#?}");
}
