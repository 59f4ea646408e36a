//! The search tables: one per collection of the REST API, with the API's names.

use super::columns::{
    Column, Table, Visibility, constant, date, flag, json, key, number, opaque_key, text,
};
use super::explain::tables::{
    EARLIER_VALUES, EARLY_TIMERS, GATEWAY_EVALUATIONS, MESSAGES, NULL_RESULTS, TIMERS,
};
use super::values;
use super::{constants, failures, incidents};

pub use super::agents::{AGENT_HISTORY, AGENT_INSTANCES};
pub use super::directory_tables::{
    AUTHORIZATIONS, CLUSTER_VARIABLES, GROUPS, MAPPING_RULES, MEMBERS, ROLES, TASK_LISTENERS,
    TENANTS, USERS,
};

/// The root instance of a row's process instance.
pub const ROOT: Column = key("rootProcessInstanceKey").computed(
    "SELECT p.rootProcessInstanceKey FROM \"process-instances\" p \
     WHERE p.processInstanceKey = t.processInstanceKey",
);

/// The business id of a row's process instance, unless it was assigned after this key of the row.
macro_rules! business_id {
    ($key:literal) => {
        text("businessId").computed(concat!(
            "SELECT p.businessId FROM \"process-instances\" p WHERE p.processInstanceKey = \
             t.processInstanceKey AND (p.businessIdSince > t.",
            $key,
            ") IS NOT TRUE"
        ))
    };
}

/// SQL for a column of the wait that belongs to a subscription. It comes from another partition
/// than the rest of the row. A start event is listed under the negated key of the instance that it
/// started.
macro_rules! of_wait {
    ($column:literal) => {
        concat!(
            "(SELECT w.",
            $column,
            " FROM waits w WHERE w.messageName = t.messageName AND \
             w.elementInstanceKey = coalesce(t.elementInstanceKey, -t.processInstanceKey))"
        )
    };
}

/// SQL that selects from the definition `d` of a message subscription, and further tables.
macro_rules! of_definition {
    ($select:literal, $join:literal, $($condition:expr),*) => {
        concat!(
            "SELECT ", $select, " FROM \"process-definitions\" d", $join,
            " WHERE d.processDefinitionKey = coalesce(t.startDefinitionKey, ",
            of_wait!("processDefinitionKey"), ")", $($condition),*
        )
    };
}

/// SQL that selects from the `zeebe:properties` `p` of a message subscription's element.
macro_rules! of_properties {
    ($select:literal, $condition:literal) => {
        of_definition!(
            $select,
            ", json_each(d.elementProperties) e, json_each(e.value) p",
            " AND e.key = coalesce(t.startEventId, ",
            of_wait!("elementId"),
            ") AND ",
            $condition
        )
    };
}

/// Processes.
pub static PROCESS_DEFINITIONS: Table = Table {
    name: "process-definitions",
    key: "processDefinitionKey",
    columns: &[
        key("processDefinitionKey"),
        text("processDefinitionId"),
        text("name"),
        text("resourceName"),
        number("version"),
        text("versionTag"),
        text("tenantId"),
        flag("hasStartForm"),
        constant("state", constants::DEFINITION_STATE),
        text("startForm").visibility(Visibility::Never),
        text("elementProperties").visibility(Visibility::Never),
        text("xml").visibility(Visibility::Never),
    ],
    indices: &["processDefinitionId"],
};

/// Process instances.
pub static PROCESS_INSTANCES: Table = Table {
    name: "process-instances",
    key: "processInstanceKey",
    columns: &[
        key("processInstanceKey"),
        text("processDefinitionId"),
        text("processDefinitionName"),
        number("processDefinitionVersion"),
        text("processDefinitionVersionTag"),
        key("processDefinitionKey"),
        date("startDate"),
        date("endDate"),
        constant("state", constants::INSTANCE_STATE),
        flag("hasIncident").computed(incidents::OF_PROCESS),
        text("tenantId"),
        key("parentProcessInstanceKey"),
        key("parentElementInstanceKey"),
        key("rootProcessInstanceKey"),
        json("tags"),
        text("businessId"),
        key("businessIdSince").visibility(Visibility::Private),
        date("suspendedDate"),
        number("endOrder").visibility(Visibility::Private),
    ],
    indices: &[
        "processDefinitionKey, state, startDate",
        "processDefinitionId, tenantId, state",
        "startDate",
        "endDate",
        "parentProcessInstanceKey",
    ],
};

/// Element instances, except those of the processes themselves.
pub static ELEMENT_INSTANCES: Table = Table {
    name: "element-instances",
    key: "elementInstanceKey",
    columns: &[
        key("elementInstanceKey"),
        key("processInstanceKey"),
        ROOT,
        key("processDefinitionKey"),
        text("processDefinitionId"),
        date("startDate"),
        date("endDate"),
        text("elementId"),
        text("elementName"),
        constant("type", constants::ELEMENT_TYPE),
        constant("state", constants::ELEMENT_STATE),
        flag("hasIncident").computed(incidents::OF_ELEMENT),
        key("incidentKey").computed(
            "SELECT i.incidentKey FROM incidents i WHERE i.state = 'ACTIVE' AND \
             i.elementInstanceKey = t.elementInstanceKey LIMIT 1",
        ),
        text("tenantId"),
        key("elementInstanceScopeKey").visibility(Visibility::Never),
    ],
    indices: &["processInstanceKey", "processDefinitionKey, elementId, state"],
};

/// Variables. The database assigns their keys.
pub static VARIABLES: Table = Table {
    name: "variables",
    key: "variableKey",
    columns: &[
        key("variableKey"),
        text("name"),
        text("value").completed(values::WHOLE),
        flag("isTruncated").computed("t.fullValueKey IS NOT NULL OR length(t.value) > 8191"),
        key("scopeKey"),
        key("processInstanceKey"),
        ROOT,
        text("tenantId"),
        number("revision").visibility(Visibility::Never),
        date("setDate").visibility(Visibility::Never),
        text("setByElementId").visibility(Visibility::Never),
        text("setByCommand").visibility(Visibility::Never),
        text("setByCaller").visibility(Visibility::Never),
        key("setBeforeKey").visibility(Visibility::Never),
        key("fullValueKey").visibility(Visibility::Private),
    ],
    indices: &["processInstanceKey"],
};

/// Jobs.
pub static JOBS: Table = Table {
    name: "jobs",
    key: "jobKey",
    columns: &[
        key("jobKey"),
        text("type"),
        text("worker"),
        constant("state", constants::JOB_STATE),
        constant("kind", constants::JOB_KIND),
        constant("listenerEventType", constants::LISTENER_EVENT),
        number("retries"),
        flag("isDenied"),
        text("deniedReason"),
        flag("hasFailedWithRetriesLeft"),
        text("errorCode"),
        text("errorMessage"),
        json("customHeaders"),
        date("deadline"),
        date("creationTime"),
        date("lastUpdateTime"),
        date("endTime"),
        text("processDefinitionId"),
        key("processDefinitionKey"),
        key("processInstanceKey"),
        ROOT,
        text("elementId"),
        key("elementInstanceKey"),
        business_id!("jobKey"),
        // Jobs of earlier releases have none.
        number("priority").computed("coalesce(t.priorityGiven, 0)"),
        number("priorityGiven").visibility(Visibility::Never),
        date("lockedUntil").visibility(Visibility::Private),
        date("retryAt").visibility(Visibility::Private),
        number("timeouts").visibility(Visibility::Private),
        number("timeoutPosition").visibility(Visibility::Private),
        // These three are beegate's own, for the gateway's count of open jobs.
        flag("isBlocked").visibility(Visibility::Never).computed(incidents::BLOCKS_JOB),
        flag("isSuspended").visibility(Visibility::Never).computed(
            "EXISTS (SELECT 1 FROM \"process-instances\" p \
             WHERE p.processInstanceKey = t.processInstanceKey AND p.state = 'SUSPENDED')",
        ),
        flag("isLatestOfType").visibility(Visibility::SortAndFilter).computed(
            "t.jobKey IS (SELECT max(jobKey) FROM jobs WHERE type = t.type AND endTime IS NULL)",
        ),
        text("tenantId"),
    ],
    indices: &["processInstanceKey", "creationTime"],
};

/// Incidents.
pub static INCIDENTS: Table = Table {
    name: "incidents",
    key: "incidentKey",
    columns: &[
        key("incidentKey"),
        constant("errorType", constants::ERROR_TYPE),
        text("errorMessage"),
        date("creationTime"),
        constant("state", constants::INCIDENT_STATE),
        text("processDefinitionId"),
        key("processDefinitionKey"),
        key("processInstanceKey"),
        ROOT,
        text("elementId"),
        key("elementInstanceKey"),
        key("jobKey"),
        text("tenantId"),
        key("root").visibility(Visibility::Never),
    ],
    indices: &["processInstanceKey", "elementInstanceKey", "jobKey", "creationTime"],
};

/// User tasks.
pub static USER_TASKS: Table = Table {
    name: "user-tasks",
    key: "userTaskKey",
    columns: &[
        key("userTaskKey"),
        text("name").completed("coalesce(t.name, t.elementId)"),
        constant("state", constants::TASK_STATE),
        text("assignee"),
        text("elementId"),
        key("elementInstanceKey"),
        json("candidateGroups"),
        json("candidateUsers"),
        text("processDefinitionId"),
        text("processName"),
        number("processDefinitionVersion"),
        key("processDefinitionKey"),
        key("processInstanceKey"),
        ROOT,
        date("creationDate"),
        date("completionDate"),
        date("followUpDate"),
        date("dueDate"),
        text("externalFormReference"),
        key("formKey"),
        json("customHeaders"),
        number("priority"),
        json("tags"),
        business_id!("userTaskKey"),
        text("tenantId"),
        // For usage metrics: each assignee so far, with the time of the last assignment.
        json("assignments").visibility(Visibility::Private),
    ],
    indices: &["processInstanceKey", "creationDate"],
};

/// Message subscriptions.
pub static MESSAGE_SUBSCRIPTIONS: Table = Table {
    name: "message-subscriptions",
    key: "messageSubscriptionKey",
    columns: &[
        key("messageSubscriptionKey"),
        text("processDefinitionId"),
        key("processDefinitionKey").computed(concat!(
            "coalesce(t.startDefinitionKey, ",
            of_wait!("processDefinitionKey"),
            ")"
        )),
        key("processInstanceKey"),
        ROOT,
        text("elementId").computed(concat!(
            "coalesce(t.startEventId, ",
            of_wait!("elementId"),
            ")"
        )),
        key("elementInstanceKey"),
        constant("messageSubscriptionState", constants::SUBSCRIPTION_STATE),
        date("lastUpdatedDate"),
        text("messageName"),
        text("correlationKey"),
        business_id!("elementInstanceKey"),
        constant("messageSubscriptionType", constants::SUBSCRIPTION_TYPE)
            .computed("iif(t.startEventId IS NULL, 'PROCESS_EVENT', 'START_EVENT')"),
        text("processDefinitionName").computed(of_definition!("d.name", "",)),
        number("processDefinitionVersion").computed(of_definition!("d.version", "",)),
        json("extensionProperties").computed("'{}'"),
        json("toolProperties").computed(of_properties!(
            "json_group_object(p.key, p.value)",
            "p.key <> 'inbound.type'"
        )),
        text("toolName").computed(of_properties!("p.value", "p.key = 'io.camunda.tool:name'")),
        text("inboundConnectorType").computed(of_properties!("p.value", "p.key = 'inbound.type'")),
        key("startDefinitionKey").visibility(Visibility::Never),
        text("startEventId").visibility(Visibility::Never),
        text("tenantId"),
    ],
    indices: &["processInstanceKey", "elementInstanceKey", "messageName, correlationKey"],
};

/// Correlated messages.
pub static CORRELATED_MESSAGES: Table = Table {
    name: "correlated-message-subscriptions",
    key: "place",
    columns: &[
        text("place").visibility(Visibility::Never),
        text("correlationKey"),
        date("correlationTime"),
        text("elementId").computed(of_wait!("elementId")),
        key("elementInstanceKey"),
        key("messageKey"),
        text("messageName"),
        number("partitionId"),
        text("processDefinitionId"),
        key("processDefinitionKey").computed(of_wait!("processDefinitionKey")),
        key("processInstanceKey"),
        ROOT,
        key("subscriptionKey"),
        business_id!("elementInstanceKey"),
        text("tenantId"),
    ],
    indices: &["processInstanceKey", "messageKey", "messageName, correlationKey"],
};

/// DMN resources.
pub static DECISION_REQUIREMENTS: Table = Table {
    name: "decision-requirements",
    key: "decisionRequirementsKey",
    columns: &[
        key("decisionRequirementsKey"),
        text("decisionRequirementsId"),
        text("decisionRequirementsName"),
        number("version"),
        text("resourceName"),
        text("tenantId"),
        text("xml").visibility(Visibility::Never),
    ],
    indices: &[],
};

/// Decisions.
pub static DECISION_DEFINITIONS: Table = Table {
    name: "decision-definitions",
    key: "decisionDefinitionKey",
    columns: &[
        key("decisionDefinitionKey"),
        text("decisionDefinitionId"),
        text("name"),
        number("version"),
        text("decisionRequirementsId"),
        key("decisionRequirementsKey"),
        text("decisionRequirementsName"),
        number("decisionRequirementsVersion"),
        text("tenantId"),
    ],
    indices: &[],
};

/// Evaluated decisions.
pub static DECISION_INSTANCES: Table = Table {
    name: "decision-instances",
    key: "decisionEvaluationInstanceKey",
    columns: &[
        text("decisionEvaluationInstanceKey"),
        key("decisionEvaluationKey"),
        constant("state", constants::DECISION_STATE),
        date("evaluationDate"),
        text("evaluationFailure"),
        text("decisionDefinitionId"),
        text("decisionDefinitionName"),
        number("decisionDefinitionVersion"),
        constant("decisionDefinitionType", constants::DECISION_TYPE),
        text("result"),
        key("decisionDefinitionKey"),
        key("rootDecisionDefinitionKey"),
        key("decisionRequirementsKey").visibility(Visibility::Never),
        key("processDefinitionKey"),
        key("processInstanceKey"),
        ROOT,
        key("elementInstanceKey"),
        business_id!("decisionEvaluationKey"),
        text("tenantId"),
        json("evaluatedInputs").visibility(Visibility::Lookup),
        json("matchedRules").visibility(Visibility::Lookup),
        json("trace").visibility(Visibility::Private),
    ],
    indices: &["processInstanceKey", "decisionEvaluationKey", "evaluationDate"],
};

/// Forms.
pub static FORMS: Table = Table {
    name: "forms",
    key: "formKey",
    columns: &[key("formKey"), text("formId"), number("version"), text("schema"), text("tenantId")],
    indices: &["formId"],
};

/// RPA scripts and other files.
pub static RESOURCES: Table = Table {
    name: "resources",
    key: "resourceKey",
    columns: &[
        key("resourceKey"),
        text("resourceId"),
        text("resourceName"),
        number("version"),
        text("versionTag"),
        key("deploymentKey").visibility(Visibility::SortAndFilter),
        text("tenantId"),
    ],
    indices: &[],
};

/// The elements with a `zeebe:agentDefinition`.
pub static AGENT_DEFINITIONS: Table = Table {
    name: "agent-definitions",
    key: "agentDefinitionKey",
    columns: &[
        key("agentDefinitionKey"),
        text("agentType"),
        text("name"),
        text("elementId"),
        text("processDefinitionId"),
        key("processDefinitionKey"),
        number("processDefinitionVersion"),
        text("processDefinitionVersionTag"),
        text("tenantId"),
    ],
    indices: &[],
};

/// Flows that were taken.
pub static SEQUENCE_FLOWS: Table = Table {
    name: "sequence-flows",
    key: "sequenceFlowId",
    columns: &[
        text("sequenceFlowId"),
        key("processInstanceKey").clustered(),
        ROOT,
        key("processDefinitionKey"),
        text("processDefinitionId"),
        text("elementId"),
        text("tenantId"),
    ],
    indices: &[],
};

/// Batch operations.
pub static BATCH_OPERATIONS: Table = Table {
    name: "batch-operations",
    key: "batchOperationKey",
    columns: &[
        opaque_key("batchOperationKey"),
        constant("state", constants::BATCH_STATE),
        constant("batchOperationType", constants::BATCH_TYPE),
        constant("operationType", constants::BATCH_TYPE)
            .computed("t.batchOperationType")
            .visibility(Visibility::SortAndFilter),
        date("startDate"),
        date("endDate"),
        constant("actorType", constants::ACTOR_TYPE)
            .computed("iif(t.actorId IS NULL, 'UNKNOWN', 'USER')"),
        text("actorId"),
        number("operationsTotalCount"),
        number("operationsFailedCount").computed(
            "SELECT count(*) FROM \"batch-operation-items\" i WHERE i.state = 'FAILED' AND \
             i.batchOperationKey = t.batchOperationKey",
        ),
        number("operationsCompletedCount").computed(
            "SELECT count(*) FROM \"batch-operation-items\" i WHERE i.state = 'COMPLETED' AND \
             i.batchOperationKey = t.batchOperationKey",
        ),
        json("errors"),
        text("change").visibility(Visibility::Never),
        json("tenantIds").visibility(Visibility::Never),
        json("creator").visibility(Visibility::Private),
        number("operationReference").visibility(Visibility::Never),
    ],
    indices: &[],
};

/// The items of batch operations and their outcomes.
pub static BATCH_OPERATION_ITEMS: Table = Table {
    name: "batch-operation-items",
    key: "place",
    columns: &[
        text("place").visibility(Visibility::Never),
        constant("operationType", constants::BATCH_TYPE),
        opaque_key("batchOperationKey"),
        key("itemKey"),
        key("processInstanceKey"),
        key("rootProcessInstanceKey"),
        constant("state", constants::BATCH_ITEM_STATE),
        date("processedDate"),
        text("errorMessage"),
    ],
    indices: &["batchOperationKey, state", "processInstanceKey"],
};

/// All collections.
pub static ALL: [&Table; 32] = [
    &PROCESS_DEFINITIONS,
    &PROCESS_INSTANCES,
    &ELEMENT_INSTANCES,
    &VARIABLES,
    &JOBS,
    &INCIDENTS,
    &USER_TASKS,
    &MESSAGE_SUBSCRIPTIONS,
    &CORRELATED_MESSAGES,
    &DECISION_REQUIREMENTS,
    &DECISION_DEFINITIONS,
    &DECISION_INSTANCES,
    &FORMS,
    &RESOURCES,
    &AGENT_DEFINITIONS,
    &AGENT_INSTANCES,
    &AGENT_HISTORY,
    &SEQUENCE_FLOWS,
    &BATCH_OPERATIONS,
    &BATCH_OPERATION_ITEMS,
    &USERS,
    &GROUPS,
    &ROLES,
    &TENANTS,
    &MAPPING_RULES,
    &AUTHORIZATIONS,
    &TASK_LISTENERS,
    &CLUSTER_VARIABLES,
    &MEMBERS,
    &GATEWAY_EVALUATIONS,
    &TIMERS,
    &MESSAGES,
];

/// The auxiliary tables with their schemas. `awaited` has the waits for timers, signals and
/// conditions, and `waits` those for messages.
pub const AUXILIARY: [(&str, &str); 7] = [
    NULL_RESULTS,
    EARLIER_VALUES,
    EARLY_TIMERS,
    failures::TABLE,
    incidents::BLOCKED_SCOPES,
    (
        "awaited",
        "CREATE TABLE IF NOT EXISTS awaited (elementInstanceKey INTEGER PRIMARY KEY, processInstanceKey INTEGER,
             details TEXT) STRICT;
         CREATE INDEX IF NOT EXISTS \"awaited by instance\" ON awaited (processInstanceKey);",
    ),
    (
        "waits",
        "CREATE TABLE IF NOT EXISTS waits (elementInstanceKey INTEGER, messageName TEXT, elementId TEXT,
             processDefinitionKey INTEGER, processInstanceKey INTEGER,
             PRIMARY KEY (elementInstanceKey, messageName)) STRICT, WITHOUT ROWID;
         CREATE INDEX IF NOT EXISTS \"waits by instance\" ON waits (processInstanceKey);",
    ),
];

/// The names of the tables whose rows are deleted with their process instance.
pub fn of_instances() -> impl Iterator<Item = &'static str> {
    let stays = |table: &&Table| {
        table.name == BATCH_OPERATION_ITEMS.name || table.column("processInstanceKey").is_none()
    };
    let tables = ALL.into_iter().filter(move |table| !stays(table));
    tables.map(|table| table.name).chain(AUXILIARY.map(|(name, _)| name))
}
