//! The resources of `/v2`, one file each, and the table of all endpoints.

use actix_web::http::Method;

use super::endpoint::{Action, Body, DocumentAction, Endpoint, Translate, WriteResponse};
use super::plain::{Plain, Target};
use beegate_model::CommandKind as Kind;

pub(super) mod authentication;
mod authorizations;
mod clock;
mod cluster_variables;
mod conditionals;
mod decisions;
mod deployments;
pub(super) mod disabled;
mod element_instances;
mod expressions;
mod identity;
mod incidents;
pub(super) mod jobs;
mod listeners;
mod messages;
mod process_instances;
pub(super) mod resources;
mod signals;
pub(super) mod topology;
mod user_tasks;

/// An endpoint that 8.6 has.
const fn row(method: Method, path: &'static str, body: Body, action: Action) -> Endpoint {
    Endpoint { method, path, body, action, after_8_6: false }
}

/// An endpoint that 8.6 does not have, and that `compatibility.exact` therefore hides.
const fn extra(method: Method, path: &'static str, body: Body, action: Action) -> Endpoint {
    Endpoint { method, path, body, action, after_8_6: true }
}

const fn everywhere(kind: Kind, translate: Translate) -> Action {
    Action::EveryPartition { kind, translate }
}

const fn documents(action: DocumentAction) -> Action {
    Action::Documents(action)
}

const fn no_content(kind: Kind, translate: Translate) -> Action {
    Action::Command { kind, translate, respond: None }
}

const fn content(kind: Kind, translate: Translate, respond: WriteResponse) -> Action {
    Action::Command { kind, translate, respond: Some(respond) }
}

/// A command whose record has only the key in the path.
const fn batch_operation(kind: Kind) -> Action {
    Action::Plain(Plain::new(kind, Target::Any))
}

/// Every endpoint that beegate serves itself (rest-v2 §5, §7).
#[rustfmt::skip]
pub(super) static ENDPOINTS: &[Endpoint] = &[
    row(Method::GET, "/v2/topology", Body::None, Action::Topology),
    row(Method::GET, "/v1/topology", Body::None, Action::Topology),
    row(Method::GET, "/v2/license", Body::None, Action::License),
    extra(Method::GET, "/v2/status", Body::None, Action::Status),
    extra(Method::GET, "/cluster/gateways", Body::None, Action::Fleet),
    extra(Method::GET, "/v2/authentication/me", Body::None, Action::CurrentUser),
    extra(Method::GET, "/v2/openapi.json", Body::None, Action::OpenApi),
    extra(Method::POST, "/page/markdown", Body::Required, Action::Markdown),
    row(Method::POST, "/v2/process-instances", Body::Required,
        content(Kind::CreateProcessInstance, process_instances::create,
            process_instances::created)),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/cancellation", Body::Optional,
        no_content(Kind::CancelProcessInstance, process_instances::change_state)),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/migration", Body::Required,
        no_content(Kind::MigrateProcessInstance, process_instances::migrate)),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/modification", Body::Required,
        no_content(Kind::ModifyProcessInstance, process_instances::modify)),
    row(Method::POST, "/v2/deployments", Body::Multipart,
        content(Kind::Deploy, deployments::deploy, deployments::deployed)),
    row(Method::POST, "/v2/resources/{resourceKey}/deletion", Body::Optional,
        Action::CommandOf89 {
            kind: Kind::DeleteResource,
            translate: resources::delete,
            respond: resources::deleted,
        }),
    row(Method::POST, "/v2/jobs/activation", Body::Required, Action::ActivateJobs),
    row(Method::POST, "/v2/jobs/{jobKey}/completion", Body::Optional,
        no_content(Kind::CompleteJob, jobs::complete)),
    row(Method::POST, "/v2/jobs/{jobKey}/failure", Body::Optional,
        no_content(Kind::FailJob, jobs::fail)),
    row(Method::POST, "/v2/jobs/{jobKey}/error", Body::Required,
        no_content(Kind::ThrowError, jobs::throw_error)),
    row(Method::PATCH, "/v2/jobs/{jobKey}", Body::Required,
        no_content(Kind::UpdateJob, jobs::update)),
    row(Method::POST, "/v2/messages/publication", Body::Required,
        content(Kind::PublishMessage, messages::publish, messages::published)),
    row(Method::POST, "/v2/messages/correlation", Body::Required,
        content(Kind::CorrelateMessage, messages::correlate, messages::correlated)),
    row(Method::POST, "/v2/signals/broadcast", Body::Required,
        content(Kind::BroadcastSignal, signals::broadcast, signals::broadcasted)),
    row(Method::POST, "/v2/decision-definitions/evaluation", Body::Required,
        content(Kind::EvaluateDecision, decisions::evaluate, decisions::evaluated)),
    row(Method::POST, "/v2/incidents/{incidentKey}/resolution", Body::OptionalSince88,
        no_content(Kind::ResolveIncident, incidents::resolve)),
    row(Method::PUT, "/v2/element-instances/{elementInstanceKey}/variables", Body::Required,
        no_content(Kind::SetVariables, element_instances::set_variables)),
    row(Method::POST, "/v2/user-tasks/{userTaskKey}/completion", Body::Optional,
        no_content(Kind::CompleteUserTask, user_tasks::complete)),
    row(Method::POST, "/v2/user-tasks/{userTaskKey}/assignment", Body::Required,
        no_content(Kind::AssignUserTask, user_tasks::assign)),
    row(Method::DELETE, "/v2/user-tasks/{userTaskKey}/assignee", Body::None,
        no_content(Kind::AssignUserTask, user_tasks::unassign)),
    row(Method::PATCH, "/v2/user-tasks/{userTaskKey}", Body::Optional,
        no_content(Kind::UpdateUserTask, user_tasks::update)),
    row(Method::POST, "/v1/user-tasks/{userTaskKey}/completion", Body::Optional,
        no_content(Kind::CompleteUserTask, user_tasks::complete)),
    row(Method::POST, "/v1/user-tasks/{userTaskKey}/assignment", Body::Required,
        no_content(Kind::AssignUserTask, user_tasks::assign)),
    row(Method::DELETE, "/v1/user-tasks/{userTaskKey}/assignee", Body::None,
        no_content(Kind::AssignUserTask, user_tasks::unassign)),
    row(Method::PATCH, "/v1/user-tasks/{userTaskKey}", Body::Optional,
        no_content(Kind::UpdateUserTask, user_tasks::update)),
    row(Method::PUT, "/v2/clock", Body::Required, everywhere(Kind::PinClock, clock::pin)),
    row(Method::POST, "/v2/clock/reset", Body::None, everywhere(Kind::ResetClock, clock::reset)),
    row(Method::POST, "/v2/documents", Body::Upload, documents(DocumentAction::Create)),
    extra(Method::POST, "/v2/documents/batch", Body::Upload,
        documents(DocumentAction::CreateBatch)),
    row(Method::GET, "/v2/documents/{documentId}", Body::None, documents(DocumentAction::Read)),
    row(Method::DELETE, "/v2/documents/{documentId}", Body::None,
        documents(DocumentAction::Delete)),
    row(Method::POST, "/v2/documents/{documentId}/links", Body::Required,
        documents(DocumentAction::Link)),
    row(Method::POST, "/v2/users", Body::Required,
        Action::Refuse("User creation is not yet implemented")),
    row(Method::POST, "/v2/authorizations/{ownerKey}", Body::Required,
        Action::Refuse("Authorization patching is not yet implemented")),
    extra(Method::POST, "/v2/process-instances/{processInstanceKey}/suspension", Body::Optional,
        no_content(Kind::SuspendProcessInstance, process_instances::change_state)),
    extra(Method::POST, "/v2/process-instances/{processInstanceKey}/resumption", Body::Optional,
        no_content(Kind::ResumeProcessInstance, process_instances::change_state)),
    extra(Method::POST, "/v2/process-instances/{processInstanceKey}/business-id-assignment",
        Body::Required,
        no_content(Kind::AssignBusinessId, process_instances::assign_business_id)),
    extra(Method::POST, "/v2/element-instances/ad-hoc-activities/{adHocSubProcessInstanceKey}/activation",
        Body::Required,
        no_content(Kind::ActivateAdHocActivities, element_instances::activate_ad_hoc)),
    extra(Method::POST, "/v2/conditionals/evaluation", Body::Required,
        content(Kind::EvaluateConditional, conditionals::evaluate, conditionals::evaluated)),
    extra(Method::POST, "/v2/expression/evaluation", Body::Required,
        content(Kind::EvaluateExpression, expressions::evaluate, expressions::evaluated)),
    extra(Method::POST, "/v2/timers/{timerKey}/trigger", Body::None,
        Action::Plain(Plain::new(Kind::TriggerTimer, Target::Key))),
    extra(Method::GET, "/v2/resources/{resourceKey}", Body::None, resources::GET),
    extra(Method::GET, "/v2/resources/{resourceKey}/content", Body::None,
        Action::Content { binary: false }),
    extra(Method::GET, "/v2/resources/{resourceKey}/content/binary", Body::None,
        Action::Content { binary: true }),
    extra(Method::POST, "/v2/batch-operations/{batchOperationKey}/cancellation", Body::None,
        batch_operation(Kind::CancelBatchOperation)),
    extra(Method::POST, "/v2/batch-operations/{batchOperationKey}/suspension", Body::None,
        batch_operation(Kind::SuspendBatchOperation)),
    extra(Method::POST, "/v2/batch-operations/{batchOperationKey}/resumption", Body::None,
        batch_operation(Kind::ResumeBatchOperation)),
    extra(Method::POST, "/v2/cluster-variables/global", Body::Required,
        content(Kind::CreateClusterVariable, cluster_variables::create,
            cluster_variables::written)),
    extra(Method::PUT, "/v2/cluster-variables/global/{name}", Body::Required,
        content(Kind::UpdateClusterVariable, cluster_variables::update,
            cluster_variables::written)),
    extra(Method::DELETE, "/v2/cluster-variables/global/{name}", Body::None,
        no_content(Kind::DeleteClusterVariable, cluster_variables::delete)),
    extra(Method::POST, "/v2/cluster-variables/tenants/{tenantId}", Body::Required,
        content(Kind::CreateClusterVariable, cluster_variables::create,
            cluster_variables::written)),
    extra(Method::PUT, "/v2/cluster-variables/tenants/{tenantId}/{name}", Body::Required,
        content(Kind::UpdateClusterVariable, cluster_variables::update,
            cluster_variables::written)),
    extra(Method::DELETE, "/v2/cluster-variables/tenants/{tenantId}/{name}", Body::None,
        no_content(Kind::DeleteClusterVariable, cluster_variables::delete)),
    extra(Method::POST, "/v2/global-task-listeners", Body::Required, listeners::CREATE),
    extra(Method::PUT, "/v2/global-task-listeners/{id}", Body::Required, listeners::UPDATE),
    extra(Method::DELETE, "/v2/global-task-listeners/{id}", Body::None, listeners::DELETE),
    extra(Method::DELETE, "/v2/users/{username}", Body::None, identity::delete(Kind::DeleteUser)),
    extra(Method::POST, "/v2/groups", Body::Required,
        identity::create(Kind::CreateGroup, identity::GROUP)),
    extra(Method::PUT, "/v2/groups/{groupId}", Body::Required,
        identity::update(Kind::UpdateGroup, identity::GROUP)),
    extra(Method::DELETE, "/v2/groups/{groupId}", Body::None, identity::delete(Kind::DeleteGroup)),
    extra(Method::PUT, "/v2/groups/{groupId}/users/{entityId}", Body::None,
        identity::member(Kind::AddToGroup, identity::GROUP_USERS)),
    extra(Method::DELETE, "/v2/groups/{groupId}/users/{entityId}", Body::None,
        identity::member(Kind::RemoveFromGroup, identity::GROUP_USERS)),
    extra(Method::PUT, "/v2/groups/{groupId}/clients/{entityId}", Body::None,
        identity::member(Kind::AddToGroup, identity::GROUP_CLIENTS)),
    extra(Method::DELETE, "/v2/groups/{groupId}/clients/{entityId}", Body::None,
        identity::member(Kind::RemoveFromGroup, identity::GROUP_CLIENTS)),
    extra(Method::PUT, "/v2/groups/{groupId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::AddToGroup, identity::GROUP_RULES)),
    extra(Method::DELETE, "/v2/groups/{groupId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::RemoveFromGroup, identity::GROUP_RULES)),
    extra(Method::POST, "/v2/roles", Body::Required,
        identity::create(Kind::CreateRole, identity::ROLE)),
    extra(Method::PUT, "/v2/roles/{roleId}", Body::Required,
        identity::update(Kind::UpdateRole, identity::ROLE)),
    extra(Method::DELETE, "/v2/roles/{roleId}", Body::None, identity::delete(Kind::DeleteRole)),
    extra(Method::PUT, "/v2/roles/{roleId}/users/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_USERS)),
    extra(Method::DELETE, "/v2/roles/{roleId}/users/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_USERS)),
    extra(Method::PUT, "/v2/roles/{roleId}/groups/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_GROUPS)),
    extra(Method::DELETE, "/v2/roles/{roleId}/groups/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_GROUPS)),
    extra(Method::PUT, "/v2/roles/{roleId}/clients/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_CLIENTS)),
    extra(Method::DELETE, "/v2/roles/{roleId}/clients/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_CLIENTS)),
    extra(Method::PUT, "/v2/roles/{roleId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_RULES)),
    extra(Method::DELETE, "/v2/roles/{roleId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_RULES)),
    extra(Method::POST, "/v2/tenants", Body::Required,
        identity::create(Kind::CreateTenant, identity::TENANT)),
    extra(Method::PUT, "/v2/tenants/{tenantId}", Body::Required,
        identity::update(Kind::UpdateTenant, identity::TENANT)),
    extra(Method::DELETE, "/v2/tenants/{tenantId}", Body::None, identity::delete(Kind::DeleteTenant)),
    extra(Method::PUT, "/v2/tenants/{tenantId}/users/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_USERS)),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/users/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_USERS)),
    extra(Method::PUT, "/v2/tenants/{tenantId}/groups/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_GROUPS)),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/groups/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_GROUPS)),
    extra(Method::PUT, "/v2/tenants/{tenantId}/roles/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_ROLES)),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/roles/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_ROLES)),
    extra(Method::PUT, "/v2/tenants/{tenantId}/clients/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_CLIENTS)),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/clients/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_CLIENTS)),
    extra(Method::PUT, "/v2/tenants/{tenantId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_RULES)),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_RULES)),
    extra(Method::POST, "/v2/mapping-rules", Body::Required,
        identity::create(Kind::CreateMappingRule, identity::MAPPING_RULE)),
    extra(Method::PUT, "/v2/mapping-rules/{mappingRuleId}", Body::Required,
        identity::update(Kind::UpdateMappingRule, identity::MAPPING_RULE)),
    extra(Method::DELETE, "/v2/mapping-rules/{mappingRuleId}", Body::None,
        identity::delete(Kind::DeleteMappingRule)),
    extra(Method::POST, "/v2/authorizations", Body::Required,
        Action::Create {
            kind: Kind::CreateAuthorization,
            translate: authorizations::create,
            respond: authorizations::created,
        }),
    extra(Method::PUT, "/v2/authorizations/{ownerKey}", Body::Required,
        no_content(Kind::UpdateAuthorization, authorizations::update)),
    extra(Method::DELETE, "/v2/authorizations/{ownerKey}", Body::None,
        no_content(Kind::DeleteAuthorization, authorizations::delete)),
];

#[cfg(test)]
mod tests;
