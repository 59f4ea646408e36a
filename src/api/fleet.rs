//! What clients are told of the fleet; the same on REST, gRPC and the admin port.

use std::borrow::Cow;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use beegate_actors::gateway::{FleetHandle, Gateway};
use beegate_config::{Config, TopologyAddresses};
use beegate_fleet::{FleetMember, FleetView, Load, PartitionMapping, candidates};
use beegate_model::{ClusterView, Frontend};

/// Longest text of a question, in bytes.
const TEXT_MAX: usize = 256;

/// How questions about the fleet are answered.
#[derive(Clone, Debug)]
pub struct Fleet {
    handle: FleetHandle,
    /// Whether each gateway is named, or only this one by what stands in front.
    internal: bool,
    topology: TopologyAddresses,
}

/// What a client asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct FleetQuery {
    /// Who asks: the same text gets the same mapping.
    #[serde(default)]
    pub client: String,
    /// Where the client runs.
    #[serde(default)]
    pub rack: String,
    /// `json` or `plain`, on REST; empty: as the client accepts.
    #[serde(default)]
    pub format: String,
}

/// The answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct FleetResponse {
    pub gateways: Vec<GatewayEntry>,
    pub mapping: Vec<PartitionEntry>,
}

/// A gateway in an answer.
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

/// A partition in an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct PartitionEntry {
    pub partition: u16,
    pub broker: Option<i32>,
    pub gateway: String,
}

impl FleetQuery {
    /// The question in a query string; what it does not know is passed over.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(crate) fn parse(query: &str) -> Result<Self, String> {
        let question = actix_web::web::Query::<Self>::from_query(query);
        let question = question.map_err(|error| error.to_string())?.into_inner();
        question.check()?;
        match question.format.as_str() {
            "" | "json" | "plain" => Ok(question),
            other => Err(format!("format={other} is neither json nor plain")),
        }
    }

    /// # Errors
    /// A text is too long.
    pub(crate) fn check(&self) -> Result<(), String> {
        let long = [("client", &self.client), ("rack", &self.rack), ("format", &self.format)];
        match long.iter().find(|(_, text)| text.len() > TEXT_MAX) {
            Some((name, _)) => Err(format!("{name} has more than {TEXT_MAX} bytes")),
            None => Ok(()),
        }
    }

    /// The same, asked from this address, which names a client that does not name itself.
    pub(crate) fn from(mut self, peer: Option<SocketAddr>) -> Self {
        if self.client.is_empty() {
            self.client = peer.map_or_else(String::new, |peer| peer.ip().to_string());
        }
        self
    }

    fn rack(&self) -> Option<&str> {
        Some(self.rack.as_str()).filter(|rack| !rack.is_empty())
    }
}

impl Fleet {
    /// Answers as configured.
    #[must_use]
    pub fn new(config: &Config, gateway: &Gateway) -> Self {
        let fleet = &config.fleet;
        let topology = match config.compatibility.exact {
            true => TopologyAddresses::Brokers,
            false => fleet.topology_addresses,
        };
        let internal = fleet.internal_load_balancing;
        Self { handle: gateway.fleet().clone(), internal, topology }
    }

    /// The fleet itself.
    pub(crate) fn handle(&self) -> &FleetHandle {
        &self.handle
    }

    /// Whether each gateway is named.
    pub(crate) fn is_internal(&self) -> bool {
        self.internal
    }

    /// Answers a question.
    pub(crate) fn respond(&self, question: &FleetQuery) -> FleetResponse {
        let view = self.handle.view();
        let mapping = self.handle.mapping(&question.client, question.rack());
        let own = view.own().map(|own| own.announcement.member_id.as_str());
        let mapped = |one: PartitionMapping| PartitionEntry {
            partition: one.partition.0,
            broker: one.broker.map(|broker| broker.0),
            // All lead to the balancer.
            gateway: if self.internal { one.gateway } else { own.unwrap_or_default().to_owned() },
        };
        let gateways = self.named(&view, question).into_iter().map(GatewayEntry::new).collect();
        FleetResponse { gateways, mapping: mapping.into_iter().map(mapped).collect() }
    }

    /// Addresses for gRPC that clients should use now, one per line.
    pub(crate) fn plain(&self, question: &FleetQuery) -> String {
        let view = self.handle.view();
        let named = self.named(&view, question);
        let any = named.iter().any(|one| one.is_usable());
        let used = named.iter().filter(|one| !any || one.is_usable());
        let mut lines: Vec<&str> = used.map(|one| one.announcement.grpc.as_str()).collect();
        lines.dedup();
        lines.into_iter().flat_map(|line| [line, "\n"]).collect()
    }

    /// Those that a client is told of: who does not answer is left out while somebody else does.
    fn named<'v>(&self, view: &'v FleetView, question: &FleetQuery) -> Vec<&'v FleetMember> {
        if !self.internal {
            return view.own().into_iter().collect();
        }
        let mut named = candidates(view, question.rack());
        if named.iter().any(|one| !one.suspect) {
            named.retain(|one| !one.suspect);
        }
        named
    }

    /// The cluster as Topology shows it to this client: with the addresses of brokers, or of the
    /// gateways to use instead.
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
        let question = FleetQuery::default().from(peer);
        let mapping = self.handle.broker_mapping(&question.client);
        let mut shown = cluster.clone();
        for broker in &mut shown.brokers {
            let mapped = mapping.iter().find(|(id, _)| *id == broker.id);
            let member = match self.internal {
                true => mapped.and_then(|(_, gateway)| view.member(gateway)),
                false => view.own(),
            };
            let Some(member) = member else { continue };
            let told = &member.announcement;
            let rest = frontend == Frontend::Rest && !told.rest.is_empty();
            broker.command_address.clone_from(if rest { &told.rest } else { &told.grpc });
        }
        Cow::Owned(shown)
    }
}

impl GatewayEntry {
    fn new(member: &FleetMember) -> Self {
        let told = &member.announcement;
        let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Self {
            member_id: told.member_id.clone(),
            rack: given(&told.rack),
            grpc: told.grpc.clone(),
            rest: given(&told.rest),
            version: told.version.clone(),
            draining: told.draining,
            load: told.load,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions_are_bounded_and_clients_without_a_name_have_an_address() {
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
}
