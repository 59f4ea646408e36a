//! Tests of the failure detector, including random schedules.

use proptest::prelude::*;
use proptest::test_runner::FileFailurePersistence::WithSource;

use super::*;

const START: Millis = Millis(1_000_000);

pub(super) fn at(millis: i64) -> Millis {
    START + Millis(millis)
}

#[test]
fn a_silent_connection_is_pinged_once_and_ejected_until_input_arrives() {
    let mut detector = FailureDetector::new(at(0));
    assert_eq!(detector.next_check(), None, "an idle connection may be silent for ever");
    assert!(!detector.take_ping(at(1_000)));
    detector.check(at(1_000));
    assert_eq!(detector.fault(), None);
    detector.sent(at(5_000));
    assert_eq!(detector.next_check(), Some(at(5_400)));
    assert!(!detector.take_ping(at(5_399)) && detector.take_ping(at(5_400)));
    assert!(!detector.take_ping(at(5_500)), "once is enough");
    assert_eq!(detector.next_check(), Some(at(6_000)));
    detector.check(at(5_999));
    assert_eq!(detector.fault(), None);
    detector.check(at(6_000));
    assert!(!detector.is_working(at(6_000)), "the partition may be healthy");
    assert_eq!(detector.fault(), Some(Fault::Silent));
    assert_eq!(detector.next_check(), None);
    // A timeout is not a sign of life.
    detector.ended();
    detector.check(at(20_000));
    assert_eq!(detector.fault(), Some(Fault::Silent));
    detector.received(at(60_000));
    assert_eq!(detector.fault(), None);
}

#[test]
fn a_broker_that_replies_only_to_pings_is_not_silent() {
    let mut detector = FailureDetector::new(at(0));
    detector.sent(at(0));
    for tick in 1..=12 {
        assert!(detector.take_ping(at(tick * 401)));
        detector.received(at(tick * 401));
        detector.check(at(tick * 401));
        assert_eq!(detector.fault(), None, "{tick}");
    }
    assert!(detector.is_working(at(5_000)));
}

#[test]
fn the_successor_of_a_silent_connection_is_silent_until_its_ping_gets_a_reply() {
    let mut detector = FailureDetector::after_silence(at(0));
    assert_eq!(detector.fault(), Some(Fault::Silent));
    assert!(detector.take_ping(at(0)) && !detector.take_ping(at(1)));
    detector.received(at(2));
    assert_eq!(detector.fault(), None);
}

#[test]
fn a_suspicion_lasts_until_input_arrives_or_gossip_clears_it() {
    let mut detector = FailureDetector::new(at(0));
    detector.suspect(true);
    assert_eq!(detector.fault(), Some(Fault::Suspected));
    assert!(detector.take_ping(at(1)), "pinged at once");
    detector.received(at(2));
    detector.suspect(true);
    assert_eq!(detector.fault(), None, "a repeated suspicion is ignored");
    detector.suspect(false);
    detector.suspect(true);
    assert_eq!(detector.fault(), Some(Fault::Suspected));
    detector.suspect(false);
    assert_eq!(detector.fault(), None);
}

#[test]
fn commands_that_wait_for_a_process_to_end_are_not_prompt() {
    assert!(!is_prompt(CommandKind::CreateProcessInstanceWithResult));
    assert!(is_prompt(CommandKind::CreateProcessInstance) && is_prompt(CommandKind::ActivateJobs));
}

#[derive(Clone, Debug)]
enum Step {
    Send,
    End { responded: bool },
    Receive,
    Suspect(bool),
    Pass(i64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        3 => Just(Step::Send),
        2 => any::<bool>().prop_map(|responded| Step::End { responded }),
        1 => Just(Step::Receive),
        1 => any::<bool>().prop_map(Step::Suspect),
        3 => (0i64..2_500).prop_map(Step::Pass),
    ];
    proptest::collection::vec(step, 0..120)
}

proptest! {
    #![proptest_config(ProptestConfig::with_failure_persistence(WithSource("regressions")))]

    /// The detector is driven by its own timer, as in the leader connection.
    #[test]
    fn faults_are_detected_in_time_and_only_with_cause(steps in steps()) {
        let mut detector = FailureDetector::new(at(0));
        let mut now = 0i64;
        let mut waiting = 0u32;
        let mut last_byte = 0i64;
        let mut waits_since = 0i64;
        for step in steps {
            match step {
                Step::Send => {
                    if waiting == 0 {
                        waits_since = now;
                    }
                    waiting += 1;
                    detector.sent(at(now));
                }
                Step::End { responded } if waiting > 0 => {
                    waiting -= 1;
                    if responded {
                        last_byte = now;
                        detector.received(at(now));
                    }
                    detector.ended();
                    if responded {
                        prop_assert_eq!(detector.fault(), None);
                    }
                }
                Step::End { .. } => {}
                Step::Receive => {
                    last_byte = now;
                    detector.received(at(now));
                    prop_assert!(detector.fault() != Some(Fault::Silent));
                }
                Step::Suspect(suspected) => detector.suspect(suspected),
                Step::Pass(time) => {
                    let target = now + time;
                    while let Some(due) = detector.next_check().filter(|due| *due <= at(target)) {
                        let before = detector.fault();
                        let pings = detector.take_ping(due);
                        detector.check(due);
                        let progress = pings || detector.fault() != before;
                        prop_assert!(progress, "a timer without effect would spin");
                        prop_assert!(detector.next_check().is_none_or(|next| next >= due));
                    }
                    now = target;
                }
            }
            prop_assert_eq!(detector.is_waiting(), waiting > 0);
            let quiet = now - last_byte.max(waits_since);
            if waiting > 0 && quiet >= SILENCE.0 {
                prop_assert!(detector.fault().is_some(), "not found silent after {}", quiet);
            }
        }
    }

    #[test]
    fn a_responsive_broker_never_has_a_fault(
        times in proptest::collection::vec((0i64..3_000, 0i64..SILENCE.0), 1..60),
    ) {
        let mut detector = FailureDetector::new(at(0));
        let mut now = 0;
        for (pause, latency) in times {
            now += pause;
            detector.sent(at(now));
            while let Some(due) = detector.next_check().filter(|due| *due < at(now + latency)) {
                detector.take_ping(due);
                detector.check(due);
            }
            prop_assert_eq!(detector.fault(), None);
            now += latency;
            detector.received(at(now));
            detector.ended();
        }
    }
}

#[test]
fn a_late_check_lets_pending_input_be_read_first() {
    let mut detector = FailureDetector::new(at(0));
    detector.sent(at(0));
    detector.check(at(1_500));
    assert_eq!(detector.fault(), None, "this process slept");
    assert!(!detector.is_working(at(1_500)), "nor is the partition blamed");
    assert_eq!(detector.next_check(), Some(at(400)), "checks again at once");
    let mut silent = detector.clone();
    detector.received(at(1_501));
    detector.check(at(1_501));
    assert_eq!(detector.fault(), None);
    silent.check(at(1_501));
    assert_eq!(silent.fault(), Some(Fault::Silent));
}
