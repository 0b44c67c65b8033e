//! A row of the [table](super::table), the search for it, and the reference page.

use nix::errno::Errno;

use super::arguments::Argument;
use super::table::ROWS;
use super::{Answer, Request};
use crate::linux::Machine;
use crate::linux::x86_64::filter::Condition;

/// All that the supervisor knows of one system call.
pub(crate) struct Row {
    pub(crate) number: i64,
    /// The name of its constant, with `SYS_`.
    pub(super) constant: &'static str,
    pub(super) subject: Subject,
    pub(super) arguments: &'static [Argument],
    /// Treatments that the filter gives it for some arguments. The first whose condition holds counts.
    pub(crate) exceptions: &'static [(Condition, Treatment)],
    pub(crate) treatment: Treatment,
    pub(super) marks: &'static [Mark],
    pub(super) note: &'static str,
}

/// What happens to a call. The first four are the filter's, and cost no stop.
#[derive(Clone, Copy)]
pub(crate) enum Treatment {
    /// The kernel runs it, since it touches only the process itself and answers alike in every run.
    Pass,
    /// The same for a guest that reads a real pipe: see [`stdio`](crate::linux::stdio).
    PassIfDirectStdin,
    /// It returns 0, since it only tunes what is not simulated.
    Ignore,
    /// It fails as on a kernel that lacks it. Runtimes try it at each start and always fall back, so it is not worth a report.
    Absent(Errno),
    /// As an exception: it stops, and gets the treatment of its row.
    Stop,
    /// It fails as an absent one does, but after a stop.
    Fail(Errno),
    /// It fails, and is reported as not simulated.
    Refuse(Errno),
    /// The function answers it. The error `ENOSYS` from there is reported too.
    Handle(fn(&mut Machine, &Request) -> Answer),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    Transfers,
    Descriptors,
    Waits,
    Files,
    Status,
    Syncs,
    Aio,
    Sockets,
    Time,
    Signals,
    Processes,
    Memory,
    Machine,
    /// The calls of which the table has only the name.
    Other,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark {
    /// A thread that makes it builds a server up, and reports no fatal error: see [`refusals`](crate::linux::refusals).
    Prepares,
    /// A wait in it that has no timeout goes on after a signal handler with `SA_RESTART`.
    Restarts,
}

/// Defines `ROWS`.
macro_rules! table {
    (|$machine:ident, $request:ident| $($subject:ident {$(
        $(#[doc = $note:literal])*
        $constant:ident($($kind:ident $($name:ident)?),*) $([$($condition:expr => $exception:expr),*])? $($mark:ident)*
        $(: $treatment:expr)? $(=> $answer:expr)?;
    )*})* [$($other:ident)*]) => {
        pub(crate) static ROWS: &[Row] = &[
            $($(Row {
                number: $constant,
                constant: stringify!($constant),
                subject: Subject::$subject,
                arguments: &[$($kind),*],
                exceptions: &[$($(($condition, $exception)),*)?],
                treatment: table!(@treatment $machine $request [$([$($name)?])*] $(: $treatment)? $(=> $answer)?),
                marks: &[$(Mark::$mark),*],
                note: concat!($($note),*),
            },)*)*
            $(Row::other($other, stringify!($other)),)*
        ];
    };
    (@treatment $machine:ident $request:ident $names:tt: $treatment:expr) => { $treatment };
    (@treatment $machine:ident $request:ident [$([$($name:ident)?])*] => $answer:expr) => {
        Handle(|$machine, $request| {
            let (_, _values) = (&$machine, &mut $request.arguments.into_iter());
            $(let _value = _values.next().unwrap_or(0); $(let $name = _value;)?)*
            $answer
        })
    };
}
pub(super) use table;

/// The rows by the numbers of their calls.
static BY_NUMBER: [Option<&Row>; 512] = {
    let (mut all, mut rest) = ([None; 512], ROWS);
    while let [row, later @ ..] = rest {
        assert!(all[row.number as usize].is_none(), "a call has two rows");
        (all[row.number as usize], rest) = (Some(row), later);
    }
    all
};

/// The row of a call that is newer than the table.
static UNKNOWN: Row = Row::other(-1, "");

impl Row {
    pub(super) const fn other(number: i64, constant: &'static str) -> Self {
        Self {
            number,
            constant,
            subject: Subject::Other,
            arguments: &[Argument::Ptr; 6],
            exceptions: &[],
            treatment: Treatment::Refuse(Errno::ENOSYS),
            marks: &[],
            note: "",
        }
    }

    pub(super) fn of(number: i64) -> &'static Self {
        let row = BY_NUMBER.get(number as usize);
        row.copied().flatten().unwrap_or(&UNKNOWN)
    }

    /// Whether the kernel could reach a network with it. The rings of `io_uring` take such calls too.
    pub(crate) fn reaches_network(&self) -> bool {
        self.subject == Subject::Sockets || self.constant.starts_with("SYS_io_uring_")
    }

    /// Its treatments in the words of the reference page.
    fn treatments(&self) -> String {
        let all = self.exceptions.iter().map(|(_, exception)| exception);
        let mut words = Vec::new();
        for treatment in all.chain([&self.treatment]) {
            let word = match treatment {
                Treatment::Pass | Treatment::PassIfDirectStdin => "passed".to_owned(),
                Treatment::Ignore => "ignored".to_owned(),
                Treatment::Absent(errno) => format!("absent: `{errno:?}`"),
                Treatment::Fail(errno) => format!("fails: `{errno:?}`"),
                Treatment::Refuse(errno) => format!("refused: `{errno:?}`"),
                Treatment::Stop | Treatment::Handle(_) => "simulated".to_owned(),
            };
            words.extend((!words.contains(&word)).then_some(word));
        }
        words.join(" or ")
    }
}

/// The name of a call, or its number if the table has none.
pub(super) fn call_name(number: i64) -> String {
    let name = Row::of(number).constant.strip_prefix("SYS_");
    name.map_or_else(|| format!("system call {number}"), str::to_owned)
}

/// The table in Markdown. Calls of one subject share a line if they have the same treatment and no note.
pub(crate) fn table_of_calls() -> String {
    let mut text = "| subject | calls | treatment | notes |\n|---|---|---|---|\n".to_owned();
    let subjects = ROWS.chunk_by(|one, next| one.subject == next.subject);
    for rows in subjects.filter(|rows| rows[0].subject != Subject::Other) {
        let mut subject = format!("{:?}", rows[0].subject).to_lowercase();
        let mut rows = Vec::from_iter(rows);
        rows.sort_by_key(|row| !row.note.is_empty());
        while let Some(first) = rows.first() {
            let (treatments, note) = (first.treatments(), first.note);
            let alike =
                rows.extract_if(.., |row| row.note == note && row.treatments() == treatments);
            let names = Vec::from_iter(alike.map(|row| call_name(row.number))).join("`, `");
            text += &format!("| {subject} | `{names}` | {treatments} |{note} |\n");
            subject.clear();
        }
    }
    text
}
