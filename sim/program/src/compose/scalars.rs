//! Numbers, sizes and commands, as Compose reads and writes them. Its libraries are those of Go, which differ from YAML 1.2 and from a shell.

use serde_norway::Value;

/// The value of a scalar without quotes that is a string in YAML 1.2, and none in Compose: `0755`, `1_000` or `2024-02-01`.
pub(super) fn of_plain(text: &str) -> Option<Value> {
    let has_form = |form: &str| {
        let fits =
            |(own, wanted): (u8, u8)| own == wanted || wanted == b'0' && own.is_ascii_digit();
        text.len() == form.len() && text.bytes().zip(form.bytes()).all(fits)
    };
    if has_form("0000-00-00") || has_form("0000-00-00T00:00:00Z") {
        let time = text.get(11..19).unwrap_or("00:00:00");
        let is_date = ("01"..="12").contains(&&text[5..7]) && ("01"..="31").contains(&&text[8..10]);
        return is_date.then(|| format!("{} {time} +0000 UTC", &text[..10]).into());
    }
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_number = digits.starts_with(|letter: char| letter.is_ascii_digit())
        && digits
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'_');
    let number = is_number.then(|| text.replace('_', ""))?;
    let whole = i64::from_str_radix(&number, if digits.starts_with('0') { 8 } else { 10 });
    (whole.ok().map(Value::from)).or_else(|| number.parse::<f64>().ok().map(Value::from))
}

/// A number with a fraction has an exponent from a million on, and below 0.0001.
fn text_of_float(number: f64) -> String {
    let scientific = format!("{number:e}");
    let parts = scientific.split_once('e');
    match parts.and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?))) {
        Some((digits, exponent)) if !(-4..6).contains(&exponent) => {
            format!("{digits}e{exponent:+03}")
        }
        _ => number.to_string(),
    }
}

/// The text of a string, a number or a truth value.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Number(number) if number.is_f64() => number.as_f64().map(text_of_float),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// The truth value of a string, such as that of a variable.
pub(super) fn truth(text: &str) -> Option<bool> {
    match &*text.to_ascii_lowercase() {
        "true" | "y" | "yes" | "on" => Some(true),
        "false" | "n" | "no" | "off" => Some(false),
        _ => None,
    }
}

/// The bytes of a size as Docker writes it, such as `512m`, `1.5GB` or `2 GiB`. Each unit is a power of 1,024.
pub(super) fn bytes(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    let (number, unit) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let has_prefix = |prefix: &&str| matches!(unit.strip_prefix(prefix), Some("" | "b" | "ib"));
    let power = ["", "k", "m", "g", "t", "p"].iter().position(has_prefix)?;
    let number: f64 = number.trim_end().parse().ok()?;
    (number >= 0.0).then(|| (number * (1_u64 << (10 * power)) as f64) as u64)
}

/// The words of a command. No shell runs it, so it ends at the first operator outside of quotes, and `#` begins no comment.
pub(super) fn words(line: &str) -> Result<Vec<String>, &'static str> {
    let (mut all, mut word, mut closer) = (Vec::new(), None::<String>, None);
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        let kept = match (letter, closer) {
            ('\\', None | Some('"')) => match letters.next().ok_or("it ends with a backslash")? {
                'n' => Some('\n'),
                't' => Some('\t'),
                other => Some(other),
            },
            ('\'' | '"', _) if closer.is_none_or(|closer| closer == letter) => {
                closer = closer.xor(Some(letter));
                None
            }
            ('`', None) | ('`', Some('`')) => {
                closer = closer.xor(Some(letter));
                Some(letter)
            }
            ('(', None) if word.as_ref().is_some_and(|word| word.ends_with('$')) => {
                closer = Some(')');
                Some(letter)
            }
            (')', Some(')')) => closer.take(),
            (' ' | '\t' | '\r' | '\n', None) => {
                all.extend(word.take());
                continue;
            }
            (';' | '&' | '|' | '<' | '>', None) => {
                // The number of a descriptor belongs to its operator.
                word.take_if(|word| letter == '>' && word.parse::<u32>().is_ok());
                break;
            }
            _ => Some(letter),
        };
        word.get_or_insert_default().extend(kept);
    }
    all.extend(word);
    closer.map_or(Ok(all), |_| Err("a quote is not closed"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_is_split_as_compose_splits_it() {
        for (line, expected) in [
            ("echo a && b", "echo|a"),
            ("echo a;b", "echo|a"),
            ("echo a 2>x", "echo|a"),
            ("sh -c 'a && b' #c", "sh|-c|a && b|#c"),
            (
                r#"a "b\n\"\$c" 'd\e' f\ g '' x"y"z"#,
                "a|b\n\"$c|d\\e|f g||xyz",
            ),
            ("a `b c` $(d | e) \"it's\"", "a|`b c`|$(d | e)|it's"),
        ] {
            assert_eq!(words(line).unwrap().join("|"), expected);
        }
        assert!(words("a 'b").is_err() && words("a\\").is_err());
    }

    #[test]
    fn size_has_the_units_of_docker() {
        let read = ["7", "2k", "1.5GB", "2 MiB", "1e+09"].map(|text| bytes(text).unwrap());
        assert_eq!(read, [7, 2048, 3 << 29, 2 << 20, 1_000_000_000]);
        assert_eq!(["", "m", "-2m", "1x", "1mm"].map(bytes), [None; 5]);
    }
}
