//! Defaults of the options that both versions have, and that version 5 ships with other values.

use netsplit::Span;
use serde::Deserialize;

use super::{Client, Data, Generation, Meta, Options, Ring, Rules, Session};

/// Value of such an option until the whole file is read, since the generation may follow later in it.
const UNWRITTEN: Span = Span::nanos(u64::MAX);

/// Options as a scenario writes them.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WrittenOptions {
    generation: Generation,
    slots: u32,
    replicas: u32,
    self_preservation: Span,
    live_instances_stay_listed: bool,
    meta: Meta,
    session: Session,
    data: Data,
    client: Client,
    rules: Rules,
    ring: Ring,
}

impl Default for WrittenOptions {
    fn default() -> WrittenOptions {
        let Options {
            generation,
            slots,
            replicas,
            self_preservation,
            live_instances_stay_listed,
            data,
            client,
            rules,
            ring,
            ..
        } = Options::default();
        WrittenOptions {
            generation,
            slots,
            replicas,
            self_preservation,
            live_instances_stay_listed,
            meta: Meta::unwritten(),
            session: Session::unwritten(),
            data,
            client,
            rules,
            ring,
        }
    }
}

impl From<WrittenOptions> for Options {
    fn from(written: WrittenOptions) -> Options {
        let mut options = Options {
            generation: written.generation,
            slots: written.slots,
            replicas: written.replicas,
            self_preservation: written.self_preservation,
            live_instances_stay_listed: written.live_instances_stay_listed,
            meta: written.meta,
            session: written.session,
            data: written.data,
            client: written.client,
            rules: written.rules,
            ring: written.ring,
        };
        options.fill_in();
        options
    }
}

impl Meta {
    /// Defaults, but for the options whose default depends on the generation.
    pub(super) fn unwritten() -> Meta {
        Meta {
            heartbeat: UNWRITTEN,
            lease: UNWRITTEN,
            ..Meta::default()
        }
    }
}

impl Session {
    /// Defaults, but for the options whose default depends on the generation.
    pub(super) fn unwritten() -> Session {
        Session {
            scan: UNWRITTEN,
            push_timeout: UNWRITTEN,
            idle: UNWRITTEN,
            ..Session::default()
        }
    }
}

impl Options {
    /// Options of a generation as its real system ships them.
    pub fn of(generation: Generation) -> Options {
        let written = WrittenOptions {
            generation,
            ..WrittenOptions::default()
        };
        written.into()
    }

    /// Sets the options that are not written.
    fn fill_in(&mut self) {
        let (mut meta, mut session) = (Meta::default(), Session::default());
        if self.generation == Generation::V5 {
            meta.lease = Span::secs(15);
            meta.heartbeat = Span::secs(3);
            session.scan = Span::secs(180);
            session.push_timeout = Span::secs(1);
            session.idle = Span::secs(90);
        }
        let fill_in = |span: &mut Span, default: Span| {
            if *span == UNWRITTEN {
                *span = default;
            }
        };
        fill_in(&mut self.meta.lease, meta.lease);
        if self.generation == Generation::V5 {
            // A shorter lease needs more frequent heartbeats.
            meta.heartbeat = meta.heartbeat.min(self.meta.lease / 5);
        }
        fill_in(&mut self.meta.heartbeat, meta.heartbeat);
        fill_in(&mut self.session.scan, session.scan);
        fill_in(&mut self.session.push_timeout, session.push_timeout);
        fill_in(&mut self.session.idle, session.idle);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_depend_on_the_generation() {
        assert_eq!(Options::of(Generation::V6), Options::default());
        let Options { meta, session, .. } = Options::of(Generation::V5);
        let meta = (meta.heartbeat, meta.lease);
        assert_eq!(meta, (Span::secs(3), Span::secs(15)));
        let session = (session.scan, session.push_timeout, session.idle);
        let expected = (Span::secs(180), Span::secs(1), Span::secs(90));
        assert_eq!(session, expected);
    }

    #[test]
    fn written_values_take_precedence() {
        let mut written = WrittenOptions {
            generation: Generation::V5,
            ..WrittenOptions::default()
        };
        written.session.scan = Span::secs(5);
        written.meta.lease = Span::secs(5);
        let options = Options::from(written);
        assert_eq!(options.session.scan, Span::secs(5));
        assert_eq!(options.session.idle, Span::secs(90));
        let meta = (options.meta.lease, options.meta.heartbeat);
        assert_eq!(meta, (Span::secs(5), Span::secs(1)));
        assert_eq!(options.check(), Ok(()));
    }
}
