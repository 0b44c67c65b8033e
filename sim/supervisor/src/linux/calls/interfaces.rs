//! The `ioctl` calls that describe network interfaces. They show the same two as netlink does.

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
        let interfaces = [
            (1_u32, "lo", libc::IFF_LOOPBACK, Ipv4Addr::LOCALHOST),
            (
                2,
                "eth0",
                libc::IFF_BROADCAST,
                self.objects.sockets.own_ip(),
            ),
        ];
        let tracee = self.tracee();
        if command == libc::SIOCGIFCONF {
            let [room, buffer] = tracee.read_words(address)?;
            let mut list = (interfaces.map(|it| record(it.1, &socket_address(it.3)))).concat();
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
        let interface = interfaces.into_iter().find(|it| is_meant(it.0, it.1));
        let (index, name, flag, ip) = interface.ok_or(Errno::ENODEV)?;
        let value = match command {
            libc::SIOCGIFNAME | libc::SIOCGIFINDEX => index.to_le_bytes().into(),
            libc::SIOCGIFFLAGS => (flag | libc::IFF_UP | libc::IFF_RUNNING)
                .to_le_bytes()
                .into(),
            libc::SIOCGIFADDR => socket_address(ip),
            libc::SIOCGIFNETMASK => socket_address(Ipv4Addr::new(255, 0, 0, 0)),
            libc::SIOCGIFBRDADDR => socket_address(ip | Ipv4Addr::new(0, 255, 255, 255)),
            libc::SIOCGIFMTU => 1500_u32.to_le_bytes().into(),
            libc::SIOCGIFHWADDR if ip == Ipv4Addr::LOCALHOST => {
                libc::ARPHRD_LOOPBACK.to_le_bytes().into()
            }
            // Programs derive the ids of nodes from it, so each node has its own.
            libc::SIOCGIFHWADDR => {
                [&libc::ARPHRD_ETHER.to_le_bytes()[..], &[2, 0], &ip.octets()].concat()
            }
            _ => return fail(Errno::EINVAL),
        };
        tracee.write(address, &record(name, &value)).and(DONE)
    }
}
