//! A protocol whose clients collect quorums themselves, with the default generator: the registers of Attiya, Bar-Noy and Dolev.

use netsplit_sim::AnyMode;
use netsplit_testbed::generate::Overrides;
use netsplit_testbed::world::runtime::Backend;

use crate::registers::Registers;

/// Names of the violations in the first ten generated scenarios with a hot key.
fn violations(option: &str) -> Vec<&'static str> {
    let options = [option.to_owned()];
    let first_violation = |seed| {
        let overrides = Overrides {
            options: &options,
            ..Overrides::default()
        };
        let scenario = Registers
            .read_generated(seed, overrides)
            .expect("it is valid");
        let run = scenario.run(seed, Backend::Default);
        run.violations.first().map(|it| it.broken)
    };
    (16..170).step_by(17).filter_map(first_violation).collect()
}

#[test]
fn read_without_write_back_is_found_in_most_scenarios_with_a_hot_key() {
    let found = violations("skips_write_back = true");
    assert!(found.len() >= 5, "{found:?}");
    assert!(found.iter().all(|it| *it == "linearizable"), "{found:?}");
}

#[test]
fn read_with_write_back_passes_the_same_scenarios() {
    assert_eq!(violations("skips_write_back = false"), [""; 0]);
}
