//! An axis for the values of a varied parameter, as people write them: `5`, `250ms`, `10 Mbit/s`.

use netsplit::Span;

use super::Axis;

/// Ratio of the largest value to the smallest from which an axis is logarithmic.
const WIDE: f64 = 20.0;

/// Prefixes of units, each before those that it begins with.
const PREFIXES: [(&str, u64); 8] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("k", 1_000),
    ("K", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("", 1),
];

impl Axis {
    /// An axis with these values, and the place of each. It is to scale if all of them are quantities of one kind.
    pub fn of_values(label: &str, values: &[String]) -> (Axis, Vec<f64>) {
        let quantities: Option<Vec<_>> = values.iter().map(|text| quantity(text)).collect();
        let is_one_kind =
            |all: &Vec<(f64, &str)>| all.len() > 1 && all.iter().all(|it| it.1 == all[0].1);
        let Some(quantities) = quantities.filter(is_one_kind) else {
            let places = (0..values.len()).map(|place| place as f64).collect();
            return (Axis::categories(label, values), places);
        };
        let places: Vec<f64> = quantities.iter().map(|it| it.0).collect();
        let least = places.iter().copied().filter(|it| *it > 0.0);
        let least = least.fold(f64::MAX, f64::min);
        let axis = match places.iter().any(|it| *it / WIDE >= least) {
            true => Axis::logarithmic(label),
            false => Axis::linear(label),
        };
        (axis.ticks(places.iter().copied().zip(values)), places)
    }
}

/// A value as a number and its unit, without a prefix such as `Ki` or `M`.
fn quantity(text: &str) -> Option<(f64, &str)> {
    let text = text.trim_matches(['"', '\'']);
    if let Ok(number) = text.replace('_', "").parse::<f64>() {
        return number.is_finite().then_some((number, ""));
    }
    if let Ok(span) = text.parse::<Span>() {
        return Some((span.as_millis_f64(), "ms"));
    }
    let (digits, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let mut prefixes = PREFIXES.into_iter();
    let (unit, factor) = prefixes.find_map(|it| Some((unit.trim().strip_prefix(it.0)?, it.1)))?;
    // A range such as `1s..2s` is no single quantity.
    let number = digits
        .parse::<f64>()
        .ok()
        .filter(|_| !unit.contains(".."))?;
    Some((number * factor as f64, unit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_to_scale_only_if_they_have_one_unit() {
        for (values, places) in [
            (["3", "1_000"], [3.0, 1e3]),
            (["250ms", "1s"], [250.0, 1e3]),
            (["0.1 ms", "30 ms"], [0.1, 30.0]),
            (["16 B", "4KiB"], [16.0, 4096.0]),
            (["5", "1s"], [0.0, 1.0]),
            (["1s..2s", "3s..4s"], [0.0, 1.0]),
        ] {
            assert_eq!(Axis::of_values("x", &values.map(String::from)).1, places);
        }
    }
}
