//! The settings that make a `beegate dev` one member of a cluster.

use std::collections::BTreeMap;
use std::path::Path;

use super::messages::{Name, Role};
use crate::commands::dev::Urls;
use beegate_config::{Config, ImpliedBy, Loaded};

/// The distance between the ports of two members. It is that of `--port-offset`, with which commands
/// therefore reach the other gateways.
const STEP: u16 = 10;

/// A busy machine must not make a member suspect. A dead one refuses a probe at once.
const PROBE_TIMEOUT: (&str, &str) = ("cluster.membership.probe_timeout", "2s");
/// With the usual fanout of 2, the news of a leader can miss a gateway until its next sync.
const BROKER_DEFAULTS: [(&str, &str); 2] =
    [PROBE_TIMEOUT, ("cluster.membership.gossip_fanout", "12")];
/// How long a gateway still lists a member that does not respond.
pub(super) const FAILURE_TIMEOUT: &str = "cluster.membership.failure_timeout";
/// The short intervals let the map and `beegate status` show a fault within seconds.
const GATEWAY_DEFAULTS: [(&str, &str); 7] = [
    PROBE_TIMEOUT,
    ("cluster.membership.probe_interval", "100ms"),
    ("cluster.membership.broadcast_updates", "true"),
    (FAILURE_TIMEOUT, "1s"),
    ("fleet.cluster_id", "dev"),
    ("fleet.load_interval", "1s"),
    ("drain.delay", "1s"),
];

/// Configuration keys with their values.
pub(super) type Settings = Vec<(&'static str, String)>;

/// The id under which a member appears among the peers of another.
pub(super) fn member_id(Name { role, id }: Name) -> String {
    match role {
        Role::Broker => id.to_string(),
        Role::Gateway => format!("gateway-{id}"),
    }
}

/// A member's ports by key. Where the configuration has 0, the member picks a free one.
pub(super) fn ports(config: &Config, name: Name) -> Result<BTreeMap<String, u16>, String> {
    let command = config.broker.command_port;
    let ports: &[(&str, u16, u16)] = match name.role {
        Role::Broker => &[
            ("broker.command_port", command, 0),
            ("broker.internal_port", config.broker.internal_port, 0),
            ("grpc.port", command, 2),
            ("rest.port", command, 3),
            ("monitoring.port", command, 4),
            ("admin.port", command, 5),
        ],
        Role::Gateway => &[
            ("grpc.port", config.grpc.port, 0),
            ("rest.port", config.rest.port, 0),
            ("monitoring.port", config.monitoring.port, 0),
            ("admin.port", config.admin.port, 0),
        ],
    };
    let shifted = ports.iter().map(|&(key, first, offset)| {
        let port = if first == 0 { Some(0) } else { first.checked_add(name.id * STEP + offset) };
        Ok((key.to_owned(), port.ok_or(format!("`{key}` of {name} would be out of range"))?))
    });
    shifted.collect()
}

/// Whether survivors take over partitions. They do unless the user has switched it off.
pub(super) fn has_failover(loaded: &Loaded) -> bool {
    loaded.config.broker.failover || !loaded.is_set("broker.failover")
}

/// The settings of a broker. The first to start finds `brokers` without addresses.
pub(super) fn broker(loaded: &Loaded, data: &Path, id: u16, brokers: &[Urls]) -> Settings {
    let config = &loaded.config;
    let contact_points = contact_points(brokers);
    let seed = if contact_points.is_empty() { config.broker.seed.clone() } else { String::new() };
    let mut modules = config.log.modules.clone();
    let quiet = ["beegate_actors=error", "beegate_admin=error", "beegate_api=error"];
    modules.extend(quiet.map(str::to_owned));
    let mut settings = unless_set(loaded, &BROKER_DEFAULTS);
    settings.extend([
        ("broker.node_id", id.to_string()),
        ("broker.cluster_size", brokers.len().to_string()),
        ("broker.contact_points", contact_points),
        ("broker.data", data.display().to_string()),
        ("broker.failover", has_failover(loaded).to_string()),
        ("broker.seed", seed),
        // The gateway in a broker's process is not for clients, and would repeat every warning.
        ("grpc.host", config.broker.host.clone()),
        ("rest.host", config.broker.host.clone()),
        ("monitoring.host", config.broker.host.clone()),
        ("cluster.member_id", String::new()),
        ("fleet.cluster_id", String::new()),
        ("threads.data", "1".to_owned()),
        ("log.modules", modules.join(",")),
    ]);
    settings
}

/// The settings of a gateway in front of these brokers.
pub(super) fn gateway(loaded: &Loaded, data: &Path, name: Name, brokers: &[Urls]) -> Settings {
    let config = &loaded.config;
    let mut settings = unless_set(loaded, &GATEWAY_DEFAULTS);
    settings.extend([
        ("broker.enabled", "false".to_owned()),
        ("cluster.initial_contact_points", contact_points(brokers)),
        ("cluster.host", config.broker.host.clone()),
        ("cluster.port", "0".to_owned()),
        ("cluster.advertised_host", String::new()),
        ("cluster.advertised_port", "0".to_owned()),
        ("cluster.member_id", String::new()),
        ("fleet.member_id", member_id(name)),
        ("broker.seed", String::new()),
        // `--camunda` implies this only in a process that has the broker.
        ("rest.reject_unknown_fields", config.rest.reject_unknown_fields.as_str().to_owned()),
    ]);
    // The address of the broker's searches would imply mode `cluster`.
    if config.authentication.implied() == Some(ImpliedBy::Development) {
        settings.push(("authentication.mode", "none".to_owned()));
    }
    if let [Urls { rest: Some(rest), .. }] = brokers {
        settings.push(("rest.reads_from", rest.clone()));
        let backlog = &config.workers.backlog;
        if backlog.user.is_empty() && backlog.client_id.is_empty() {
            settings.extend(unless_set(loaded, &[("workers.backlog.anonymous", "true")]));
        }
    } else {
        settings.push(("broker.cluster_size", brokers.len().to_string()));
        // For the documents.
        settings.push(("broker.data", data.display().to_string()));
    }
    settings
}

fn unless_set(loaded: &Loaded, defaults: &[(&'static str, &str)]) -> Settings {
    let unset = defaults.iter().filter(|(key, _)| !loaded.is_set(key));
    unset.map(|&(key, value)| (key, value.to_owned())).collect()
}

fn contact_points(brokers: &[Urls]) -> String {
    brokers.iter().filter_map(|urls| urls.internal.as_deref()).collect::<Vec<_>>().join(",")
}
