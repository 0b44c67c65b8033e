//! What follows from the table of system calls: the reference page and the trace.

use std::cell::RefCell;

use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber, field::Field};

use crate::script::{Cluster, System};
use crate::support::{Run, shell, start};

thread_local! {
    static TRACE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Appends events to the [`TRACE`] of their thread, if it has one.
struct Recorder;

impl Subscriber for Recorder {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        TRACE.with_borrow(Option::is_some)
    }
    fn register_callsite(&self, _: &Metadata<'_>) -> tracing::subscriber::Interest {
        tracing::subscriber::Interest::sometimes()
    }
    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, line: &dyn std::fmt::Debug| {
            TRACE.with_borrow_mut(|trace| *trace.get_or_insert_default() += &format!("{line:?}\n"));
        });
    }
    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// Requires that tracing changes no result of `work`, and that the trace has these parts in this order.
#[track_caller]
fn assert_trace<T: PartialEq + std::fmt::Debug>(work: impl Fn() -> T, parts: &[&str]) {
    let _ = tracing::subscriber::set_global_default(Recorder);
    let untraced = work();
    TRACE.set(Some(String::new()));
    assert_eq!(work(), untraced);
    let trace = TRACE.take().unwrap_or_default();
    let mut rest = trace.as_str();
    for part in parts {
        let found = rest.split_once(part);
        rest = found.unwrap_or_else(|| panic!("no {part} in\n{trace}")).1;
    }
}

#[test]
fn trace_shows_files_waits_and_signals_and_changes_nothing() {
    let script =
        r#"trap : TERM; read a; printf '\033\n%60s' >/f; read a </f; cat /none; sleep 2; read a"#;
    let work = || {
        let mut run = Run::new(&shell(script), &start(3));
        run.feed("\n");
        run.guest.terminate();
        run.settle();
        run.fingerprint()
    };
    let parts = [
        r#"[1000] resumes read(0, "\n", 1) = 1"#,
        r#"openat(AT_FDCWD, "/f", O_WRONLY|O_CREAT|O_TRUNC, 0666) = 3"#,
        r#"write(1</f>, "\x1b\n  "#,
        r#"  "..., 62) = 62"#,
        r#"["cat", "/none"]"#,
        r#""/none", O_RDONLY, 0000) = -1 ENOENT"#,
        "clock_nanosleep(CLOCK_REALTIME, 0, 2s, ",
        "[1002] exit_group(0) = ?",
        "[1000] read(0, _, 1) waits\n[1000] gets SIGTERM\n[1000] resumes read(0, _, 1) = -1 EINTR",
    ];
    assert_trace(work, &parts);
}

#[test]
fn trace_shows_sockets_and_ports_and_paths_repeat() {
    let work = || {
        let mut cluster = Cluster::new(2);
        cluster
            .check("socket l tcp; bind l HOST:80; listen l; socket c tcp; connect c 10.0.0.1:80");
        cluster.check("accept l s; send c hello; recv s 9");
        let results = ["name c", "resolve n7"].map(|line| cluster.call(line));
        let digests = cluster.guests.iter().map(|guest| guest.path_digest());
        (results, Vec::from_iter(digests))
    };
    let parts = [
        "socket(AF_INET, SOCK_STREAM",
        "connect(3, 10.0.0.1:80, 128) waits",
        "resumes connect(3<10.0.0.1:80>, 10.0.0.1:80, 128) = 0",
        "recvmsg(5<10.0.0.2:",
        r#">, "hello", "#,
    ];
    assert_trace(work, &parts);
}

#[test]
fn reference_page_is_up_to_date() {
    let path = "../../docs/reference/system-calls.md";
    let page = std::fs::read_to_string(path).unwrap();
    let (head, _) = page.split_once("-->\n").unwrap();
    let expected = format!("{head}-->\n\n{}", netsplit_supervisor::table_of_calls());
    match std::env::var_os("INSTA_UPDATE") {
        Some(update) if update == "always" => std::fs::write(path, expected).unwrap(),
        _ => assert!(
            page == expected,
            "{path} is stale: run this test with INSTA_UPDATE=always"
        ),
    }
}
