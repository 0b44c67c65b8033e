//! Nodes for Maelstrom's workloads: `rust-node WORKLOAD` is correct, and `rust-node WORKLOAD VARIANT` has a planted bug.
//!
//! `rust-node misbehave HOW` breaks the protocol. Each module describes its variants. `lin-kv on-primary` is a second correct node.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a guest is an ordinary program: the supervisor makes its clock and its hashes repeat"
)]

mod chance;
mod counter;
mod document;
mod echo;
mod kafka;
mod lin_kv;
mod misbehave;
mod node;
mod set;
mod store;
mod txn;
mod unique_ids;

use std::process::ExitCode;

use document::Bug;
use store::Store;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match words[..] {
        ["echo"] => echo::correct(),
        ["echo", "truncates"] => echo::truncates(),
        ["unique-ids"] => unique_ids::correct(),
        ["unique-ids", "no-name"] => unique_ids::no_name(),
        ["unique-ids", "counts-from-zero"] => unique_ids::counts_from_zero(),
        ["unique-ids", "trusts-clock"] => unique_ids::trusts_clock(),
        ["broadcast" | "g-set"] => set::serve(words[0], None),
        ["broadcast" | "g-set", "no-resend"] => set::serve(words[0], Some(set::Bug::NoResend)),
        ["broadcast" | "g-set", "keeps-list"] => set::serve(words[0], Some(set::Bug::KeepsList)),
        ["g-counter"] => counter::in_store(Store::SEQUENTIAL, true),
        ["g-counter", "stale-read"] => counter::in_store(Store::SEQUENTIAL, false),
        ["g-counter", "blind-write"] => counter::in_store(Store::BLIND, true),
        ["pn-counter"] => counter::by_gossip(counter::Merge::Newest),
        ["pn-counter", "keeps-largest"] => counter::by_gossip(counter::Merge::Largest),
        ["lin-kv"] => lin_kv::proxy(Store::LINEARIZABLE),
        ["lin-kv", "stale-read"] => lin_kv::proxy(Store::SEQUENTIAL),
        ["lin-kv", "unreplicated"] => lin_kv::on_primary(Some(lin_kv::Bug::Unreplicated)),
        ["lin-kv", "on-primary"] => lin_kv::on_primary(None),
        ["lin-kv", "check-then-set"] => lin_kv::on_primary(Some(lin_kv::Bug::CheckThenSet)),
        ["kafka"] => kafka::serve(Store::LINEARIZABLE),
        ["kafka", "blind-write"] => kafka::serve(Store::BLIND),
        ["txn-list-append" | "txn-rw-register"] => txn::serve(Store::LINEARIZABLE, false),
        ["txn-list-append" | "txn-rw-register", "blind-write"] => txn::serve(Store::BLIND, false),
        ["txn-list-append" | "txn-rw-register", "no-rollback"] => {
            txn::serve(Store::LINEARIZABLE, true)
        }
        ["long-fork"] => txn::serve(Store::LINEARIZABLE, false),
        ["long-fork", "blind-write"] => txn::serve(Store::BLIND, false),
        ["bank" | "queue" | "lock" | "watch" | "log"] => document::serve(Store::LINEARIZABLE, None),
        ["queue" | "lock" | "watch" | "log", "blind-write"] => document::serve(Store::BLIND, None),
        ["bank", "half-transfer"] => document::serve(Store::LINEARIZABLE, Some(Bug::HalfTransfer)),
        ["lock", "unfenced"] => document::serve(Store::LINEARIZABLE, Some(Bug::Unfenced)),
        ["misbehave", "no-json"] => misbehave::no_json(),
        ["misbehave", "no-init-ok"] => misbehave::no_init_ok(),
        ["misbehave", "crash"] => misbehave::crash(),
        ["misbehave", "endless-loop"] => misbehave::endless_loop(),
        ["misbehave", "probe-and-crash"] => misbehave::probe_and_crash(),
        ["misbehave", "storm"] => misbehave::storm(),
        ["misbehave", "unsupported-call"] => misbehave::unsupported_call(),
        _ => {
            eprintln!("no node is called {words:?}: see the list in {}", file!());
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}
