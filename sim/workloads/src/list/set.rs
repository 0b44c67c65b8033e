//! `set`: `add` of an element, and `read` of all. Unlike `set-full` it allows no stale read, and reports each element by itself.

use netsplit_checkers::Figure;
use netsplit_checkers::set_full::{self, Input, Options, Output};

use super::set_full::{ADD, READ};
use super::*;

const STALE: &str = "`set` forbids stale reads. If the set is only eventually consistent, use `--model set-full`, which counts them as Jepsen does";

pub(crate) static SET: Workload = Workload {
    final_reads: &["read"],
    flags: &["--linearizable"],
    ..Workload::new(
        "set",
        "Every read returns all elements that were added before it",
        &[ADD, READ],
        check,
        KEEPS_DATA,
    )
};

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    match (call.f(), call.output.map(|it| (&it.kind, &it.at))) {
        ("add", _) => Ok((Input::Add(words.number(call.input)), None)),
        ("read", None | Some((FormKind::Nil, _))) => Ok((Input::Read, None)),
        ("read", Some((FormKind::Set(all) | FormKind::List(all), _))) => {
            let elements = all.iter().map(|it| words.number(it));
            Ok((Input::Read, Some(elements.collect())))
        }
        ("read", Some((_, at))) => {
            let message = "a read of a set returns its elements";
            let problem = ScenarioError::new(call.source, Some(at.clone()), message);
            Err(problem.help("as in :value #{1 2 3}"))
        }
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    options.lists_each = true;
    let mut report = history.whole("every read returns all known elements", |whole| {
        let mut never_read = 0;
        let findings = whole.each_key(convert, |history, names| {
            let findings = set_full::check(history, &options, names);
            for figure in &findings.figures {
                if let ("never-read-count", Figure::Number(count)) = figure {
                    never_read += count.unsigned_abs();
                }
            }
            findings
        })?;
        if !findings.is_violated() && findings.judged > 0 && never_read > 0 {
            let all = findings.judged + never_read;
            let note = format!("no read has checked {never_read} of {all} elements");
            whole.notes.push(note);
        }
        let lack = "no read began after an add had returned";
        Ok(whole.or_unknown(findings, |it| it.or_unknown(lack)))
    })?;
    if report
        .findings
        .anomalies
        .iter()
        .any(|it| it.name == "stale")
    {
        report.notes.push(STALE.to_owned());
    }
    Ok(report)
}
