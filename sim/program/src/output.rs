//! The streams of a program: lines from stdout, and the log on stderr.

use netsplit::NodeId;
use netsplit_testbed::journal::{self, Detail, Level, Observed};
use netsplit_testbed::world::current_step;

use crate::text::printable;

/// Bytes of stderr that are kept for the report of a failure.
const KEPT_BYTES: usize = 8192;
/// Lines of them that it shows.
const SHOWN_LINES: usize = 20;
const LINE_WIDTH: usize = 300;
/// The most that a report has of one request or response.
const TRACED_BYTES: usize = 4096;

/// Output whose last line may be incomplete.
#[derive(Clone, Default)]
pub(crate) struct Lines(Vec<u8>);

impl Lines {
    /// Adds output, and returns the lines that it completes, each with its end.
    pub(crate) fn complete(&mut self, mut more: Vec<u8>) -> Vec<u8> {
        let Some(end) = more.iter().rposition(|it| *it == b'\n') else {
            self.0.append(&mut more);
            return more;
        };
        let mut lines = std::mem::replace(&mut self.0, more.split_off(end + 1));
        if lines.is_empty() {
            return more;
        }
        lines.append(&mut more);
        lines
    }

    /// The incomplete line.
    pub(crate) fn rest(&self) -> &[u8] {
        &self.0
    }
}

/// Each line of complete ones, without its end.
pub(crate) fn each_line(lines: &[u8]) -> impl Iterator<Item = &[u8]> {
    lines
        .split_inclusive(|it| *it == b'\n')
        .map(<[u8]>::trim_ascii_end)
}

/// The log of one life of a node.
pub(crate) struct Log {
    /// What it is called: `stderr` or `log`.
    name: &'static str,
    end: Vec<u8>,
    traced: Lines,
}

impl Log {
    pub(crate) fn new(name: &'static str) -> Log {
        Log {
            name,
            end: Vec::new(),
            traced: Lines::default(),
        }
    }

    /// Adds output. Its lines go to the trace, but are no events of the run: there are many, and nothing depends on them.
    pub(crate) fn add(&mut self, output: Vec<u8>) {
        self.end
            .extend(&output[output.len().saturating_sub(KEPT_BYTES)..]);
        if self.end.len() > 2 * KEPT_BYTES {
            self.end.drain(..self.end.len() - KEPT_BYTES);
        }
        if journal::wants(Detail::Programs) && current_step::get().is_some() {
            for line in each_line(&self.traced.complete(output)) {
                let line = printable(line, LINE_WIDTH);
                current_step::record(Observed::Log, format_args!("{}: {line}", self.name));
            }
        }
    }

    /// Its last lines, each on a new line.
    pub(crate) fn last_lines(&self) -> String {
        let lines = Vec::from_iter(each_line(&self.end).filter(|it| !it.is_empty()));
        let shown = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
        let head = match shown {
            [] => format!("\n  its {} is empty", self.name),
            _ => format!("\n  its {} ends with:", self.name),
        };
        let line = |text, line| text + "\n    " + &*printable(line, LINE_WIDTH);
        shown.iter().fold(head, line)
    }
}

/// Traces a message between a node and one who is no node of the world.
pub(crate) fn trace_exchange(text: std::fmt::Arguments<'_>) {
    current_step::record(Observed::Note(Level::TRACE), text);
}

/// Tells a report the bytes that a client has sent or received.
pub(crate) fn trace_bytes(is_sent: bool, peer: NodeId, bytes: &[u8]) {
    let is_client = current_step::get().is_some_and(|(_, node)| node.is_client());
    if is_client && journal::wants(Detail::Programs) {
        let rest = if bytes.len() > TRACED_BYTES {
            "..."
        } else {
            ""
        };
        let shown = bytes[..bytes.len().min(TRACED_BYTES)].escape_ascii();
        let text = shown.to_string().replace("\\\"", "\"");
        let what = Observed::Bytes { peer, is_sent };
        current_step::record(what, format_args!("{text}{rest}"));
    }
}

/// Traces what a node does, beside the lines of its log.
pub(crate) fn trace_note(text: std::fmt::Arguments<'_>) {
    current_step::record(Observed::Note(Level::DEBUG), text);
}

/// Traces what happens to the files of a node.
pub(crate) fn trace_disk(text: std::fmt::Arguments<'_>) {
    current_step::record(Observed::Disk(Level::TRACE), text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_joined_from_parts() {
        let mut lines = Lines::default();
        assert_eq!(lines.complete(b"a".to_vec()), b"");
        let complete = lines.complete(b"b\r\n\nc\nd".to_vec());
        assert_eq!(
            Vec::from_iter(each_line(&complete)),
            [&b"ab"[..], b"", b"c"]
        );
        assert_eq!(lines.rest(), b"d");
    }
}
