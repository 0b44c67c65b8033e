//! The scenario of a row, for the correct server or for one with a bug.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::folder::{Folder, REPLICATED};

/// The name of the scenario in its folder.
pub(super) const FILE: &str = "matrix.toml";

/// Each operation of a workload, with its share of the mix and the body of its request.
pub(super) type Requests = &'static [(&'static str, u32, &'static str)];

const GET: &str = "get {{ key }}";
const PUT: &str = "put {{ key }} {{ value }}";
const DELETE: &str = "delete {{ key }}";
const CAS: &str = "cas {{ key }} {{ old }} {{ value }}";
const APPEND: &str = "append {{ key }} {{ value }}";
const LIST: &str = "list {{ key }}";
const SUM: &str = "sum {{ key }}";
const LIST_TXN: &str = "txn{% for f, key, element in value %};\
    {% if f == 'r' %}list {{ key }}{% else %}append {{ key }} {{ element }}{% endif %}{% endfor %}";
const REGISTER_TXN: &str = "txn{% for f, key, new in value %};\
    {% if f == 'r' %}get {{ key }}{% else %}put {{ key }} {{ new }}{% endif %}{% endfor %}";

pub(super) const GET_PUT: Requests = &[("get", 1, GET), ("put", 1, PUT)];
pub(super) const GET_ADD_SET: Requests = &[("get", 1, LIST), ("add", 1, APPEND)];
pub(super) const GET_ADD_SUM: Requests = &[("get", 1, SUM), ("add", 1, APPEND)];
pub(super) const KV: Requests = &[
    ("get", 4, GET),
    ("put", 2, PUT),
    ("delete", 1, DELETE),
    ("cas", 3, CAS),
];
pub(super) const REGISTER: Requests = &[("read", 1, GET), ("write", 1, PUT)];
pub(super) const CAS_REGISTER: Requests = &[("read", 1, GET), ("write", 1, PUT), ("cas", 1, CAS)];
pub(super) const SET: Requests = &[("read", 1, LIST), ("add", 1, APPEND)];
pub(super) const BROADCAST: Requests = &[("read", 1, LIST), ("broadcast", 1, APPEND)];
pub(super) const COUNTER: Requests = &[("read", 1, SUM), ("add", 1, APPEND)];
pub(super) const IDS: Requests = &[("generate", 1, "append ids 0")];
pub(super) const LIST_APPEND: Requests = &[("txn", 1, LIST_TXN)];
pub(super) const RW_REGISTER: Requests = &[("txn", 1, REGISTER_TXN)];
pub(super) const LONG_FORK: Requests = &[("read", 1, REGISTER_TXN), ("write", 1, REGISTER_TXN)];
pub(super) const BANK: Requests = &[
    ("read", 1, "balances"),
    (
        "transfer",
        1,
        "transfer {{ value.from }} {{ value.to }} {{ value.amount }}",
    ),
];
pub(super) const LOCK: Requests = &[
    ("acquire", 1, "acquire {{ key }} {{ value }}"),
    ("write", 1, "fenced {{ key }} {{ value }}"),
    ("release", 1, "release {{ key }} {{ value }}"),
];
pub(super) const WATCH: Requests = &[
    ("write", 1, APPEND),
    ("watch", 1, "after {{ key }} {{ value }}"),
];
pub(super) const QUEUE: Requests = &[
    ("enqueue", 3, "append queue {{ value }}"),
    ("dequeue", 2, "dequeue queue"),
];
pub(super) const LOG: Requests = &[
    ("send", 1, APPEND),
    ("poll", 1, "after {{ key }} {{ value - 1 }}"),
];
pub(super) const ECHO: Requests = &[("echo", 1, "echo {{ value }}")];

/// What judges the servers in a row.
#[derive(Clone, Copy)]
pub(super) enum Check {
    /// The name of the row is under `guarantees`.
    Guarantee(Requests),
    /// The name of the row is the `workload`.
    Workload(Requests),
    /// The servers are in a compose file, with this driver. The name of the row is that of the last test command.
    Commands(&'static str),
}

impl Check {
    /// A folder with the scenario [`FILE`]. `bug` is empty for the correct server.
    pub(super) fn folder(self, name: &str, bug: &str) -> Folder {
        match self {
            Check::Guarantee(requests) => with_clients("guarantees", name, requests, bug),
            Check::Workload(requests) => with_clients("workload", name, requests, bug),
            Check::Commands(driver) => with_commands([driver, name], bug),
        }
    }
}

/// Real servers with netsplit's clients. `n1` is the primary. No fault strikes the follower, so that it lives long enough to crash.
const SYSTEM: &str = r#"mode = "system"
nodes = 2
seeds = "0..1"
duration = "2200ms"
fault = [{ at = "1s", for = "10ms", power_loss = "n1" }]
workload.clients = 4
workload.rate = "40/s"
options.survives = ["partition", "pause", "crash", "power_loss"]
options.recovery = "2s"
options.convergence = "1s"
options.lease = "100ms"
options.nodes.store.command = """./replicated \
  {% if number == 1 %} primary {{ address }}:80 {% else %} follower {{ address }}:80 n1:80 {% endif %} {{ switch }}"""
options.client.http = 80
options.client.timeout = "500ms"
"#;

/// A loss is a long fork only if it falls between the two writes of one group, which random operations seldom arrange. So the first
/// two writes come before and after the power loss, and from clients of different servers.
const SPLIT_GROUP: &str = r#"load = [{ at = "0s", for = "1600ms", mix = { read = 1 } }]
step = [{ at = "500ms", do = "write", client = "c1" }, { at = "1300ms", do = "write", client = "c2" }]
"#;

fn with_clients(option: &str, name: &str, requests: Requests, bug: &str) -> Folder {
    let mut scenario =
        format!("{SYSTEM}options.{option} = '{name}'\noptions.variables.switch = '{bug}'\n");
    // The next write of a register hides that it was lost, so registers get more keys. Other keys cost final reads, and hide nothing.
    let has_registers = requests.iter().any(|(_, _, body)| *body == PUT);
    scenario += &format!("workload.keys = {}\n", if has_registers { 12 } else { 3 });
    if name == "long-fork" {
        scenario += SPLIT_GROUP;
    }
    for (operation, share, body) in requests {
        // The status 409 is the answer of a `cas` that has not swapped. Any other operation with that status has failed.
        let outcome = match *operation {
            "cas" => r#"failed = "status == 503", value = "json""#,
            _ => r#"failed = "status in [409, 503]""#,
        };
        scenario += &format!(
            "workload.mix.{operation} = {share}\n\
             options.client.{operation} = {{ request = 'POST /', body = \"{body}\", {outcome} }}\n"
        );
    }
    Folder::with_file(FILE, &scenario)
}

const COMPOSE_SCENARIO: &str = r#"mode = "system"
seeds = "0..1"
duration = "5s"
fault = [{ at = "1s", for = "10ms", power_loss = "primary" }]

[options]
compose = "compose.yaml"
recovery = "6s"
"#;

const COMPOSE: &str = "x-service: &service
  image: ./root
  environment: {LD_LIBRARY_PATH: /lib, SERVERS: 'primary:80,follower:80'}
  restart: unless-stopped

services:
  primary:
    <<: *service
    command: /bin/replicated primary 0.0.0.0:80 ${BUG:-}
  follower:
    <<: *service
    command: /bin/replicated follower 0.0.0.0:80 primary:80 ${BUG:-}
  tester:
    <<: *service
    command: /bin/replicated idle
    volumes: ['./tests:/opt/antithesis/test/v1/matrix']
";

/// Containers with these test commands.
fn with_commands(commands: [&str; 2], bug: &str) -> Folder {
    let mut folder = Folder::with_file(FILE, COMPOSE_SCENARIO);
    folder.put("compose.yaml", COMPOSE);
    folder.1.push(("BUG", bug.to_owned()));
    make_image(&folder.0.path().join("root"));
    for command in commands {
        copy(
            REPLICATED.as_ref(),
            &folder.0.path().join("tests").join(command),
        );
    }
    folder
}

/// Makes a root folder that has only the server, its shared libraries and their loader.
fn make_image(root: &Path) {
    copy(REPLICATED.as_ref(), &root.join("bin/replicated"));
    // With this variable, the loader lists what it would load and does not start the program, as it does for `ldd`.
    let listing = Command::new(REPLICATED)
        .env("LD_TRACE_LOADED_OBJECTS", "1")
        .output();
    let listing = listing.expect("the loader runs").stdout;
    for line in String::from_utf8_lossy(&listing).lines() {
        let (loaded, _address) = line.trim().rsplit_once(" (").unwrap_or_default();
        let (place, path) = loaded.split_once(" => ").unwrap_or((loaded, loaded));
        // The server names its loader by an absolute path, and a library by its file name. The vDSO has no file.
        let place = Path::new("/lib").join(place);
        if path.starts_with('/') {
            copy(
                path.as_ref(),
                &root.join(place.strip_prefix("/").expect("it is absolute")),
            );
        }
    }
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to.parent().expect("it is in a folder")).expect("the folders are made");
    fs::copy(from, to).unwrap_or_else(|error| panic!("{}: {error}", from.display()));
}
