//! The breakers of several threads, in simulated time.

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
    partition.probe_failed(at(2_000), at(5_000));
    assert_eq!([first.ejected(), second.ejected()], [Some((Fault::Stuck, at(5_000))); 2]);
    second.set_fault(None, at(5_500));
    assert!(!second.is_healthy(), "a new connection proves nothing");
    second.responded(at(6_000));
    assert!(first.is_healthy());

    partition.probe_failed(at(2_000), at(6_400));
    assert_eq!(partition.ejected(), None, "this probe was lost before the response");
}

#[test]
fn only_a_new_leader_ends_a_stall_without_a_response() {
    let (partition, [breaker]) = threads();
    partition.set_leader(Some((BrokerId(0), 1)), at(0));
    partition.probe_failed(at(2_000), at(5_000));
    partition.set_leader(Some((BrokerId(0), 1)), at(5_100));
    assert!(!breaker.is_healthy());
    partition.set_leader(Some((BrokerId(0), 2)), at(5_200));
    partition.probe_failed(at(2_000), at(5_201));
    assert!(breaker.is_healthy(), "a thread still waited for the old one");
}

#[test]
fn a_broken_connection_ejects_only_for_its_thread() {
    for fault in [Fault::Silent, Fault::Unreachable] {
        let (_, [broken, working]) = threads();
        broken.set_fault(Some(fault), at(0));
        working.responded(at(1));
        assert_eq!([broken.ejected(), working.ejected()], [Some((fault, at(0))), None]);
        assert!(working.is_healthy() && !broken.is_healthy());
    }
}

#[test]
fn other_threads_see_a_silence_until_any_response_refutes_it() {
    let (_, [silent, other]) = threads();
    silent.set_fault(Some(Fault::Unreachable), at(1_000));
    assert_eq!(other.fault_on_any_thread(), None);
    silent.set_fault(Some(Fault::Silent), at(1_000));
    assert_eq!(other.fault_on_any_thread(), Some(Fault::Silent));
    other.responded(at(1_100));
    assert_eq!([&silent, &other].map(|it| it.fault_on_any_thread()), [Some(Fault::Silent), None]);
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
