//! Benchmarks of the registry, for `reports/session_data.md`.

pub(crate) mod idle;
mod observer;
pub(crate) mod push;
pub(crate) mod repair;
mod scale;

use crate::Selection;

pub(crate) fn print(selection: &Selection) {
    print!("{}", include_str!("introduction.md"));
    let title = "Five causes of inconsistency";
    if selection.starts("causes", title, include_str!("causes.md")) {
        for cause in ["1", "2", "3", "4", "5"] {
            print!("{}", repair::cause(cause));
        }
    }
    if selection.starts("repair", "Repair time", include_str!("repair.md")) {
        for bound in ["i12", "i13", "i14", "i15", "i16"] {
            print!("{}", repair::bound(bound));
        }
    }
    if selection.starts("push", "Notification latency", include_str!("push.md")) {
        for services in [10, 100, 1_000] {
            print!("{}", push::row(services));
        }
    }
    if selection.starts("idle", "Idle traffic", include_str!("idle.md")) {
        for sessions in [10, 100, 300] {
            print!("{}", idle::rows(sessions));
        }
    }
    let title = "Scale: 100 session servers, up to 1,000,000 publishers";
    if selection.starts("scale", title, include_str!("scale.md")) {
        let numbers = selection
            .number
            .map_or(vec![10_000, 100_000, 1_000_000], |number| vec![number]);
        for publishers in numbers {
            print!("{}", scale::row(publishers));
        }
    }
}
