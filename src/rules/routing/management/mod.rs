//! Selects the targets of a management operation and combines their responses (command-api §8,
//! cluster-protocol §5.4).
//!
//! These are pure functions over the cluster view, used by the management actor. Invariant: an
//! operation succeeds only if every target confirmed it.

mod backups;
mod error;
mod response;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub use error::{ManagementError, Refusal};
pub use response::{BrokerResponse, Target};

use beegate_model::management::{ConfigurationRequest, ManagementOperation, ManagementOutcome};
use beegate_model::{
    BrokerId, BrokerView, ClusterView, ErrorCode, MemberId, PartitionView, Release,
};

/// The coordinator to use before a configuration is known (cluster-protocol §5.4).
const FIRST_BROKER: &str = "0";

/// The current location of a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// `host:port`.
    pub address: String,
    /// The broker's id, unless the target is the coordinator.
    pub broker: Option<BrokerId>,
    /// The broker's release.
    pub release: Release,
}

/// Returns the targets, in the order in which their failures take precedence.
///
/// # Errors
/// If the known topology is insufficient for the operation. No request may be sent then.
pub fn targets(
    operation: &ManagementOperation,
    view: &ClusterView,
) -> Result<Vec<Target>, ManagementError> {
    match operation {
        ManagementOperation::Configuration(request) => {
            Ok(vec![Target::Coordinator(coordinator(request, view))])
        }
        ManagementOperation::Exporting(_) => {
            let partitions = all_partitions(view)?;
            partitions.iter().try_for_each(|partition| complete(partition, view))?;
            Ok(replicas(partitions))
        }
        ManagementOperation::SetFlowControl(_) => Ok(replicas(by_number(view))),
        ManagementOperation::Rebalance | ManagementOperation::FlowControl => {
            Ok(leaders(by_number(view)))
        }
        ManagementOperation::BanInstance(key) => {
            let partition = view.partition(key.partition_number());
            let partition = partition.ok_or(ManagementError::UnknownPartition(key.0))?;
            Ok(vec![Target::Leader(partition.id)])
        }
        // Without partitions there are no backups.
        ManagementOperation::ListBackups if view.partitions_count == 0 => Ok(Vec::new()),
        ManagementOperation::TakeBackup(_)
        | ManagementOperation::BackupStatus(_)
        | ManagementOperation::ListBackups
        | ManagementOperation::DeleteBackup(_) => Ok(leaders(all_partitions(view)?)),
    }
}

/// The coordinator, if exporting is part of the cluster configuration: all brokers run 8.10 or later.
pub fn exporting_coordinator(view: &ClusterView) -> Option<Target> {
    all_run_8_10(view).then(|| Target::Coordinator(coordinator(&ConfigurationRequest::Query, view)))
}

/// Returns the current location of a target.
///
/// # Errors
/// If it is currently unknown.
pub fn locate(target: &Target, view: &ClusterView) -> Result<Destination, ManagementError> {
    let at = |partition, id: BrokerId| {
        let broker = view.broker(id);
        let broker = broker.ok_or(ManagementError::NoBroker { partition, broker: id.0 })?;
        let address = broker.command_address.clone();
        let release = broker.release();
        Ok(Destination { address, broker: Some(id), release })
    };
    match target {
        Target::Coordinator(id) => {
            let member = view.members.iter().find(|member| member.id == *id);
            let address = member.map(|member| member.address.clone()).or_else(|| {
                let mut brokers = view.brokers.iter();
                let broker = brokers.find(|broker| broker.id.to_string() == id.as_str());
                broker.map(|broker| broker.internal_address.clone())
            });
            let address = address.ok_or_else(|| ManagementError::UnknownMember(id.clone()))?;
            let mut brokers = view.brokers.iter();
            let broker = brokers.find(|broker| broker.internal_address == address);
            let release = broker.map_or(Release::NEWEST, BrokerView::release);
            Ok(Destination { address, broker: None, release })
        }
        Target::Leader(partition) => {
            let leader = view.partition(i64::from(partition.0)).and_then(|known| known.leader);
            at(*partition, leader.ok_or(ManagementError::NoLeader(*partition))?)
        }
        Target::Replica(partition, broker) => at(*partition, *broker),
    }
}

/// Whether to retry after this failure, because the target provably did nothing and may soon be
/// reachable elsewhere. The JVM gateway retries only backup operations (command-api §3.6).
pub fn should_retry(operation: &ManagementOperation, failure: &ManagementError) -> bool {
    let mismatch = ErrorCode::PartitionLeaderMismatch;
    let repeats = matches!(
        operation,
        ManagementOperation::TakeBackup(_)
            | ManagementOperation::BackupStatus(_)
            | ManagementOperation::ListBackups
            | ManagementOperation::DeleteBackup(_)
    );
    repeats
        && match failure {
            ManagementError::NoLeader(_)
            | ManagementError::NoBroker { .. }
            | ManagementError::Unreachable(_) => true,
            ManagementError::Broker { code, .. } => *code == mismatch,
            _ => false,
        }
}

/// Combines the responses, which are in the order of the targets.
///
/// # Errors
/// The first failure, or an error derived from all responses together.
pub fn fold(
    operation: &ManagementOperation,
    responses: Vec<(Target, Result<BrokerResponse, ManagementError>)>,
) -> Result<ManagementOutcome, ManagementError> {
    let mut confirmed = Vec::with_capacity(responses.len());
    for (target, response) in responses {
        confirmed.push((target, response.map_err(|failure| explain(operation, failure))?));
    }
    match operation {
        ManagementOperation::TakeBackup(id) => backups::taken(*id, &confirmed),
        ManagementOperation::BackupStatus(id) => backups::status(*id, confirmed),
        ManagementOperation::ListBackups => Ok(backups::list(confirmed)),
        ManagementOperation::FlowControl => Ok(flow_control(confirmed)),
        ManagementOperation::Configuration(_) => {
            let outcome = confirmed.into_iter().find_map(|(_, response)| match response {
                BrokerResponse::Outcome(outcome) => Some(*outcome),
                _ => None,
            });
            outcome.ok_or_else(|| {
                ManagementError::Unreadable("the coordinator sent no outcome".to_owned())
            })
        }
        ManagementOperation::Exporting(_)
        | ManagementOperation::Rebalance
        | ManagementOperation::BanInstance(_)
        | ManagementOperation::SetFlowControl(_)
        | ManagementOperation::DeleteBackup(_) => Ok(ManagementOutcome::Done),
    }
}

/// Explains why brokers of 8.10 reject the requests for exporting that older ones need.
fn explain(operation: &ManagementOperation, failure: ManagementError) -> ManagementError {
    match (operation, failure) {
        (
            ManagementOperation::Exporting(_),
            ManagementError::Broker { code: ErrorCode::UnsupportedMessage, message },
        ) => ManagementError::Superseded(format!(
            "Exporting cannot be paused or resumed during an upgrade to 8.10, and only the older \
             brokers may have applied this request. Repeat it when all brokers are upgraded. \
             The broker responded: {message}"
        )),
        (_, failure) => failure,
    }
}

fn flow_control(responses: Vec<(Target, BrokerResponse)>) -> ManagementOutcome {
    let limits = responses.into_iter().filter_map(|(target, response)| match (target, response) {
        (Target::Leader(partition), BrokerResponse::FlowControl(json)) => Some((partition, json)),
        _ => None,
    });
    ManagementOutcome::FlowControl(limits.collect::<BTreeMap<_, _>>())
}

/// The coordinator for this change: the member with the smallest id. For a forced removal, only the
/// remaining members count.
fn coordinator(request: &ConfigurationRequest, view: &ClusterView) -> MemberId {
    let members = view.configured_members.iter();
    let remaining: Vec<_> = match request {
        ConfigurationRequest::ForceScaleDown { brokers, .. } => brokers.iter().collect(),
        ConfigurationRequest::ForceRemoveBrokers { brokers, .. } => {
            members.filter(|member| !brokers.contains(member)).collect()
        }
        _ => members.collect(),
    };
    let first = if all_run_8_10(view) {
        remaining.into_iter().min_by_key(|id| node_and_zone(id))
    } else {
        remaining.into_iter().min()
    };
    first.cloned().unwrap_or_else(|| MemberId::new(FIRST_BROKER))
}

/// The order of ids from 8.10 on. Earlier releases compare them as text.
fn node_and_zone(id: &MemberId) -> (u32, &str) {
    let (zone, node) = id.as_str().rsplit_once('_').unwrap_or(("", id.as_str()));
    (node.parse().unwrap_or(u32::MAX), zone)
}

/// Whether brokers are known, and none is older than 8.10.
fn all_run_8_10(view: &ClusterView) -> bool {
    view.brokers.iter().map(BrokerView::release).min() >= Some(Release::V8_10)
}

/// The known partitions, sorted by id.
fn by_number(view: &ClusterView) -> Vec<&PartitionView> {
    let mut partitions: Vec<_> = view.partitions.iter().collect();
    partitions.sort_by_key(|partition| partition.id);
    partitions
}

/// All partitions of the cluster, sorted by id.
fn all_partitions(view: &ClusterView) -> Result<Vec<&PartitionView>, ManagementError> {
    let incomplete = |cause: String| Err(ManagementError::IncompleteTopology(cause));
    if view.partitions_count <= 0 {
        return incomplete("no broker was seen yet".to_owned());
    }
    for number in 1..=view.partitions_count {
        if view.partition(i64::from(number)).is_none() {
            return incomplete(format!("partition {number} was not seen yet"));
        }
    }
    Ok(by_number(view))
}

fn members(partition: &PartitionView) -> impl Iterator<Item = BrokerId> + '_ {
    let others = partition.followers.iter().chain(&partition.inactive).copied();
    partition.leader.into_iter().chain(others)
}

/// Checks that all replicas of the partition are known. A request that reached only some would
/// silently leave the others unchanged.
fn complete(partition: &PartitionView, view: &ClusterView) -> Result<(), ManagementError> {
    let id = partition.id;
    if partition.leader.is_none() {
        return Err(ManagementError::IncompleteTopology(format!("partition {id} has no leader")));
    }
    let known = members(partition).count();
    let wanted = view.replication_factor;
    if usize::try_from(wanted) == Ok(known) {
        return Ok(());
    }
    let cause = format!("partition {id} has {known} known replicas instead of {wanted}");
    Err(ManagementError::IncompleteTopology(cause))
}

fn leaders(partitions: Vec<&PartitionView>) -> Vec<Target> {
    partitions.into_iter().map(|partition| Target::Leader(partition.id)).collect()
}

fn replicas(partitions: Vec<&PartitionView>) -> Vec<Target> {
    let each = partitions.into_iter();
    each.flat_map(|p| members(p).map(|broker| Target::Replica(p.id, broker))).collect()
}
