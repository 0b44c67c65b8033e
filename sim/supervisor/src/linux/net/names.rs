//! How a guest looks up hosts and users: files in `/etc`, and a name server that asks the caller.

use std::collections::BTreeMap;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::rc::Rc;

use super::address::octets;
use crate::{Hosts, Network};

pub(super) const NAME_SERVER: SocketAddr =
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 53)), 53);

const TYPE_A: u8 = 1;
const TYPE_PTR: u8 = 12;
const TYPE_AAAA: u8 = 28;

/// The user and the group of a guest on a network. Many servers refuse to run as root, and a run must not depend on who starts it.
pub(crate) const SERVER_USER: u32 = 1000;

/// The files that take the place of the machine's. A root keeps all but the first three, as under Docker.
pub(crate) fn system_files(
    name: &str,
    network: &Network,
    is_rooted: bool,
) -> BTreeMap<PathBuf, Rc<[u8]>> {
    // Other names can fail or change, and some runtimes read this file only once.
    let further = (network.hosts.iter()).map(|(ip, names)| format!("{ip} {}\n", names.join(" ")));
    let own = (network.interfaces.iter()).map(|it| format!("{} {name}\n", it.ipv4.addr()));
    let alone = (network.interfaces.is_empty()).then(|| format!("127.0.1.1 {name}\n"));
    let hosts =
        "127.0.0.1 localhost\n".to_owned() + &String::from_iter(further.chain(own).chain(alone));
    let users = format!(
        "root:x:0:0::/root:/bin/sh\nnode:x:{SERVER_USER}:{SERVER_USER}::/tmp:/bin/sh\nnobody:x:65534:65534::/nonexistent:/bin/false\n"
    );
    let files = [
        ("hosts", hosts),
        ("hostname", format!("{name}\n")),
        ("resolv.conf", format!("nameserver {}\n", NAME_SERVER.ip())),
        ("host.conf", "multi on\n".to_owned()),
        (
            "nsswitch.conf",
            "passwd: files\ngroup: files\nhosts: files dns\n".to_owned(),
        ),
        ("passwd", users),
        (
            "group",
            format!("root:x:0:\nnode:x:{SERVER_USER}:\nnogroup:x:65534:\n"),
        ),
    ];
    let file =
        |(name, text): (&str, String)| (PathBuf::from("/etc").join(name), text.into_bytes().into());
    let count = if is_rooted { 3 } else { files.len() };
    files.into_iter().take(count).map(file).collect()
}

/// The address whose name a query for `NAME.in-addr.arpa` or `NAME.ip6.arpa` asks for.
fn reversed(name: &[u8]) -> Option<IpAddr> {
    let name = str::from_utf8(name).ok()?.to_ascii_lowercase();
    let forwards = |labels: &str, glue| Vec::from_iter(labels.rsplit('.')).join(glue);
    match name.strip_suffix(".ip6.arpa") {
        Some(digits) => {
            let bits = u128::from_str_radix(&forwards(digits, ""), 16).ok()?;
            Some(IpAddr::V6(bits.into()))
        }
        None => forwards(name.strip_suffix(".in-addr.arpa")?, ".")
            .parse()
            .ok(),
    }
}

/// The response to a DNS query (RFC 1035, section 4). Hosts have records of the types A, AAAA and PTR.
pub(super) fn answer(query: &[u8], hosts: &Hosts) -> Option<Vec<u8>> {
    let (mut labels, mut end) = (Vec::new(), 12);
    while let length @ 1.. = usize::from(*query.get(end)?) {
        labels.push(query.get(end + 1..=end + length)?);
        end += 1 + length;
    }
    let (question, name) = (query.get(12..end + 5)?, labels.join(&b'.'));
    let is_asked = |known: &str| known.as_bytes().eq_ignore_ascii_case(&name);
    let mut records = Vec::from_iter(
        is_asked("localhost").then(|| (TYPE_A, Ipv4Addr::LOCALHOST.octets().to_vec())),
    );
    let reversed = reversed(&name);
    for (ip, names) in hosts {
        let kind = if ip.is_ipv4() { TYPE_A } else { TYPE_AAAA };
        records.extend(
            names
                .iter()
                .any(|it| is_asked(it))
                .then(|| (kind, octets(*ip))),
        );
        let first = names.first().filter(|_| reversed == Some(*ip));
        let label = |label: &str| [&[label.len() as u8], label.as_bytes()].concat();
        records.extend(first.map(|name| {
            (
                TYPE_PTR,
                name.split('.').chain([""]).flat_map(label).collect(),
            )
        }));
    }
    let no_such_name = if records.is_empty() { 3 } else { 0 };
    records.retain(|it| query[end + 1..end + 3] == [0, it.0]);
    let flags = [0x84 | query[2] & 1, 0x80 | no_such_name];
    let counts = [1, records.len() as u16, 0, 0]
        .map(u16::to_be_bytes)
        .concat();
    let mut response = [&query[..2], &flags, &counts, question].concat();
    for (kind, data) in records {
        // The name of the question, the type, class IN, 30 seconds to live, the length.
        response.extend([0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 30, 0, data.len() as u8]);
        response.extend(data);
    }
    Some(response)
}
