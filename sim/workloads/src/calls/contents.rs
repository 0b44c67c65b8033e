//! The contents of the values of registers. A value is the digits of its name, and letters that give it a size.
//!
//! A history has only the names. So a client compares the text that a read returns with the one that was written, and puts the name in
//! its place. If the two differ, the result is a *damaged* value, which equals no written one.

use netsplit::{SortedMap, SortedSet, kv};
use netsplit_histories::Datum;

use super::call::{Call, PADDING};
use crate::list::register::{CAS_REGISTER, KV, REGISTER};

/// The first item of a damaged value. Its name and a description follow.
const DAMAGED: Datum = Datum::Keyword("damaged");

/// So many characters of a damaged value are shown.
const SHOWN: usize = 12;

/// The values that the clients of a run have written.
#[derive(Default)]
pub struct Contents {
    /// By their names: the operation that has written each, and its size.
    writes: SortedMap<i64, (&'static str, u32)>,
    /// The pairs of a writing and a reading operation for which a response has had padding.
    with_padding: SortedSet<(&'static str, &'static str)>,
}

/// The text that a client in Rust writes: the digits of its name, filled up to its size. A size that is too small for them follows them
/// after an `s`.
pub fn filled(kv::Value { name, bytes }: kv::Value) -> String {
    let digits = name.to_string();
    match (bytes as usize).checked_sub(digits.len()) {
        Some(rest) => digits + &padding(rest),
        None => format!("{name}s{bytes}"),
    }
}

/// So many bytes of padding.
pub fn padding(bytes: usize) -> String {
    PADDING.to_string().repeat(bytes)
}

/// The name of a damaged value, and its description.
pub fn damage(value: &Datum) -> Option<(&Datum, &str)> {
    match value.elements() {
        [first, name, Datum::Text(description)] if *first == DAMAGED => Some((name, description)),
        _ => None,
    }
}

fn is_register(call: &Call) -> bool {
    [&REGISTER, &CAS_REGISTER, &KV].contains(&call.workload)
}

impl Contents {
    /// Notes the value that an operation writes. A name keeps its first size. A `cas` keeps the size of the value that it replaces, so
    /// that one `padding` fits both.
    pub(super) fn record(&mut self, call: &mut Call) {
        let (old, new) = call.values();
        let Some(name) = new.int().filter(|_| is_register(call)) else {
            return;
        };
        let old_bytes = old.and_then(|old| self.write_of(old.int()?)).map(|it| it.1);
        // A write may repeat what a read has found.
        let own = Some(call.bytes).filter(|bytes| *bytes != kv::Value::OTHER.bytes);
        let first = (call.name, old_bytes.or(own).unwrap_or_default());
        call.bytes = self.writes.entry(name).or_insert(first).1;
        call.old_bytes = old_bytes.unwrap_or(call.bytes);
    }

    fn write_of(&self, name: i64) -> Option<(&'static str, u32)> {
        self.writes.get(&name).copied()
    }

    /// The size with which a value was written.
    pub fn size(&self, value: &Datum) -> u32 {
        let write = value.int().and_then(|name| self.write_of(name));
        write.map_or(0, |(_, bytes)| bytes)
    }

    /// Whether a response has had the padding of a value.
    pub fn has_shown_padding(&self) -> bool {
        !self.with_padding.is_empty()
    }

    /// The value of a text that a client in Rust has read.
    pub fn read_filled(&self, text: &str) -> Datum {
        let write = split(text).0.and_then(|it| Some((it, self.write_of(it)?)));
        let Some((name, (_, bytes))) = write else {
            return never_written(text);
        };
        let value = kv::Value {
            name: name.cast_unsigned(),
            bytes,
        };
        compared(name, &filled(value), text)
    }

    /// The value that an operation has found in a response. The requests of the operations under `padded` have `padding`.
    ///
    /// A request may put the padding where no read shows it. So a result stays as it is until one has had the padding.
    pub fn read_padded(&mut self, call: &Call, found: Datum, padded: &[&str]) -> Datum {
        if padded.is_empty() || !is_register(call) {
            return found;
        }
        let digits = found.int().map(|name| name.to_string());
        let text = match (&found, &digits) {
            (Datum::Text(text), _) | (_, Some(text)) if !text.trim().is_empty() => text.trim(),
            _ => return found,
        };
        let (name, rest) = split(text);
        let Some((name, (writer, bytes))) = name.and_then(|it| Some((it, self.write_of(it)?)))
        else {
            return match self.has_shown_padding() && !rest.is_empty() {
                true => never_written(text),
                false => found,
            };
        };
        if !padded.contains(&writer) {
            return found;
        }
        if rest.starts_with(PADDING) || bytes > 0 && rest.chars().count() == bytes as usize {
            self.with_padding.insert((writer, call.name));
        }
        match self.with_padding.contains(&(writer, call.name)) {
            true => compared(name, &(name.to_string() + &padding(bytes as usize)), text),
            false => found,
        }
    }
}

/// The number with which a text begins, and what follows its digits.
fn split(text: &str) -> (Option<i64>, &str) {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_digit());
    (text[..text.len() - rest.len()].parse().ok(), rest)
}

/// The name of a value if it was read as it was written, and else a damaged value.
fn compared(name: i64, written: &str, read: &str) -> Datum {
    if written == read {
        return Datum::Int(name);
    }
    // A byte that is no UTF-8 has become one character.
    let (mut findings, length) = (Vec::new(), read.chars().count());
    if length != written.len() {
        let bytes = written.len();
        findings.push(format!(
            "was written with {bytes} bytes and read with {length}"
        ));
    }
    let mut pairs = written.bytes().zip(read.bytes());
    if let Some(place) = pairs.position(|(one, other)| one != other) {
        let found = beginning(&read[place..]);
        findings.push(format!(
            "differs at byte {place} from what was written, where it has {found}"
        ));
    }
    let description = format!("{name}, which {}", findings.join(", and "));
    [DAMAGED, Datum::Int(name), Datum::Text(description)].into()
}

/// A damaged value that begins with no name of a write.
fn never_written(text: &str) -> Datum {
    let (shown, bytes) = (beginning(text), text.chars().count());
    let description = format!("{shown} of {bytes} bytes, which no client has written");
    let name = split(text).0.unwrap_or_default();
    [DAMAGED, Datum::Int(name), Datum::Text(description)].into()
}

fn beginning(text: &str) -> String {
    let shown = String::from_iter(text.chars().take(SHOWN));
    let more = if shown.len() < text.len() { "..." } else { "" };
    format!("{shown:?}{more}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An operation of `kv` with this value and size, as the contents change it.
    fn write(contents: &mut Contents, f: &'static str, value: &str, bytes: u32) -> Call {
        let mut call = Call::sample("kv", f);
        (call.op.value, call.bytes) = (Datum::from_json(value).unwrap(), bytes);
        contents.record(&mut call);
        call
    }

    fn words(value: &Datum) -> String {
        damage(value).map_or_else(|| value.json(), |it| it.1.to_owned())
    }

    fn read(contents: &mut Contents, text: &str, padded: &[&str]) -> String {
        let found = Datum::Text(text.to_owned());
        words(&contents.read_padded(&Call::sample("kv", "get"), found, padded))
    }

    #[test]
    fn padded_value_is_whole_or_says_how_it_differs() {
        let mut contents = Contents::default();
        write(&mut contents, "put", "41", 4);
        for (text, expected) in [
            ("41xxxx\n", "41"),
            ("41xx", "41, which was written with 6 bytes and read with 4"),
            ("41", "41, which was written with 6 bytes and read with 2"),
            (
                "41xxxxx",
                "41, which was written with 6 bytes and read with 7",
            ),
            (
                "41x\u{fffd}xx",
                "41, which differs at byte 3 from what was written, where it has \"\u{fffd}xx\"",
            ),
            (
                "y1xxxx",
                "\"y1xxxx\" of 6 bytes, which no client has written",
            ),
        ] {
            assert_eq!(read(&mut contents, text, &["put"]), expected);
        }
    }

    #[test]
    fn padding_that_no_read_shows_or_no_request_has_is_not_missed() {
        let mut contents = Contents::default();
        write(&mut contents, "put", "41", 4);
        write(&mut contents, "cas", "[null, 42]", 4);
        for text in ["41", "41-xxxx", "other"] {
            assert_eq!(read(&mut contents, text, &["put"]), format!("{text:?}"));
        }
        assert_eq!(read(&mut contents, "41xxxx", &["put"]), "41");
        for padded in [&["put"][..], &["put", "cas"]] {
            assert_eq!(read(&mut contents, "42", padded), "\"42\"");
        }
    }

    #[test]
    fn name_keeps_its_size_and_a_cas_that_of_the_old_value() {
        let mut contents = Contents::default();
        write(&mut contents, "put", "41", 500);
        assert_eq!(write(&mut contents, "put", "41", u32::MAX).bytes, 500);
        let cas = write(&mut contents, "cas", "[41, 42]", 16);
        assert_eq!((cas.old_bytes, cas.bytes), (500, 500));
    }

    #[test]
    fn filled_value_of_any_size_is_read_as_it_was_written_unless_it_is_cut() {
        for bytes in [0, 1, 3, 4, 16, 300_000] {
            let mut contents = Contents::default();
            write(&mut contents, "put", "123", bytes);
            let text = filled(kv::Value { name: 123, bytes });
            assert_eq!(contents.read_filled(&text), Datum::Int(123));
            for length in [0, text.len() - 1] {
                assert!(damage(&contents.read_filled(&text[..length])).is_some());
            }
        }
    }
}
