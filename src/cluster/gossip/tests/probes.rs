//! The order of probes, and probes on behalf of others.

use super::*;

const BROKERS: [&str; 8] = ["2", "3", "4", "5", "6", "7", "8", "9"];

/// The ports that get a probe and those that get a sync, in order. Only helpers reach the members,
/// so these keep their state and are always due.
fn visits(fixture: &mut Fixture, seconds: i64) -> (Vec<u16>, Vec<u16>) {
    let outputs = fixture.run(Millis(seconds * 1_000), |token, request| match request {
        Request::ProbeFor(_) => Input::Response { token, response: Response::Reachable(true) },
        _ => Input::RequestFailed { token },
    });
    let mut probed = Vec::new();
    let mut synced = Vec::new();
    for output in outputs {
        match output {
            Output::Send { to, request: Request::Probe { .. }, .. } => probed.push(to.port),
            Output::Send { to, request: Request::Sync(_), .. } => synced.push(to.port),
            _ => {}
        }
    }
    (probed, synced)
}

#[test]
fn each_round_of_probes_or_syncs_has_a_new_order() {
    let (probed, synced) = visits(&mut Fixture::with_members(&BROKERS), 80);
    assert_ne!(probed[..8], probed[8..16]);
    assert_ne!(synced[..8], synced[8..16]);
}

#[test]
fn a_new_member_joins_the_current_round_once_however_often_it_restarts() {
    // The first of the brokers is probed at once.
    let mut fixture = Fixture::with_members(&BROKERS);
    for restart in 0..10 {
        let start = |port: u16| Member {
            timestamp: START + Millis(restart),
            ..other(&port.to_string(), port, 10)
        };
        fixture.input(gossip((10..14).map(start).collect()));
    }
    let (mut probed, _) = visits(&mut fixture, 12);
    probed.sort_unstable();
    assert_eq!(probed[BROKERS.len() - 1..], [10, 11, 12, 13]);
}

#[test]
fn every_second_probe_goes_to_a_suspect() {
    let mut fixture = Fixture::with_members(&BROKERS);
    // It has had its turn in this round.
    let port = visits(&mut fixture, 2).0[0];
    let suspect = in_state(&other(&port.to_string(), port, 10), MemberState::Suspect);
    fixture.input(gossip(vec![suspect]));
    let (probed, _) = visits(&mut fixture, 6);
    assert_eq!(probed.iter().filter(|target| **target == port).count(), 3, "{probed:?}");
}

#[test]
fn probes_for_others_are_limited_and_each_ends_at_its_own_timeout() {
    let mut config = SwimConfig::default();
    config.limits.relays_max = 2;
    let mut fixture = Fixture::configured(config, &[]);
    let unreachable = Output::Reply { token: ReplyToken(5), response: Response::Reachable(false) };
    for refused in [1, 2] {
        for expected in [None, None, Some(Response::Reachable(false))] {
            fixture.run_alone(Millis(10));
            assert_eq!(fixture.receive(Request::ProbeFor(other("0", 2, 10).into())).0, expected);
        }
        assert_eq!(fixture.swim.counters().refused, refused);
        // The two probes began 10 ms apart, and each times out after 100 ms.
        for wait in [80, 10] {
            assert_eq!(fixture.run_alone(Millis(wait)), std::slice::from_ref(&unreachable));
        }
    }
}
