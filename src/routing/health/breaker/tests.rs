//! The breakers of several threads, in simulated time.

use proptest::prelude::*;
use proptest::test_runner::FileFailurePersistence::WithSource;

use super::*;
use crate::health::tests::at;

fn threads<const N: usize>() -> (Arc<PartitionHealth>, [CircuitBreaker; N]) {
    let partition = Arc::default();
    let breakers = std::array::from_fn(|_| CircuitBreaker::new(&partition));
    (partition, breakers)
}

#[test]
fn a_stall_ejects_for_all_threads_until_any_of_them_gets_a_response() {
    let (partition, [first, second]) = threads();
    partition.waited(at(0), at(4_999));
    assert!(first.is_healthy());
    partition.waited(at(0), at(5_000));
    assert_eq!([first.ejected(), second.ejected()], [Some((Fault::Stuck, at(5_000))); 2]);
    second.set_fault(None, at(5_500));
    assert!(!second.is_healthy(), "a new connection proves nothing");
    second.responded(at(6_000));
    assert!(first.is_healthy());

    partition.waited(at(0), at(6_400));
    for _ in 0..TIMEOUTS {
        partition.timed_out(at(0), at(7_000));
    }
    assert_eq!(partition.ejected(), None, "these commands were lost before the response");
}

#[test]
fn a_leader_that_responds_on_another_thread_is_not_stuck() {
    let (partition, [_waiting, served]) = threads();
    for now in (0..60_000).step_by(4_000).map(at) {
        partition.waited(at(0), now);
        served.responded(now);
    }
    assert_eq!(partition.counts(), (0, 0));
}

#[test]
fn the_waits_of_impatient_callers_add_up_if_they_overlap() {
    for (interval, is_stuck) in [(1_500, true), (2_001, false)] {
        let partition = PartitionHealth::default();
        for caller in 0..3 {
            partition.waited(at(caller * interval), at(caller * interval + 2_000));
        }
        assert_eq!(partition.ejected().is_some(), is_stuck);
    }
}

#[test]
fn only_consecutive_timeouts_eject() {
    let (partition, [breaker]) = threads();
    let time_out = |sent| {
        partition.timed_out(at(sent), at(sent + 100));
        breaker.ejected()
    };
    assert_eq!([0, 100].map(time_out), [None, None]);
    breaker.responded(at(300));
    assert_eq!([300, 400, 500].map(time_out), [None, None, Some((Fault::TimingOut, at(600)))]);
}

#[test]
fn only_a_new_leader_ends_a_stall_without_a_response() {
    let (partition, [breaker]) = threads();
    partition.set_leader(Some((BrokerId(0), 1)), at(0));
    partition.waited(at(0), at(5_000));
    partition.set_leader(Some((BrokerId(0), 1)), at(5_100));
    assert!(!breaker.is_healthy());
    partition.set_leader(Some((BrokerId(0), 2)), at(5_200));
    partition.waited(at(0), at(5_201));
    assert!(breaker.is_healthy(), "a thread still waited for the old one");
}

#[test]
fn a_broken_connection_ejects_only_for_its_thread() {
    for fault in [Fault::Silent, Fault::Unreachable] {
        let (_, [broken, working]) = threads();
        broken.set_fault(Some(fault), at(0));
        working.set_waiting(true);
        working.responded(at(1));
        assert_eq!([broken.ejected(), working.ejected()], [Some((fault, at(0))), None]);
        assert!(working.admits(at(2)) && !broken.admits(at(2)));
        assert_eq!(broken.admits(at(1_000)), fault == Fault::Silent);
    }
}

#[test]
fn two_silent_connections_eject_for_all_threads_until_one_recovers() {
    let (partition, [first, second, idle]) = threads();
    first.set_fault(Some(Fault::Silent), at(1_000));
    assert!(idle.is_healthy());
    second.set_fault(Some(Fault::Silent), at(1_200));
    idle.set_fault(None, at(1_300));
    assert_eq!(idle.ejected(), Some((Fault::Silent, at(1_200))), "despite its new connection");
    first.set_fault(None, at(2_000));
    assert!(first.is_healthy() && idle.is_healthy() && !second.is_healthy());
    assert_eq!(partition.counts(), (1, 0));
}

#[test]
fn silent_connections_do_not_eject_a_leader_that_responds_on_another() {
    // The response comes just before both findings, or between them.
    for (responded, second_finding) in [(900, 1_000), (2_000, 60_000)] {
        let (_, [first, second, working]) = threads();
        first.set_fault(Some(Fault::Silent), at(1_000));
        working.responded(at(responded));
        second.set_fault(Some(Fault::Silent), at(second_finding));
        assert!(working.is_healthy());
    }
}

#[test]
fn a_pending_command_is_the_probe_of_all_threads() {
    for fault in [Fault::Stuck, Fault::Silent] {
        let (partition, [first, second]) = threads();
        if fault == Fault::Stuck {
            partition.waited(at(0), at(5_000));
        } else {
            first.set_fault(Some(fault), at(5_000));
            second.set_fault(Some(fault), at(5_000));
        }
        first.set_waiting(true);
        assert!(!first.admits(at(9_000)) && !second.admits(at(9_000)));
        first.set_waiting(false);
        assert!(second.admits(at(9_000)) && !first.admits(at(9_000)));
        assert_eq!(partition.counts(), (1, 1));
    }
}

#[test]
fn only_lasting_changes_are_logged_and_by_one_thread() {
    let (partition, breakers) = threads::<3>();
    let mut lines = Vec::new();
    for second in 0..100 {
        let now = at(second * 1_000);
        // It flaps for a minute, then stays ejected, and recovers at the end.
        let ejected = match second {
            0..60 => second % 2 == 0,
            60..80 => true,
            _ => false,
        };
        for breaker in &breakers {
            breaker.set_fault(ejected.then_some(Fault::Silent), now);
            if partition.should_log(now) {
                lines.push((second, breaker.is_healthy()));
                assert!(partition.is_logged());
            }
        }
    }
    assert_eq!(lines, [(63, false), (83, true)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_failure_persistence(WithSource("regressions")))]

    #[test]
    fn probes_are_rare(calls in proptest::collection::vec((0i64..700, 0usize..16), 0..100)) {
        let (partition, breakers) = threads::<16>();
        partition.waited(at(-5_000), at(0));
        let (mut now, mut last) = (0, 0);
        for (pause, thread) in calls {
            now += pause;
            let is_due = now - last >= PROBE_INTERVAL.0;
            prop_assert_eq!(breakers[thread].admits(at(now)), is_due);
            if is_due {
                last = now;
            }
        }
    }
}
