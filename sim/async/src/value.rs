//! Values of [`netsplit::kv`] as text, for stores that hold bytes.

use std::io::{self, ErrorKind};

use netsplit::kv::Value;

/// Text of a value, which is as long as the value should be: `41/16...........`.
#[must_use]
pub fn to_text(value: Value) -> String {
    let text = format!("{}/{}", value.name, value.bytes);
    let padding = (value.bytes as usize).saturating_sub(text.len());
    text + &".".repeat(padding)
}

/// The value of a text from [`to_text`].
///
/// # Errors
/// `InvalidData` for any other text. In a complete response such a text is a bug of the service, so the client should panic,
/// which is a violation. If it reports an unknown outcome instead, the run passes.
pub fn from_text(text: &str) -> io::Result<Value> {
    let (name, bytes) = text.split_once('/').unwrap_or_default();
    let value = name
        .parse()
        .ok()
        .zip(bytes.trim_end_matches('.').parse().ok());
    let value = value.map(|(name, bytes)| Value { name, bytes });
    value
        .filter(|value| value.bytes as usize <= text.len() && to_text(*value) == text)
        .ok_or_else(|| {
            let text = format!("`{text}` is not a value from `value::to_text`");
            io::Error::new(ErrorKind::InvalidData, text)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_survives_as_text_of_its_length_and_a_cut_one_is_refused() {
        for (name, bytes, length) in [
            (41, 16, 16),
            (123_456, 2, 8),
            (0, 0, 3),
            (1, 65_536, 65_536),
        ] {
            let text = to_text(Value { name, bytes });
            assert_eq!(text.len(), length);
            assert_eq!(from_text(&text).unwrap(), Value { name, bytes });
        }
        for wrong in ["", "41", "41/16...", "41/4000000000", "a/16............"] {
            assert!(from_text(wrong).is_err(), "{wrong}");
        }
    }
}
