//! The forwarded operations that this version knows by name. They get their own metrics labels, a
//! helpful error without `rest.reads_from`, and retries if they only read. The embedded broker is
//! sent only these.

use actix_web::http::Method;

use super::super::endpoint::{Action, Body, Endpoint, Handler};

/// A search or a lookup.
const fn read(method: Method, path: &'static str) -> Endpoint {
    endpoint(method, path, false)
}

/// A change that starts with a search, or that only the cluster can prepare, such as a password hash.
const fn change(method: Method, path: &'static str) -> Endpoint {
    endpoint(method, path, true)
}

const fn endpoint(method: Method, path: &'static str, changes: bool) -> Endpoint {
    Endpoint {
        method,
        path,
        body: Body::Any,
        handler: Handler::Action(Action::Forward { changes }),
        after_8_6: true,
        description: None,
    }
}

#[rustfmt::skip]
pub(in crate::http) static ENDPOINTS: &[Endpoint] = &[
    read(Method::GET, "/v2/incidents/{incidentKey}"),
    read(Method::GET, "/v2/decision-definitions/{decisionDefinitionKey}"),
    read(Method::GET, "/v2/decision-definitions/{decisionDefinitionKey}/xml"),
    read(Method::GET, "/v2/decision-requirements/{decisionRequirementsKey}"),
    read(Method::GET, "/v2/decision-requirements/{decisionRequirementsKey}/xml"),
    read(Method::GET, "/v2/decision-instances/{decisionEvaluationInstanceKey}"),
    read(Method::GET, "/v2/process-definitions/{processDefinitionKey}"),
    read(Method::GET, "/v2/process-definitions/{processDefinitionKey}/xml"),
    read(Method::GET, "/v2/process-definitions/{processDefinitionKey}/form"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/call-hierarchy"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/sequence-flows"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/statistics/element-instances"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/statistics/wait-states"),
    read(Method::GET, "/v2/element-instances/{elementInstanceKey}"),
    read(Method::GET, "/v2/variables/{variableKey}"),
    read(Method::GET, "/v2/user-tasks/{userTaskKey}"),
    read(Method::GET, "/v2/user-tasks/{userTaskKey}/form"),
    read(Method::GET, "/v2/forms/{formKey}"),
    read(Method::GET, "/v2/batch-operations/{batchOperationKey}"),
    read(Method::GET, "/v2/jobs/statistics/global"),
    read(Method::GET, "/v2/audit-logs/{auditLogKey}"),
    read(Method::GET, "/v2/agent-definitions/{agentDefinitionKey}"),
    read(Method::GET, "/v2/agent-instances/{agentInstanceKey}"),
    read(Method::GET, "/v2/cluster-variables/global/{name}"),
    read(Method::GET, "/v2/cluster-variables/tenants/{tenantId}/{name}"),
    read(Method::GET, "/v2/global-task-listeners/{id}"),
    read(Method::GET, "/v2/users/{username}"),
    read(Method::GET, "/v2/groups/{groupId}"),
    read(Method::GET, "/v2/roles/{roleId}"),
    read(Method::GET, "/v2/tenants/{tenantId}"),
    read(Method::GET, "/v2/mapping-rules/{mappingRuleId}"),
    read(Method::GET, "/v2/authorizations/{authorizationKey}"),
    read(Method::GET, "/v2/system/configuration"),
    read(Method::GET, "/v2/system/usage-metrics"),
    read(Method::POST, "/v2/process-instances/search"),
    read(Method::POST, "/v2/process-instances/{processInstanceKey}/incidents/search"),
    read(Method::POST, "/v2/process-definitions/search"),
    read(Method::POST, "/v2/process-definitions/{processDefinitionKey}/statistics/element-instances"),
    read(Method::POST, "/v2/process-definitions/{processDefinitionKey}/variable-names/search"),
    read(Method::POST, "/v2/process-definitions/statistics/message-subscriptions"),
    read(Method::POST, "/v2/process-definitions/statistics/process-instances"),
    read(Method::POST, "/v2/process-definitions/statistics/process-instances-by-version"),
    read(Method::POST, "/v2/element-instances/search"),
    read(Method::POST, "/v2/element-instances/wait-states/search"),
    read(Method::POST, "/v2/element-instances/{elementInstanceKey}/incidents/search"),
    read(Method::POST, "/v2/flownode-instances/search"),
    read(Method::POST, "/v2/variables/search"),
    read(Method::POST, "/v2/user-tasks/search"),
    read(Method::POST, "/v2/user-tasks/{userTaskKey}/variables/search"),
    read(Method::POST, "/v2/user-tasks/{userTaskKey}/effective-variables/search"),
    read(Method::POST, "/v2/user-tasks/{userTaskKey}/audit-logs/search"),
    read(Method::POST, "/v2/incidents/search"),
    read(Method::POST, "/v2/incidents/statistics/process-instances-by-definition"),
    read(Method::POST, "/v2/incidents/statistics/process-instances-by-error"),
    read(Method::POST, "/v2/jobs/search"),
    read(Method::POST, "/v2/jobs/statistics/by-types"),
    read(Method::POST, "/v2/jobs/statistics/by-workers"),
    read(Method::POST, "/v2/jobs/statistics/time-series"),
    read(Method::POST, "/v2/jobs/statistics/errors"),
    read(Method::POST, "/v2/message-subscriptions/search"),
    read(Method::POST, "/v2/correlated-message-subscriptions/search"),
    read(Method::POST, "/v2/decision-definitions/search"),
    read(Method::POST, "/v2/decision-requirements/search"),
    read(Method::POST, "/v2/decision-instances/search"),
    read(Method::POST, "/v2/resources/search"),
    read(Method::POST, "/v2/batch-operations/search"),
    read(Method::POST, "/v2/batch-operation-items/search"),
    read(Method::POST, "/v2/audit-logs/search"),
    read(Method::POST, "/v2/agent-definitions/search"),
    read(Method::POST, "/v2/agent-instances/search"),
    read(Method::POST, "/v2/agent-instances/{agentInstanceKey}/history/search"),
    read(Method::POST, "/v2/cluster-variables/search"),
    read(Method::POST, "/v2/global-task-listeners/search"),
    read(Method::POST, "/v2/authentication/me/authorizations/search"),
    read(Method::POST, "/v2/users/search"),
    read(Method::POST, "/v2/groups/search"),
    read(Method::POST, "/v2/groups/{groupId}/users/search"),
    read(Method::POST, "/v2/groups/{groupId}/clients/search"),
    read(Method::POST, "/v2/groups/{groupId}/mapping-rules/search"),
    read(Method::POST, "/v2/groups/{groupId}/roles/search"),
    read(Method::POST, "/v2/roles/search"),
    read(Method::POST, "/v2/roles/{roleId}/users/search"),
    read(Method::POST, "/v2/roles/{roleId}/clients/search"),
    read(Method::POST, "/v2/roles/{roleId}/groups/search"),
    read(Method::POST, "/v2/roles/{roleId}/mapping-rules/search"),
    read(Method::POST, "/v2/tenants/search"),
    read(Method::POST, "/v2/tenants/{tenantId}/users/search"),
    read(Method::POST, "/v2/tenants/{tenantId}/clients/search"),
    read(Method::POST, "/v2/tenants/{tenantId}/groups/search"),
    read(Method::POST, "/v2/tenants/{tenantId}/mapping-rules/search"),
    read(Method::POST, "/v2/tenants/{tenantId}/roles/search"),
    read(Method::POST, "/v2/mapping-rules/search"),
    read(Method::POST, "/v2/authorizations/search"),
    // Explanations, which only the embedded broker has.
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/explanation"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/tree"),
    read(Method::GET, "/v2/process-instances/{processInstanceKey}/test-case"),
    read(Method::GET, "/v2/decision-evaluations/{decisionEvaluationKey}/explanation"),
    read(Method::GET, "/v2/element-instances/{elementInstanceKey}/visible-variables"),
    read(Method::POST, "/v2/process-instances/{processInstanceKey}/missed-messages/search"),
    read(Method::POST, "/v2/published-messages/search"),
    read(Method::POST, "/v2/gateway-evaluations/search"),
    read(Method::POST, "/v2/variable-changes/search"),
    read(Method::POST, "/v2/timers/search"),
    read(Method::GET, "/v2/clock/status"),
    read(Method::GET, "/v2/searches/status"),
    read(Method::POST, "/v2/secrets/list"),
    read(Method::POST, "/v2/secrets/resolve"),
    change(Method::POST, "/v2/process-instances/cancellation"),
    change(Method::POST, "/v2/process-instances/migration"),
    change(Method::POST, "/v2/process-instances/modification"),
    change(Method::POST, "/v2/process-instances/incident-resolution"),
    change(Method::POST, "/v2/process-instances/deletion"),
    change(Method::POST, "/v2/process-instances/suspension"),
    change(Method::POST, "/v2/process-instances/resumption"),
    change(Method::POST, "/v2/process-instances/{processInstanceKey}/incident-resolution"),
    change(Method::POST, "/v2/process-instances/{processInstanceKey}/deletion"),
    change(Method::POST, "/v2/decision-instances/deletion"),
    change(Method::POST, "/v2/decision-instances/{decisionEvaluationKey}/deletion"),
    change(Method::POST, "/v2/jobs/batch-update"),
    change(Method::POST, "/v2/users"),
    change(Method::POST, "/v2/setup/user"),
    change(Method::POST, "/v2/agent-instances"),
    change(Method::PUT, "/v2/users/{username}"),
    change(Method::PATCH, "/v2/agent-instances/{agentInstanceKey}"),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::super::v2;
    use super::*;

    #[test]
    fn served_endpoints_are_not_in_the_table() {
        let named = |all: &'static [Endpoint]| -> BTreeSet<(&str, &str)> {
            all.iter().map(|endpoint| (endpoint.method.as_str(), endpoint.path)).collect()
        };
        let here = named(ENDPOINTS);
        assert_eq!(here.len(), ENDPOINTS.len(), "a row is duplicated");
        // With `compatibility.exact`, the served row rejects it as 8.6 does.
        let both: Vec<_> = named(v2::ENDPOINTS).intersection(&here).copied().collect();
        assert_eq!(both, [("POST", "/v2/users")]);
    }
}
