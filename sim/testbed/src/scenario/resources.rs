//! Validation of links, disks, processors and clocks, with the costs of processors and the defaults of machine classes.

use std::ops::{Range, RangeInclusive};

use netsplit::plural::counted;
use netsplit::{NodeId, Span, SpanRange};
use netsplit_format::alternatives::MOST_ZONES;
use netsplit_format::alternatives::{DistributionFile, LatencyFile, ZonesFile};
use netsplit_format::file::{ClockFile, CpuFile, DiskFile, NetworkFile};
use toml::Spanned;

use super::ScenarioError;
use super::validator::Validator;
use crate::faults::target::Zones;
use crate::setup::latency::Latency;
use crate::setup::resources::{
    ClockSetup, CpuSetup, DiskSetup, LinkCapacity, MAX_DRIFT_PPM, NetworkSetup,
};

/// Costs of a class of machines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Machine {
    /// Name of the machine, and source of the figures.
    pub about: &'static str,
    /// Processor time for each message, and for each 1024 bytes of it.
    pub cpu: CpuSetup,
    /// Bits a second of each link.
    pub bandwidth: Option<u64>,
    /// Flush time and throughput.
    pub disk: DiskSetup,
    /// One-way latency within a zone.
    pub latency: SpanRange,
}

impl Machine {
    const FREE: Machine = Machine {
        about: "Work costs nothing and links carry any amount. A flush is that of a data-centre NVMe drive without \
            power-loss protection, about a millisecond.",
        cpu: CpuSetup {
            message: Span::ZERO,
            kib: Span::ZERO,
        },
        bandwidth: None,
        disk: DiskSetup {
            flush: SpanRange::new(Span::micros(500), Span::micros(1500)),
            bandwidth: None,
        },
        latency: SpanRange::new(Span::millis(1), Span::millis(5)),
    };

    const GCE_8_VCPU: Machine = Machine {
        about: "Google's machines of 8 virtual processors with an SSD, on which etcd publishes its benchmark (etcd.io, \
            \"Performance\": 583 writes a second by one client, 44,341 by a thousand, leader only). Links: 2 Gbit/s a \
            core, 16 in all, shared by the two others here. Disk: 240 MiB/s, a flush in about a millisecond. A \
            message: what lets one process serve the published rate of a thousand clients.",
        cpu: CpuSetup {
            message: Span::micros(11),
            kib: Span::nanos(500),
        },
        bandwidth: Some(8_000_000_000),
        disk: DiskSetup {
            flush: SpanRange::new(Span::micros(700), Span::micros(1300)),
            bandwidth: Some(240 << 20),
        },
        latency: SpanRange::new(Span::micros(60), Span::micros(140)),
    };

    const AWS_M5_LARGE: Machine = Machine {
        about: "Amazon's m5.large with a gp3 volume: the baseline rates of 0.75 Gbit/s for the network and 650 Mbit/s for the \
            disk, a flush in one to two milliseconds; a quarter of the cores of the other class, so four times its cost a message.",
        cpu: CpuSetup {
            message: Span::micros(44),
            kib: Span::micros(2),
        },
        bandwidth: Some(750_000_000),
        disk: DiskSetup {
            flush: SpanRange::new(Span::micros(1000), Span::micros(2000)),
            bandwidth: Some(650_000_000 / 8),
        },
        latency: SpanRange::new(Span::micros(100), Span::micros(300)),
    };

    /// Machine classes by name.
    pub const ALL: [(&'static str, Machine); 3] = [
        ("free", Machine::FREE),
        ("gce_8_vcpu", Machine::GCE_8_VCPU),
        ("aws_m5_large", Machine::AWS_M5_LARGE),
    ];
}

/// The time of a real server's system call with the code before it, on the machine `gce_8_vcpu` and wherever `bench` has no other.
/// reports/throughput.md has its measurement. On another machine it keeps its proportion to the time of a message.
pub const CALL: CpuSetup = CpuSetup {
    message: Span::micros(10),
    kib: Span::nanos(500),
};

/// Default size of a link's queue in bytes, where there is a bandwidth.
const QUEUE: u64 = 4 << 20;

impl Validator<'_> {
    /// The costs of messages, and those of the system calls of real servers.
    pub(super) fn processors(
        &self,
        machine: &Machine,
        file: &CpuFile,
    ) -> Result<(CpuSetup, CpuSetup), ScenarioError> {
        let (usual, kib) = (machine.cpu.message, file.kib.unwrap_or(machine.cpu.kib));
        if !self.mode.hosts_programs {
            if let Some(call) = &file.call {
                return Err(self
                    .at(call.span(), "only real servers make system calls")
                    .help("set `message`"));
            }
            return Ok((
                CpuSetup {
                    message: file.message.unwrap_or(usual),
                    kib,
                },
                CpuSetup::default(),
            ));
        }
        let of_machine =
            CALL.message * usual.as_nanos() / Machine::GCE_8_VCPU.cpu.message.as_nanos();
        let call = file.call.as_ref().map_or(of_machine, |it| *it.get_ref());
        Ok((
            CpuSetup {
                message: file.message.unwrap_or_default(),
                kib: Span::ZERO,
            },
            CpuSetup { message: call, kib },
        ))
    }

    pub(super) fn machine(&self, name: Option<&Spanned<String>>) -> Result<Machine, ScenarioError> {
        name.map_or(Ok(Machine::FREE), |name| {
            self.one_of(name, "class of machine", &Machine::ALL)
        })
    }

    pub(super) fn network(
        &self,
        file: &NetworkFile,
        machine: &Machine,
    ) -> Result<NetworkSetup, ScenarioError> {
        let latency = self
            .latency(file.latency.as_ref())?
            .unwrap_or(Latency::Uniform(machine.latency));
        let client_latency = self
            .latency(file.client_latency.as_ref())?
            .unwrap_or(latency);
        let mut between = Vec::new();
        for (names, latency) in file.between.iter().flatten() {
            let (one, other) = self.pair(names)?;
            if between.iter().any(|(a, b, _)| (*a, *b) == (other, one)) {
                let message = "this has no effect: the same zones are named in the other order";
                let help = "name a pair once: its latency applies in both directions";
                self.warn(self.at(names.span(), message).help(help));
            }
            between.extend(
                self.latency(Some(latency))?
                    .map(|latency| (one, other, latency)),
            );
        }
        let noise = self.packet_faults([
            &file.loss,
            &file.duplicate,
            &file.late_duplicate,
            &file.reorder,
            &file.corrupt,
        ])?;
        Ok(NetworkSetup {
            latency,
            client_latency,
            between,
            packet_faults: noise,
            capacity: self.wire(file, machine)?,
            window: self.window(file.window.as_ref())?,
        })
    }

    fn window(&self, window: Option<&Spanned<String>>) -> Result<u32, ScenarioError> {
        let Some(window) = window else {
            return Ok(NetworkSetup::default().window);
        };
        match self.bytes(window)? {
            0 => Err(self
                .at(window.span(), "a window of nothing")
                .help("64KiB is usual")),
            bytes => Ok(bytes),
        }
    }

    fn wire(
        &self,
        file: &NetworkFile,
        machine: &Machine,
    ) -> Result<Option<LinkCapacity>, ScenarioError> {
        let bandwidth = match &file.bandwidth {
            None => machine.bandwidth,
            Some(text) => Some(self.bandwidth(text)?),
        };
        let queue = file
            .queue
            .as_ref()
            .map(|size| self.bytes(size))
            .transpose()?;
        match (bandwidth, queue, &file.queue) {
            (None, Some(_), Some(size)) => Err(self
                .at(size.span(), "a queue before a link that carries any amount")
                .help("set a bandwidth too: bandwidth = \"1Gbit/s\"")),
            (bandwidth, queue, _) => Ok(bandwidth.map(|bandwidth| LinkCapacity {
                bandwidth,
                queue: queue.map_or(QUEUE, u64::from),
            })),
        }
    }

    fn bandwidth(&self, text: &Spanned<String>) -> Result<u64, ScenarioError> {
        let units = [
            ("Gbit/s", 1_000_000_000),
            ("Mbit/s", 1_000_000),
            ("kbit/s", 1_000),
            ("bit/s", 1),
        ];
        let help = "write \"1Gbit/s\", \"100Mbit/s\" or \"64kbit/s\"; from 1kbit/s to 1000Gbit/s";
        self.quantity(text, "bandwidth", &units, 1_000..=1_000_000_000_000, help)
    }

    pub(super) fn disk(
        &self,
        file: &DiskFile,
        machine: &Machine,
    ) -> Result<DiskSetup, ScenarioError> {
        let units = [("KiB/s", 1 << 10), ("MiB/s", 1 << 20), ("B/s", 1)];
        let most = u64::from(u32::MAX);
        let help = "write \"120MiB/s\"; from 1B/s to 4095MiB/s";
        let bandwidth = file.bandwidth.as_ref();
        let bandwidth =
            bandwidth.map(|text| self.quantity(text, "throughput", &units, 1..=most, help));
        let bandwidth = bandwidth.transpose()?.or(machine.disk.bandwidth);
        Ok(DiskSetup {
            flush: file.flush.unwrap_or(machine.disk.flush),
            bandwidth,
        })
    }

    /// Latency distribution, if the file has one.
    fn latency(
        &self,
        file: Option<&Spanned<LatencyFile>>,
    ) -> Result<Option<Latency>, ScenarioError> {
        let latency = match file.map(Spanned::get_ref) {
            None => return Ok(None),
            Some(LatencyFile::Uniform(range)) => Latency::Uniform(*range),
            Some(LatencyFile::Distribution(DistributionFile::Exponential(keys))) => {
                let mean = *keys.mean.get_ref();
                if mean == Span::ZERO || mean > Span::secs(3600) {
                    return Err(self.at(keys.mean.span(), format!("a mean of {mean}")).help(
                        "from 1ns to 1h; for a latency that is always the same write \"5ms\"",
                    ));
                }
                Latency::Exponential {
                    least: keys.min.unwrap_or_default(),
                    mean,
                }
            }
            Some(LatencyFile::Distribution(DistributionFile::Bimodal(keys))) => Latency::Bimodal {
                usual: keys.normal,
                slow: keys.slow,
                share: self.chance(Some(&keys.slow_probability))?,
            },
            Some(LatencyFile::Distribution(DistributionFile::Wan(keys))) => {
                let most = keys.base + keys.jitter.unwrap_or_default();
                Latency::Uniform(SpanRange::new(keys.base, most))
            }
        };
        Ok(Some(latency))
    }

    /// Two zones by name, as in `east-west`.
    fn pair(&self, names: &Spanned<String>) -> Result<(u16, u16), ScenarioError> {
        let known = &self.zones.names;
        let number = |name: &str| known.iter().position(|known| known == name.trim());
        let (one, other) = names.get_ref().split_once('-').unwrap_or_default();
        let pair = number(one).zip(number(other));
        let pair = pair.map(|(one, other)| (one as u16, other as u16));
        pair.ok_or_else(|| {
            let message = format!("`{}` is not a pair of zones", names.get_ref());
            let help = match &known[..] {
                [] => "there are none: name them under [zones], or write zones = 2".into(),
                known => format!("two of {}, with a `-` between", known.join(", ")),
            };
            self.at(names.span(), message).help(help)
        })
    }

    pub(super) fn zones(&self, zones: Option<Spanned<ZonesFile>>) -> Result<Zones, ScenarioError> {
        let Some(zones) = zones else {
            return Ok(Zones::default());
        };
        let place = zones.span();
        match zones.into_inner() {
            ZonesFile::Count(count) => self.dealt(count, place),
            ZonesFile::Named(named) => {
                let mut all = Zones::default();
                for (name, members) in named {
                    self.zone_name(&name, members.span())?;
                    let number = all.names.len() as u16;
                    all.names.push(name);
                    let nodes = |member: &String| self.nodes(member, members.span());
                    let nodes = members.get_ref().0.iter().map(nodes);
                    for id in nodes.collect::<Result<Vec<_>, _>>()?.concat() {
                        if all.members.insert(id, number).is_some() {
                            let message = format!("{id} is named twice under `zones`");
                            return Err(self.at(members.span(), message).help("name it once"));
                        }
                    }
                }
                Ok(all)
            }
        }
    }

    /// This many zones, `z1` and so on; servers and clients are distributed round-robin.
    fn dealt(&self, count: u32, place: Range<usize>) -> Result<Zones, ScenarioError> {
        let servers = self.servers.len() as u32;
        let most = MOST_ZONES.min(servers);
        if count == 0 || count > most {
            let message = format!("{count} zones of {}", counted(servers, "server"));
            return Err(self.at(place, message).help(format!("from 1 to {most}")));
        }
        let servers = self.servers.iter().copied();
        let clients = (1..=self.clients).map(NodeId::client);
        // Those of each class in turn, so that every zone has some of all.
        let first = |id: NodeId| u32::from(id.is_client() || !self.mode.numbers_from_zero);
        let zone = |id: NodeId| (id, ((id.number() - first(id)) % count) as u16);
        Ok(Zones {
            names: (1..=count).map(|number| format!("z{number}")).collect(),
            members: servers.chain(clients).map(zone).collect(),
        })
    }

    fn zone_name(&self, name: &str, place: Range<usize>) -> Result<(), ScenarioError> {
        let taken = self.containers(name).is_none() && self.target(name, place.clone()).is_ok();
        let odd = name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        if !taken && !odd {
            return Ok(());
        }
        let why = if odd {
            "is no name for a zone"
        } else {
            "is a name that faults know already"
        };
        Err(self
            .at(place, format!("`{name}` {why}"))
            .help("letters, digits and `_`, and no role, node or word such as `all`"))
    }

    pub(super) fn clock(&self, file: &ClockFile) -> Result<ClockSetup, ScenarioError> {
        let mut drift_ppm = 0;
        if let Some(drift) = &file.drift {
            let help = "write whole parts per million, up to half: \"200ppm\"";
            drift_ppm = self.quantity(
                drift,
                "drift",
                &[("ppm", 1)],
                0..=MAX_DRIFT_PPM.into(),
                help,
            )? as u32;
            let most = self.within.fault_model.drift_ppm;
            if drift_ppm > most {
                let what = format!("a drift of {drift_ppm}ppm");
                let limit = format!("It survives up to {most}ppm.");
                let permits = |it: &netsplit::FaultModel| it.drift_ppm >= drift_ppm;
                return Err(self.beyond_fault_model(drift.span(), (&what, &limit), &permits));
            }
        }
        if let Some(offset) = &file.offset {
            self.check_clocks_apart(offset.span(), self.within.apart);
        }
        Ok(ClockSetup {
            offset: file
                .offset
                .as_ref()
                .map_or(Span::ZERO, |offset| *offset.get_ref()),
            drift_ppm,
        })
    }

    pub(super) fn bytes(&self, size: &Spanned<String>) -> Result<u32, ScenarioError> {
        let units = [("KiB", 1 << 10), ("MiB", 1 << 20), ("B", 1)];
        let help = "write \"16B\", \"4KiB\" or \"1MiB\"; whole bytes, up to 4095MiB";
        let bytes = self.quantity(size, "size", &units, 0..=u64::from(u32::MAX), help)?;
        Ok(bytes as u32)
    }

    /// A decimal number with its unit, converted to a whole number of the smallest unit.
    pub(super) fn quantity(
        &self,
        text: &Spanned<String>,
        what: &str,
        units: &[(&str, u64)],
        bounds: RangeInclusive<u64>,
        help: &str,
    ) -> Result<u64, ScenarioError> {
        let number = |(unit, times): &(&str, u64)| {
            let (digits, scale) = decimal(text.get_ref().strip_suffix(unit)?)?;
            let scaled = digits.checked_mul((*times).into())?;
            let number = u64::try_from(scaled / scale).ok();
            number.filter(|_| scaled.is_multiple_of(scale))
        };
        let number = units.iter().find_map(number);
        number
            .filter(|number| bounds.contains(number))
            .ok_or_else(|| {
                let message = format!("`{}` is not a {what}", text.get_ref());
                self.at(text.span(), message).help(help)
            })
    }
}

/// Numerator and denominator of a decimal number, such as 125 and 100 of `1.25`.
pub(super) fn decimal(text: &str) -> Option<(u128, u128)> {
    let text = text.trim();
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{whole}{part}").parse().ok()?;
    let scale = 10_u128.checked_pow(part.len() as u32)?;
    (!part.starts_with('+')).then_some((digits, scale))
}
