//! The parameters that the report varies, one at a time, and their values.

use netsplit::Span;
use netsplit::bench_profile::ClusterSize;
use serde::Deserialize;

use super::subject::Subject;
use crate::bench::matrix::LINKS;

/// Name of the setting from which all others differ in one parameter.
pub const BASE: &str = "base";

/// Parameters of a case.
#[derive(Clone, Debug)]
pub struct Setting {
    /// [`BASE`], or what differs from it.
    pub name: String,
    pub(super) size: ClusterSize,
    pub(super) latency: Span,
    pub(super) megabits: u64,
    pub(super) loss: f64,
    /// A line of `[options]`, or nothing.
    pub(super) option: &'static str,
}

impl Setting {
    pub(super) fn base(subject: &Subject<'_>) -> Setting {
        Setting {
            name: BASE.to_owned(),
            size: subject.mode.load().sizes[0],
            latency: LINKS[0].1,
            megabits: 1_000,
            loss: 0.0,
            option: "",
        }
    }
}

/// A value of a parameter.
pub struct Point {
    /// The value in the unit of the chart; none for an option that is no number.
    pub x: Option<f64>,
    /// The value in words, with its unit.
    pub label: String,
    /// The case to measure.
    pub setting: Setting,
}

/// A parameter that is varied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Question {
    /// Number of servers.
    Nodes,
    /// Time between two rounds of replication.
    Interval,
    /// Bandwidth of the links.
    Bandwidth,
    /// Latency of the links.
    Distance,
    /// Share of lost messages.
    Loss,
}

impl Question {
    /// In the order of the report.
    pub const ALL: [Question; 5] = [
        Question::Nodes,
        Question::Interval,
        Question::Bandwidth,
        Question::Distance,
        Question::Loss,
    ];

    /// Values of the parameter for a subject; none if it has no such option.
    pub fn points(self, subject: &Subject<'_>) -> Vec<Point> {
        if !subject.answers(self) {
            return Vec::new();
        }
        let base = Setting::base(subject);
        let point = |x: f64, label: String, is_base: bool, change: &dyn Fn(&mut Setting)| {
            let mut setting = base.clone();
            if !is_base {
                change(&mut setting);
                setting.name = format!("{self:?} {label}").to_lowercase();
            }
            let x = Some(x);
            Point { x, label, setting }
        };
        match self {
            Question::Nodes => Vec::from_iter(subject.mode.load().sizes.iter().map(|size| {
                let (servers, is_base) = (size.servers, size.servers == base.size.servers);
                point(servers.into(), servers.to_string(), is_base, &|it| {
                    it.size = *size
                })
            })),
            Question::Bandwidth => Vec::from([1, 10, 1_000].map(|megabits: u64| {
                let (label, is_base) = (format!("{megabits} Mbit/s"), megabits == base.megabits);
                point(megabits as f64, label, is_base, &|it| {
                    it.megabits = megabits
                })
            })),
            Question::Distance => Vec::from(LINKS.map(|(_, latency)| {
                let (millis, is_base) = (latency.as_millis_f64(), latency == base.latency);
                point(millis, format!("{millis} ms"), is_base, &|it| {
                    it.latency = latency
                })
            })),
            Question::Loss => Vec::from([0.0, 0.1, 1.0].map(|percent: f64| {
                let label = format!("{percent} %");
                point(percent, label, percent == 0.0, &|it| {
                    it.loss = percent / 100.0
                })
            })),
            Question::Interval => {
                let lines = intervals(subject).into_iter();
                lines.map(|line| option_point(subject, line)).collect()
            }
        }
    }
}

/// Lines of `[options]` that set the interval. The `batch` of a profile is one if its values are times.
fn intervals(subject: &Subject<'_>) -> Vec<&'static str> {
    let batch = subject.mode.load().batch.map_or(&[][..], |it| it.1);
    match subject.extras() {
        Some(extras) if !extras.intervals.is_empty() => {
            extras.intervals.iter().map(String::as_str).collect()
        }
        _ if batch.iter().all(|line| duration(line).is_some()) => batch.to_vec(),
        _ => Vec::new(),
    }
}

fn option_point(subject: &Subject<'_>, line: &'static str) -> Point {
    let mut setting = Setting::base(subject);
    if subject.options().all(|other| other != line) {
        (setting.name, setting.option) = (line.to_owned(), line);
    }
    let label = value(line).to_owned();
    let number = || label.parse().ok().filter(|it: &f64| it.is_finite());
    let x = duration(line).map(Span::as_millis_f64).or_else(number);
    Point { x, label, setting }
}

/// Value of a line of `[options]`, without quotes.
fn value(line: &str) -> &str {
    let value = line.split_once('=').map_or(line, |(_, value)| value);
    value.trim().trim_matches(['"', '\''])
}

fn duration(line: &str) -> Option<Span> {
    let value = value(line);
    let has_unit = value.ends_with(|last: char| last.is_ascii_alphabetic());
    Span::deserialize(toml::Value::from(value))
        .ok()
        .filter(|_| has_unit)
}
