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
    use beegate_metrics::{Exposition, Source as _};

    #[test]
    fn metrics_cover_the_rpcs_of_all_services() {
        let method_type = |path| {
            let metrics = metrics(false);
            metrics.begin(path)?;
            let mut out = Exposition::default();
            metrics.expose(&mut out);
            Some(out.finish().split_once("methodType=\"")?.1.split_once('"')?.0.to_owned())
        };
        for (path, expected) in [
            ("/gateway_protocol.Gateway/ActivateJobs", Some("SERVER_STREAMING")),
            ("/gateway_protocol.Gateway/Topology", Some("UNARY")),
            ("/grpc.health.v1.Health/Watch", Some("SERVER_STREAMING")),
            ("/beegate.fleet.v1.Fleet/Gateways", Some("UNARY")),
            ("/gateway_protocol.Gateway/X", None),
        ] {
            assert_eq!(method_type(path).as_deref(), expected, "{path}");
        }
    }
}
