//! The state shared by the fleet actor and its handle.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use arc_swap::ArcSwapOption;
use serde::Serialize;
use tokio::sync::watch;

use crate::runtime::cell::Observe;
use beegate_fleet::FleetView;

/// The addresses at which clients reach this gateway, each as `host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listeners {
    /// gRPC.
    pub grpc: String,
    /// REST; empty if it is disabled.
    pub rest: String,
}

/// Survives restarts of the actor.
#[derive(Debug)]
pub(super) struct FleetState {
    pub(super) view: watch::Sender<Arc<FleetView>>,
    pub(super) listeners: ArcSwapOption<Listeners>,
    pub(super) draining: AtomicBool,
    /// Stays true in a gateway without a monitoring port, where nothing judges its readiness.
    pub(super) ready: AtomicBool,
    /// Whether the actor is idle and must be woken by the next client.
    pub(super) idle: AtomicBool,
    pub(super) announced: AtomicU64,
    pub(super) refused: AtomicU64,
}

impl FleetState {
    pub(super) fn new(cluster_id: &str) -> Self {
        let view = FleetView { cluster_id: cluster_id.to_owned(), ..FleetView::default() };
        Self {
            view: watch::Sender::new(Arc::new(view)),
            listeners: ArcSwapOption::empty(),
            draining: AtomicBool::new(false),
            ready: AtomicBool::new(true),
            idle: AtomicBool::new(false),
            announced: AtomicU64::new(0),
            refused: AtomicU64::new(0),
        }
    }

    pub(super) fn view(&self) -> Arc<FleetView> {
        Arc::clone(&self.view.borrow())
    }

    pub(super) fn publish(&self, view: Arc<FleetView>) {
        self.view.send_replace(view);
    }
}

/// What the fleet actor publishes.
#[derive(Debug, Serialize)]
pub(super) struct FleetStatus {
    cluster_id: String,
    version: u64,
    shape: u64,
    members: usize,
    announced: u64,
    refused: u64,
    ignored: beegate_fleet::Ignored,
}

impl Observe for FleetState {
    type Status = FleetStatus;

    fn observe(&self) -> FleetStatus {
        let view = self.view();
        FleetStatus {
            cluster_id: view.cluster_id.clone(),
            version: view.version,
            shape: view.shape,
            members: view.members.len(),
            announced: self.announced.load(Relaxed),
            refused: self.refused.load(Relaxed),
            ignored: view.ignored,
        }
    }
}
