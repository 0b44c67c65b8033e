//! Slow processors.

use netsplit_format::fault_file::SlowFile;

use super::prelude::*;

kinds! {
    slow_cpu: Processor => read, is_possible = |system| system.costs,
        does = &[(Dulls, 1)], aim = slow_down, generate = |sampler| sampler.slowdown();
}

fn read(reader: &Reader, SlowFile { on, factor }: &SlowFile) -> Read {
    if !reader.within.costs {
        let message = "processing takes no time here, so it cannot be slow";
        let help = "name a machine = \"gce_8_vcpu\", or set the costs under [cpu]";
        return Err(reader.at(factor.span(), message).help(help));
    }
    let (on, factor) = (reader.group(on)?, reader.factor(factor)?);
    Ok(Fault::SlowCpu { on, factor })
}

pub(super) struct SlowCpu(pub(super) u32);

impl Behavior for SlowCpu {
    fn describe(&self, on: Labels) -> String {
        format!("processor of {} slow by a factor of {}", &on[0], self.0)
    }

    fn action(&self) -> FaultAction {
        FaultAction::SlowCpu(self.0)
    }
}
