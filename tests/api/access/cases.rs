//! How to call every route and rpc, and the permission that Camunda documents for it.
//!
//! The routes come from the gateway's own tables, so a new one fails the tests until a row of
//! [`CASES`] or [`EXEMPT`] covers it.

use super::data::{FORM, SECRET, Values};
use super::system::{Client, Outcome};

/// A request for the data of [`Values`].
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// `METHOD path` or `rpc Name`, or its start followed by `*`. The method `read` stands for all
    /// lookups, searches and statistics.
    pattern: &'static str,
    /// The body, or the query if it starts with `?`.
    input: &'static str,
    /// The permissions that suffice, each as `RESOURCE_TYPE PERMISSION id`, separated by commas.
    pub needs: &'static str,
    /// The value that replaces the path's first variable, if not the one of that name.
    on: &'static str,
    /// A value that the request uses up without naming it.
    uses: &'static str,
    /// An error status that also shows that the caller was let through.
    also: u16,
    /// Whether all tenants share what it addresses.
    pub is_shared: bool,
}

pub const fn case(pattern: &'static str, input: &'static str, needs: &'static str) -> Case {
    Case { pattern, input, needs, on: "", uses: "", also: 0, is_shared: false }
}

const fn shared(pattern: &'static str, input: &'static str, needs: &'static str) -> Case {
    Case { is_shared: true, ..case(pattern, input, needs) }
}

impl Case {
    const fn on(self, on: &'static str) -> Self {
        Self { on, ..self }
    }

    const fn using(self, uses: &'static str) -> Self {
        Self { uses, ..self }
    }

    const fn or(self, also: u16) -> Self {
        Self { also, ..self }
    }
}

const READ: &str = "PROCESS_DEFINITION READ_PROCESS_INSTANCE order";
const UPDATE: &str = "PROCESS_DEFINITION UPDATE_PROCESS_INSTANCE order";
const CREATE: &str = "PROCESS_DEFINITION CREATE_PROCESS_INSTANCE quick";
const CANCEL: &str = "PROCESS_DEFINITION CANCEL_PROCESS_INSTANCE order";
const MODIFY: &str = "PROCESS_DEFINITION MODIFY_PROCESS_INSTANCE order";
const MIGRATE: &str = "PROCESS_DEFINITION UPDATE_PROCESS_INSTANCE plain,\
    PROCESS_DEFINITION UPDATE_PROCESS_INSTANCE target";
const SUSPEND: &str = "PROCESS_DEFINITION SUSPEND_PROCESS_INSTANCE plain";
const CONDITIONAL: &str = "PROCESS_DEFINITION CREATE_PROCESS_INSTANCE conditional";
const TASK: &str = "PROCESS_DEFINITION UPDATE_USER_TASK order";
const DECIDE: &str = "DECISION_DEFINITION CREATE_DECISION_INSTANCE rate";
const JOB_METRICS: &str = "SYSTEM READ_JOB_METRIC *";

const ORDERS: &str = r#"{"filter": {"processDefinitionId": "order"}}"#;
const PERIOD: &str = r#"{"filter": {"from": "2020-01-01T00:00:00Z", "to": "2120-01-01T00:00:00Z", "jobType": "work"}}"#;
const POLL: &str = r#"{"type": "work", "worker": "w", "timeout": 1000, "maxJobsToActivate": 1, "requestTimeout": -1, "tenantIds": ["{tenant}"]}"#;
const MESSAGE: &str = r#"{"name": "paid", "correlationKey": "{order}", "tenantId": "{tenant}"}"#;
const SIGNAL: &str = r#"{"signalName": "alarm", "tenantId": "{tenant}"}"#;
const CONDITION: &str = r#"{"processDefinitionKey": "{conditionalKey}", "tenantId": "{tenant}", "variables": {"go": true}}"#;
const AUTHORIZATION: &str = r#"{"ownerType": "CLIENT", "ownerId": "new{order}", "resourceType": "COMPONENT", "resourceId": "*", "permissionTypes": ["ACCESS"]}"#;
const LISTENER: &str = r#"{"id": "{order}", "type": "listen", "eventTypes": ["canceling"]}"#;
const RULE: &str =
    r#"{"mappingRuleId": "{order}", "name": "n", "claimName": "c", "claimValue": "{order}"}"#;
const NAME: &str = r#"{"name": "n"}"#;

/// The first row that matches a route counts.
#[rustfmt::skip]
static CASES: &[Case] = &[
    case("POST /v2/deployments", "", "RESOURCE CREATE *"),
    case("rpc DeployResource", r#"{"tenantId": "{tenant}", "resources": [{"name": "f.form", "content": "eyJpZCI6ICJzZWNvbmQifQ=="}]}"#, "RESOURCE CREATE *"),
    case("POST /v2/resources/{resourceKey}/deletion", "", "RESOURCE DELETE_RESOURCE robot"),
    case("rpc DeleteResource", r#"{"resourceKey": "{conditionalKey}"}"#, "RESOURCE DELETE_PROCESS conditional"),
    case("read /v2/resources/*", "", "RESOURCE READ robot"),
    case("read /v2/forms/*", "", "RESOURCE READ form"),

    case("POST /v2/process-instances", r#"{"processDefinitionId": "quick", "tenantId": "{tenant}"}"#, CREATE),
    case("rpc CreateProcessInstance", r#"{"processDefinitionKey": "{targetKey}", "tenantId": "{tenant}"}"#, "PROCESS_DEFINITION CREATE_PROCESS_INSTANCE target"),
    case("rpc CreateProcessInstanceWithResult", r#"{"request": {"bpmnProcessId": "quick", "version": -1, "tenantId": "{tenant}"}}"#, CREATE),
    case("POST /v2/process-instances/{processInstanceKey}/cancellation", "", CANCEL),
    case("rpc CancelProcessInstance", r#"{"processInstanceKey": "{processInstanceKey}"}"#, CANCEL),
    case("POST /v2/process-instances/{processInstanceKey}/modification", r#"{"activateInstructions": [{"elementId": "work"}]}"#, MODIFY),
    case("rpc ModifyProcessInstance", r#"{"processInstanceKey": "{processInstanceKey}", "activateInstructions": [{"elementId": "work", "ancestorElementInstanceKey": -1}]}"#, MODIFY),
    case("POST /v2/process-instances/{processInstanceKey}/migration", r#"{"targetProcessDefinitionKey": "{targetKey}", "mappingInstructions": [{"sourceElementId": "from", "targetElementId": "to"}]}"#, MIGRATE).on("{plainKey}"),
    case("rpc MigrateProcessInstance", r#"{"processInstanceKey": "{plainKey}", "migrationPlan": {"targetProcessDefinitionKey": "{targetKey}", "mappingInstructions": [{"sourceElementId": "from", "targetElementId": "to"}]}}"#, MIGRATE),
    case("POST /v2/process-instances/{processInstanceKey}/suspension", "", SUSPEND).on("{plainKey}"),
    case("POST /v2/process-instances/{processInstanceKey}/resumption", "", SUSPEND).on("{suspendedKey}"),
    case("POST /v2/process-instances/{processInstanceKey}/business-id-assignment", r#"{"businessId": "{order}"}"#, UPDATE),
    case("rpc AssignProcessInstanceBusinessId", r#"{"processInstanceKey": "{processInstanceKey}", "businessId": "{order}"}"#, UPDATE),
    case("POST /v2/process-instances/{processInstanceKey}/incident-resolution", "", UPDATE),
    case("POST /v2/process-instances/{processInstanceKey}/deletion", "", "PROCESS_DEFINITION DELETE_PROCESS_INSTANCE quick").on("{endedKey}"),
    case("POST /v2/process-instances/{processInstanceKey}/missed-messages/search", "{}", "MESSAGE READ lost, PROCESS_DEFINITION READ_PROCESS_INSTANCE order"),
    case("GET /v2/process-instances/{processInstanceKey}/test-case", "", "PROCESS_DEFINITION READ_PROCESS_INSTANCE quick").on("{endedKey}"),
    case("read /v2/process-instances/*", "", READ),

    case("POST /v2/process-instances/cancellation", ORDERS, "BATCH CREATE_BATCH_OPERATION_CANCEL_PROCESS_INSTANCE *"),
    case("POST /v2/process-instances/incident-resolution", ORDERS, "BATCH CREATE_BATCH_OPERATION_RESOLVE_INCIDENT *"),
    case("POST /v2/process-instances/suspension", r#"{"filter": {"processDefinitionId": "plain"}}"#, "BATCH CREATE_BATCH_OPERATION_SUSPEND_PROCESS_INSTANCE *"),
    case("POST /v2/process-instances/resumption", r#"{"filter": {"processDefinitionId": "plain"}}"#, "BATCH CREATE *"),
    case("POST /v2/process-instances/deletion", r#"{"filter": {"processDefinitionId": "quick"}}"#, "BATCH CREATE_BATCH_OPERATION_DELETE_PROCESS_INSTANCE *"),
    case("POST /v2/process-instances/modification", r#"{"filter": {"processDefinitionId": "order"}, "moveInstructions": [{"sourceElementId": "review", "targetElementId": "work"}]}"#, "BATCH CREATE_BATCH_OPERATION_MODIFY_PROCESS_INSTANCE *"),
    case("POST /v2/process-instances/migration", r#"{"filter": {"processDefinitionId": "plain"}, "migrationPlan": {"targetProcessDefinitionKey": "{targetKey}", "mappingInstructions": [{"sourceElementId": "from", "targetElementId": "to"}]}}"#, "BATCH CREATE_BATCH_OPERATION_MIGRATE_PROCESS_INSTANCE *"),
    case("POST /v2/jobs/batch-update", r#"{"filter": {"type": "work"}, "changeset": {"retries": 9}}"#, "BATCH CREATE_BATCH_OPERATION_UPDATE_JOB *"),
    case("POST /v2/decision-instances/deletion", r#"{"filter": {"decisionDefinitionId": "rate"}}"#, "BATCH CREATE_BATCH_OPERATION_DELETE_DECISION_INSTANCE *"),
    case("read /v2/batch-operation*", "", "BATCH READ *"),
    // The batch operation has completed, so a permitted command does not find it.
    case("POST /v2/batch-operations/{batchOperationKey}/*", "", "BATCH UPDATE *").or(404),

    case("POST /v2/process-definitions/statistics/process-instances-by-version", ORDERS, READ),
    case("read /v2/process-definitions/statistics/*", "", READ),
    case("read /v2/process-definitions/{processDefinitionKey}/statistics/*", "", READ),
    case("read /v2/process-definitions/{processDefinitionKey}/variable-names/*", "", READ),
    case("read /v2/agent-definitions/*", "", "PROCESS_DEFINITION READ_PROCESS_DEFINITION order"),
    case("read /v2/process-definitions/*", "", "PROCESS_DEFINITION READ_PROCESS_DEFINITION order"),

    case("PUT /v2/element-instances/{elementInstanceKey}/variables", r#"{"variables": {"x": 1}}"#, UPDATE),
    case("rpc SetVariables", r#"{"elementInstanceKey": "{elementInstanceKey}", "variables": "{\"x\": 1}"}"#, UPDATE),
    case("POST /v2/element-instances/ad-hoc-activities/*", r#"{"elements": [{"elementId": "tool"}]}"#, UPDATE),
    case("read /v2/element-instances/{elementInstanceKey}/incidents/*", "", READ).on("{blockedKey}"),
    case("read /v2/element-instances/*", "", READ),
    case("read /v2/variable*", "", READ),
    case("read /v2/gateway-evaluations/*", "", READ),
    case("read /v2/timers/*", "", READ),
    case("POST /v2/timers/{timerKey}/trigger", "", UPDATE),
    case("POST /v2/incidents/{incidentKey}/resolution", "", UPDATE),
    case("rpc ResolveIncident", r#"{"incidentKey": "{incidentKey}"}"#, UPDATE),
    case("POST /v2/incidents/statistics/process-instances-by-definition", r#"{"filter": {"errorHashCode": {errorHashCode}}}"#, READ),
    case("read /v2/incidents/*", "", READ),

    case("POST /v2/jobs/activation", POLL, UPDATE).using("{processInstanceKey}"),
    case("rpc ActivateJobs", POLL, UPDATE).using("{processInstanceKey}"),
    case("POST /v2/jobs/{jobKey}/completion", "", UPDATE),
    case("POST /v2/jobs/{jobKey}/failure", r#"{"retries": 0}"#, UPDATE),
    case("POST /v2/jobs/{jobKey}/error", r#"{"errorCode": "e"}"#, UPDATE),
    case("PATCH /v2/jobs/{jobKey}", r#"{"changeset": {"retries": 7}}"#, UPDATE),
    case("rpc CompleteJob", r#"{"jobKey": "{jobKey}"}"#, UPDATE),
    case("rpc FailJob", r#"{"jobKey": "{jobKey}"}"#, UPDATE),
    case("rpc ThrowError", r#"{"jobKey": "{jobKey}", "errorCode": "e"}"#, UPDATE),
    case("rpc UpdateJobRetries", r#"{"jobKey": "{jobKey}", "retries": 7}"#, UPDATE),
    case("rpc UpdateJobPriority", r#"{"jobKey": "{jobKey}", "priority": 7}"#, UPDATE),
    // The job is not activated.
    case("rpc UpdateJobTimeout", r#"{"jobKey": "{jobKey}", "timeout": 7000}"#, UPDATE).or(409),
    case("GET /v2/jobs/statistics/global", "?from=2020-01-01T00:00:00Z&to=2120-01-01T00:00:00Z", JOB_METRICS),
    case("read /v2/jobs/statistics/*", PERIOD, JOB_METRICS),
    case("read /v2/jobs/*", "", READ),
    case("GET /v2/system/usage-metrics", "?startTime=2020-01-01T00:00:00Z&endTime=2120-01-01T00:00:00Z", "SYSTEM READ_USAGE_METRIC *"),

    case("read /v2/user-tasks/*", "", "PROCESS_DEFINITION READ_USER_TASK order"),
    case("POST /v2/user-tasks/{userTaskKey}/completion", "", "PROCESS_DEFINITION COMPLETE_USER_TASK order"),
    case("POST /v1/user-tasks/{userTaskKey}/completion", "", TASK),
    case("POST /v2/user-tasks/{userTaskKey}/assignment", r#"{"assignee": "ann"}"#, TASK),
    case("POST /v1/user-tasks/{userTaskKey}/assignment", r#"{"assignee": "bob"}"#, TASK),
    case("DELETE /v2/user-tasks/*", "", TASK),
    case("DELETE /v1/user-tasks/*", "", "USER_TASK UPDATE {userTaskKey}"),
    case("PATCH /v2/user-tasks/*", r#"{"changeset": {"priority": 7}}"#, TASK),
    case("PATCH /v1/user-tasks/*", r#"{"changeset": {"priority": 7}}"#, TASK),

    case("POST /v2/messages/publication", MESSAGE, "MESSAGE CREATE paid").using("{subscription}"),
    case("rpc PublishMessage", MESSAGE, "MESSAGE CREATE paid").using("{subscription}"),
    case("POST /v2/messages/correlation", MESSAGE, UPDATE).using("{subscription}"),
    case("read /v2/message-subscriptions/*", "", READ),
    case("read /v2/correlated-message-subscriptions/*", "", READ),
    case("read /v2/published-messages/*", "", "MESSAGE READ lost"),
    case("POST /v2/signals/broadcast", SIGNAL, UPDATE).using("{processInstanceKey}"),
    case("rpc BroadcastSignal", SIGNAL, UPDATE).using("{processInstanceKey}"),
    case("POST /v2/conditionals/evaluation", CONDITION, CONDITIONAL),
    case("rpc EvaluateConditional", r#"{"processDefinitionKey": "{conditionalKey}", "tenantId": "{tenant}", "variables": "{\"go\": true}"}"#, CONDITIONAL),
    case("POST /v2/expression/evaluation", r#"{"expression": "=salary", "scopeKey": "{processInstanceKey}", "tenantId": "{tenant}"}"#, "EXPRESSION EVALUATE *, PROCESS_DEFINITION READ_PROCESS_INSTANCE order"),

    case("POST /v2/decision-definitions/evaluation", r#"{"decisionDefinitionKey": "{decisionDefinitionKey}", "tenantId": "{tenant}"}"#, DECIDE),
    case("rpc EvaluateDecision", r#"{"decisionId": "rate", "tenantId": "{tenant}"}"#, DECIDE),
    case("POST /v2/decision-instances/{decisionEvaluationKey}/deletion", "", "DECISION_DEFINITION DELETE_DECISION_INSTANCE rate"),
    case("read /v2/decision-definitions/*", "", "DECISION_DEFINITION READ_DECISION_DEFINITION rate"),
    case("read /v2/decision-instances/*", "", "DECISION_DEFINITION READ_DECISION_INSTANCE rate"),
    case("read /v2/decision-evaluations/*", "", "DECISION_DEFINITION READ_DECISION_INSTANCE rate"),
    case("read /v2/decision-requirements/*", "", "DECISION_REQUIREMENTS_DEFINITION READ rates"),

    case("POST /v2/documents", "?tenantId={tenant}", "DOCUMENT CREATE *"),
    case("POST /v2/documents/batch", "?tenantId={tenant}", "DOCUMENT CREATE *"),
    // beegate's own store has no links.
    case("POST /v2/documents/{documentId}/links", r#"{"timeToLive": 1000}"#, "DOCUMENT CREATE *").or(400),
    case("GET /v2/documents/{documentId}", "?contentHash={contentHash}&tenantId={tenant}", "DOCUMENT READ *"),
    case("DELETE /v2/documents/{documentId}", "", "DOCUMENT DELETE *"),

    case("read /v2/cluster-variables/tenants/*", "", "CLUSTER_VARIABLE READ some"),
    case("POST /v2/cluster-variables/search", r#"{"filter": {"scope": "TENANT"}}"#, "CLUSTER_VARIABLE READ some"),
    case("POST /v2/cluster-variables/tenants/*", r#"{"name": "{order}", "value": 1}"#, "CLUSTER_VARIABLE CREATE {order}"),
    case("PUT /v2/cluster-variables/tenants/*", r#"{"value": 1}"#, "CLUSTER_VARIABLE UPDATE some"),
    case("DELETE /v2/cluster-variables/tenants/*", "", "CLUSTER_VARIABLE DELETE some"),
    shared("read /v2/cluster-variables/global/*", "", "CLUSTER_VARIABLE READ some"),
    shared("POST /v2/cluster-variables/global", r#"{"name": "{order}", "value": 1}"#, "CLUSTER_VARIABLE CREATE *"),
    shared("PUT /v2/cluster-variables/global/*", r#"{"value": 1}"#, "CLUSTER_VARIABLE UPDATE some"),
    shared("DELETE /v2/cluster-variables/global/*", "", "CLUSTER_VARIABLE DELETE some"),

    case("read /v2/tenants/{tenantId}/roles/*", "", "ROLE READ some"),
    case("read /v2/tenants/{tenantId}/mapping-rules/*", "", "MAPPING_RULE READ some"),
    case("read /v2/tenants/*", "", "TENANT READ a"),
    // The tenant exists.
    case("POST /v2/tenants", r#"{"tenantId": "a", "name": "n"}"#, "TENANT CREATE *").or(409),
    case("DELETE /v2/tenants/{tenantId}", "", "TENANT DELETE a"),
    case("PUT /v2/tenants/*", NAME, "TENANT UPDATE a"),
    case("DELETE /v2/tenants/*", "", "TENANT UPDATE a"),

    shared("read /v2/users/*", "", "USER READ some"),
    shared("POST /v2/users", r#"{"username": "{order}", "password": "p"}"#, "USER CREATE *"),
    shared("PUT /v2/users/*", NAME, "USER UPDATE some"),
    shared("DELETE /v2/users/*", "", "USER DELETE some"),
    shared("read /v2/groups/{groupId}/roles/*", "", "ROLE READ some, GROUP READ some"),
    shared("read /v2/groups/{groupId}/mapping-rules/*", "", "MAPPING_RULE READ some"),
    shared("read /v2/groups/*", "", "GROUP READ some"),
    shared("POST /v2/groups", r#"{"groupId": "{order}", "name": "n"}"#, "GROUP CREATE *"),
    shared("DELETE /v2/groups/{groupId}", "", "GROUP DELETE some"),
    shared("PUT /v2/groups/*", NAME, "GROUP UPDATE some"),
    shared("DELETE /v2/groups/*", "", "GROUP UPDATE some"),
    shared("read /v2/roles/{roleId}/mapping-rules/*", "", "MAPPING_RULE READ some"),
    shared("read /v2/roles/*", "", "ROLE READ some"),
    shared("POST /v2/roles", r#"{"roleId": "{order}", "name": "n"}"#, "ROLE CREATE *"),
    shared("DELETE /v2/roles/{roleId}", "", "ROLE DELETE some"),
    shared("PUT /v2/roles/*", NAME, "ROLE UPDATE some"),
    shared("DELETE /v2/roles/*", "", "ROLE UPDATE some"),
    shared("read /v2/mapping-rules/*", "", "MAPPING_RULE READ some"),
    shared("POST /v2/mapping-rules", RULE, "MAPPING_RULE CREATE *"),
    shared("PUT /v2/mapping-rules/*", r#"{"name": "n", "claimName": "d", "claimValue": "{order}"}"#, "MAPPING_RULE UPDATE some"),
    shared("DELETE /v2/mapping-rules/*", "", "MAPPING_RULE DELETE some"),
    shared("read /v2/authorizations/*", "", "AUTHORIZATION READ *"),
    shared("POST /v2/authorizations", AUTHORIZATION, "AUTHORIZATION CREATE *"),
    shared("PUT /v2/authorizations/*", AUTHORIZATION, "AUTHORIZATION UPDATE *"),
    shared("DELETE /v2/authorizations/*", "", "AUTHORIZATION DELETE *"),
    shared("read /v2/global-task-listeners/*", "", "GLOBAL_LISTENER READ_TASK_LISTENER *"),
    shared("POST /v2/global-task-listeners", LISTENER, "GLOBAL_LISTENER CREATE_TASK_LISTENER *"),
    shared("PUT /v2/global-task-listeners/*", r#"{"type": "listen", "eventTypes": ["canceling"]}"#, "GLOBAL_LISTENER UPDATE_TASK_LISTENER *"),
    shared("DELETE /v2/global-task-listeners/*", "", "GLOBAL_LISTENER DELETE_TASK_LISTENER *"),
    shared("PUT /v2/clock", r#"{"timestamp": 1700000000000}"#, "SYSTEM UPDATE *"),
    shared("POST /v2/clock/reset", "", "SYSTEM UPDATE *"),
];

/// The routes that need no case, by reason.
#[rustfmt::skip]
static EXEMPT: &[(&str, &[&str])] = &[
    ("It describes the gateway or the cluster", &[
        "GET /v2/topology", "GET /v1/topology", "rpc Topology", "GET /v2/license", "GET /v2/status",
        "GET /cluster/gateways", "GET /v2/openapi.json", "GET /v2/system/configuration",
        "GET /v2/clock/status", "GET /v2/searches/status", "GET /cluster/v2/status",
        "POST /v2/job-types/status",
    ]),
    ("It converts the request and reads nothing", &["POST /page/markdown", "POST /page/spellings"]),
    ("It only calls other routes as its caller, which `paths` tests", &[
        "read /page/instances/*", "POST /page/instances/*", "POST /page/incidents/*", "POST /page/jobs/*",
    ]),
    ("`logins` tests it", &[
        "GET /v2/authentication/me", "POST /v2/authentication/me/authorizations/search", "POST /v2/setup/user",
    ]),
    ("`tenants` and `permissions` have tests for streams", &["rpc StreamActivatedJobs"]),
    ("It always deploys to the default tenant, with the command of DeployResource", &["rpc DeployProcess"]),
    ("The embedded broker has no such data", &[
        "read /v2/audit-logs/*", "read /v2/user-tasks/{userTaskKey}/audit-logs/*",
        "POST /v2/flownode-instances/search",
    ]),
    ("`permissions` has tests for agents and secrets", &[
        "read /v2/agent-instances/*", "POST /v2/agent-instances", "PATCH /v2/agent-instances/*", "POST /v2/secrets/*",
    ]),
    ("It is always refused", &["POST /v2/authorizations/{ownerKey}"]),
];

/// A route with its case.
#[derive(Clone, Debug)]
pub struct Route {
    pub name: String,
    pub case: Case,
}

fn is_read(route: &str) -> bool {
    route.starts_with("GET ") || route.ends_with("/search") || route.contains("/statistics/")
}

pub fn matches(pattern: &str, route: &str) -> bool {
    let (pattern, route) = match pattern.strip_prefix("read ") {
        Some(path) if is_read(route) => (path, route.split_once(' ').expect("a route").1),
        _ => (pattern, route),
    };
    pattern.strip_suffix('*').map_or(pattern == route, |start| route.starts_with(start))
}

pub fn names() -> Vec<String> {
    let rest = beegate_api::http::routes().map(|(method, path)| format!("{method} {path}"));
    let service = crate::grpc::service();
    let mut names = Vec::new();
    for name in rest.chain(service.methods().map(|rpc| format!("rpc {}", rpc.name()))) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// The case of a route; `None` if it is exempt.
fn route(name: String) -> Result<Option<Route>, String> {
    if EXEMPT.iter().flat_map(|(_, all)| *all).any(|pattern| matches(pattern, &name)) {
        return Ok(None);
    }
    match CASES.iter().find(|case| matches(case.pattern, &name)) {
        Some(case) => Ok(Some(Route { name, case: *case })),
        None => Err(format!("`{name}` needs a row in CASES or EXEMPT")),
    }
}

/// All routes that are not exempt, in the order of the gateway's tables.
pub fn routes() -> Vec<Route> {
    names().into_iter().filter_map(|name| route(name).unwrap_or_else(|it| panic!("{it}"))).collect()
}

impl Route {
    pub fn is_read(&self) -> bool {
        is_read(&self.name)
    }

    /// A text that has every `{name}` that the request depends on.
    pub fn text(&self) -> String {
        [&self.name, self.case.input, self.case.on, self.case.uses].concat()
    }

    /// Whether the request names the tenant `{tenant}`.
    pub fn names_tenant(&self) -> bool {
        self.case.input.contains("{tenant}") || self.name == "POST /v2/deployments"
    }

    /// Whether a response shows that the request was executed. A poll is when it returns a job.
    pub fn succeeded(&self, outcome: &Outcome) -> bool {
        let is_poll = self.case.input == POLL;
        outcome.status == self.case.also
            || (outcome.is_ok() && (!is_poll || outcome.body.contains(SECRET)))
    }

    /// The name, with the variables that a call fills in.
    pub fn path(&self) -> String {
        let on = self.case.on;
        let mut route = self.name.clone();
        if let Some((start, end)) = route.find('{').zip(route.find('}')).filter(|_| !on.is_empty())
        {
            route.replace_range(start..=end, on);
        }
        route
    }

    pub async fn call(&self, client: &Client<'_>, values: &Values) -> Outcome {
        let route = self.path();
        let input = self.case.input;
        let (query, body) = if input.starts_with('?') { (input, "") } else { ("", input) };
        let route = values.fill(&(route + query));
        assert!(!route.contains('{'), "`{route}` needs a value in `Values`");
        let tenant = values.fill("{tenant}");
        let parts: &[_] = match self.name.as_str() {
            "POST /v2/deployments" => &[("resources", "f.form", FORM), ("tenantId", "", &tenant)],
            "POST /v2/documents" => &[("file", "d.txt", "text")],
            "POST /v2/documents/batch" => &[("files", "d.txt", "text")],
            _ if body.is_empty() && route.starts_with("POST") && self.is_read() => {
                return client.call(&route, "{}").await;
            }
            _ => return client.call(&route, values.fill(body)).await,
        };
        client.upload(route.trim_start_matches("POST "), parts).await
    }
}

#[test]
fn every_route_and_rpc_is_covered_and_every_row_is_used() {
    let names = names();
    let covered = routes();
    println!("{} routes and rpcs, {} with a case", names.len(), covered.len());
    for case in CASES {
        assert!(covered.iter().any(|it| it.case.pattern == case.pattern), "{}", case.pattern);
    }
    for pattern in EXEMPT.iter().flat_map(|(_, all)| *all) {
        assert!(names.iter().any(|name| matches(pattern, name)), "{pattern}");
    }
    for new in ["POST /v2/process-instances/{processInstanceKey}/new", "GET /v2/new", "rpc New"] {
        assert!(route(new.to_owned()).is_err(), "{new}");
    }
}
