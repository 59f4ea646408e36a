//! Controls the brokers of a running cluster: signals, leader queries and leadership transfer.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use beegate_net::{Endpoint, EndpointOptions, HAND_OVER, Messenger, MessengerOptions};
use beegate_wire::address::Address;

use super::{Cluster, Shape, pids, signal_group};
use crate::gateway::http_request;

/// Timeout for a broker's status request, which is not retried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

impl Cluster {
    /// Process id of a broker.
    pub fn broker_pid(&self, node: u16) -> Result<u32> {
        let text = fs::read_to_string(self.folder.join(format!("broker-{node}.pid")))
            .with_context(|| format!("broker {node} was not started"))?;
        Ok(text.parse()?)
    }

    /// Sends a signal (`KILL`, `TERM`, `STOP`, `CONT`) to a broker.
    pub fn signal(&self, node: u16, signal: &str) -> Result<()> {
        signal_group(&format!("-{signal}"), self.broker_pid(node)?)
    }

    /// Waits until a broker's process has exited.
    pub fn wait_until_gone(&self, node: u16, limit: Duration) -> Result<()> {
        let pid = self.broker_pid(node)?;
        let began = Instant::now();
        while pids(&self.folder).iter().any(|(_, running)| *running == pid) {
            ensure!(began.elapsed() < limit, "broker {node} still runs after {limit:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// The leader of each partition, as reported by the reachable brokers.
    pub fn leaders(&self) -> BTreeMap<u16, u16> {
        leaders(&self.shape)
    }

    /// Waits until every partition has a leader and returns the leaders.
    pub fn wait_for_leaders(&self, limit: Duration) -> Result<BTreeMap<u16, u16>> {
        let began = Instant::now();
        loop {
            let leaders = self.leaders();
            if leaders.len() == usize::from(self.shape.partitions) {
                return Ok(leaders);
            }
            if began.elapsed() > limit {
                bail!("after {limit:?} only these partitions have leaders: {leaders:?}");
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Transfers leadership of a partition and waits until the transfer is complete.
    pub fn hand_over(&self, partition: u16, to: u16) -> Result<()> {
        hand_over(&self.shape, partition, to)
    }
}

fn leaders(shape: &Shape) -> BTreeMap<u16, u16> {
    let led = |node| {
        let (_, body) =
            http_request("GET", shape.broker_ports(node).admin, "/broker", REQUEST_TIMEOUT).ok()?;
        let status: serde_json::Value = serde_json::from_str(&body).ok()?;
        let partitions = status["partitions"].as_array()?;
        let led = partitions.iter().filter(|partition| partition["leader"] == true);
        Some(led.filter_map(|one| one["id"].as_u64()?.try_into().ok()).collect::<Vec<u16>>())
    };
    let all = (0..shape.brokers).filter_map(|node| Some((node, led(node)?)));
    all.flat_map(|(node, led)| led.into_iter().map(move |partition| (partition, node))).collect()
}

/// Requests a leadership transfer from a partition's leader and waits until it is complete.
pub(super) fn hand_over(shape: &Shape, partition: u16, to: u16) -> Result<()> {
    let leaders = leaders(shape);
    let leader = leaders.get(&partition).with_context(|| format!("{partition} has no leader"))?;
    if *leader == to {
        return Ok(());
    }
    let address = Address::new("127.0.0.1", shape.broker_ports(*leader).internal);
    let transfer = async {
        let options =
            EndpointOptions { connect_timeout: REQUEST_TIMEOUT, frame_bytes_max: 1 << 20 };
        // This endpoint is not a member, so its address is never contacted.
        let endpoint = Endpoint::new("zeebe-cluster", Address::new("127.0.0.1", 1), options);
        let messenger = Messenger::new(endpoint, MessengerOptions::default());
        let payload = format!("{partition} {to}").into();
        messenger.request(&address, HAND_OVER, payload, REQUEST_TIMEOUT * 5).await
    };
    // Use a separate thread: the caller may be inside a runtime, where another runtime can neither
    // block nor be dropped.
    let run = || -> Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(transfer)?;
        Ok(())
    };
    std::thread::scope(|scope| scope.spawn(run).join())
        .map_err(|_| anyhow::anyhow!("the request thread panicked"))??;
    let began = Instant::now();
    while self::leaders(shape).get(&partition) != Some(&to) {
        ensure!(
            began.elapsed() < REQUEST_TIMEOUT * 20,
            "broker {to} does not lead partition {partition}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
    println!("broker {to} leads partition {partition}");
    Ok(())
}
