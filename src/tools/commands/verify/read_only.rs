//! The checks that change nothing.

use http::{Method, StatusCode};
use serde_json::Value;
use tonic::Code;

use super::gateway::{Gateway, body, grpc_failure, rest_failure};
use super::report::{Outcome, fail, pass, skip, warn};
use super::search::PATH;
use crate::commands::status::Status;
use crate::output::listed;
use beegate_proto::gateway::partition::PartitionBrokerRole;
use beegate_proto::gateway::{TopologyRequest, TopologyResponse};

/// Major and minor version.
pub(super) type Release = (u32, u32);

/// The broker releases that beegate supports.
const SUPPORTED: std::ops::RangeInclusive<Release> = (8, 5)..=(8, 10);
/// The first release whose REST API always has searches.
const ORCHESTRATION: Release = (8, 8);

fn release(version: &str) -> Option<Release> {
    let mut numbers = version.split(['.', '-']).map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// The release and version string of the oldest broker that leads a partition.
pub(super) fn oldest_leader(topology: &TopologyResponse) -> Option<(Release, &str)> {
    let leaders = topology.brokers.iter().filter(|broker| {
        broker.partitions.iter().any(|partition| partition.role() == PartitionBrokerRole::Leader)
    });
    leaders.filter_map(|broker| Some((release(&broker.version)?, broker.version.as_str()))).min()
}

/// Whether the cluster is known to be older than `release`.
pub(super) fn predates(topology: &TopologyResponse, release: Release) -> bool {
    oldest_leader(topology).is_some_and(|(oldest, _)| oldest < release)
}

/// Every partition has a healthy leader, and no broker is missing.
pub(super) fn topology(topology: &TopologyResponse) -> Outcome {
    let (known, size) = (topology.brokers.len(), topology.cluster_size);
    if known == 0 {
        let cure = "check cluster.initial_contact_points and cluster.name, and that the brokers can \
                    reach the gateway's cluster port; /ready on its monitoring port gives the reason";
        return Err(fail("the gateway knows no broker", cure));
    }
    let unhealthy = Status::new("", topology).unhealthy_partitions();
    if !unhealthy.is_empty() {
        let cure = "`beegate status` shows the replicas; check the logs of their brokers";
        return Err(fail(format!("no healthy leader for partition {}", listed(&unhealthy)), cure));
    }
    let count = topology.partitions_count;
    let detail = format!("{known} of {size} brokers, {count} partitions with a healthy leader");
    Ok(match i32::try_from(known).is_ok_and(|known| known < size) {
        true => warn(detail, "start the missing brokers, or check that the gateway can reach them"),
        false => pass(detail),
    })
}

/// The gateway reports the brokers' release. Tools enable features by it.
pub(super) fn version(topology: &TopologyResponse) -> Outcome {
    let Some((oldest, version)) = oldest_leader(topology) else {
        return Ok(skip("no leader reports a version"));
    };
    let detail = format!("gateway {}, oldest leader {version}", topology.gateway_version);
    Ok(if release(&topology.gateway_version).is_none_or(|gateway| gateway < oldest) {
        let cure = "clients switch newer features off: upgrade the gateway, or unset \
                    compatibility.exact";
        warn(detail, cure)
    } else if !SUPPORTED.contains(&oldest) {
        warn(
            detail,
            "beegate supports brokers 8.5 to 8.10: confirm with --run-process that these work",
        )
    } else {
        pass(detail)
    })
}

/// REST accepts the caller and shows the same cluster as gRPC.
pub(super) async fn rest(gateway: &Gateway, topology: &TopologyResponse) -> Outcome {
    let path = topology_path(topology);
    let response = gateway.get(path).await?;
    let shown = body(&response);
    let Some(count) = shown["partitionsCount"].as_i64() else {
        return Err(rest_failure(&format!("GET {path}"), &response));
    };
    let cure = "pass the same gateway with --address and --rest-address";
    if count != i64::from(topology.partitions_count) {
        let cause = format!("REST shows {count} partitions, gRPC {}", topology.partitions_count);
        return Err(fail(cause, cure));
    }
    if is_another_cluster(&shown, topology) {
        return Err(fail("REST and gRPC show different clusters", cure));
    }
    Ok(pass(format!("{} shows the same {count} partitions", gateway.rest_base)))
}

/// Whether the topology that REST has `shown` has another cluster id, or only other brokers.
fn is_another_cluster(shown: &Value, topology: &TopologyResponse) -> bool {
    let id = shown["clusterId"].as_str().unwrap_or_default();
    let other_id = !id.is_empty() && !topology.cluster_id.is_empty() && id != topology.cluster_id;
    let brokers = shown["brokers"].as_array().map(Vec::as_slice).unwrap_or_default();
    let is_shared = |broker: &Value| {
        topology
            .brokers
            .iter()
            .any(|known| broker["host"] == known.host && broker["port"] == known.port)
    };
    let comparable = !brokers.is_empty() && !topology.brokers.is_empty();
    other_id || (comparable && !brokers.iter().any(is_shared))
}

fn topology_path(topology: &TopologyResponse) -> &'static str {
    if predates(topology, (8, 6)) { "/v1/topology" } else { "/v2/topology" }
}

/// Calls without credentials are rejected.
pub(super) async fn authentication(gateway: &Gateway, topology: &TopologyResponse) -> Outcome {
    let mut open = Vec::new();
    match gateway.call(gateway.grpc_with(None).topology(TopologyRequest {})).await {
        Ok(_) => open.push("gRPC"),
        Err(status) if matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied) => {}
        Err(status) => return Err(grpc_failure("Topology without credentials", &status)),
    }
    let path = topology_path(topology);
    let response = gateway.send(gateway.anonymous(Method::GET, path), "").await?;
    match response.status().as_u16() {
        200 => open.push("REST"),
        // An authenticating proxy may redirect to its login page.
        300..=399 | 401 | 403 => {}
        _ => return Err(rest_failure(&format!("GET {path} without credentials"), &response)),
    }
    if open.is_empty() {
        return Ok(pass("calls without credentials are rejected"));
    }
    let cause = format!("calls without credentials are accepted over {}", open.join(" and "));
    let cure = "unless that is intended, set authentication.mode on the gateway (\"cluster\" for a \
                secured cluster)";
    // Whoever passes credentials expects them to be required.
    Ok(if gateway.has_credentials() { fail(cause, cure) } else { warn(cause, cure) })
}

/// Who the gateway takes the caller for.
pub(super) async fn identity(gateway: &Gateway) -> Outcome {
    let response = gateway.get("/v2/authentication/me").await?;
    let user = body(&response);
    let name = user["username"].as_str();
    let anonymous = match response.status() {
        StatusCode::OK if user.is_object() => name == Some("anonymous"),
        // The same credentials passed the `rest` check: the API is open and has no current user.
        StatusCode::UNAUTHORIZED => true,
        StatusCode::NOT_FOUND => {
            return Ok(skip("/v2/authentication/me needs 8.8 or later, with secondary storage"));
        }
        _ => return Err(rest_failure("GET /v2/authentication/me", &response)),
    };
    Ok(match (anonymous, gateway.has_credentials()) {
        (true, false) => pass("anonymous"),
        (true, true) => fail(
            "the credentials are ignored: the caller is anonymous",
            "set authentication.mode on the gateway; brokers skip all checks for anonymous callers",
        ),
        (false, _) => {
            let mut detail = name.unwrap_or("a client without a user name").to_owned();
            for field in ["tenants", "roles", "groups"] {
                let items = user[field].as_array().into_iter().flatten();
                let ids: Vec<_> = items.filter_map(id).collect();
                if !ids.is_empty() {
                    detail += &format!("; {field}: {}", ids.join(", "));
                }
            }
            pass(detail)
        }
    })
}

fn id(item: &Value) -> Option<&str> {
    item.as_str().or(item["tenantId"].as_str())
}

/// A search reaches the cluster's secondary storage.
pub(super) async fn reads(gateway: &Gateway, topology: &TopologyResponse) -> Outcome {
    let response = gateway.post(PATH, r#"{"page":{"limit":1}}"#).await?;
    let result = body(&response);
    let mut failure = rest_failure(&format!("POST {PATH}"), &response);
    match response.status().as_u16() {
        200 if result["items"].is_array() => {
            let total = result["page"]["totalItems"].as_u64().unwrap_or_default();
            return Ok(pass(format!("a search finds {total} process definitions")));
        }
        403..=405 if predates(topology, ORCHESTRATION) => {
            return Ok(skip("brokers before 8.8 have no search API"));
        }
        401 => {
            let cure = "the gateway accepts the credentials but the cluster does not: use \
                        authentication.mode = \"cluster\", or the same users or issuer on both";
            failure.cure = Some(cure.to_owned());
        }
        _ => {}
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use super::super::report::{Finding, Verdict};
    use super::*;
    use beegate_proto::gateway::{BrokerInfo, Partition};

    /// One broker for each version, each leading one partition.
    fn cluster(gateway: &str, leaders: &[&str]) -> TopologyResponse {
        let broker = |(partition_id, version): (i32, &&str)| BrokerInfo {
            version: (*version).to_owned(),
            partitions: vec![Partition { partition_id, ..Partition::default() }],
            ..BrokerInfo::default()
        };
        let count = i32::try_from(leaders.len()).expect("a few");
        TopologyResponse {
            brokers: (1..).zip(leaders).map(broker).collect(),
            cluster_size: count,
            partitions_count: count,
            gateway_version: gateway.to_owned(),
            ..TopologyResponse::default()
        }
    }

    fn finding(outcome: Outcome) -> Finding {
        outcome.unwrap_or_else(|finding| finding)
    }

    #[test]
    fn the_gateway_version_is_compared_with_the_oldest_leader() {
        let verdict = |gateway, leaders| finding(version(&cluster(gateway, leaders))).status;
        assert_eq!(verdict("8.9.0", &["8.10.0-alpha5", "8.9.3"]), Verdict::Pass);
        assert_eq!(verdict("8.9.0", &["8.10.0"]), Verdict::Warn);
        assert_eq!(verdict("8.11.0", &["8.11.0"]), Verdict::Warn);
        assert_eq!(verdict("8.6.0", &[]), Verdict::Skip);
    }

    #[test]
    fn missing_leaders_fail_and_missing_brokers_warn() {
        let healthy = cluster("8.8.0", &["8.8.0", "8.8.0"]);
        assert_eq!(finding(topology(&healthy)).status, Verdict::Pass);
        let short = TopologyResponse { cluster_size: 3, ..healthy.clone() };
        assert_eq!(finding(topology(&short)).status, Verdict::Warn);
        let leaderless = finding(topology(&TopologyResponse { partitions_count: 3, ..healthy }));
        assert_eq!(leaderless.status, Verdict::Fail);
        assert_eq!(leaderless.detail, "no healthy leader for partition 3");
        let alone = finding(topology(&cluster("8.6.0", &[])));
        assert!(alone.cure.expect("a cure").contains("cluster.initial_contact_points"));
    }
}
