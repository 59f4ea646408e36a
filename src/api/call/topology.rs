//! Parts of the topology that gRPC, REST and the admin port derive from the cluster view.

use beegate_model::{BrokerView, ClusterView, Release};

/// The version of the JVM gateway that `compatibility.exact` imitates.
const EXACT_VERSION: &str = "8.6.0";

/// The version reported as `gatewayVersion`. Clients enable features by it, and a feature works only
/// if every leader supports it. A version that clients could not parse counts as the newest, as
/// everywhere else.
pub fn gateway_version(cluster: &ClusterView, is_exact: bool) -> &str {
    match cluster.cluster_version().filter(|_| !is_exact) {
        None => EXACT_VERSION,
        Some(version) if numbers(version).is_some() => version,
        Some(_) => Release::SUPPORTED_VERSION,
    }
}

/// Major, minor and patch number of a version such as `8.10.0-alpha5`.
fn numbers(version: &str) -> Option<[u32; 3]> {
    let numbers = version.split(['-', '+']).next()?.split('.').map(|number| number.parse().ok());
    numbers.collect::<Option<Vec<u32>>>()?.try_into().ok()
}

/// The broker's member id: its node id, prefixed with `<zone>_` in a zone-aware cluster.
pub(crate) fn broker_id(cluster: &ClusterView, broker: &BrokerView) -> String {
    let mut members = cluster.members.iter();
    let member = members.find(|it| it.is_broker && it.address == broker.internal_address);
    member.map_or_else(|| broker.id.node().to_string(), |member| member.id.to_string())
}

/// The zone in a [`broker_id`]; empty if there is none.
pub(crate) fn zone(broker_id: &str) -> &str {
    broker_id.rsplit_once('_').map_or("", |(zone, _)| zone)
}

#[cfg(test)]
mod tests {
    use super::super::tests::cluster_of;
    use super::*;

    #[test]
    fn gateway_version_follows_the_oldest_leader() {
        for (leaders, expected) in [
            (&["8.10.0", "8.9.12", "8.9.3"][..], "8.9.3"),
            (&["8.10.0-alpha5"], "8.10.0-alpha5"),
            (&["8.5.8", "8.6.0"], "8.5.8"),
            (&["development"], Release::SUPPORTED_VERSION),
            (&[], "8.6.0"),
        ] {
            assert_eq!(gateway_version(&cluster_of(leaders), false), expected);
            assert_eq!(gateway_version(&cluster_of(leaders), true), "8.6.0");
        }
    }

    #[test]
    fn followers_count_only_while_there_is_no_leader() {
        let mut cluster = cluster_of(&["8.8.1", "8.9.0"]);
        cluster.partitions[0].leader = None;
        assert_eq!(gateway_version(&cluster.clone(), false), "8.9.0");
        cluster.partitions[1].leader = None;
        assert_eq!(gateway_version(&cluster, false), "8.8.1");
    }
}
