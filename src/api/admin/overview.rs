//! `/gateway`: what this process is and how much of its limits is in use.

use std::time::Instant;

use serde_json::{Value, json};

use super::process;
use crate::call::topology::gateway_version;
use beegate_actors::gateway::Gateway;
use beegate_config::Config;

/// What does not change while the process runs.
#[derive(Debug)]
pub(super) struct Overview {
    started: Instant,
    mode: &'static str,
    exact: bool,
    cluster: String,
    processes_page: Option<Value>,
}

impl Overview {
    /// Of a gateway that starts now.
    pub(super) fn new(config: &Config) -> Self {
        let mode = if config.embedded_broker() { "embedded-broker" } else { "cluster" };
        let rest = &config.rest;
        // Of a port that the system chooses nobody knows here.
        let has_page = rest.enabled && rest.port != 0 && !config.compatibility.exact;
        let page = json!({
            "tls": rest.tls.enabled,
            "port": rest.port,
            "path": format!("{}/", rest.base_path.as_ref()),
        });
        Self {
            started: Instant::now(),
            mode,
            exact: config.compatibility.exact,
            cluster: config.cluster.name.clone(),
            processes_page: has_page.then_some(page),
        }
    }

    /// The document.
    pub(super) fn shown(&self, gateway: &Gateway) -> Value {
        let topology = gateway.actors_of(|kind| kind == "topology").pop();
        let member = topology.map(|actor| actor.observed["own_id"].clone());
        let view = gateway.view();
        let led = view.partitions.iter().filter(|partition| partition.leader.is_some()).count();
        let limits = gateway.limits().map(|one| {
            json!({ "key": one.key, "limit": one.limit, "used": one.used, "refused": one.refused })
        });
        json!({
            "version": env!("CARGO_PKG_VERSION"),
            "gateway_version": gateway_version(&view, self.exact),
            "mode": self.mode,
            "cluster": self.cluster,
            "processes_page": self.processes_page,
            "member": member,
            "now": gateway.now(),
            "uptime_ms": u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            "stopping": gateway.is_stopping(),
            "brokers": view.brokers.len(),
            "partitions": view.partitions_count,
            "partitions_with_leader": led,
            "resident_bytes": process::resident_bytes(),
            "memory_limit_bytes": process::memory_limit_bytes(),
            "cpu_seconds": process::cpu_seconds(),
            "limits": limits,
        })
    }
}
