//! The checker equals the brute-force searches, never convicts a correct store, and needs few states for long histories.

use netsplit::OpId;
use netsplit::kv::{Request, Response, Revision};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use super::Case;
use super::store::{self, Design};
use crate::Call;
use crate::test_util::{KEY, call, ms, n, seeded, value};

/// The most versions, with the initial one, whose orders are all tried.
const MOST_VERSIONS: usize = 7;
/// The same for the choices of versions, where no orders are tried.
const MOST_CHOICES: usize = 5_000;

/// Any operations of three servers, with few writes. Values repeat now and then.
fn small_case() -> impl Strategy<Value = Case> {
    let operation = (1..=3_u32, 0..12_u8, 0..4_u64, any::<Index>(), 0..12_u8);
    let fault = (1..=3_u32, 0..20_u64, 0..4_u8);
    let parts = (vec(operation, 3..13), vec(fault, 0..3), any::<bool>());
    let case = parts.prop_map(|(operations, mut faults, durable_writes)| {
        let (mut case, mut values) = (Case::new(&[]), vec![None]);
        for (from, (server, kind, length, pick, oddity)) in (0..).step_by(2).zip(operations) {
            let (done, known) = (Response::Written(Revision(0)), *pick.get(&values));
            let new = known.filter(|_| oddity == 0).unwrap_or(value(from));
            let (request, response) = match kind {
                0..2 => (Request::Put(KEY, new), done),
                2..4 => (Request::Delete(KEY), done),
                4 if oddity < 8 => (Request::Cas(KEY, known, new), done),
                4 => (
                    Request::Cas(KEY, None, new),
                    Response::Found(known, Revision(0)),
                ),
                5..8 => (Request::Get(KEY), Response::Found(None, Revision(0))),
                _ => (Request::Get(KEY), Response::Found(known, Revision(0))),
            };
            let call = call(
                server,
                (from, from + length * length / 2),
                request,
                response,
            );
            values.extend(call.value_to_write().map(Some));
            case.calls.push(match oddity {
                1 | 2 => call.unanswered(),
                3 => call.retried(),
                _ => call,
            });
            if request.is_read() && oddity % 3 == 0 {
                case.compared.insert(call.op);
            }
        }
        faults.sort_by_key(|(_, at, _)| *at);
        for (server, at, kind) in faults {
            case.faults.crashed(n(server), ms(at));
            case.faults.restarted(n(server), ms(at));
            if kind == 0 {
                case.faults.disk_damaged(n(server), ms(at));
            }
        }
        Case {
            durable_writes,
            ..case
        }
    });
    case.prop_filter("too many orders", |case| {
        case.problem().versions <= MOST_VERSIONS
    })
}

fn design() -> impl Strategy<Value = Design> {
    let sizes = (2..=5_usize, 1..=6_usize, 2..5_u64, 4..40_u64, 20..400_u64);
    (sizes, any::<[bool; 3]>()).prop_map(|(sizes, [has_clocks, durable_writes, skips_deletes])| {
        let (servers, clients, writes_per_delete, ticks_per_fault, ticks_per_comparison) = sizes;
        Design {
            servers,
            clients,
            has_clocks,
            durable_writes,
            skips_deletes,
            writes_per_delete,
            ticks_per_fault,
            ticks_per_comparison,
        }
    })
}

impl Case {
    /// Lets a read find nothing.
    fn hide_value(&mut self, pick: impl FnOnce(usize) -> usize) {
        let has_value = |call: &&mut Call| call.request.is_read() && call.read_value().is_some();
        let mut reads = Vec::from_iter(self.calls.iter_mut().filter(has_value));
        if !reads.is_empty() {
            let index = pick(reads.len());
            reads[index].exchange.response = Some(Response::Found(None, Revision(0)));
        }
    }

    /// The same history, in which the writes that `is_kept` does not select have no response, and such reads are missing.
    fn with_responses(&self, is_kept: impl Fn(OpId) -> bool) -> Case {
        let kept = self.calls.iter().filter_map(|call| match is_kept(call.op) {
            true => Some(*call),
            false => call.read_revision().is_none().then(|| call.unanswered()),
        });
        Case {
            calls: kept.collect(),
            ..self.clone()
        }
    }

    /// Whether it has no cycle, so that the choice of versions decides.
    fn needs_search(&self) -> bool {
        self.with_budget(0).unknown.is_some()
    }
}

/// A history of the store in which some reads miss their value.
fn spoiled_case() -> impl Strategy<Value = Case> {
    let parts = (
        design(),
        any::<u64>(),
        10..30_usize,
        vec(any::<Index>(), 1..5),
    );
    let case = parts.prop_map(|(design, seed, operations, picks)| {
        let mut case = store::run(design, seed, operations);
        for pick in picks {
            case.hide_value(|reads| pick.index(reads));
        }
        case
    });
    case.prop_filter("too many choices", |case| {
        case.problem().choices() <= MOST_CHOICES
    })
}

fn many() -> ProptestConfig {
    ProptestConfig {
        cases: 512,
        ..seeded()
    }
}

proptest! {
    #![proptest_config(many())]

    #[test]
    fn checker_equals_a_search_of_all_orders_and_choices(case in small_case()) {
        prop_assert_eq!(case.findings().is_valid(), Some(case.problem().has_order(&[0])));
    }

    #[test]
    fn checker_equals_a_search_of_all_choices_on_longer_histories(case in spoiled_case()) {
        let expected = case.problem().has_choices_without_cycle();
        prop_assert_eq!(case.findings().is_valid(), Some(expected));
    }

    #[test]
    fn correct_store_is_never_convicted(design in design(), seed: u64) {
        let findings = store::run(design, seed, 200).findings();
        prop_assert!(findings.holds(), "{findings:?}");
    }

    #[test]
    fn cycle_names_the_operations_that_it_needs_and_no_others(case in small_case()) {
        let mut written = Vec::from_iter(case.calls.iter().filter_map(Call::value_to_write));
        written.sort_unstable();
        let is_plain = written.array_windows().all(|[one, next]| one != next)
            && case.calls.iter().all(|call| call.server.is_some() == call.response.is_some());
        if let Some((evidence, _)) = case.with_budget(0).cases().filter(|_| is_plain) {
            let cited = Vec::from_iter(evidence.operation_ids());
            prop_assert!(case.with_responses(|op| cited.contains(&op)).findings().is_violated(), "{evidence}");
            // The evidence may keep an operation that a compare-and-swap makes needless.
            for spared in cited.iter().filter(|_| !evidence.text.contains(" cas ")) {
                let fewer = case.with_responses(|op| cited.contains(&op) && op != *spared);
                prop_assert!(!fewer.with_budget(0).is_violated(), "{evidence} without {spared}");
            }
        }
    }
}

#[test]
fn generators_give_valid_and_invalid_histories_that_need_the_search() {
    let mut runner = TestRunner::deterministic();
    for strategy in [small_case().boxed(), spoiled_case().boxed()] {
        let cases =
            Vec::from_iter((0..500).map(|_| strategy.new_tree(&mut runner).unwrap().current()));
        let count = |needs_search, is_valid| {
            let is_such = |case: &&Case| {
                case.needs_search() == needs_search && case.findings().holds() == is_valid
            };
            cases.iter().filter(is_such).count()
        };
        let counts = [count(true, true), count(true, false), count(false, false)];
        assert!(counts.iter().all(|count| *count >= 25), "{counts:?}");
    }
}

#[test]
fn long_history_is_decided_in_few_states_for_each_operation() {
    const OPERATIONS: usize = 10_000;
    let budget = 3 * OPERATIONS as u64;
    let mut runner = TestRunner::deterministic();
    for seed in 0..4 {
        let design = Design {
            writes_per_delete: 8,
            ticks_per_fault: 200,
            ticks_per_comparison: 5_000,
            ..design().new_tree(&mut runner).unwrap().current()
        };
        let mut case = store::run(design, seed, OPERATIONS);
        assert!(case.calls.iter().filter(|call| call.is_delete()).count() > 500);
        assert_eq!(
            case.with_budget(budget).is_valid(),
            Some(true),
            "{design:?}"
        );
        // Deletes of unknown outcome explain the first few.
        let verdicts = (1..100).map(|step| {
            case.hide_value(|reads| reads * (step * 37 % 100) / 100);
            case.with_budget(budget).is_valid()
        });
        assert_eq!(
            { verdicts }.find(|verdict| *verdict != Some(true)),
            Some(Some(false)),
            "{design:?}"
        );
    }
}
