//! `beegate status --fleet`: prints the gateways of a fleet.

use std::process::ExitCode;

use serde::Serialize;

use crate::client::Client;
use crate::error::CallError;
use crate::output::{counted, listed, print_result, table};
use beegate_proto::fleet::fleet_client::FleetClient;
use beegate_proto::fleet::{self as pb, GatewaysRequest, GatewaysResponse};
use beegate_rest_model::{Object, object};

/// The client name that the mapping is computed for. The admin page uses the same one.
const OPERATOR: &str = "operator";
/// The list is the one for clients, which does not say why it has a single entry.
const MAY_BE_BALANCED: &str =
    "If a load balancer hides other gateways from this list, `beegate doctor` counts them.\n";

/// The fleet as a gateway sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Fleet {
    address: String,
    gateways: Vec<Gateway>,
    mapping: Vec<Mapping>,
    unauthenticated_peers: Vec<UnauthenticatedPeer>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct UnauthenticatedPeer {
    member_id: String,
    gossip_id: String,
    grpc: String,
    reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Gateway {
    member_id: String,
    rack: String,
    grpc: String,
    rest: String,
    version: String,
    draining: bool,
    connections: u32,
    rest_connections: u32,
    streams: u32,
    polls: u32,
    in_flight: u32,
    /// The partitions for which this is the best gateway.
    partitions: Vec<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Mapping {
    partition: i32,
    broker: Option<i32>,
    gateway: String,
}

/// Requests the fleet and prints it.
pub(crate) async fn run(client: &Client) -> Result<ExitCode, CallError> {
    let request = GatewaysRequest {
        client: OPERATOR.to_owned(),
        unauthenticated_peers: true,
        ..Default::default()
    };
    let response =
        client.call(FleetClient::new(client.transport().await?).gateways(request)).await?;
    let fleet = Fleet::new(&client.grpc_address().await?.0, response);
    print_result(client.json, &fleet, fleet.tables());
    let all = fleet.gateways.iter().all(|one| !one.draining);
    Ok(if all && !fleet.gateways.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Fleet {
    fn new(address: &str, response: GatewaysResponse) -> Self {
        let GatewaysResponse { gateways, mapping, unauthenticated_peers, .. } = response;
        let mapped = |one: pb::PartitionMapping| Mapping {
            partition: one.partition,
            broker: one.broker,
            gateway: one.gateway,
        };
        let mapping: Vec<Mapping> = mapping.into_iter().map(mapped).collect();
        let gateways = gateways.into_iter().map(|one| Gateway::new(one, &mapping)).collect();
        let peer = |one: pb::UnauthenticatedPeer| UnauthenticatedPeer {
            member_id: one.member_id,
            gossip_id: one.gossip_id,
            grpc: one.grpc,
            reason: one.reason,
        };
        let unauthenticated_peers = unauthenticated_peers.into_iter().map(peer).collect();
        let address = address.to_owned();
        Self { address, gateways, mapping, unauthenticated_peers }
    }

    fn tables(&self) -> String {
        let mapping = self.mapping.iter().map(|Mapping { partition, broker, gateway }| {
            object! {"partition": partition, "leader": broker, "gateway": gateway}
        });
        let peers = self.unauthenticated_peers.iter().map(|peer| {
            object! {
                "unauthenticated": peer.member_id,
                "gossip id": peer.gossip_id,
                "grpc": peer.grpc,
                "why it is not advertised": peer.reason,
            }
        });
        let tables =
            table(self.gateways.iter().map(Gateway::row)) + &table(mapping) + &table(peers);
        let size = counted(self.gateways.len(), "gateway");
        let note = if self.gateways.len() == 1 { MAY_BE_BALANCED } else { "" };
        format!("fleet  {size}, as seen by {}\n{note}{tables}", self.address)
    }
}

impl Gateway {
    fn new(gateway: pb::Gateway, mapping: &[Mapping]) -> Self {
        let load = gateway.load.unwrap_or_default();
        let assigned = mapping.iter().filter(|one| one.gateway == gateway.member_id);
        Self {
            partitions: assigned.map(|one| one.partition).collect(),
            member_id: gateway.member_id,
            rack: gateway.rack,
            grpc: gateway.grpc,
            rest: gateway.rest,
            version: gateway.version,
            draining: gateway.draining,
            connections: load.connections,
            rest_connections: load.rest_connections,
            streams: load.streams,
            polls: load.polls,
            in_flight: load.in_flight,
        }
    }

    fn row(&self) -> Object {
        object! {
            "gateway": self.member_id,
            "state": if self.draining { "leaving" } else { "serves" },
            "rack": self.rack,
            "grpc": self.grpc,
            "rest": self.rest,
            "version": self.version,
            "connections": format!("{} gRPC, {} REST", self.connections, self.rest_connections),
            "streams": self.streams,
            "polls": self.polls,
            "in flight": self.in_flight,
            "partitions": listed(&self.partitions),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_show_gateways_and_their_partitions() {
        let gateway = |id: &str, rack: &str, draining| pb::Gateway {
            member_id: id.to_owned(),
            rack: rack.to_owned(),
            grpc: format!("{id}:26500"),
            version: "0.1.0".to_owned(),
            draining,
            load: Some(pb::Load { connections: 12, rest_connections: 3, ..pb::Load::default() }),
            ..pb::Gateway::default()
        };
        let mapped = |partition, broker, gateway: &str| pb::PartitionMapping {
            partition,
            broker,
            gateway: gateway.to_owned(),
        };
        let response = GatewaysResponse {
            gateways: vec![gateway("one", "a", false), gateway("two", "", true)],
            mapping: vec![mapped(1, Some(0), "one"), mapped(2, None, "one")],
            unauthenticated_peers: vec![pb::UnauthenticatedPeer {
                member_id: "three".to_owned(),
                gossip_id: "gateway-3".to_owned(),
                grpc: "elsewhere:26500".to_owned(),
                reason: "does not know fleet.secret".to_owned(),
            }],
            rest_base_path: String::new(),
            rest_tls: false,
        };
        let fleet = Fleet::new("one:26500", response);
        insta::assert_snapshot!(fleet.tables(), @r"
        fleet  2 gateways, as seen by one:26500

        gateway  state    rack  grpc       rest  version  connections      streams  polls  in flight  partitions
        one      serves   a     one:26500  -     0.1.0    12 gRPC, 3 REST  0        0      0          1, 2
        two      leaving  -     two:26500  -     0.1.0    12 gRPC, 3 REST  0        0      0          -

        partition  leader  gateway
        1          0       one
        2          -       one

        unauthenticated  gossip id  grpc             why it is not advertised
        three            gateway-3  elsewhere:26500  does not know fleet.secret
        ");
        let json: serde_json::Value =
            serde_json::from_str(&crate::output::json(&fleet)).expect("JSON");
        assert_eq!(json["gateways"][0]["partitions"], serde_json::json!([1, 2]));
        assert_eq!(json["unauthenticated_peers"][0]["reason"], "does not know fleet.secret");
        assert_eq!(json["mapping"][1]["broker"], serde_json::Value::Null);
    }
}
