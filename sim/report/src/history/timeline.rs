//! The operations around a violation: a column for each process, and a row for each invocation and response.
//!
//! Time runs down the page and is not to scale, so a transaction has room for its text however short it was.

use std::fmt::Write as _;

use netsplit::SortedSet;
use netsplit::sorted::SharedSort;

use super::operations::{Ending, Operations};
use super::{duration, legend, text};

/// Largest number of accused operations that are shown.
const MOST_ACCUSED: usize = 12;
/// Largest number of other operations.
const MOST_OTHERS: usize = 8;
/// Number of columns up to which other processes than the accused are shown.
const MOST_PROCESSES: usize = 5;

/// The timeline around these operations.
pub(super) fn html(accused: &[usize], operations: &Operations<'_>) -> String {
    let mut seen = SortedSet::new();
    let all = Vec::from_iter(accused.iter().copied().filter(|it| seen.insert(*it)));
    let accused = &all[..all.len().min(MOST_ACCUSED)];
    if accused.is_empty() {
        return String::new();
    }
    let shown = with_neighbours(accused, operations);
    let rows = Rows::new(&shown, operations);
    let columns = columns(&shown, operations);
    let mut grid = rows.html(operations);
    for (column, members) in (2..).zip(&columns) {
        let process = text(&operations.process(members[0]));
        let _ = writeln!(
            grid,
            "<header style=\"grid-column:{column}\">{process}</header>"
        );
        for (place, &index) in members.iter().enumerate() {
            let (invoked, returned) = operations.positions(index);
            let next = members.get(place + 1).map(|it| operations.positions(*it).0);
            // An operation of unknown outcome never ends, but the next of its process needs the column.
            let end = match returned {
                Some(returned) => rows.of(returned) + 1,
                None => next.map_or(rows.end + 1, |next| rows.of(next)),
            };
            let area = format!("{}/{column}/{end}", rows.of(invoked));
            grid += &operation(index, &area, seen.contains(&index), operations);
        }
    }
    let left_out = match all.len() - accused.len() {
        0 => String::new(),
        more => format!(", without {more} more of the accused"),
    };
    format!(
        "<h4>Operations around it <small>in the order of events, from the top{left_out}</small></h4>\n<div class=\"scroll\">\
         <div class=\"timeline\" style=\"grid-template-columns:max-content repeat({},minmax(8.5em,22em))\">\n{grid}</div></div>\n{}",
        columns.len(),
        legend(
            |ending| shown
                .iter()
                .any(|it| !seen.contains(it) && operations.ending(*it) == ending),
            true
        )
    )
}

fn operation(index: usize, area: &str, is_accused: bool, operations: &Operations<'_>) -> String {
    let ending = operations.ending(index);
    let mut remarks = vec![operations.name(index)];
    remarks.extend((ending != Ending::Ok).then(|| ending.label().to_owned()));
    remarks.extend(operations.latency(index).map(duration));
    format!(
        "<div class=\"op {}{}\" style=\"grid-area:{area}\"><code>{}</code><small>{}</small></div>\n",
        ending.name(),
        if is_accused { " accused" } else { "" },
        text(&operations.text(index)),
        text(&remarks.join(" · "))
    )
}

/// The accused, and the operations whose events are nearest to theirs; in the order of invocation.
fn with_neighbours(accused: &[usize], operations: &Operations<'_>) -> Vec<usize> {
    let events = |index: usize| {
        let (invoked, returned) = operations.positions(index);
        [invoked, returned.unwrap_or(invoked)]
    };
    let marks = Vec::from_iter(accused.iter().flat_map(|it| events(*it)));
    let distance = |index: usize| {
        let to_marks = |event: u64| marks.iter().map(move |mark| mark.abs_diff(event));
        events(index).into_iter().flat_map(to_marks).min()
    };
    let others = (0..operations.len()).filter(|it| !accused.contains(it));
    let mut others = Vec::from_iter(others.map(|it| (distance(it), it)));
    // Some of the nearest belong to processes without a column.
    let candidates = 4 * MOST_OTHERS;
    if others.len() > candidates {
        others.select_nth_unstable(candidates);
        others.truncate(candidates);
    }
    others.sort_unstable();
    let mut processes = SortedSet::from_iter(accused.iter().map(|it| operations.process(*it)));
    let has_column = |index: &usize| {
        let process = operations.process(*index);
        processes.contains(&process)
            || processes.len() < MOST_PROCESSES && processes.insert(process)
    };
    let others = others.into_iter().map(|it| it.1).filter(has_column);
    let mut shown = Vec::from_iter(others.take(MOST_OTHERS).chain(accused.iter().copied()));
    shown.shared_sort_by_key(|it| (operations.positions(*it).0, *it));
    shown
}

/// The operations of each column. A process whose operations overlap has several.
fn columns(shown: &[usize], operations: &Operations<'_>) -> Vec<Vec<usize>> {
    let mut columns: Vec<Vec<usize>> = Vec::new();
    for &index in shown {
        let is_before = |last: &usize| {
            let (invoked, returned) = operations.positions(*last);
            operations.process(*last) == operations.process(index)
                && returned.unwrap_or(invoked) < operations.positions(index).0
        };
        match columns
            .iter_mut()
            .find(|it| it.last().is_some_and(is_before))
        {
            Some(column) => column.push(index),
            None => columns.push(vec![index]),
        }
    }
    columns.shared_sort_by_key(|column| {
        let process = operations.process(column[0]);
        (process.len(), process)
    });
    columns
}

/// Rows of the grid. The first has the names of the processes.
struct Rows {
    /// Ascending.
    events: Vec<Event>,
    /// The row behind the last event.
    end: usize,
}

struct Event {
    position: u64,
    operation: usize,
    is_response: bool,
    row: usize,
    /// Operations that are not shown, and began between the event before and this one. They get a row.
    hidden_before: usize,
}

impl Rows {
    fn new(shown: &[usize], operations: &Operations<'_>) -> Rows {
        let mut ends = Vec::new();
        for &index in shown {
            let (invoked, returned) = operations.positions(index);
            ends.push((invoked, false, index));
            ends.extend(returned.map(|returned| (returned, true, index)));
        }
        ends.sort_unstable();
        ends.dedup_by_key(|it| it.0);
        let mut hidden = vec![0; ends.len()];
        for index in 0..operations.len() {
            let invoked = operations.positions(index).0;
            if let Err(next) = ends.binary_search_by_key(&invoked, |it| it.0)
                && (1..ends.len()).contains(&next)
            {
                hidden[next] += 1;
            }
        }
        let (mut events, mut end) = (Vec::new(), 2);
        for ((position, is_response, operation), hidden_before) in ends.into_iter().zip(hidden) {
            let row = end + usize::from(hidden_before > 0);
            end = row + 1;
            events.push(Event {
                position,
                operation,
                is_response,
                row,
                hidden_before,
            });
        }
        Rows { events, end }
    }

    fn of(&self, position: u64) -> usize {
        let event = self.events.iter().find(|it| it.position == position);
        event.map_or(self.end, |it| it.row)
    }

    /// The place in the file beside each row, and the rows of hidden operations.
    fn html(&self, operations: &Operations<'_>) -> String {
        let mut html = String::new();
        for event in &self.events {
            if event.hidden_before > 0 {
                let (row, hidden) = (event.row - 1, event.hidden_before);
                let _ = writeln!(
                    html,
                    "<div class=\"at hidden\" style=\"grid-row:{row}\">{hidden} not shown</div>\
                     <div class=\"gap\" style=\"grid-row:{row}\"></div>"
                );
            }
            let class = if event.is_response { "at end" } else { "at" };
            let line = operations.line(event.operation, event.is_response);
            let place = line.map_or_else(String::new, |it| format!("line {it}"));
            let _ = writeln!(
                html,
                "<div class=\"{class}\" style=\"grid-row:{}\">{place}</div>",
                event.row
            );
        }
        html
    }
}
