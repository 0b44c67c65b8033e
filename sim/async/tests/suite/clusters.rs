//! Classes, host names, operations inside servers, and scenarios without clients. The options of one service choose among them.

use std::future::pending;

use netsplit::{
    ClientHistory, CustomGuarantee, Extras, Judgement, Membership, OpKind, Operation, Outcome,
    Site, Span,
};
use netsplit_async::net::{TcpListener, TcpStream, lookup_host};
use netsplit_async::time::{Duration, Instant, sleep};
use netsplit_async::{Async, Class, Members, Node, Service, expose, server_operations, spawn};
use netsplit_sim::run::Backend;
use netsplit_sim::run::{Run, Summary, Verdict};
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::generate::Overrides;
use serde::{Deserialize, Serialize};

struct Shop;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Options {
    /// Name of a class beside `web`.
    class: String,
    /// Class in which operations run; without one there are no clients.
    site: String,
    /// Class of the members, each of which always holds `view` alive.
    members: String,
    view: Vec<String>,
    tolerated_loss: u32,
}

impl Service for Shop {
    const NAME: &'static str = "shop";
    const ABOUT: &'static str = "";
    const OPERATIONS: &'static [Operation<Async<Shop>>] =
        &[Operation::new("where", "", OpKind::Read, |_, _| 0)];
    const EXTRAS: Extras<Async<Self>> = Extras {
        has_clients: |options| !options.site.is_empty(),
        ..Extras::DEFAULT
    };

    type Request = u8;
    type Response = String;
    type Options = Options;

    fn classes(options: &Options) -> Vec<Class> {
        let name = &options.class;
        let named = Class::new(name, 2..=2)
            .host(format!("{name}-{{n}}"))
            .host(name);
        let both = [named, Class::new("web", 1..=1)];
        both.into_iter().filter(|_| !name.is_empty()).collect()
    }

    fn site(options: &Options, _: &u8) -> Site {
        Site::Class(options.site.clone())
    }

    fn can_make_progress(_: &Options, _: usize, up: usize) -> bool {
        up >= 2
    }

    fn membership(options: &Options) -> Option<Membership> {
        let bounds = Membership::within(Span::secs(1)).despite_loss(options.tolerated_loss);
        (!options.members.is_empty()).then(|| bounds.among(&options.members))
    }

    fn custom_guarantees(options: &Options) -> Vec<CustomGuarantee<Async<Shop>>> {
        let site = options.site.clone();
        let check = move |history: &ClientHistory<'_, Async<Shop>>| {
            let mut all = history.operations.iter();
            match all.find(|it| matches!(it.outcome, Outcome::Ok(class) if *class != site)) {
                Some(it) => Judgement::violated(1, "it ran elsewhere", [it.id]),
                None => Judgement::holds(history.operations.len() as u64),
            }
        };
        vec![CustomGuarantee::new("runs_at_site", "", check)]
    }

    async fn server(node: Node<Options>) {
        let view = node.options.view.clone();
        let started = Instant::now();
        expose(Members::new(move || {
            assert!(Instant::now() >= started, "a view may read the clock");
            view.clone()
        }));
        expose("another value leaves the members alone");
        let _listener = TcpListener::bind((node.name.as_str(), 5432))
            .await
            .expect("its name is its address");
        if node.class() == "web" && !node.options.members.is_empty() {
            assert_eq!(node.servers_of("db"), ["db-1", "db-2"]);
            assert_eq!(lookup_host("db:1").await.expect("it resolves").count(), 2);
            let unknown = TcpStream::connect("db-3:5432")
                .await
                .expect_err("there are two");
            assert!(unknown.to_string().contains("`db`, `db-1`, `db-2`"));
            let stream = TcpStream::connect("db-2:5432").await.expect("it listens");
            assert_eq!(
                stream.peer_addr().expect("it is connected").to_string(),
                "10.3.0.2:5432"
            );
        }
        let mut operations = server_operations::<Shop>();
        while let Some(operation) = operations.next().await {
            let class = node.class();
            spawn(async move {
                sleep(Duration::from_millis(300)).await;
                operation.ok(class);
            });
        }
        pending().await
    }
}

const WORKLOAD: &str = "workload = { clients = 4, rate = '100/s', mix = { where = 1 } }\n";
const MEMBERS: &str = "members = 'db', view = ['db-1:5432', '10.3.0.2']";

fn source(options: &str, rest: &str) -> Source {
    let head = "mode = 'shop'\nnodes = { db = 2, web = 1 }\nseeds = '0..1'\nduration = '5s'\n";
    let text = format!("{head}options = {{ class = 'db', {options} }}\n{rest}");
    Source::new("shop.toml", text)
}

fn run(options: &str, rest: &str) -> (Run, Summary, String) {
    let scenario = Async::new(Shop)
        .read(&source(options, rest))
        .expect("it is valid");
    let run = scenario.run(0, Backend::Default);
    let summary = Summary::of(&*scenario, std::slice::from_ref(&run), true);
    let notes = netsplit_report::verdict::unchecked_guarantees(&[(&*scenario, summary.clone())]);
    (run, summary, notes)
}

fn error(options: &str, rest: &str) -> String {
    let read = Async::new(Shop).read(&source(options, rest));
    read.err().expect("it is invalid").in_one_line()
}

#[test]
fn scenario_without_clients_or_checks_passes_without_a_note() {
    let (_, summary, notes) = run("", "fault = [{ at = '1s', for = '1s', crash = 'db' }]");
    assert_eq!((summary.verdict, &*notes), (Verdict::Holds, ""));
}

#[test]
fn pass_says_which_views_it_has_judged() {
    let (_, summary, notes) = run(MEMBERS, "");
    assert_eq!(summary.verdict, Verdict::Holds, "{:?}", summary.cause);
    assert_eq!(
        notes.trim(),
        "shop: `views_converge` judged 2 views, `dead_detected` judged 0 deaths, `no_false_deaths` judged 2 views"
    );
}

#[test]
fn view_that_never_changes_misses_a_crash_and_a_pause() {
    for fault in ["crash", "pause"] {
        let fault = format!("fault = [{{ at = '1s', for = '2s', {fault} = 'd2' }}]");
        let found = run(MEMBERS, &fault).0.violations;
        let [violation] = &found[..] else {
            panic!("{found:?}")
        };
        assert_eq!(violation.broken, "dead_detected");
        assert!(violation.text().starts_with("d1 holds d2 alive"));
    }
}

#[test]
fn death_that_is_too_short_and_loss_that_is_not_tolerated_are_gaps() {
    let gaps = |options: &str, rest| {
        Vec::from_iter(run(options, rest).1.gaps.iter().map(|it| it.name.clone()))
    };
    let short = "fault = [{ at = '1s', for = '500ms', crash = 'd2' }]";
    assert_eq!(gaps(MEMBERS, short), ["dead_detected"]);
    let lossy = "network.loss = 0.02";
    let tolerating = |percent| format!("{MEMBERS}, tolerated_loss = {percent}");
    assert_eq!(
        gaps(&tolerating(1), lossy),
        ["workload", "no_false_deaths", "views_converge"]
    );
    assert_eq!(run(&tolerating(1), lossy).1.verdict, Verdict::Unknown);
    assert_eq!(gaps(&tolerating(2), lossy), [""; 0]);
}

#[test]
fn view_with_an_unknown_name_is_explained() {
    let found = run("members = 'db', view = ['db-9']", "").0.violations;
    assert!(found[0].text().contains("`Members` lists `db-9`"));
}

#[test]
fn operation_is_unknown_if_its_server_crashes_and_fails_while_none_is_up() {
    let crash = "fault = [{ at = '1s', for = '1s', crash = 'web' }]";
    let (run, summary, _) = run("site = 'web'", &format!("{WORKLOAD}{crash}"));
    assert_eq!(summary.verdict, Verdict::Holds, "{:?}", summary.cause);
    assert_eq!(run.open, 4);
    assert!(run.failed > 50 && run.ok > 40, "{} {}", run.failed, run.ok);
}

#[test]
fn generated_scenarios_have_the_classes_and_clients_of_their_options() {
    for (options, has_clients) in [("site = 'store'", true), ("site = ''", false)] {
        let options = ["class = 'store'", options].map(str::to_owned);
        let overrides = Overrides {
            bug: None,
            options: &options,
        };
        for seed in 0..60 {
            let scenario = Async::new(Shop).read_generated(seed, overrides).unwrap();
            let text = &scenario.source().text;
            assert!(text.contains("nodes = { store = 2, web = 1 }"), "{text}");
            assert_eq!(text.contains("[workload]"), has_clients);
            let run = scenario.run(seed, Backend::Default);
            assert_eq!(run.verdict(), Verdict::Holds, "{text}{:?}", run.violations);
        }
    }
}

#[test]
fn what_needs_clients_is_refused_without_them() {
    for rest in [
        "fault = [{ at = '1s', for = '1s', crash = 'c1' }]",
        "fault = [{ at = '1s', for = '1s', pause = 'clients' }]",
        "step = [{ at = '1s', do = 'where' }]",
        "load = [{ at = '1s', for = '1s', rate = '5/s' }]",
    ] {
        let error = error("", rest);
        assert!(
            error.starts_with("line 6:") && error.contains("has no clients"),
            "{error}"
        );
    }
    assert!(error("", WORKLOAD).contains("leave [workload] out"));
    assert!(error("site = 'db'", "").contains("`workload` is missing"));
    assert!(error("members = 'bd'", "").contains("`bd` is not a class"));
}
