//! The summaries, requests and responses of the routes that are not a plain search or lookup.

use serde_json::{Value as Json, json};

use super::operation::{Operation, variable_name};
use super::schemas::{item, list, nullable, object, optional, value};
use crate::search::columns::{Kind, Table};
use crate::search::constants::BATCH_TYPE;
use crate::search::explain::tables::MESSAGES;
use crate::search::tables::{
    AUTHORIZATIONS, DECISION_INSTANCES, FORMS, INCIDENTS, JOBS, MAPPING_RULES,
    MESSAGE_SUBSCRIPTIONS, PROCESS_INSTANCES, ROLES, SEQUENCE_FLOWS, USERS, VARIABLES,
};
use crate::search::{explain, job_statistics, members, statistics, waits};
use beegate_rest_model::explanation::{ExplainedDecision, Explanation, SeenVariable};
use beegate_rest_model::items::Items;
use beegate_rest_model::schema;
use beegate_rest_model::tree::{ClockStatus, SearchStatus, Tree};

fn text() -> Json {
    value(Kind::Text)
}

fn number() -> Json {
    value(Kind::Number)
}

fn any_object() -> Json {
    json!({"type": "object"})
}

/// A search that finds nothing.
pub fn empty(operation: &mut Operation<'_>) {
    let page = operation.schemas.page(any_object());
    operation.accepts(any_object());
    operation.responds("Always empty on the embedded broker.", page);
}

/// The creation or an update of an agent instance.
pub fn agent_report(operation: &mut Operation<'_>) {
    let key = value(Kind::Key);
    let flag = value(Kind::Flag);
    let mut request =
        object(json!({"elementInstanceKey": key, "jobKey": key, "jobLeaseToken": text()}));
    request["properties"]["history"] = list(any_object());
    let item = object(json!({"historyItemId": text(), "historyItemKey": key, "isDuplicate": flag}));
    let mut response = json!({"createdHistory": list(item)});
    let summary = if operation.path.ends_with('}') {
        request["properties"]["status"] = text();
        "Set the status of an agent instance, and add to its history."
    } else {
        response["agentInstanceKey"] = key;
        "Create an agent instance."
    };
    operation.accepts(request);
    operation.responds(summary, object(response));
}

/// The references to secrets.
pub fn secret_list(operation: &mut Operation<'_>) {
    operation.accepts(any_object());
    operation.responds("List the secrets.", object(json!({"references": list(text())})));
}

/// The values of secrets.
pub fn secret_resolution(operation: &mut Operation<'_>) {
    operation.accepts(object(json!({"references": list(text())})));
    let results = object(json!({
        "resolved": list(object(json!({"reference": text(), "value": text()}))),
        "errors": list(object(json!({"reference": text(), "code": text(), "message": text()}))),
    }));
    operation.responds("Get the values of secrets.", results);
}

/// The incidents within an instance.
pub fn incidents(operation: &mut Operation<'_>) {
    operation.search("Search the incidents of an instance and of those inside it.", &INCIDENTS);
}

/// The variables of a user task.
pub fn task_variables(operation: &mut Operation<'_>) {
    operation.search("Search the variables of a user task and its scopes.", &VARIABLES);
}

/// Wait states.
pub fn wait_states(operation: &mut Operation<'_>) {
    operation.search("Search wait states.", waits::rows().table);
}

/// The variable names of a process.
pub fn variable_names(operation: &mut Operation<'_>) {
    operation
        .search("Search the variable names of a process.", statistics::variable_names(0).table);
}

/// The history of variables.
pub fn variable_changes(operation: &mut Operation<'_>) {
    operation.search("Search the values that variables had.", explain::variables::changes().table);
}

/// The messages that an instance missed.
pub fn missed_messages(operation: &mut Operation<'_>) {
    operation.search("Search the messages that did not reach an instance.", &MESSAGES);
}

/// A form, if there is one.
pub fn form(operation: &mut Operation<'_>) {
    operation.responds("Get the form.", item(&FORMS, true));
    operation.json["responses"]["204"] = json!({"description": "There is no form."});
}

/// The XML of a resource.
pub fn xml(operation: &mut Operation<'_>) {
    operation.responds("Get the XML.", Json::Null);
    operation.json["responses"]["200"]["content"] = json!({"text/xml": {"schema": text()}});
}

/// The flows of an instance.
pub fn sequence_flows(operation: &mut Operation<'_>) {
    let flows = object(json!({"items": list(item(&SEQUENCE_FLOWS, false))}));
    operation.responds("Get the flows taken.", flows);
}

/// The callers of an instance.
pub fn call_hierarchy(operation: &mut Operation<'_>) {
    let caller = object(json!({
        "processInstanceKey": value(Kind::Key),
        "processDefinitionKey": value(Kind::Key),
        "processDefinitionName": text(),
    }));
    operation.responds("Get the instance and its callers, outermost first.", list(caller));
}

/// The explanation of an instance.
pub fn explanation(operation: &mut Operation<'_>) {
    let summary =
        "Get the tree, gateway choices, decisions, messages, timers and variable changes.";
    operation.responds(summary, schema::<Explanation>());
}

/// The tree of an instance.
pub fn tree(operation: &mut Operation<'_>) {
    let summary = "Get the elements of an instance and of those that it called, with their waits.";
    operation.responds(summary, schema::<Tree>());
}

/// The status of the clock.
pub fn clock(operation: &mut Operation<'_>) {
    operation.responds("Find out whether the clock is stopped.", schema::<ClockStatus>());
}

/// The status of the searches.
pub fn searches(operation: &mut Operation<'_>) {
    operation.responds("Find out whether the searches lag.", schema::<SearchStatus>());
}

/// An instance as a test case.
pub fn test_case(operation: &mut Operation<'_>) {
    let summary = "Get a completed instance as a JSON test case of Camunda Process Test.";
    operation.responds(summary, any_object());
}

/// The explanation of a decision evaluation.
pub fn evaluation(operation: &mut Operation<'_>) {
    let summary = "Get the decisions of an evaluation, with failed cells, variables and warnings.";
    operation.responds(summary, schema::<Items<ExplainedDecision>>());
}

/// The variables of an element instance.
pub fn variables_seen(operation: &mut Operation<'_>) {
    operation.responds(
        "Get the variables that an element instance saw.",
        schema::<Items<SeenVariable>>(),
    );
}

fn members_of(operation: &mut Operation<'_>, members: &str, table: &Table) {
    let owner = operation.path.split('/').find_map(variable_name).unwrap_or_default();
    let summary = format!("Search the {members} of a {}.", owner.trim_end_matches("Id"));
    operation.search(&summary, table);
}

/// The users among the members.
pub fn users(operation: &mut Operation<'_>) {
    members_of(operation, "users", &members::USERNAMES);
}

/// The clients among the members.
pub fn clients(operation: &mut Operation<'_>) {
    members_of(operation, "clients", &members::CLIENT_IDS);
}

/// The groups among the members.
pub fn groups(operation: &mut Operation<'_>) {
    members_of(operation, "groups", &members::GROUP_IDS);
}

/// The roles among the members.
pub fn roles(operation: &mut Operation<'_>) {
    members_of(operation, "roles", &ROLES);
}

/// The mapping rules among the members.
pub fn mapping_rules(operation: &mut Operation<'_>) {
    members_of(operation, "mapping rules", &MAPPING_RULES);
}

/// The caller's authorizations.
pub fn own_authorizations(operation: &mut Operation<'_>) {
    operation.search("Search the caller's authorizations.", &AUTHORIZATIONS);
    let page = &mut operation.json["responses"]["200"]["content"]["application/json"]["schema"];
    page["properties"]["authorizationsEnabled"] = value(Kind::Flag);
}

/// Statistics by process.
pub fn by_process(operation: &mut Operation<'_>) {
    operation.paged("Count process instances.", &statistics::BY_PROCESS, optional(json!({})));
}

/// Statistics by version.
pub fn by_version(operation: &mut Operation<'_>) {
    let filter = object(json!({"processDefinitionId": text()}));
    operation.paged("Count process instances by version.", &statistics::BY_VERSION, filter);
}

/// Statistics of message subscriptions.
pub fn subscriptions(operation: &mut Operation<'_>) {
    let filter = operation.filter(&MESSAGE_SUBSCRIPTIONS);
    operation.paged("Count message subscriptions.", &statistics::BY_SUBSCRIPTIONS, filter);
}

/// Statistics by error.
pub fn by_error(operation: &mut Operation<'_>) {
    operation.paged(
        "Count process instances by error.",
        &statistics::BY_ERROR,
        optional(json!({})),
    );
}

/// Statistics of one error.
pub fn of_error(operation: &mut Operation<'_>) {
    let filter = object(json!({"errorHashCode": number()}));
    operation.paged("Count process instances by definition.", &statistics::OF_ERROR, filter);
}

/// Statistics of the elements of an instance.
pub fn element_counts(operation: &mut Operation<'_>) {
    let counts = object(json!({
        "elementId": text(), "active": number(), "canceled": number(), "incidents": number(),
        "completed": number(),
    }));
    operation
        .responds("Count the instances of each element.", object(json!({"items": list(counts)})));
}

/// Statistics of the elements of a process.
pub fn definition_elements(operation: &mut Operation<'_>) {
    element_counts(operation);
    let filter = operation.filter(&PROCESS_INSTANCES);
    operation.accepts(optional(json!({"filter": filter})));
}

/// Statistics of wait states.
pub fn wait_counts(operation: &mut Operation<'_>) {
    let counts = list(object(json!({"elementId": text(), "waitingCount": number()})));
    let summary = "Count the waiting instances of each element.";
    operation.responds(summary, object(json!({"items": counts})));
}

/// Usage metrics.
pub fn usage(operation: &mut Operation<'_>) {
    let usage = object(json!({
        "processInstances": number(), "decisionInstances": number(), "assignees": number(),
        "activeTenants": number(), "tenants": any_object(),
    }));
    operation.responds("Get usage metrics.", usage);
    operation.query("startTime", value(Kind::Date), true);
    operation.query("endTime", value(Kind::Date), true);
    operation.query("tenantId", text(), false);
    operation.query("withTenants", value(Kind::Flag), false);
}

/// The system configuration.
pub fn configuration(operation: &mut Operation<'_>) {
    operation.responds("Get the configuration.", any_object());
}

const COUNT_JOBS: &str = "Count the jobs of a time range.";

fn job_filter(operation: &mut Operation<'_>) -> Json {
    let job_type = operation.schemas.property(Kind::Text);
    object(json!({"from": value(Kind::Date), "to": value(Kind::Date), "jobType": job_type}))
}

/// Job statistics by type.
pub fn jobs_by_type(operation: &mut Operation<'_>) {
    let mut filter = job_filter(operation);
    filter["required"] = json!(["from", "to"]);
    operation.paged(COUNT_JOBS, &job_statistics::BY_TYPE, filter);
}

/// Job statistics by worker.
pub fn jobs_by_worker(operation: &mut Operation<'_>) {
    let filter = job_filter(operation);
    operation.paged(COUNT_JOBS, &job_statistics::BY_WORKER, filter);
}

/// Job statistics by time.
pub fn jobs_by_time(operation: &mut Operation<'_>) {
    let mut filter = job_filter(operation);
    filter["properties"]["resolution"] = json!({"type": "string", "example": "PT1M"});
    operation.paged(COUNT_JOBS, &job_statistics::BY_TIME, filter);
}

/// Job statistics by error.
pub fn jobs_by_error(operation: &mut Operation<'_>) {
    let filter = job_filter(operation);
    operation.paged(COUNT_JOBS, &job_statistics::BY_ERROR, filter);
}

/// The totals of jobs.
pub fn all_jobs(operation: &mut Operation<'_>) {
    let count = object(json!({"count": number(), "lastUpdatedAt": nullable(Kind::Date)}));
    let totals = object(json!({
        "created": count, "completed": count, "failed": count, "isIncomplete": value(Kind::Flag),
    }));
    operation.responds("Count all jobs.", totals);
    operation.query("from", value(Kind::Date), true);
    operation.query("to", value(Kind::Date), true);
    operation.query("jobType", text(), false);
}

fn starts_batch(operation: &mut Operation<'_>, summary: &str) {
    let started = object(json!({
        "batchOperationKey": text(), "batchOperationType": value(Kind::Constant(BATCH_TYPE)),
    }));
    let started = operation.schemas.add("StartedBatchOperation", started);
    operation.responds(summary, started);
}

/// A batch operation on the items of `table`, whose request also has these fields.
fn batch_of(operation: &mut Operation<'_>, table: &Table, mut fields: Json) {
    fields["filter"] = operation.filter(table);
    let mut request = object(fields);
    request["properties"]["operationReference"] = json!({"type": "integer", "minimum": 1});
    operation.accepts(request);
    starts_batch(operation, "Start a batch operation on all items that match a filter.");
}

fn element_moves() -> Json {
    list(object(json!({"sourceElementId": text(), "targetElementId": text()})))
}

/// A batch operation on process instances that has only a filter.
pub fn batch(operation: &mut Operation<'_>) {
    batch_of(operation, &PROCESS_INSTANCES, json!({}));
}

/// A batch migration.
pub fn migration(operation: &mut Operation<'_>) {
    let plan = object(json!({
        "targetProcessDefinitionKey": value(Kind::Key), "mappingInstructions": element_moves(),
    }));
    batch_of(operation, &PROCESS_INSTANCES, json!({"migrationPlan": plan}));
}

/// A batch modification.
pub fn modification(operation: &mut Operation<'_>) {
    batch_of(operation, &PROCESS_INSTANCES, json!({"moveInstructions": element_moves()}));
}

/// A batch deletion of decision evaluations.
pub fn evaluations_deletion(operation: &mut Operation<'_>) {
    batch_of(operation, &DECISION_INSTANCES, json!({}));
}

/// A batch update of jobs.
pub fn jobs_update(operation: &mut Operation<'_>) {
    let small = json!({"type": "integer", "format": "int32"});
    let changes = optional(json!({"retries": small, "timeout": number(), "priority": small}));
    batch_of(operation, &JOBS, json!({"changeset": changes}));
}

/// The resolution of the incidents of one instance.
pub fn resolution(operation: &mut Operation<'_>) {
    starts_batch(operation, "Start a batch operation that resolves the incidents of an instance.");
    operation.json["operationId"] = "resolveProcessInstanceIncidents".into();
}

fn deletion(operation: &mut Operation<'_>, id: &str) {
    operation.json["operationId"] = id.into();
    operation.json["summary"] = "Delete a finished instance from the history.".into();
    operation.json["responses"] = json!({"204": {"description": "Done."}});
}

/// The deletion of one process instance.
pub fn instance_deletion(operation: &mut Operation<'_>) {
    deletion(operation, "deleteProcessInstance");
}

/// The deletion of one decision evaluation.
pub fn evaluation_deletion(operation: &mut Operation<'_>) {
    deletion(operation, "deleteDecisionInstance");
}

fn user_fields() -> Json {
    optional(json!({"password": text(), "name": text(), "email": text()}))
}

/// The update of a user.
pub fn user_update(operation: &mut Operation<'_>) {
    operation.accepts(user_fields());
    operation.json["requestBody"]["required"] = true.into();
    operation.responds("Update a user.", item(&USERS, true));
}

/// The creation of a user.
pub fn user_creation(operation: &mut Operation<'_>) {
    let mut request = user_fields();
    request["properties"]["username"] = text();
    request["required"] = json!(["username", "password"]);
    operation.accepts(request);
    operation.responds("Create a user.", item(&USERS, true));
    operation.json["responses"] = json!({"201": operation.json["responses"]["200"].take()});
}

/// The creation of the first administrator.
pub fn setup(operation: &mut Operation<'_>) {
    user_creation(operation);
    operation.json["summary"] = "Create the first administrator.".into();
}
