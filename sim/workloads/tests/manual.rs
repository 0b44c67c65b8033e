//! The manual's table of workloads follows from the list.

use std::path::Path;
use std::{env, fs};

use netsplit_workloads::{ALL, Workload};

const HEAD: &str =
    "| workload | rule | operations | clients invoke | flags of `check` |\n|---|---|---|---|---|\n";

fn row(workload: &Workload) -> String {
    let words = |all: Vec<&str>| Vec::from_iter(all.iter().map(|it| format!("`{it}`"))).join(", ");
    let cells = [
        words(workload.names().collect()),
        workload.about.to_owned(),
        words(workload.operations.iter().map(|it| it.name).collect()),
        words(workload.generated_operations().map(|it| it.name).collect()),
        words(workload.flags.to_vec()),
    ];
    format!("| {} |\n", cells.join(" | "))
}

#[test]
fn manual_has_a_row_for_each_workload() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/history-models.md");
    let page = fs::read_to_string(&path).expect("the page is there");
    let (before, rest) = page.split_once(HEAD).expect("the page has the table");
    let after = rest
        .split_inclusive('\n')
        .skip_while(|line| line.starts_with('|'));
    let rows = String::from_iter(ALL.iter().map(|it| row(it)));
    let renewed = format!("{before}{HEAD}{rows}{}", String::from_iter(after));
    #[expect(clippy::disallowed_methods, reason = "the user asks for the renewal")]
    match env::var("INSTA_UPDATE").as_deref() {
        Ok("always") => fs::write(path, renewed).expect("the page can be written"),
        _ => assert!(
            page == renewed,
            "the table is stale: INSTA_UPDATE=always cargo test"
        ),
    }
}
