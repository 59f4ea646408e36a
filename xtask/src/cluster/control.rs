//! One broker of a running cluster: hurting it, asking it who leads, moving what it leads.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use beegate_net::{Endpoint, EndpointOptions, HAND_OVER, Messenger, MessengerOptions};
use beegate_wire::address::Address;

use super::{Cluster, Shape, pids, signal_group};
use crate::gateway::ask;

/// A broker that does not answer in this time is not asked again.
const PATIENCE: Duration = Duration::from_secs(1);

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

    /// Waits until the process of a broker is gone.
    pub fn wait_until_gone(&self, node: u16, limit: Duration) -> Result<()> {
        let pid = self.broker_pid(node)?;
        let began = Instant::now();
        while pids(&self.folder).iter().any(|(_, running)| *running == pid) {
            ensure!(began.elapsed() < limit, "broker {node} still runs after {limit:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Which broker leads each partition, by what the brokers that answer say of themselves.
    pub fn leaders(&self) -> BTreeMap<u16, u16> {
        leaders(&self.shape)
    }

    /// Waits until every partition has a leader, and says who.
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

    /// Has another broker lead a partition, and waits until it does.
    pub fn hand_over(&self, partition: u16, to: u16) -> Result<()> {
        hand_over(&self.shape, partition, to)
    }
}

fn leaders(shape: &Shape) -> BTreeMap<u16, u16> {
    let led = |node| {
        let (_, body) = ask("GET", shape.broker_ports(node).admin, "/broker", PATIENCE).ok()?;
        let told: serde_json::Value = serde_json::from_str(&body).ok()?;
        let partitions = told["partitions"].as_array()?;
        let led = partitions.iter().filter(|partition| partition["leader"] == true);
        Some(led.filter_map(|one| one["id"].as_u64()?.try_into().ok()).collect::<Vec<u16>>())
    };
    let all = (0..shape.brokers).filter_map(|node| Some((node, led(node)?)));
    all.flat_map(|(node, led)| led.into_iter().map(move |partition| (partition, node))).collect()
}

/// Asks the leader of a partition to let another broker lead it, and waits until that one does.
pub(super) fn hand_over(shape: &Shape, partition: u16, to: u16) -> Result<()> {
    let leaders = leaders(shape);
    let leader = leaders.get(&partition).with_context(|| format!("{partition} has no leader"))?;
    if *leader == to {
        return Ok(());
    }
    let address = Address::new("127.0.0.1", shape.broker_ports(*leader).internal);
    let asked = async {
        let options = EndpointOptions { connect_timeout: PATIENCE, frame_bytes_max: 1 << 20 };
        // Nobody answers to this one: it is no member.
        let endpoint = Endpoint::new("zeebe-cluster", Address::new("127.0.0.1", 1), options);
        let messenger = Messenger::new(endpoint, MessengerOptions::default());
        let payload = format!("{partition} {to}").into();
        messenger.request(&address, HAND_OVER, payload, PATIENCE * 5).await
    };
    // On a thread of its own: callers may be in a runtime, where another can neither block nor end.
    let ask = || -> Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(asked)?;
        Ok(())
    };
    std::thread::scope(|scope| scope.spawn(ask).join())
        .map_err(|_| anyhow::anyhow!("the thread that asks panicked"))??;
    let began = Instant::now();
    while self::leaders(shape).get(&partition) != Some(&to) {
        ensure!(began.elapsed() < PATIENCE * 20, "broker {to} does not lead partition {partition}");
        std::thread::sleep(Duration::from_millis(20));
    }
    println!("broker {to} leads partition {partition}");
    Ok(())
}
