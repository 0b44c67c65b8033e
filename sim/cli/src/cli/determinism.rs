//! Determinism check: repeats each run in a fresh process, compares the digests, and names the [`escapes`] of that process.

use std::ffi::OsString;
use std::io::{Read, Write};
use std::ops::ControlFlow;
use std::process::{Child, Command, Output, Stdio};
use std::{io, thread};

use netsplit::{SortedMap, SortedSet};
use netsplit_report::output::lock;
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::runtime::{Backend, on_fresh_thread};

use super::escapes::{self, Found, Guard, Kind};
use super::{in_test, interrupt};
use netsplit_report::trace::{self, TraceFilter};
use netsplit_search::{Job, in_order};

/// Lines shown before the first difference.
const CONTEXT: usize = 4;

/// Line before them.
const DIVERGES: &str = "NOT DETERMINISTIC, - here, + in a fresh process";

/// Line behind the first difference.
const USUAL_CAUSES: &str = "  usual causes: the order of a `HashMap`, the system's clock or randomness, a `static`, tokio's `select!` without `biased;`";

/// The same for supervised programs, whose clock, entropy and threads are simulated.
const CAUSES_IN_PROGRAMS: &str =
    "  usual causes: the instruction `rdrand`, or a file of this machine that has changed";

/// A run with another digest in a fresh process, or with escapes.
pub(super) struct Finding {
    /// Run.
    pub(super) job: Job,
    /// Whether it fails its scenario.
    pub(super) fails: bool,
    /// What was found; ready to print behind the seed.
    pub(super) text: String,
}

/// Result of the check.
#[derive(Default)]
pub(super) struct Checked {
    /// Findings, in the order of the runs. Each kind of escape is named once for a scenario.
    pub(super) findings: Vec<Finding>,
    /// Whether any run has another digest.
    pub(super) has_diverged: bool,
    /// Why a process did not start, or ended without a result.
    pub(super) error: Option<io::Error>,
    /// Why escapes could not be looked for.
    pub(super) untraced: Option<io::Error>,
}

/// What the repetition of one run shows.
struct Repetition {
    /// First event that differs, with the events before it; ready to print.
    difference: Option<String>,
    found: Found,
}

impl Checked {
    /// Adds a repetition. `is_new` tells whether a kind of escape is still to be named.
    fn add(&mut self, job: Job, repetition: Repetition, is_new: impl Fn(Kind) -> bool) {
        let Found {
            mut escapes,
            unwatched,
            ..
        } = repetition.found;
        self.untraced = unwatched.map(io::Error::other).or(self.untraced.take());
        let differs = repetition.difference.is_some();
        escapes.retain(|it| is_new(it.kind) && (differs || it.kind != Kind::HashSeed));
        let (calls, escapes_fail) = (
            escapes::describe(&escapes, |kind| format!("--allow-escape {kind}")),
            escapes.iter().any(|it| it.kind.fails()),
        );
        let text = match repetition.difference {
            Some(story) if escapes.is_empty() => format!("{DIVERGES}\n{story}"),
            Some(story) => format!("{DIVERGES}\n{story}\n  the code under test:\n{calls}"),
            None if escapes.is_empty() => return,
            None if escapes_fail => format!("LEAVES THE SIMULATION: the code under test\n{calls}"),
            None => format!("note: the digest is the same, but the code under test\n{calls}"),
        };
        self.has_diverged |= differs;
        let fails = differs || escapes_fail;
        self.findings.push(Finding { job, fails, text });
    }
}

/// The guard for the runs of a scenario. The supervisor simulates every call of a program, and makes real ones for that.
pub(super) fn guard_of<'a>(scenario: &dyn Runnable, guard: Guard<'a>) -> Guard<'a> {
    scenario.program().map_or(guard, |_| Guard::Watches)
}

/// Repeats every run in a process of its own, and looks for the escapes that `guard` does not allow. The first runs
/// have been made under the same guard. A signal ends the work early.
pub(super) fn check(
    scenarios: &[Box<dyn Runnable>],
    (jobs, runs): (&[Job], &[Run]),
    backend: Backend,
    guard: Guard<'_>,
    threads: usize,
    done: impl Fn() + Sync,
) -> Checked {
    let mut first_of_mode = SortedMap::new();
    for (place, job) in jobs.iter().enumerate() {
        first_of_mode
            .entry(scenarios[job.0].mode())
            .or_insert(place);
    }
    let (mut checked, mut named) = (Checked::default(), SortedSet::new());
    let make = |place: usize| {
        let job = jobs[place];
        let is_first = first_of_mode[scenarios[job.0].mode()] == place;
        let repetition = again(
            &*scenarios[job.0],
            &runs[place],
            (backend, guard_of(&*scenarios[job.0], guard)),
            is_first,
        );
        done();
        (job, repetition)
    };
    in_order(jobs.len(), threads, make, |(job, repetition)| {
        match repetition {
            Ok(repetition) => {
                // What fails is named for each scenario, and a note once.
                let key = |kind: Kind| (kind.fails().then_some(job.0), kind);
                let found = repetition.found.escapes.iter().map(|it| it.kind);
                let found = found.filter(|kind| *kind != Kind::HashSeed);
                let found = Vec::from_iter(found.map(key));
                let differs = repetition.difference.is_some();
                checked.add(job, repetition, |kind| {
                    differs || !named.contains(&key(kind))
                });
                named.extend(found);
            }
            Err(error) => checked.error = Some(error),
        }
        match interrupt::asked() {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    checked
}

/// Repeats one run.
///
/// The first run of a mode and a fresh process both start with unused static state. So that run is also repeated in this process.
fn again(
    scenario: &dyn Runnable,
    run: &Run,
    (backend, guard): (Backend, Guard<'_>),
    is_first: bool,
) -> io::Result<Repetition> {
    let (digest, found) = in_fresh_process(scenario, run.seed, "--digest", (backend, guard))?;
    let is_same = digest.trim() == format!("{:016x}", run.digest)
        && (!is_first || guard.around(|| scenario.run(run.seed, backend).digest) == run.digest);
    Ok(Repetition {
        difference: (!is_same).then(|| difference(scenario, run.seed, (backend, guard))),
        found,
    })
}

/// What a replay with this flag prints in a fresh process, and its escapes or the reason why it was not traced.
fn in_fresh_process(
    scenario: &dyn Runnable,
    seed: u64,
    flag: &str,
    (backend, guard): (Backend, Guard<'_>),
) -> io::Result<(String, Found)> {
    let flags = [&[flag], backend.flags()].concat();
    // The supervisor simulates every call of a program, and needs ptrace for that.
    if scenario.program().is_some() {
        return Ok((replay(scenario, seed, &flags)?, Found::default()));
    }
    let command = replay_command(seed, &[&flags[..], &["--announce-steps"]].concat())?;
    let input = scenario.source().text.as_bytes();
    match escapes::trace((&command, trace::VARIABLE), input, guard) {
        Ok((output, found)) => Ok((printed(scenario, seed, &output)?, found)),
        Err(why) => Ok((replay(scenario, seed, &flags)?, Found::nothing(why))),
    }
}

/// Where a run differs in a fresh process.
fn difference(
    scenario: &dyn Runnable,
    seed: u64,
    (backend, guard): (Backend, Guard<'_>),
) -> String {
    let there = match in_fresh_process(scenario, seed, "--payloads", (backend, guard)) {
        Ok((there, _)) => there,
        Err(error) => return format!("the digests differ; no trace: {error}"),
    };
    let (_, here) = trace::text(TraceFilter::everything().with_payloads(), || {
        guard.around(|| on_fresh_thread(|| scenario.run_traced(seed, backend)))
    });
    let causes = scenario
        .program()
        .map_or(USUAL_CAUSES, |_| CAUSES_IN_PROGRAMS);
    first_difference(&netsplit_report::terminal::for_log(&here), &there) + "\n" + causes
}

/// This program, and the arguments with which it replays the scenario on its standard input.
fn replay_command(seed: u64, flags: &[&str]) -> io::Result<Vec<OsString>> {
    in_test::own_command(&[&["replay", "-", "--seed", &seed.to_string()], flags].concat())
}

/// Runs `netsplit replay` on the scenario's text in a fresh process, and returns its output.
fn replay(scenario: &dyn Runnable, seed: u64, flags: &[&str]) -> io::Result<String> {
    let command = replay_command(seed, flags)?;
    // A signal kills the process, which so cannot remove the directories of its nodes. Guests do not see a folder of this name.
    let folder = scenario
        .program()
        .map(|_| interrupt::temporary_folder("netsplit-node-"));
    let folder = folder.transpose()?;
    let mut child = Command::new(&command[0])
        .envs(folder.iter().map(|it| ("TMPDIR", it.path())))
        .args(&command[1..])
        .env_remove(trace::VARIABLE)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    if let Some(mut input) = child.stdin.take() {
        input.write_all(scenario.source().text.as_bytes())?;
    }
    printed(scenario, seed, &output_of(child)?)
}

/// What a fresh process has printed.
fn printed(scenario: &dyn Runnable, seed: u64, output: &Output) -> io::Result<String> {
    let text = String::from_utf8_lossy(&output.stdout);
    let text = in_test::own_output(&text);
    // A process that was killed or refused the scenario says nothing about determinism.
    if output.status.code().is_none() || text.is_empty() {
        let (path, status) = (&scenario.source().path, output.status);
        let cause = String::from_utf8_lossy(&output.stderr);
        let text =
            format!("{path}, seed {seed}: the fresh process gave no result ({status})\n{cause}");
        return Err(io::Error::other(text.trim_end()));
    }
    Ok(text.to_owned())
}

/// Waits for a process, which ends with this one if that is interrupted.
fn output_of(mut child: Child) -> io::Result<Output> {
    fn all_of(pipe: Option<impl Read>) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        pipe.map(|mut it| it.read_to_end(&mut bytes)).transpose()?;
        Ok(bytes)
    }
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    let child = interrupt::adopt(child);
    let stderr = thread::Builder::new().spawn(|| all_of(stderr))?;
    let stdout = all_of(stdout)?;
    let stderr = stderr.join().unwrap_or_else(|_| Ok(Vec::new()))?;
    let status = lock(&child).wait()?;
    Ok(Output {
        status,
        stdout,
        stderr,
    })
}

/// First line that differs, with the lines before it.
fn first_difference(here: &str, there: &str) -> String {
    let here: Vec<&str> = here.lines().collect();
    let there: Vec<&str> = there.lines().take(here.len()).collect();
    let Some(place) = here
        .iter()
        .zip(&there)
        .position(|(one, other)| one != other)
    else {
        return "every step has the same text, so the content of a message or of a state differs"
            .into();
    };
    let mut story: Vec<String> = here[place.saturating_sub(CONTEXT)..place]
        .iter()
        .map(|line| format!("    {line}"))
        .collect();
    story.push(format!("  - {}", here[place]));
    story.push(format!("  + {}", there[place]));
    story.join("\n")
}

#[cfg(test)]
mod tests {
    use super::first_difference;

    #[test]
    fn the_first_line_that_differs_is_shown_with_what_led_up_to_it() {
        assert_eq!(
            first_difference("a\nb\nc\nd", "a\nb\nx\nd\nsummary"),
            "    a\n    b\n  - c\n  + x"
        );
    }

    #[test]
    fn equal_transcripts_are_said_to_be_equal() {
        assert!(
            first_difference("a\nb", "a\nb\nsummary").starts_with("every step has the same text")
        );
    }
}
