//! Pictures of the pages of single modes. They are drawn from the tables of a page, so drawing needs no measurement.

use netsplit_report::chart::{Axis, Chart, Line};

/// A picture of the table of one section.
struct Picture {
    mode: &'static str,
    /// Heading of the section.
    section: &'static str,
    name: &'static str,
    chart: fn(&Table<'_>) -> Option<Chart>,
}

const PICTURES: [Picture; 6] = [
    Picture {
        mode: "raft",
        section: "Failover time",
        name: "failover",
        chart: raft_failover,
    },
    Picture {
        mode: "sibling_quorum",
        section: "Adding a backup",
        name: "add_backup",
        chart: add_backup,
    },
    Picture {
        mode: "session_data",
        section: "Notification latency",
        name: "notification",
        chart: notification,
    },
    Picture {
        mode: "session_data",
        section: "Idle traffic",
        name: "idle_traffic",
        chart: idle_traffic,
    },
    Picture {
        mode: "sticky_session",
        section: "Writes lost in a failover",
        name: "lost_writes",
        chart: lost_writes,
    },
    Picture {
        mode: "zone_sync",
        section: "Staleness and cost at steady load",
        name: "staleness",
        chart: staleness,
    },
];

/// Files of a mode's report, as paths and contents: its pictures, and last the page, which shows each below its table.
pub(crate) fn files(mode: &str, page: &str) -> Result<Vec<(String, String)>, String> {
    let page = format!("{}\n\n", page.trim_end());
    let paragraphs = page.split_inclusive("\n\n");
    let mut paragraphs: Vec<String> = paragraphs
        .filter(|text| !text.starts_with("!["))
        .map(str::to_owned)
        .collect();
    let mut files = Vec::new();
    for picture in PICTURES.iter().filter(|picture| picture.mode == mode) {
        let Picture { section, name, .. } = picture;
        let heading = format!("## {section}\n\n");
        let from_heading = (0..).zip(&paragraphs).skip_while(|it| *it.1 != heading);
        let mut body = from_heading
            .skip(1)
            .take_while(|it| !it.1.starts_with("## "));
        let found = body.find(|(_, text)| text.starts_with('|'));
        let (place, table) = found.ok_or(format!("the section \"{section}\" has no table"))?;
        let chart = (picture.chart)(&Table::parse(table));
        let chart = chart.ok_or(format!(
            "the table of \"{section}\" lacks a column or a number"
        ))?;
        let file = format!("{mode}/{name}.svg");
        let svg = chart
            .to_svg()
            .map_err(|reason| format!("{file}: {reason}"))?;
        paragraphs.insert(place + 1, format!("![{section}]({file})\n\n"));
        files.push((file, svg));
    }
    let page = format!("{}\n", paragraphs.concat().trim_end());
    files.push((format!("{mode}.md"), page));
    Ok(files)
}

/// A Markdown table.
struct Table<'a> {
    head: Vec<&'a str>,
    rows: Vec<Vec<&'a str>>,
}

impl<'a> Table<'a> {
    fn parse(text: &'a str) -> Table<'a> {
        let cells = |line: &'a str| line.trim_matches('|').split('|').map(str::trim).collect();
        let mut lines = text.trim_end().lines().map(cells);
        Table {
            head: lines.next().unwrap_or_default(),
            rows: lines.skip(1).collect(),
        }
    }

    /// Text of a row in the first column with a heading.
    fn text(&self, row: &[&'a str], heading: &str) -> Option<&'a str> {
        let column = self.head.iter().position(|it| *it == heading)?;
        row.get(column).copied()
    }

    /// The same as a number. A time is in milliseconds.
    fn number(&self, row: &[&'a str], heading: &str) -> Option<f64> {
        number(self.text(row, heading)?)
    }

    /// A line for each of these columns, over the column `x`.
    fn column_lines(&self, x: &str, columns: &[&str]) -> Option<Vec<Line>> {
        let line = |column: &&str| {
            let rows = self.rows.iter();
            let points = rows.map(|row| Some((self.number(row, x)?, self.number(row, column)?)));
            Some(Line::new(*column).points(points.collect::<Option<Vec<_>>>()?))
        };
        columns.iter().map(line).collect()
    }

    /// A line for each name that rows get. A row without a name is left out.
    fn row_lines(
        &self,
        (x, y): (&str, &str),
        name: impl Fn(&[&'a str]) -> Option<String>,
    ) -> Option<Vec<Line>> {
        let mut lines: Vec<(String, Vec<(f64, f64)>)> = Vec::new();
        for row in &self.rows {
            let Some(name) = name(row) else { continue };
            let point = (self.number(row, x)?, self.number(row, y)?);
            match lines.iter_mut().find(|(known, _)| *known == name) {
                Some((_, points)) => points.push(point),
                None => lines.push((name, vec![point])),
            }
        }
        let line = |(name, points): (String, Vec<_>)| Line::new(name).points(points);
        Some(lines.into_iter().map(line).collect())
    }

    /// A logarithmic axis with a tick at each value of a column.
    fn axis(&self, label: &str, heading: &str) -> Axis {
        let values = self.rows.iter().filter_map(|row| self.number(row, heading));
        let mut values: Vec<f64> = values.collect();
        values.sort_by(f64::total_cmp);
        values.dedup();
        Axis::logarithmic(label).ticks(values.into_iter().map(|it| (it, it.to_string())))
    }
}

/// The number at the end of a cell, in milliseconds if it is a time: `512`, `1.69 s`, `updated every 100ms`.
fn number(cell: &str) -> Option<f64> {
    // The replica that waits for no timer.
    if cell == "synchronous" {
        return Some(0.0);
    }
    let (rest, factor) = match (cell.strip_suffix("ms"), cell.strip_suffix('s')) {
        (Some(rest), _) => (rest, 1.0),
        (_, Some(rest)) => (rest, 1e3),
        _ => (cell, 1.0),
    };
    let number: f64 = rest.split_whitespace().last()?.parse().ok()?;
    Some(number * factor)
}

fn raft_failover(table: &Table<'_>) -> Option<Chart> {
    let percentiles = ["p50", "p99", "maximum"];
    let mut chart = Chart::new(
        "Failover time by fault",
        Axis::categories("percentile of the runs", percentiles),
        Axis::linear("time until the next write (ms)"),
    );
    for row in &table.rows {
        let times = percentiles.iter().map(|it| table.number(row, it));
        let times = times.collect::<Option<Vec<f64>>>()?;
        let line = Line::new(format!("the leader {}", table.text(row, "the leader")?));
        chart = chart.line(line.points((0..).map(f64::from).zip(times)));
    }
    Some(chart)
}

fn add_backup(table: &Table<'_>) -> Option<Chart> {
    let chart = Chart::new(
        "Time to add a backup by size of messages",
        table.axis("copy_batch (resources in a message)", "copy_batch"),
        Axis::logarithmic("time since the request (ms)"),
    );
    Some(chart.lines(table.column_lines("copy_batch", &["active after", "copied after"])?))
}

fn notification(table: &Table<'_>) -> Option<Chart> {
    let chart = Chart::new(
        "Notification latency by number of services",
        table.axis("services", "services"),
        Axis::linear("time from registration to push (ms)"),
    );
    Some(chart.lines(table.column_lines("services", &["p50", "p99"])?))
}

fn idle_traffic(table: &Table<'_>) -> Option<Chart> {
    let chart = Chart::new(
        "Idle traffic of comparisons by number of session servers",
        table.axis("session servers", "session servers"),
        Axis::logarithmic("messages/s"),
    );
    let columns = ("session servers", "comparisons: messages/s");
    Some(chart.lines(table.row_lines(columns, |row| Some(table.text(row, "")?.to_owned()))?))
}

fn lost_writes(table: &Table<'_>) -> Option<Chart> {
    let chart = Chart::new(
        "Acknowledged posts that a failover loses, at 100 posts a second",
        Axis::linear("interval at which the replica is updated (ms); 0 is synchronous"),
        Axis::linear("lost posts in a run"),
    );
    Some(chart.lines(table.column_lines("the replica is", &["maximum", "median", "minimum"])?))
}

fn staleness(table: &Table<'_>) -> Option<Chart> {
    let chart = Chart::new(
        "Staleness by load",
        table.axis("updates/s", "updates/s"),
        Axis::logarithmic("staleness p50 (ms)"),
    );
    // The number of nodes matters only where a backlog grows.
    let lines = table.row_lines(("updates/s", "staleness p50"), |row| {
        let (options, nodes) = (table.text(row, "options")?, table.text(row, "nodes")?);
        (options == "documented" || nodes == "3").then(|| format!("{options}, {nodes} nodes"))
    });
    Some(chart.lines(lines?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# Raft\n\n## Failover time\n\nText.\n\n| the leader | p50 | p99 | maximum |\n|---|---:|---:|---:|\n\
        | dies | 250 ms | 410 ms | 1.5 s |\n\n## Next\n";

    #[test]
    fn page_shows_its_picture_once_below_the_table() {
        let drawn = files("raft", PAGE).expect("it has the table");
        let [(file, svg), (_, page)] = &drawn[..] else {
            panic!("{drawn:?}");
        };
        assert!(
            svg.contains("the leader dies") && svg.contains("1,500"),
            "{svg}"
        );
        let link = format!("1.5 s |\n\n![Failover time]({file})\n\n## Next\n");
        assert!(page.ends_with(&link), "{page}");
        assert_eq!(files("raft", page).as_ref(), Ok(&drawn));
    }

    #[test]
    fn table_without_a_column_is_an_error() {
        let error = files("raft", &PAGE.replace("p99", "p95")).expect_err("p99 is missing");
        assert!(
            error.contains("\"Failover time\" lacks a column"),
            "{error}"
        );
    }
}
