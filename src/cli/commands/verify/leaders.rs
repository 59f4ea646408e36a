//! Checks that commands reach the leader of every partition, without changing anything.

use futures::{StreamExt as _, stream};

use super::call::{self, Api};
use super::gateway::Gateway;
use super::read_only::predates;
use super::report::{Outcome, pass, warn};
use super::table::CANCEL;
use crate::output::listed;
use beegate_model::{Key, PartitionId, Release};
use beegate_proto::gateway::TopologyResponse;

const CONCURRENT_CALLS: usize = 32;

/// A key that nothing has: a partition counts its keys from 1.
pub(super) fn unused_key(partition: u16) -> String {
    Key::new(PartitionId(partition), 0).0.to_string()
}

/// The APIs that have commands. The REST API of 8.5 has only those for user tasks.
pub(super) fn apis(topology: &TopologyResponse, rest: bool) -> &'static [Api] {
    if rest && !predates(topology, Release::V8_6) { &[Api::Grpc, Api::Rest] } else { &[Api::Grpc] }
}

/// Brokers exempt a cancellation from backpressure, and look for its instance before permissions.
pub(super) async fn check(gateway: &Gateway, topology: &TopologyResponse, apis: &[Api]) -> Outcome {
    let count = u16::try_from(topology.partitions_count).unwrap_or_default();
    let mut accepted = false;
    for &api in apis {
        let probe = async |partition| {
            (
                partition,
                call::send(gateway, api, CANCEL, &call::keyed(&unused_key(partition))).await,
            )
        };
        let mut results = stream::iter(1..=count).map(probe).buffered(CONCURRENT_CALLS);
        let mut unreached = Vec::new();
        let mut cause = None;
        while let Some((partition, result)) = results.next().await {
            accepted |= result.is_ok();
            if let Some(error) = result.err().filter(|error| error.rejection().is_none()) {
                unreached.push(i32::from(partition));
                cause.get_or_insert(error);
            }
        }
        if let Some(error) = cause {
            let what = format!("a command over {} to partition {}", api.name(), listed(&unreached));
            return Err(call::failure(&what, &error));
        }
    }
    if accepted {
        let cure = "check that no proxy or mock responds in place of the brokers";
        return Ok(warn("a command for a key that cannot exist was accepted", cure));
    }
    let apis = Vec::from_iter(apis.iter().map(|api| api.name())).join(" and ");
    Ok(pass(format!("the leaders of all {count} partitions respond over {apis}")))
}
