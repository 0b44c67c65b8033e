//! Validation of network faults: partitions, links and streams.

use netsplit_format::alternatives::Names;
use netsplit_format::fault_file::{CutFile, FaultFile, LinksFile, NoiseFile, StallFile};
use toml::Spanned;

use super::ScenarioError;
use super::faults::DIRECTIONS;
use super::validator::Validator;
use crate::faults::Fault;
use crate::faults::link_rule::{LinkFault, PacketFaults};

impl Validator<'_> {
    /// Adds the network faults of a table.
    pub(super) fn network_faults(
        &self,
        file: &FaultFile,
        faults: &mut Vec<Fault>,
    ) -> Result<(), ScenarioError> {
        if let Some(apart) = &file.partition {
            faults.push(self.partition(apart)?);
        }
        if let Some(cut) = &file.partition_one_way {
            let (from, to) = self.ends(&cut.from, &cut.to)?;
            faults.push(Fault::OneWayPartition { from, to });
        }
        for (file, act) in [(&file.drop, LinkFault::Drop), (&file.clog, LinkFault::Clog)] {
            if let Some(links) = file {
                let LinksFile { from, to, message } = links.get_ref();
                faults.push(self.links(from, to, message, act)?);
            }
        }
        if let Some(slow) = &file.slow_link {
            let act = LinkFault::Slow(self.factor(&slow.factor)?);
            faults.push(self.links(&slow.from, &slow.to, &slow.message, act)?);
        }
        if let Some(noise) = &file.flaky_link {
            let place = noise.span();
            let NoiseFile {
                from,
                to,
                message,
                loss,
                duplicate,
                late_duplicate,
                reorder,
                corrupt,
            } = noise.get_ref();
            let noise = self.packet_faults([loss, duplicate, late_duplicate, reorder, corrupt])?;
            if noise == PacketFaults::default() {
                return Err(self
                    .at(place, "a flaky link without a probability")
                    .help("write flaky_link = { loss = 0.1 }"));
            }
            faults.push(self.links(from, to, message, LinkFault::PacketFaults(noise))?);
        }
        if let Some(CutFile { from, to }) = &file.reset_streams {
            self.streams(from)?;
            let (from, to) = self.ends(from, to)?;
            faults.push(Fault::ResetStreams { from, to });
        }
        if let Some(StallFile {
            from,
            to,
            direction,
        }) = &file.stall_streams
        {
            self.streams(from)?;
            let (from, to) = self.ends(from, to)?;
            let directions = direction.as_ref().map_or(Ok([true; 2]), |direction| {
                self.one_of(direction, "direction", &DIRECTIONS)
            })?;
            faults.push(Fault::StallStreams {
                from,
                to,
                directions,
            });
        }
        if let Some(names) = &file.swizzle {
            faults.push(Fault::Swizzle(self.group(names)?));
        }
        Ok(())
    }

    /// Checks that the mode uses streams.
    fn streams(&self, names: &Spanned<Names>) -> Result<(), ScenarioError> {
        if self.mode.streams {
            return Ok(());
        }
        let message = format!("{} sends datagrams, and opens no streams", self.mode.name);
        Err(self
            .at(names.span(), message)
            .help("to lose messages, write drop = { from = .., to = .. }; a mode with streams sets `Mode::STREAMS`"))
    }

    fn links(
        &self,
        from: &Option<Spanned<Names>>,
        to: &Option<Spanned<Names>>,
        message: &Option<Spanned<String>>,
        act: LinkFault,
    ) -> Result<Fault, ScenarioError> {
        let group = |names: &Option<Spanned<Names>>| {
            let names = names.as_ref();
            names.map(|names| self.group(names)).transpose()
        };
        if let (Some(from), Some(to)) = (from, to) {
            self.ends(from, to)?;
        }
        let kind = message
            .as_ref()
            .map(|message| self.kind(message))
            .transpose()?;
        let (from, to) = (group(from)?, group(to)?);
        Ok(Fault::Links {
            from,
            to,
            kind,
            effect: act,
        })
    }
}
