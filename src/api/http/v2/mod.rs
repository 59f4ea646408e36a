//! The resources of `/v2`, one file each, and the table of all endpoints.

use actix_web::http::{Method, StatusCode};

use super::endpoint::{Action, Body, DocumentAction, Endpoint, Translate, WriteResponse};
use super::plain::Type::{self, Flag, Number, Text, Texts, Value, Variables};
use super::plain::{Member, Plain, To};
use beegate_model::CommandKind::{self, self as Kind};

pub(super) mod authentication;
mod authorizations;
mod clock;
mod conditionals;
mod decisions;
mod deployments;
mod element_instances;
mod incidents;
pub(super) mod jobs;
mod messages;
mod process_instances;
pub(super) mod resources;
mod signals;
pub(super) mod topology;
mod user_tasks;

const fn needed(name: &'static str, of: Type) -> Member {
    Member::needed(name, of)
}

const fn optional(name: &'static str, of: Type) -> Member {
    Member::optional(name, of)
}

const fn row(method: Method, path: &'static str, body: Body, action: Action) -> Endpoint {
    Endpoint { method, path, body, action, newer: false }
}

/// An endpoint that 8.6 does not have.
const fn newer(method: Method, path: &'static str, body: Body, action: Action) -> Endpoint {
    Endpoint { method, path, body, action, newer: true }
}

const fn everywhere(kind: CommandKind, translate: Translate) -> Action {
    Action::EveryPartition { kind, translate }
}

const fn documents(action: DocumentAction) -> Action {
    Action::Documents(action)
}

const fn no_content(kind: CommandKind, translate: Translate) -> Action {
    Action::Command { kind, translate, respond: None }
}

const fn content(kind: CommandKind, translate: Translate, answer: WriteResponse) -> Action {
    Action::Command { kind, translate, respond: Some(answer) }
}

/// A command that is newer than 8.6, for which the request is the record.
const fn plain(kind: CommandKind, to: To, members: &'static [Member]) -> Plain {
    Plain { kind, to, members, fixed: &[], response: None }
}

/// Its answer is 200 with these members.
const fn asks(
    kind: CommandKind,
    to: To,
    members: &'static [Member],
    all: &'static [Member],
) -> Action {
    Action::Plain(Plain { response: Some((StatusCode::OK, all)), ..plain(kind, to, members) })
}

/// Its answer is 201 and what was created.
const fn creates(kind: CommandKind, members: &'static [Member]) -> Action {
    let answer = Some((StatusCode::CREATED, members));
    Action::Plain(Plain { response: answer, ..plain(kind, To::First, members) })
}

/// Its answer is 200 and what it became.
const fn updates(kind: CommandKind, members: &'static [Member], all: &'static [Member]) -> Action {
    asks(kind, To::First, members, all)
}

const fn deletes(kind: CommandKind) -> Action {
    Action::Plain(plain(kind, To::First, &[]))
}

/// Who is added to a group, role or tenant, or taken out: `{entityId}`, which is of this type.
const fn member(kind: CommandKind, entity_type: &'static [(&'static str, &'static str)]) -> Action {
    Action::Plain(Plain { fixed: entity_type, ..plain(kind, To::First, &[]) })
}

const USER: &[(&str, &str)] = &[("entityType", "USER")];
const CLIENT: &[(&str, &str)] = &[("entityType", "CLIENT")];
const GROUP: &[(&str, &str)] = &[("entityType", "GROUP")];
const ROLE: &[(&str, &str)] = &[("entityType", "ROLE")];
const MAPPING_RULE: &[(&str, &str)] = &[("entityType", "MAPPING_RULE")];

/// What is changed of groups, roles and tenants.
const NAMED: &[Member] = &[needed("name", Text), optional("description", Text)];
const A_GROUP: &[Member] =
    &[needed("groupId", Text), needed("name", Text), optional("description", Text)];
const A_ROLE: &[Member] =
    &[needed("roleId", Text), needed("name", Text), optional("description", Text)];
const A_TENANT: &[Member] =
    &[needed("tenantId", Text), needed("name", Text), optional("description", Text)];
const RULE: &[Member] =
    &[needed("claimName", Text), needed("claimValue", Text), needed("name", Text)];
const A_RULE: &[Member] = &[
    needed("mappingRuleId", Text),
    needed("claimName", Text),
    needed("claimValue", Text),
    needed("name", Text),
];
const VALUE: &[Member] = &[needed("value", Value)];
const VARIABLE: &[Member] = &[needed("name", Text), needed("value", Value)];
const A_VARIABLE: &[Member] = &[
    needed("name", Text),
    needed("value", Value),
    needed("scope", Text),
    optional("tenantId", Text),
];
const LISTENER: &[Member] = &[
    needed("type", Text),
    optional("retries", Number),
    needed("eventTypes", Texts),
    optional("afterNonGlobal", Flag),
    optional("priority", Number),
];
const A_LISTENER: &[Member] = &[
    needed("id", Text),
    needed("type", Text),
    optional("retries", Number),
    needed("eventTypes", Texts),
    optional("afterNonGlobal", Flag),
    optional("priority", Number),
];
const OF_API: &[(&str, &str)] = &[("source", "API"), ("listenerType", "USER_TASK")];
const BUSINESS_ID: &[Member] = &[needed("businessId", Text)];
const EXPRESSION: &[Member] = &[needed("expression", Text), optional("variables", Variables)];
const EVALUATED: &[Member] = &[
    needed("expression", Text),
    needed("result", Value).stored_as("resultValue"),
    needed("warnings", Texts),
];
const A_RESOURCE: &[Member] = &[
    needed("resourceId", Text),
    needed("resourceName", Text),
    needed("version", Number),
    needed("versionTag", Text),
    needed("deploymentKey", Text),
    needed("tenantId", Text),
    needed("resourceKey", Text),
];

const fn variable(
    kind: CommandKind,
    scope: &'static [(&'static str, &'static str)],
    members: &'static [Member],
) -> Action {
    let answer = Some((StatusCode::OK, A_VARIABLE));
    Action::Plain(Plain { fixed: scope, response: answer, ..plain(kind, To::Any, members) })
}

/// A listener's answer has all that is known of it.
const fn listener(kind: CommandKind, members: &'static [Member], status: StatusCode) -> Action {
    let answer = Some((status, A_LISTENER));
    Action::Plain(Plain { fixed: OF_API, response: answer, ..plain(kind, To::First, members) })
}

const GLOBAL: &[(&str, &str)] = &[("scope", "GLOBAL")];
const TENANT: &[(&str, &str)] = &[("scope", "TENANT")];

/// Every endpoint (rest-v2 §5, §7). An incident's resolution may have a body, as in 8.8, where 8.6
/// demands a Content-Type for the body it does not read.
#[rustfmt::skip]
pub(super) static ENDPOINTS: &[Endpoint] = &[
    row(Method::GET, "/v2/topology", Body::None, Action::Topology),
    row(Method::GET, "/v1/topology", Body::None, Action::Topology),
    row(Method::GET, "/v2/license", Body::None, Action::License),
    newer(Method::GET, "/v2/status", Body::None, Action::Status),
    newer(Method::GET, "/cluster/gateways", Body::None, Action::Fleet),
    newer(Method::GET, "/v2/authentication/me", Body::None, Action::CurrentUser),
    newer(Method::GET, "/v2/openapi.json", Body::None, Action::OpenApi),
    row(Method::POST, "/v2/process-instances", Body::Required,
        content(Kind::CreateProcessInstance, process_instances::create,
            process_instances::created)),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/cancellation", Body::Optional,
        no_content(Kind::CancelProcessInstance, process_instances::cancel)),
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
    newer(Method::POST, "/v2/documents/batch", Body::Upload,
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
    newer(Method::POST, "/v2/process-instances/{processInstanceKey}/suspension", Body::None,
        Action::Plain(plain(Kind::SuspendProcessInstance, To::Key, &[]))),
    newer(Method::POST, "/v2/process-instances/{processInstanceKey}/resumption", Body::None,
        Action::Plain(plain(Kind::ResumeProcessInstance, To::Key, &[]))),
    newer(Method::POST, "/v2/process-instances/{processInstanceKey}/business-id-assignment",
        Body::Required,
        Action::Plain(plain(Kind::AssignBusinessId, To::Key, BUSINESS_ID))),
    newer(Method::POST, "/v2/element-instances/ad-hoc-activities/{adHocSubProcessInstanceKey}/activation",
        Body::Required,
        no_content(Kind::ActivateAdHocActivities, element_instances::activate_ad_hoc)),
    newer(Method::POST, "/v2/conditionals/evaluation", Body::Required,
        content(Kind::EvaluateConditional, conditionals::evaluate, conditionals::evaluated)),
    newer(Method::POST, "/v2/expression/evaluation", Body::Required,
        asks(Kind::EvaluateExpression, To::Any, EXPRESSION, EVALUATED)),
    newer(Method::GET, "/v2/resources/{resourceKey}", Body::None,
        asks(Kind::FetchResource, To::Key, &[], A_RESOURCE)),
    newer(Method::GET, "/v2/resources/{resourceKey}/content", Body::None,
        Action::Content { binary: false }),
    newer(Method::GET, "/v2/resources/{resourceKey}/content/binary", Body::None,
        Action::Content { binary: true }),
    newer(Method::POST, "/v2/batch-operations/{batchOperationKey}/cancellation", Body::None,
        Action::Plain(plain(Kind::CancelBatchOperation, To::Any, &[]))),
    newer(Method::POST, "/v2/batch-operations/{batchOperationKey}/suspension", Body::None,
        Action::Plain(plain(Kind::SuspendBatchOperation, To::Any, &[]))),
    newer(Method::POST, "/v2/batch-operations/{batchOperationKey}/resumption", Body::None,
        Action::Plain(plain(Kind::ResumeBatchOperation, To::Any, &[]))),
    newer(Method::POST, "/v2/cluster-variables/global", Body::Required,
        variable(Kind::CreateClusterVariable, GLOBAL, VARIABLE)),
    newer(Method::PUT, "/v2/cluster-variables/global/{name}", Body::Required,
        variable(Kind::UpdateClusterVariable, GLOBAL, VALUE)),
    newer(Method::DELETE, "/v2/cluster-variables/global/{name}", Body::None,
        Action::Plain(Plain { fixed: GLOBAL, ..plain(Kind::DeleteClusterVariable, To::Any, &[]) })),
    newer(Method::POST, "/v2/cluster-variables/tenants/{tenantId}", Body::Required,
        variable(Kind::CreateClusterVariable, TENANT, VARIABLE)),
    newer(Method::PUT, "/v2/cluster-variables/tenants/{tenantId}/{name}", Body::Required,
        variable(Kind::UpdateClusterVariable, TENANT, VALUE)),
    newer(Method::DELETE, "/v2/cluster-variables/tenants/{tenantId}/{name}", Body::None,
        Action::Plain(Plain { fixed: TENANT, ..plain(Kind::DeleteClusterVariable, To::Any, &[]) })),
    newer(Method::POST, "/v2/global-task-listeners", Body::Required,
        listener(Kind::CreateGlobalListener, A_LISTENER, StatusCode::CREATED)),
    newer(Method::PUT, "/v2/global-task-listeners/{id}", Body::Required,
        listener(Kind::UpdateGlobalListener, LISTENER, StatusCode::OK)),
    newer(Method::DELETE, "/v2/global-task-listeners/{id}", Body::None,
        deletes(Kind::DeleteGlobalListener)),
    newer(Method::DELETE, "/v2/users/{username}", Body::None, deletes(Kind::DeleteUser)),
    newer(Method::POST, "/v2/groups", Body::Required, creates(Kind::CreateGroup, A_GROUP)),
    newer(Method::PUT, "/v2/groups/{groupId}", Body::Required,
        updates(Kind::UpdateGroup, NAMED, A_GROUP)),
    newer(Method::DELETE, "/v2/groups/{groupId}", Body::None, deletes(Kind::DeleteGroup)),
    newer(Method::PUT, "/v2/groups/{groupId}/users/{entityId}", Body::None,
        member(Kind::AddToGroup, USER)),
    newer(Method::DELETE, "/v2/groups/{groupId}/users/{entityId}", Body::None,
        member(Kind::RemoveFromGroup, USER)),
    newer(Method::PUT, "/v2/groups/{groupId}/clients/{entityId}", Body::None,
        member(Kind::AddToGroup, CLIENT)),
    newer(Method::DELETE, "/v2/groups/{groupId}/clients/{entityId}", Body::None,
        member(Kind::RemoveFromGroup, CLIENT)),
    newer(Method::PUT, "/v2/groups/{groupId}/mapping-rules/{entityId}", Body::None,
        member(Kind::AddToGroup, MAPPING_RULE)),
    newer(Method::DELETE, "/v2/groups/{groupId}/mapping-rules/{entityId}", Body::None,
        member(Kind::RemoveFromGroup, MAPPING_RULE)),
    newer(Method::POST, "/v2/roles", Body::Required, creates(Kind::CreateRole, A_ROLE)),
    newer(Method::PUT, "/v2/roles/{roleId}", Body::Required,
        updates(Kind::UpdateRole, NAMED, A_ROLE)),
    newer(Method::DELETE, "/v2/roles/{roleId}", Body::None, deletes(Kind::DeleteRole)),
    newer(Method::PUT, "/v2/roles/{roleId}/users/{entityId}", Body::None,
        member(Kind::AddToRole, USER)),
    newer(Method::DELETE, "/v2/roles/{roleId}/users/{entityId}", Body::None,
        member(Kind::RemoveFromRole, USER)),
    newer(Method::PUT, "/v2/roles/{roleId}/groups/{entityId}", Body::None,
        member(Kind::AddToRole, GROUP)),
    newer(Method::DELETE, "/v2/roles/{roleId}/groups/{entityId}", Body::None,
        member(Kind::RemoveFromRole, GROUP)),
    newer(Method::PUT, "/v2/roles/{roleId}/clients/{entityId}", Body::None,
        member(Kind::AddToRole, CLIENT)),
    newer(Method::DELETE, "/v2/roles/{roleId}/clients/{entityId}", Body::None,
        member(Kind::RemoveFromRole, CLIENT)),
    newer(Method::PUT, "/v2/roles/{roleId}/mapping-rules/{entityId}", Body::None,
        member(Kind::AddToRole, MAPPING_RULE)),
    newer(Method::DELETE, "/v2/roles/{roleId}/mapping-rules/{entityId}", Body::None,
        member(Kind::RemoveFromRole, MAPPING_RULE)),
    newer(Method::POST, "/v2/tenants", Body::Required, creates(Kind::CreateTenant, A_TENANT)),
    newer(Method::PUT, "/v2/tenants/{tenantId}", Body::Required,
        updates(Kind::UpdateTenant, NAMED, A_TENANT)),
    newer(Method::DELETE, "/v2/tenants/{tenantId}", Body::None, deletes(Kind::DeleteTenant)),
    newer(Method::PUT, "/v2/tenants/{tenantId}/users/{entityId}", Body::None,
        member(Kind::AddToTenant, USER)),
    newer(Method::DELETE, "/v2/tenants/{tenantId}/users/{entityId}", Body::None,
        member(Kind::RemoveFromTenant, USER)),
    newer(Method::PUT, "/v2/tenants/{tenantId}/groups/{entityId}", Body::None,
        member(Kind::AddToTenant, GROUP)),
    newer(Method::DELETE, "/v2/tenants/{tenantId}/groups/{entityId}", Body::None,
        member(Kind::RemoveFromTenant, GROUP)),
    newer(Method::PUT, "/v2/tenants/{tenantId}/roles/{entityId}", Body::None,
        member(Kind::AddToTenant, ROLE)),
    newer(Method::DELETE, "/v2/tenants/{tenantId}/roles/{entityId}", Body::None,
        member(Kind::RemoveFromTenant, ROLE)),
    newer(Method::PUT, "/v2/tenants/{tenantId}/clients/{entityId}", Body::None,
        member(Kind::AddToTenant, CLIENT)),
    newer(Method::DELETE, "/v2/tenants/{tenantId}/clients/{entityId}", Body::None,
        member(Kind::RemoveFromTenant, CLIENT)),
    newer(Method::PUT, "/v2/tenants/{tenantId}/mapping-rules/{entityId}", Body::None,
        member(Kind::AddToTenant, MAPPING_RULE)),
    newer(Method::DELETE, "/v2/tenants/{tenantId}/mapping-rules/{entityId}", Body::None,
        member(Kind::RemoveFromTenant, MAPPING_RULE)),
    newer(Method::POST, "/v2/mapping-rules", Body::Required,
        creates(Kind::CreateMappingRule, A_RULE)),
    newer(Method::PUT, "/v2/mapping-rules/{mappingRuleId}", Body::Required,
        updates(Kind::UpdateMappingRule, RULE, A_RULE)),
    newer(Method::DELETE, "/v2/mapping-rules/{mappingRuleId}", Body::None,
        deletes(Kind::DeleteMappingRule)),
    newer(Method::POST, "/v2/authorizations", Body::Required,
        content(Kind::CreateAuthorization, authorizations::create, authorizations::created)),
    newer(Method::PUT, "/v2/authorizations/{ownerKey}", Body::Required,
        no_content(Kind::UpdateAuthorization, authorizations::update)),
    newer(Method::DELETE, "/v2/authorizations/{ownerKey}", Body::None,
        no_content(Kind::DeleteAuthorization, authorizations::delete)),
];

#[cfg(test)]
mod tests;
