//! Configuration of property tests.

use proptest::test_runner::{Config, RngSeed};

/// So many cases, the same each time. If PROPTEST_CASES is set, that many random ones.
pub(crate) fn config(cases: u32) -> Config {
    #[expect(
        clippy::disallowed_methods,
        reason = "the user sets the number of cases"
    )]
    let asked = std::env::var("PROPTEST_CASES").is_ok();
    let (cases, rng_seed) = if asked {
        (Config::default().cases, RngSeed::Random)
    } else {
        (cases, RngSeed::Fixed(1))
    };
    Config {
        cases,
        rng_seed,
        ..Config::default()
    }
}
