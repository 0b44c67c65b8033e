//! Positions of values on an axis, and its ticks.

use super::{Axis, Spacing};

/// Part of an axis that stays free at an end, so that no marker lies on the frame.
const PADDING: f64 = 0.05;

/// An axis that is fitted to its values.
pub(super) struct Scale {
    is_logarithmic: bool,
    /// Ends of the axis: values, or their logarithms.
    low: f64,
    high: f64,
    /// Logarithm that stands for zero, and that of the break behind it.
    zero: Option<(f64, f64)>,
    /// Labelled values, ascending.
    pub(super) ticks: Vec<(f64, String)>,
}

impl Scale {
    pub(super) fn new(axis: &Axis, values: impl Iterator<Item = f64>, is_upright: bool) -> Scale {
        let values: Vec<f64> = values.chain(axis.ticks.iter().map(|it| it.0)).collect();
        let mut scale = match axis.spacing {
            Spacing::Logarithmic => Scale::logarithmic(&values, axis.ticks.is_empty()),
            Spacing::Linear => Scale::linear(&values, is_upright),
            Spacing::Categories => {
                let (least, most) = ends(values.iter().copied());
                Scale::between(least - 0.4, most + 0.4, Vec::new())
            }
        };
        if !axis.ticks.is_empty() {
            scale.ticks.clone_from(&axis.ticks);
        }
        scale
    }

    fn between(low: f64, high: f64, ticks: Vec<f64>) -> Scale {
        Scale {
            is_logarithmic: false,
            low,
            high,
            zero: None,
            ticks: ticks.into_iter().map(|at| (at, number(at))).collect(),
        }
    }

    fn linear(values: &[f64], has_zero: bool) -> Scale {
        let (least, most) = ends(values.iter().copied().chain(has_zero.then_some(0.0)));
        let width = match most - least {
            0.0 => most.abs().max(1.0),
            width => width,
        };
        let are_whole = values.iter().all(|value| value.fract() == 0.0);
        let finest = (width / 6.0).max(if are_whole { 1.0 } else { 0.0 });
        let unit = power_of_ten(finest.log10().floor() as i32);
        let steps = [1.0, 2.0, 5.0].map(|factor| factor * unit);
        let step = steps.into_iter().find(|step| *step >= finest);
        let step = step.unwrap_or(10.0 * unit);
        let (mut low, mut high) = (least - PADDING * width, most + PADDING * width);
        if has_zero {
            high = high.max((most / step).ceil() * step);
            low = if least == 0.0 { 0.0 } else { low };
        }
        let ticks = (0..12).map(|place| ((low / step).ceil() + f64::from(place)) * step);
        Scale::between(low, high, ticks.filter(|at| *at <= high).collect())
    }

    fn logarithmic(values: &[f64], has_round_ends: bool) -> Scale {
        let (least, most) = ends(values.iter().copied().filter(|value| *value > 0.0));
        let factors: &[f64] = match most / least {
            ..=200.0 => &[1.0, 2.0, 5.0],
            _ => &[1.0],
        };
        let decades = least.log10().floor() as i32 - 1..=most.log10().ceil() as i32 + 1;
        let mut ticks: Vec<f64> = decades
            .flat_map(|decade| factors.iter().map(move |it| it * power_of_ten(decade)))
            .filter(|at| at.is_normal())
            .collect();
        let first = ticks.iter().copied().rfind(|at| *at <= least);
        let last = ticks.iter().copied().find(|at| *at >= most);
        let (least, most) = match first.zip(last) {
            Some(round) if has_round_ends => round,
            _ => (least, most),
        };
        ticks.retain(|at| (least..=most).contains(at));
        let (start, end) = (least.log10(), most.log10());
        let width = (end - start).max(0.3);
        let has_zero = values.iter().any(|value| *value <= 0.0);
        let zero = has_zero.then_some((start - 0.2 * width, start - 0.1 * width));
        if has_zero {
            ticks.insert(0, 0.0);
        }
        let low = zero.map_or(start, |(zero, _)| zero) - PADDING * width;
        Scale {
            is_logarithmic: true,
            zero,
            ..Scale::between(low, end + PADDING * width, ticks)
        }
    }

    /// Position of a value, from 0 to 1.
    pub(super) fn position(&self, value: f64) -> f64 {
        self.share(match self.zero {
            Some((zero, _)) if value <= 0.0 => zero,
            _ if self.is_logarithmic => value.log10(),
            _ => value,
        })
    }

    /// Position of the break between zero and the rest of a logarithmic axis.
    pub(super) fn break_position(&self) -> Option<f64> {
        self.zero.map(|(_, at)| self.share(at))
    }

    fn share(&self, at: f64) -> f64 {
        let share = (at - self.low) / (self.high - self.low);
        // The last digits of a logarithm depend on the machine.
        match share.is_finite() {
            true => (share * 1e6).round() / 1e6,
            false => 0.5,
        }
    }
}

fn power_of_ten(exponent: i32) -> f64 {
    format!("1e{exponent}").parse().unwrap_or(1.0)
}

/// Least and greatest value; 1 without any.
fn ends(values: impl Iterator<Item = f64>) -> (f64, f64) {
    let ranges = values.map(|value| (value, value));
    let all = ranges.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)));
    all.unwrap_or((1.0, 1.0))
}

/// Label of a round number: `0.05`, `20,000`, `1e12`.
fn number(value: f64) -> String {
    let size = value.abs();
    if size != 0.0 && !(1e-6..1e10).contains(&size) {
        return format!("{value:.3e}").replace(".000e", "e");
    }
    let text = format!("{size:.7}");
    let mut text = text.trim_end_matches('0').trim_end_matches('.').to_owned();
    let digits = text.find('.').unwrap_or(text.len());
    for place in (1..digits)
        .rev()
        .filter(|it| (digits - it).is_multiple_of(3))
    {
        text.insert(place, ',');
    }
    format!("{}{text}", if value < 0.0 { "-" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(scale: &Scale) -> Vec<&str> {
        scale.ticks.iter().map(|it| it.1.as_str()).collect()
    }

    #[test]
    fn linear_axis_places_values_by_their_size() {
        let scale = Scale::new(&Axis::linear(""), [3.0, 5.0, 9.0].into_iter(), false);
        let [three, six, nine] = [3.0, 6.0, 9.0].map(|value| scale.position(value));
        assert!((nine - six - (six - three)).abs() < 1e-5);
        assert_eq!(labels(&scale), ["3", "4", "5", "6", "7", "8", "9"]);
    }

    #[test]
    fn logarithmic_axis_has_zero_behind_a_break() {
        let values = [0.0, 0.3, 4000.0].into_iter();
        let scale = Scale::new(&Axis::logarithmic(""), values, true);
        assert_eq!(
            labels(&scale),
            ["0", "0.1", "1", "10", "100", "1,000", "10,000"]
        );
        let gap = scale.break_position().expect("a break");
        assert!(0.0 < scale.position(0.0) && scale.position(0.0) < gap);
        assert!(gap < scale.position(0.1));
    }
}
