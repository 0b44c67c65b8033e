//! The register of the guide as a state machine and as async code, in the same scenario: what async code costs.

#[path = "../../examples/register/src/mode.rs"]
mod mode;
#[path = "../../examples/register/src/register.rs"]
mod register;

mod async_register;

use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use netsplit_async::Async;
use netsplit_sim::{Source, modes};
use netsplit_testbed::run::Verdict;
use netsplit_testbed::world::runtime::Backend;

fn compare(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("register");
    for mode in ["register", "async_register"] {
        let text = format!(
            "mode = '{mode}'\nnodes = 3\nseeds = '1..2'\nduration = '20s'\n\
             network = {{ latency = '1ms..10ms' }}\n\
             workload = {{ clients = 8, rate = '400/s', mix = {{ get = 1, put = 1 }} }}\n"
        );
        let known = Async::new(async_register::AsyncRegister);
        let source = Source::new("register.toml", text);
        let scenario = modes::read(&[&mode::Register, &known], &source);
        let scenario = scenario.expect("the scenario is valid");
        let run = scenario.run(1, Backend::Plain);
        println!("{mode}: {} messages, {} operations", run.messages, run.ok);
        group.throughput(Throughput::Elements(run.messages));
        group.bench_function(mode, |bencher| {
            bencher.iter(|| {
                let run = scenario.run(1, Backend::Plain);
                assert_eq!(run.verdict(), Verdict::Holds);
                run
            });
        });
    }
    group.finish();
}

criterion_group! {
    name = benches;
    config = Criterion::default().sample_size(10).measurement_time(Duration::from_secs(5));
    targets = compare
}
criterion_main!(benches);
