//! Decodes responses with the models of Camunda's Rust SDK, for `python/contract`.
//!
//! It reads lines with a model's name, a space and a JSON document. For each it prints why the
//! document is not exactly that model, or an empty line.

use std::error::Error;

use camunda_orchestration_api_client::models;
use serde_json::Value;

macro_rules! models {
    ($($model:ident)*) => {
        /// The document as the model writes it again, which is without the members that it lacks.
        fn round_trip(model: &str, json: &str) -> Result<Value, Box<dyn Error>> {
            match model {
                $(stringify!($model) => {
                    Ok(serde_json::to_value(serde_json::from_str::<models::$model>(json)?)?)
                })*
                _ => Err(format!("{model} is not among the models").into()),
            }
        }
    };
}

models! {
    AgentDefinitionResult AgentDefinitionSearchQueryResult AgentInstanceSearchQueryResult
    AgentInstanceCreationResult AgentInstanceHistorySearchQueryResult AgentInstanceResult
    AgentInstanceUpdateResult
    AuditLogSearchQueryResult AuthorizationCreateResult AuthorizationResult
    AuthorizationSearchResult BatchOperationCreatedResult BatchOperationItemSearchQueryResult
    BatchOperationResponse BatchOperationSearchQueryResult CamundaUserResult ClusterVariableResult
    ClusterStatusResponse ClusterVariableSearchQueryResult
    CorrelatedMessageSubscriptionSearchQueryResult
    CreateProcessInstanceResult DecisionDefinitionResult DecisionDefinitionSearchQueryResult
    DecisionInstanceGetQueryResult DecisionInstanceSearchQueryResult DecisionRequirementsResult
    DecisionRequirementsSearchQueryResult DeleteResourceResponse DeploymentResult
    DocumentCreationBatchResponse DocumentReference ElementInstanceResult
    ElementInstanceSearchQueryResult ElementInstanceWaitStateQueryResult EvaluateConditionalResult
    EvaluateDecisionResult ExpressionEvaluationResult FormResult GlobalJobStatisticsQueryResult
    GlobalTaskListenerResult GlobalTaskListenerSearchQueryResult GroupClientSearchResult
    GroupCreateResult GroupMappingRuleSearchResult GroupResult GroupRoleSearchResult
    GroupSearchQueryResult GroupUpdateResult GroupUserSearchResult
    IncidentProcessInstanceStatisticsByDefinitionQueryResult
    IncidentProcessInstanceStatisticsByErrorQueryResult IncidentResult IncidentSearchQueryResult
    JobActivationResult JobErrorStatisticsQueryResult JobSearchQueryResult
    JobTimeSeriesStatisticsQueryResult JobTypeStatisticsQueryResult JobWorkerStatisticsQueryResult
    LicenseResponse MappingRuleCreateResult MappingRuleResult MappingRuleSearchQueryResult
    MappingRuleUpdateResult MessageCorrelationResult MessagePublicationResult
    MessageSubscriptionSearchQueryResult OwnAuthorizationSearchResult ProblemDetail
    ProcessDefinitionElementStatisticsQueryResult ProcessDefinitionInstanceStatisticsQueryResult
    ProcessDefinitionInstanceVersionStatisticsQueryResult
    ProcessDefinitionMessageSubscriptionStatisticsQueryResult ProcessDefinitionResult
    ProcessDefinitionSearchQueryResult ProcessDefinitionVariableNameSearchQueryResult
    ProcessInstanceCallHierarchyEntry ProcessInstanceElementStatisticsQueryResult
    ProcessInstanceResult ProcessInstanceSearchQueryResult ProcessInstanceSequenceFlowsQueryResult
    ProcessInstanceWaitStateStatisticsQueryResult ResourceResult ResourceSearchQueryResult
    RoleClientSearchResult RoleCreateResult RoleGroupSearchResult RoleMappingRuleSearchResult
    RoleResult RoleSearchQueryResult RoleUpdateResult RoleUserSearchResult SignalBroadcastResult
    SecretListResult SecretResolveResult
    SystemConfigurationResponse TenantClientSearchResult TenantCreateResult TenantGroupSearchResult
    TenantMappingRuleSearchResult TenantResult TenantRoleSearchResult TenantSearchQueryResult
    TenantUpdateResult TenantUserSearchResult TopologyResponse UsageMetricsResponse UserCreateResult
    UserResult UserSearchResult UserTaskResult UserTaskSearchQueryResult UserUpdateResult
    VariableResult VariableSearchQueryResult
}

/// The paths of the members that were `received` but not `kept`.
fn unknown_members(received: &Value, kept: &Value, path: &str) -> Vec<String> {
    match received {
        Value::Object(members) => members
            .iter()
            .flat_map(|(name, value)| {
                let path = format!("{path}.{name}");
                match kept.get(name) {
                    Some(kept) => unknown_members(value, kept, &path),
                    None => vec![path],
                }
            })
            .collect(),
        Value::Array(items) => (items.iter().enumerate())
            .flat_map(|(index, item)| unknown_members(item, &kept[index], &format!("{path}[]")))
            .collect(),
        _ => Vec::new(),
    }
}

fn check(line: &str) -> Result<(), Box<dyn Error>> {
    let (model, json) = line.split_once(' ').ok_or("no document")?;
    let mut unknown =
        unknown_members(&serde_json::from_str(json)?, &round_trip(model, json)?, model);
    unknown.sort();
    unknown.dedup();
    if unknown.is_empty() {
        return Ok(());
    }
    Err(format!("unknown members {}", unknown.join(", ")).into())
}

fn main() -> std::io::Result<()> {
    for line in std::io::stdin().lines() {
        println!("{}", check(&line?).map_or_else(|error| error.to_string(), |()| String::new()));
    }
    Ok(())
}
