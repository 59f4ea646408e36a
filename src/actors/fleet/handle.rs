//! The frontends' handle to the fleet.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Relaxed};

use tokio::sync::watch;

use super::board::{FleetState, Listeners};
use crate::shared::Shared;
use beegate_config::{Advertised, BrokerRacks};
use beegate_fleet::{self as fleet, FleetView, PartitionMapping};
use beegate_model::{BrokerId, BrokerView, Frontend, Millis};

/// Reads the fleet's state. Cheap to clone; never waits for the actor.
#[derive(Clone)]
pub struct FleetHandle {
    shared: Shared,
    board: Arc<FleetState>,
    /// Makes the actor refresh its view.
    pub(crate) refresh: Arc<dyn Fn() + Send + Sync>,
    racks: Arc<BrokerRacks>,
    advertised_host: Arc<str>,
}

impl fmt::Debug for FleetHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FleetHandle").field("board", &self.board).finish_non_exhaustive()
    }
}

impl FleetHandle {
    pub(super) fn new(
        shared: Shared,
        board: Arc<FleetState>,
        refresh: impl Fn() + Send + Sync + 'static,
        advertised_host: &str,
    ) -> Self {
        let racks = Arc::new(shared.config().fleet.racks());
        Self {
            shared,
            board,
            refresh: Arc::new(refresh),
            racks,
            advertised_host: advertised_host.into(),
        }
    }

    /// The current view of the fleet.
    pub fn view(&self) -> Arc<FleetView> {
        self.board.view()
    }

    /// Subscribes to the view of the fleet.
    pub fn changes(&self) -> watch::Receiver<Arc<FleetView>> {
        self.board.view.subscribe()
    }

    /// This gateway's connections to a frontend that are not closing.
    pub fn connections(&self, frontend: Frontend) -> u32 {
        self.shared.usage().connections(frontend).staying()
    }

    /// The clock that the view's timestamps use.
    pub fn now(&self) -> Millis {
        self.shared.clock().now()
    }

    /// The number of announcements made.
    pub fn announced(&self) -> u64 {
        self.board.announced.load(Relaxed)
    }

    /// The number of rejected announcements from other gateways.
    pub fn refused(&self) -> u64 {
        self.board.refused.load(Relaxed)
    }

    /// Announces that clients can connect to these ports. The hosts are the configured ones, or
    /// else this gateway's advertised cluster host.
    pub fn serve(&self, grpc_port: u16, rest_port: Option<u16>) {
        let default = || Advertised { host: self.advertised_host.to_string(), port: None };
        let (grpc, rest) = {
            let fleet = &self.shared.config().fleet;
            (fleet.advertised_grpc(), fleet.advertised_rest())
        };
        let grpc = grpc.unwrap_or_else(default).with_port(grpc_port);
        let rest = rest_port.map(|port| rest.unwrap_or_else(default).with_port(port));
        let listeners = Listeners { grpc, rest: rest.unwrap_or_default() };
        self.board.listeners.store(Some(Arc::new(listeners)));
        (self.refresh)();
    }

    /// Records that a session was opened.
    pub(crate) fn session_opened(&self) {
        if self.board.idle.swap(false, AcqRel) {
            (self.refresh)();
        }
    }

    /// Announces whether this gateway is ready. One that is not shows as draining.
    pub fn set_ready(&self, is_ready: bool) {
        if self.board.ready.swap(is_ready, Relaxed) != is_ready {
            (self.refresh)();
        }
    }

    /// Announces that this gateway is shutting down.
    pub fn leave(&self) {
        self.board.draining.store(true, Relaxed);
        (self.refresh)();
    }

    /// Whether this gateway has announced that it is shutting down.
    pub(crate) fn is_draining(&self) -> bool {
        self.board.draining.load(Relaxed)
    }

    /// A broker's rack according to `fleet.broker_racks`.
    pub fn rack_of(&self, broker: &BrokerView) -> Option<&str> {
        let host = broker.command_address.rsplit_once(':').map_or("", |(host, _)| host);
        self.racks.rack_of(broker.id.0, host)
    }

    /// The best gateway for each partition, for this client.
    pub fn mapping(&self, client: &str, rack: Option<&str>) -> Vec<PartitionMapping> {
        let cluster = self.shared.view();
        fleet::partitions(&self.view(), &cluster, &|broker| self.rack_of(broker), client, rack)
    }

    /// The best gateway for each broker, for this client.
    pub fn broker_mapping(&self, client: &str) -> Vec<(BrokerId, String)> {
        let cluster = self.shared.view();
        fleet::brokers(&self.view(), &cluster, &|broker| self.rack_of(broker), client)
    }
}
