//! Runs scripts for the probe on the kernel and in guests, and compares what they print.
//!
//! Calls are separated by `;` or a new line. `HOST` and `HOST6` stand for the node's own IP addresses, `&l` for the address of the socket
//! `l`, and `FOLDER` for a path that no other test has.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::process::{Child, ChildStdout, Command, Stdio};

use netsplit_supervisor::{Arrival, ConnectionId, Departure, Guest, Network, Segment, Start};

use crate::support::{Folder, PROBE, clock, probe};

/// The result of a call that has not returned.
pub(crate) const WAITS: &str = "waits";
/// Scripts choose lower ports, and only where the kernel has no other process.
const FIRST_EPHEMERAL_PORT: u16 = 1024;
const IPS: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(10, 0, 0, 2)];

pub(crate) fn calls(script: &str) -> impl Iterator<Item = &str> {
    let calls = script.split([';', '\n']).map(str::trim);
    calls.filter(|it| !it.is_empty())
}

pub(crate) trait System {
    /// Makes a call as it is written.
    fn exchange(&mut self, line: &str) -> String;

    fn host(&self, _line: &str) -> Ipv4Addr {
        Ipv4Addr::LOCALHOST
    }

    fn call(&mut self, line: &str) -> String {
        let host = self.host(line);
        let host6 = match host.is_loopback() {
            true => Ipv6Addr::LOCALHOST,
            false => Network::new(host).interfaces[0].ipv6.addr(),
        };
        let line = line
            .replace("HOST6", &host6.to_string())
            .replace("HOST", &host.to_string());
        let words = Vec::from_iter(line.split(' ').map(|word| match word.strip_prefix('&') {
            Some(name) => self.exchange(&format!("name {name}")),
            None => word.to_owned(),
        }));
        self.exchange(&words.join(" "))
    }

    /// Makes calls of which each must succeed, or give the result that follows its `=>`.
    #[track_caller]
    fn check(&mut self, script: &str) {
        for line in calls(script) {
            match line.split_once(" => ") {
                Some((line, expected)) => assert_eq!(self.call(line), expected, "{line}"),
                None => {
                    let result = self.call(line);
                    let has_failed = ["E", "failed", WAITS].map(|it| result.starts_with(it));
                    assert_eq!(has_failed, [false; 3], "{line} => {result}");
                }
            }
        }
    }
}

/// The probe as an ordinary process.
pub(crate) struct Kernel(Child, BufReader<ChildStdout>);

impl Kernel {
    pub(crate) fn new() -> Self {
        let mut command = Command::new(PROBE);
        command.arg("script");
        Self::of(command)
    }

    /// The same behind a command that ends by running it.
    pub(crate) fn of(mut command: Command) -> Self {
        command.stdin(Stdio::piped());
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        Self(child, stdout)
    }
}

impl System for Kernel {
    fn exchange(&mut self, line: &str) -> String {
        let stdin = self.0.stdin.as_mut().unwrap();
        stdin.write_all(format!("{line}\n").as_bytes()).unwrap();
        (&mut self.1).lines().next().unwrap().unwrap()
    }
}

impl Drop for Kernel {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// One guest, or two with a wire between them. The second one has the descriptors whose names begin with `c`.
pub(crate) struct Cluster {
    pub(crate) guests: Vec<Guest>,
    pub(crate) now: u64,
    /// Whether the wire loses all that is sent.
    pub(crate) is_cut: bool,
    /// A call that has not returned by this time [`WAITS`].
    pub(crate) horizon: u64,
    /// For a node and its end of a connection, the other end.
    ends: BTreeMap<(usize, ConnectionId), ConnectionId>,
    /// For the same, the bytes that the wire has lost.
    lost: BTreeMap<(usize, ConnectionId), usize>,
}

impl Cluster {
    pub(crate) fn new(nodes: usize) -> Self {
        Self::with(nodes, |start| start)
    }

    pub(crate) fn with(nodes: usize, adjust: impl Fn(Start) -> Start) -> Self {
        let guest = |node: usize| {
            let network = Network::new(IPS[node]);
            let start = Start::new(1, format!("n{node}"), clock(0)).network(network);
            Guest::start(&probe(&["script"]), &adjust(start)).unwrap()
        };
        Self {
            guests: (0..nodes).map(guest).collect(),
            now: 0,
            is_cut: false,
            horizon: u64::MAX,
            ends: BTreeMap::new(),
            lost: BTreeMap::new(),
        }
    }

    fn node(&self, line: &str) -> usize {
        let name = line.split(' ').nth(1).unwrap_or_default();
        usize::from(self.guests.len() == 2 && name.starts_with('c'))
    }

    fn carry(&mut self, from: usize, departure: Departure) {
        let (to, now) = (1 - from, clock(self.now));
        let host = |node: usize| (IPS[node].into(), vec![format!("n{node}"), "all".to_owned()]);
        let (node, arrival) = match departure {
            Departure::Lookup => (from, Arrival::Hosts(vec![host(0), host(1)])),
            Departure::Connect(_, _, address)
                if !Network::new(IPS[to]).interfaces[0].has(address.ip()) =>
            {
                return;
            }
            Departure::Connect(id, source, address) => {
                match self.guests[to].admit(source, address, now) {
                    Some(other) => {
                        self.ends.extend([((from, id), other), ((to, other), id)]);
                        (from, Arrival::Connected(id))
                    }
                    None => (from, Arrival::Refused(id)),
                }
            }
            Departure::Segment(id, segment) => match self.ends.get(&(from, id)) {
                Some(other) => (to, Arrival::Segment(*other, segment)),
                None => return,
            },
            Departure::Datagram(..) if self.guests.len() == 1 => return,
            Departure::Datagram(header, bytes) => (to, Arrival::Datagram(header, bytes)),
            _ => unreachable!(),
        };
        self.guests[node].deliver(&arrival, now);
    }

    /// Runs all guests until nothing is on the wire, and returns their next deadline.
    fn settle(&mut self) -> Option<u64> {
        loop {
            let (mut deadlines, mut is_quiet) = (Vec::new(), true);
            for node in 0..self.guests.len() {
                self.guests[node]
                    .acknowledge(|id| self.lost.get(&(node, id)).copied().unwrap_or(0));
                deadlines.extend(self.guests[node].step(clock(self.now)).deadline_ns);
                for departure in self.guests[node].take_departures() {
                    is_quiet = false;
                    match departure {
                        Departure::Segment(id, Segment::Data(bytes)) if self.is_cut => {
                            *self.lost.entry((node, id)).or_default() += bytes.len()
                        }
                        _ if self.is_cut => {}
                        _ => self.carry(node, departure),
                    }
                }
            }
            if is_quiet {
                return deadlines.into_iter().min();
            }
        }
    }

    /// The result of the call that a node is making.
    pub(crate) fn result(&mut self, node: usize) -> String {
        let mut output = Vec::new();
        loop {
            let deadline = self.settle();
            output.extend(self.guests[node].take_stdout());
            match deadline.filter(|it| *it <= self.horizon) {
                _ if output.ends_with(b"\n") => {
                    return String::from_utf8_lossy(&output).trim_end().to_owned();
                }
                Some(deadline) => self.now = deadline,
                None => return WAITS.to_owned(),
            }
        }
    }
}

impl System for Cluster {
    fn exchange(&mut self, line: &str) -> String {
        let node = self.node(line);
        self.guests[node].feed(format!("{line}\n").as_bytes());
        self.result(node)
    }

    fn host(&self, line: &str) -> Ipv4Addr {
        match self.guests.len() {
            1 => Ipv4Addr::LOCALHOST,
            _ => IPS[self.node(line)],
        }
    }
}

/// Replaces each IP address with an ephemeral port by the order of its first appearance.
fn mask(result: &str, seen: &mut Vec<SocketAddr>) -> String {
    let words = result
        .split(' ')
        .map(|word| match word.parse::<SocketAddr>() {
            Ok(address) if address.port() >= FIRST_EPHEMERAL_PORT => {
                seen.extend((!seen.contains(&address)).then_some(address));
                format!("#{}", seen.iter().position(|it| *it == address).unwrap())
            }
            _ => word.to_owned(),
        });
    Vec::from_iter(words).join(" ")
}

/// Loopback may deliver after the sender's call has returned, so the kernel gets some seconds to reach a state.
#[expect(clippy::disallowed_methods, reason = "the kernel runs in real time")]
fn await_state(kernel: &mut Kernel, line: &str, expected: &str) -> String {
    let begin = std::time::Instant::now();
    loop {
        let state = kernel.call(line);
        if state == expected || begin.elapsed().as_secs() >= 5 {
            return state;
        }
    }
}

/// Requires equal results of the kernel and of so many guests. After each call it compares the `state` of the `watched` sockets.
#[track_caller]
pub(crate) fn compare(nodes: usize, watched: &[&str], script: &str) {
    compare_with(Kernel::new, nodes, watched, script);
}

/// The same with a probe that the caller starts.
#[track_caller]
pub(crate) fn compare_with(
    kernel: impl FnOnce() -> Kernel,
    nodes: usize,
    watched: &[&str],
    script: &str,
) {
    let folder = Folder::new();
    let script = format!("cd FOLDER; {script}").replace("FOLDER", folder.text());
    // Guests see the real folder, so they finish before the kernel changes it.
    let (mut cluster, mut seen, mut transcript) = (Cluster::new(nodes), Vec::new(), Vec::new());
    for call in calls(&script) {
        let states = watched.iter().map(|name| format!("state {name}"));
        for line in [call.to_owned()].into_iter().chain(states) {
            let result = mask(&cluster.call(&line), &mut seen);
            assert!(
                result != WAITS && !result.starts_with("failed"),
                "{line} => {result}"
            );
            transcript.push((line, result));
        }
    }
    assert_eq!(cluster.guests[0].report().unsupported_calls, [].into());
    let (mut kernel, mut seen, mut history) = (kernel(), Vec::new(), String::new());
    for (line, simulated) in transcript {
        let is_state = line.starts_with("state");
        let real = match is_state {
            true => await_state(&mut kernel, &line, &simulated),
            false => mask(&kernel.call(&line), &mut seen),
        };
        assert!(
            real == simulated,
            "{history}{line} => {real} on the kernel, but {simulated} with {nodes} guests"
        );
        history.extend((!is_state).then(|| format!("{line} => {real}\n")));
    }
}

/// Defines tests, each of which calls one function with each of its lists of arguments.
macro_rules! tests_of {
    ($function:ident: $($name:ident: $(($($argument:expr),+))+;)*) => {$(
        #[test]
        fn $name() {
            $($function($($argument),+);)+
        }
    )*};
}
pub(crate) use tests_of;

/// The seeds of random scripts: a third of them, unless `SEEDS` is set, as by `.ci/run --all`.
pub(crate) fn seeds(all: u64) -> std::ops::Range<u64> {
    0..std::env::var_os("SEEDS").map_or(all / 3, |_| all)
}

/// Makes random scripts, by SplitMix64.
pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        choices[(mixed ^ mixed >> 31) as usize % choices.len()]
    }

    /// So many of the calls in `patterns`. A word such as `a|b` becomes one of its parts.
    pub(crate) fn script(&mut self, patterns: &str, length: usize) -> String {
        let (patterns, mut script) = (Vec::from_iter(calls(patterns)), String::new());
        for _ in 0..length {
            for word in self.pick(&patterns).split(' ') {
                script += self.pick(&Vec::from_iter(word.split('|')));
                script.push(' ');
            }
            script.push(';');
        }
        script
    }
}
