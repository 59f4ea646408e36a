//! The checks that change nothing.

use http::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use tonic::Code;

use super::gateway::{Gateway, grpc_failure, rest_failure, status_of};
use super::report::{Outcome, fail, pass, skip, warn};
use super::search::SEARCH;
use crate::commands::status::Status;
use crate::output::listed;
use beegate_auth::core::current_user::CurrentUser;
use beegate_model::{ErrorCause, Release};
use beegate_operations::Rest as _;
use beegate_proto::gateway::partition::PartitionBrokerRole;
use beegate_proto::gateway::{TopologyRequest, TopologyResponse};
use beegate_rest_model::items::{Definition, Item as _, Page};

/// The first release whose REST API always has searches.
const ORCHESTRATION: Release = Release::V8_8;

fn release(version: &str) -> Option<Release> {
    let mut numbers = version.split(['.', '-']).map(str::parse);
    Some(Release::new(numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// The release and version string of the oldest broker that leads a partition.
fn oldest_leader(topology: &TopologyResponse) -> Option<(Release, &str)> {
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
    let known = topology.brokers.len();
    let size = topology.cluster_size;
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
    let first = Release::OLDEST;
    let last = Release::SUPPORTED;
    Ok(if release(&topology.gateway_version).is_none_or(|gateway| gateway < oldest) {
        let cure = "clients switch newer features off: upgrade the gateway, or unset \
                    compatibility.exact";
        warn(detail, cure)
    } else if !(first..=last).contains(&oldest) {
        let supported = format!("beegate supports brokers {first} to {last}");
        warn(detail, format!("{supported}: confirm with --run-process that these work"))
    } else {
        pass(detail)
    })
}

/// What identifies a cluster in the topology of the REST API.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RestTopology {
    partitions_count: i32,
    cluster_id: Option<String>,
    brokers: Option<Vec<Broker>>,
}

#[derive(Deserialize)]
struct Broker {
    host: String,
    port: i32,
}

/// REST accepts the caller and shows the same cluster as gRPC.
pub(super) async fn rest(gateway: &Gateway, topology: &TopologyResponse) -> Outcome {
    let path = topology_path(topology);
    let refused = |error| gateway.with_token(rest_failure(&format!("GET {path}"), &error));
    let request = gateway.request(Method::GET, path);
    let shown: RestTopology = gateway.json(request, String::new()).await.map_err(refused)?;
    let count = shown.partitions_count;
    let cure = "pass the same gateway with --address and --rest-address";
    if count != topology.partitions_count {
        let cause = format!("REST shows {count} partitions, gRPC {}", topology.partitions_count);
        return Err(fail(cause, cure));
    }
    if is_another_cluster(&shown, topology) {
        return Err(fail("REST and gRPC show different clusters", cure));
    }
    Ok(pass(format!("{} shows the same {count} partitions", gateway.rest_base)))
}

/// Whether the topology that REST has `shown` has another cluster id, or only other brokers.
fn is_another_cluster(shown: &RestTopology, topology: &TopologyResponse) -> bool {
    let id = shown.cluster_id.as_deref().unwrap_or_default();
    let other_id = !id.is_empty() && !topology.cluster_id.is_empty() && id != topology.cluster_id;
    let brokers = shown.brokers.as_deref().unwrap_or_default();
    let is_shared = |broker: &Broker| {
        topology.brokers.iter().any(|known| broker.host == known.host && broker.port == known.port)
    };
    let comparable = !brokers.is_empty() && !topology.brokers.is_empty();
    other_id || (comparable && !brokers.iter().any(is_shared))
}

fn topology_path(topology: &TopologyResponse) -> &'static str {
    if predates(topology, Release::V8_6) { "/v1/topology" } else { "/v2/topology" }
}

/// Calls without credentials are rejected.
pub(super) async fn authentication(gateway: &Gateway, topology: &TopologyResponse) -> Outcome {
    let mut open = Vec::new();
    match gateway.call(gateway.with_caller(None).grpc().topology(TopologyRequest {})).await {
        Ok(_) => open.push("gRPC"),
        Err(status) if matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied) => {}
        Err(status) => return Err(grpc_failure("Topology without credentials", &status)),
    }
    let path = topology_path(topology);
    match gateway.http.successful(gateway.anonymous(Method::GET, path), String::new()).await {
        Ok(_) => open.push("REST"),
        // An authenticating proxy may redirect to its login page.
        Err(error) if matches!(status_of(&error), Some(300..=399 | 401 | 403)) => {}
        Err(error) => return Err(rest_failure(&format!("GET {path} without credentials"), &error)),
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
    let user = match gateway.get::<CurrentUser>("authentication/me").await {
        Ok(user) => Some(user).filter(|user| !user.is_anonymous()),
        // The same credentials passed the `rest` check: the API is open and has no current user.
        Err(error) if status_of(&error) == Some(401) => None,
        Err(error) if error.is_not_found() => {
            return Ok(skip("/v2/authentication/me needs 8.8 or later, with secondary storage"));
        }
        Err(error) => return Err(rest_failure("GET /v2/authentication/me", &error)),
    };
    Ok(match (user, gateway.has_credentials()) {
        (None, false) => pass("anonymous"),
        (None, true) => fail(
            "the credentials are ignored: the caller is anonymous",
            "set authentication.mode on the gateway; brokers skip all checks for anonymous callers",
        ),
        (Some(user), _) => {
            let lists =
                [("tenants", Some(user.tenants())), ("roles", user.roles), ("groups", user.groups)];
            let mut detail = user.username.unwrap_or("a client without a user name".to_owned());
            for (field, ids) in lists {
                if let Some(ids) = ids.filter(|ids| !ids.is_empty()) {
                    detail += &format!("; {field}: {}", ids.join(", "));
                }
            }
            pass(detail)
        }
    })
}

/// Whether the caller certainly has all permissions. Brokers check the permission to delete a
/// resource only once it exists, which is too late to try.
pub(super) async fn is_unrestricted(gateway: &Gateway, topology: &TopologyResponse) -> bool {
    match gateway.get::<CurrentUser>("authentication/me").await {
        _ if predates(topology, ORCHESTRATION) => true,
        Ok(user) if user.roles.iter().flatten().any(|role| role == "admin") => true,
        Ok(user) => !gateway.has_credentials() && user.is_anonymous(),
        Err(error) => !gateway.has_credentials() && matches!(status_of(&error), Some(401 | 404)),
    }
}

/// A search reaches the cluster's secondary storage.
pub(super) async fn reads(gateway: &Gateway, topology: &TopologyResponse) -> Outcome {
    // The JVM gateway ignores the parameter. If this call fails, the search reports the cause.
    if let Ok(shown) = gateway.get::<RestTopology>("topology?source=reads_from").await
        && is_another_cluster(&shown, topology)
    {
        let cure =
            "set rest.reads_from on the gateway to the REST API of the cluster that it has joined";
        return Err(fail("searches go to another cluster than commands", cure));
    }
    let query = json!({"page": {"limit": 1}});
    let error = match gateway.post::<Page<IgnoredAny>>(Definition::PATH, query).await {
        Ok(Page { page, .. }) => {
            return Ok(pass(format!("a search finds {} process definitions", page.total_items)));
        }
        Err(error) => error,
    };
    let mut failure = gateway.with_token(rest_failure(SEARCH, &error));
    match status_of(&error) {
        Some(403..=405) if predates(topology, ORCHESTRATION) => {
            return Ok(skip("brokers before 8.8 have no search API"));
        }
        Some(403) if error.cause() == Some(ErrorCause::SeveralEmbeddedBrokers) => {
            return Ok(skip("several embedded brokers have no search"));
        }
        // Camunda's words. An empty `rest.reads_from` is the gateway's fault, and fails.
        Some(403) if failure.detail.contains("requires a secondary storage") => {
            return Ok(skip("the cluster runs without secondary storage, so it has no searches"));
        }
        Some(401) => {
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
