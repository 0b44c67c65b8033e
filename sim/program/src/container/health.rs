//! When a health check runs, and how long it may take.

use netsplit::Span;
use serde::Deserialize;

/// The settings as an image has them, with times in nanoseconds. As under Docker, 0 leaves a setting to the image or to its default.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct HealthSettings {
    pub(crate) timeout: i64,
    pub(crate) interval: i64,
    pub(crate) retries: i64,
    pub(crate) start_period: i64,
}

/// The settings that hold for a container.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct HealthTimes {
    /// A check that takes longer is killed, and has failed.
    pub(crate) timeout: Span,
    /// The time from the end of one check to the next.
    pub(crate) interval: Span,
    /// The container is unhealthy after so many failures in a row.
    pub(crate) retries: u32,
    /// Failures within this time from its start do not count.
    pub(crate) start_period: Span,
}

impl HealthTimes {
    /// Each setting is the service's, or else the image's, or else Docker's default.
    pub(super) fn of(service: HealthSettings, image: HealthSettings) -> HealthTimes {
        let setting = |field: fn(HealthSettings) -> i64| {
            let set = [service, image]
                .map(field)
                .into_iter()
                .find(|value| *value > 0);
            set.map(i64::unsigned_abs)
        };
        let span = |field, default| setting(field).map_or(default, Span::nanos);
        HealthTimes {
            timeout: span(|settings| settings.timeout, Span::secs(30)),
            interval: span(|settings| settings.interval, Span::secs(30)),
            retries: setting(|settings| settings.retries)
                .map_or(3, |count| count.try_into().unwrap_or(u32::MAX)),
            start_period: span(|settings| settings.start_period, Span::ZERO),
        }
    }
}

/// The nanoseconds of a duration as Go writes it, such as `1m30s` or `0.5s`.
pub(crate) fn nanoseconds(mut text: &str) -> Option<i64> {
    let is_of_number = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut sum = (!text.is_empty()).then_some(0_u128)?;
    if text == "0" {
        return Some(0);
    }
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.find(|letter| !is_of_number(letter))?);
        let (unit, rest) = rest.split_at(rest.find(is_of_number).unwrap_or(rest.len()));
        let unit: u128 = match unit {
            "ns" => 1,
            "us" | "µs" => 1000,
            "ms" => 1_000_000,
            "s" => 1_000_000_000,
            "m" => 60_000_000_000,
            "h" => 3_600_000_000_000,
            _ => return None,
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
        let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
        (sum, text) = (sum.checked_add(u128::from(digits) * unit / scale)?, rest);
    }
    sum.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_is_read_as_go_reads_it() {
        let read = ["1m30s", "0.5s", "0", "1h2ms"].map(|text| nanoseconds(text).unwrap());
        assert_eq!(read.map(|ns| ns / 1_000_000), [90_000, 500, 0, 3_600_002]);
        for text in ["", "5", "s", "-1s", "1d", "1.2.3s", "9999999h"] {
            assert_eq!(nanoseconds(text), None, "{text}");
        }
    }

    #[test]
    fn setting_is_of_the_service_or_the_image_or_docker() {
        let image = r#"{"Timeout": 7, "Interval": 8, "Test": ["NONE"]}"#;
        let service = HealthSettings {
            timeout: 5,
            ..HealthSettings::default()
        };
        let expected = HealthTimes {
            timeout: Span::nanos(5),
            interval: Span::nanos(8),
            retries: 3,
            start_period: Span::ZERO,
        };
        let image = serde_json::from_str(image).unwrap();
        assert_eq!(HealthTimes::of(service, image), expected);
    }
}
