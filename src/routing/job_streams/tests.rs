//! Tests of the registry's invariants.

use super::backlog::WAITING_BYTES;
use super::brokers::RETRY;
use super::windows::PUSH_RESPONSE_TIMEOUT;
use super::*;
use beegate_model::MemberId;

fn shape(worker: &str) -> StreamJobs {
    StreamJobs {
        extra_properties: Vec::new(),
        job_type: "t".into(),
        worker: worker.into(),
        timeout_ms: 1000,
        fetch_variables: vec![],
        tenant_ids: vec!["<default>".into()],
        authorization: Default::default(),
    }
}

const WINDOW: Window = Window { jobs: 3, bytes: 1_000 };

fn broker(id: &str) -> MemberId {
    MemberId::new(id)
}

fn id(n: u128) -> Uuid {
    Uuid::from_u128(n)
}

fn effects(run: impl FnOnce(&mut Vec<Effect>)) -> Vec<Effect> {
    let mut out = Vec::new();
    run(&mut out);
    out
}

/// A registry that knows broker 0, ready for streams.
fn with_broker() -> JobStreams {
    let mut streams = JobStreams::default();
    let cleaning = effects(|out| streams.broker_joined(broker("0"), out));
    assert_eq!(cleaning, [Effect::RemoveAll { broker: broker("0") }]);
    assert_eq!(effects(|out| streams.cleaned(&broker("0"), out)), []);
    streams
}

fn add(stream: u128, at: &str) -> Effect {
    Effect::Add { stream: id(stream), broker: broker(at) }
}

fn remove(stream: u128, at: &str) -> Effect {
    Effect::Remove { stream: id(stream), broker: broker(at) }
}

#[test]
fn equal_clients_share_a_registration_that_ends_with_the_last_of_them() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    let first = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    assert_eq!(std::mem::take(&mut out), [add(1, "0")]);
    let second = streams.open(shape("w"), id(2), WINDOW, Millis(0), &mut out);
    let other = streams.open(shape("x"), id(3), WINDOW, Millis(0), &mut out);
    assert_eq!(std::mem::take(&mut out), [add(3, "0")]);
    streams.added(id(1), &broker("0"), true, Millis(0), &mut out);
    streams.close(first, &mut out);
    assert_eq!(out, []);
    streams.close(second, &mut out);
    assert_eq!(std::mem::take(&mut out), [remove(1, "0")]);
    assert_eq!(streams.push(id(1), 10, Millis(0)), Routed::Unknown);
    // The other stream's add is in flight, so its remove waits.
    streams.close(other, &mut out);
    assert_eq!(out, []);
    streams.added(id(3), &broker("0"), false, Millis(0), &mut out);
    assert_eq!(out, [remove(3, "0")]);
    streams.removed(id(3), &broker("0"), true, Millis(0));
    streams.removed(id(1), &broker("0"), true, Millis(0));
    assert_eq!((streams.streams.len(), streams.len()), (0, 0));
}

#[test]
fn a_failed_add_is_repeated_and_a_good_one_verified() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    out.clear();
    streams.added(id(1), &broker("0"), false, Millis(0), &mut out);
    assert_eq!(streams.next_deadline(), Some(RETRY));
    assert_eq!(effects(|out| streams.handle_timeout(RETRY, out)), [add(1, "0")]);
    streams.added(id(1), &broker("0"), true, Millis(2_000), &mut out);
    assert_eq!(streams.next_deadline(), Some(Millis(32_000)));
    assert_eq!(effects(|out| streams.handle_timeout(Millis(32_000), out)), [add(1, "0")]);
}

#[test]
fn streams_are_registered_with_new_and_restarted_brokers() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    streams.added(id(1), &broker("0"), true, Millis(0), &mut out);
    out.clear();
    streams.broker_joined(broker("1"), &mut out);
    assert_eq!(std::mem::take(&mut out), [Effect::RemoveAll { broker: broker("1") }]);
    assert_eq!(effects(|out| streams.recreate(&broker("1"), out)), [], "not ready yet");
    assert_eq!(effects(|out| streams.cleaned(&broker("1"), out)), [add(1, "1")]);
    assert_eq!(effects(|out| streams.recreate(&broker("0"), out)), [add(1, "0")]);
    streams.broker_left(&broker("1"));
    assert_eq!(effects(|out| streams.recreate(&broker("1"), out)), []);
}

#[test]
fn a_client_that_does_not_read_holds_its_window_and_the_next_one_gets_the_others() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    let slow = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    let mut held = Vec::new();
    for _ in 0..WINDOW.jobs {
        let Routed::To(to, push) = streams.push(id(1), 10, Millis(0)) else { panic!("misrouted") };
        assert_eq!(to, slow);
        held.push(push);
    }
    assert_eq!(streams.push(id(1), 10, PUSH_RESPONSE_TIMEOUT), Routed::Blocked(1));
    let quick = streams.open(shape("w"), id(2), WINDOW, Millis(300), &mut out);
    out.clear();
    for _ in 0..10 {
        let Routed::To(to, push) = streams.push(id(1), 10, Millis(300)) else {
            panic!("misrouted")
        };
        assert_eq!(to, quick);
        assert!(streams.settled(push, true, Millis(301), &mut out));
        assert_eq!(std::mem::take(&mut out), [Effect::Accept { push }]);
    }
    // The held jobs are accepted before the broker times out, and are then the gateway's.
    let accepted = effects(|out| streams.handle_timeout(PUSH_RESPONSE_TIMEOUT, out));
    let expected: Vec<_> = held.iter().map(|push| Effect::Accept { push: *push }).collect();
    assert_eq!(accepted, expected);
    assert!(streams.is_accepted(held[0]));
    assert!(!streams.settled(held[0], false, Millis(9_000), &mut out));
    assert_eq!(out, []);
}

#[test]
fn clients_take_turns() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    let a = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    let b = streams.open(shape("w"), id(2), WINDOW, Millis(0), &mut out);
    let mut turns = Vec::new();
    for _ in 0..4 {
        let Routed::To(to, push) = streams.push(id(1), 10, Millis(0)) else { panic!("misrouted") };
        turns.push(to);
        streams.settled(push, true, Millis(1), &mut out);
    }
    assert_eq!(turns, [a, b, a, b]);
}

#[test]
fn a_window_counts_bytes_and_takes_one_job_of_any_size() {
    let mut streams = with_broker();
    let client = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut Vec::new());
    let Routed::To(_, large) = streams.push(id(1), 5_000, Millis(0)) else { panic!("misrouted") };
    let Routed::Waits(next) = streams.push(id(1), 10, Millis(1)) else { panic!("misrouted") };
    let out = effects(|out| _ = streams.settled(large, true, Millis(2), out));
    assert_eq!(out, [Effect::Accept { push: large }, Effect::Send { push: next, client }]);
}

#[test]
fn jobs_wait_as_long_as_some_client_reads() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    let client = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    let mut sent = VecDeque::new();
    let mut waits = VecDeque::new();
    for _ in 0..100 {
        match streams.push(id(1), 10, Millis(0)) {
            Routed::To(_, push) => sent.push_back(push),
            Routed::Waits(push) => waits.push_back(push),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!((sent.len(), waits.len()), (WINDOW.jobs, 100 - WINDOW.jobs));
    // The client takes one job every 200 ms, which frees capacity for the next.
    let mut now = Millis(0);
    for _ in 0..10 {
        now = now + Millis(200);
        out.clear();
        streams.handle_timeout(now, &mut out);
        assert_eq!(out, []);
        let push = sent.pop_front().unwrap();
        streams.settled(push, true, now, &mut out);
        let next = waits.pop_front().unwrap();
        assert_eq!(out, [Effect::Accept { push }, Effect::Send { push: next, client }]);
        sent.push_back(next);
    }
    // The client stops reading, so the queued jobs are rejected before the broker times out.
    let refused = effects(|out| streams.handle_timeout(PUSH_RESPONSE_TIMEOUT, out));
    let refused = refused.iter().filter(|effect| matches!(effect, Effect::Refuse { .. })).count();
    assert_eq!(refused, waits.len());
    let Routed::Waits(_) = streams.push(id(1), 10, PUSH_RESPONSE_TIMEOUT) else {
        panic!("it read just now")
    };
    let long_after = now + PUSH_RESPONSE_TIMEOUT;
    assert_eq!(streams.push(id(1), 10, long_after), Routed::Blocked(1));
    streams.handle_timeout(long_after + PUSH_RESPONSE_TIMEOUT, &mut out);
    assert_eq!(streams.backlog.held, 0);
}

#[test]
fn a_slow_client_gets_jobs_only_as_a_last_resort() {
    let mut streams = with_broker();
    let mut out = Vec::new();
    let slow = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut out);
    let Routed::To(..) = streams.push(id(1), 10, Millis(0)) else { panic!("misrouted") };
    let quick = streams.open(shape("w"), id(2), WINDOW, Millis(500), &mut out);
    for _ in 0..WINDOW.jobs {
        let Routed::To(to, _) = streams.push(id(1), 10, Millis(500)) else { panic!("misrouted") };
        assert_eq!(to, quick);
    }
    let Routed::Waits(push) = streams.push(id(1), 10, Millis(500)) else { panic!("misrouted") };
    // The fast client has stopped too.
    let at = Millis(500) + PUSH_RESPONSE_TIMEOUT;
    let late = effects(|out| streams.handle_timeout(at, out));
    let [.., sent, accepted] = &late[..] else { panic!("{late:?}") };
    assert_eq!(*sent, Effect::Send { push, client: slow });
    assert_eq!(*accepted, Effect::Accept { push });
}

#[test]
fn queued_jobs_go_to_a_new_client_or_are_rejected_when_the_last_leaves() {
    let mut streams = with_broker();
    let first = streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut Vec::new());
    let pushes: Vec<_> = (0..8).map(|_| streams.push(id(1), 10, Millis(0))).collect();
    let mut out = Vec::new();
    let second = streams.open(shape("w"), id(2), WINDOW, Millis(1), &mut out);
    assert_eq!(out.len(), WINDOW.jobs, "{out:?}");
    assert!(out.iter().all(|e| matches!(e, Effect::Send { client, .. } if *client == second)));
    out.clear();
    streams.close(first, &mut out);
    assert_eq!(out, []);
    streams.close(second, &mut out);
    let refused = out.iter().filter(|e| matches!(e, Effect::Refuse { clients: 0, .. })).count();
    assert_eq!(refused, pushes.len() - 2 * WINDOW.jobs);
    assert_eq!(streams.backlog.held, 0);
}

#[test]
fn queued_jobs_are_bounded_and_settled_before_the_broker_times_out() {
    let mut streams = with_broker();
    streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut Vec::new());
    let Routed::To(_, mut in_flight) = streams.push(id(1), 1_000, Millis(0)) else {
        panic!("misrouted")
    };
    let Routed::Waits(large) = streams.push(id(1), WAITING_BYTES, Millis(0)) else {
        panic!("misrouted")
    };
    assert_eq!(streams.push(id(1), 1, Millis(0)), Routed::Blocked(1));
    let mut out = Vec::new();
    streams.settled(in_flight, true, Millis(1), &mut out);
    assert!(out.contains(&Effect::Send { push: large, client: ClientId(1) }), "{out:?}");
    // Each job takes a while, so the last ones would be too late.
    in_flight = large;
    let late: Vec<_> = (0..30).map(|_| streams.push(id(1), 1_000, Millis(2))).collect();
    let mut refused = 0;
    for at in (200..=5_000).step_by(200) {
        out.clear();
        streams.settled(in_flight, true, Millis(at), &mut out);
        streams.handle_timeout(Millis(at), &mut out);
        for effect in &out {
            match effect {
                Effect::Send { push, .. } => in_flight = *push,
                Effect::Refuse { .. } => {
                    assert!(at >= PUSH_RESPONSE_TIMEOUT.0);
                    refused += 1;
                }
                _ => {}
            }
        }
    }
    assert!((5..=15).contains(&refused), "{refused} of {}", late.len());
    assert_eq!(streams.backlog.held, 0);
}

#[test]
fn registries_share_the_limit_for_queued_jobs() {
    let total = Arc::default();
    let [mut one, mut other] = [(); 2].map(|()| {
        let mut streams = with_broker().sharing(Arc::clone(&total));
        streams.open(shape("w"), id(1), WINDOW, Millis(0), &mut Vec::new());
        assert!(matches!(streams.push(id(1), 1_000, Millis(0)), Routed::To(..)));
        streams
    });
    assert!(matches!(one.push(id(1), WAITING_BYTES, Millis(0)), Routed::Waits(_)));
    assert_eq!(other.push(id(1), 1, Millis(0)), Routed::Blocked(1));
    drop(one);
    assert!(matches!(other.push(id(1), WAITING_BYTES, Millis(0)), Routed::Waits(_)));
}
