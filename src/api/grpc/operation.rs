//! What a path of gRPC asks for.

use crate::call::CallKind::{self, Command};
use beegate_actors::gateway::Purpose;
use beegate_journal::Operation;
use beegate_model::CommandKind as Kind;

/// What the paths of the rpcs begin with.
pub(super) const GATEWAY: &str = "/gateway_protocol.Gateway/";

/// The rpcs, the most frequent first.
const RPCS: [(&str, CallKind); 23] = [
    ("CompleteJob", Command(Kind::CompleteJob)),
    ("CreateProcessInstance", Command(Kind::CreateProcessInstance)),
    ("ActivateJobs", CallKind::Jobs),
    ("PublishMessage", Command(Kind::PublishMessage)),
    ("StreamActivatedJobs", CallKind::Jobs),
    ("CreateProcessInstanceWithResult", Command(Kind::CreateProcessInstanceWithResult)),
    ("FailJob", Command(Kind::FailJob)),
    ("ThrowError", Command(Kind::ThrowError)),
    ("SetVariables", Command(Kind::SetVariables)),
    ("Topology", CallKind::State),
    ("UpdateJobRetries", Command(Kind::UpdateJobRetries)),
    ("UpdateJobTimeout", Command(Kind::UpdateJobTimeout)),
    ("UpdateJobPriority", Command(Kind::UpdateJob)),
    ("CancelProcessInstance", Command(Kind::CancelProcessInstance)),
    ("ModifyProcessInstance", Command(Kind::ModifyProcessInstance)),
    ("MigrateProcessInstance", Command(Kind::MigrateProcessInstance)),
    ("ResolveIncident", Command(Kind::ResolveIncident)),
    ("EvaluateDecision", Command(Kind::EvaluateDecision)),
    ("EvaluateConditional", Command(Kind::EvaluateConditional)),
    ("BroadcastSignal", Command(Kind::BroadcastSignal)),
    ("DeployResource", Command(Kind::Deploy)),
    ("DeployProcess", Command(Kind::Deploy)),
    ("DeleteResource", Command(Kind::DeleteResource)),
];

/// Services beside that of the gateway.
const OTHERS: [(&str, CallKind); 6] = [
    ("grpc.health.v1.Health/Check", CallKind::State),
    ("grpc.health.v1.Health/Watch", CallKind::StateChanges),
    ("beegate.fleet.v1.Fleet/Gateways", CallKind::State),
    ("beegate.fleet.v1.Fleet/Watch", CallKind::StateChanges),
    ("grpc.reflection", CallKind::StateChanges),
    ("envoy.service.discovery.v3.AggregatedDiscoveryService", CallKind::StateChanges),
];

fn find(path: &str) -> Option<(&'static str, CallKind)> {
    match path.strip_prefix(GATEWAY) {
        Some(name) => RPCS.into_iter().find(|rpc| rpc.0 == name),
        None => {
            let path = path.strip_prefix('/').unwrap_or(path);
            OTHERS.into_iter().find(|other| path.starts_with(other.0))
        }
    }
}

/// The operation that a path names; clients cannot make up others.
pub(super) fn operation(path: &str) -> Operation {
    find(path).map_or_else(Operation::default, |(name, kind)| kind.operation("", name))
}

/// What the memory of a call is for.
pub(super) fn purpose(path: &str) -> Purpose {
    find(path).map_or(Purpose::Ordinary, |(_, kind)| kind.purpose())
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::super::proto::FILE_DESCRIPTOR_SET;
    use super::*;

    #[test]
    fn every_rpc_of_the_contract_is_known() {
        let set = prost_types::FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("descriptors");
        let services = set.file.iter().flat_map(|file| &file.service);
        let names: Vec<_> =
            services.flat_map(|service| &service.method).map(|m| m.name()).collect();
        assert_eq!(names.len(), RPCS.len());
        for name in names {
            assert_eq!(operation(&format!("{GATEWAY}{name}")).name, name);
        }
    }

    #[test]
    fn what_is_not_served_is_one_operation() {
        for path in
            ["", "/", "/gateway_protocol.Gateway/X", "/CompleteJob", "/grpc.health.v2/Check"]
        {
            assert_eq!(operation(path).name, "unknown", "{path}");
        }
        let reflection = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
        assert_eq!(operation(reflection).name, "grpc.reflection");
    }

    #[test]
    fn workers_calls_are_relief() {
        let of = |rpc: &str| purpose(&format!("{GATEWAY}{rpc}"));
        assert_eq!(of("CompleteJob"), Purpose::Relief);
        assert_eq!(of("CompleteJobX"), Purpose::Ordinary);
        assert_eq!(of("CreateProcessInstance"), Purpose::Ordinary);
        assert_eq!(purpose("/grpc.health.v1.Health/Check"), Purpose::Relief);
        assert_eq!(purpose("/CompleteJob"), Purpose::Ordinary);
    }
}
