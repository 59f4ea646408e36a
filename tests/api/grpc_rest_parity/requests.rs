//! Each command that both APIs offer, as a random pair of requests that mean the same.

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

use crate::http::{FORM, Request, form};

/// An rpc, its route, the log's field for `$name`, and the members of the request: those of both
/// APIs, of gRPC, and of REST.
pub type Row = (&'static str, &'static str, Option<&'static str>, [&'static str; 3]);

#[rustfmt::skip]
pub const ROWS: &[Row] = &[
    ("ActivateJobs", "POST /v2/jobs/activation", Some("job_type"), [
        r#""type": $name, "worker": "w", "timeout": 600000, "maxJobsToActivate": 1, "fetchVariable": $list,
           "tenantIds": $tenants, "tenantFilter": $filter, "withLease": $flag"#, "", ""]),
    ("AssignProcessInstanceBusinessId", "POST /v2/process-instances/$key/business-id-assignment", None, [
        r#""businessId": $name"#, r#""processInstanceKey": $key"#, ""]),
    ("BroadcastSignal", "POST /v2/signals/broadcast", Some("signal_name"), [
        r#""signalName": $name, "variables": $variables, "tenantId": $tenant"#, "", ""]),
    ("CancelProcessInstance", "POST /v2/process-instances/$key/cancellation", None, [
        r#""operationReference": $reference"#, r#""processInstanceKey": $key"#, ""]),
    ("CompleteJob", "POST /v2/jobs/$key/completion", None, [
        r#""variables": $variables, "jobLeaseToken": $text, "result": {"type": "userTask", "denied": $flag}"#,
        r#""jobKey": $key"#, ""]),
    ("CreateProcessInstance", "POST /v2/process-instances", Some("process_id"), [
        r#""variables": $variables, "tenantId": $tenant, "tags": $list, "businessId": $text, "operationReference": $reference"#,
        r#""bpmnProcessId": $name, "version": $number"#,
        r#""processDefinitionId": $name, "processDefinitionVersion": $number"#]),
    ("CreateProcessInstanceWithResult", "POST /v2/process-instances", Some("process_id"), [
        r#""fetchVariables": $list"#,
        r#""request": {"bpmnProcessId": $name, "version": -1, "variables": $variables, "tenantId": $tenant}"#,
        r#""awaitCompletion": true, "processDefinitionId": $name, "variables": $variables, "tenantId": $tenant"#]),
    ("DeleteResource", "POST /v2/resources/$key/deletion", None, [
        r#""operationReference": $reference"#, r#""resourceKey": $key"#, ""]),
    ("DeployResource", "POST /v2/deployments", Some("resource_name"), [
        r#""tenantId": $tenant"#,
        r#""resources": [{"name": $name, "content": "b25l"}, {"name": "second", "content": "dHdv"}]"#, ""]),
    ("EvaluateConditional", "POST /v2/conditionals/evaluation", None, [
        r#""variables": $variables, "tenantId": $tenant, "processDefinitionKey": $reference"#, "", ""]),
    ("EvaluateDecision", "POST /v2/decision-definitions/evaluation", Some("decision_id"), [
        r#""variables": $variables, "tenantId": $tenant"#, r#""decisionId": $name"#, r#""decisionDefinitionId": $name"#]),
    ("FailJob", "POST /v2/jobs/$key/failure", None, [
        r#""retries": $number, "retryBackOff": $reference, "errorMessage": $text, "variables": $variables"#,
        r#""jobKey": $key"#, ""]),
    ("MigrateProcessInstance", "POST /v2/process-instances/$key/migration", None, [
        r#""operationReference": $reference"#,
        r#""processInstanceKey": $key, "migrationPlan": {"targetProcessDefinitionKey": $number,
           "mappingInstructions": [{"sourceElementId": $name, "targetElementId": "t"}]}"#,
        r#""targetProcessDefinitionKey": $number, "mappingInstructions": [{"sourceElementId": $name, "targetElementId": "t"}]"#]),
    ("ModifyProcessInstance", "POST /v2/process-instances/$key/modification", None, [
        r#""operationReference": $reference, "terminateInstructions": [{"elementInstanceKey": $number}], "activateInstructions":
           [{"elementId": $name, "ancestorElementInstanceKey": -1, "variableInstructions": [{"variables": $variables}]}]"#,
        r#""processInstanceKey": $key"#, ""]),
    ("PublishMessage", "POST /v2/messages/publication", Some("message_name"), [
        r#""name": $name, "correlationKey": $text, "timeToLive": $reference, "variables": $variables, "tenantId": $tenant"#, "", ""]),
    ("ResolveIncident", "POST /v2/incidents/$key/resolution", None, [
        r#""operationReference": $reference"#, r#""incidentKey": $key"#, ""]),
    ("SetVariables", "PUT /v2/element-instances/$key/variables", None, [
        r#""variables": $variables, "local": $flag, "operationReference": $reference"#, r#""elementInstanceKey": $key"#, ""]),
    ("ThrowError", "POST /v2/jobs/$key/error", None, [
        r#""errorCode": $name, "errorMessage": $text, "variables": $variables"#, r#""jobKey": $key"#, ""]),
    ("UpdateJobPriority", "PATCH /v2/jobs/$key", None, [
        r#""operationReference": $reference"#, r#""jobKey": $key, "priority": $number"#, r#""changeset": {"priority": $number}"#]),
    ("UpdateJobRetries", "PATCH /v2/jobs/$key", None, [
        r#""operationReference": $reference"#, r#""jobKey": $key, "retries": $number"#, r#""changeset": {"retries": $number}"#]),
    ("UpdateJobTimeout", "PATCH /v2/jobs/$key", None, [
        r#""jobLeaseToken": $text"#, r#""jobKey": $key, "timeout": $number"#, r#""changeset": {"timeout": $number}"#]),
];

/// `limits.name_length`.
pub const NAME_LENGTH: usize = 40;

#[derive(Debug)]
pub struct Pair {
    pub rpc: &'static str,
    pub message: Value,
    pub request: Request,
    pub name: String,
    /// The key that it addresses.
    pub key: Option<i64>,
    /// The tenants that it names.
    pub tenants: Vec<&'static str>,
}

pub fn pick<T: Clone>(rng: &mut StdRng, values: &[T]) -> T {
    values.choose(rng).expect("a value").clone()
}

impl Pair {
    pub fn draw(row: &Row, tenants: &[&'static str], rng: &mut StdRng) -> Self {
        let (rpc, route, _, [shared, of_grpc, of_rest]) = *row;
        let name = format!("né {}", rng.random::<u32>());
        // The cluster has the partitions 1 to 3.
        let key = (pick(rng, &[1_i64, 1, 2, 2, 3, 3, 0, 4]) << 51) + rng.random_range(0..1000);
        let mut named = vec![pick(rng, tenants), pick(rng, tenants)];
        let filter = pick(rng, &[None, Some("PROVIDED"), Some("ASSIGNED")]);
        let variable = "v".repeat(pick(rng, &[1, 2, 3, NAME_LENGTH, NAME_LENGTH + 1]));
        let variables = json!({ variable: [rng.random::<i32>(), {"a": name}] });
        let values = [
            ("$name", json!(name)),
            ("$key", json!(key.to_string())),
            ("$tenants", json!(named)),
            ("$tenant", json!(named[0])),
            ("$filter", json!(filter)),
            ("$number", json!(rng.random_range(1..100))),
            ("$flag", json!(rng.random::<bool>())),
            ("$reference", json!(pick(rng, &[None, Some(7)]))),
            ("$text", json!(pick(rng, &[None, Some("x"), Some("y")]))),
            ("$list", json!(pick(rng, &[None, Some(["l", "m"])]))),
        ];
        let message = object(&[shared, of_grpc], &values, &json!(variables.to_string()));
        let (method, path) = route.split_once(' ').expect("a method and a path");
        let head = Request::new(method, &path.replace("$key", &key.to_string()));
        let request = if rpc == "DeployResource" {
            let tenant = ("tenantId", "", named[0]);
            head.body(
                FORM,
                form(&[("resources", &name, "one"), ("resources", "second", "two"), tenant]),
            )
        } else {
            head.json(&object(&[shared, of_rest], &values, &variables).to_string())
        };
        let has_key = path.contains("$key");
        if rpc != "ActivateJobs" {
            named.truncate(usize::from(!has_key));
        } else if filter == Some("ASSIGNED") {
            named.clear();
        }
        Self { rpc, message, request, name, key: has_key.then_some(key), tenants: named }
    }
}

/// Fills in the values, and leaves out the members that are null.
fn object(members: &[&str], values: &[(&str, Value)], variables: &Value) -> Value {
    let mut text = members.join(",").replace("$variables", &variables.to_string());
    for (name, value) in values {
        text = text.replace(name, &value.to_string());
    }
    let mut object: serde_json::Map<_, _> =
        serde_json::from_str(&format!("{{{}}}", text.trim_end_matches(','))).expect(&text);
    object.retain(|_, value| !value.is_null());
    object.into()
}
