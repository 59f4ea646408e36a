//! A gateway in front of a broker and a REST API that record what they receive.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate::config::{Config, Keys};
use beegate_actors::Gateway;
use beegate_model::{BrokerId, ValueType};
use beegate_net::Handlers;
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::{
    Binary, DecisionMetadata, DecisionRequirementsMetadata, EvaluatedDecision, EvaluatedInput,
    EvaluatedOutput, FormMetadata, JobRecord, MatchedRule, ProcessMetadata, Property,
    ResourceMetadata, SecretReference, StartedProcessInstance, property_bytes, with_properties,
};
use beegate_wire::sbe::ExecuteCommandResponse;
use bytes::Bytes;
use harness::broker::{Arrived, FakeBroker, StreamChange, on_streams};
use harness::mock::{self, Response};
use serde_json::{Value, json};

use crate::fixture::Fixture;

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
    /// The record of the next response, instead of the command's own.
    pub next_result: Option<Bytes>,
    /// Whether a job stream was added and not removed since.
    pub has_stream: bool,
}

pub struct Cluster {
    pub fixture: Fixture,
    pub received: Arc<Mutex<Received>>,
    _broker: FakeBroker,
}

impl Cluster {
    /// Starts a broker of this version that leads three partitions, and a gateway with tenants.
    pub async fn start(version: &str, change: impl FnOnce(&mut Config)) -> Self {
        Self::prepared(version, change, |_| {}).await
    }

    /// Like [`Self::start`]. `prepare` gets the gateway before its ports open.
    pub async fn prepared(
        version: &str,
        change: impl FnOnce(&mut Config),
        prepare: impl FnOnce(&Gateway),
    ) -> Self {
        let received = Arc::default();
        let broker = start_broker(&received).await;
        let mut config = crate::setup::config();
        config.rest.reads_from = vec![start_rest_api(Arc::clone(&received)).into()];
        config.rest.keys = Keys::String;
        (config.multi_tenancy.enabled, config.multi_tenancy.open) = (true, true);
        // Only a request's own timeout can end it while a test runs.
        config.cluster.request_timeout = Duration::from_secs(3600);
        config.long_polling.timeout = Duration::from_secs(3600);
        change(&mut config);
        let mut view = harness::views::one_broker(3, &broker.address.to_string());
        version.clone_into(&mut view.brokers[0].version);
        view.brokers[0].internal_address = broker.address.to_string();
        let (gateway, shutdown) = crate::setup::detached_gateway(&config, view);
        prepare(&gateway);
        let fixture = Fixture::open(config, (gateway, shutdown));
        fixture.gateway.announce_broker(BrokerId(0));
        Self { fixture, received, _broker: broker }
    }

    /// The commands since the last call.
    pub fn take_commands(&self) -> Vec<Value> {
        std::mem::take(&mut self.received.lock().unwrap().commands)
    }
}

async fn start_broker(received: &Arc<Mutex<Received>>) -> FakeBroker {
    let prefixes = ["", "default-"];
    let mut handlers = Handlers::new();
    for prefix in prefixes {
        let received = Arc::clone(received);
        on_streams(&mut handlers, prefix, move |change| received.lock().unwrap().stream(change));
    }
    let broker = FakeBroker::listen(&prefixes, &[1, 2, 3], harness::ports::next(), handlers).await;
    let received = Arc::clone(received);
    broker.on_command(move |arrived| received.lock().unwrap().command(arrived));
    broker
}

impl Received {
    fn command(&mut self, arrived: Arrived) {
        let request = &arrived.request;
        let mut command = decode(&mut Reader::new(&request.value));
        command["@partition"] = json!(arrived.partition);
        command["@key"] = json!(request.key);
        command["@intent"] = json!(request.intent);
        command["@operationReference"] = json!(request.operation_reference);
        command["@authorization"] = json!(request.authorization.escape_ascii().to_string());
        self.commands.push(command);
        if let Some(mut response) = reply(&arrived, self.idle) {
            response.value = self.next_result.take().unwrap_or(response.value);
            arrived.send(&response);
        }
    }

    fn stream(&mut self, change: StreamChange) {
        match change {
            StreamChange::Added(_, request) => {
                let mut stream = decode(&mut Reader::new(&request.metadata));
                stream["type"] = json!(String::from_utf8_lossy(&request.stream_type));
                self.commands.push(stream);
                self.has_stream = true;
            }
            StreamChange::Removed(_) => self.has_stream = false,
            StreamChange::AllRemoved => {}
        }
    }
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
            // It may be nested too deeply for this recursion.
            long if long.len() > 2000 => json!(long.len()),
            map if matches!(map.first(), Some(0x80..=0x8f)) => decode(&mut Reader::new(&map)),
            other => json!(String::from_utf8_lossy(&other)),
        },
        other => panic!("no sample has {other:?}"),
    }
}

/// The command's own record, with the lists filled that a response is made of.
fn reply(arrived: &Arrived, idle: bool) -> Option<ExecuteCommandResponse> {
    let request = &arrived.request;
    let key = i64::from(arrived.partition) << 51 | 1;
    let string = |value: &str| property_bytes(&value.to_owned());
    let mut value_type = arrived.value_type();
    let added = match value_type {
        ValueType::ProcessInstanceCreation if request.intent == 2 => {
            value_type = ValueType::ProcessInstanceResult;
            (!idle).then(Vec::new)?
        }
        ValueType::JobBatch if !idle => {
            let business_id = "order".to_owned();
            let job_kind = "TASK_LISTENER".into();
            let job = JobRecord { business_id, job_kind, ..JobRecord::default() };
            vec![("jobKeys", property_bytes(&vec![key])), ("jobs", property_bytes(&vec![job]))]
        }
        ValueType::DecisionEvaluation => {
            let output = EvaluatedOutput { output_value: Binary::nil(), ..Default::default() };
            let rule = MatchedRule { evaluated_outputs: vec![output], ..Default::default() };
            let input = EvaluatedInput { input_value: Binary::nil(), ..Default::default() };
            let decision = EvaluatedDecision {
                decision_output: Binary::nil(),
                matched_rules: vec![rule],
                evaluated_inputs: vec![input],
                ..Default::default()
            };
            vec![("evaluatedDecisions", property_bytes(&vec![decision]))]
        }
        ValueType::Deployment => vec![
            ("processesMetadata", one::<ProcessMetadata>()),
            ("decisionsMetadata", one::<DecisionMetadata>()),
            ("decisionRequirementsMetadata", one::<DecisionRequirementsMetadata>()),
            ("formMetadata", one::<FormMetadata>()),
            ("resourceMetadata", one::<ResourceMetadata>()),
        ],
        ValueType::ConditionalEvaluation => {
            vec![("startedProcessInstances", one::<StartedProcessInstance>())]
        }
        ValueType::Expression => vec![
            ("warnings", property_bytes(&vec!["careful".to_owned()])),
            ("referencedSecrets", one::<SecretReference>()),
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
    let value = with_properties(&request.value, &added).unwrap();
    Some(ExecuteCommandResponse { key, value_type, value, ..arrived.event() })
}

/// A list with one default item.
fn one<T: Property + Default>() -> Bytes {
    property_bytes(&vec![T::default()])
}

/// Responds to everything with an empty 200. Returns its URL.
fn start_rest_api(received: Arc<Mutex<Received>>) -> String {
    mock::serve(move |request| {
        let target = request.url.as_str().trim_start_matches("http://localhost").to_owned();
        let request = (request.method.to_string(), target, request.body.clone().into());
        received.lock().unwrap().forwarded.push(request);
        Response::new(200).set_body_string("{}")
    })
}
