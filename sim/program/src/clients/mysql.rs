//! The protocol of MySQL and MariaDB, with queries as text.

use bytes::BytesMut;
use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
use mysql_common::auth::plugins::mysql_native_password::scramble_native;
use mysql_common::constants::{CapabilityFlags as Flags, Command, MAX_PAYLOAD_LEN, StatusFlags};
use mysql_common::io::ParseBuf;
use mysql_common::packets::{
    AuthPlugin, AuthSwitchRequest, CommonOkPacket, ErrPacket, HandshakePacket, HandshakeResponse,
    OkPacketDeserializer,
};
use mysql_common::proto::MySerialize;
use mysql_common::proto::codec::{ChunkDecoder, ChunkInfo, packet_to_chunks};

use super::sql::{self, Dialect, Entry, Login, Refusal, Response, Rows, Sql};
use super::table::{Key, Kind};

pub(super) type MySql = Sql<Wire>;

/// With `CLIENT_FOUND_ROWS` an update counts the rows that it matches, also those that keep their values.
const FLAGS: Flags = Flags::CLIENT_PROTOCOL_41
    .union(Flags::CLIENT_SECURE_CONNECTION)
    .union(Flags::CLIENT_LONG_PASSWORD)
    .union(Flags::CLIENT_TRANSACTIONS)
    .union(Flags::CLIENT_FOUND_ROWS);

/// The first bytes of packets, and of a cell that is NULL.
const OK: u8 = 0x00;
const MORE: u8 = 0x01;
const NULL: u8 = 0xfb;
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;

/// After `ER_LOCK_DEADLOCK` the transaction is rolled back. Galera sends it for a `COMMIT` that has failed its certification.
const DEADLOCK: u16 = 1213;
/// `ER_BAD_DB_ERROR` and `ER_NO_SUCH_TABLE`.
const LACKS_TABLE: [u16; 2] = [1049, 1146];

/// The full login of `caching_sha2_password` needs TLS, or random numbers from the machine.
const OTHER_METHOD: &str = "log in by a method that netsplit lacks: give the user no password, or one for mysql_native_password";

#[derive(Clone)]
pub(super) struct Wire;

fn wrong(why: impl std::fmt::Display) -> String {
    format!("it is not in the protocol of MySQL: {why}")
}

/// The complete packets in some bytes, each with its sequence number.
fn packets(bytes: &[u8]) -> Result<Vec<(u8, Vec<u8>)>, String> {
    let (mut rest, mut decoder) = (BytesMut::from(bytes), ChunkDecoder::default());
    let (mut all, mut packet) = (Vec::new(), Vec::new());
    while let Some(chunk) = decoder
        .decode(&mut rest, &mut packet, usize::MAX)
        .map_err(wrong)?
    {
        if let ChunkInfo::Last(number) = chunk {
            all.push((number, std::mem::take(&mut packet)));
        }
    }
    Ok(all)
}

fn framed(number: u8, mut packet: &[u8]) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    packet_to_chunks(number, &mut packet, &mut bytes);
    bytes.into()
}

/// An error before the login has no SQLSTATE.
fn refusal(packet: &[u8]) -> Result<Refusal, String> {
    let flags = if packet.get(3) == Some(&b'#') {
        FLAGS
    } else {
        Flags::empty()
    };
    let error: ErrPacket<'_> = ParseBuf(packet).parse(flags).map_err(wrong)?;
    let (code, text) = (
        error.server_error().error_code(),
        error.server_error().message_str(),
    );
    Ok(Refusal {
        text: format!("{code} {text}"),
        is_definite: code == DEADLOCK,
        lacks_table: LACKS_TABLE.contains(&code),
        is_in_transaction: None,
    })
}

fn proof(plugin: &AuthPlugin<'_>, nonce: &[u8], password: &str) -> Vec<u8> {
    let (nonce, password) = (nonce.first_chunk().unwrap_or(&[0; 20]), password.as_bytes());
    let proof = match plugin {
        AuthPlugin::CachingSha2Password => scramble_sha256(nonce, password).map(Vec::from),
        _ => scramble_native(nonce, password).map(Vec::from),
    };
    proof.unwrap_or_default()
}

fn introduction(greeting: &[u8], login: &Login) -> Result<Vec<u8>, String> {
    let greeting: HandshakePacket<'_> = ParseBuf(greeting).parse(()).map_err(wrong)?;
    let plugin = greeting
        .auth_plugin()
        .unwrap_or(AuthPlugin::MysqlNativePassword);
    let proof = proof(&plugin, &greeting.nonce(), &login.password);
    let user = if login.user.is_empty() {
        "root"
    } else {
        &login.user
    };
    let database = Some(login.database.as_bytes()).filter(|it| !it.is_empty());
    let (version, most) = (
        greeting.server_version_parsed().unwrap_or_default(),
        MAX_PAYLOAD_LEN as u32,
    );
    let mut packet = Vec::new();
    HandshakeResponse::new(
        Some(proof),
        version,
        Some(user.as_bytes()),
        database,
        Some(plugin),
        FLAGS,
        None,
        most,
    )
    .serialize(&mut packet);
    Ok(packet)
}

fn cells(packet: &[u8]) -> Result<Vec<Option<String>>, String> {
    let (mut rest, mut cells) = (ParseBuf(packet), Vec::new());
    while let Some(&first) = rest.0.first() {
        let cell = if first == NULL {
            rest.checked_eat(1)
        } else {
            rest.checked_eat_lenenc_str()
        };
        let cell = cell.ok_or_else(|| wrong("a row is cut short"))?;
        cells.push((first != NULL).then(|| String::from_utf8_lossy(cell).into_owned()));
    }
    Ok(cells)
}

fn result(rows: Option<Vec<Vec<Option<String>>>>, count: u64, status: StatusFlags) -> Rows {
    Rows {
        rows,
        count,
        is_in_transaction: status.contains(StatusFlags::SERVER_STATUS_IN_TRANS),
    }
}

impl Dialect for Wire {
    const KEYS: &'static [Key] = &sql::keys(Key::new(
        "mysql",
        Kind::Port,
        "Port at which the servers speak the protocol of MySQL.",
    ));
    const STATEMENTS: &'static str = include_str!("mysql.toml");
    /// Under `repeatable read` InnoDB writes to the newest version and reads an older one, so it is no more than the level below.
    const MODELS: [&'static str; 4] = [
        "read-uncommitted",
        "read-committed",
        "read-committed",
        "serializable",
    ];

    /// The server speaks first.
    fn greeting(_: &Login) -> Vec<u8> {
        Vec::new()
    }

    fn log_in(bytes: &[u8], login: &Login) -> Result<Option<Entry>, String> {
        let Some((number, packet)) = packets(bytes)?.pop() else {
            return Ok(None);
        };
        let send = |packet: &[u8]| Entry::Send(framed(number.wrapping_add(1), packet));
        Ok(Some(match packet[..] {
            [ERROR, ..] => Entry::Refused(refusal(&packet)?.text),
            _ if number == 0 => send(&introduction(&packet, login)?),
            [OK, ..] => Entry::Done,
            [END, ..] => {
                let switch: AuthSwitchRequest<'_> = ParseBuf(&packet).parse(()).map_err(wrong)?;
                send(&proof(
                    &switch.auth_plugin(),
                    switch.plugin_data(),
                    &login.password,
                ))
            }
            // The password is in the cache, and the verdict follows.
            [MORE, 3] => return Ok(None),
            _ => Entry::Refused(OTHER_METHOD.to_owned()),
        }))
    }

    fn begin(isolation: Option<&str>) -> Vec<String> {
        let level = isolation.map(|level| format!("SET TRANSACTION ISOLATION LEVEL {level}"));
        level.into_iter().chain(["BEGIN".to_owned()]).collect()
    }

    fn query(statement: &str) -> Vec<u8> {
        framed(
            0,
            &[&[Command::COM_QUERY as u8], statement.as_bytes()].concat(),
        )
    }

    /// A result has its columns and then its rows, each followed by an end.
    fn response(bytes: &[u8]) -> Result<Option<Response>, String> {
        let mut rows = None::<Vec<_>>;
        for (place, (_, packet)) in packets(bytes)?.into_iter().enumerate() {
            match (packet.first().copied(), &mut rows) {
                (Some(ERROR), _) => return Ok(Some(Err(refusal(&packet)?))),
                (Some(OK), _) if place == 0 => {
                    let done: OkPacketDeserializer<'_, CommonOkPacket> =
                        ParseBuf(&packet).parse(FLAGS).map_err(wrong)?;
                    let done = done.into_inner();
                    return Ok(Some(Ok(result(
                        rows,
                        done.affected_rows(),
                        done.status_flags(),
                    ))));
                }
                (Some(END), None) => rows = Some(Vec::new()),
                (Some(END), Some(all)) if packet.len() < 9 => {
                    // The status follows the number of warnings.
                    let status = packet.get(3).copied().unwrap_or(0);
                    let (count, status) = (
                        all.len() as u64,
                        StatusFlags::from_bits_truncate(status.into()),
                    );
                    return Ok(Some(Ok(result(rows, count, status))));
                }
                (_, Some(all)) => all.push(cells(&packet)?),
                (_, None) => {}
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(packets: &[&[u8]]) -> Vec<u8> {
        (1..)
            .zip(packets)
            .flat_map(|(number, packet)| framed(number, packet))
            .collect()
    }

    #[test]
    fn response_is_complete_with_the_end_of_its_rows() {
        let end = b"\xfe\0\0\x03\0";
        let whole = sent(&[
            b"\x02",
            b"\x03def",
            b"\x03def",
            end,
            b"\x00\xfb",
            b"\x017\x0212",
            end,
        ]);
        assert!((0..whole.len()).all(|end| Wire::response(&whole[..end]) == Ok(None)));
        let text = |it: &str| Some(it.to_owned());
        let rows = Some(vec![vec![text(""), None], vec![text("7"), text("12")]]);
        assert_eq!(
            Wire::response(&whole),
            Ok(Some(Ok(Rows {
                rows,
                count: 2,
                is_in_transaction: true
            })))
        );
    }

    #[test]
    fn only_a_deadlock_is_definite() {
        for (code, is_definite) in [(DEADLOCK, true), (1180, false), (1047, false)] {
            let response =
                Wire::response(&sent(&[
                    &[&[ERROR], &code.to_le_bytes()[..], b"#40001no"].concat()
                ]));
            assert_eq!(
                response.unwrap().unwrap().unwrap_err().is_definite,
                is_definite,
                "{code}"
            );
        }
    }
}
