//! When member lists are exchanged, and what they contain.

use super::*;

/// The seconds, out of 150, in which we synchronise with a peer that probes us every second.
/// `peer_at` returns that peer and the other members it reports at a given second.
fn synchronisations(peer_at: impl Fn(i64) -> (Member, Vec<Member>)) -> Vec<i64> {
    let mut fixture = Fixture::new(vec![]);
    let mut seconds = Vec::new();
    for second in 0..150 {
        fixture.now = START + Millis(second * 1_000);
        let (peer, others) = peer_at(second);
        let own = fixture.swim.own().clone();
        let (_, mut outputs) = fixture.receive(probe_of(peer.clone(), own.clone()));
        outputs.extend(fixture.input(Input::Tick));
        let all = [vec![peer, own], others].concat();
        for output in outputs {
            if let Output::Send { token, request: Request::Sync(_), .. } = output {
                seconds.push(second);
                fixture.input(Input::Response { token, response: Response::Members(all.clone()) });
            }
        }
    }
    seconds
}

#[test]
fn syncs_back_off_after_contact_with_all_members() {
    let unknown = in_state(&other("1", 3, 10), MemberState::Suspect);
    let seconds = synchronisations(|_| (other("0", 2, 10), vec![unknown.clone()]));
    assert_eq!(seconds[..8], [0, 1, 2, 4, 8, 16, 26, 36], "the peer knows more than we do");
}

#[test]
fn syncs_are_skipped_while_nothing_changes() {
    assert_eq!(synchronisations(|_| (other("0", 2, 10), vec![])), [0, 51, 111]);
    let changed = Member { properties: [("p".into(), "v".into())].into(), ..other("0", 2, 11) };
    let peer = |second| if second < 80 { other("0", 2, 10) } else { changed.clone() };
    assert_eq!(synchronisations(|second| (peer(second), vec![])), [0, 51, 80, 140]);
}

fn sync_in(outputs: Vec<Output>) -> Option<RequestToken> {
    outputs.into_iter().find_map(|output| match output {
        Output::Send { token, request: Request::Sync(_), .. } => Some(token),
        _ => None,
    })
}

/// Lets broker 0 probe us at this second, and returns the synchronisation that then begins.
fn sync_at(fixture: &mut Fixture, second: i64) -> Option<RequestToken> {
    fixture.now = START + Millis(second * 1_000);
    sync_in(fixture.receive(probe_of(other("0", 2, 10), fixture.swim.own().clone())).1)
}

#[test]
fn syncs_are_not_skipped_after_a_failure_a_shorter_list_or_a_local_change() {
    let mut fixture = Fixture::new(vec![]);
    let all = [other("0", 2, 10), fixture.swim.own().clone()];
    for (second, listed) in [(0, Some(2)), (51, None), (61, Some(1)), (71, Some(2))] {
        let token = sync_at(&mut fixture, second).unwrap_or_else(|| panic!("none at {second} s"));
        fixture.input(match listed {
            Some(count) => {
                Input::Response { token, response: Response::Members(all[..count].into()) }
            }
            None => Input::RequestFailed { token },
        });
    }
    assert_eq!(sync_at(&mut fixture, 90), None);
    fixture.now = fixture.now + Millis(1_000);
    let change = Input::SetProperty { name: "p".into(), value: Some("v".into()) };
    assert!(sync_in(fixture.input(change)).is_some());
}

#[test]
fn a_response_lists_live_brokers_and_suspect_gateways() {
    let mut fixture = Fixture::with_members(&["0", "gw-1"]);
    let suspect = in_state(&other("gw-1", 3, 10), MemberState::Suspect);
    fixture.input(gossip(vec![suspect.clone()]));
    let (response, _) = fixture.receive(Request::Sync(other("0", 2, 10).into()));
    let all = vec![fixture.swim.own().clone(), other("0", 2, 10), suspect];
    assert_eq!(response, Some(Response::Members(all)));
}
