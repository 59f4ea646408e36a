//! Fleet discovery for clients, shared by REST, gRPC and the admin port.

use std::borrow::Cow;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use beegate_actors::gateway::{FleetHandle, Gateway};
use beegate_config::{Config, TopologyAddresses};
use beegate_fleet::{FleetMember, FleetView, Load, PartitionMapping, candidates};
use beegate_model::{ClusterView, Frontend};

/// Maximum length of a query parameter, in bytes.
const PARAMETER_BYTES_MAX: usize = 256;

/// Responds to fleet queries.
#[derive(Clone, Debug)]
pub struct Fleet {
    handle: FleetHandle,
    /// Whether all gateways are listed, or only this one with its load balancer's address.
    internal: bool,
    topology: TopologyAddresses,
    rest_base_path: String,
    rest_tls: bool,
}

/// A client's fleet query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct FleetQuery {
    /// Identifies the client. The same string always gets the same mapping.
    #[serde(default)]
    pub client: String,
    /// The client's rack.
    #[serde(default)]
    pub rack: String,
    /// `json` or `plain`, on REST. If empty, the `Accept` header decides.
    #[serde(default)]
    pub format: String,
}

/// The response to a fleet query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FleetResponse {
    pub(crate) gateways: Vec<GatewayEntry>,
    /// The gateway that the client should use for each partition.
    pub mapping: Vec<PartitionEntry>,
    /// Only gRPC reports these two, because a caller over REST has already used them.
    #[serde(skip)]
    pub(crate) rest_base_path: String,
    #[serde(skip)]
    pub(crate) rest_tls: bool,
}

/// A gateway in a response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct GatewayEntry {
    pub member_id: String,
    pub rack: Option<String>,
    pub grpc: String,
    pub rest: Option<String>,
    pub version: String,
    pub draining: bool,
    pub load: Load,
}

/// A partition in a response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PartitionEntry {
    pub(crate) partition: u16,
    pub(crate) broker: Option<i32>,
    pub(crate) gateway: String,
}

impl FleetQuery {
    /// Parses a query string, ignoring unknown parameters.
    ///
    /// # Errors
    /// A message that describes the invalid parameter.
    pub fn parse(query: &str) -> Result<Self, String> {
        let fleet_query = actix_web::web::Query::<Self>::from_query(query);
        let fleet_query = fleet_query.map_err(|error| error.to_string())?.into_inner();
        fleet_query.check()?;
        match fleet_query.format.as_str() {
            "" | "json" | "plain" => Ok(fleet_query),
            other => Err(format!("format={other} is neither json nor plain")),
        }
    }

    /// # Errors
    /// A parameter is too long.
    pub(crate) fn check(&self) -> Result<(), String> {
        let long = [("client", &self.client), ("rack", &self.rack), ("format", &self.format)];
        match long.iter().find(|(_, text)| text.len() > PARAMETER_BYTES_MAX) {
            Some((name, _)) => Err(format!("{name} has more than {PARAMETER_BYTES_MAX} bytes")),
            None => Ok(()),
        }
    }

    /// Uses the peer's address as the client id if the query has none.
    pub fn from(mut self, peer: Option<SocketAddr>) -> Self {
        if self.client.is_empty() {
            self.client = peer.map_or_default(|peer| peer.ip().to_string());
        }
        self
    }

    fn rack(&self) -> Option<&str> {
        Some(self.rack.as_str()).filter(|rack| !rack.is_empty())
    }
}

impl Fleet {
    /// Creates the responder from the configuration.
    pub fn new(config: &Config, gateway: &Gateway) -> Self {
        let fleet = &config.fleet;
        let topology = match config.compatibility.exact {
            true => TopologyAddresses::Brokers,
            false => fleet.topology_addresses,
        };
        let internal = fleet.internal_load_balancing;
        let rest_base_path = config.rest.base_path.clone().into();
        let rest_tls = config.rest.tls.enabled;
        Self { handle: gateway.fleet().clone(), internal, topology, rest_base_path, rest_tls }
    }

    /// The handle of the fleet actor.
    pub fn handle(&self) -> &FleetHandle {
        &self.handle
    }

    /// Whether all gateways are listed (internal load balancing).
    pub fn is_internal(&self) -> bool {
        self.internal
    }

    /// Responds to a query.
    pub fn respond(&self, fleet_query: &FleetQuery) -> FleetResponse {
        let view = self.handle.view();
        let mapping = self.handle.mapping(&fleet_query.client, fleet_query.rack());
        let own = view.own().map(|own| own.announcement.member_id.as_str());
        let mapped = |one: PartitionMapping| PartitionEntry {
            partition: one.partition.0,
            broker: one.broker.map(|broker| broker.0),
            // With external balancing, every partition maps to the load balancer.
            gateway: if self.internal { one.gateway } else { own.unwrap_or_default().to_owned() },
        };
        let gateways = self.named(&view, fleet_query).into_iter().map(GatewayEntry::new).collect();
        let mapping = mapping.into_iter().map(mapped).collect();
        let rest_base_path = self.rest_base_path.clone();
        FleetResponse { gateways, mapping, rest_base_path, rest_tls: self.rest_tls }
    }

    /// The gRPC addresses that clients should currently use, one per line.
    pub fn plain(&self, fleet_query: &FleetQuery) -> String {
        let view = self.handle.view();
        let named = self.named(&view, fleet_query);
        let any = named.iter().any(|one| one.is_usable());
        let used = named.iter().filter(|one| !any || one.is_usable());
        let mut lines: Vec<&str> = used.map(|one| one.announcement.grpc.as_str()).collect();
        lines.dedup();
        lines.into_iter().flat_map(|line| [line, "\n"]).collect()
    }

    /// The gateways to advertise to a client.
    fn named<'v>(&self, view: &'v FleetView, fleet_query: &FleetQuery) -> Vec<&'v FleetMember> {
        if !self.internal {
            return view.own().into_iter().collect();
        }
        Self::without_suspects(candidates(view, fleet_query.rack()))
    }

    /// Suspect gateways stay only if no other remains.
    fn without_suspects(mut named: Vec<&FleetMember>) -> Vec<&FleetMember> {
        if named.iter().any(|one| !one.suspect) {
            named.retain(|one| !one.suspect);
        }
        named
    }

    /// The cluster as the Topology rpc presents it to this client: with the addresses of the
    /// brokers, or of the gateways to use in their place.
    pub(crate) fn topology<'v>(
        &self,
        frontend: Frontend,
        peer: Option<SocketAddr>,
        cluster: &'v ClusterView,
    ) -> Cow<'v, ClusterView> {
        if self.topology == TopologyAddresses::Brokers {
            return Cow::Borrowed(cluster);
        }
        let view = self.handle.view();
        let fleet_query = FleetQuery::default().from(peer);
        let mapping = self.handle.broker_mapping(&fleet_query.client);
        let mut rewritten = cluster.clone();
        for broker in &mut rewritten.brokers {
            let mapped = mapping.iter().find(|(id, _)| *id == broker.id);
            let member = match self.internal {
                true => mapped.and_then(|(_, gateway)| view.member(gateway)),
                false => view.own(),
            };
            let Some(member) = member else { continue };
            let advertised = &member.announcement;
            let rest = frontend == Frontend::Rest && !advertised.rest.is_empty();
            broker.command_address.clone_from(if rest {
                &advertised.rest
            } else {
                &advertised.grpc
            });
        }
        Cow::Owned(rewritten)
    }
}

impl GatewayEntry {
    fn new(member: &FleetMember) -> Self {
        let advertised = &member.announcement;
        let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Self {
            member_id: advertised.member_id.clone(),
            rack: given(&advertised.rack),
            grpc: advertised.grpc.clone(),
            rest: given(&advertised.rest),
            version: advertised.version.clone(),
            draining: advertised.draining,
            load: advertised.load,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_bounded_and_the_client_defaults_to_the_address() {
        let peer: SocketAddr = "10.0.0.9:1234".parse().expect("an address");
        let plain = FleetQuery::parse("format=plain&other=1").expect("fine");
        assert_eq!((plain.format.as_str(), plain.rack()), ("plain", None));
        assert_eq!(plain.from(Some(peer)).client, "10.0.0.9");
        let named = FleetQuery::parse("client=a%20b&rack=zone").expect("fine");
        assert_eq!(
            (named.rack(), named.clone().from(Some(peer)).client),
            (Some("zone"), "a b".into())
        );
        assert!(FleetQuery::parse("format=xml").is_err());
        assert!(FleetQuery::parse("client=a&client=b").is_err());
        assert!(FleetQuery::parse(&format!("rack={}", "r".repeat(257))).is_err());
    }

    #[test]
    fn a_suspect_gateway_is_advertised_only_as_a_last_resort() {
        let [suspect, healthy] = [true, false].map(|suspect| FleetMember {
            announcement: Default::default(),
            gossip_id: beegate_model::MemberId::new("a"),
            address: None,
            own: false,
            suspect,
            authenticated: true,
            updated_at: beegate_model::Millis(0),
        });
        assert_eq!(Fleet::without_suspects(vec![&suspect, &healthy]), [&healthy]);
        assert_eq!(Fleet::without_suspects(vec![&suspect]), [&suspect]);
    }
}
