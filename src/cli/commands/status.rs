//! `beegate status`: prints a gateway's topology as tables or JSON.

use std::fmt::Write as _;
use std::process::ExitCode;

use clap::Args;
use serde::Serialize;

use super::fleet;
use crate::client::{Client, GatewayOptions};
use crate::error::CallError;
use crate::output::{listed, print_result, printable, table};
use beegate_proto::gateway::partition::{PartitionBrokerHealth as Health, PartitionBrokerRole};
use beegate_proto::gateway::{BrokerInfo, TopologyRequest, TopologyResponse};
use beegate_rest_model::{Object, object};

/// Arguments of `beegate status`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if every partition has a healthy leader (--fleet: no gateway is draining), 1 if not,\n\
                  2 if the call failed."
)]
pub struct StatusArguments {
    /// Shows the gateways of the fleet and the best one for each partition, instead of brokers.
    #[arg(long)]
    fleet: bool,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// A cluster as a gateway sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Status {
    address: String,
    gateway_version: String,
    cluster_size: i32,
    partitions_count: i32,
    replication_factor: i32,
    brokers: Vec<Broker>,
    partitions: Vec<Partition>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Broker {
    id: i32,
    address: String,
    version: String,
    leads: Vec<i32>,
    follows: Vec<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Partition {
    id: i32,
    leader: Option<i32>,
    followers: Vec<i32>,
    /// Descriptions of a missing leader and of inactive or unhealthy replicas.
    troubles: Vec<String>,
    /// Whether the partition has a healthy leader.
    healthy: bool,
}

/// Requests the topology and prints it.
pub(crate) async fn run(
    arguments: &StatusArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    if arguments.fleet {
        return fleet::run(client).await;
    }
    let topology = client.call(client.gateway().await?.topology(TopologyRequest {})).await?;
    let status = Status::new(&client.grpc_address().await?.0, &topology);
    print_result(client.json, &status, status.tables());
    Ok(if status.is_healthy() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Status {
    pub(crate) fn new(address: &str, topology: &TopologyResponse) -> Self {
        let mut ids: Vec<i32> = (1..=topology.partitions_count.clamp(0, 8192)).collect();
        ids.extend(topology.brokers.iter().flat_map(|b| &b.partitions).map(|p| p.partition_id));
        ids.sort_unstable();
        ids.dedup();
        let mut brokers: Vec<Broker> = topology.brokers.iter().map(Broker::new).collect();
        brokers.sort_by_key(|broker| broker.id);
        Self {
            address: address.to_owned(),
            gateway_version: topology.gateway_version.clone(),
            cluster_size: topology.cluster_size,
            partitions_count: topology.partitions_count,
            replication_factor: topology.replication_factor,
            brokers,
            partitions: ids.into_iter().map(|id| Partition::new(id, topology)).collect(),
        }
    }

    /// The partitions without a healthy leader.
    pub(crate) fn unhealthy_partitions(&self) -> Vec<i32> {
        self.partitions.iter().filter(|one| !one.healthy).map(|one| one.id).collect()
    }

    fn is_healthy(&self) -> bool {
        !self.partitions.is_empty() && self.partitions.iter().all(|partition| partition.healthy)
    }

    fn tables(&self) -> String {
        let mut out = String::new();
        // Writing to a string cannot fail.
        let _ = writeln!(out, "gateway  {} at {}", printable(&self.gateway_version), self.address);
        let size = self.cluster_size.max(0);
        let known = self.brokers.len();
        let _ = writeln!(
            out,
            "cluster  {known} of {size} brokers, {} partitions, replication factor {}",
            self.partitions_count.max(0),
            self.replication_factor.max(0)
        );
        if self.brokers.is_empty() {
            out.push_str(
                "\nThe gateway knows no broker. /ready on its monitoring port (9600) gives the reason; \
                 the usual one is cluster.initial_contact_points.\n",
            );
        }
        out += &table(self.partitions.iter().map(Partition::row));
        out + &table(self.brokers.iter().map(Broker::row))
    }
}

impl Broker {
    fn new(info: &BrokerInfo) -> Self {
        let having = |role: PartitionBrokerRole| {
            let replicas = info.partitions.iter().filter(|p| p.role() == role);
            let mut ids: Vec<i32> = replicas.map(|p| p.partition_id).collect();
            ids.sort_unstable();
            ids
        };
        Self {
            id: info.node_id,
            address: format!("{}:{}", info.host, info.port),
            version: info.version.clone(),
            leads: having(PartitionBrokerRole::Leader),
            follows: having(PartitionBrokerRole::Follower),
        }
    }

    fn row(&self) -> Object {
        let Self { id, address, version, leads, .. } = self;
        object! {"broker": id, "address": address, "version": version, "leads": listed(leads)}
    }
}

impl Partition {
    fn new(id: i32, topology: &TopologyResponse) -> Self {
        let mut found =
            Self { id, leader: None, followers: Vec::new(), troubles: Vec::new(), healthy: false };
        for broker in &topology.brokers {
            for replica in broker.partitions.iter().filter(|p| p.partition_id == id) {
                match replica.role() {
                    PartitionBrokerRole::Leader => {
                        found.leader = Some(broker.node_id);
                        found.healthy = replica.health() == Health::Healthy;
                    }
                    PartitionBrokerRole::Follower => found.followers.push(broker.node_id),
                    PartitionBrokerRole::Inactive => {
                        found.troubles.push(format!("broker {} inactive", broker.node_id));
                    }
                }
                if replica.health() != Health::Healthy {
                    let health = replica.health().as_str_name().to_ascii_lowercase();
                    found.troubles.push(format!("broker {} {health}", broker.node_id));
                }
            }
        }
        if found.leader.is_none() {
            found.troubles.insert(0, "no leader".to_owned());
        }
        found.followers.sort_unstable();
        found
    }

    fn row(&self) -> Object {
        let Self { id, leader, followers, troubles, .. } = self;
        let health = if troubles.is_empty() { "healthy".to_owned() } else { troubles.join(", ") };
        object! {"partition": id, "leader": leader, "followers": listed(followers), "health": health}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_proto::gateway as pb;

    fn replica(id: i32, role: PartitionBrokerRole, health: Health) -> pb::Partition {
        pb::Partition { partition_id: id, role: role as i32, health: health as i32 }
    }

    fn topology() -> TopologyResponse {
        use PartitionBrokerRole::{Follower, Inactive, Leader};
        let broker = |id: i32, partitions| BrokerInfo {
            node_id: id,
            host: format!("zeebe-{id}"),
            port: 26501,
            partitions,
            version: "8.6.0".to_owned(),
            ..BrokerInfo::default()
        };
        TopologyResponse {
            brokers: vec![
                broker(
                    1,
                    vec![
                        replica(1, Follower, Health::Healthy),
                        replica(2, Leader, Health::Unhealthy),
                    ],
                ),
                broker(
                    0,
                    vec![
                        replica(1, Leader, Health::Healthy),
                        replica(2, Follower, Health::Healthy),
                        replica(3, Inactive, Health::Dead),
                    ],
                ),
            ],
            cluster_size: 3,
            partitions_count: 3,
            replication_factor: 2,
            gateway_version: "8.6.0".to_owned(),
            ..TopologyResponse::default()
        }
    }

    #[test]
    fn tables_show_leaders_and_problems() {
        let status = Status::new("gateway:26500", &topology());
        insta::assert_snapshot!(status.tables(), @r"
        gateway  8.6.0 at gateway:26500
        cluster  2 of 3 brokers, 3 partitions, replication factor 2

        partition  leader  followers  health
        1          0       1          healthy
        2          1       0          broker 1 unhealthy
        3          -       -          no leader, broker 0 inactive, broker 0 dead

        broker  address        version  leads
        0       zeebe-0:26501  8.6.0    1
        1       zeebe-1:26501  8.6.0    2
        ");
        assert!(!status.is_healthy());
        let json: serde_json::Value =
            serde_json::from_str(&crate::output::json(&status)).expect("JSON");
        assert_eq!(json["partitions"][1]["leader"], 1);
        assert_eq!(json["brokers"][0]["leads"], serde_json::json!([1]));
    }

    #[test]
    fn a_gateway_without_brokers_is_not_healthy() {
        let nothing = TopologyResponse { cluster_size: -1, ..TopologyResponse::default() };
        let status = Status::new("a:1", &nothing);
        assert!(!status.is_healthy());
        assert!(status.tables().contains("0 of 0 brokers"));
        assert!(status.tables().contains("/ready"));
    }

    #[test]
    fn a_gateway_cannot_control_the_terminal() {
        let mut evil = topology();
        let hostile = "\u{1b}[2J\r\nFORGED\u{202e}\u{9b}".to_owned();
        (evil.brokers[0].version, evil.gateway_version) = (hostile.clone(), hostile.clone());
        let status = Status::new("a:1", &evil);
        for output in [
            status.tables(),
            crate::output::json(&status),
            printable(&CallError::from(tonic::Status::internal(hostile)).to_string()),
        ] {
            assert!(!output.contains(['\u{1b}', '\r', '\u{202e}', '\u{9b}']), "{output:?}");
            assert!(!output.lines().any(|line| line.starts_with("FORGED")), "{output:?}");
        }
    }
}
