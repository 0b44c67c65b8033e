//! Points of a scatter plot with a logarithmic axis, and a limit for their number.
//!
//! Beyond the limit the plot is divided into cells, and each series keeps the slowest point of each cell. A sample would lose the
//! outliers, and a mean would fill the gaps; here every place that had a point still has one.

use netsplit::SortedMap;
use netsplit::sorted::SharedSort;
use serde::Serialize;

/// Largest number of points of a plot, unless it has so many series that the coarsest cells give more.
const MOST_POINTS: usize = 30_000;

/// Cells from fine to coarse: columns, and rows for each doubling of the duration.
const RESOLUTIONS: [(u64, u64); 8] = [
    (4000, 64),
    (2000, 32),
    (1400, 20),
    (1000, 12),
    (700, 8),
    (500, 6),
    (350, 4),
    (200, 2),
];

/// A point: time, duration unless it never ended, and the number of points that it stands for.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub(super) struct Point(u64, Option<u64>, usize);

impl Point {
    pub(super) fn new(at: u64, took: Option<u64>) -> Point {
        Point(at, took, 1)
    }
}

/// Points of one kind and outcome, in the order of time.
#[derive(Serialize)]
struct Series {
    kind: String,
    outcome: &'static str,
    points: Vec<Point>,
}

#[derive(Serialize)]
pub(super) struct Scatter {
    series: Vec<Series>,
    /// Width of a cell; none if each point stands for itself.
    cell: Option<u64>,
}

impl Scatter {
    /// Plot of points in the order of time, each with its kind and outcome.
    pub(super) fn of<'a>(points: impl Iterator<Item = (&'a str, &'static str, Point)>) -> Scatter {
        let (mut all, mut last) = (SortedMap::<_, Vec<Point>>::new(), 0);
        for (kind, outcome, point) in points {
            all.entry((kind, outcome)).or_default().push(point);
            last = point.0;
        }
        let scatter = |cell, points_of: &dyn Fn(&[Point]) -> Vec<Point>| {
            let series = all.iter().map(|(&(kind, outcome), points)| Series {
                kind: kind.to_owned(),
                outcome,
                points: points_of(points),
            });
            let series = series.collect();
            Scatter { series, cell }
        };
        let mut shown = scatter(None, &<[Point]>::to_vec);
        for (columns, rows) in RESOLUTIONS {
            let count: usize = shown.series.iter().map(|it| it.points.len()).sum();
            if count <= MOST_POINTS {
                break;
            }
            let width = last / columns + 1;
            shown = scatter(Some(width), &|points| slowest_of_cells(points, width, rows));
        }
        shown
    }
}

fn slowest_of_cells(points: &[Point], width: u64, rows: u64) -> Vec<Point> {
    let mut kept = Vec::new();
    for column in points.chunk_by(|a, b| a.0 / width == b.0 / width) {
        let mut cells = SortedMap::new();
        for &Point(at, took, count) in column {
            let row = took.map(|took| row(took, rows));
            let cell = cells.entry(row).or_insert(Point(at, took, 0));
            if took > cell.1 {
                (cell.0, cell.1) = (at, took);
            }
            cell.2 += count;
        }
        kept.extend(cells.into_values());
    }
    kept.sort_by_number(|point| point.0);
    kept
}

/// Row of a duration: its power of two, and which of the equal parts of that doubling it is in. Zero has a row of its own.
fn row(took: u64, rows: u64) -> Option<(u32, u128)> {
    let power = took.checked_ilog2()?;
    Some((power, (u128::from(took) * u128::from(rows)) >> power))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thinned_plot_keeps_outliers_gaps_and_counts() {
        let gap = 40_000_000..41_000_000;
        let times = (0..100_000).map(|number| number * 1000);
        let took = |at: u64| match at {
            7_000_000 => Some(5_000_000),
            8_000_000 => Some(0),
            9_000_000 => None,
            _ => Some(1000 + at * 7919 % 9973),
        };
        let points = times.filter(|at| !gap.contains(at));
        let scatter = Scatter::of(points.map(|at| ("put", "ok", Point::new(at, took(at)))));
        let points = &scatter.series[0].points;
        assert!(scatter.cell.is_some() && points.len() <= MOST_POINTS);
        assert_eq!(points.iter().map(|it| it.2).sum::<usize>(), 99_000);
        for at in [7_000_000, 8_000_000, 9_000_000] {
            assert!(points.contains(&Point::new(at, took(at))), "{at}");
        }
        let is_real = |it: &Point| it.1 == took(it.0) && !gap.contains(&it.0);
        assert!(points.iter().all(is_real));
    }
}
