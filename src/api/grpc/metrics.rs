//! The list of rpcs that have metrics.

use super::rpcs::Rpc;
use super::{reflection, services, xds};
use crate::call::CallKind;
use beegate_metrics::grpc::{GrpcMetrics, Rpc as Row, Streams};

/// Metrics with a row for each rpc. A call without a row counts as unknown.
pub fn metrics(serves_reflection: bool) -> GrpcMetrics {
    let row = |service: &str, method: &str, streams| Row {
        service: service.to_owned(),
        method: method.to_owned(),
        streams,
    };
    let streams = |kind| match kind {
        CallKind::Jobs | CallKind::StateChanges => Streams::Server,
        _ => Streams::None,
    };
    let own =
        Rpc::all().iter().map(|rpc| row("gateway_protocol.Gateway", rpc.name, streams(rpc.kind())));
    let others = services::OPERATIONS.into_iter().filter_map(|(name, kind)| {
        name.split_once('/').map(|(service, method)| row(service, method, streams(kind)))
    });
    let xds = row(xds::PATH.trim_matches('/'), "StreamAggregatedResources", Streams::Both);
    let mut rows: Vec<Row> = own.chain(others).chain([xds]).collect();
    if serves_reflection {
        for path in [reflection::V1, reflection::V1ALPHA] {
            rows.push(row(path.trim_matches('/'), "ServerReflectionInfo", Streams::Both));
        }
    }
    GrpcMetrics::new(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_cover_the_rpcs_of_all_services() {
        let streams = |path| metrics(false).begin(path).map(|call| call.streams());
        assert_eq!(streams("/gateway_protocol.Gateway/ActivateJobs"), Some(true));
        assert_eq!(streams("/gateway_protocol.Gateway/Topology"), Some(false));
        assert_eq!(streams("/grpc.health.v1.Health/Watch"), Some(true));
        assert_eq!(streams("/beegate.fleet.v1.Fleet/Gateways"), Some(false));
        assert_eq!(streams("/gateway_protocol.Gateway/X"), None);
    }
}
