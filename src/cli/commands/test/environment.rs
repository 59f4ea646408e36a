//! The variables that lead a command's clients to the broker of the test, and to no other.

use std::process::Command;

use super::broker::Addresses;
use crate::client::connection_variables;
use crate::project::models;

/// The beginnings of further variables that lead a client to a cluster.
const OTHER_CLUSTER: [&str; 15] = [
    "CAMUNDA_CLIENT_AUTH_",
    "CAMUNDA_CLIENT_CLOUD_",
    "CAMUNDA_CLIENT_GRPC_ADDRESS",
    "CAMUNDA_CLIENT_REST_ADDRESS",
    "CAMUNDA_CLIENT_ZEEBE_BASE",
    "CAMUNDA_CLIENT_ZEEBE_GATEWAY",
    "CAMUNDA_CLIENT_ZEEBE_GRPC",
    "CAMUNDA_CLIENT_ZEEBE_REST",
    "CAMUNDA_CLUSTER_",
    "ZEEBE_CLIENT_BROKER_",
    "ZEEBE_CLIENT_CLOUD_",
    "ZEEBE_CLIENT_CONNECTION",
    "ZEEBE_GATEWAY_ADDRESS",
    "ZEEBE_HOST",
    "ZEEBE_PORT",
];

/// Sets the variables that Camunda's test libraries, SDKs and c8ctl read.
pub(super) fn connect(command: &mut Command, addresses: &Addresses, monitoring: &str) {
    // They could send the tests, or their credentials, to a real cluster.
    connection_variables().for_each(|name| _ = command.env_remove(name));
    for (name, _) in std::env::vars_os() {
        if OTHER_CLUSTER.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    for component in ["CONSOLE", "OPERATE", "OPTIMIZE", "TASKLIST"] {
        command.env_remove(format!("CAMUNDA_{component}_BASE_URL"));
    }
    let Addresses { grpc, rest, .. } = addresses;
    let grpc_url = format!("http://{grpc}");
    command.envs([
        ("CAMUNDA_RUNTIME_MODE", "REMOTE".to_owned()),
        ("CAMUNDA_MONITORING_API_ADDRESS", monitoring.to_owned()),
        ("CAMUNDA_BASE_URL", format!("{rest}/v2")),
        ("CAMUNDA_PROCESSTEST_RUNTIMEMODE", "remote".to_owned()),
        ("CAMUNDA_PROCESSTEST_REMOTE_CAMUNDAMONITORINGAPIADDRESS", monitoring.to_owned()),
        ("CAMUNDA_PROCESSTEST_REMOTE_CLIENT_GRPCADDRESS", grpc_url.clone()),
        ("CAMUNDA_PROCESSTEST_REMOTE_CLIENT_RESTADDRESS", rest.clone()),
        ("CAMUNDA_CLIENT_GRPCADDRESS", grpc_url.clone()),
        ("CAMUNDA_CLIENT_RESTADDRESS", rest.clone()),
        ("CAMUNDA_GRPC_ADDRESS", grpc_url.clone()),
        ("CAMUNDA_REST_ADDRESS", rest.clone()),
        ("CAMUNDA_AUTH_STRATEGY", "NONE".to_owned()),
        // The JavaScript SDK warns about this and the insecure flag, but a worker may read them itself.
        ("ZEEBE_ADDRESS", grpc.clone()),
        // The JavaScript SDK accepts no other scheme.
        ("ZEEBE_GRPC_ADDRESS", format!("grpc://{grpc}")),
        ("ZEEBE_REST_ADDRESS", rest.clone()),
        ("ZEEBE_INSECURE_CONNECTION", "true".to_owned()),
        // The Spring starters before 8.8 would keep the addresses of the application's settings.
        ("CAMUNDA_CLIENT_ZEEBE_GRPCADDRESS", grpc_url.clone()),
        ("CAMUNDA_CLIENT_ZEEBE_RESTADDRESS", rest.clone()),
        ("CAMUNDA_CLIENT_ZEEBE_GATEWAYURL", grpc_url.clone()),
        ("CAMUNDA_CLIENT_ZEEBE_BASEURL", rest.clone()),
        ("ZEEBE_CLIENT_BROKER_GATEWAYADDRESS", grpc.clone()),
        ("ZEEBE_CLIENT_BROKER_GRPCADDRESS", grpc_url),
        ("ZEEBE_CLIENT_BROKER_RESTADDRESS", rest.clone()),
        ("ZEEBE_CLIENT_SECURITY_PLAINTEXT", "true".to_owned()),
    ]);
    // Up to 8.5, a cluster id wins over any address. From 8.8 on, the first variable counts as an
    // invalid mode unless there is another. That hides the application's own, so others get neither.
    if names_a_saas_cluster() {
        command.envs([("ZEEBE_CLIENT_CONNECTIONMODE", "ADDRESS"), ("CAMUNDA_CLIENT_MODE", "")]);
    }
}

/// Whether Spring settings below the working directory may have `zeebe.client.cloud.cluster-id`.
fn names_a_saas_cluster() -> bool {
    let entries = models::walker(".".as_ref()).build().flatten();
    let settings = entries.filter(|entry| {
        let name = entry.file_name().to_string_lossy();
        name.starts_with("application")
            && [".properties", ".yaml", ".yml"].iter().any(|end| name.ends_with(end))
    });
    settings.flat_map(|entry| std::fs::read(entry.path())).any(|content| {
        let text = String::from_utf8_lossy(&content).to_lowercase().replace(['-', '_'], "");
        ["zeebe", "cloud", "clusterid"].iter().all(|word| text.contains(word))
    })
}
