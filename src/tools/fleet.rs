//! `beegate status --fleet`: the gateways that know of each other.

use std::fmt::Write as _;
use std::process::ExitCode;

use serde::Serialize;

use super::client::{CallError, ask, connect, failed, no_answer, request};
use super::table::{json, listed, table};
use beegate_config::{GatewayArguments, StatusArguments};
use beegate_proto::fleet::fleet_client::FleetClient;
use beegate_proto::fleet::{self as pb, GatewaysRequest, GatewaysResponse};

/// Who the mapping is made for: that of the admin page.
const OPERATOR: &str = "operator";

/// The fleet as a gateway sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Fleet {
    address: String,
    gateways: Vec<Gateway>,
    mapping: Vec<Mapped>,
    strangers: Vec<Stranger>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Stranger {
    member_id: String,
    gossip_id: String,
    grpc: String,
    because: String,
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
    streams: u32,
    polls: u32,
    in_flight: u32,
    /// Partitions it is best for.
    partitions: Vec<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Mapped {
    partition: i32,
    broker: Option<i32>,
    gateway: String,
}

/// Asks, and prints what comes.
pub(super) fn run(arguments: &StatusArguments) -> ExitCode {
    match ask(&arguments.gateway, gateways(&arguments.gateway)) {
        Ok(answer) => {
            let fleet = Fleet::new(&arguments.gateway.address, answer);
            print!("{}", if arguments.json { fleet.json() } else { fleet.tables() });
            let all = fleet.gateways.iter().all(|one| !one.draining);
            if all && !fleet.gateways.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => no_answer(&error),
    }
}

async fn gateways(arguments: &GatewayArguments) -> Result<GatewaysResponse, CallError> {
    let question =
        GatewaysRequest { client: OPERATOR.to_owned(), strangers: true, ..Default::default() };
    let request = request(arguments, question)?;
    let mut client = FleetClient::new(connect(arguments).await?);
    let answer = client.gateways(request).await;
    Ok(answer.map_err(|status| failed(&status))?.into_inner())
}

impl Fleet {
    fn new(address: &str, answer: GatewaysResponse) -> Self {
        let GatewaysResponse { gateways, mapping, strangers } = answer;
        let mapped = |one: pb::PartitionMapping| Mapped {
            partition: one.partition,
            broker: one.broker,
            gateway: one.gateway,
        };
        let mapping: Vec<Mapped> = mapping.into_iter().map(mapped).collect();
        let gateways = gateways.into_iter().map(|one| Gateway::new(one, &mapping)).collect();
        let stranger = |one: pb::Stranger| Stranger {
            member_id: one.member_id,
            gossip_id: one.gossip_id,
            grpc: one.grpc,
            because: one.because,
        };
        let strangers = strangers.into_iter().map(stranger).collect();
        Self { address: address.to_owned(), gateways, mapping, strangers }
    }

    fn json(&self) -> String {
        json(self)
    }

    fn tables(&self) -> String {
        let mut out = String::new();
        // Writing to a string cannot fail.
        let _ = writeln!(out, "fleet  {} gateways, asked at {}", self.gateways.len(), self.address);
        let header = [
            "gateway",
            "state",
            "rack",
            "grpc",
            "rest",
            "version",
            "connections",
            "streams",
            "polls",
            "in flight",
            "partitions",
        ];
        table(&mut out, header, self.gateways.iter().map(Gateway::row));
        if !self.mapping.is_empty() {
            let header = ["partition", "leader", "gateway"];
            table(&mut out, header, self.mapping.iter().map(Mapped::row));
        }
        if !self.strangers.is_empty() {
            let header = ["stranger", "gossip id", "grpc", "why no client is told of it"];
            table(&mut out, header, self.strangers.iter().map(Stranger::row));
        }
        out
    }
}

fn given(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { text.to_owned() }
}

impl Gateway {
    fn new(told: pb::Gateway, mapping: &[Mapped]) -> Self {
        let load = told.load.unwrap_or_default();
        let its = mapping.iter().filter(|one| one.gateway == told.member_id);
        Self {
            partitions: its.map(|one| one.partition).collect(),
            member_id: told.member_id,
            rack: told.rack,
            grpc: told.grpc,
            rest: told.rest,
            version: told.version,
            draining: told.draining,
            connections: load.connections,
            streams: load.streams,
            polls: load.polls,
            in_flight: load.in_flight,
        }
    }

    fn row(&self) -> [String; 11] {
        [
            self.member_id.clone(),
            if self.draining { "leaving" } else { "serves" }.to_owned(),
            given(&self.rack),
            self.grpc.clone(),
            given(&self.rest),
            self.version.clone(),
            self.connections.to_string(),
            self.streams.to_string(),
            self.polls.to_string(),
            self.in_flight.to_string(),
            listed(&self.partitions),
        ]
    }
}

impl Stranger {
    fn row(&self) -> [String; 4] {
        [&self.member_id, &self.gossip_id, &self.grpc, &self.because].map(String::clone)
    }
}

impl Mapped {
    fn row(&self) -> [String; 3] {
        let leader = self.broker.map_or_else(|| "-".to_owned(), |broker| broker.to_string());
        [self.partition.to_string(), leader, self.gateway.clone()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_show_each_gateway_and_what_it_is_best_for() {
        let gateway = |id: &str, rack: &str, draining| pb::Gateway {
            member_id: id.to_owned(),
            rack: rack.to_owned(),
            grpc: format!("{id}:26500"),
            version: "0.1.0".to_owned(),
            draining,
            load: Some(pb::Load { connections: 12, ..pb::Load::default() }),
            ..pb::Gateway::default()
        };
        let mapped = |partition, broker, gateway: &str| pb::PartitionMapping {
            partition,
            broker,
            gateway: gateway.to_owned(),
        };
        let answer = GatewaysResponse {
            gateways: vec![gateway("one", "a", false), gateway("two", "", true)],
            mapping: vec![mapped(1, Some(0), "one"), mapped(2, None, "one")],
            strangers: vec![pb::Stranger {
                member_id: "three".to_owned(),
                gossip_id: "gateway-3".to_owned(),
                grpc: "elsewhere:26500".to_owned(),
                because: "does not know fleet.secret".to_owned(),
            }],
        };
        let fleet = Fleet::new("one:26500", answer);
        insta::assert_snapshot!(fleet.tables(), @r"
        fleet  2 gateways, asked at one:26500

        gateway  state    rack  grpc       rest  version  connections  streams  polls  in flight  partitions
        one      serves   a     one:26500  -     0.1.0    12           0        0      0          1, 2
        two      leaving  -     two:26500  -     0.1.0    12           0        0      0          -

        partition  leader  gateway
        1          0       one
        2          -       one

        stranger  gossip id  grpc             why no client is told of it
        three     gateway-3  elsewhere:26500  does not know fleet.secret
        ");
        let json: serde_json::Value = serde_json::from_str(&fleet.json()).expect("JSON");
        assert_eq!(json["gateways"][0]["partitions"], serde_json::json!([1, 2]));
        assert_eq!(json["mapping"][1]["broker"], serde_json::Value::Null);
    }
}
