//! A scripted broker that uses the real transport on loopback.
//!
//! Most tests need only a [`FakeBroker`] and its [`view`]. A [`Member`] lets a gateway find it by
//! gossip, [`on_streams`] accepts job streams, and [`Jobs`] keeps the jobs of a script.

mod commands;
mod jobs;
mod member;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use beegate_model::{ClusterView, RejectionType};
use beegate_net::{Endpoint, EndpointOptions, Handlers, Listener, Messenger};
use beegate_wire::Address;
use beegate_wire::sbe::Message;
use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};

pub use commands::{Arrived, on_commands};
pub use jobs::{Jobs, StreamChange, on_streams, push};
pub use member::{Joining, Member, info};

use crate::{ports, views};

/// The name of the cluster, which is the gateway's default.
pub const CLUSTER: &str = "zeebe-cluster";
const FRAME_BYTES_MAX: usize = 32 << 20;

/// Handles each command, on its connection's task.
type Script = Arc<Mutex<Box<dyn FnMut(Arrived) + Send>>>;

/// A running broker; dropping it closes its socket and connections.
pub struct FakeBroker {
    /// Where it listens.
    pub address: Address,
    script: Script,
    probe_script: Script,
    claim_script: Script,
    _stop: DropGuard,
}

impl FakeBroker {
    /// Leads these partitions and responds to each command at once.
    pub async fn start(partitions: &[u16]) -> Self {
        Self::start_at(partitions, ports::next()).await
    }

    /// Like [`Self::start`], on this port.
    pub async fn start_at(partitions: &[u16], port: u16) -> Self {
        Self::listen(&[""], partitions, port, Handlers::new()).await
    }

    /// Leads these partitions of another group than the default one.
    pub async fn of_group(group: &str, partitions: &[u16]) -> Self {
        Self::listen(&[&format!("{group}-")], partitions, ports::next(), Handlers::new()).await
    }

    /// Serves `handlers`, and the commands of these partitions under each prefix of their subject.
    pub async fn listen(
        prefixes: &[&str],
        partitions: &[u16],
        port: u16,
        mut handlers: Handlers,
    ) -> Self {
        let script: Script = Arc::new(Mutex::new(Box::new(Arrived::complete)));
        let reject = |probe: Arrived| probe.reject(RejectionType::InvalidArgument);
        let probe_script: Script = Arc::new(Mutex::new(Box::new(reject)));
        let claim_script: Script = Arc::new(Mutex::new(Box::new(accept_once())));
        for prefix in prefixes {
            let script = Arc::clone(&script);
            let probe_script = Arc::clone(&probe_script);
            let claim_script = Arc::clone(&claim_script);
            let run = move |arrived: Arrived| {
                let script = match (arrived.is_probe(), arrived.claim()) {
                    (true, _) => &probe_script,
                    (_, Some(_)) => &claim_script,
                    _ => &script,
                };
                (script.lock().expect("no script has panicked"))(arrived);
            };
            on_commands(&mut handlers, prefix, partitions, run);
        }
        let (address, stop) = serve(port, handlers).await;
        Self { address, script, probe_script, claim_script, _stop: stop }
    }

    /// Replaces the script.
    pub fn on_command(&self, script: impl FnMut(Arrived) + Send + 'static) {
        *self.script.lock().expect("no script has panicked") = Box::new(script);
    }

    /// Replaces the script for the gateway's probes, which rejects them as a working partition does.
    pub fn on_probe(&self, script: impl FnMut(Arrived) + Send + 'static) {
        *self.probe_script.lock().expect("no script has panicked") = Box::new(script);
    }

    /// Replaces the script for claims of idempotency keys, which is [`accept_once`].
    pub fn on_claim(&self, script: impl FnMut(Arrived) + Send + 'static) {
        *self.claim_script.lock().expect("no script has panicked") = Box::new(script);
    }

    /// Hands all further commands to the test.
    pub fn hold(&self) -> mpsc::UnboundedReceiver<Arrived> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.on_command(move |arrived| {
            let _ended = sender.send(arrived);
        });
        receiver
    }
}

/// A script for claims that refuses each id that it has accepted. They never expire.
pub fn accept_once() -> impl FnMut(Arrived) + Send {
    let mut ids = BTreeSet::new();
    move |arrived| match ids.insert(arrived.claim().expect("a claim").message_id) {
        true => arrived.complete(),
        false => arrived.reject(RejectionType::AlreadyExists),
    }
}

/// Serves `handlers` at the returned address, until the guard is dropped.
pub async fn serve(port: u16, handlers: Handlers) -> (Address, DropGuard) {
    serve_as(endpoint(Address::new("127.0.0.1", port)), handlers).await
}

/// Like [`serve`], at the address of an endpoint that also sends.
pub async fn serve_as(own: Endpoint, handlers: Handlers) -> (Address, DropGuard) {
    let address = own.advertised().clone();
    let stop = CancellationToken::new();
    let listener = Listener::bind("127.0.0.1", address.port).await.expect("the port is free");
    tokio::spawn(listener.serve(own, handlers.into(), Default::default(), stop.clone()));
    (address, stop.drop_guard())
}

/// The transport of a member of [`CLUSTER`].
pub fn endpoint(advertised: Address) -> Endpoint {
    endpoint_in(CLUSTER, advertised)
}

/// Sends requests in the name of a member with this address.
pub fn messenger(advertised: Address) -> Messenger {
    Messenger::new(endpoint(advertised), Default::default())
}

fn endpoint_in(cluster: &str, advertised: Address) -> Endpoint {
    let connect_timeout = crate::TEST_TIMEOUT;
    let options = EndpointOptions { connect_timeout, frame_bytes_max: FRAME_BYTES_MAX };
    Endpoint::new(cluster, advertised, options)
}

/// A message as it is sent.
pub fn encoded(message: &impl Message) -> Bytes {
    let mut out = BytesMut::new();
    message.encode(&mut out);
    out.freeze()
}

/// A view in which partition n is led by a broker at `leaders[n - 1]`, if there is one.
pub fn view(term: i64, leaders: &[Option<&Address>]) -> ClusterView {
    let ids: Vec<_> = (0..).zip(leaders).map(|(id, leader)| leader.map(|_| id)).collect();
    let mut view = ClusterView { version: term.unsigned_abs(), ..views::led_by(&ids) };
    for partition in &mut view.partitions {
        partition.term = term;
    }
    for (broker, address) in view.brokers.iter_mut().zip(leaders.iter().flatten()) {
        broker.command_address = address.to_string();
        broker.internal_address = address.to_string();
    }
    view
}
