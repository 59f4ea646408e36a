//! `beegate.fleet.v1.Fleet`: for clients that choose their gateway themselves.

use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use tokio::sync::watch;
use tokio_stream::Stream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::fleet_proto::fleet_server::Fleet as FleetRpcs;
use super::fleet_proto::{self as pb};
use crate::fleet::{Fleet, FleetQuery, FleetResponse, GatewayEntry};
use beegate_fleet::{FleetView, UnauthenticatedPeer};

/// Where its calls go.
pub(super) const FLEET: &str = "/beegate.fleet.v1.Fleet/";
/// Shortest time between two messages of a watch.
const PAUSE: Duration = Duration::from_millis(500);
/// How often is looked whether leaders changed, which the fleet does not know.
const LOOK: Duration = Duration::from_secs(1);

/// The rpcs, for one connection.
#[derive(Clone, Debug)]
pub(super) struct FleetService {
    fleet: Fleet,
    peer: Option<SocketAddr>,
    shutdown: CancellationToken,
}

impl FleetService {
    /// Answers a client at `peer` until `shutdown`.
    pub(super) fn new(fleet: Fleet, peer: Option<SocketAddr>, shutdown: CancellationToken) -> Self {
        Self { fleet, peer, shutdown }
    }

    fn question(&self, request: pb::GatewaysRequest) -> Result<FleetQuery, Status> {
        let pb::GatewaysRequest { client, rack, strangers: _ } = request;
        let question = FleetQuery { client, rack, format: String::new() };
        question.check().map_err(Status::invalid_argument)?;
        Ok(question.from(self.peer))
    }
}

#[tonic::async_trait]
impl FleetRpcs for FleetService {
    async fn gateways(
        &self,
        request: Request<pb::GatewaysRequest>,
    ) -> Result<Response<pb::GatewaysResponse>, Status> {
        let request = request.into_inner();
        let wanted = request.strangers;
        let mut answer = message(self.fleet.respond(&self.question(request)?));
        if wanted {
            let view = self.fleet.handle().view();
            answer.strangers = view.unauthenticated.iter().map(stranger).collect();
        }
        Ok(Response::new(answer))
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<pb::GatewaysResponse, Status>> + Send>>;

    async fn watch(
        &self,
        request: Request<pb::GatewaysRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let watch = Watch {
            question: self.question(request.into_inner())?,
            changes: self.fleet.handle().changes(),
            fleet: self.fleet.clone(),
            shutdown: self.shutdown.clone(),
            told: None,
        };
        let stream = futures::stream::unfold(watch, |mut watch| async move {
            let news = watch.next().await?;
            Some((Ok(news), watch))
        });
        Ok(Response::new(Box::pin(stream)))
    }
}

struct Watch {
    question: FleetQuery,
    changes: watch::Receiver<std::sync::Arc<FleetView>>,
    fleet: Fleet,
    shutdown: CancellationToken,
    told: Option<FleetResponse>,
}

impl Watch {
    /// The next answer that differs from the last one.
    async fn next(&mut self) -> Option<pb::GatewaysResponse> {
        if self.told.is_some() {
            tokio::select! {
                () = tokio::time::sleep(PAUSE) => {}
                () = self.shutdown.cancelled() => {}
            }
        }
        loop {
            self.changes.mark_unchanged();
            let answer = self.fleet.respond(&self.question);
            if self.told.as_ref() != Some(&answer) {
                self.told = Some(answer.clone());
                return Some(message(answer));
            }
            tokio::select! {
                () = self.shutdown.cancelled() => return None,
                changed = self.changes.changed() => changed.ok()?,
                () = tokio::time::sleep(LOOK) => {}
            }
        }
    }
}

fn message(answer: FleetResponse) -> pb::GatewaysResponse {
    let mapped = |one: crate::fleet::PartitionEntry| pb::PartitionMapping {
        partition: i32::from(one.partition),
        broker: one.broker,
        gateway: one.gateway,
    };
    pb::GatewaysResponse {
        gateways: answer.gateways.into_iter().map(gateway).collect(),
        mapping: answer.mapping.into_iter().map(mapped).collect(),
        strangers: Vec::new(),
    }
}

fn stranger(one: &UnauthenticatedPeer) -> pb::Stranger {
    pb::Stranger {
        member_id: one.member_id.clone(),
        gossip_id: one.gossip_id.as_str().to_owned(),
        grpc: one.grpc.clone(),
        because: one.reason.clone(),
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
        }),
    }
}
