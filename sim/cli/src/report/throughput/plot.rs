//! The picture: a panel for each thing that is varied, a line for each mode.

use netsplit_testbed::modes::AnyMode;
use plotters::prelude::*;

use crate::bench::matrix::{self, LoadLevel, Parameter, Variant};
use crate::bench::{Figures, Results};

/// Colours that people who see few can tell apart (Okabe and Ito), by the place of a mode.
const COLOURS: [RGBColor; 7] = [
    RGBColor(0, 114, 178),
    RGBColor(230, 159, 0),
    RGBColor(0, 158, 115),
    RGBColor(204, 121, 167),
    RGBColor(213, 94, 0),
    RGBColor(86, 180, 233),
    RGBColor(90, 90, 90),
];

/// Of one panel.
const WIDTH: u32 = 520;
const HEIGHT: u32 = 300;
/// Of the line above them that says which colour is whose.
const NAMES: u32 = 30;

type Drawn = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// Value on the y axis of a panel.
type Value = fn(&Figures) -> Option<f64>;

/// An SVG of what was measured.
///
/// # Errors
/// If it can't be drawn.
pub fn draw(modes: &[&dyn AnyMode], results: &Results) -> Result<String, String> {
    let mut svg = String::new();
    draw_into(modes, results, &mut svg).map_err(|error| error.to_string())?;
    Ok(svg)
}

fn draw_into(modes: &[&dyn AnyMode], results: &Results, svg: &mut String) -> Drawn {
    let size = (2 * WIDTH, NAMES + 3 * HEIGHT);
    let root = SVGBackend::with_string(svg, size).into_drawing_area();
    root.fill(&WHITE)?;
    let (names, panels) = root.split_vertically(NAMES);
    for (place, mode) in modes.iter().enumerate() {
        let x = 30 + place as i32 * (2 * WIDTH as i32 - 60) / modes.len() as i32;
        let middle = NAMES as i32 / 2;
        let colour = COLOURS[place % COLOURS.len()];
        names.draw(&Circle::new((x, middle + 1), 4, colour.filled()))?;
        names.draw(&Text::new(
            mode.name(),
            (x + 9, middle - 5),
            ("sans-serif", 14),
        ))?;
    }
    let panels = panels.split_evenly((3, 2));
    let done: Value = |figures| super::rate(figures);
    let late: Value = |figures| {
        figures
            .get("latency p50 us")
            .map(|micros| *micros as f64 / 1e3)
    };
    let of = [
        (
            Parameter::Servers,
            LoadLevel::Saturated,
            "writes/s, by servers",
            done,
        ),
        (
            Parameter::Values,
            LoadLevel::Saturated,
            "writes/s, by size of values",
            done,
        ),
        (
            Parameter::Links,
            LoadLevel::Saturated,
            "writes/s, by link latency",
            done,
        ),
        (
            Parameter::Losses,
            LoadLevel::Saturated,
            "writes/s, by messages lost",
            done,
        ),
        (
            Parameter::Links,
            LoadLevel::Steady,
            "half idle: median latency in ms, by distance",
            late,
        ),
        (
            Parameter::Losses,
            LoadLevel::Steady,
            "half idle: median latency in ms, by messages lost",
            late,
        ),
    ];
    for (panel, (axis, work, title, value)) in panels.iter().zip(of) {
        let lines: Vec<Vec<(String, Option<f64>)>> = modes
            .iter()
            .map(|mode| line(*mode, results, (axis, work), value))
            .collect();
        draw_panel(panel, title, &lines)?;
    }
    root.present()
}

/// The points of a mode on an axis: their names, and their values if they were measured.
fn line(
    mode: &dyn AnyMode,
    results: &Results,
    (axis, work): (Parameter, LoadLevel),
    value: Value,
) -> Vec<(String, Option<f64>)> {
    let point = |(name, setting): (String, Variant)| {
        let figures = results.get(&matrix::name(mode, work, &setting));
        (name, figures.and_then(value))
    };
    let points = axis.points(mode.load());
    points.into_iter().map(point).collect()
}

/// One panel.
fn draw_panel(
    panel: &DrawingArea<SVGBackend<'_>, plotters::coord::Shift>,
    title: &str,
    lines: &[Vec<(String, Option<f64>)>],
) -> Drawn {
    let labels: Vec<String> = lines
        .iter()
        .max_by_key(|line| line.len())
        .map(|line| line.iter().map(|(name, _)| name.clone()).collect())
        .unwrap_or_default();
    let values = || {
        lines
            .iter()
            .flatten()
            .filter_map(|(_, value)| Some((*value)?.max(1e-3)))
    };
    let least = values().fold(f64::MAX, f64::min);
    let most = values().fold(1e-3, f64::max);
    let last = labels.len().saturating_sub(1) as f64;
    let mut chart = ChartBuilder::on(panel)
        .caption(title, ("sans-serif", 15))
        .margin(12)
        .x_label_area_size(24)
        .y_label_area_size(56)
        .build_cartesian_2d(
            -0.2..last + 0.2,
            (least.min(most) / 1.5..most * 1.5).log_scale(),
        )?;
    chart
        .configure_mesh()
        .disable_x_mesh()
        .light_line_style(WHITE)
        .bold_line_style(RGBColor(225, 225, 225))
        .x_labels(2 * labels.len() + 1)
        .x_label_formatter(&|x| {
            let whole = (x - x.round()).abs() < 1e-6;
            let label = labels
                .get(x.round() as usize)
                .filter(|_| whole && *x > -0.1);
            label.cloned().unwrap_or_default()
        })
        .y_labels(6)
        .y_label_formatter(&|y| {
            if *y < 10.0 {
                format!("{y:.1}")
            } else {
                format!("{y:.0}")
            }
        })
        .draw()?;
    for (place, line) in lines.iter().enumerate() {
        let colour = COLOURS[place % COLOURS.len()];
        let points = || {
            (0..)
                .map(f64::from)
                .zip(line)
                .filter_map(|(x, (_, value))| Some((x, (*value)?.max(1e-3))))
        };
        chart.draw_series(LineSeries::new(points(), colour.stroke_width(2)))?;
        chart.draw_series(points().map(|point| Circle::new(point, 3, colour.filled())))?;
    }
    Ok(())
}
