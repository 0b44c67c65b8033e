//! The keys of a service that say how its first process starts and ends.

use netsplit::Span;
use netsplit_testbed::scenario::ScenarioError;

use super::file::text_of;
use super::scalars::truth;
use super::service::Reader;
use crate::container::health::nanoseconds;
use crate::container::service::Service;

impl Reader<'_> {
    /// Reads `init`, `tty` or `stop_grace_period`. A variable leaves a text in place of a Boolean.
    pub(super) fn read_process(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let text = text_of(self.value).unwrap_or_default();
        let flag = || {
            (truth(&text).or(text.is_empty().then_some(false)))
                .ok_or_else(|| self.invalid("write true or false"))
        };
        match self.path[2] {
            "init" => service.has_init = flag()?,
            "tty" => service.has_terminal = flag()?,
            _ => {
                let span = nanoseconds(&text)
                    .ok_or_else(|| self.invalid("write a duration such as 10s or 1m30s"))?;
                service.stop_grace_period = Some(Span::nanos(span.unsigned_abs()));
            }
        }
        Ok(())
    }
}
