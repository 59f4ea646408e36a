//! The rules about other gateways.

use super::*;
use beegate_fleet::{Announcement, AuthenticationFailure, FleetMember, UnauthenticatedPeer};

impl Stage<'_> {
    fn exclude_peer(&mut self, reason: AuthenticationFailure) {
        let member_id = "c".into();
        let gossip_id = MemberId("c".into());
        let grpc = "c:1".into();
        let peer = UnauthenticatedPeer { member_id, gossip_id, grpc, reason };
        Arc::make_mut(&mut self.facts.fleet).unauthenticated.push(peer);
    }

    pub(super) fn upgrade(&mut self) {
        let member = |(name, version): (&str, &str)| FleetMember {
            announcement: Announcement {
                member_id: name.into(),
                version: version.into(),
                ..Default::default()
            },
            gossip_id: MemberId(name.into()),
            address: None,
            own: false,
            suspect: false,
            authenticated: true,
            updated_at: Millis(0),
        };
        Arc::make_mut(&mut self.facts.fleet).members =
            [("a", "1.0"), ("b", "1.1")].map(member).into();
    }

    /// One gateway for each of these digests of access rules.
    pub(super) fn have_rules(&mut self, digests: &[u64]) {
        self.upgrade();
        let members = &mut Arc::make_mut(&mut self.facts.fleet).members;
        *members = vec![members[0].clone(); digests.len()];
        for (index, member) in members.iter_mut().enumerate() {
            member.announcement.member_id = format!("g{index}");
            member.announcement.access_rules = digests[index];
        }
    }
}

#[test]
fn different_access_rules_are_a_problem_only_if_their_change_stalls() {
    let mut gateway = Gateway::new();
    let steps: [Scenario; 3] = [
        |stage| stage.have_rules(&[2, 1, 1, 1]),
        |stage| stage.have_rules(&[2, 2, 1, 1]),
        |stage| stage.have_rules(&[2, 2, 2, 1]),
    ];
    for step in steps {
        assert!(gateway.after(55, step).is_empty());
    }
    let stalled = gateway.after(10, steps[2]);
    assert_eq!(kinds(&stalled), ["access_rules_differ"]);
    assert_eq!(stalled[0].severity, Severity::Critical);
    // Some calls fail in this scene, so a critical problem outlasts its cause by 15 s.
    assert!(gateway.after(20, |stage| stage.have_rules(&[2; 4])).is_empty());
}

#[test]
fn only_a_peers_wrong_time_is_a_problem_of_clocks() {
    let time = Gateway::new().after(60, |stage| stage.exclude_peer(AuthenticationFailure::Time));
    assert_eq!(kinds(&time), ["clock_skew"]);
    assert_eq!(time[0].evidence, "Cause: its announcement is old, or its clock differs from ours.");
    let secret =
        Gateway::new().after(60, |stage| stage.exclude_peer(AuthenticationFailure::Secret));
    assert_eq!(kinds(&secret), ["gateway_unreachable"]);
    assert_eq!(secret[0].evidence, "Cause: does not know fleet.secret.");
}

#[test]
fn only_a_gateway_that_never_had_a_broker_counts_its_absence_from_the_start() {
    let first_verdict = |at, is_joining| {
        let failures = Failures::default();
        let facts = Facts { is_joining, ..healthy(Millis(at)) };
        let mut stage = Stage { facts, failures: &failures };
        stage.lose_brokers();
        let problems = Tracker::new(Millis(1_000)).update(&stage.facts);
        kinds(&problems).contains(&"no_broker")
    };
    assert_eq!([5_999, 6_000].map(|at| first_verdict(at, true)), [false, true]);
    assert!(!first_verdict(60_000, false), "a short loss is no problem");
}

#[test]
fn an_unreachable_gateway_names_the_job_types_with_a_limit_on_jobs_in_progress() {
    let rate = Gateway::new().after(60, |stage| {
        stage.rule(State::Ok, "limit", None);
        stage.facts.gateways[1].error = Some("no response".into());
    });
    assert_eq!(kinds(&rate), ["gateway_unreachable"]);
    assert_eq!(rate[0].evidence, "no response");
    let slots = Gateway::new().after(60, |stage| {
        stage.rule(State::Ok, "concurrency", Some(4));
        stage.facts.gateways[1].error = Some("no response".into());
    });
    assert_eq!(
        slots[0].evidence,
        "no response. Meanwhile, job types with a `concurrent` limit may get no jobs: pay."
    );
}
