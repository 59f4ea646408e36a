//! `/v2/status` and `/cluster/v2/status`: whether commands can be processed through this gateway.

use actix_web::HttpResponse;
use serde_json::json;

use super::super::frontend::Frontend;
use beegate_actors::gateway::Gateway;
use beegate_model::{PartitionHealth, PartitionRole};

/// The status of the default physical tenant.
pub(in crate::http) fn of_default(frontend: &Frontend) -> HttpResponse {
    if is_healthy(frontend, &frontend.gateway) {
        HttpResponse::NoContent().finish()
    } else {
        HttpResponse::ServiceUnavailable().finish()
    }
}

/// The status of all physical tenants together. It is public, so it names none of them.
pub(in crate::http) fn of_cluster(frontend: &Frontend) -> HttpResponse {
    let gateway = &frontend.gateway;
    let names = gateway.physical_tenants();
    let others = names.iter().skip(1).filter_map(|name| gateway.for_physical_tenant(name));
    let all = others.chain([gateway.clone()]);
    let (mut response, status) = match all.filter(|one| is_healthy(frontend, one)).count() {
        0 => (HttpResponse::ServiceUnavailable(), "DOWN"),
        healthy if healthy < names.len() => (HttpResponse::Ok(), "DEGRADED"),
        _ => (HttpResponse::Ok(), "HEALTHY"),
    };
    response.json(json!({ "status": status }))
}

/// Whether the cluster configuration has arrived, and some partition has a healthy leader.
fn is_healthy(frontend: &Frontend, gateway: &Gateway) -> bool {
    let view = gateway.view();
    let mut replicas = view.brokers.iter().flat_map(|broker| &broker.replicas);
    !view.awaits_configuration
        && replicas.any(|replica| {
            replica.role == PartitionRole::Leader && replica.health == PartitionHealth::Healthy
        })
        && !gateway.lacks_authentication_mode()
        && (view.doubted_leaders.is_empty() || gateway.command_path().is_open)
        // Balancers use the status as the health check of the REST port.
        && !frontend.lifecycle.is_draining()
}
