//! A withdrawn value that comes back before its withdrawal is due.

use super::*;

/// c1 withdraws v7, and c2 finds these values in three reads.
fn ops(shown: [&[(u32, u64)]; 3]) -> Vec<TestOp> {
    vec![
        publish(1, (3_990, 3_991), 7),
        withdraw(1, (4_000, 4_001)),
        publish(1, (4_025, 4_026), 8),
        read(2, ms(4_010), shown[0]),
        read(2, ms(4_020), shown[1]),
        read(2, ms(4_030), shown[2]),
    ]
}

const COMES_BACK: [&[(u32, u64)]; 3] = [&[(1, 7)], &[], &[(1, 7)]];

#[test]
fn vanished_value_does_not_come_back() {
    assert_violated(
        ops(COMES_BACK),
        &no_faults(),
        "a value of c1 came back without a fault: c2 read k1 at 4.010000s (#4010) and found v7, \
         c2 read k1 at 4.020000s (#4020) and found nothing of c1, then c2 read k1 at 4.030000s (#4030) and found v7",
    );
}

#[test]
fn value_that_the_watcher_has_not_read_may_follow_an_absence() {
    assert_holds(ops([&[], &[], &[(1, 7)]]), &no_faults());
    assert_holds(ops([&[(1, 7)], &[], &[(1, 8)]]), &no_faults());
}

#[test]
fn recent_fault_of_a_server_or_either_client_excuses_a_lapse() {
    let fault = |node, until| with_fault(Scope::Node(node), 2_000, until);
    for node in [n(1), c(1), c(2)] {
        assert_holds(ops(COMES_BACK), &fault(node, 2_970));
        assert_violated(ops(COMES_BACK), &fault(node, 2_969), "came back");
    }
    assert_violated(ops(COMES_BACK), &fault(c(3), 2_970), "came back");
}
