//! The picture of acknowledged writes: a panel for each parameter of the matrix, a line for each mode.

use netsplit_testbed::modes::AnyMode;

use crate::chart::{Axis, Chart, Line};
use netsplit_search::bench::matrix::{self, LINKS, LoadLevel, Parameter, Variant};
use netsplit_search::bench::{Figures, Results};

/// An SVG of the cases of [`matrix::of`] that were measured.
///
/// # Errors
/// If it can't be drawn.
#[cfg(feature = "plot")]
pub fn draw(modes: &[&dyn AnyMode], results: &Results) -> Result<String, String> {
    let charts = charts(modes, results);
    if charts.iter().all(Chart::is_empty) {
        return Ok("<svg xmlns=\"http://www.w3.org/2000/svg\"/>\n".to_owned());
    }
    crate::chart::panels(&charts).map_err(|error| error.to_string())
}

pub(super) fn charts(modes: &[&dyn AnyMode], results: &Results) -> Vec<Chart> {
    let panel = |parameter: Parameter, level: LoadLevel| {
        let (title, y, value): (_, _, fn(&Figures) -> Option<f64>) = match level {
            LoadLevel::Saturated => ("Saturated throughput", "acknowledged writes/s", super::rate),
            _ => ("Latency at steady load", "latency p50 (ms)", |figures| {
                Some(*figures.get("latency p50 us")? as f64 / 1e3)
            }),
        };
        let (axis, x) = axis(parameter);
        let lines = modes.iter().enumerate().map(|(style, mode)| {
            let points = parameter.points(mode.load()).into_iter();
            let points = points.filter_map(|(_, setting)| {
                let figures = results.get(&matrix::name(*mode, level, &setting))?;
                Some((x(&setting), value(figures)?))
            });
            Line::new(mode.name()).style(style).points(points)
        });
        Chart::new(title, axis, Axis::logarithmic(y)).lines(lines)
    };
    vec![
        panel(Parameter::Servers, LoadLevel::Saturated),
        panel(Parameter::Values, LoadLevel::Saturated),
        panel(Parameter::Links, LoadLevel::Saturated),
        panel(Parameter::Losses, LoadLevel::Saturated),
        panel(Parameter::Links, LoadLevel::Steady),
        panel(Parameter::Losses, LoadLevel::Steady),
    ]
}

/// Axis of a parameter, and the place of a case on it.
fn axis(parameter: Parameter) -> (Axis, fn(&Variant) -> f64) {
    match parameter {
        Parameter::Values => (Axis::logarithmic("size of a value (bytes)"), super::bytes),
        Parameter::Links => (
            Axis::logarithmic("one-way latency between servers (ms)"),
            |it| LINKS[it.link].1.as_millis_f64(),
        ),
        Parameter::Losses => (Axis::logarithmic("messages lost (%)"), |it| {
            it.loss.parse().unwrap_or(0.0) * 100.0
        }),
        _ => (Axis::linear("servers"), |it| it.size.servers.into()),
    }
}
