//! The protocol of PostgreSQL, with simple queries.

mod scram;

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::SCRAM_SHA_256;
use postgres_protocol::message::backend::{ErrorResponseBody, Header, Message};
use postgres_protocol::message::frontend;

use self::scram::Scram;
use super::sql::{self, Dialect, Entry, Login, Noise, Refusal, Response, Rows, Sql};
use super::table::{Key, Kind};

pub(super) type Postgres = Sql<Wire>;

const OTHER_METHOD: &str = "log in by a method that netsplit lacks: write `scram-sha-256`, `md5`, `password` or `trust` in pg_hba.conf";
/// The beginnings of the codes for a wrong user or password, and for a database that does not exist.
const DENIALS: [&str; 2] = ["28", "3D000"];

#[derive(Clone, Default)]
pub(super) struct Wire {
    scram: Scram,
}

fn or_postgres(name: &str) -> &str {
    if name.is_empty() { "postgres" } else { name }
}

/// A message of the client. One with a NUL in a text cannot be written, and stays empty.
fn message(write: impl FnOnce(&mut BytesMut) -> std::io::Result<()>) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    write(&mut bytes).map_or(Vec::new(), |()| bytes.into())
}

/// The complete messages in some bytes.
fn messages(bytes: &[u8]) -> Result<Vec<Message>, String> {
    let wrong = |why| format!("it is not in the protocol of PostgreSQL: {why}");
    let (mut rest, mut all) = (BytesMut::from(bytes), Vec::new());
    // The codec would reserve any length that a header names.
    while Header::parse(&rest)
        .map_err(wrong)?
        .is_some_and(|it| (it.len() as usize) < rest.len())
    {
        all.extend(Message::parse(&mut rest).map_err(wrong)?);
    }
    Ok(all)
}

/// The codes are those of the manual's appendix A.
fn refusal(error: &ErrorResponseBody) -> Refusal {
    let field = |kind| {
        let field = error
            .fields()
            .find(|it| Ok(it.type_() == kind))
            .ok()
            .flatten();
        field
            .map(|it| String::from_utf8_lossy(it.value_bytes()).into_owned())
            .unwrap_or_default()
    };
    let code = field(b'C');
    Refusal {
        // The classes are "transaction rollback" and "integrity constraint violation". 40003 is "statement completion unknown".
        is_definite: code.starts_with("40") && code != "40003" || code.starts_with("23"),
        lacks_table: code == "42P01",
        is_in_transaction: None,
        text: format!("{code} {}", field(b'M')),
    }
}

impl Dialect for Wire {
    const KEYS: &'static [Key] = &sql::keys(Key::new(
        "postgres",
        Kind::Port,
        "Port at which the servers speak the protocol of PostgreSQL.",
    ));
    const STATEMENTS: &'static str = include_str!("postgres.toml");
    /// Section 13.2 of the manual.
    const MODELS: [&'static str; 4] = [
        "read-committed",
        "read-committed",
        "snapshot-isolation",
        "serializable",
    ];

    fn greeting(login: &Login) -> Vec<u8> {
        let parameters = [
            ("user", or_postgres(&login.user)),
            ("database", or_postgres(&login.database)),
        ];
        message(|bytes| frontend::startup_message(parameters, bytes))
    }

    fn log_in(
        &mut self,
        bytes: &[u8],
        login: &Login,
        noise: &mut Noise,
    ) -> Result<Option<Entry>, String> {
        let (user, password) = (
            or_postgres(&login.user).as_bytes(),
            login.password.as_bytes(),
        );
        let send = |password: &[u8]| {
            Entry::Send(message(|bytes| frontend::password_message(password, bytes)))
        };
        for received in messages(bytes)? {
            return Ok(Some(match received {
                Message::AuthenticationCleartextPassword => send(password),
                Message::AuthenticationMd5Password(body) => {
                    send(md5_hash(user, password, body.salt()).as_bytes())
                }
                Message::AuthenticationSasl(body)
                    if body
                        .mechanisms()
                        .any(|name| Ok(name == SCRAM_SHA_256))
                        .unwrap_or(false) =>
                {
                    let first = self.scram.begin(noise);
                    Entry::Send(message(|bytes| {
                        frontend::sasl_initial_response(SCRAM_SHA_256, first.as_bytes(), bytes)
                    }))
                }
                Message::AuthenticationSaslContinue(body) => {
                    let last = self.scram.prove(body.data(), &login.password)?;
                    Entry::Send(message(|bytes| {
                        frontend::sasl_response(last.as_bytes(), bytes)
                    }))
                }
                Message::AuthenticationSaslFinal(body) => {
                    self.scram.verify(body.data())?;
                    continue;
                }
                Message::AuthenticationSasl(_)
                | Message::AuthenticationGss
                | Message::AuthenticationSspi => Entry::Refused(OTHER_METHOD.to_owned()),
                Message::ErrorResponse(error) => match refusal(&error).text {
                    text if DENIALS.iter().any(|code| text.starts_with(code)) => {
                        Entry::Denied(text)
                    }
                    text => Entry::Refused(text),
                },
                Message::ReadyForQuery(_) => Entry::Done,
                _ => continue,
            }));
        }
        Ok(None)
    }

    fn begin(isolation: Option<&str>) -> Vec<String> {
        vec![isolation.map_or("BEGIN".to_owned(), |level| {
            format!("BEGIN ISOLATION LEVEL {level}")
        })]
    }

    fn query(statement: &str) -> Vec<u8> {
        message(|bytes| frontend::query(statement, bytes))
    }

    fn response(bytes: &[u8]) -> Result<Option<Response>, String> {
        let mut response: Response = Ok(Rows::default());
        for message in messages(bytes)? {
            match (message, &mut response) {
                (Message::ReadyForQuery(ready), _) => {
                    // The transaction is open, or has failed and waits for its `ROLLBACK`.
                    let is_open = matches!(ready.status(), b'T' | b'E');
                    match &mut response {
                        Ok(result) => result.is_in_transaction = is_open,
                        Err(refusal) => refusal.is_in_transaction = Some(is_open),
                    }
                    return Ok(Some(response));
                }
                (Message::ErrorResponse(error), _) => response = Err(refusal(&error)),
                (Message::RowDescription(_), Ok(result)) => result.rows = Some(Vec::new()),
                (Message::DataRow(row), Ok(result)) => {
                    let text = |range| {
                        Some(String::from_utf8_lossy(row.buffer().get(range)?).into_owned())
                    };
                    let cells = row.ranges().map(|range| Ok(range.and_then(text))).collect();
                    result
                        .rows
                        .get_or_insert_default()
                        .push(cells.map_err(|why| why.to_string())?);
                }
                (Message::CommandComplete(body), Ok(result)) => {
                    let count = body
                        .tag()
                        .ok()
                        .and_then(|tag| tag.rsplit(' ').next()?.parse().ok());
                    result.count = count.unwrap_or(0);
                }
                _ => {}
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(messages: &[(u8, &[u8])]) -> Vec<u8> {
        let framed = |(tag, body): &(u8, &[u8])| {
            [&[*tag], &(body.len() as u32 + 4).to_be_bytes()[..], body].concat()
        };
        messages.iter().flat_map(framed).collect()
    }

    #[test]
    fn response_is_complete_when_the_server_is_ready() {
        let whole = sent(&[
            (b'T', b"\0\0"),
            (b'D', b"\0\x02\0\0\0\x017\xff\xff\xff\xff"),
            (b'C', b"SELECT 1\0"),
            (b'Z', b"T"),
        ]);
        assert!((0..whole.len()).all(|end| Wire::response(&whole[..end]) == Ok(None)));
        let rows = Some(vec![vec![Some("7".to_owned()), None]]);
        assert_eq!(
            Wire::response(&whole),
            Ok(Some(Ok(Rows {
                rows,
                count: 1,
                is_in_transaction: true
            })))
        );
    }

    #[test]
    fn login_takes_its_nonce_from_the_seed_and_tells_a_wrong_password_from_a_start() {
        let login = Login::default();
        let entry = |seed, message: (u8, &[u8])| {
            let entry = Wire::default().log_in(&sent(&[message]), &login, &mut Noise::new(seed));
            entry.unwrap().unwrap()
        };
        let offer = (
            b'R',
            &b"\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0"[..],
        );
        assert!(matches!(entry(1, offer), Entry::Send(_)));
        assert_eq!(entry(1, offer), entry(1, offer));
        assert_ne!(entry(1, offer), entry(2, offer));
        assert_eq!(
            entry(1, (b'R', b"\0\0\0\x0aOAUTHBEARER\0\0")),
            Entry::Refused(OTHER_METHOD.to_owned())
        );
        assert_eq!(
            entry(1, (b'E', b"C28P01\0Mno\0\0")),
            Entry::Denied("28P01 no".to_owned())
        );
        assert_eq!(
            entry(1, (b'E', b"C57P03\0Mlater\0\0")),
            Entry::Refused("57P03 later".to_owned())
        );
    }

    #[test]
    fn only_a_rollback_is_definite() {
        for (code, is_definite) in [
            ("40001", true),
            ("40P01", true),
            ("23505", true),
            ("40003", false),
            ("57P01", false),
            ("58030", false),
        ] {
            let response = Wire::response(&sent(&[
                (b'E', format!("C{code}\0Mno\0\0").as_bytes()),
                (b'Z', b"I"),
            ]));
            assert_eq!(
                response.unwrap().unwrap().unwrap_err().is_definite,
                is_definite,
                "{code}"
            );
        }
    }
}
