//! An application with a queue of jobs, and its integration tests, which do not expect faults.
//!
//! - `api [BUG]`: HTTP at port 80. With `forgets` it hands each job out only once, with `volatile` it keeps nothing on its disk, and with
//!   `sulks` it answers 500 after a restart. With `syncs` it syncs its log. It takes a log that it cannot read for an empty one
//! - `worker`: takes jobs, and reports each as done after 400 ms
//! - `check TEST..`: runs these tests, and writes JUnit XML. With `quiet` it writes none
#![expect(
    clippy::disallowed_methods,
    reason = "a guest gets its clock, its sleeps and its variables from the supervisor"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};
use std::{env, process};

const POLL: Duration = Duration::from_millis(100);
const WORK: Duration = Duration::from_millis(400);
/// `wears_out` fails when so many jobs exist.
const STOCK: usize = 6;

#[derive(Default)]
struct Queue {
    bug: String,
    /// How often each job was done.
    jobs: BTreeMap<String, u32>,
    taken: BTreeSet<String>,
}

impl Queue {
    fn answer(&mut self, request: &str) -> (u32, String) {
        match Vec::from_iter(request.split([' ', '/']))[..] {
            ["POST", "", "jobs", id, ..] if self.jobs.contains_key(id) => (409, String::new()),
            ["POST", "", "jobs", id, ..] => {
                (200, self.jobs.entry(id.to_owned()).or_default().to_string())
            }
            ["GET", "", "jobs", id, ..] => self
                .jobs
                .get(id)
                .map_or((404, String::new()), |done| (200, done.to_string())),
            ["DELETE", "", "jobs", id, ..] => {
                (200, self.jobs.remove(id).unwrap_or_default().to_string())
            }
            ["POST", "", "take", ..] => {
                let is_due = |id: &&String| {
                    self.jobs[*id] == 0 && !(self.bug == "forgets" && self.taken.contains(*id))
                };
                let id = self.jobs.keys().find(is_due).cloned();
                self.taken.extend(id.clone());
                id.map_or((404, String::new()), |id| (200, id))
            }
            ["POST", "", "done", id, ..] => {
                self.jobs.entry(id.to_owned()).and_modify(|done| *done = 1);
                (200, String::new())
            }
            _ => (200, self.jobs.len().to_string()),
        }
    }
}

fn api(bug: &str) -> io::Result<()> {
    let earlier = fs::read_to_string("/log")
        .ok()
        .filter(|_| bug != "volatile");
    let mut queue = Queue {
        bug: bug.to_owned(),
        ..Queue::default()
    };
    for request in earlier.iter().flat_map(|log| log.lines()) {
        queue.answer(request);
    }
    let mut log = File::options().append(true).create(true).open("/log")?;
    for stream in TcpListener::bind("0.0.0.0:80")?.incoming() {
        let mut stream = stream?;
        let head = BufReader::new(&stream).lines().map_while(Result::ok);
        let head = Vec::from_iter(head.take_while(|line| !line.is_empty()));
        let Some(request) = head.first() else {
            continue;
        };
        writeln!(log, "{request}")?;
        if bug == "syncs" {
            log.sync_data()?;
        }
        let (status, body) = match bug == "sulks" && earlier.is_some() {
            true => (500, String::new()),
            false => queue.answer(request),
        };
        // Its client may be gone.
        let _ = stream.write_all(format!("HTTP/1.0 {status} Status\r\n\r\n{body}").as_bytes());
    }
    Ok(())
}

fn ask(request: &str) -> Result<(String, String), String> {
    let exchange = || {
        let (mut stream, mut response) = (TcpStream::connect("api:80")?, String::new());
        stream.write_all(format!("{request} HTTP/1.0\r\n\r\n").as_bytes())?;
        stream.read_to_string(&mut response)?;
        let (head, body) = response
            .split_once("\r\n\r\n")
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok::<_, io::Error>((head[9..12].to_owned(), body.to_owned()))
    };
    exchange().map_err(|error| error.to_string())
}

/// The body of a response, which must have the status 200.
fn get(request: &str) -> Result<String, String> {
    match ask(request)? {
        (status, body) if status == "200" => Ok(body),
        (status, _) => Err(format!("assert {status} == 200")),
    }
}

fn worker() -> ! {
    loop {
        if let Ok(id) = get("POST /take") {
            sleep(WORK);
            while get(&format!("POST /done/{id}")).is_err() {
                sleep(POLL);
            }
        } else {
            sleep(POLL);
        }
    }
}

fn require(holds: bool, message: &str) -> Result<(), String> {
    holds.then_some(()).ok_or(message.to_owned())
}

fn poll(read: &str) -> Result<(), String> {
    for _ in 0..20 {
        if get(read)? == "1" {
            return Ok(());
        }
        sleep(POLL);
    }
    Err("the job is not done".to_owned())
}

fn test(name: &str) -> Result<(), String> {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let job = format!(
        "/jobs/{name}-{}-{}",
        env::var("HOSTNAME").unwrap_or_default(),
        now.as_nanos()
    );
    let (post, read) = (format!("POST {job}"), format!("GET {job}"));
    match name {
        "polls" => {
            get(&post)?;
            poll(&read)
        }
        "sleeps" => {
            get(&post)?;
            sleep(3 * WORK);
            require(get(&read)? == "1", "assert 0 == 1")
        }
        "ignores_errors" => {
            let _ = ask(&post);
            sleep(WORK);
            require(
                ask(&read).is_ok_and(|(status, _)| status == "200"),
                "there is no such job",
            )
        }
        "ignores_a_write" => {
            let _ = ask(&post);
            sleep(WORK);
            require(get(&post).is_err(), "the job was created twice")
        }
        "has_time_limit" => {
            for _ in 0..5 {
                let since = Instant::now();
                get("POST /count")?;
                require(since.elapsed() < WORK, "the API is slow")?;
                sleep(WORK);
            }
            Ok(())
        }
        "counts" => {
            let before = get("GET /count")?.parse::<usize>().unwrap_or_default();
            get(&post)?;
            sleep(POLL);
            require(
                get("GET /count")? == (before + 1).to_string(),
                "another job has come",
            )
        }
        "has_fixed_id" => get("POST /jobs/1").map(drop),
        "cleans_up" => {
            get("POST /jobs/2")?;
            sleep(2 * WORK);
            get("DELETE /jobs/2").map(drop)
        }
        "wears_out" => {
            get(&post)?;
            require(
                get("GET /count")?
                    .parse()
                    .is_ok_and(|count: usize| count < STOCK),
                "out of stock",
            )
        }
        _ => Err("it is <broken>".to_owned()),
    }
}

fn check(names: &[&str]) -> io::Result<bool> {
    let (mut report, mut passes) = (String::new(), true);
    for name in names.iter().filter(|name| **name != "quiet") {
        let (since, result) = (Instant::now(), test(name));
        let failure = result.err().map(|message| {
            println!("{message}");
            format!("<failure message='{}'/>", message.replace('<', "&lt;"))
        });
        passes &= failure.is_none();
        let (time, failure) = (since.elapsed().as_secs_f64(), failure.unwrap_or_default());
        report += &format!("<testcase name='{name}' time='{time:.3}'>{failure}</testcase>");
    }
    if !names.contains(&"quiet") {
        fs::create_dir_all("/reports")?;
        fs::write(
            "/reports/jobs.xml",
            format!("<testsuite>{report}</testsuite>"),
        )?;
    }
    Ok(passes)
}

fn main() -> io::Result<()> {
    let arguments = Vec::from_iter(env::args().skip(1));
    match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["api", ref bug @ ..] => api(&bug.concat()),
        ["check", ref names @ ..] => process::exit(i32::from(!check(names)?)),
        _ => worker(),
    }
}
