//! Unusual and wrong constants of a mode: the generator makes a scenario, or names the constant.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{
    BenchProfile, Cluster, Config, Damage, Extras, FaultModel, GeneratorConfig, Guarantee,
    Incarnation, Input, Mode, Never, NodeClass, NodeId, Now, OpKind, Operation, Outbox, Process,
    Protocol, Size, Span, SpanRange,
};
use netsplit_report::throughput::Page;
use netsplit_search::bench::case::Case;
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::world::runtime::Backend;

/// Declares the mode `Idle` with these constants. Its processes do nothing.
macro_rules! idle {
    ($servers:expr, [$($kind:ident),*] $(, $($constants:tt)+)?) => {
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
        struct Idle;

        impl Protocol for Idle {
            type Message = Ping;
            type Timer = ();
            type Record = Never;
            type Request = u8;
            type Response = u8;
            type Note = Never;
            type Options = ();
        }

        impl Mode for Idle {
            const NAME: &'static str = "idle";
            const ABOUT: &'static str = "";
            const SERVERS: &'static [NodeClass] = $servers;
            const OPERATIONS: &'static [Operation<Idle>] =
                &[$(Operation::new(stringify!($kind), "", OpKind::$kind, |_, _| 0)),*];
            $($($constants)+)?
            type Server = Nothing<Idle>;
            type Client = Nothing<Idle>;
            type Invariants = ();

            fn promises(_: &Config<Idle>) -> Vec<Guarantee<Idle>> {
                Vec::new()
            }

            fn calm_budget(_: &Config<Idle>) -> Span {
                Span::secs(1)
            }

            fn settled(_: &impl Cluster<Idle>) -> Result<(), String> {
                Ok(())
            }
        }
    };
}

/// Generated scenarios of a mode with these constants, or the error.
macro_rules! generated {
    ($($declaration:tt)+) => {{
        idle!($($declaration)+);
        let texts = (0..64).map(|seed| Idle.draw(seed, None).map(|source| source.text));
        texts.collect::<Result<Vec<_>, _>>().map_err(|error| error.in_one_line())
    }};
}

#[derive(Clone, Debug)]
struct Ping;

netsplit::kinds! { Ping { "ping" => Ping } }

impl Size for Ping {}

impl fmt::Display for Ping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ping")
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Nothing<P>(Option<P>);

impl<P: Protocol> Process for Nothing<P> {
    type Protocol = P;

    fn boot(
        _: &Arc<Config<P>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<P::Record, Damage>],
        _: &mut Outbox<P>,
    ) -> Nothing<P> {
        Nothing(None)
    }

    fn step(&mut self, _: Now, _: Input<P>, _: &mut Outbox<P>) {}
}

const ANY: &[NodeClass] = &[NodeClass::alike(1..=5)];

const fn class(name: &'static str, letter: char) -> NodeClass {
    let number = 1..=3;
    NodeClass {
        name,
        letter,
        number,
    }
}

#[test]
fn mode_without_plain_writes_gets_scenarios() {
    let all_have = |texts: Result<Vec<String>, String>, operation: &str| {
        let texts = texts.unwrap();
        assert!(texts.iter().all(|text| text.contains(operation)));
    };
    all_have(generated!(ANY, [Read, ReadWrite]), " ReadWrite = ");
    all_have(generated!(ANY, [Read, Admin]), " Read = ");
    all_have(generated!(ANY, [Admin]), " Admin = ");
}

#[test]
fn name_with_a_space_is_quoted() {
    let texts = generated!(&[class("hot spare", 'h'), class("store", 's')], [Write]);
    assert!(texts.unwrap()[0].contains("{ \"hot spare\" = 3, store = 3 }"));
}

#[test]
fn name_with_quotes_is_escaped() {
    let texts = generated!(
        ANY,
        [Write],
        const ROLES: &'static [&'static str] = &["the \"old\" one"];
    );
    let texts = texts.unwrap();
    assert!(texts.iter().any(|text| text.contains("'the \"old\" one'")));
}

#[test]
fn wrong_constant_is_named() {
    let errors = [
        generated!(&[], [Write]),
        generated!(&[class("cache", 'c')], [Write]),
        generated!(&[class("store", 'S')], [Write]),
        generated!(&[class("store", 's'), class("spare", 's')], [Write]),
        generated!(&[NodeClass::alike(RangeInclusive::new(5, 3))], [Write]),
        generated!(
            ANY,
            [],
            const EXTRAS: Extras<Self> = Extras {
                has_clients: |()| true,
                ..Extras::DEFAULT
            };
        ),
        generated!(
            ANY,
            [Write],
            const GENERATOR: GeneratorConfig = GeneratorConfig {
                keys: &[],
                ..GeneratorConfig::DEFAULT
            };
        ),
        generated!(
            ANY,
            [Write],
            const EXTRAS: Extras<Self> = Extras {
                themes: &[Theme {
                    operations: &[("write", 1)],
                    ..Theme::DEFAULT
                }],
                ..Extras::DEFAULT
            };
        ),
        generated!(
            ANY,
            [Write],
            const EXTRAS: Extras<Self> = Extras {
                themes: &[Theme {
                    faults: &["crashes"],
                    ..Theme::DEFAULT
                }],
                ..Extras::DEFAULT
            };
        ),
    ];
    let expected = [
        "`Mode::SERVERS` has no class",
        "names `cache` by the letter `c`",
        "names `store` by the letter `S`",
        "names `spare` by the letter `s`",
        "allows 5..=3 servers of `server`",
        "`Mode::OPERATIONS` is empty",
        "leaves nothing to choose in `keys`",
        "`write` is not an operation",
        "`crashes` is not a fault",
    ];
    for (error, expected) in errors.into_iter().zip(expected) {
        let error = error.unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn mode_without_events_gets_its_themes_and_combined_faults() {
    let texts = generated!(
        ANY,
        [Write],
        const EXTRAS: Extras<Self> = Extras {
            themes: &[Theme {
                name: "restarts",
                faults: &["crash"],
                ..Theme::DEFAULT
            }],
            ..Extras::DEFAULT
        };
    );
    let texts = texts.unwrap().concat();
    assert!(texts.contains("theme: restarts"));
    assert!(texts.contains("partition = [[\"any\", \"c2\""));
}

#[test]
fn invalid_bandwidth_limit_is_reported() {
    let generated = generated!(
        ANY,
        [Write],
        const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[BandwidthLimit {
            network: "1Mb",
            short_queue: None,
            window: None,
            disk: "1MiB/s",
            value: "16B",
            options: &[],
        }];
    );
    let error = generated.unwrap_err();
    assert!(error.contains("1Mb"), "{error}");
}

#[test]
fn choices_that_the_mode_always_refuses_are_named() {
    idle! {
        ANY,
        [Write],
        const GENERATOR: GeneratorConfig = GeneratorConfig {
            nodes: &["3", "6"],
            target: Some("leadr"),
            options: &[&["", "batch = 1"]],
            ..GeneratorConfig::DEFAULT
        };
        const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[BandwidthLimit {
            network: "1Mb",
            short_queue: None,
            window: None,
            disk: "1MiB/s",
            value: "17B",
            options: &[],
        }];
    }
    let refused = <dyn AnyMode>::refused_choices(&Idle);
    let named = refused
        .iter()
        .filter_map(|it| it.split_once(" is never tested: "));
    assert_eq!(
        named.map(|(choice, _)| choice).collect::<Vec<_>>(),
        [
            "`nodes = 6` from `GENERATOR`",
            "`batch = 1` from `GENERATOR`",
            "`pause = \"leadr\"` from `GENERATOR`",
            "`bandwidth = \"1Mb\"` from `BANDWIDTH_LIMITS`"
        ]
    );
}

#[test]
fn shipped_modes_accept_each_of_their_choices() {
    for mode in netsplit_sim::modes::SHIPPED {
        assert_eq!(mode.refused_choices(), [""; 0], "{}", mode.name());
    }
}

#[test]
fn mode_without_options_refuses_only_a_key_in_their_table() {
    let empty = generated!(
        ANY,
        [Write],
        const GENERATOR: GeneratorConfig = GeneratorConfig {
            options: &[&["# none"]],
            ..GeneratorConfig::DEFAULT
        };
    );
    assert!(empty.unwrap()[0].contains("[options]\n# none"));
    let set = generated!(
        ANY,
        [Write],
        const GENERATOR: GeneratorConfig = GeneratorConfig {
            options: &[&["batch = 1"]],
            ..GeneratorConfig::DEFAULT
        };
    );
    assert!(set.unwrap_err().contains("idle has no options"));
}

#[test]
fn default_benchmarks_fit_a_small_mode_without_plain_writes() {
    idle!(&[NodeClass::alike(1..=4)], [ReadWrite]);
    let cases = Case::all(&Idle);
    assert!(cases.iter().any(|case| case.name.ends_with("nodes 4")));
    for case in &cases {
        let error = case.scenario().err();
        assert_eq!(
            error.map(|error| error.in_one_line()),
            None,
            "{}",
            case.name
        );
    }
    // The mode does not tell when a write has reached every replica.
    let searches = cases
        .iter()
        .filter(|it| it.name.contains("sync: base") || it.name.ends_with("partition"));
    let results = searches.map(|it| (it.name.clone(), it.measure().expect("it is valid")));
    let page = Page::new(&[&Idle], &results.collect()).text;
    assert!(page.contains("| `idle` (acknowledged) | 0 |"), "{page}");
    assert!(!page.contains("Catch-up"), "{page}");
}

#[test]
fn benchmarks_need_one_cluster_size() {
    {
        idle! { ANY, [Write], const EXTRAS: Extras<Self> = Extras { bench: BenchProfile { sizes: &[], ..BenchProfile::DEFAULT }, ..Extras::DEFAULT }; }
        assert!(<dyn AnyMode>::refuses_bench(&Idle).is_some());
    }
    const ONE: BenchProfile = BenchProfile {
        sizes: BenchProfile::DEFAULT.sizes.split_at(1).0,
        ..BenchProfile::DEFAULT
    };
    idle! { ANY, [Write], const EXTRAS: Extras<Self> = Extras { bench: ONE, ..Extras::DEFAULT }; }
    assert!(<dyn AnyMode>::refuses_bench(&Idle).is_none() && !Case::all(&Idle).is_empty());
}

#[test]
fn short_fault_phase_without_repetitions_is_generated() {
    let texts = generated!(
        ANY,
        [Write],
        const GENERATOR: GeneratorConfig = GeneratorConfig {
            storm: SpanRange::new(Span::millis(1), Span::millis(40)),
            often: 1,
            ..GeneratorConfig::DEFAULT
        };
    );
    let texts = texts.unwrap().concat();
    assert!(texts.contains("[[fault]]") && !texts.contains("every ="));
}

#[test]
fn generated_drift_reaches_the_limit_of_the_mode() {
    let texts = generated!(
        ANY,
        [Write],
        fn fault_model(_: &Config<Idle>) -> FaultModel {
            FaultModel {
                drift_ppm: 12_345,
                ..FaultModel::default()
            }
        }
    );
    assert!(texts.unwrap().concat().contains("drift = \"12345ppm\""));
}

#[test]
fn core_has_a_server_even_if_the_mode_needs_none() {
    idle! {
        ANY,
        [Write],
        fn can_make_progress(_: &Config<Idle>, _: &impl Cluster<Idle>, _: &[NodeId]) -> bool {
            true
        }
    }
    for (nodes, broken) in [(1, 0), (2, 1)] {
        let text = format!(
            "mode = 'idle'\nnodes = {nodes}\nseeds = '0..1'\nduration = '1s'\nheal = 'core'\n\
             workload = {{ clients = 1, rate = '1/s', mix = {{ Write = 1 }} }}"
        );
        let scenario = Idle.read(&Source::new("core.toml", text)).unwrap();
        let faults = scenario.run(0, Backend::Default).faults;
        let for_good = faults.iter().filter(|it| it.text.ends_with("for good"));
        let names = for_good.flat_map(|it| it.text.matches(char::is_numeric));
        assert_eq!(names.count(), broken, "{faults:?}");
    }
}
