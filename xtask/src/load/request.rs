//! The kinds of calls, and their requests.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use beegate_proto::gateway as pb;
use bytes::Bytes;
use prost::Message;
use serde_json::json;

use super::security::Offer;
use super::stub::BATCH;
use super::variables::Variables;

/// The type of the jobs that clients poll for.
const JOB_TYPE: &str = "charge-0";
/// How the types of pushed jobs begin. They have no backlog, which would be polled instead.
pub const PUSHED_PREFIX: &str = "pushed-";
/// Each load has a type of its own, so that nothing is pushed to the closed stream of an earlier one.
static PUSHED_TYPES: AtomicU32 = AtomicU32::new(0);

/// A kind of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`name` describes them")]
pub enum Call {
    Topology,
    Create,
    CreateWithResult,
    Complete,
    Activate,
    RestCreate,
    RestCreateWithResult,
    RestComplete,
    RestActivate,
    Search,
    Push,
}

impl Call {
    /// Every kind.
    pub const ALL: [Self; 11] = [
        Self::Topology,
        Self::Create,
        Self::CreateWithResult,
        Self::Complete,
        Self::Activate,
        Self::RestCreate,
        Self::RestCreateWithResult,
        Self::RestComplete,
        Self::RestActivate,
        Self::Search,
        Self::Push,
    ];
    /// The calls that dominate a gateway's load.
    pub const TYPICAL: [Self; 6] = [
        Self::Topology,
        Self::Create,
        Self::Complete,
        Self::Activate,
        Self::RestCreate,
        Self::Push,
    ];
    /// The calls that are also counted with TLS and a token.
    pub const SECURED: [Self; 6] = [
        Self::Create,
        Self::Complete,
        Self::Activate,
        Self::RestCreate,
        Self::RestComplete,
        Self::RestActivate,
    ];
    /// The calls that also carry [`Variables::OTHERS`]. They read both dialects of JSON, and print it.
    pub const CONVERTING: [Self; 3] = [Self::Create, Self::RestCreate, Self::Activate];

    /// Its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Topology => "Topology",
            Self::Create => "CreateProcessInstance",
            Self::CreateWithResult => "CreateProcessInstanceWithResult",
            Self::Complete => "CompleteJob",
            Self::Activate => "ActivateJobs, 32 jobs",
            Self::RestCreate => "POST /v2/process-instances",
            Self::RestCreateWithResult => "POST /v2/process-instances, with the result",
            Self::RestComplete => "POST /v2/jobs/KEY/completion",
            Self::RestActivate => "POST /v2/jobs/activation, 32 jobs",
            Self::Search => "POST /v2/process-instances/search",
            Self::Push => "a pushed job",
        }
    }

    /// The number of variable documents that the call carries.
    pub fn documents(self) -> usize {
        match self {
            Self::Topology | Self::Search => 0,
            Self::Activate | Self::RestActivate => BATCH,
            Self::CreateWithResult | Self::RestCreateWithResult => BATCH,
            Self::Create | Self::Complete | Self::RestCreate | Self::RestComplete | Self::Push => 1,
        }
    }

    pub(super) fn is_rest(self) -> bool {
        matches!(
            self,
            Self::RestCreate
                | Self::RestCreateWithResult
                | Self::RestComplete
                | Self::RestActivate
                | Self::Search
        )
    }
}

/// What a group of clients sends.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// The call that they repeat.
    pub call: Call,
    /// The number of clients, each with one call in flight.
    pub in_flight: usize,
    /// The number of gRPC connections. Each REST client has a separate connection.
    pub connections: usize,
    /// The variables of each request or job.
    pub variables: Variables,
    /// The partition of the job that a completion names.
    pub partition: u16,
    /// Whether a gRPC client sends its token once a connection, instead of with each call.
    pub indexes_token: bool,
    /// What the clients offer in a TLS handshake.
    pub offer: Offer,
    /// Whether each call has a new idempotency key.
    pub has_keys: bool,
}

impl Load {
    /// One call at a time, with 1 KB of variables.
    pub fn sequential(call: Call) -> Self {
        Self {
            call,
            in_flight: 1,
            connections: 1,
            variables: Variables::USUAL,
            partition: 1,
            indexes_token: false,
            offer: Offer::Hybrid,
            has_keys: false,
        }
    }

    /// Enough calls in flight to keep a small machine busy.
    pub fn full(call: Call) -> Self {
        let in_flight = match call {
            Call::Activate | Call::CreateWithResult => 16,
            Call::RestCreate
            | Call::RestCreateWithResult
            | Call::RestComplete
            | Call::RestActivate
            | Call::Search => 32,
            Call::Push => 64,
            Call::Topology | Call::Create | Call::Complete => 128,
        };
        Self { in_flight, connections: 8, ..Self::sequential(call) }
    }
}

/// An encoded request.
#[derive(Clone)]
pub struct Request {
    pub uri: http::Uri,
    pub body: Bytes,
    /// The minimum size of the response's body, in bytes.
    pub min_bytes: usize,
    /// The job type of a stream.
    pub pushed_type: Option<String>,
}

impl Request {
    pub fn new(load: Load) -> anyhow::Result<Self> {
        let r#type = JOB_TYPE.to_owned();
        let worker = "worker".to_owned();
        let timeout = 60_000;
        let variables = load.variables.json();
        let batch_bytes = BATCH * variables.len();
        let job_key = (i64::from(load.partition) << 51) + 1;
        match load.call {
            Call::Topology => Self::grpc("Topology", &pb::TopologyRequest {}, 20),
            Call::Create => {
                let create = pb::CreateProcessInstanceRequest {
                    bpmn_process_id: "order".to_owned(),
                    version: -1,
                    variables,
                    ..Default::default()
                };
                Self::grpc("CreateProcessInstance", &create, 20)
            }
            Call::CreateWithResult => {
                let create = pb::CreateProcessInstanceRequest {
                    bpmn_process_id: "order".to_owned(),
                    version: -1,
                    ..Default::default()
                };
                let request = pb::CreateProcessInstanceWithResultRequest {
                    request: Some(create),
                    ..Default::default()
                };
                Self::grpc("CreateProcessInstanceWithResult", &request, batch_bytes)
            }
            Call::Complete => {
                let complete = pb::CompleteJobRequest { job_key, variables, ..Default::default() };
                Self::grpc("CompleteJob", &complete, 5)
            }
            Call::Activate => {
                let poll = pb::ActivateJobsRequest {
                    r#type,
                    worker,
                    timeout,
                    max_jobs_to_activate: BATCH as i32,
                    ..Default::default()
                };
                Self::grpc("ActivateJobs", &poll, batch_bytes)
            }
            Call::Push => {
                let job_type = format!("{PUSHED_PREFIX}{}", PUSHED_TYPES.fetch_add(1, Relaxed));
                let stream = pb::StreamActivatedJobsRequest {
                    r#type: job_type.clone(),
                    worker,
                    timeout,
                    ..Default::default()
                };
                let request = Self::grpc("StreamActivatedJobs", &stream, 0)?;
                Ok(Self { pushed_type: Some(job_type), ..request })
            }
            Call::RestCreate => {
                let body = format!(r#"{{"processDefinitionId":"order","variables":{variables}}}"#);
                Self::rest("/v2/process-instances", body, 30)
            }
            Call::RestCreateWithResult => {
                let create = json!({"processDefinitionId": "order", "awaitCompletion": true});
                Self::rest("/v2/process-instances", create.to_string(), batch_bytes)
            }
            Call::RestComplete => {
                let body = format!(r#"{{"variables":{variables}}}"#);
                Self::rest(&format!("/v2/jobs/{job_key}/completion"), body, 0)
            }
            Call::RestActivate => {
                let poll = json!({
                    "type": r#type, "worker": worker, "timeout": timeout, "maxJobsToActivate": BATCH,
                });
                Self::rest("/v2/jobs/activation", poll.to_string(), batch_bytes)
            }
            Call::Search => {
                let query = json!({"filter": {"state": "ACTIVE"}, "page": {"limit": 10}});
                Self::rest("/v2/process-instances/search", query.to_string(), search_result().len())
            }
        }
    }

    fn grpc(rpc: &str, message: &impl Message, min_bytes: usize) -> anyhow::Result<Self> {
        let length = u32::try_from(message.encoded_len())?.to_be_bytes();
        let body = [&[0], &length[..], &message.encode_to_vec()].concat().into();
        let uri = format!("http://localhost/gateway_protocol.Gateway/{rpc}").parse()?;
        Ok(Self { uri, body, min_bytes, pushed_type: None })
    }

    fn rest(path: &str, body: String, min_bytes: usize) -> anyhow::Result<Self> {
        Ok(Self { uri: path.parse()?, body: body.into(), min_bytes, pushed_type: None })
    }
}

/// The response that [`Call::Search`] expects: ten process instances, about 3 KB.
pub fn search_result() -> String {
    let instance = |n: i64| {
        json!({
            "processInstanceKey": ((1 << 51) + n).to_string(), "processDefinitionId": "order",
            "processDefinitionKey": (1_i64 << 51).to_string(), "processDefinitionName": "Order",
            "processDefinitionVersion": 1, "startDate": "2025-01-01T12:00:00.000Z", "endDate": null,
            "state": "ACTIVE", "hasIncident": false, "tenantId": "<default>", "tags": [],
        })
    };
    let items: Vec<_> = (1..=10).map(instance).collect();
    json!({"items": items, "page": {"totalItems": 10}}).to_string()
}
