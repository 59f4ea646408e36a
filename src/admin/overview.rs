//! `/gateway`: version, uptime, resources and limits of this process.

use std::time::Instant;

use serde_json::{Value, json};

use super::process;
use super::role::Role;
use beegate_actors::gateway::{Gateway, TopologyStatus};
use beegate_api::gateway_version;
use beegate_config::Config;

/// The facts that do not change at runtime.
#[derive(Debug)]
pub(super) struct Overview {
    started: Instant,
    mode: &'static str,
    is_dev: bool,
    is_exact: bool,
    cluster: String,
    processes_page: Option<Value>,
}

impl Overview {
    /// Starts the uptime now.
    pub(super) fn new(config: &Config, is_dev: bool, has_searches: bool) -> Self {
        let mode = if config.brokers().is_embedded() { "embedded-broker" } else { "cluster" };
        let rest = &config.rest;
        // A port that the system chose is not known here.
        let has_page =
            rest.enabled && rest.port != 0 && !config.compatibility.exact && has_searches;
        let page = json!({
            "tls": rest.tls.enabled,
            "port": rest.port,
            "path": format!("{}/", rest.base_path.as_ref()),
        });
        Self {
            started: Instant::now(),
            mode,
            is_dev,
            is_exact: config.compatibility.exact,
            cluster: config.cluster.name.clone(),
            processes_page: has_page.then_some(page),
        }
    }

    /// The response body.
    pub(super) fn snapshot(&self, gateway: &Gateway, role: Role) -> Value {
        let topology = gateway.statuses::<TopologyStatus>().pop();
        let member = topology.and_then(|actor| actor.observed.own_id);
        let view = gateway.view();
        let with_leader =
            view.partitions.iter().filter(|partition| partition.leader.is_some()).count();
        let shared = gateway.limits().into_iter().filter(|one| one.is_shared);
        let limits = Vec::from_iter(shared.map(|one| {
            json!({
                "key": one.key, "limit": one.limit, "used": one.used, "waiting": one.waiting,
                "refused": one.refused,
            })
        }));
        json!({
            "version": env!("CARGO_PKG_VERSION"),
            "build": beegate_runtime::build_id::get(),
            "gateway_version": gateway_version(&view, self.is_exact),
            "mode": self.mode,
            "dev": self.is_dev,
            "dev_cluster": gateway.config().brokers().dev_cluster(),
            "tap_payloads": gateway.config().admin.tap_payloads,
            "read_only": role == Role::Reader,
            "cluster": self.cluster,
            "processes_page": self.processes_page,
            "member": member,
            "now": beegate_runtime::clock::wall(),
            "uptime_ms": u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            "stopping": gateway.is_stopping(),
            "brokers": view.brokers.len(),
            "partitions": view.partitions_count,
            "partitions_with_leader": with_leader,
            "resident_bytes": process::resident_bytes(),
            "memory_limit_bytes": process::memory_limit_bytes(),
            "cpu_seconds": process::cpu_seconds(),
            "limits": limits,
        })
    }
}
