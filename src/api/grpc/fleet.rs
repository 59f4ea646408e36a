//! The `beegate.fleet.v1.Fleet` service, for clients that choose a gateway themselves.

use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use tokio::sync::watch;
use tokio_stream::Stream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use crate::fleet::{Fleet, FleetQuery, FleetResponse, GatewayEntry};
use beegate_fleet::{FleetView, UnauthenticatedPeer};
use beegate_proto::fleet as pb;
use beegate_proto::fleet::fleet_server::Fleet as FleetRpcs;

/// The path prefix of its rpcs.
pub(super) const FLEET: &str = "/beegate.fleet.v1.Fleet/";
/// Minimum interval between two messages of a watch.
const WATCH_INTERVAL_MIN: Duration = Duration::from_millis(500);
/// How often a watch polls for leader changes, which the fleet does not publish.
const LEADER_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The service for one connection.
#[derive(Clone, Debug)]
pub(super) struct FleetService {
    fleet: Fleet,
    peer: Option<SocketAddr>,
    shutdown: CancellationToken,
}

impl FleetService {
    /// Serves the client at `peer` until `shutdown`.
    pub(super) fn new(fleet: Fleet, peer: Option<SocketAddr>, shutdown: CancellationToken) -> Self {
        Self { fleet, peer, shutdown }
    }

    fn query(&self, request: pb::GatewaysRequest) -> Result<FleetQuery, Status> {
        let pb::GatewaysRequest { client, rack, unauthenticated_peers: _ } = request;
        let query = FleetQuery { client, rack, format: String::new() };
        query.check().map_err(Status::invalid_argument)?;
        Ok(query.from(self.peer))
    }
}

#[tonic::async_trait]
impl FleetRpcs for FleetService {
    async fn gateways(
        &self,
        request: Request<pb::GatewaysRequest>,
    ) -> Result<Response<pb::GatewaysResponse>, Status> {
        let request = request.into_inner();
        let wanted = request.unauthenticated_peers;
        let mut fleet_response = message(self.fleet.respond(&self.query(request)?));
        if wanted {
            let view = self.fleet.handle().view();
            fleet_response.unauthenticated_peers =
                view.unauthenticated.iter().map(unauthenticated_peer).collect();
        }
        Ok(Response::new(fleet_response))
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<pb::GatewaysResponse, Status>> + Send>>;

    async fn watch(
        &self,
        request: Request<pb::GatewaysRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let watch = Watch {
            query: self.query(request.into_inner())?,
            changes: self.fleet.handle().changes(),
            fleet: self.fleet.clone(),
            shutdown: self.shutdown.clone(),
            last_sent: None,
        };
        let stream = futures::stream::unfold(watch, |mut watch| async move {
            let next_response = watch.next().await?;
            Some((Ok(next_response), watch))
        });
        Ok(Response::new(Box::pin(stream)))
    }
}

struct Watch {
    query: FleetQuery,
    changes: watch::Receiver<std::sync::Arc<FleetView>>,
    fleet: Fleet,
    shutdown: CancellationToken,
    last_sent: Option<FleetResponse>,
}

impl Watch {
    /// Waits for a response that differs from the last one.
    async fn next(&mut self) -> Option<pb::GatewaysResponse> {
        if self.last_sent.is_some() {
            tokio::select! {
                () = tokio::time::sleep(WATCH_INTERVAL_MIN) => {}
                () = self.shutdown.cancelled() => {}
            }
        }
        loop {
            self.changes.mark_unchanged();
            let fleet_response = self.fleet.respond(&self.query);
            if self.last_sent.as_ref() != Some(&fleet_response) {
                self.last_sent = Some(fleet_response.clone());
                return Some(message(fleet_response));
            }
            tokio::select! {
                () = self.shutdown.cancelled() => return None,
                changed = self.changes.changed() => changed.ok()?,
                () = tokio::time::sleep(LEADER_POLL_INTERVAL) => {}
            }
        }
    }
}

fn message(fleet_response: FleetResponse) -> pb::GatewaysResponse {
    let mapped = |one: crate::fleet::PartitionEntry| pb::PartitionMapping {
        partition: i32::from(one.partition),
        broker: one.broker,
        gateway: one.gateway,
    };
    pb::GatewaysResponse {
        gateways: fleet_response.gateways.into_iter().map(gateway).collect(),
        mapping: fleet_response.mapping.into_iter().map(mapped).collect(),
        unauthenticated_peers: Vec::new(),
        rest_base_path: fleet_response.rest_base_path,
        rest_tls: fleet_response.rest_tls,
    }
}

fn unauthenticated_peer(one: &UnauthenticatedPeer) -> pb::UnauthenticatedPeer {
    pb::UnauthenticatedPeer {
        member_id: one.member_id.clone(),
        gossip_id: one.gossip_id.as_str().to_owned(),
        grpc: one.grpc.clone(),
        reason: one.reason.to_string(),
    }
}

fn gateway(one: GatewayEntry) -> pb::Gateway {
    pb::Gateway {
        member_id: one.member_id,
        rack: one.rack.unwrap_or_default(),
        grpc: one.grpc,
        rest: one.rest.unwrap_or_default(),
        version: one.version,
        draining: one.draining,
        load: Some(pb::Load {
            connections: one.load.connections,
            streams: one.load.streams,
            polls: one.load.polls,
            in_flight: one.load.in_flight,
            rest_connections: one.load.rest_connections,
        }),
    }
}
