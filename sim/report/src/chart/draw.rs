//! Layout of charts and their legend, drawn with `plotters`.

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::scale::Scale;
use super::{Axis, Chart, Line, Spacing};

/// Colours that people who see few can tell apart (Okabe and Ito, without yellow), and two dark ones.
const COLOURS: [RGBColor; 9] = [
    RGBColor(0, 114, 178),
    RGBColor(230, 159, 0),
    RGBColor(0, 158, 115),
    RGBColor(204, 121, 167),
    RGBColor(213, 94, 0),
    RGBColor(0, 0, 0),
    RGBColor(86, 180, 233),
    RGBColor(102, 51, 153),
    RGBColor(120, 100, 70),
];
/// Lengths of a dash and of the gap behind it. The three lists differ in length, so styles repeat late.
const DASHES: [(f64, f64); 5] = [(1e5, 0.0), (9.0, 6.0), (2.0, 4.0), (15.0, 5.0), (5.0, 5.0)];
/// Paths of each marker, around its point.
const MARKERS: [&[&[At]]; 6] = [
    &[&[
        (-5.0, -5.0),
        (5.0, -5.0),
        (5.0, 5.0),
        (-5.0, 5.0),
        (-5.0, -5.0),
        (0.0, -5.0),
    ]],
    &[&[
        (0.0, -6.0),
        (5.5, 3.5),
        (-5.5, 3.5),
        (0.0, -6.0),
        (5.5, 3.5),
    ]],
    &[&[(-4.5, -4.5), (4.5, 4.5)], &[(-4.5, 4.5), (4.5, -4.5)]],
    &[&[
        (0.0, -6.0),
        (6.0, 0.0),
        (0.0, 6.0),
        (-6.0, 0.0),
        (0.0, -6.0),
        (6.0, 0.0),
    ]],
    &[&[
        (0.0, 6.0),
        (5.5, -3.5),
        (-5.5, -3.5),
        (0.0, 6.0),
        (5.5, -3.5),
    ]],
    &[&[(-6.0, 0.0), (6.0, 0.0)], &[(0.0, -6.0), (0.0, 6.0)]],
];
/// A line with more points has markers on only about this many.
const MOST_MARKERS: usize = 16;

const INK: RGBColor = RGBColor(40, 40, 40);
const GRID: RGBColor = RGBColor(226, 226, 226);

/// Widths of a chart that stands alone and of one beside another, and the height of both, in pixels.
const WIDE: f64 = 680.0;
const NARROW: f64 = 470.0;
const HEIGHT: f64 = 340.0;
/// Height of a row of the legend, and the length of its sample lines.
const ROW: f64 = 22.0;
const SAMPLE: f64 = 44.0;
/// Size of text, and the width of a character that few texts exceed on average.
const FONT: f64 = 12.0;
const CHARACTER: f64 = 6.8;
/// Units of the drawing for each pixel. `plotters` has whole coordinates, with which slanted dashes would look ragged.
const UNITS: f64 = 4.0;

/// A position in pixels.
type At = (f64, f64);
type Failure = DrawingAreaErrorKind<std::io::Error>;

pub(super) fn svg(charts: &[&Chart]) -> Result<String, Failure> {
    let (columns, panel) = match charts.len() {
        1 => (1, WIDE),
        _ => (2, NARROW),
    };
    let width = columns as f64 * panel;
    let legend = Legend::new(charts, width);
    let legend_top = charts.len().div_ceil(columns) as f64 * HEIGHT;
    let height = legend_top + legend.height() + 6.0;
    let (right, bottom) = units((width, height));
    let mut svg = String::new();
    {
        let backend = SVGBackend::with_string(&mut svg, (right as u32, bottom as u32));
        let canvas = Canvas(backend.into_drawing_area());
        canvas.0.fill(&WHITE)?;
        for (place, chart) in charts.iter().enumerate() {
            let (column, row) = ((place % columns) as f64, (place / columns) as f64);
            Panel::new(chart, (column * panel, row * HEIGHT), panel).draw(&canvas, &legend)?;
        }
        legend.draw(&canvas, legend_top)?;
        canvas.0.present()?;
    }
    Ok(svg.replacen(
        &format!("width=\"{right}\" height=\"{bottom}\""),
        &format!("width=\"{width}\" height=\"{height}\" role=\"img\""),
        1,
    ))
}

fn units((x, y): At) -> (i32, i32) {
    ((x * UNITS).round() as i32, (y * UNITS).round() as i32)
}

fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * CHARACTER
}

/// A text that fits into a width, without the characters that XML forbids.
fn fitted(text: &str, width: f64) -> String {
    let room = (width / CHARACTER) as usize;
    let is_forbidden = |it: char| it.is_control() || matches!(it, '\u{fffe}' | '\u{ffff}');
    let text = text.replace(is_forbidden, " ");
    match text.chars().count() > room {
        true => text.chars().take(room.max(1) - 1).chain(['…']).collect(),
        false => text,
    }
}

struct Canvas<'a>(DrawingArea<SVGBackend<'a>, Shift>);

impl Canvas<'_> {
    fn path(&self, points: &[At], colour: RGBColor, width: f64) -> Result<(), Failure> {
        let points: Vec<_> = points.iter().copied().map(units).collect();
        let stroke = colour.stroke_width((width * UNITS) as u32);
        self.0.draw(&PathElement::new(points, stroke))
    }

    fn text(&self, text: &str, at: At, anchor: HPos, font: &FontDesc<'_>) -> Result<(), Failure> {
        let style = font.color(&INK).pos(Pos::new(anchor, VPos::Center));
        self.0.draw(&Text::new(text, units(at), style))
    }

    fn line(&self, points: &[At], style: usize) -> Result<(), Failure> {
        let (dash, gap) = units(DASHES[style % DASHES.len()]);
        let stroke = colour(style).stroke_width((1.75 * UNITS) as u32);
        let points: Vec<_> = points.iter().copied().map(units).collect();
        let dashes = DashedPathElement::new(points, dash, gap, stroke);
        self.0.draw(&dashes)
    }

    fn marker(&self, (x, y): At, style: usize) -> Result<(), Failure> {
        for path in MARKERS[style % MARKERS.len()] {
            let path: Vec<At> = path.iter().map(|(dx, dy)| (x + dx, y + dy)).collect();
            self.path(&path, colour(style), 1.5)?;
        }
        Ok(())
    }
}

fn colour(style: usize) -> RGBColor {
    COLOURS[style % COLOURS.len()]
}

fn font(pixels: f64) -> FontDesc<'static> {
    // The SVG backend divides sizes by this factor.
    ("sans-serif", pixels * UNITS * 1.24).into_font()
}

/// Names of the lines of all charts with their styles, in columns.
struct Legend<'a> {
    entries: Vec<(&'a str, usize)>,
    columns: usize,
    column_width: f64,
}

impl<'a> Legend<'a> {
    const MARGIN: f64 = 24.0;

    fn new(charts: &[&'a Chart], width: f64) -> Legend<'a> {
        let mut entries: Vec<(&str, usize)> = Vec::new();
        for line in charts.iter().flat_map(|chart| &chart.lines) {
            if !line.name.is_empty() && entries.iter().all(|(name, _)| *name != line.name) {
                entries.push((&line.name, line.style.unwrap_or(entries.len())));
            }
        }
        let room = width - 2.0 * Legend::MARGIN;
        let names = entries.iter().map(|(name, _)| text_width(name));
        let column_width = (names.fold(0.0, f64::max) + SAMPLE + 28.0).min(room);
        Legend {
            entries,
            columns: (room / column_width) as usize,
            column_width,
        }
    }

    fn height(&self) -> f64 {
        self.entries.len().div_ceil(self.columns) as f64 * ROW
    }

    fn style(&self, line: &Line) -> usize {
        let entry = self.entries.iter().find(|(name, _)| *name == line.name);
        entry.map(|it| it.1).or(line.style).unwrap_or_default()
    }

    fn draw(&self, canvas: &Canvas<'_>, top: f64) -> Result<(), Failure> {
        for (place, (name, style)) in self.entries.iter().enumerate() {
            let x = Legend::MARGIN + (place % self.columns) as f64 * self.column_width;
            let y = top + ((place / self.columns) as f64 + 0.5) * ROW;
            canvas.line(&[(x, y), (x + SAMPLE, y)], *style)?;
            canvas.marker((x + SAMPLE / 2.0, y), *style)?;
            let name = fitted(name, self.column_width - SAMPLE - 8.0);
            canvas.text(&name, (x + SAMPLE + 8.0, y), HPos::Left, &font(FONT))?;
        }
        Ok(())
    }
}

/// A chart with the frame of its data.
struct Panel<'a> {
    chart: &'a Chart,
    corner: At,
    x: Scale,
    y: Scale,
    left: f64,
    right: f64,
    top: f64,
    bottom: f64,
}

impl<'a> Panel<'a> {
    /// Most room for the label of a tick.
    const LABEL: f64 = 130.0;

    fn new(chart: &'a Chart, corner: At, width: f64) -> Panel<'a> {
        let points = || chart.lines.iter().flat_map(|line| &line.points);
        let heights = points().flat_map(|point| [point.y, point.low, point.high]);
        let y = Scale::new(&chart.y, heights, true);
        let labels = y.ticks.iter().map(|(_, label)| text_width(label));
        Panel {
            chart,
            corner,
            x: Scale::new(&chart.x, points().map(|point| point.x), false),
            left: corner.0 + 40.0 + labels.fold(0.0, f64::max).min(Panel::LABEL),
            right: corner.0 + width - 22.0,
            top: corner.1 + 38.0,
            bottom: corner.1 + HEIGHT - 54.0,
            y,
        }
    }

    fn across(&self, position: f64) -> f64 {
        self.left + position * (self.right - self.left)
    }

    fn up(&self, position: f64) -> f64 {
        self.bottom - position * (self.bottom - self.top)
    }

    fn at(&self, x: f64, y: f64) -> At {
        (self.across(self.x.position(x)), self.up(self.y.position(y)))
    }

    fn draw(&self, canvas: &Canvas<'_>, legend: &Legend<'_>) -> Result<(), Failure> {
        self.draw_ticks(canvas)?;
        self.draw_axes(canvas)?;
        for line in &self.chart.lines {
            let points: Vec<At> = line.points.iter().map(|it| self.at(it.x, it.y)).collect();
            canvas.line(&points, legend.style(line))?;
        }
        // Markers come last, so that no line covers one.
        for line in &self.chart.lines {
            let style = legend.style(line);
            for point in line.points.iter().filter(|it| it.low != it.high) {
                let ends = [point.low, point.high].map(|y| self.at(point.x, y));
                canvas.path(&ends, colour(style), 1.0)?;
                for (x, y) in ends {
                    canvas.path(&[(x - 3.5, y), (x + 3.5, y)], colour(style), 1.0)?;
                }
            }
            let step = line.points.len().div_ceil(MOST_MARKERS);
            for point in line.points.iter().skip(style % step).step_by(step) {
                canvas.marker(self.at(point.x, point.y), style)?;
            }
        }
        Ok(())
    }

    fn draw_ticks(&self, canvas: &Canvas<'_>) -> Result<(), Failure> {
        let room = match self.chart.x.spacing {
            Spacing::Categories => (self.right - self.left) / self.x.ticks.len().max(1) as f64,
            _ => Panel::LABEL,
        };
        let mut free_from = f64::MIN;
        for (value, label) in &self.x.ticks {
            let x = self.across(self.x.position(*value));
            canvas.path(&[(x, self.top), (x, self.bottom + 4.0)], GRID, 1.0)?;
            let label = fitted(label, (room - 2.0).max(5.0 * CHARACTER));
            let half = text_width(&label) / 2.0;
            if x - half >= free_from {
                canvas.text(&label, (x, self.bottom + 14.0), HPos::Center, &font(FONT))?;
                free_from = x + half + 2.0;
            }
        }
        let mut free_below = f64::MAX;
        for (value, label) in &self.y.ticks {
            let y = self.up(self.y.position(*value));
            if y <= free_below {
                canvas.path(&[(self.left - 4.0, y), (self.right, y)], GRID, 1.0)?;
                let label = fitted(label, Panel::LABEL);
                canvas.text(&label, (self.left - 7.0, y), HPos::Right, &font(FONT))?;
                free_below = y - FONT - 2.0;
            }
        }
        Ok(())
    }

    fn draw_axes(&self, canvas: &Canvas<'_>) -> Result<(), Failure> {
        let Panel {
            left,
            right,
            top,
            bottom,
            ..
        } = *self;
        canvas.path(&[(left, top), (left, bottom), (right, bottom)], INK, 1.0)?;
        let across = self.x.break_position().map(|it| (self.across(it), bottom));
        let up = self.y.break_position().map(|it| (left, self.up(it)));
        for (x, y) in across.into_iter().chain(up) {
            for shift in [-1.5, 1.5] {
                let (x, y) = (x + shift, y + shift);
                canvas.path(&[(x - 4.0, y + 4.0), (x + 4.0, y - 4.0)], INK, 1.0)?;
            }
        }
        let label = |axis: &Axis, room| match axis.spacing {
            Spacing::Logarithmic => fitted(&format!("{}, log scale", axis.label), room),
            _ => fitted(&axis.label, room),
        };
        let below = ((left + right) / 2.0, bottom + 34.0);
        let x_label = label(&self.chart.x, right - left + 40.0);
        canvas.text(&x_label, below, HPos::Center, &font(FONT))?;
        let beside = (self.corner.0 + 16.0, (top + bottom) / 2.0);
        let turned = font(FONT).transform(FontTransform::Rotate270);
        let y_label = label(&self.chart.y, HEIGHT - 20.0);
        canvas.text(&y_label, beside, HPos::Center, &turned)?;
        let title = fitted(&self.chart.title, (right - self.corner.0) / 1.2);
        let bold = font(FONT + 2.0).style(FontStyle::Bold);
        let above = (self.corner.0 + 10.0, self.corner.1 + 18.0);
        canvas.text(&title, above, HPos::Left, &bold)
    }
}
