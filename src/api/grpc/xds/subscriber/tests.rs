//! Tests of the xDS responses, including for arbitrary client behaviour.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

use proptest::prelude::*;
use prost::Message as _;
use prost_types::value::Kind;

use super::super::proto::envoy::config::cluster::v3::Cluster;
use super::super::proto::envoy::config::core::v3::Locality;
use super::super::proto::envoy::config::endpoint::v3::ClusterLoadAssignment;
use super::super::proto::envoy::config::listener::v3::Listener;
use super::super::proto::envoy::config::route::v3::RouteConfiguration;
use super::super::proto::google::rpc::Status;
use super::*;

const FLEET: &str = "beegate";

fn subscriber() -> Subscriber {
    Subscriber::new(Identity { fleet: FLEET.to_owned(), gateway: "gateway-1".to_owned() })
}

fn endpoint(port: u16, rack: &str) -> Endpoint {
    Endpoint { address: IpAddr::from([10, 0, 0, 1]), port, rack: rack.to_owned() }
}

fn node(zone: &str) -> Option<Node> {
    let locality = Some(Locality { zone: zone.to_owned(), ..Locality::default() });
    Some(Node { id: "worker-1".to_owned(), locality, metadata: None })
}

fn subscribe_request(kind: ResourceType, names: &[&str], nonce: &str) -> DiscoveryRequest {
    DiscoveryRequest {
        type_url: kind.url(),
        resource_names: names.iter().map(|&name| name.to_owned()).collect(),
        response_nonce: nonce.to_owned(),
        ..DiscoveryRequest::default()
    }
}

fn refuse(kind: ResourceType, names: &[&str], nonce: &str, why: &str) -> DiscoveryRequest {
    let error_detail = Some(Status { code: 3, message: why.to_owned() });
    DiscoveryRequest { error_detail, ..subscribe_request(kind, names, nonce) }
}

fn response_to(
    one: &mut Subscriber,
    request: DiscoveryRequest,
    endpoints: &[Endpoint],
) -> Option<DiscoveryResponse> {
    one.request(request, endpoints).expect("within limits").response
}

fn only<M: prost::Message + Default>(response: &DiscoveryResponse) -> M {
    let [resource] = response.resources.as_slice() else { panic!("one resource: {response:?}") };
    assert_eq!(resource.type_url, response.type_url);
    M::decode(resource.value.as_slice()).expect("as it was encoded")
}

#[test]
fn a_client_is_led_from_the_name_to_the_endpoints_of_its_rack() {
    use ResourceType::{Cluster as Cds, Endpoints as Eds, Listener as Lds, Route as Rds};
    let endpoints = [endpoint(1, "zone-a"), endpoint(2, "zone-b"), endpoint(3, "zone-a")];
    let mut one = subscriber();
    let first = DiscoveryRequest { node: node("zone-b"), ..subscribe_request(Lds, &[FLEET], "") };
    let listener = response_to(&mut one, first, &endpoints).expect("a response");
    assert_eq!((one.node(), one.rack()), ("worker-1", Some("zone-b")));
    insta::assert_debug_snapshot!("listener", only::<Listener>(&listener));
    let mut get = |kind| {
        response_to(&mut one, subscribe_request(kind, &[FLEET], ""), &endpoints)
            .expect("a response")
    };
    insta::assert_debug_snapshot!("route", only::<RouteConfiguration>(&get(Rds)));
    insta::assert_debug_snapshot!("cluster", only::<Cluster>(&get(Cds)));
    let assignment = get(Eds);
    insta::assert_debug_snapshot!("endpoints", only::<ClusterLoadAssignment>(&assignment));
    let DiscoveryResponse { version_info, nonce, control_plane, .. } = assignment;
    assert_eq!((version_info.as_str(), nonce.as_str()), ("2b9347a008e606d9", "4"));
    assert_eq!(control_plane.map(|who| who.identifier).as_deref(), Some("gateway-1"));
}

#[test]
fn only_changes_are_sent_and_a_rejected_version_is_not_resent() {
    use ResourceType::{Cluster, Endpoints};
    let before = [endpoint(1, "")];
    let after = [endpoint(1, ""), endpoint(2, "")];
    let mut one = subscriber();
    assert!(response_to(&mut one, subscribe_request(Cluster, &[FLEET], ""), &before).is_some());
    let update = response_to(&mut one, subscribe_request(Endpoints, &[FLEET], ""), &before)
        .expect("a response");
    let ack = one.request(subscribe_request(Endpoints, &[FLEET], &update.nonce), &before);
    assert_eq!(ack, Ok(Outcome::default()));
    assert_eq!(one.changed(&before), []);
    let [updates] = <[_; 1]>::try_from(one.changed(&after)).expect("one type changed");
    assert_eq!(updates.type_url, Endpoints.url());
    // A request that the client sent before it read the update.
    let stale = refuse(Endpoints, &[FLEET], &update.nonce, "late");
    assert_eq!(one.request(stale, &after), Ok(Outcome::default()));
    let no = || refuse(Endpoints, &[FLEET], &updates.nonce, &format!("why\n{}", "!".repeat(999)));
    let Outcome { response, nack } = one.request(no(), &after).expect("within limits");
    let nack = nack.expect("noticed");
    assert_eq!((response, nack.kind, &nack.version), (None, Endpoints, &updates.version_info));
    assert_eq!((nack.reason.len(), &nack.reason[..4]), (200, "why\n"));
    assert_eq!(one.request(no(), &after), Ok(Outcome::default()), "counted once");
    assert_eq!(one.changed(&after), []);
    let [back] = <[_; 1]>::try_from(one.changed(&before)).expect("one type changed");
    assert_eq!(back.version_info, update.version_info, "equal fleets have equal versions");
    assert_ne!(back.nonce, update.nonce);
}

#[test]
fn missing_resources_are_reported_where_the_protocol_allows() {
    use ResourceType::{Cluster, Endpoints, Listener, Route};
    let mut one = subscriber();
    let mut get = |kind, names: &[&str]| {
        let response = response_to(&mut one, subscribe_request(kind, names, ""), &[])?;
        Some(response.resources.len())
    };
    assert_eq!(get(Listener, &["other"]), Some(0));
    assert_eq!(get(Route, &["other"]), None);
    assert_eq!(get(Endpoints, &["other", "beegate:1", FLEET]), Some(2), "even without endpoints");
    assert_eq!(get(Cluster, &[]), Some(1), "all of them");
    let unknown = DiscoveryRequest {
        type_url: "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret".to_owned(),
        ..DiscoveryRequest::default()
    };
    assert_eq!(one.request(unknown, &[]), Ok(Outcome::default()));
}

#[test]
fn unsubscribed_names_get_no_more_updates() {
    use ResourceType::Endpoints;
    let mut one = subscriber();
    let update =
        response_to(&mut one, subscribe_request(Endpoints, &[FLEET, "beegate:1"], ""), &[])
            .expect("a response");
    assert_eq!(update.resources.len(), 2);
    assert_eq!(
        response_to(&mut one, subscribe_request(Endpoints, &[FLEET], &update.nonce), &[]),
        None
    );
    let [updates] = <[_; 1]>::try_from(one.changed(&[endpoint(1, "")])).expect("it changed");
    assert_eq!(updates.resources.len(), 1);
    assert_eq!(response_to(&mut one, subscribe_request(Endpoints, &[], &updates.nonce), &[]), None);
    assert_eq!(one.changed(&[]), []);
}

#[test]
fn racks_are_in_the_locality_or_the_metadata_of_the_first_request() {
    let rack = |node: Option<Node>| {
        let mut one = subscriber();
        let request =
            DiscoveryRequest { node, ..subscribe_request(ResourceType::Listener, &[FLEET], "") };
        response_to(&mut one, request.clone(), &[]);
        response_to(&mut one, DiscoveryRequest { node: node_of("later"), ..request }, &[]);
        one.rack().map(str::to_owned)
    };
    fn node_of(zone: &str) -> Option<Node> {
        node(zone)
    }
    let value = prost_types::Value { kind: Some(Kind::StringValue("m".to_owned())) };
    let metadata = prost_types::Struct { fields: [(RACK.to_owned(), value)].into() };
    let with = |zone| Some(Node { metadata: Some(metadata.clone()), ..node(zone).expect("one") });
    assert_eq!(rack(node("z")).as_deref(), Some("z"));
    assert_eq!(rack(with("z")).as_deref(), Some("z"));
    assert_eq!(rack(with("")).as_deref(), Some("m"));
    assert_eq!(rack(node("")), None);
}

#[test]
fn subscriptions_are_limited() {
    let mut one = subscriber();
    let many: Vec<String> = (0..65).map(|number| number.to_string()).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let subscribe_request = |names: &[&str]| subscribe_request(ResourceType::Listener, names, "");
    assert_eq!(one.request(subscribe_request(&many), &[]), Err(Refused::Names(65)));
    assert_eq!(
        one.request(subscribe_request(&["x".repeat(513).as_str()]), &[]),
        Err(Refused::Name(513))
    );
    let at_limit = one.request(subscribe_request(&many[..64]), &[]).expect("allowed");
    assert_eq!(at_limit.response.map(|response| response.resources.len()), Some(0));
}

/// An event on a stream.
#[derive(Clone, Debug)]
enum Event {
    /// The client changes its subscriptions.
    Subscribe(usize, Vec<usize>),
    /// The client reads a response and accepts or rejects it.
    Read(bool),
    /// The server reads a request.
    Serve,
    /// The fleet changes.
    Change(Vec<(u16, u8)>),
}

const NAMES: [&str; 5] = [
    FLEET,
    "beegate:26500",
    "other",
    "*",
    "xdstp://a/envoy.config.endpoint.v3.ClusterLoadAssignment/beegate",
];

fn event() -> impl Strategy<Value = Event> {
    let names = proptest::collection::vec(0..NAMES.len(), 0..4);
    let endpoints = proptest::collection::vec((1_u16..6, 0_u8..3), 0..4);
    prop_oneof![
        2 => (0..4_usize, names).prop_map(|(kind, names)| Event::Subscribe(kind, names)),
        3 => any::<bool>().prop_map(Event::Read),
        3 => Just(Event::Serve),
        2 => endpoints.prop_map(Event::Change),
    ]
}

/// A client, the server's state, and the messages in flight in both directions.
struct Scenario {
    server: Subscriber,
    endpoints: Vec<Endpoint>,
    up: VecDeque<DiscoveryRequest>,
    down: VecDeque<DiscoveryResponse>,
    nonces: BTreeSet<String>,
    names: [Option<Vec<&'static str>>; 4],
    nonce: [String; 4],
    has: [BTreeMap<Vec<u8>, Vec<u8>>; 4],
    versions: [String; 4],
}

impl Scenario {
    fn new() -> Self {
        Self {
            server: subscriber(),
            endpoints: Vec::new(),
            up: VecDeque::new(),
            down: VecDeque::new(),
            nonces: BTreeSet::new(),
            names: Default::default(),
            nonce: Default::default(),
            has: Default::default(),
            versions: Default::default(),
        }
    }

    fn sent(&mut self, response: DiscoveryResponse) {
        assert!(self.nonces.insert(response.nonce.clone()), "a nonce was used twice");
        self.down.push_back(response);
    }

    fn say(&mut self, kind: usize, error: bool) {
        let names = self.names[kind].clone().unwrap_or_default();
        let of = ResourceType::ALL[kind];
        let nonce = self.nonce[kind].clone();
        let request = if error {
            refuse(of, &names, &nonce, "no")
        } else {
            subscribe_request(of, &names, &nonce)
        };
        self.up.push_back(DiscoveryRequest { node: node("0"), ..request });
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Subscribe(kind, names) => {
                self.names[kind] = Some(names.into_iter().map(|name| NAMES[name]).collect());
                self.say(kind, false);
            }
            Event::Read(accepts) => {
                let Some(response) = self.down.pop_front() else { return };
                let kind = ResourceType::of_url(&response.type_url).expect("one of the four");
                let index = kind as usize;
                self.nonce[index] = response.nonce;
                if kind.lists_all_resources() {
                    self.has[index].clear();
                }
                for any in response.resources {
                    self.has[index].insert(name_of(kind, &any.value), any.value);
                }
                self.versions[index] = response.version_info;
                self.say(index, !accepts);
            }
            Event::Serve => {
                let Some(request) = self.up.pop_front() else { return };
                let outcome = self.server.request(request, &self.endpoints).expect("limits");
                if let Some(response) = outcome.response {
                    self.sent(response);
                }
            }
            Event::Change(endpoints) => {
                let of = |(port, rack): &(u16, u8)| endpoint(*port, &rack.to_string());
                let endpoints: BTreeSet<Endpoint> = endpoints.iter().map(of).collect();
                let changed = endpoints.iter().ne(&self.endpoints);
                self.endpoints = endpoints.into_iter().collect();
                let updates = self.server.changed(&self.endpoints);
                assert!(changed || updates.is_empty(), "nothing changed, but it was sent again");
                updates.into_iter().for_each(|response| self.sent(response));
                assert_eq!(self.server.changed(&self.endpoints), []);
            }
        }
    }

    /// Runs until no message is in flight, which must happen eventually.
    fn settle(&mut self, accepts: bool) {
        for _ in 0..1000 {
            if self.up.is_empty() && self.down.is_empty() {
                return;
            }
            self.happen(Event::Serve);
            self.happen(Event::Read(accepts));
        }
        panic!("the exchange does not terminate");
    }
}

fn name_of(kind: ResourceType, value: &[u8]) -> Vec<u8> {
    let name = match kind {
        ResourceType::Cluster => Cluster::decode(value).expect("one").name,
        ResourceType::Endpoints => ClusterLoadAssignment::decode(value).expect("one").cluster_name,
        ResourceType::Listener => Listener::decode(value).expect("one").name,
        ResourceType::Route => RouteConfiguration::decode(value).expect("one").name,
    };
    name.into_bytes()
}

proptest! {
    #[test]
    fn clients_converge_on_the_current_state(
        events in proptest::collection::vec(event(), 0..60),
        accepts: bool,
    ) {
        let mut scenario = Scenario::new();
        events.into_iter().for_each(|event| scenario.happen(event));
        scenario.settle(accepts);
        for kind in ResourceType::ALL {
            let has = &scenario.has[kind as usize];
            for name in scenario.names[kind as usize].iter().flatten() {
                let requested = if *name == ALL { FLEET } else { name };
                let known = Name::parse(requested, kind, FLEET);
                let expected = known.map(|name| {
                    resource(kind, name, &scenario.endpoints, scenario.server.rack()).value
                });
                prop_assert_eq!(has.get(requested.as_bytes()), expected.as_ref(), "{:?} {}", kind, name);
            }
        }
    }
}
