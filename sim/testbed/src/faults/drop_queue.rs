//! Losses of the items of an in-memory queue.

use netsplit_format::fault_file::DropQueueFile;

use super::prelude::*;
use crate::random::Chance;

kinds! {
    drop_queue: Processes => read, is_possible = |system| !system.mode.queues.is_empty(),
        comes_with = &[], generate = generate, timing = Timing::Instant;
}

fn read(reader: &Reader, file: &DropQueueFile) -> Read {
    let (queue, known) = (&file.queue, &reader.mode.queues);
    let queue = known[reader.find(queue.get_ref(), queue.span(), "queue", known)?];
    let share = match &file.share {
        None => Chance(1_000_000),
        Some(share) if *share.get_ref() == 0.0 => {
            return Err(reader
                .at(share.span(), "a share of nothing")
                .help("0.5 loses half of what waits, 1 all of it"));
        }
        Some(share) => reader.chance(Some(share))?,
    };
    let on = reader.group(&file.on)?;
    Ok(Fault::DropQueue { on, queue, share })
}

fn generate(sampler: &mut Sampler) -> Value {
    let queue = sampler.rng.one(&sampler.system.mode.queues);
    match sampler.rng.often(50) {
        true => table!(on = "any", queue = queue).into(),
        false => table!(on = "any", queue = queue, share = 0.5).into(),
    }
}

pub(super) struct DropQueue(pub(super) &'static str, pub(super) Chance);

impl Behavior for DropQueue {
    fn describe(&self, on: Labels) -> String {
        let (queue, percent) = (self.0, self.1.0 / 10_000);
        format!("lose {percent}% of the queue `{queue}` of {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::DropQueue(self.0, self.1)
    }
}
