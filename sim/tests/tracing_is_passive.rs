//! Recording a trace does not change a run.
#![cfg(feature = "modes")]

use netsplit_report::timeline;
use netsplit_report::trace::{self, TraceFilter};
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, shipped_source};

#[test]
fn traced_run_has_same_digest() {
    for path in [
        "scenarios/raft/power_failure.toml",
        "scenarios/raft/doubled_and_late.toml",
    ] {
        let scenario = read_valid(&shipped_source(path));
        let untraced = scenario.run(2, Backend::Default);
        let (run, text) = trace::text(TraceFilter::everything(), || scenario.run_inline(2));
        assert_eq!(run.digest, untraced.digest, "{path}");
        let (with_timeline, _) = timeline::of(&*scenario, 2, "netsplit");
        assert_eq!(with_timeline.digest, untraced.digest, "{path}");
        assert!(text.lines().count() > 1000, "{text}");
    }
}
