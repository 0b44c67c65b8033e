//! The protocol of MySQL and MariaDB, with queries as text.

mod public_key;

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

use super::sql::{self, Dialect, Entry, Login, Noise, Refusal, Response, Rows, Sql};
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

/// The codes of a denied access to a database or to the server, of a database that does not exist, and of a host that no user has.
const DENIALS: [&str; 5] = ["1044 ", "1045 ", "1698 ", "1049 ", "1130 "];

/// The words of `caching_sha2_password`. The server has the password in its cache or needs it, and the client asks for the server's key.
const IS_CACHED: u8 = 3;
const NEEDS_PASSWORD: u8 = 4;
const SEND_KEY: u8 = 2;

const OTHER_METHOD: &str = "log in by a method that netsplit lacks: give the user caching_sha2_password or mysql_native_password";

#[derive(Clone, Default)]
pub(super) struct Wire {
    /// The server's last challenge.
    nonce: [u8; 20],
}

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

fn proof(plugin: &AuthPlugin<'_>, nonce: &[u8; 20], password: &str) -> Option<Vec<u8>> {
    let password = password.as_bytes();
    let proof = match plugin {
        AuthPlugin::CachingSha2Password => scramble_sha256(nonce, password).map(Vec::from),
        AuthPlugin::MysqlNativePassword => scramble_native(nonce, password).map(Vec::from),
        _ if password.is_empty() => None,
        _ => return None,
    };
    Some(proof.unwrap_or_default())
}

fn nonce(challenge: &[u8]) -> [u8; 20] {
    challenge.first_chunk().copied().unwrap_or_default()
}

fn introduction(greeting: &HandshakePacket<'_>, login: &Login) -> Vec<u8> {
    // The server names the method of the user if that is another one.
    let plugin = (greeting.auth_plugin())
        .filter(|plugin| *plugin == AuthPlugin::CachingSha2Password)
        .unwrap_or(AuthPlugin::MysqlNativePassword);
    let proof = proof(&plugin, &nonce(&greeting.nonce()), &login.password);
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
        proof,
        version,
        Some(user.as_bytes()),
        database,
        Some(plugin),
        FLAGS,
        None,
        most,
    )
    .serialize(&mut packet);
    packet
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

    fn log_in(
        &mut self,
        bytes: &[u8],
        login: &Login,
        noise: &mut Noise,
    ) -> Result<Option<Entry>, String> {
        let Some((number, packet)) = packets(bytes)?.pop() else {
            return Ok(None);
        };
        let send = |packet: &[u8]| Entry::Send(framed(number.wrapping_add(1), packet));
        let lacks_method = || Entry::Refused(OTHER_METHOD.to_owned());
        Ok(Some(match packet[..] {
            [ERROR, ..] => match refusal(&packet)?.text {
                text if DENIALS.iter().any(|code| text.starts_with(code)) => Entry::Denied(text),
                text => Entry::Refused(text),
            },
            _ if number == 0 => {
                let greeting: HandshakePacket<'_> = ParseBuf(&packet).parse(()).map_err(wrong)?;
                self.nonce = nonce(&greeting.nonce());
                send(&introduction(&greeting, login))
            }
            [OK, ..] => Entry::Done,
            [END, ..] => {
                let switch: AuthSwitchRequest<'_> = ParseBuf(&packet).parse(()).map_err(wrong)?;
                self.nonce = nonce(switch.plugin_data());
                proof(&switch.auth_plugin(), &self.nonce, &login.password)
                    .map_or_else(lacks_method, |proof| send(&proof))
            }
            // The verdict follows.
            [MORE, IS_CACHED] => return Ok(None),
            [MORE, NEEDS_PASSWORD] => send(&[SEND_KEY]),
            [MORE, ref key @ ..] => send(&public_key::encrypt(
                key,
                &login.password,
                &self.nonce,
                noise,
            )?),
            _ => lacks_method(),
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
    fn login_asks_for_the_key_only_if_the_password_is_not_cached() {
        let login = Login {
            password: "secret".to_owned(),
            ..Login::default()
        };
        let entry = |packets: &[&[u8]]| {
            Wire::default()
                .log_in(&sent(packets), &login, &mut Noise::new(0))
                .unwrap()
        };
        assert_eq!(entry(&[&[MORE, IS_CACHED]]), None);
        assert_eq!(entry(&[&[MORE, IS_CACHED], &[OK]]), Some(Entry::Done));
        assert_eq!(
            entry(&[&[MORE, NEEDS_PASSWORD]]),
            Some(Entry::Send(framed(2, &[SEND_KEY])))
        );
        assert_eq!(
            entry(&[b"\xfeother\0nonce"]),
            Some(Entry::Refused(OTHER_METHOD.to_owned()))
        );
        assert_eq!(
            entry(&[b"\xff\x15\x04#28000no"]),
            Some(Entry::Denied("1045 no".to_owned()))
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
