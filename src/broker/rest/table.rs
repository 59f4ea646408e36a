//! Every route of the embedded broker: method, path, permission, handler and schema.
//!
//! `Route::search` and `Route::lookup` take the handler and the schema from a table of the search
//! database. The gateway forwards a route if `api/http/forward/table.rs` lists it too.

use super::handlers::{
    agents, batches, explanations, members, parts, searches, secrets, statistics, system, users,
};
use super::openapi::operations as describe;
use super::permissions::*;
use super::route::Handler::{Change, Direct, Query};
use super::route::Route;
use super::route::Schema::{self, Custom, Internal};
use crate::search::explain::tables::{GATEWAY_EVALUATIONS, MESSAGES, TIMERS};
use crate::search::tables::*;

/// The routes. No two of them match the same request, so their order does not matter.
#[rustfmt::skip]
pub static ROUTES: &[Route] = &[
    // Processes and other resources.
    Route::search("process-definitions/search", READ_DEFINITION, &PROCESS_DEFINITIONS),
    Route::lookup("process-definitions/{processDefinitionKey}", READ_DEFINITION, &PROCESS_DEFINITIONS),
    Route::get("process-definitions/{processDefinitionKey}/xml",
        READ_DEFINITION.on(&PROCESS_DEFINITIONS), Query(parts::process_xml), Custom(describe::xml)),
    Route::get("process-definitions/{processDefinitionKey}/form",
        READ_DEFINITION.on(&PROCESS_DEFINITIONS), Query(parts::start_form), Custom(describe::form)),
    Route::post("process-definitions/{processDefinitionKey}/variable-names/search",
        READ_INSTANCE, Query(searches::variable_names), Custom(describe::variable_names)),
    Route::search("agent-definitions/search", READ_DEFINITION, &AGENT_DEFINITIONS),
    Route::lookup("agent-definitions/{agentDefinitionKey}", READ_DEFINITION, &AGENT_DEFINITIONS),
    Route::lookup("forms/{formKey}", READ_FORM, &FORMS),
    Route::search("resources/search", READ_RESOURCE, &RESOURCES),

    // Process instances and their parts.
    Route::search("process-instances/search", READ_INSTANCE, &PROCESS_INSTANCES),
    Route::lookup("process-instances/{processInstanceKey}", READ_INSTANCE, &PROCESS_INSTANCES),
    Route::get("process-instances/{processInstanceKey}/call-hierarchy",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(parts::call_hierarchy), Custom(describe::call_hierarchy)),
    Route::get("process-instances/{processInstanceKey}/sequence-flows",
        READ_INSTANCE, Query(parts::sequence_flows), Custom(describe::sequence_flows)),
    Route::post("process-instances/{processInstanceKey}/incidents/search",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(searches::process_incidents), Custom(describe::incidents)),
    Route::search("element-instances/search", READ_INSTANCE, &ELEMENT_INSTANCES),
    Route::lookup("element-instances/{elementInstanceKey}", READ_INSTANCE, &ELEMENT_INSTANCES),
    Route::post("element-instances/{elementInstanceKey}/incidents/search",
        READ_INSTANCE.on(&ELEMENT_INSTANCES), Query(searches::element_incidents), Custom(describe::incidents)),
    Route::post("element-instances/wait-states/search",
        READ_INSTANCE, Query(searches::wait_states), Custom(describe::wait_states)),
    Route::search("variables/search", READ_INSTANCE, &VARIABLES),
    Route::lookup("variables/{variableKey}", READ_INSTANCE, &VARIABLES),
    Route::search("incidents/search", READ_INSTANCE, &INCIDENTS),
    Route::lookup("incidents/{incidentKey}", READ_INSTANCE, &INCIDENTS),
    Route::search("jobs/search", READ_INSTANCE, &JOBS),
    Route::search("message-subscriptions/search", READ_INSTANCE, &MESSAGE_SUBSCRIPTIONS),
    Route::search("correlated-message-subscriptions/search", READ_INSTANCE, &CORRELATED_MESSAGES),

    // Agents. The engine checks the permission for a report.
    Route::search("agent-instances/search", READ_INSTANCE, &AGENT_INSTANCES),
    Route::lookup("agent-instances/{agentInstanceKey}", READ_INSTANCE, &AGENT_INSTANCES),
    Route::post("agent-instances/{agentInstanceKey}/history/search",
        READ_INSTANCE.on(&AGENT_INSTANCES), Query(agents::history), Schema::Search(&AGENT_HISTORY)),
    Route::post("agent-instances", OPEN, Direct(agents::create), Custom(describe::agent_report)),
    Route { method: http::Method::PATCH, path: "agent-instances/{agentInstanceKey}", permission: OPEN,
        handler: Direct(agents::update), schema: Custom(describe::agent_report) },

    // User tasks.
    Route::search("user-tasks/search", READ_TASK, &USER_TASKS),
    Route::lookup("user-tasks/{userTaskKey}", READ_TASK, &USER_TASKS),
    Route::get("user-tasks/{userTaskKey}/form",
        READ_TASK.on(&USER_TASKS), Query(parts::task_form), Custom(describe::form)),
    Route::post("user-tasks/{userTaskKey}/variables/search",
        READ_TASK.on(&USER_TASKS), Query(searches::task_variables), Custom(describe::task_variables)),
    Route::post("user-tasks/{userTaskKey}/effective-variables/search",
        READ_TASK.on(&USER_TASKS), Query(searches::effective_variables), Custom(describe::task_variables)),

    // Decisions.
    Route::search("decision-definitions/search", READ_DECISION, &DECISION_DEFINITIONS),
    Route::lookup("decision-definitions/{decisionDefinitionKey}", READ_DECISION, &DECISION_DEFINITIONS),
    Route::get("decision-definitions/{decisionDefinitionKey}/xml",
        READ_DECISION.on(&DECISION_DEFINITIONS), Query(parts::decision_xml), Custom(describe::xml)),
    Route::search("decision-requirements/search", READ_REQUIREMENTS, &DECISION_REQUIREMENTS),
    Route::lookup("decision-requirements/{decisionRequirementsKey}", READ_REQUIREMENTS, &DECISION_REQUIREMENTS),
    Route::get("decision-requirements/{decisionRequirementsKey}/xml",
        READ_REQUIREMENTS.on(&DECISION_REQUIREMENTS), Query(parts::requirements_xml), Custom(describe::xml)),
    Route::search("decision-instances/search", READ_EVALUATION, &DECISION_INSTANCES),
    Route::lookup("decision-instances/{decisionEvaluationInstanceKey}", READ_EVALUATION, &DECISION_INSTANCES),

    // Explanations. A message also needs `READ` on its name.
    Route::get("process-instances/{processInstanceKey}/explanation",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(explanations::instance), Custom(describe::explanation)),
    Route::get("process-instances/{processInstanceKey}/tree",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(explanations::tree), Custom(describe::tree)),
    Route::get("process-instances/{processInstanceKey}/test-case",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(explanations::test_case), Custom(describe::test_case)),
    Route::post("process-instances/{processInstanceKey}/missed-messages/search",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(explanations::missed_messages), Custom(describe::missed_messages)),
    Route::get("element-instances/{elementInstanceKey}/visible-variables",
        READ_INSTANCE.on(&ELEMENT_INSTANCES), Query(explanations::variables_seen), Custom(describe::variables_seen)),
    Route::get("decision-evaluations/{decisionEvaluationKey}/explanation",
        READ_EVALUATION.on(&DECISION_INSTANCES), Query(explanations::evaluation), Custom(describe::evaluation)),
    Route::post("published-messages/search",
        READ_INSTANCE, Query(explanations::published_messages), Schema::Search(&MESSAGES)),
    Route::post("variable-changes/search",
        READ_INSTANCE, Query(explanations::variable_changes), Custom(describe::variable_changes)),
    Route::search("gateway-evaluations/search", READ_INSTANCE, &GATEWAY_EVALUATIONS),
    Route::search("timers/search", READ_INSTANCE, &TIMERS),
    Route::get("clock/status", OPEN, Direct(system::clock), Custom(describe::clock)),
    Route::get("searches/status", OPEN, Direct(system::searches), Custom(describe::searches)),

    // Statistics.
    Route::post("process-definitions/statistics/process-instances",
        READ_INSTANCE, Query(statistics::by_process), Custom(describe::by_process)),
    Route::post("process-definitions/statistics/process-instances-by-version",
        READ_INSTANCE, Query(statistics::by_version), Custom(describe::by_version)),
    Route::post("process-definitions/statistics/message-subscriptions",
        READ_INSTANCE, Query(statistics::subscriptions), Custom(describe::subscriptions)),
    Route::post("process-definitions/{processDefinitionKey}/statistics/element-instances",
        READ_INSTANCE, Query(statistics::definition_elements), Custom(describe::definition_elements)),
    Route::get("process-instances/{processInstanceKey}/statistics/element-instances",
        READ_INSTANCE, Query(statistics::instance_elements), Custom(describe::element_counts)),
    Route::get("process-instances/{processInstanceKey}/statistics/wait-states",
        READ_INSTANCE.on(&PROCESS_INSTANCES), Query(statistics::wait_states), Custom(describe::wait_counts)),
    Route::post("incidents/statistics/process-instances-by-error",
        READ_INSTANCE, Query(statistics::by_error), Custom(describe::by_error)),
    Route::post("incidents/statistics/process-instances-by-definition",
        READ_INSTANCE, Query(statistics::of_error), Custom(describe::of_error)),
    Route::get("jobs/statistics/global", JOB_METRICS, Query(statistics::all_jobs), Custom(describe::all_jobs)),
    Route::post("jobs/statistics/by-types",
        JOB_METRICS, Query(statistics::jobs_by_type), Custom(describe::jobs_by_type)),
    Route::post("jobs/statistics/by-workers",
        JOB_METRICS, Query(statistics::jobs_by_worker), Custom(describe::jobs_by_worker)),
    Route::post("jobs/statistics/time-series",
        JOB_METRICS, Query(statistics::jobs_by_time), Custom(describe::jobs_by_time)),
    Route::post("jobs/statistics/errors",
        JOB_METRICS, Query(statistics::jobs_by_error), Custom(describe::jobs_by_error)),
    Route::get("system/usage-metrics", USAGE_METRICS, Query(statistics::usage), Custom(describe::usage)),

    // Batch operations, and deletions from the history.
    Route::search("batch-operations/search", READ_BATCH, &BATCH_OPERATIONS),
    Route::lookup("batch-operations/{batchOperationKey}", READ_BATCH, &BATCH_OPERATIONS),
    Route::search("batch-operation-items/search", READ_BATCH_ITEM, &BATCH_OPERATION_ITEMS),
    Route::post("process-instances/cancellation", BATCH_CANCEL, Change(batches::cancel), Custom(describe::batch)),
    Route::post("process-instances/suspension", BATCH_SUSPEND, Change(batches::suspend), Custom(describe::batch)),
    Route::post("process-instances/resumption", BATCH_SUSPEND, Change(batches::resume), Custom(describe::batch)),
    Route::post("process-instances/migration", BATCH_MIGRATE, Change(batches::migrate), Custom(describe::migration)),
    Route::post("process-instances/modification",
        BATCH_MODIFY, Change(batches::modify), Custom(describe::modification)),
    Route::post("process-instances/incident-resolution",
        BATCH_RESOLVE, Change(batches::resolve), Custom(describe::batch)),
    Route::post("process-instances/deletion",
        BATCH_DELETE_INSTANCE, Change(batches::delete_instances), Custom(describe::batch)),
    Route::post("decision-instances/deletion",
        BATCH_DELETE_EVALUATION, Change(batches::delete_evaluations), Custom(describe::evaluations_deletion)),
    Route::post("jobs/batch-update", BATCH_UPDATE_JOB, Change(batches::update_jobs), Custom(describe::jobs_update)),
    Route::post("process-instances/{processInstanceKey}/incident-resolution",
        UPDATE_INSTANCE.on(&PROCESS_INSTANCES), Change(batches::resolve_instance), Custom(describe::resolution)),
    Route::post("process-instances/{processInstanceKey}/deletion",
        DELETE_INSTANCE.on(&PROCESS_INSTANCES), Change(batches::delete_instance), Custom(describe::instance_deletion)),
    Route::post("decision-instances/{decisionEvaluationKey}/deletion",
        DELETE_EVALUATION.on(&DECISION_INSTANCES), Change(batches::delete_evaluation),
        Custom(describe::evaluation_deletion)),

    // Users and their rights.
    Route::search("users/search", READ_USER, &USERS),
    Route::lookup("users/{username}", READ_USER, &USERS),
    Route::post("users", CREATE_USER, Direct(users::create), Custom(describe::user_creation)),
    Route::put("users/{username}", UPDATE_USER, Direct(users::update), Custom(describe::user_update)),
    Route::post("setup/user", OPEN, Direct(users::create_first_administrator), Custom(describe::setup)),
    Route::get("authentication/me", OPEN, Direct(users::current), Internal),
    Route::post("authentication/me/authorizations/search",
        OWN_AUTHORIZATIONS, Query(searches::own_authorizations), Custom(describe::own_authorizations)),
    Route::search("authorizations/search", READ_AUTHORIZATION, &AUTHORIZATIONS),
    Route::lookup("authorizations/{authorizationKey}", READ_AUTHORIZATION, &AUTHORIZATIONS),
    Route::search("mapping-rules/search", READ_MAPPING_RULE, &MAPPING_RULES),
    Route::lookup("mapping-rules/{mappingRuleId}", READ_MAPPING_RULE, &MAPPING_RULES),

    // Groups, roles and tenants, with their members.
    Route::search("groups/search", READ_GROUP, &GROUPS),
    Route::lookup("groups/{groupId}", READ_GROUP, &GROUPS),
    Route::post("groups/{groupId}/users/search", GROUP_MEMBERS, Query(members::users), Custom(describe::users)),
    Route::post("groups/{groupId}/clients/search", GROUP_MEMBERS, Query(members::clients), Custom(describe::clients)),
    Route::post("groups/{groupId}/roles/search", READ_ROLE, Query(members::roles), Custom(describe::roles)),
    Route::post("groups/{groupId}/mapping-rules/search",
        READ_MAPPING_RULE, Query(members::mapping_rules), Custom(describe::mapping_rules)),
    Route::search("roles/search", READ_ROLE, &ROLES),
    Route::lookup("roles/{roleId}", READ_ROLE, &ROLES),
    Route::post("roles/{roleId}/users/search", ROLE_MEMBERS, Query(members::users), Custom(describe::users)),
    Route::post("roles/{roleId}/clients/search", ROLE_MEMBERS, Query(members::clients), Custom(describe::clients)),
    Route::post("roles/{roleId}/groups/search", ROLE_MEMBERS, Query(members::groups), Custom(describe::groups)),
    Route::post("roles/{roleId}/mapping-rules/search",
        READ_MAPPING_RULE, Query(members::mapping_rules), Custom(describe::mapping_rules)),
    Route::search("tenants/search", READ_TENANT, &TENANTS),
    Route::lookup("tenants/{tenantId}", READ_TENANT, &TENANTS),
    Route::post("tenants/{tenantId}/users/search", TENANT_MEMBERS, Query(members::users), Custom(describe::users)),
    Route::post("tenants/{tenantId}/clients/search",
        TENANT_MEMBERS, Query(members::clients), Custom(describe::clients)),
    Route::post("tenants/{tenantId}/groups/search", TENANT_MEMBERS, Query(members::groups), Custom(describe::groups)),
    Route::post("tenants/{tenantId}/roles/search", READ_ROLE, Query(members::roles), Custom(describe::roles)),
    Route::post("tenants/{tenantId}/mapping-rules/search",
        READ_MAPPING_RULE, Query(members::mapping_rules), Custom(describe::mapping_rules)),

    // Settings of the cluster.
    Route::search("cluster-variables/search", READ_CLUSTER_VARIABLE, &CLUSTER_VARIABLES),
    Route::lookup("cluster-variables/global/{name}", READ_CLUSTER_VARIABLE, &CLUSTER_VARIABLES),
    Route::lookup("cluster-variables/tenants/{tenantId}/{name}", READ_CLUSTER_VARIABLE, &CLUSTER_VARIABLES),
    Route::search("global-task-listeners/search", READ_LISTENER, &TASK_LISTENERS),
    Route::lookup("global-task-listeners/{id}", READ_LISTENER, &TASK_LISTENERS),
    Route::get("system/configuration", OPEN, Direct(system::configuration), Custom(describe::configuration)),

    // The handlers check the permission for each secret.
    Route::post("secrets/list", OPEN, Direct(secrets::list), Custom(describe::secret_list)),
    Route::post("secrets/resolve", OPEN, Direct(secrets::resolve), Custom(describe::secret_resolution)),

    // The gateway stores documents. It tests for a permission by requesting one that does not exist.
    Route::get("documents/{documentId}", READ_DOCUMENT, Direct(system::no_document), Internal),
    Route::delete("documents/{documentId}", DELETE_DOCUMENT, Direct(system::no_document), Internal),
    Route::post("documents/{documentId}/links", CREATE_DOCUMENT, Direct(system::no_document), Internal),

    // The gateway asks this before it returns the response of a creation with an idempotency key.
    Route::get("permissions/creation/{processDefinitionId}", CREATE_INSTANCE, Direct(system::permitted), Internal),

    // Collections that the embedded broker does not have.
    Route::post("audit-logs/search", OPEN, Query(searches::empty), Custom(describe::empty)),
    Route::post("user-tasks/{userTaskKey}/audit-logs/search",
        READ_TASK.on(&USER_TASKS), Query(searches::empty), Custom(describe::empty)),
];
