//! A scripted broker that uses the real transport on loopback.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use beegate_model::{
    BrokerId, BrokerView, ClusterView, ErrorCode, Millis, PartitionId, PartitionView, RecordType,
    RejectionType, ValueType,
};
use beegate_net::{
    Endpoint, EndpointOptions, Handlers, Listener, Message as Inbound, Responder, ServeOptions,
};
use beegate_wire::Address;
use beegate_wire::sbe::{ErrorResponse, ExecuteCommandRequest, ExecuteCommandResponse, Message};

pub(crate) const CLUSTER: &str = "actors-test";

/// A received request and its responder.
pub(crate) struct Arrived {
    pub partition: u16,
    pub request: ExecuteCommandRequest,
    pub responder: Responder,
}

impl Arrived {
    /// Responds with an event that echoes the command's value.
    pub fn complete(self) {
        self.reply(RecordType::Event, RejectionType::NullVal);
    }

    /// Responds with a rejection.
    pub fn reject(self, rejection_type: RejectionType) {
        self.reply(RecordType::CommandRejection, rejection_type);
    }

    fn reply(self, record_type: RecordType, rejection_type: RejectionType) {
        let response = ExecuteCommandResponse {
            partition: self.partition,
            key: self.request.key,
            record_type,
            value_type: ValueType::from_wire(self.request.value_type),
            intent: self.request.intent + 1,
            rejection_type,
            value: self.request.value.clone(),
            rejection_reason: String::new(),
        };
        self.responder.reply(encoded(&response));
    }

    /// Responds with an event that carries this value.
    pub fn respond(mut self, value: Bytes) {
        self.request.value = value;
        self.complete();
    }

    /// Responds with an error.
    pub fn fail(self, code: ErrorCode, message: &str) {
        let error = ErrorResponse { code, message: message.to_owned() };
        self.responder.reply(encoded(&error));
    }
}

fn encoded(message: &impl Message) -> Bytes {
    let mut out = BytesMut::new();
    message.encode(&mut out);
    out.freeze()
}

/// Handles each request, on its connection's task.
type Script = Arc<Mutex<Box<dyn FnMut(Arrived) + Send>>>;

/// A running broker; dropping it closes its socket and connections.
pub(crate) struct FakeBroker {
    pub address: Address,
    script: Script,
    stop: CancellationToken,
}

impl FakeBroker {
    /// Leads these partitions and responds to each command at once.
    pub async fn start(partitions: &[u16]) -> Self {
        Self::start_at(partitions, harness::ports::next()).await
    }

    pub async fn start_at(partitions: &[u16], port: u16) -> Self {
        Self::listen("", partitions, port).await
    }

    /// Leads these partitions of another group than the default one.
    pub async fn of_group(group: &str, partitions: &[u16]) -> Self {
        Self::listen(&format!("{group}-"), partitions, harness::ports::next()).await
    }

    async fn listen(prefix: &str, partitions: &[u16], port: u16) -> Self {
        let listener = Listener::bind("127.0.0.1", port).await.unwrap();
        let address = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
        let script: Script = Arc::new(Mutex::new(Box::new(Arrived::complete)));
        let mut handlers = Handlers::new();
        for &partition in partitions {
            let script = Arc::clone(&script);
            let handler = move |message: Inbound, responder: Responder| {
                let request = ExecuteCommandRequest::decode(&message.payload).unwrap();
                (script.lock().unwrap())(Arrived { partition, request, responder });
            };
            handlers.on(&format!("{prefix}command-api-{partition}"), handler);
        }
        let stop = CancellationToken::new();
        let serving = listener.serve(
            endpoint(address.clone()),
            Arc::new(handlers),
            ServeOptions::default(),
            stop.clone(),
        );
        tokio::spawn(serving);
        Self { address, script, stop }
    }

    /// Replaces the script.
    pub fn on_command(&self, script: impl FnMut(Arrived) + Send + 'static) {
        *self.script.lock().unwrap() = Box::new(script);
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

impl Drop for FakeBroker {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

pub(crate) fn endpoint(advertised: Address) -> Endpoint {
    let options =
        EndpointOptions { connect_timeout: Duration::from_secs(1), frame_bytes_max: 4 << 20 };
    Endpoint::new(CLUSTER, advertised, options)
}

/// A view in which these brokers lead these partitions; `None` is a partition without a leader.
pub(crate) fn view(term: i64, leaders: &[Option<&Address>]) -> ClusterView {
    let mut view = ClusterView {
        version: term.unsigned_abs(),
        cluster_size: 1,
        partitions_count: leaders.len() as i32,
        replication_factor: 1,
        ..ClusterView::default()
    };
    for (index, leader) in leaders.iter().enumerate() {
        let id = PartitionId(index as u16 + 1);
        view.partitions.push(PartitionView {
            id,
            leader: leader.map(|_| BrokerId(index as i32)),
            term,
            followers: Vec::new(),
            inactive: Vec::new(),
            leader_source: "test",
            leader_seen: Millis(0),
        });
        if let Some(address) = leader {
            view.brokers.push(BrokerView {
                id: BrokerId(index as i32),
                command_address: address.to_string(),
                internal_address: address.to_string(),
                version: "8.6.0".to_owned(),
                replicas: Vec::new(),
            });
        }
    }
    view
}
