//! Integration tests of the testbed. They are one program, because each program links every protocol again.

mod architecture;
mod bench_results;
mod budget;
mod command_line;
mod determinism;
mod events_and_steps;
mod expectations;
mod explaining_failures;
mod external_histories;
mod failing_clients;
mod fault_tolerance;
mod faults;
mod fuzz_regressions;
mod ineffective_scenarios;
mod machine_presets;
mod madsim_backend;
mod manual;
mod mode_declarations;
#[path = "../src/mode_list.rs"]
mod mode_list;
mod model_check;
mod node_classes;
mod outputs;
mod properties;
mod proptest_config;
mod quorum_accounting;
mod released_names;
mod reports;
mod scenario_errors;
mod shared_sweeps;
mod streams;
mod sweep;
mod timeline;
mod trace_util;
mod traces;
mod tracing_is_passive;
