//! Tests of individual protocol rules. Whole clusters are simulated in `tests/cores`.

mod probes;
mod properties;
mod recovery;
mod suspicion;
mod syncs;

use std::assert_matches;
use std::collections::VecDeque;

use super::*;
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::swim::{Address, Member, Properties, Request, Response, Version};

const START: Millis = Millis(1_700_000_000_000);

fn address(port: u16) -> Address {
    Address::new("127.0.0.1", port)
}

fn identity(id: &str, port: u16) -> SwimIdentity {
    SwimIdentity {
        id: MemberId::new(id),
        address: address(port),
        version: Some(Version::new(8, 6, 0)),
        properties: Properties::new(),
    }
}

fn other(id: &str, port: u16, incarnation: i64) -> Member {
    Member {
        id: MemberId::new(id),
        address: address(port),
        version: Some(Version::new(8, 6, 0)),
        timestamp: START,
        incarnation,
        state: Some(MemberState::Alive),
        properties: Properties::new(),
        original: None,
    }
}

fn gossip(updates: Vec<Member>) -> Input {
    Input::Gossip { from: address(2), updates }
}

fn in_state(member: &Member, state: MemberState) -> Member {
    Member { state: Some(state), ..member.clone() }
}

/// The gateway under test and its clock.
struct Fixture {
    swim: Swim,
    now: Millis,
}

impl Fixture {
    fn new(contact_points: Vec<Address>) -> Self {
        let config = SwimConfig::default();
        let swim = Swim::new(config, identity("gw", 1), contact_points, 7, START);
        Self { swim, now: START }
    }

    fn with_members(ids: &[&str]) -> Self {
        Self::configured(SwimConfig::default(), ids)
    }

    fn configured(config: SwimConfig, ids: &[&str]) -> Self {
        let swim = Swim::new(config, identity("gw", 1), vec![], 7, START);
        let mut fixture = Self { swim, now: START };
        let members = ids.iter().zip(2..).map(|(id, port)| other(id, port, 10)).collect();
        fixture.input(gossip(members));
        fixture
    }

    fn input(&mut self, input: Input) -> Vec<Output> {
        self.swim.handle(self.now, input);
        std::iter::from_fn(|| self.swim.poll_output()).collect()
    }

    fn events(&mut self, input: Input) -> Vec<Event> {
        let outputs = self.input(input);
        let event = |output| match output {
            Output::Event(event) => Some(event),
            _ => None,
        };
        outputs.into_iter().filter_map(event).collect()
    }

    fn receive(&mut self, request: Request) -> (Option<Response>, Vec<Output>) {
        let mut outputs = self.input(Input::Request { token: ReplyToken(5), request });
        let reply = |output: &Output| matches!(output, Output::Reply { .. });
        let response = outputs.iter().position(reply).map(|at| outputs.remove(at));
        let response = response.map(|output| match output {
            Output::Reply { token: ReplyToken(5), response } => response,
            other => panic!("{other:?}"),
        });
        (response, outputs)
    }

    /// Advances the clock, failing every request immediately. Returns all outputs in order.
    fn run_alone(&mut self, span: Millis) -> Vec<Output> {
        self.run(span, |token, _| Input::RequestFailed { token })
    }

    /// The same, with the given outcome for each request.
    fn run(&mut self, span: Millis, outcome: fn(RequestToken, &Request) -> Input) -> Vec<Output> {
        let end = self.now + span;
        let mut seen = Vec::new();
        while self.swim.poll_timeout() <= end {
            self.now = self.swim.poll_timeout();
            let mut outputs: VecDeque<_> = self.input(Input::Tick).into();
            while let Some(output) = outputs.pop_front() {
                if let Output::Send { token, request, .. } = &output {
                    outputs.extend(self.input(outcome(*token, request)));
                }
                seen.push(output);
            }
        }
        self.now = end;
        seen
    }

    fn state(&self, id: &str) -> Option<MemberState> {
        self.swim.member(&MemberId::new(id)).and_then(|known| known.member.state)
    }
}

#[test]
fn gossip_timer_runs_only_with_pending_updates() {
    // All other intervals are longer.
    let config = SwimConfig { gossip_interval: Millis(10), ..SwimConfig::default() };
    let mut fixture = Fixture::configured(config, &[]);
    let gossip = START + Millis(10);
    assert!(fixture.swim.poll_timeout() > gossip);
    fixture.input(Input::SetProperty { name: "a".to_owned(), value: Some("1".into()) });
    assert_eq!(fixture.swim.poll_timeout(), gossip);
    fixture.run_alone(Millis(10));
    assert!(fixture.swim.poll_timeout() > gossip + Millis(10), "without members, it is dropped");
}

#[test]
fn leaving_member_notifies_all_and_stays_dead() {
    let mut fixture = Fixture::with_members(&["0", "1"]);
    let before = fixture.swim.own().incarnation;
    let outputs = fixture.input(Input::Leave);
    let mut notified: Vec<Address> = Vec::new();
    for output in outputs {
        let Output::Datagram { to, updates } = output else { continue };
        let [own] = &updates[..] else { panic!("{updates:?}") };
        assert_eq!(own.id, MemberId::new("gw"));
        assert_eq!(own.state, Some(MemberState::Dead));
        assert!(own.incarnation > before);
        notified.push(to);
    }
    notified.sort_unstable();
    assert_eq!(notified, [address(2), address(3)]);
    // A member that missed the announcement and probes us must not see us as alive.
    let own = fixture.swim.own().clone();
    let suspected = in_state(&own, MemberState::Suspect);
    let (response, _) = fixture.receive(probe_of(other("0", 2, 11), suspected));
    let Some(Response::Member(responder)) = response else { panic!("{response:?}") };
    assert_eq!(responder.state, Some(MemberState::Dead));
}

fn probe_of(prober: Member, target: Member) -> Request {
    Request::Probe { prober: Box::new(prober), target: Box::new(target) }
}

#[test]
fn contact_points_are_probed_immediately_and_repeatedly_with_placeholders() {
    let mut fixture = Fixture::new(vec![address(9), address(1), address(9)]);
    let outputs = fixture.run_alone(Millis(500));
    let probes: Vec<_> = outputs
        .iter()
        .filter_map(|output| match output {
            Output::Send { to, request: Request::Probe { target, .. }, timeout, .. } => {
                assert_eq!((to, *timeout), (&address(9), Millis(100)));
                Some(target.clone())
            }
            _ => None,
        })
        .collect();
    assert!(probes.len() >= 5, "own address and duplicates are skipped, failures are repeated");
    assert!(probes.iter().all(|target| target == &probes[0]), "the placeholder keeps its id");
    assert_eq!((probes[0].state, probes[0].incarnation), (None, 0));
    assert_eq!(probes[0].id.as_str().len(), 36);
}

/// The ports probed within `seconds`. The `talking` members probe us every second, and all members
/// respond.
fn probed_in(fixture: &mut Fixture, seconds: i64, talking: &[u16]) -> Vec<u16> {
    let member = |port: u16| other(&port.to_string(), port, 10);
    let mut probed = Vec::new();
    for _ in 0..seconds {
        fixture.now = fixture.now + Millis(1_000);
        let mut outputs = VecDeque::new();
        for port in talking {
            outputs.extend(fixture.receive(probe_of(member(*port), fixture.swim.own().clone())).1);
        }
        outputs.extend(fixture.input(Input::Tick));
        while let Some(output) = outputs.pop_front() {
            let Output::Send { to, token, request, .. } = output else { continue };
            let response = match request {
                Request::Probe { .. } => {
                    probed.push(to.port);
                    // Port 9 is an alias of member 2.
                    Response::Member(Box::new(member(if to.port == 9 { 2 } else { to.port })))
                }
                _ => Response::Members(Vec::new()),
            };
            outputs.extend(fixture.input(Input::Response { token, response }));
        }
    }
    probed
}

#[test]
fn a_member_is_probed_after_a_round_of_silence_and_a_suspect_at_once() {
    let mut fixture = Fixture::new(vec![address(2)]);
    probed_in(&mut fixture, 2, &[2, 3, 4]);
    assert_eq!(probed_in(&mut fixture, 25, &[2, 3, 4]), [0; 0]);
    assert_eq!(fixture.swim.poll_timeout(), fixture.now + Millis(3_000), "no earlier wake-up");
    assert_eq!(probed_in(&mut fixture, 6, &[2, 4]), [0; 0]);
    assert_eq!(probed_in(&mut fixture, 1, &[2, 4]), [3]);
    assert_eq!(probed_in(&mut fixture, 14, &[2, 4]), [3, 3]);
    fixture.input(gossip(vec![in_state(&other("4", 4, 10), MemberState::Suspect)]));
    assert_eq!(probed_in(&mut fixture, 1, &[]), [4]);
}

#[test]
fn contact_point_without_a_matching_member_is_probed_in_each_round() {
    let mut fixture = Fixture::new(vec![address(9)]);
    probed_in(&mut fixture, 2, &[2, 3, 4]);
    assert_eq!(probed_in(&mut fixture, 21, &[2, 3, 4]), [9, 9, 9]);
}

#[test]
fn first_response_adds_the_member_and_starts_a_sync() {
    let mut fixture = Fixture::new(vec![address(9)]);
    let sent = fixture.input(Input::Tick);
    let [Output::Send { token, .. }] = sent[..] else { panic!("{sent:?}") };
    let response = Response::Member(Box::new(other("0", 9, 10)));
    let outputs = fixture.input(Input::Response { token, response });
    assert!(outputs.contains(&Output::Event(Event::MemberAdded(other("0", 9, 10)))));
    let synced = outputs.iter().find_map(|output| match output {
        Output::Send { token, request: Request::Sync(own), .. } => {
            assert_eq!(own.id.as_str(), "gw");
            Some(*token)
        }
        _ => None,
    });
    let token = synced.expect("a synchronisation");
    let all = vec![other("0", 9, 10), other("1", 8, 10), fixture.swim.own().clone()];
    assert!(fixture.swim.has_contacted_all());
    let outputs = fixture.input(Input::Response { token, response: Response::Members(all) });
    assert_eq!(outputs, [Output::Event(Event::MemberAdded(other("1", 8, 10)))], "no second sync");
    assert_eq!(fixture.swim.counters(), Counters { syncs: 1, ..Counters::default() });
    assert!(!fixture.swim.has_contacted_all());
}

#[test]
fn probe_adds_the_prober_and_returns_the_local_member() {
    let mut fixture = Fixture::new(vec![]);
    let own = fixture.swim.own().clone();
    let (response, outputs) = fixture.receive(probe_of(other("0", 9, 10), own.clone()));
    assert_eq!(response, Some(Response::Member(Box::new(own))));
    assert!(outputs.contains(&Output::Event(Event::MemberAdded(other("0", 9, 10)))));
}

#[test]
fn suspicion_and_higher_incarnations_are_refuted() {
    let mut fixture = Fixture::with_members(&["0"]);
    let own = fixture.swim.own().clone();
    let suspected = in_state(&own, MemberState::Suspect);
    let (_, outputs) = fixture.receive(probe_of(other("0", 2, 10), suspected));
    assert_eq!(fixture.swim.own().incarnation, own.incarnation + 1);
    let notified = Output::Datagram { to: address(2), updates: vec![fixture.swim.own().clone()] };
    assert!(outputs.contains(&notified), "broadcast immediately");

    let ahead = Member { incarnation: own.incarnation + 50, ..own.clone() };
    fixture.receive(probe_of(other("0", 2, 10), ahead));
    assert_eq!(fixture.swim.own().incarnation, own.incarnation + 51);

    // A probe meant for a former owner of our address says nothing about us.
    let unknown = Member { incarnation: i64::MAX, ..other("7", 1, 0) };
    fixture.receive(probe_of(other("0", 2, 10), unknown));
    assert_eq!(fixture.swim.own().incarnation, own.incarnation + 51);
}

#[test]
fn rumours_about_us_are_refuted_once() {
    let mut fixture = Fixture::with_members(&["0"]);
    let own = fixture.swim.own().clone();
    for state in [MemberState::Suspect, MemberState::Dead, MemberState::Suspect] {
        fixture.input(gossip(vec![in_state(&own, state)]));
    }
    let refutation = Member { incarnation: own.incarnation + 1, ..own };
    assert_eq!((fixture.swim.own(), fixture.swim.counters().refutations), (&refutation, 1));
    assert_eq!(recipients_of(&refutation, &fixture.run_alone(Millis(250))), [2], "also gossiped");
}

/// The ports that get this update in a datagram.
fn recipients_of(update: &Member, outputs: &[Output]) -> Vec<u16> {
    let port = |output: &Output| match output {
        Output::Datagram { to, updates } if updates.contains(update) => Some(to.port),
        _ => None,
    };
    outputs.iter().filter_map(port).collect()
}

#[test]
fn second_process_with_our_id_is_reported_at_intervals_and_not_refuted() {
    let mut fixture = Fixture::with_members(&["0"]);
    let own = fixture.swim.own().clone();
    let twin = Member { address: address(77), incarnation: i64::MAX, ..own.clone() };
    let first = fixture.events(gossip(vec![twin.clone()]));
    assert_eq!(first, [Event::IdentityConflict(twin.clone())]);
    assert_eq!(fixture.events(gossip(vec![twin.clone()])), []);
    fixture.now = fixture.now + SwimConfig::default().sync_interval;
    let later = fixture.events(gossip(vec![twin.clone()]));
    assert!(later.contains(&Event::IdentityConflict(twin)));
    assert_eq!(fixture.swim.own(), &own);
}

#[test]
fn newer_updates_win_and_properties_are_merged() {
    let mut fixture = Fixture::with_members(&["0"]);
    let with = |incarnation, name: &str| Member {
        properties: [(name.to_owned(), "v".to_owned())].into(),
        ..other("0", 2, incarnation)
    };
    let events = fixture.events(gossip(vec![with(11, "a"), with(12, "b"), with(10, "c")]));
    assert_matches!(&events[..], [Event::MetadataChanged(_), Event::MetadataChanged(_)]);
    let known = &fixture.swim.member(&MemberId::new("0")).unwrap().member;
    assert_eq!(known.properties.keys().collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(known.incarnation, 12);
}

#[test]
fn states_only_advance_at_the_same_incarnation() {
    let mut fixture = Fixture::with_members(&["0"]);
    let member = other("0", 2, 10);
    let suspected = in_state(&member, MemberState::Suspect);
    let events = fixture.events(gossip(vec![suspected.clone(), member.clone()]));
    assert_eq!(events, [Event::ReachabilityChanged(suspected)]);
    assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
    let events = fixture.events(gossip(vec![other("0", 2, 11)]));
    assert_eq!(events, [Event::ReachabilityChanged(other("0", 2, 11))]);
    let dead = in_state(&other("0", 2, 11), MemberState::Dead);
    assert_eq!(fixture.events(gossip(vec![dead.clone()])), [Event::MemberRemoved(dead)]);
}

#[test]
fn another_version_or_a_later_start_replaces_the_member() {
    let mut fixture = Fixture::with_members(&["0"]);
    let upgraded = Member { version: Some(Version::new(8, 7, 0)), ..other("0", 2, 11) };
    let events = fixture.events(gossip(vec![upgraded.clone()]));
    let expected = [Event::MemberRemoved(other("0", 2, 10)), Event::MemberAdded(upgraded.clone())];
    assert_eq!(events, expected);
    assert_eq!(fixture.events(gossip(vec![other("0", 2, 11)])), [], "it is not newer");

    let later = Millis(START.0 + 1);
    let moved = Member { address: address(99), timestamp: later, ..upgraded };
    let events = fixture.events(gossip(vec![moved.clone()]));
    assert_matches!(&events[..], [Event::MemberRemoved(_), Event::MemberAdded(m)] if *m == moved);

    // A JVM member that still has the old address cannot revert the replacement.
    let stale = Member { version: Some(Version::new(8, 7, 0)), ..other("0", 2, 13) };
    fixture.input(gossip(vec![stale]));
    let known = &fixture.swim.member(&MemberId::new("0")).unwrap().member;
    assert_eq!((&known.address, known.incarnation), (&address(99), 13));

    let successor = Member { timestamp: later + Millis(1), incarnation: 14, ..moved };
    fixture.input(gossip(vec![in_state(&successor, MemberState::Dead)]));
    assert_eq!(fixture.state("0"), None, "a dead successor is not added");
}

#[test]
fn a_silent_member_is_suspected_then_dead_ten_seconds_later() {
    let mut fixture = Fixture::with_members(&["0"]);
    fixture.run_alone(Millis(2_000));
    assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
    fixture.run_alone(Millis(8_000));
    assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
    let outputs = fixture.run_alone(Millis(3_000));
    let dead = in_state(&other("0", 2, 10), MemberState::Dead);
    assert!(outputs.contains(&Output::Event(Event::MemberRemoved(dead))));
    assert_eq!(fixture.swim.counters().deaths, 1);
}

#[test]
fn successful_indirect_probe_prevents_suspicion() {
    for (reachable, expected) in [(true, MemberState::Alive), (false, MemberState::Suspect)] {
        let mut fixture = Fixture::with_members(&["0", "1"]);
        let sends = |outputs: Vec<Output>| {
            let send = |output| match output {
                Output::Send { token, request, to, .. } => Some((token, request, to)),
                _ => None,
            };
            outputs.into_iter().filter_map(send).collect::<Vec<_>>()
        };
        // The first probe was sent when the members joined and is overdue now.
        fixture.now = fixture.now + Millis(100);
        let requests = sends(fixture.input(Input::Tick));
        let requests: Vec<_> = requests
            .iter()
            .filter(|(_, request, _)| matches!(request, Request::ProbeFor(_)))
            .collect();
        let [(token, Request::ProbeFor(target), to)] = &requests[..] else {
            panic!("{requests:?}")
        };
        assert_ne!(to, &target.address);
        let response = Response::Reachable(reachable);
        fixture.input(Input::Response { token: *token, response });
        assert_eq!(fixture.state(target.id.as_str()), Some(expected));
    }
}

#[test]
fn indirect_probes_report_whether_the_target_responded() {
    for (answerer, reachable) in [("0", true), ("5", false)] {
        let mut fixture = Fixture::new(vec![]);
        let (response, outputs) = fixture.receive(Request::ProbeFor(Box::new(other("0", 2, 10))));
        assert_eq!(response, None);
        let token = outputs.iter().find_map(|output| match output {
            Output::Send { token, .. } => Some(*token),
            _ => None,
        });
        let response = Response::Member(Box::new(other(answerer, 2, 10)));
        let outputs = fixture.input(Input::Response { token: token.unwrap(), response });
        let response = Response::Reachable(reachable);
        assert_eq!(outputs, [Output::Reply { token: ReplyToken(5), response }]);
    }
}

#[test]
fn only_direct_contact_revives_a_dead_member() {
    let mut fixture = Fixture::with_members(&["gw-0", "gw-1"]);
    let dead = in_state(&other("gw-0", 2, 11), MemberState::Dead);
    fixture.input(gossip(vec![dead]));
    assert_eq!(fixture.events(gossip(vec![other("gw-0", 2, 11)])), []);
    assert_eq!(fixture.swim.counters().stale, 1);

    let own = fixture.swim.own().clone();
    fixture.receive(probe_of(other("gw-0", 2, 10), own));
    fixture.input(gossip(vec![other("gw-0", 2, 11)]));
    assert_eq!(fixture.state("gw-0"), Some(MemberState::Suspect), "until it refutes its death");
    fixture.input(gossip(vec![other("gw-0", 2, 12)]));
    assert_eq!(fixture.state("gw-0"), Some(MemberState::Alive));

    fixture.input(gossip(vec![in_state(&other("gw-0", 2, 12), MemberState::Dead)]));
    fixture.receive(Request::Sync(other("gw-0", 2, 12).into()));
    assert_eq!(fixture.state("gw-0"), Some(MemberState::Suspect), "also at the same incarnation");
}

#[test]
fn own_properties_are_announced_at_the_next_tick() {
    let mut fixture = Fixture::with_members(&["0"]);
    fixture.run_alone(Millis(300));
    let before = fixture.swim.own().incarnation;
    let set = |value: &str| Input::SetProperty { name: "p".into(), value: Some(value.into()) };
    fixture.input(set("v"));
    assert_eq!(fixture.swim.own().incarnation, before);
    let outputs = fixture.run_alone(Millis(250));
    assert_eq!(fixture.swim.own().incarnation, before + 1);
    let own = fixture.swim.own().clone();
    assert!(outputs.contains(&Output::Event(Event::MetadataChanged(own.clone()))));
    assert!(outputs.contains(&Output::Datagram { to: address(2), updates: vec![own] }));
    fixture.input(set("v"));
    fixture.run_alone(Millis(250));
    assert_eq!(fixture.swim.own().incarnation, before + 1, "nothing changed");
}

#[test]
fn updates_over_the_limits_are_rejected_and_counted() {
    let mut config = SwimConfig::default();
    config.limits.members_max = 2;
    config.limits.updates_max = 4;
    config.limits.property_bytes_max = 10;
    let mut swim = Swim::new(config, identity("gw", 1), vec![], 7, START);
    let members = (2..6).map(|n| other(&n.to_string(), n, 10)).collect();
    swim.handle(START, gossip(members));
    assert_eq!((swim.members().count(), swim.counters().refused), (2, 2));
    for (bytes, refused) in [(6, 2), (7, 3)] {
        let properties = [("name".into(), "x".repeat(bytes))].into();
        swim.handle(START, gossip(vec![Member { properties, ..other("2", 2, 11) }]));
        assert_eq!(swim.counters().refused, refused);
    }
    swim.handle(START, gossip((11..16).map(|newer| other("2", 2, newer)).collect()));
    let incarnation = swim.member(&MemberId::new("2")).unwrap().member.incarnation;
    assert_eq!((incarnation, swim.counters().refused), (14, 4));
}

#[test]
fn updates_are_split_into_datagrams() {
    let mut fixture = Fixture::with_members(&["0"]);
    fixture.run_alone(Millis(300));
    let large = |n: u16| Member {
        properties: [("p".to_owned(), "x".repeat(5_000))].into(),
        ..other(&n.to_string(), n, 10)
    };
    fixture.input(gossip((10..13).map(large).collect()));
    let outputs = fixture.run_alone(Millis(250));
    let sizes: Vec<_> = outputs
        .iter()
        .filter_map(|output| match output {
            Output::Datagram { updates, .. } => Some(updates.len()),
            _ => None,
        })
        .collect();
    assert_eq!(sizes, [1; 6], "three updates to two members each");
}

#[test]
fn a_gateway_gives_a_suspect_broker_time_and_tells_nobody_else() {
    let mut fixture = Fixture::with_members(&["0", "east_1"]);
    let mut outputs = fixture.run_alone(Millis(8_000));
    let (response, _) = fixture.receive(Request::Sync(Box::new(other("0", 2, 10))));
    assert_eq!(response, Some(Response::Members(vec![fixture.swim.own().clone()])));
    outputs.extend(fixture.run_alone(Millis(9_000)));
    assert_eq!((fixture.state("0"), fixture.state("east_1")), (Some(MemberState::Suspect), None));
    assert!(outputs.iter().any(|it| matches!(it, Output::Send { timeout: Millis(1_000), .. })));
    for output in outputs {
        let Output::Datagram { to, updates } = output else { continue };
        assert!(updates.iter().all(|it| it.state == Some(MemberState::Alive) || it.address == to));
    }
    fixture.receive(Request::Sync(Box::new(other("east_1", 3, 10))));
    assert_eq!(fixture.state("east_1"), Some(MemberState::Alive));
}

#[test]
fn an_update_of_a_known_member_is_passed_on() {
    let newer = other("0", 2, 11);
    let restarted = Member { timestamp: START + Millis(1), ..other("0", 2, 12) };
    let worse = [MemberState::Suspect, MemberState::Dead].map(|state| in_state(&restarted, state));
    let mut fixture = Fixture::with_members(&["0", "1"]);
    for update in [newer, restarted].into_iter().chain(worse) {
        fixture.now = fixture.now + Millis(250);
        let outputs = fixture.input(gossip(vec![update.clone()]));
        assert!(recipients_of(&update, &outputs).contains(&3), "{update:?}");
    }
}

#[test]
fn a_version_can_be_learned_late_and_is_never_forgotten() {
    let mut fixture = Fixture::new(vec![]);
    let known = || Some(Version::new(8, 8, 0));
    for (incarnation, version, expected) in
        [(10, None, None), (11, known(), known()), (12, None, known())]
    {
        fixture.input(gossip(vec![Member { version, ..other("0", 2, incarnation) }]));
        assert_eq!(fixture.swim.member(&MemberId::new("0")).unwrap().member.version, expected);
    }
}
