//! Members with many properties. A broker of 8.10 has one for each physical tenant.

use super::*;
use beegate_wire::swim::{PROPERTIES_MAX, RequestKind};

fn broker(tenants: u32, info: &str) -> Member {
    let properties = (0..tenants).map(|n| (format!("brokerInfo:{n}"), info.to_owned()));
    Member { properties: properties.collect(), ..other("0", 2, 10) }
}

#[test]
fn a_broker_with_hundreds_of_physical_tenants_is_decoded_and_admitted() {
    let mut fixture = Fixture::new(vec![]);
    let broker = broker(300, &"x".repeat(150));
    let payload = Request::Sync(Box::new(broker.clone())).encode();
    fixture.receive(RequestKind::Sync.decode_request(&payload).unwrap());
    assert_eq!(fixture.swim.member(&broker.id).unwrap().member, broker);
}

#[test]
fn a_flood_of_tiny_properties_is_not_decoded() {
    let half = broker(PROPERTIES_MAX / 2 + 1, "");
    let error = RequestKind::Probe.decode_request(&probe_of(half.clone(), half).encode()).err();
    assert!(error.expect("refused").to_string().contains("too many properties"));
}
