//! The `ioctl` calls that describe network interfaces. They show the same as netlink does.

use std::net::Ipv4Addr;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE};
use crate::linux::Machine;
use crate::linux::failure::fail;
use crate::linux::net::Address;

const REQUEST_SIZE: usize = size_of::<libc::ifreq>();

/// An `ifreq`.
fn record(name: &str, value: &[u8]) -> Vec<u8> {
    let mut bytes = name.as_bytes().to_vec();
    bytes.resize(libc::IFNAMSIZ, 0);
    bytes.extend(value);
    bytes.resize(REQUEST_SIZE, 0);
    bytes
}

fn socket_address(ip: Ipv4Addr) -> Vec<u8> {
    Address::Ip((ip, 0).into()).bytes(libc::AF_INET)
}

impl Machine {
    pub(super) fn interface_control(&self, command: u64, address: u64) -> Answer {
        let mut interfaces = (1_u32..).zip(self.objects.sockets.interfaces());
        let tracee = self.tracee();
        if command == libc::SIOCGIFCONF {
            let [room, buffer] = tracee.read_words(address)?;
            let records =
                interfaces.flat_map(|(_, it)| record(&it.name, &socket_address(it.ipv4.addr())));
            let mut list = Vec::from_iter(records);
            if buffer != 0 {
                list.truncate(room as u32 as usize / REQUEST_SIZE * REQUEST_SIZE);
            }
            tracee.write_optional(buffer, &list)?;
            return (tracee.write(address, &(list.len() as u32).to_le_bytes())).and(DONE);
        }
        let asked = tracee.read(address, REQUEST_SIZE)?;
        let is_meant = |index: u32, name: &str| match command {
            libc::SIOCGIFNAME => asked[libc::IFNAMSIZ..].starts_with(&index.to_le_bytes()),
            _ => asked.starts_with(name.as_bytes()) && asked[name.len()] == 0,
        };
        let interface = interfaces.find(|it| is_meant(it.0, &it.1.name));
        let (index, interface) = interface.ok_or(Errno::ENODEV)?;
        let value = match command {
            libc::SIOCGIFNAME | libc::SIOCGIFINDEX => index.to_le_bytes().into(),
            libc::SIOCGIFFLAGS => interface.flags().to_le_bytes().into(),
            libc::SIOCGIFADDR => socket_address(interface.ipv4.addr()),
            libc::SIOCGIFNETMASK => socket_address(interface.ipv4.netmask()),
            libc::SIOCGIFBRDADDR => socket_address(interface.ipv4.broadcast()),
            libc::SIOCGIFMTU => 1500_u32.to_le_bytes().into(),
            libc::SIOCGIFHWADDR => {
                let (kind, address) = interface.hardware();
                [&kind.to_le_bytes()[..], &address].concat()
            }
            _ => return fail(Errno::EINVAL),
        };
        tracee
            .write(address, &record(&interface.name, &value))
            .and(DONE)
    }
}
