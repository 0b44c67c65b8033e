//! The parameters that the report on sync throughput varies, one at a time, and their values.

use netsplit::Span;

use super::case::{BASE, Case};
use super::metric::Metric;
use super::setting::{LINKS, Setting, VALUE_BYTES};
use super::subject::Subject;

/// Values of a parameter: each in words with its unit, and the setting that has it.
type Values<'a> = Vec<(String, Setting<'a>)>;

/// A parameter that is varied.
pub struct Question {
    /// Its name in cases, and that of its chart.
    pub key: &'static str,
    /// Its name in headings and on an axis.
    pub title: &'static str,
    /// A sentence for the report.
    pub about: &'static str,
    values: for<'a> fn(&Setting<'a>) -> Values<'a>,
}

/// All parameters, in the order of the report.
pub static QUESTIONS: [Question; 7] = [
    Question {
        key: "nodes",
        title: "number of servers",
        about: "Servers that only coordinate are not counted.",
        values: |base| {
            vary(base, base.mode.load().sizes, |setting, size| {
                setting.size = size;
                size.servers.to_string()
            })
        },
    },
    Question {
        key: "interval",
        title: "interval",
        about: "For modes whose replicas synchronise periodically.",
        values: |base| batches(base, true),
    },
    Question {
        key: "batch",
        title: "batch size",
        about: "For modes with an option that sets it.",
        values: |base| batches(base, false),
    },
    Question {
        key: "value",
        title: "size of values",
        about: "Each write has one value of this size.",
        values: |base| {
            vary(
                base,
                &[16, VALUE_BYTES, 4 << 10, 64 << 10],
                |setting, bytes| {
                    setting.value_bytes = bytes;
                    match bytes {
                        0..1024 => format!("{bytes} B"),
                        _ => format!("{} KiB", bytes >> 10),
                    }
                },
            )
        },
    },
    Question {
        key: "bandwidth",
        title: "bandwidth",
        about: "Each pair of nodes has a link of its own in each direction.",
        values: |base| {
            vary(base, &[1, 10, 1_000], |setting, megabits| {
                setting.megabits = megabits;
                format!("{megabits} Mbit/s")
            })
        },
    },
    Question {
        key: "distance",
        title: "distance",
        about: "This is the one-way latency between servers in a rack, in a region, or across a continent. Clients stay equally near to all of them.",
        values: |base| {
            vary(base, &LINKS, |setting, (_, latency)| {
                setting.latency = latency;
                format!("{} ms", latency.as_millis_f64())
            })
        },
    },
    Question {
        key: "loss",
        title: "message loss",
        about: "Messages are lost on all links, also on those of clients.",
        values: |base| {
            vary(base, &[0.0, 0.1, 1.0], |setting, percent| {
                setting.loss = percent / 100.0;
                format!("{percent} %")
            })
        },
    },
];

impl Question {
    /// The values of the parameter for a subject, each in words and as a case; none if the subject has no such option.
    pub fn points<'a>(&self, subject: &Subject<'a>) -> Vec<(String, Case<'a>)> {
        let base = subject.base().setting;
        let point = |(label, setting): (String, Setting<'a>)| {
            let mut options = setting.options.iter();
            let variant = match options.find(|line| !base.options.contains(line)) {
                Some(line) => (*line).to_owned(),
                None if setting.text() == base.text() => BASE.to_owned(),
                None => format!("{} {label}", self.key).to_lowercase(),
            };
            (label, subject.case(&variant, setting, Metric::Rate))
        };
        (self.values)(&base).into_iter().map(point).collect()
    }
}

/// A copy of the base for each value. `set` changes the copy, and returns the value in words.
fn vary<'a, T: Copy>(
    base: &Setting<'a>,
    values: &[T],
    set: impl Fn(&mut Setting<'a>, T) -> String,
) -> Values<'a> {
    let point = |value: &T| {
        let mut setting = base.clone();
        (set(&mut setting, *value), setting)
    };
    values.iter().map(point).collect()
}

/// The values of `batch` in the mode's profile. They are intervals if all of them are times, and sizes otherwise.
fn batches<'a>(base: &Setting<'a>, wants_intervals: bool) -> Values<'a> {
    let lines = base.mode.load().batch.map_or(&[][..], |(_, lines)| lines);
    let mut values = vary(base, lines, |setting, line| {
        setting.set_option(line);
        let value = line.split_once('=').map_or(line, |(_, value)| value);
        value.trim().trim_matches(['"', '\'']).to_owned()
    });
    let is_time = |text: &str| text.ends_with(char::is_alphabetic) && text.parse::<Span>().is_ok();
    let are_intervals = values.iter().all(|(label, _)| is_time(label));
    values.retain(|_| are_intervals == wants_intervals);
    values
}
