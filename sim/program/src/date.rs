//! The date that guests see, and the certificates that are not valid on it.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{DateTime, Decode, Tag, Tagged};
use netsplit::{Now, Span, Time};
use netsplit_supervisor::Clock;
use netsplit_testbed::world::clock::EPOCH;
use serde::{Deserialize, Serialize};

use crate::text::printable;

/// A file with more certificates lists the authorities that somebody trusts, of which some have always expired.
const LONGEST_CHAIN: usize = 8;
const LARGEST_FILE: u64 = 1 << 16;

/// How OpenSSL, GnuTLS, Go, Java, Node.js, rustls, Erlang and .NET say that a certificate is not valid on a date, in lower case and without gaps.
const OF_THE_DATE: [&str; 11] = [
    "certificatehasexpired",
    "certificateexpired",
    "certhasexpired",
    "certexpired",
    "expiredcertificate",
    "certificate:expired",
    "certificateisnotyetvalid",
    "certificatenotyetvalid",
    "certnotyetvalid",
    "certificate:notvalidyet",
    "nottimevalid",
];
/// How they say that they have refused one, without the reason.
const OF_A_CERTIFICATE: [&str; 8] = [
    "certificateverifyfailed",
    "certificateverificationfailed",
    "failedtoverifycertificate",
    "badcertificate",
    "invalidpeercertificate",
    "validitycheckfailed",
    "notyetvalid",
    "certificateunknown",
];

/// What the wall clocks show at the start of a run, in seconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Date(u64);

impl Date {
    /// Noon of 1 December 2027. A certificate that was made in that year, for a year, is valid then.
    pub(crate) const DEFAULT: Date = Date(1_827_662_400);

    /// A second before the start.
    pub(crate) fn eve(self) -> Clock {
        Clock {
            monotonic_ns: 0,
            wall_ns: Span::secs(self.0.saturating_sub(1)).as_nanos(),
        }
    }

    /// The clocks of a node in a run that starts on this date.
    pub(crate) fn shift(self, now: Now) -> Now {
        let wall = (now.wall + Span::secs(self.0))
            .as_nanos()
            .saturating_sub(EPOCH.as_nanos());
        Now {
            wall: Time::from_nanos(wall),
            ..now
        }
    }

    /// Why the first certificate in a text of PEM is not valid on this date, if it is not.
    pub(crate) fn refuses(self, path: &Path, text: &str) -> Option<String> {
        let starts = Vec::from_iter(
            text.match_indices("-----BEGIN CERTIFICATE-----")
                .map(|it| it.0),
        );
        let first = text[*starts.first()?..]
            .split_inclusive("-----END CERTIFICATE-----")
            .next()?;
        let [from, to] = validity(&der::Document::from_pem(first).ok()?.1).ok()??;
        let path = printable(path.as_os_str().as_encoded_bytes(), 400);
        (starts.len() <= LONGEST_CHAIN && !(from..=to).contains(&self)).then(|| {
            format!("the certificate {path} is valid from {from} to {to}, and the servers believe that it is {self}. \
                     Set date = \"{}\" under [options]", Date(from.0.midpoint(to.0).min(from.0 + 3600)))
        })
    }

    /// The same for a file of the machine.
    pub(crate) fn refuses_file(self, path: &Path) -> Option<String> {
        let is_small = path.metadata().ok()?.len() <= LARGEST_FILE;
        let text = is_small.then(|| std::fs::read_to_string(path).ok())??;
        // One within a source file is an example or an authority, for which nobody would change the date.
        let is_named_so = path.extension().is_some_and(|it| {
            ["pem", "crt", "cer", "cert"]
                .iter()
                .any(|known| it == *known)
        });
        let is_pem = is_named_so || text.trim_start().starts_with("-----BEGIN ");
        self.refuses(path, &text).filter(|_| is_pem)
    }

    /// Why a log shows that the date is at fault, if it does. `invalid` says why one of the program's certificates is not valid. It
    /// may be unknown, since a key store shows nobody else its certificates.
    pub(crate) fn blame(self, log: &str, invalid: Option<&str>) -> Option<String> {
        let lines = log
            .lines()
            .map(|line| line.to_ascii_lowercase().replace([' ', '_', '-'], ""));
        let lines = Vec::from_iter(lines);
        let has = |words: &[&str]| {
            lines
                .iter()
                .any(|line| words.iter().any(|word| line.contains(word)))
        };
        match invalid {
            Some(why) if has(&OF_THE_DATE) || has(&OF_A_CERTIFICATE) => Some(why.to_owned()),
            _ => has(&OF_THE_DATE).then(|| {
                format!("a certificate is not valid on {self}, the date of the servers. Set `date` under [options]")
            }),
        }
    }
}

/// The first and the last moment of a certificate (RFC 5280, section 4.1).
fn validity(certificate: &der::Document) -> der::Result<Option<[Date; 2]>> {
    let parts = Vec::<AnyRef>::from_der(certificate.as_bytes())?;
    let signed = parts.first().map(|signed| signed.decode_as());
    let fields: Vec<AnyRef> = signed.transpose()?.unwrap_or_default();
    // The algorithm and the issuer come before it.
    let Some(validity) = fields.iter().filter(|it| it.tag() == Tag::Sequence).nth(2) else {
        return Ok(None);
    };
    let [from, to] = validity.decode_as::<Vec<AnyRef>>()?[..] else {
        return Ok(None);
    };
    let moment = |time: AnyRef| match time.tag() {
        Tag::UtcTime => time.decode_as().map(|it: UtcTime| it.to_unix_duration()),
        _ => time
            .decode_as()
            .map(|it: GeneralizedTime| it.to_unix_duration()),
    };
    Ok(Some(
        [moment(from)?, moment(to)?].map(|it| Date(it.as_secs())),
    ))
}

impl TryFrom<String> for Date {
    type Error = &'static str;

    /// A day begins late, so that a certificate which was made on it is valid.
    fn try_from(text: String) -> Result<Date, &'static str> {
        let (day, time) = text.split_once(['T', ' ']).unwrap_or((&text, "23:00:00"));
        let moment = format!("{day}T{}Z", time.trim_end_matches('Z'))
            .parse::<DateTime>()
            .ok();
        let moment = moment.filter(|it| (1980..2200).contains(&it.year()));
        moment.map(|it| Date(it.unix_duration().as_secs())).ok_or("write a day such as \"2027-03-01\", or a time in UTC such as \"2027-03-01T12:00:00Z\", from 1980 to 2199")
    }
}

impl From<Date> for String {
    fn from(date: Date) -> String {
        date.to_string()
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        DateTime::from_unix_duration(Duration::from_secs(self.0))
            .map_err(|_| fmt::Error)?
            .fmt(f)
    }
}
