//! `GET /attempts/{key}`: the attempts of a process instance, without asking the cluster for it.

use actix_web::web::Query;
use actix_web::{HttpRequest, HttpResponse};
use serde::Deserialize;

use super::responses::{bad_request, json};
use beegate_actors::gateway::Gateway;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, Key};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    physical_tenant: Option<String>,
}

pub(super) async fn list(request: &HttpRequest, gateway: &Gateway, key: &str) -> HttpResponse {
    match requested(request, gateway, key) {
        Ok((gateway, instance)) => json(&gateway.attempts(instance).await),
        Err(detail) => bad_request(request, &detail),
    }
}

/// The gateway of the physical tenant that a request names, and the instance.
fn requested(
    request: &HttpRequest,
    gateway: &Gateway,
    key: &str,
) -> Result<(Gateway, Key), String> {
    let Query(Parameters { physical_tenant }) =
        Query::from_query(request.query_string()).map_err(|error| error.to_string())?;
    let key = key.parse().map_err(|_| format!("'{key}' is not the key of a process instance"))?;
    let gateway = match physical_tenant.as_deref() {
        None | Some(DEFAULT_PHYSICAL_TENANT) => gateway.clone(),
        Some(name) => (gateway.for_physical_tenant(name))
            .ok_or_else(|| format!("the physical tenant '{name}' is unknown"))?,
    };
    Ok((gateway, Key(key)))
}
