//! Times of recorded events: numbers of any unit, or dates.

use jiff::fmt::temporal::Pieces;

use super::form::{Form, FormKind};

/// The number of decimal places that are compared.
const DECIMAL_PLACES: i32 = 9;

/// A point in time. Only times of one kind can be compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Timestamp {
    /// A number of any unit, in billionths.
    Number(i128),
    /// An ISO date with its offset from UTC.
    Instant(jiff::Timestamp),
    /// An ISO date without one.
    Local(jiff::civil::DateTime),
}

impl Timestamp {
    /// The time that a value is, if it is one.
    pub(crate) fn of(form: &Form<'_>) -> Option<Timestamp> {
        match form.kind {
            FormKind::Plain(text) => number(text),
            FormKind::Text(text) => number(text).or_else(|| date(text)),
            _ => None,
        }
    }

    /// The number without its fraction, which Jepsen and Porcupine take for nanoseconds.
    pub(crate) fn whole(self) -> Option<u64> {
        const FACTOR: u64 = 10_u64.pow(DECIMAL_PLACES.unsigned_abs());
        match self {
            Timestamp::Number(number) => (number / i128::from(FACTOR)).try_into().ok(),
            Timestamp::Instant(_) | Timestamp::Local(_) => None,
        }
    }

    pub(crate) fn is_comparable(self, other: Timestamp) -> bool {
        std::mem::discriminant(&self) == std::mem::discriminant(&other)
    }
}

/// A decimal number, which may have an exponent.
fn number(text: &str) -> Option<Timestamp> {
    if let Ok(whole) = text.parse::<u64>() {
        let factor = 10_i128.pow(DECIMAL_PLACES.unsigned_abs());
        return Some(Timestamp::Number(i128::from(whole) * factor));
    }
    let text = text.trim_end_matches(['N', 'M']);
    let (text, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let exponent: i32 = exponent.parse().ok()?;
    let places = i32::try_from(fraction.len()).ok()?;
    let shift = DECIMAL_PLACES.checked_add(exponent)?.checked_sub(places)?;
    let factor = 10_i128.checked_pow(shift.unsigned_abs());
    Some(Timestamp::Number(match factor {
        Some(factor) if shift >= 0 => digits.checked_mul(factor)?,
        Some(factor) => digits.div_euclid(factor),
        None if shift < 0 => 0,
        None => return None,
    }))
}

/// A date of ISO 8601 with its time, such as `2026-07-20T10:00:00.25Z`.
fn date(text: &str) -> Option<Timestamp> {
    // Go and Ruby print a space before the offset, and `UTC` behind it.
    let text = (text.trim_end_matches(" UTC").replace(" +", "+")).replace(" -", "-");
    let pieces = Pieces::parse(&text).ok()?;
    let local = pieces.date().to_datetime(pieces.time()?);
    Some(match pieces.to_numeric_offset() {
        Some(offset) => Timestamp::Instant(offset.to_timestamp(local).ok()?),
        None => Timestamp::Local(local),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Option<Timestamp> {
        let kind = FormKind::Text(text);
        Timestamp::of(&Form { kind, at: 0..0 })
    }

    #[test]
    fn times_are_ordered_whatever_their_notation() {
        for (earlier, later) in [
            ("9", "10"),
            ("-3", "-2.5"),
            ("1.5", "1.50001"),
            ("1.7e9", "1700000001"),
            ("999.9", "1e3"),
            ("2026-07-20T10:00:00Z", "2026-07-20T10:00:00.5Z"),
            ("2026-10-25T02:59:00+02:00", "2026-10-25T02:01:00+01:00"),
            ("2026-07-20 10:00:00 +0000 UTC", "2026-07-20T10:00:01Z"),
            ("2026-07-20 10:00:00.25", "2026-07-20 10:00:00.3"),
        ] {
            let (earlier, later) = (of(earlier), of(later));
            assert!(
                earlier.is_some() && earlier < later,
                "{earlier:?} {later:?}"
            );
        }
        assert_eq!(of("1e3"), of("1000.0"));
        assert_eq!(of("2026-07-20T10:00:00+00:00"), of("2026-07-20T10:00:00Z"));
    }

    #[test]
    fn other_values_are_no_times() {
        for text in [
            "",
            "soon",
            "10:00:00",
            "1e99",
            "-",
            "2026-07-20",
            "2026-02-30T10:00:00Z",
            "é",
            "T",
        ] {
            assert_eq!(of(text), None, "{text}");
        }
    }
}
