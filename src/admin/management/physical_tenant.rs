//! Refuses an operation that would reach other physical tenants than its request means.
//!
//! From 8.10 on, `physicalTenant` limits an operation to one of them. beegate's requests to the
//! brokers cannot name one, so each reaches either `default` or all.

use actix_web::web::Query;
use serde::Deserialize;

use super::response::Refused;
use beegate_model::DEFAULT_PHYSICAL_TENANT;
use beegate_model::management::{ConfigurationRequest, ManagementOperation};

const PARAMETER: &str = "physicalTenant";

/// Which physical tenants an operation reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reach {
    /// Camunda has no such parameter for it.
    Cluster,
    /// Only `default`, as in Camunda if the request names none.
    Default,
    /// Only `default`, where Camunda reaches all if the request names none.
    DefaultInsteadOfAll,
    All,
}

fn reach(operation: &ManagementOperation) -> Reach {
    use {ConfigurationRequest as Request, ManagementOperation as Operation};
    match operation {
        Operation::TakeBackup(_)
        | Operation::BackupStatus(_)
        | Operation::ListBackups
        | Operation::DeleteBackup(_)
        | Operation::SetFlowControl(_) => Reach::DefaultInsteadOfAll,
        Operation::Exporting(_)
        | Operation::Configuration(
            Request::DisableExporter { .. } | Request::EnableExporter { .. },
        ) => Reach::All,
        Operation::BanInstance(_)
        | Operation::FlowControl
        | Operation::Configuration(
            Request::Query
            | Request::JoinPartition { .. }
            | Request::LeavePartition { .. }
            | Request::ScaleCluster { .. }
            | Request::PatchCluster { .. },
        ) => Reach::Default,
        Operation::Rebalance | Operation::Configuration(_) => Reach::Cluster,
    }
}

/// Spring's own endpoints also take their parameters from the body.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Body {
    physical_tenant: String,
}

/// Whether the request names `default`. Ignoring another name would reach the wrong tenant.
pub(crate) fn names_default(query: &str, body: &[u8]) -> Result<bool, Refused> {
    let parameters = Query::<Vec<(String, String)>>::from_query(query);
    let parameters = parameters.map_err(|error| Refused::bad(error.to_string()))?.into_inner();
    let mut names = Vec::new();
    for (parameter, value) in parameters {
        if parameter == PARAMETER {
            names.push(value);
        }
    }
    if let Ok(Body { physical_tenant }) = serde_json::from_slice(body)
        && body.trim_ascii_start().starts_with(b"{")
    {
        names.push(physical_tenant);
    }
    names.retain(|name| !name.is_empty());
    if names.iter().any(|name| name != DEFAULT_PHYSICAL_TENANT) {
        return Err(Refused::NotSupported(
            "Selecting a physical tenant is not supported. Use this path on a broker's management \
             port",
        ));
    }
    Ok(!names.is_empty())
}

/// `has_others` is whether the cluster has physical tenants besides `default`.
pub(super) fn check(
    operation: &ManagementOperation,
    query: &str,
    body: &[u8],
    has_others: bool,
) -> Result<(), Refused> {
    let reach = reach(operation);
    if reach == Reach::Cluster {
        return Ok(());
    }
    match (reach, names_default(query, body)?) {
        (Reach::DefaultInsteadOfAll, false) if has_others => Err(Refused::NotSupported(
            "The cluster has several physical tenants, and this gateway would reach only 'default'. \
             Use this path on a broker's management port, or add physicalTenant=default",
        )),
        (Reach::All, true) if has_others => Err(Refused::NotSupported(
            "The cluster has several physical tenants, and this gateway would change all of them. \
             Use this path on a broker's management port, or omit physicalTenant",
        )),
        _ => Ok(()),
    }
}
