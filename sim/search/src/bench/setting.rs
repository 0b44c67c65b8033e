//! The parameters of a case, and the scenario that they make.

use netsplit::bench_profile::ClusterSize;
use netsplit::{OpKind, Span};
use netsplit_format::source::key;
use netsplit_testbed::modes::AnyMode;

/// Processor time for a message, and for each 1024 bytes of it: the machine class `gce_8_vcpu`.
pub const MESSAGE: Span = Span::micros(11);
/// See [`MESSAGE`].
pub const KIB: Span = Span::nanos(500);
/// Duration of a flush.
pub const FLUSH: Span = Span::millis(1);
/// One-way latency between clients and servers.
pub const CLIENT: Span = Span::micros(100);
/// Size of a value, unless a case varies it.
pub const VALUE_BYTES: u64 = 256;

/// Links between servers, with their one-way latency. A case has the first, unless it varies them.
pub const LINKS: [(&str, Span); 3] = [
    ("rack", Span::micros(100)),
    ("region", Span::millis(1)),
    ("continent", Span::millis(30)),
];

/// Parameters of a case.
#[derive(Clone)]
pub(super) struct Setting<'a> {
    pub(super) mode: &'a dyn AnyMode,
    pub(super) size: ClusterSize,
    pub(super) latency: Span,
    pub(super) megabits: u64,
    /// Size of the queue of a link, if it is not the default.
    pub(super) queue: Option<&'static str>,
    pub(super) loss: f64,
    /// How many times slower than `gce_8_vcpu` the processors are; none if processing takes no time.
    pub(super) slowdown: Option<u64>,
    /// Lines of `[options]` besides those of the profile.
    pub(super) options: Vec<&'static str>,
    pub(super) clients: u64,
    pub(super) per_second: u64,
    pub(super) keys: u64,
    pub(super) value_bytes: u64,
    /// Whether clients read nine times for each write, in place of only writing.
    pub(super) has_reads: bool,
    /// Whether clients wait for the end of the mode's warm-up.
    pub(super) awaits_warm_up: bool,
    /// Duration of the run after the warm-up.
    pub(super) length: Span,
    /// Keys of its only fault, if it has one.
    pub(super) fault: Option<String>,
}

impl<'a> Setting<'a> {
    /// A thousand writes a second to the smallest cluster of a mode, where no link or processor holds anything back.
    pub(super) fn steady(mode: &'a dyn AnyMode) -> Setting<'a> {
        Setting {
            mode,
            size: mode.load().sizes[0],
            latency: LINKS[0].1,
            megabits: 8_000,
            queue: Some("64MiB"),
            loss: 0.0,
            slowdown: None,
            options: Vec::new(),
            clients: 100,
            per_second: 1_000,
            keys: 50,
            value_bytes: VALUE_BYTES,
            has_reads: false,
            awaits_warm_up: false,
            length: Span::secs(12),
            fault: None,
        }
    }

    /// Time from which the mode is measured.
    pub(super) fn warm_up(&self) -> Span {
        Span::secs(self.mode.load().warm_up)
    }

    /// Adds a line of `[options]`, or replaces the one with its key.
    pub(super) fn set_option(&mut self, line: &'static str) {
        let key = |line: &'static str| line.split('=').next().map(str::trim);
        match self.options.iter_mut().find(|it| key(it) == key(line)) {
            Some(known) => *known = line,
            None => self.options.push(line),
        }
    }

    /// The scenario file.
    pub(super) fn text(&self) -> String {
        let Setting {
            size,
            latency,
            megabits,
            loss,
            clients,
            per_second,
            keys,
            value_bytes,
            ..
        } = self;
        let (mode, warm_up, mix) = (self.mode.name(), self.warm_up(), self.mix());
        let duration = warm_up + self.length;
        let nodes = match size.nodes {
            "" => size.servers.to_string(),
            nodes => nodes.to_owned(),
        };
        let mut text = format!(
            "mode = \"{mode}\"\nnodes = {nodes}\nseeds = \"0..1\"\nduration = \"{duration}\"\n\
             [options]\n{}\n{}\n\
             [workload]\nclients = {clients}\nrate = \"{per_second}/s\"\nkeys = {keys}\nvalue = \"{value_bytes}B\"\nmix = {{ {mix} }}\n\
             [disk]\nflush = \"{FLUSH}\"\nbandwidth = \"240MiB/s\"\n\
             [network]\nlatency = \"{latency}\"\nclient_latency = \"{CLIENT}\"\nbandwidth = \"{megabits}Mbit/s\"\nloss = {loss}\n",
            self.mode.load().options,
            self.options.join("\n"),
        );
        text.extend(self.queue.map(|size| format!("queue = \"{size}\"\n")));
        text.extend(self.slowdown.map(|factor| {
            let (message, kib) = (MESSAGE * factor, KIB * factor);
            format!("[cpu]\nmessage = \"{message}\"\nkib = \"{kib}\"\n")
        }));
        if self.awaits_warm_up && warm_up > Span::ZERO {
            text += &format!("[[load]]\nat = \"0s\"\nfor = \"{warm_up}\"\nrate = \"0/s\"\n");
        }
        text.extend(self.fault.iter().map(|keys| format!("[[fault]]\n{keys}\n")));
        text
    }

    /// The mix of the mode's profile, or else each write once, and each read nine times as often.
    fn mix(&self) -> String {
        let profile = self.mode.load();
        let own = match self.has_reads {
            true => profile.mixed,
            false => profile.writes,
        };
        if !own.is_empty() {
            return own.to_owned();
        }
        let operations = self.mode.operations();
        let has_writes = operations.iter().any(|(_, does)| *does == OpKind::Write);
        let weights = operations.iter().filter_map(|(name, does)| match does {
            OpKind::Write => Some(format!("{} = 1", key(name))),
            OpKind::ReadWrite if !has_writes => Some(format!("{} = 1", key(name))),
            OpKind::Read if self.has_reads => Some(format!("{} = 9", key(name))),
            _ => None,
        });
        weights.collect::<Vec<_>>().join(", ")
    }
}
