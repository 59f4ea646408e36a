//! The fixture for all cases: a cluster of embedded brokers behind beegate.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use xtask::cluster::{Cluster, Shape};
use xtask::gateway::{self, Backend, Gateway, http_request};

use crate::client::{Client, partition_of};

/// Cluster, gateway, and one long-lived instance per partition.
pub struct Stage {
    /// The brokers.
    pub cluster: Cluster,
    /// The gateway.
    pub beegate: Gateway,
    client: Client,
    anchors: BTreeMap<i32, i64>,
}

impl Stage {
    /// Starts a cluster of three brokers with a gateway in front.
    pub async fn set(shape: Shape) -> Result<Self> {
        let cluster = Cluster::start(shape)?;
        cluster.wait_for_leaders(Duration::from_secs(30))?;
        let beegate = start_beegate(&cluster, "faults-beegate", &[])?;
        println!("beegate is ready after {:.0} ms", beegate.ready_after.as_secs_f64() * 1e3);
        let client = Client::connect(beegate.grpc).await?;
        let mut stage = Self { cluster, beegate, client, anchors: BTreeMap::new() };
        stage.client().deploy().await?;
        stage.anchors = stage.find_anchors().await?;
        Ok(stage)
    }

    /// A client of the gateway, on the connection that all cases share.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// The key of a long-lived instance on each partition.
    pub fn anchors(&self) -> &BTreeMap<i32, i64> {
        &self.anchors
    }

    /// The ids of all partitions.
    pub fn partitions(&self) -> Vec<i32> {
        (1..=i32::from(self.cluster.shape.partitions)).collect()
    }

    async fn find_anchors(&self) -> Result<BTreeMap<i32, i64>> {
        let mut client = self.client();
        let mut anchors = BTreeMap::new();
        let began = Instant::now();
        while anchors.len() < usize::from(self.cluster.shape.partitions) {
            if began.elapsed() > Duration::from_secs(60) {
                bail!("instances came up only on {:?}", anchors.keys());
            }
            // Right after a deployment, other partitions may not have the process yet.
            match client.create_work("nobody-takes-this").await {
                Ok(key) => _ = anchors.entry(partition_of(key)).or_insert(key),
                Err(status) if status.code() == tonic::Code::NotFound => {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
                Err(status) => return Err(status).context("creating a long-lived instance"),
            }
        }
        Ok(anchors)
    }

    /// A broker that leads some but not all partitions, and those partitions. The first broker is
    /// avoided because it leads the deployment partition.
    pub fn victim(&self) -> Result<(u16, Vec<i32>)> {
        let leaders = self.cluster.wait_for_leaders(Duration::from_secs(30))?;
        let victim = leaders.values().copied().max().context("no partition has a leader")?;
        let led = leaders.iter().filter(|(_, node)| **node == victim);
        let led: Vec<i32> = led.map(|(partition, _)| i32::from(*partition)).collect();
        if led.len() == leaders.len() {
            bail!("one broker leads every partition");
        }
        Ok((victim, led))
    }

    /// Asks every leader that is not the primary choice of its partition to step down, as operators do.
    pub fn rebalance(&self) -> Result<()> {
        let port = self.beegate.admin;
        let (status, body) =
            http_request("POST", port, "/actuator/rebalance", Duration::from_secs(10))?;
        if status != 200 {
            bail!("rebalancing returned {status}: {body}");
        }
        Ok(())
    }
}

/// Starts a beegate in front of the cluster; its log goes into the cache under this name.
pub fn start_beegate(cluster: &Cluster, name: &str, more: &[&str]) -> Result<Gateway> {
    let log = xtask::cache()?.join(format!("{name}.log"));
    let points = cluster.shape.contact_points();
    Gateway::start(&gateway::build()?, Backend::Cluster(&points), more, log)
}
