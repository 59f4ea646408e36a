//! Encodes requests about the cluster configuration, and converts the responses to the model
//! (cluster-protocol §5.3, §5.4; monitoring §5.1).

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;

use beegate_model::MemberId;
use beegate_model::management::{
    ChangeStep, ClusterConfiguration, ConfigurationRequest, ConfiguredBroker, ConfiguredId,
    ConfiguredPartition, Exporter, Exporting, FinishedChange, ManagementOutcome,
    MessageCorrelation, PartitionConfiguration, PendingChange, PlannedChange, RequestHandling,
    Routing,
};
use beegate_routing::management::{ManagementError, Refusal};
use beegate_wire::configuration::{
    self as wire, ChangeStatus, ClusterTopology, ExporterStatus, MemberState, Operation,
    PartitionState, RequestErrorCode, RequestPartitions, State, Timestamp, TopologyChangeResponse,
    message_correlation::Correlation, operation::Step, response, subject,
};

/// The JVM gateway's timestamp for something that never happened.
const NEVER: &str = "0000-01-01T00:00:00Z";

/// Subject and payload of a request.
pub(super) fn request(request: &ConfigurationRequest) -> (String, Bytes) {
    use ConfigurationRequest as R;
    let (subject, payload) = match request.clone() {
        R::Query => (subject::QUERY, Vec::new()),
        R::AddBrokers { brokers, dry_run } => (subject::MEMBER_ADD, members(&brokers, dry_run)),
        R::RemoveBrokers { brokers, dry_run } => {
            (subject::MEMBER_REMOVE, members(&brokers, dry_run))
        }
        R::ScaleBrokers { brokers, replication_factor, dry_run } => {
            (subject::MEMBER_SCALE, scale(&brokers, replication_factor, dry_run))
        }
        R::ForceScaleDown { brokers, replication_factor, dry_run } => {
            (subject::FORCE_SCALE_DOWN, scale(&brokers, replication_factor, dry_run))
        }
        R::JoinPartition { broker, partition: partition_id, priority, dry_run } => {
            let member_id = broker.to_string();
            let join = wire::JoinPartitionRequest { member_id, partition_id, priority, dry_run };
            (subject::PARTITION_JOIN, join.encode_to_vec())
        }
        R::LeavePartition { broker, partition: partition_id, dry_run } => {
            let member_id = broker.to_string();
            let leave = wire::LeavePartitionRequest { member_id, partition_id, dry_run };
            (subject::PARTITION_LEAVE, leave.encode_to_vec())
        }
        R::CancelChange(change_id) => {
            (subject::CHANGE_CANCEL, wire::CancelChangeRequest { change_id }.encode_to_vec())
        }
        R::ScaleCluster { brokers, partitions, replication_factor, dry_run } => {
            let scale = wire::ClusterScaleRequest {
                new_cluster_size: brokers,
                new_partition_count: partitions,
                new_replication_factor: replication_factor,
                dry_run,
            };
            (subject::CLUSTER_SCALE, scale.encode_to_vec())
        }
        R::PatchCluster { add, remove, partitions, replication_factor, dry_run } => {
            let patch = wire::ClusterPatchRequest {
                members_to_add: strings(&add),
                members_to_remove: strings(&remove),
                new_partition_count: partitions,
                new_replication_factor: replication_factor,
                dry_run,
            };
            (subject::CLUSTER_PATCH, patch.encode_to_vec())
        }
        R::ForceRemoveBrokers { brokers, dry_run } => {
            let remove = wire::ForceRemoveRequest { members_to_remove: strings(&brokers), dry_run };
            (subject::BROKER_FORCE_REMOVE, remove.encode_to_vec())
        }
        R::DisableExporter { exporter: exporter_id, dry_run } => {
            let disable = wire::DisableExporterRequest { exporter_id, dry_run };
            (subject::EXPORTER_DISABLE, disable.encode_to_vec())
        }
        R::EnableExporter { exporter: exporter_id, initialize_from, dry_run } => {
            let enable = wire::EnableExporterRequest { exporter_id, initialize_from, dry_run };
            (subject::EXPORTER_ENABLE, enable.encode_to_vec())
        }
    };
    (subject.to_owned(), payload.into())
}

/// Decodes the coordinator's response.
pub(super) fn response(payload: &Bytes) -> Result<ManagementOutcome, ManagementError> {
    match decode(payload)? {
        response::Response::ClusterTopology(topology) => {
            configuration(&topology).map(ManagementOutcome::Configuration)
        }
        response::Response::TopologyChangeResponse(change) => {
            Ok(ManagementOutcome::Change(planned(&change)))
        }
        response::Response::Error(error) => Err(refused(error)),
    }
}

/// The coordinator's response in its wire form.
pub(super) fn decode(payload: &Bytes) -> Result<response::Response, ManagementError> {
    let unreadable = |cause: String| ManagementError::Unreadable(cause);
    let response =
        wire::Response::decode(payload.clone()).map_err(|error| unreadable(error.to_string()))?;
    response.response.ok_or_else(|| unreadable("the response is of an unknown kind".to_owned()))
}

/// Converts the coordinator's error.
pub(super) fn refused(error: wire::Error) -> ManagementError {
    let refusal = match RequestErrorCode::try_from(error.error_code) {
        Ok(RequestErrorCode::InvalidRequest) => Refusal::Invalid,
        Ok(RequestErrorCode::OperationNotAllowed) => Refusal::NotAllowed,
        Ok(RequestErrorCode::ConcurrentModification) => Refusal::Concurrent,
        Ok(RequestErrorCode::InternalError) | Err(_) => Refusal::Internal,
    };
    ManagementError::Refused { refusal, message: error.error_message }
}

/// Decodes the configuration that a broker of 8.10 or later shares with other members. It has the
/// default physical tenant in the older format, for as long as brokers support mixed clusters.
pub(super) fn gossiped(payload: &Bytes) -> Result<ManagementOutcome, ManagementError> {
    let state = wire::GossipState::decode(payload.clone())
        .map_err(|error| ManagementError::Unreadable(error.to_string()))?;
    let topology = state.cluster_topology.ok_or_else(|| {
        let advice = "The brokers report their configuration in a format that this version cannot \
                      read. Use this path on a broker's management port";
        ManagementError::Superseded(advice.to_owned())
    })?;
    configuration(&topology).map(ManagementOutcome::Configuration)
}

fn members(brokers: &[MemberId], dry_run: bool) -> Vec<u8> {
    wire::MembersRequest { member_ids: strings(brokers), dry_run }.encode_to_vec()
}

fn scale(brokers: &[MemberId], replication_factor: Option<u32>, dry_run: bool) -> Vec<u8> {
    let new_replication_factor = replication_factor;
    let member_ids = strings(brokers);
    wire::MemberScaleRequest { member_ids, dry_run, new_replication_factor }.encode_to_vec()
}

fn strings(brokers: &[MemberId]) -> Vec<String> {
    brokers.iter().map(ToString::to_string).collect()
}

fn planned(change: &TopologyChangeResponse) -> PlannedChange {
    PlannedChange {
        change_id: change.change_id,
        current_topology: brokers(&change.current_topology),
        planned_changes: change.planned_changes.iter().map(step).collect(),
        expected_topology: brokers(&change.expected_topology),
    }
}

fn configuration(topology: &ClusterTopology) -> Result<ClusterConfiguration, ManagementError> {
    let last_change = topology.last_change.as_ref().map(|change| FinishedChange {
        id: change.id,
        status: status(change.status()),
        started_at: time(change.started_at.as_ref()),
        completed_at: time(change.completed_at.as_ref()),
    });
    let pending_change = topology.current_change.as_ref().map(pending);
    let routing = topology.routing_state.as_ref();
    let routing = routing.map(routing_of).transpose()?.map(Box::new);
    Ok(ClusterConfiguration {
        version: topology.version,
        brokers: brokers(&topology.members),
        last_change,
        pending_change,
        routing,
    })
}

fn routing_of(routing: &wire::RoutingState) -> Result<Routing, ManagementError> {
    use wire::request_handling::Strategy;

    let requests = routing.requests();
    let requests = requests.map_err(|error| ManagementError::Unreadable(error.to_string()))?;
    let (active_partitions, request_handling) = match requests {
        Some(RequestPartitions::Listed(partitions)) => (Some(partitions), None),
        Some(RequestPartitions::Described(Strategy::AllPartitions(all))) => {
            (None, Some(RequestHandling::AllPartitions { partition_count: all.partition_count }))
        }
        Some(RequestPartitions::Described(Strategy::ActivePartitions(some))) => {
            let some = RequestHandling::ActivePartitions {
                base_partition_count: some.base_partition_count,
                additional_active_partitions: some.additional_active_partitions,
                inactive_partitions: some.inactive_partitions,
            };
            (None, Some(some))
        }
        None => (None, None),
    };
    let correlation = routing.message_correlation.as_ref();
    let correlation = correlation.and_then(|correlation| correlation.correlation.as_ref());
    Ok(Routing {
        version: routing.version,
        active_partitions,
        request_handling,
        message_correlation: correlation.map(|Correlation::HashMod(hash_mod)| {
            let partition_count = hash_mod.partition_count;
            MessageCorrelation { strategy: "HashMod", partition_count }
        }),
    })
}

fn pending(plan: &wire::ClusterChangePlan) -> PendingChange {
    let completed = plan.completed_operations.iter().map(|done| {
        let operation = done.operation.as_ref().map_or_else(unknown_step, step);
        let completed_at = Some(time(done.completed_at.as_ref()));
        ChangeStep { completed_at, ..operation }
    });
    PendingChange {
        id: plan.id,
        status: status(plan.status()),
        completed: completed.collect(),
        pending: plan.pending_operations.iter().map(step).collect(),
    }
}

fn brokers(members: &BTreeMap<String, MemberState>) -> Vec<ConfiguredBroker> {
    let broker = |(id, member): (&String, &MemberState)| ConfiguredBroker {
        id: broker_id(id),
        state: state(member.state()),
        version: member.version,
        last_updated_at: time(member.last_updated.as_ref()),
        partitions: member.partitions.iter().map(|(id, it)| replica(*id, it)).collect(),
    };
    let mut brokers: Vec<_> = members.iter().map(broker).collect();
    brokers.sort_by(|a, b| a.id.cmp(&b.id));
    brokers
}

fn replica(id: i32, replica: &PartitionState) -> ConfiguredPartition {
    let config = replica.config.as_ref().and_then(|config| config.exporting.as_ref());
    let exporters = config.into_iter().flat_map(|exporting| &exporting.exporters);
    let exporters = exporters.map(|(id, exporter)| Exporter {
        id: id.clone(),
        state: match exporter.state() {
            ExporterStatus::ExporterEnabled => "ENABLED",
            ExporterStatus::ExporterDisabled => "DISABLED",
            ExporterStatus::ExporterUnknown => "UNKNOWN",
        },
    });
    ConfiguredPartition {
        id,
        state: state(replica.state()),
        priority: replica.priority,
        config: PartitionConfiguration { exporting: Exporting { exporters: exporters.collect() } },
    }
}

/// A step as the JVM gateway reports it.
fn step(operation: &Operation) -> ChangeStep {
    let Some(kind) = &operation.step else { return unknown_step() };
    let base = |name, partition_id| ChangeStep {
        operation: name,
        broker_id: Some(broker_id(&operation.member_id)),
        partition_id,
        ..ChangeStep::default()
    };
    match kind {
        Step::MemberJoin(_) => base("BROKER_ADD", None),
        Step::MemberLeave(_) => base("BROKER_REMOVE", None),
        Step::MemberRemove(remove) => {
            let removed = vec![broker_id(&remove.member_to_remove)];
            ChangeStep { brokers: removed, ..base("BROKER_REMOVE", None) }
        }
        Step::PartitionJoin(join) => {
            let base = base("PARTITION_JOIN", Some(join.partition_id));
            ChangeStep { priority: Some(join.priority), ..base }
        }
        Step::PartitionLeave(leave) => base("PARTITION_LEAVE", Some(leave.partition_id)),
        Step::PartitionReconfigurePriority(change) => {
            let base = base("PARTITION_RECONFIGURE_PRIORITY", Some(change.partition_id));
            ChangeStep { priority: Some(change.priority), ..base }
        }
        Step::PartitionForceReconfigure(force) => {
            let remain = force.members.iter().map(|id| broker_id(id)).collect();
            let base = base("PARTITION_FORCE_RECONFIGURE", Some(force.partition_id));
            ChangeStep { brokers: remain, ..base }
        }
        Step::PartitionDisableExporter(disable) => {
            let base = base("PARTITION_DISABLE_EXPORTER", Some(disable.partition_id));
            ChangeStep { exporter_id: Some(disable.exporter_id.clone()), ..base }
        }
        Step::PartitionEnableExporter(enable) => {
            let base = base("PARTITION_ENABLE_EXPORTER", Some(enable.partition_id));
            ChangeStep { exporter_id: Some(enable.exporter_id.clone()), ..base }
        }
        // The JVM gateway has no name for this step.
        Step::PartitionBootstrap(_) => unknown_step(),
    }
}

fn unknown_step() -> ChangeStep {
    ChangeStep { operation: "UNKNOWN", ..ChangeStep::default() }
}

fn broker_id(id: &str) -> ConfiguredId {
    id.parse().map_or_else(|_| ConfiguredId::Zoned(id.to_owned()), ConfiguredId::Node)
}

fn state(state: State) -> &'static str {
    match state {
        State::Unknown => "UNKNOWN",
        State::Joining => "JOINING",
        State::Active => "ACTIVE",
        State::Leaving => "LEAVING",
        State::Left => "LEFT",
        State::Bootstrapping => "BOOTSTRAPPING",
        State::Recovering => "RECOVERING",
        State::Learner => "LEARNER",
    }
}

fn status(status: ChangeStatus) -> &'static str {
    match status {
        ChangeStatus::ChangeUnknown => "UNKNOWN",
        ChangeStatus::ChangeInProgress => "IN_PROGRESS",
        ChangeStatus::ChangeCompleted => "COMPLETED",
        ChangeStatus::ChangeFailed => "FAILED",
        ChangeStatus::ChangeCancelled => "CANCELLED",
    }
}

fn time(time: Option<&Timestamp>) -> String {
    let time = time.and_then(|time| jiff::Timestamp::new(time.seconds, time.nanos).ok());
    time.map_or_else(|| NEVER.to_owned(), |time| time.to_string())
}
