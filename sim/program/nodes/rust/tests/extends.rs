//! The key `extends` of the mode `system`.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::systems::{POWER_LOSS, store};

/// A folder in which `own.toml` has these keys, beside `store.toml`.
fn extending(keys: &str) -> Folder {
    let folder = store(&[]);
    let own = format!("mode = 'system'\n{keys}");
    std::fs::write(folder.0.path().join("own.toml"), own).expect("the file is written");
    folder
}

fn file_changes_only_what_differs_from_its_base_and_shrinks_to_one_without_it() {
    let keys = format!("extends = 'store'\n{}\n", POWER_LOSS.1);
    extending(&keys).expect("run own.toml", 0, &["1 passed"]);
    let folder = extending(&(keys + "options.nodes.store.command = 'server serve no-sync'"));
    folder.expect("shrink own.toml --events 300000 --out small.toml", 0, &[]);
    std::fs::remove_file(folder.0.path().join("store.toml")).expect("the base is there");
    folder.expect("replay small.toml", 1, &["linearizable"]);
    // The built-in scenario of that name takes its place.
    folder.expect("run own.toml", 1, &["linearizable at"]);
}

fn other_workload_drops_the_mix_and_the_requests_of_the_base() {
    let keys = r#"extends = "store.toml"
options = { workload = "g-set", convergence = "0s", client = {
  read = { request = "GET /{{ key }}", value = "json['values']" },
  add = { request = "POST /{{ key }}", body = "{{ value }}" } } }"#;
    extending(keys).expect("run own.toml", 0, &["1 passed"]);
}

fn mistakes_of_an_extending_file_are_named_with_its_line() {
    for (keys, line, help) in [
        ("extends = 'stor'", 2, "did you mean `store`"),
        ("extends = 7", 2, "is no text"),
        (
            "extends = 'store'\noptions.client.http = 'x'",
            3,
            "write a port",
        ),
        (
            "extends = 'store'\noptions.variables.dir = 'x'",
            3,
            "not the name of a class",
        ),
    ] {
        extending(keys).expect("run own.toml", 3, &[&format!("own.toml:{line}:"), help]);
    }
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        file_changes_only_what_differs_from_its_base_and_shrinks_to_one_without_it,
        other_workload_drops_the_mix_and_the_requests_of_the_base,
        mistakes_of_an_extending_file_are_named_with_its_line,
    ]
}
