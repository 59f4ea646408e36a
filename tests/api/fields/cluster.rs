//! A gateway in front of a broker and a REST API that record what they receive.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate::actors::gateway::Gateway;
use beegate::config::{Config, Keys};
use beegate::model::{BrokerId, RecordType, RejectionType, ValueType};
use beegate::net::{Handlers, Listener, Message as Inbound, Responder, ServeOptions};
use beegate::wire::Address;
use beegate::wire::msgpack::{Kind, Reader};
use beegate::wire::record::{
    Binary, EvaluatedDecision, EvaluatedOutput, JobRecord, MatchedRule, SecretReference,
    property_bytes, with_properties,
};
use beegate::wire::sbe::stream::{AddStreamRequest, AddStreamResponse, RemoveStreamResponse};
use beegate::wire::sbe::{ExecuteCommandRequest, ExecuteCommandResponse, Message as _};
use bytes::{Bytes, BytesMut};
use harness::mock::{self, Response};
use serde_json::{Value, json};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::grpc::broker::endpoint;
use crate::setup::{Frontends, StopOnDrop};

/// What reached the cluster.
#[derive(Default)]
pub struct Received {
    /// Each command's record as JSON, with its header in fields that begin with `@`. The registration
    /// of a job stream counts as a command.
    pub commands: Vec<Value>,
    /// Method, target and body of each forwarded request.
    pub forwarded: Vec<(String, String, Bytes)>,
    /// Whether the broker has no jobs and completes no process instance.
    pub idle: bool,
    /// Whether a job stream was added and not removed since.
    pub has_stream: bool,
}

pub struct Cluster {
    pub gateway: Gateway,
    pub frontends: Frontends,
    pub received: Arc<Mutex<Received>>,
    _stop: (StopOnDrop, DropGuard),
}

impl Cluster {
    /// Starts a broker of this version that leads three partitions, and a gateway with tenants.
    pub async fn start(version: &str, change: impl FnOnce(&mut Config)) -> Self {
        let (received, stop) = (Arc::default(), CancellationToken::new());
        let broker = start_broker(&received, &stop).await;
        let mut config = crate::setup::config();
        config.rest.reads_from = vec![start_rest_api(Arc::clone(&received))];
        config.rest.keys = Keys::String;
        (config.multi_tenancy.enabled, config.multi_tenancy.open) = (true, true);
        // Only a request's own timeout can end it while a test runs.
        config.cluster.request_timeout = Duration::from_secs(3600);
        config.long_polling.timeout = Duration::from_secs(3600);
        change(&mut config);
        let mut view = crate::rest_broker::view(3, &broker.to_string());
        version.clone_into(&mut view.brokers[0].version);
        view.brokers[0].internal_address = broker.to_string();
        let (gateway, shutdown) = crate::rest::gateway(&config, view);
        gateway.request_log().open_logs(&config).expect("the logs open");
        gateway.announce_broker(BrokerId(0));
        let frontends = Frontends::open(&config, &gateway);
        Self { gateway, frontends, received, _stop: (shutdown.into(), stop.drop_guard()) }
    }

    /// The commands since the last call.
    pub fn take_commands(&self) -> Vec<Value> {
        std::mem::take(&mut self.received.lock().unwrap().commands)
    }
}

async fn start_broker(received: &Arc<Mutex<Received>>, stop: &CancellationToken) -> Address {
    let listener = Listener::bind("127.0.0.1", harness::ports::next()).await.unwrap();
    let address = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
    let mut handlers = Handlers::new();
    for (partition, prefix) in (1..=3).flat_map(|id| [(id, ""), (id, "default-")]) {
        let received = Arc::clone(received);
        let handle = move |message: Inbound, responder: Responder| {
            let request = ExecuteCommandRequest::decode(&message.payload).unwrap();
            let mut command = decode(&mut Reader::new(&request.value));
            command["@partition"] = json!(partition);
            command["@key"] = json!(request.key);
            command["@intent"] = json!(request.intent);
            command["@operationReference"] = json!(request.operation_reference);
            let mut received = received.lock().unwrap();
            received.commands.push(command);
            if let Some(reply) = reply(partition, &request, received.idle) {
                responder.reply(reply);
            }
        };
        handlers.on(&format!("{prefix}command-api-{partition}"), handle);
    }
    for subject in ["stream-add", "default-stream-add"] {
        let received = Arc::clone(received);
        handlers.on(subject, move |message: Inbound, responder: Responder| {
            let request = AddStreamRequest::decode(&message.payload).unwrap();
            let mut stream = decode(&mut Reader::new(&request.metadata));
            stream["type"] = json!(String::from_utf8_lossy(&request.stream_type));
            let mut received = received.lock().unwrap();
            received.commands.push(stream);
            received.has_stream = true;
            let mut reply = BytesMut::new();
            AddStreamResponse.encode(&mut reply);
            responder.reply(reply.freeze());
        });
    }
    for subject in ["stream-remove", "default-stream-remove"] {
        let received = Arc::clone(received);
        handlers.on(subject, move |_: Inbound, responder: Responder| {
            received.lock().unwrap().has_stream = false;
            let mut reply = BytesMut::new();
            RemoveStreamResponse.encode(&mut reply);
            responder.reply(reply.freeze());
        });
    }
    let (own, handlers) = (endpoint(address.clone()), Arc::new(handlers));
    tokio::spawn(listener.serve(own, handlers, ServeOptions::default(), stop.clone()));
    address
}

/// MsgPack as JSON. Binary data is an embedded MsgPack map, or else shown as a string.
fn decode(reader: &mut Reader<'_>) -> Value {
    match reader.kind().unwrap() {
        Kind::Bool => json!(reader.bool().unwrap()),
        Kind::Int => json!(reader.int().unwrap()),
        Kind::Str => json!(reader.str().unwrap()),
        Kind::Array => (0..reader.array().unwrap()).map(|_| decode(reader)).collect(),
        Kind::Map => (0..reader.map().unwrap())
            .map(|_| (reader.str().unwrap().to_owned(), decode(reader)))
            .collect(),
        Kind::Bin => match reader.bin().unwrap() {
            map if matches!(map.first(), Some(0x80..=0x8f)) => decode(&mut Reader::new(&map)),
            other => json!(String::from_utf8_lossy(&other)),
        },
        other => panic!("no sample has {other:?}"),
    }
}

/// The command's own record, with the lists filled that a response is made of.
fn reply(partition: u16, request: &ExecuteCommandRequest, idle: bool) -> Option<Bytes> {
    let key = i64::from(partition) << 51 | 1;
    let string = |value: &str| property_bytes(&value.to_owned());
    let mut value_type = ValueType::from_wire(request.value_type);
    let added = match value_type {
        ValueType::ProcessInstanceCreation if request.intent == 2 => {
            value_type = ValueType::ProcessInstanceResult;
            (!idle).then(Vec::new)?
        }
        ValueType::JobBatch if !idle => {
            let job = JobRecord { business_id: "order".to_owned(), ..JobRecord::default() };
            vec![("jobKeys", property_bytes(&vec![key])), ("jobs", property_bytes(&vec![job]))]
        }
        ValueType::DecisionEvaluation => {
            let output = EvaluatedOutput { output_value: Binary::nil(), ..Default::default() };
            let rule = MatchedRule { evaluated_outputs: vec![output], ..Default::default() };
            let (decision_output, matched_rules) = (Binary::nil(), vec![rule]);
            let decision =
                EvaluatedDecision { decision_output, matched_rules, ..Default::default() };
            vec![("evaluatedDecisions", property_bytes(&vec![decision]))]
        }
        ValueType::Expression => vec![
            ("warnings", property_bytes(&vec!["careful".to_owned()])),
            ("referencedSecrets", property_bytes(&vec![SecretReference::default()])),
        ],
        ValueType::ResourceDeletion => vec![
            ("batchOperationKey", property_bytes(&7_i64)),
            ("batchOperationType", string("DELETE_PROCESS_INSTANCE")),
        ],
        ValueType::Resource => vec![
            ("resourceName", string("robot.rpa")),
            ("resourceId", string("robot")),
            ("tenantId", string("<default>")),
            ("version", property_bytes(&1_i32)),
            ("deploymentKey", property_bytes(&key)),
        ],
        _ => Vec::new(),
    };
    let mut out = BytesMut::new();
    let response = ExecuteCommandResponse {
        partition,
        key,
        record_type: RecordType::Event,
        value_type,
        intent: request.intent + 1,
        rejection_type: RejectionType::NullVal,
        value: with_properties(&request.value, &added).unwrap(),
        rejection_reason: String::new(),
    };
    response.encode(&mut out);
    Some(out.freeze())
}

/// Responds to everything with an empty 200. Returns its URL.
fn start_rest_api(received: Arc<Mutex<Received>>) -> String {
    mock::serve(move |request| {
        let target = request.url.as_str().trim_start_matches("http://localhost").to_owned();
        let request = (request.method.to_string(), target, request.body.clone().into());
        received.lock().unwrap().forwarded.push(request);
        Response::new(200)
    })
}
