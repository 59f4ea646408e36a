//! How a gateway finds what it has lost.

use std::collections::BTreeSet;

use super::*;

/// The ports that get a request.
fn recipients(outputs: Vec<Output>) -> BTreeSet<u16> {
    let port = |output| match output {
        Output::Send { to, .. } => Some(to.port),
        _ => None,
    };
    outputs.into_iter().filter_map(port).collect()
}

#[test]
fn the_address_of_a_removed_member_is_never_called_again() {
    let mut fixture = Fixture::new(vec![address(9)]);
    fixture.input(Input::Gossip(vec![other("2", 2, 10), other("3", 3, 10), other("gw-4", 4, 10)]));
    fixture.run_alone(Millis(30_000));
    assert_eq!(fixture.swim.members().count(), 0);
    assert_eq!(recipients(fixture.run_alone(Millis(60_000))), [9].into());
}

#[test]
fn extra_syncs_take_turns_at_a_bounded_rate_and_wait_for_no_response() {
    let (mut fixture, mut asked) = (Fixture::new(vec![]), Vec::new());
    assert_eq!(fixture.input(Input::SyncWith(vec![])), []);
    for millis in 0..1_000 {
        fixture.now = START + Millis(millis);
        asked.extend(recipients(fixture.input(Input::SyncWith([2, 3, 4].map(address).into()))));
    }
    assert_eq!(asked, [2, 3, 4, 2, 3, 4, 2, 3]);
}
