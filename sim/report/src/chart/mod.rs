//! Line charts as SVG text.
//!
//! ```
//! use netsplit_report::chart::{Axis, Chart, Line};
//!
//! let chart = Chart::new("Lag by interval", Axis::logarithmic("interval (ms)"), Axis::linear("lag (ms)"))
//!     .line(Line::new("3 nodes").points([(100.0, 51.0), (1000.0, 506.0)]))
//!     .line(Line::new("5 nodes").point_with_spread(100.0, 52.0, 50.0..=57.0));
//! match chart.to_svg() {
//!     Ok(svg) => assert!(svg.contains("3 nodes")),
//!     Err(reason) => println!("not drawn: {reason}"),
//! }
//! ```
//!
//! Lines differ in colour, dashes and the shape of their hollow markers, so one that lies on another stays visible. The same chart
//! gives the same text on every machine, since no font is measured.
#![cfg_attr(
    not(feature = "plot"),
    expect(dead_code, reason = "only drawing reads a chart")
)]

#[cfg(feature = "plot")]
mod draw;
#[cfg(feature = "plot")]
mod scale;
mod values;

use std::fmt;
use std::ops::RangeInclusive;

use netsplit::sorted::SharedSort;

/// An axis. Its label names the quantity and the unit: `lag (ms)`.
#[derive(Clone, Debug)]
pub struct Axis {
    label: String,
    spacing: Spacing,
    ticks: Vec<(f64, String)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Spacing {
    Linear,
    Logarithmic,
    Categories,
}

impl Axis {
    fn new(label: impl Into<String>, spacing: Spacing) -> Axis {
        Axis {
            label: label.into(),
            spacing,
            ticks: Vec::new(),
        }
    }

    /// A linear axis. An upright one includes zero.
    pub fn linear(label: impl Into<String>) -> Axis {
        Axis::new(label, Spacing::Linear)
    }

    /// A logarithmic axis. Zero and anything below get a place of their own, behind a break in the axis.
    pub fn logarithmic(label: impl Into<String>) -> Axis {
        Axis::new(label, Spacing::Logarithmic)
    }

    /// An axis of values that are no numbers. Points refer to them by index: 0.0, 1.0 and so on.
    pub fn categories(
        label: impl Into<String>,
        names: impl IntoIterator<Item = impl Into<String>>,
    ) -> Axis {
        Axis::new(label, Spacing::Categories).ticks((0..).map(f64::from).zip(names))
    }

    /// Labels these values in place of round numbers: `(4096.0, "4KiB")`. A label that would touch the one before it is left out.
    #[must_use]
    pub fn ticks(mut self, ticks: impl IntoIterator<Item = (f64, impl Into<String>)>) -> Axis {
        let ticks = ticks.into_iter().filter(|(at, _)| at.is_finite());
        self.ticks = ticks.map(|(at, name)| (at, name.into())).collect();
        self.ticks
            .shared_sort_by(|one, other| one.0.total_cmp(&other.0));
        self
    }
}

/// A named line. Its points are joined from left to right, and those that are not finite are left out.
#[derive(Clone, Debug)]
pub struct Line {
    name: String,
    style: Option<usize>,
    points: Vec<Point>,
}

#[derive(Clone, Copy, Debug)]
struct Point {
    x: f64,
    y: f64,
    low: f64,
    high: f64,
}

impl Line {
    /// A line without points. With an empty name it is not in the legend.
    pub fn new(name: impl Into<String>) -> Line {
        Line {
            name: name.into(),
            style: None,
            points: Vec::new(),
        }
    }

    /// Adds points as `(x, y)`.
    #[must_use]
    pub fn points(self, points: impl IntoIterator<Item = (f64, f64)>) -> Line {
        let add = |line: Line, (x, y)| line.point_with_spread(x, y, y..=y);
        points.into_iter().fold(self, add)
    }

    /// Adds a point with an upright bar over a range of values.
    #[must_use]
    pub fn point_with_spread(mut self, x: f64, y: f64, spread: RangeInclusive<f64>) -> Line {
        let (low, high) = spread.into_inner();
        if [x, y, low, high].iter().all(|value| value.is_finite()) {
            let place = self.points.partition_point(|point| point.x <= x);
            self.points.insert(place, Point { x, y, low, high });
        }
        self
    }

    /// Selects colour, dashes and marker by a number, so that a line looks the same in several charts. Default: its place in the legend.
    #[must_use]
    pub fn style(mut self, number: usize) -> Line {
        self.style = Some(number);
        self
    }
}

/// A line chart.
#[derive(Clone, Debug)]
pub struct Chart {
    title: String,
    x: Axis,
    y: Axis,
    lines: Vec<Line>,
}

impl Chart {
    /// A chart without lines.
    pub fn new(title: impl Into<String>, x: Axis, y: Axis) -> Chart {
        Chart {
            title: title.into(),
            x,
            y,
            lines: Vec::new(),
        }
    }

    /// Adds a line, unless it has no points.
    #[must_use]
    pub fn line(self, line: Line) -> Chart {
        self.lines([line])
    }

    /// Adds the lines that have points.
    #[must_use]
    pub fn lines(mut self, lines: impl IntoIterator<Item = Line>) -> Chart {
        let lines = lines.into_iter().filter(|line| !line.points.is_empty());
        self.lines.extend(lines);
        self
    }

    /// Whether it has no points.
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// One `<svg>` element, for a file or a page.
    ///
    /// # Errors
    /// Without the feature `plot`, or without points.
    pub fn to_svg(&self) -> Result<String, NotDrawn> {
        panels(std::slice::from_ref(self))
    }
}

/// One `<svg>` element with two charts in each row, above one legend. Lines of one name look the same, and empty charts are left out.
///
/// # Errors
/// Without the feature `plot`, or without points.
pub fn panels(charts: &[Chart]) -> Result<String, NotDrawn> {
    let charts: Vec<&Chart> = charts.iter().filter(|chart| !chart.is_empty()).collect();
    if charts.is_empty() {
        return Err(NotDrawn::NoPoints);
    }
    #[cfg(feature = "plot")]
    return draw::svg(&charts).map_err(|error| NotDrawn::Failed(error.to_string()));
    #[cfg(not(feature = "plot"))]
    Err(NotDrawn::FeatureOff)
}

/// Reason why there is no picture.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum NotDrawn {
    /// The program was built without the feature `plot`.
    FeatureOff,
    /// No line has a point.
    NoPoints,
    /// The drawing library returned this error.
    Failed(String),
}

impl fmt::Display for NotDrawn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NotDrawn::FeatureOff => "this program was built without its feature `plot`",
            NotDrawn::NoPoints => "there are no figures to draw",
            NotDrawn::Failed(error) => error,
        })
    }
}

impl std::error::Error for NotDrawn {}

#[cfg(test)]
mod tests {
    use super::*;

    fn chart(name: &str, points: &[(f64, f64)]) -> Chart {
        Chart::new(name, Axis::linear(name), Axis::logarithmic(name))
            .line(Line::new(name).points(points.iter().copied()))
    }

    #[test]
    fn chart_without_finite_points_is_not_drawn() {
        let drawn = chart("a", &[(f64::NAN, 1.0), (1.0, f64::INFINITY)]).to_svg();
        assert_eq!(drawn, Err(NotDrawn::NoPoints));
    }

    #[cfg(feature = "plot")]
    #[test]
    fn markup_in_names_stays_text() {
        let svg = chart("<b>&\u{1b}", &[(1.0, 0.0)])
            .to_svg()
            .expect("a picture");
        assert!(svg.contains("&lt;b&gt;&amp;"), "{svg}");
        assert!(!svg.contains("<b>") && !svg.contains('\u{1b}'), "{svg}");
    }
}
