//! The control data of messages, as in cmsg(3): passed descriptors, and the addresses, hop limits and traffic classes of datagrams.

use std::net::IpAddr;

use nix::errno::Errno;
use nix::libc::{self, IPPROTO_IP, IPPROTO_IPV6};

use super::ip_options::field;
use crate::Header;
use crate::linux::Machine;
use crate::linux::calls::has;
use crate::linux::failure::{Result, fail};
use crate::linux::net::{Packet, SendOptions, Socket, as_ipv6};
use crate::linux::objects::ObjectId;
use crate::linux::tracee::bytes_of;

/// The size of a `cmsghdr`.
const HEADER: usize = 16;
/// The kernel's limit for the control data of a message.
const MOST_BYTES: u64 = 20_480;

/// Control data for a buffer of the guest.
pub(super) struct Control {
    pub(super) bytes: Vec<u8>,
    room: usize,
    /// Whether a part has not fitted.
    pub(super) is_cut: bool,
}

impl Control {
    /// Adds as much of a message as there is room for.
    fn put(&mut self, (level, kind): (i32, i32), data: &[u8]) {
        let left = self.room - self.bytes.len();
        self.is_cut |= left < HEADER + data.len();
        if left >= HEADER {
            let data = &data[..data.len().min(left - HEADER)];
            let kind = level as u64 | (kind as u64) << 32;
            (self.bytes).extend(bytes_of(&[(HEADER + data.len()) as u64, kind]));
            self.bytes.extend(data);
            let padded = self.bytes.len().next_multiple_of(8);
            self.bytes.resize(padded.min(self.room), 0);
        }
    }

    /// Adds what a socket has asked to know of each datagram. `local` is the address from which it would answer.
    fn put_header(&mut self, socket: &Socket, header: &Header, local: IpAddr) {
        let mut put = |(level, asked_by, kind), data: &[u8]| {
            if socket.is_set(level, asked_by) {
                self.put((level, kind), data);
            }
        };
        let index = (header.interface as u32 + 1).to_le_bytes();
        let [hops, class] =
            [header.hop_limit, header.traffic_class].map(|it| u32::from(it).to_le_bytes());
        put(
            (IPPROTO_IPV6, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO),
            &[&as_ipv6(header.to.ip()).octets()[..], &index].concat(),
        );
        if let (IpAddr::V4(local), IpAddr::V4(to)) = (local, header.to.ip()) {
            let info = [index, local.octets(), to.octets()].concat();
            put((IPPROTO_IP, libc::IP_PKTINFO, libc::IP_PKTINFO), &info);
            put((IPPROTO_IP, libc::IP_RECVTTL, libc::IP_TTL), &hops);
            put((IPPROTO_IP, libc::IP_RECVTOS, libc::IP_TOS), &class[..1]);
        } else {
            let asked_by = libc::IPV6_RECVHOPLIMIT;
            put((IPPROTO_IPV6, asked_by, libc::IPV6_HOPLIMIT), &hops);
            let asked_by = libc::IPV6_RECVTCLASS;
            put((IPPROTO_IPV6, asked_by, libc::IPV6_TCLASS), &class);
        }
    }
}

/// An `int` that must fit into a byte, or else be -1 for the default where `least` allows that.
fn byte_in(data: &[u8], least: i32) -> Result<Option<u8>> {
    match data.try_into().map(i32::from_le_bytes) {
        Ok(number) if (least..=255).contains(&number) => Ok(number.try_into().ok()),
        _ => fail(Errno::EINVAL),
    }
}

impl Machine {
    /// Takes the source and the interface of an `in_pktinfo` or an `in6_pktinfo`.
    fn read_packet_info(
        &self,
        (source, index): (IpAddr, [u8; 4]),
        options: &mut SendOptions,
    ) -> Result<()> {
        let sockets = &self.objects.sockets;
        options.interface = sockets.interface_at(u32::from_le_bytes(index))?;
        options.source = Some(source.to_canonical()).filter(|it| !it.is_unspecified());
        match options.source {
            Some(ip) if sockets.interface_with(ip).is_some() => Ok(()),
            Some(IpAddr::V4(_)) => fail(Errno::ENETUNREACH),
            Some(IpAddr::V6(_)) => fail(Errno::EINVAL),
            None => Ok(()),
        }
    }

    /// Reads the control data of a message into `options`, and returns the objects that it passes.
    pub(super) fn read_control(
        &self,
        (address, length): (u64, u64),
        socket: &Socket,
        options: &mut SendOptions,
    ) -> Result<Vec<ObjectId>> {
        if length > MOST_BYTES {
            return fail(Errno::ENOBUFS);
        }
        let (mut rights, mut offset) = (Vec::new(), 0);
        while offset + HEADER as u64 <= length {
            let [size, kind] = self.tracee().read_words(address + offset)?;
            if !(HEADER as u64..=length - offset).contains(&size) {
                return fail(Errno::EINVAL);
            }
            let data =
                (self.tracee()).read(address + offset + HEADER as u64, size as usize - HEADER)?;
            match (kind as i32, (kind >> 32) as i32) {
                (libc::SOL_SOCKET, libc::SCM_RIGHTS) => {
                    for number in data.as_chunks().0 {
                        rights.push(self.object_id(u32::from_le_bytes(*number).into())?);
                    }
                }
                _ if socket.is_unix() || !socket.is_datagram() => {}
                (IPPROTO_IP, libc::IP_PKTINFO) => {
                    let info = (field::<4>(&data, 4)?.into(), field(&data, 0)?);
                    self.read_packet_info(info, options)?;
                }
                (IPPROTO_IP, libc::IP_TTL) => options.hop_limit = byte_in(&data, 1)?,
                (IPPROTO_IP, libc::IP_TOS) if data.len() == 1 => {
                    options.traffic_class = Some(data[0]);
                }
                (IPPROTO_IP, libc::IP_TOS) => options.traffic_class = byte_in(&data, 0)?,
                _ if socket.family != libc::AF_INET6 => {}
                (IPPROTO_IPV6, libc::IPV6_PKTINFO) => {
                    let info = (field::<16>(&data, 0)?.into(), field(&data, 16)?);
                    self.read_packet_info(info, options)?;
                }
                (IPPROTO_IPV6, libc::IPV6_HOPLIMIT) => options.hop_limit = byte_in(&data, -1)?,
                (IPPROTO_IPV6, libc::IPV6_TCLASS) => options.traffic_class = byte_in(&data, -1)?,
                _ => {}
            }
            offset += size.next_multiple_of(8);
        }
        Ok(rights)
    }

    /// The control data that comes with a packet, for a buffer with so much `room`. The passed objects that fit get descriptors.
    pub(super) fn control_of(
        &mut self,
        (number, flags): (u64, u64),
        packet: &Packet,
        room: usize,
    ) -> Result<Control> {
        let fitting = room.saturating_sub(HEADER) / 4;
        let mut control = Control {
            bytes: Vec::new(),
            room,
            is_cut: packet.rights.len() > fitting,
        };
        if let Some(header) = &packet.header {
            let local = self.objects.sockets.answering_address(header);
            control.put_header(self.socket(number)?, header, local);
        }
        let close_on_exec = has(flags, libc::MSG_CMSG_CLOEXEC);
        let numbers = packet.rights.iter().take(fitting);
        let numbers = numbers.filter_map(|id| self.install(*id, 0, close_on_exec).ok());
        let numbers = Vec::from_iter(numbers.flat_map(|it| (it as u32).to_le_bytes()));
        (packet.rights.iter()).for_each(|id| self.objects.release(*id));
        if !numbers.is_empty() {
            control.put((libc::SOL_SOCKET, libc::SCM_RIGHTS), &numbers);
        }
        Ok(control)
    }
}
