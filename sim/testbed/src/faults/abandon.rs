//! Clients that give up operations while a server works on them, and close their connections.
//!
//! A server must survive its clients, so this is no fault of any server: the fault log does not have it, and it excuses nothing. Only its
//! own motif generates it.

use netsplit_format::fault_file::AbandonFile;

use super::prelude::*;
use crate::random::Chance;

kinds! {
    abandon: Clients => read, is_possible = |_| false;
}

const USUAL_SHARE: Chance = Chance(500_000);

fn read(reader: &Reader, file: &AbandonFile) -> Read {
    let on = reader.group(&file.on)?;
    if !has_only_clients(&on) {
        let error = reader.at(file.on.span(), "only clients abandon operations");
        return Err(error.help("write \"clients\", or names such as \"c1\""));
    }
    if !reader.mode.clients_abandon {
        let mode = reader.mode.name;
        let message = format!("{mode} has no real servers, and no clients that can give up");
        let help = "`abandon` is for the mode `system` and for `Sim`; to end a client, write crash = \"c1\"";
        return Err(reader.at(file.on.span(), message).help(help));
    }
    let share = match &file.share {
        None => USUAL_SHARE,
        Some(share) if *share.get_ref() == 0.0 => {
            let error = reader.at(share.span(), "a share of nothing");
            return Err(error.help("with 0.5 an abandoned operation precedes every second one"));
        }
        Some(share) => reader.chance(Some(share))?,
    };
    Ok(Fault::Abandon { on, share })
}

impl FaultSpec {
    /// Whether it only makes clients give up.
    pub(crate) fn is_abandonment(&self) -> bool {
        matches!(self.kind, Fault::Abandon { .. })
    }
}

pub(super) struct Abandon(pub(super) Chance);

impl Behavior for Abandon {
    fn describe(&self, on: Labels) -> String {
        format!("abandon operations of {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::Abandon(self.0)
    }
}
