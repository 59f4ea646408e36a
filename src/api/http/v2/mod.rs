//! The resources of `/v2`, one file each, and the table of all endpoints.

use actix_web::http::Method;

use super::documents::metadata::LinkRequest;
use super::endpoint::{
    Action, Body, DocumentAction, Endpoint, Handler, PageAction, Translate, WriteResponse,
};
use super::json::FromJson as _;
use super::openapi::description::{Description, doc};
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
pub(super) mod job_types;
pub(super) mod jobs;
mod listeners;
mod messages;
mod process_instances;
pub(super) mod resources;
mod signals;
pub(super) mod status;
pub(super) mod topology;
mod user_tasks;

/// An endpoint that 8.6 has.
const fn row(
    method: Method,
    path: &'static str,
    body: Body,
    handler: Handler,
    doc: Description,
) -> Endpoint {
    Endpoint { method, path, body, handler, after_8_6: false, description: Some(doc) }
}

/// An endpoint that 8.6 does not have, and that `compatibility.exact` therefore hides.
const fn extra(
    method: Method,
    path: &'static str,
    body: Body,
    handler: Handler,
    doc: Description,
) -> Endpoint {
    Endpoint { method, path, body, handler, after_8_6: true, description: Some(doc) }
}

const fn action(action: Action) -> Handler {
    Handler::Action(action)
}

const fn everywhere(kind: Kind, translate: Translate) -> Handler {
    action(Action::EveryPartition { kind, translate })
}

const fn documents(action: DocumentAction) -> Handler {
    Handler::Documents(action)
}

const fn no_content(kind: Kind, translate: Translate) -> Handler {
    action(Action::Command { kind, translate, respond: None })
}

const fn content(kind: Kind, translate: Translate, respond: WriteResponse) -> Handler {
    action(Action::Command { kind, translate, respond: Some(respond) })
}

/// A command whose record has only the key in the path.
const fn batch_operation(kind: Kind) -> Handler {
    Handler::plain(Plain::new(kind, Target::Any))
}

/// Every endpoint that beegate serves itself (rest-v2 §5, §7), with its OpenAPI description.
#[rustfmt::skip]
pub(super) static ENDPOINTS: &[Endpoint] = &[
    row(Method::GET, "/v2/topology", Body::None, action(Action::Topology),
        doc("getTopology", "Get the brokers, their partitions and the leaders.").tag("cluster")
            .returns("Topology").outcome("The cluster as this gateway sees it.")),
    row(Method::GET, "/v1/topology", Body::None, action(Action::Topology),
        doc("getTopologyV1", "Get the topology (deprecated path).").tag("cluster")
            .returns("Topology").outcome("The cluster as this gateway sees it.")),
    row(Method::GET, "/v2/license", Body::None, action(Action::License),
        doc("getLicense", "Get the licence.").tag("cluster").returns("License")
            .outcome("beegate has no licence to report.")),
    extra(Method::GET, "/v2/status", Body::None, action(Action::Status),
        doc("getStatus", "Check whether the cluster can process commands.").tag("cluster")
            .outcome("Some partition has a healthy leader.")),
    extra(Method::GET, "/cluster/v2/status", Body::None, action(Action::ClusterStatus),
        doc("getClusterStatus", "Check whether the physical tenants can process commands.")
            .tag("cluster").returns("ClusterStatus")
            .outcome("All of them can (HEALTHY), or some (DEGRADED).")),
    extra(Method::GET, "/cluster/gateways", Body::None, action(Action::Fleet),
        doc("getGateways",
            "List the gateways of the fleet and the preferred gateway for each partition.")
            .tag("cluster")
            .details("Without a fleet, only this gateway is listed. Behind a load balancer \
                (`fleet.internal_load_balancing` off), only the advertised listener is.")
            .query(&["client", "rack", "format"]).returns("Gateways")
            .outcome("The fleet as this gateway sees it.")),
    extra(Method::POST, "/v2/job-types/status", Body::Required, action(Action::JobTypes),
        doc("getJobTypeStatus",
            "Get the state of these job types for a tenant, and the likely cause of a problem.")
            .tag("jobs").takes("JobTypes").returns("JobTypeStatuses")
            .outcome("The status of each type that the caller may work on, in the whole fleet.")),
    extra(Method::GET, "/v2/process-instances/{processInstanceKey}/attempts", Body::None,
        Handler::Attempts,
        doc("getProcessInstanceAttempts", "List the attempts at the jobs of an instance.")
            .tag("process instances").returns("Attempts")
            .outcome("The attempts that the gateways of the fleet have recorded.")),
    extra(Method::GET, "/v2/authentication/me", Body::None, action(Action::CurrentUser),
        doc("getAuthentication", "Get the current user.").tag("cluster").returns("Myself")
            .outcome("The caller; `anonymous` without authentication.")),
    extra(Method::GET, "/v2/openapi.json", Body::None, Handler::OpenApi,
        doc("getOpenApi", "Get this document.").tag("cluster").returns("Anything")
            .outcome("The OpenAPI document.")),
    extra(Method::POST, "/page/markdown", Body::Required, action(Action::Markdown),
        doc("convertMarkdown",
            "Convert the Markdown of a form to HTML, for the web page. The result is not \
                sanitised.").tag("cluster").takes("Markdown").returns("Html")),
    extra(Method::POST, "/page/spellings", Body::Required, action(Action::Spellings),
        doc("spellValue", "List the forms in which a broker may store a value that a user has typed.")
            .tag("page").takes("TypedValue").returns("Spellings")),
    extra(Method::POST, "/page/instances/{processInstanceKey}/nodes", Body::Required,
        Handler::Page(PageAction::Tree),
        doc("searchTree", "Build the tree of an instance, with the times of its tasks.")
            .tag("page").takes("TreeOptions").returns("Tree")),
    extra(Method::POST, "/page/instances/{processInstanceKey}/migration-plan", Body::Required,
        Handler::Page(PageAction::PlanMigration),
        doc("planMigration", "Map the elements of an instance to those of another version.")
            .tag("page").takes("MigrationOptions").returns("MigrationPlan")),
    extra(Method::GET, "/page/instances/{processInstanceKey}/rerun-plan", Body::None,
        Handler::Page(PageAction::PlanRerun),
        doc("planRerun", "Get the newest version, and the variables that an instance started with.")
            .tag("page").returns("RerunPlan")),
    extra(Method::POST, "/page/incidents/{incidentKey}/resolution", Body::Optional,
        Handler::Page(PageAction::Resolve),
        doc("retryIncident", "Resolve an incident, and give its job a retry if it has none.")
            .tag("page").takes("ResolutionOptions").returns("ResolutionOutcome")),
    extra(Method::POST, "/page/jobs/{jobKey}/answer", Body::Required,
        Handler::Page(PageAction::Answer),
        doc("answerJob", "End a job in place of its connector or agent.")
            .tag("page").takes("Answer").returns("AnswerOutcome")),
    row(Method::POST, "/v2/process-instances", Body::Required,
        content(Kind::CreateProcessInstance, process_instances::create,
            process_instances::created),
        doc("createProcessInstance", "Create an instance, and optionally await its completion.")
            .tag("process instances")
            .reads("CreateProcessInstance", process_instances::CreateRequest::schema)
            .returns("CreatedProcessInstance")
            .outcome("The instance was created or, with awaitCompletion, has completed.")),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/cancellation", Body::Optional,
        no_content(Kind::CancelProcessInstance, process_instances::change_state),
        doc("cancelProcessInstance", "Cancel an instance.").tag("process instances")
            .reads("Reference", process_instances::ChangeStateRequest::schema)),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/migration", Body::Required,
        no_content(Kind::MigrateProcessInstance, process_instances::migrate),
        doc("migrateProcessInstance", "Migrate an instance to another process definition.")
            .tag("process instances")
            .reads("MigrateProcessInstance", process_instances::MigrateRequest::schema)),
    row(Method::POST, "/v2/process-instances/{processInstanceKey}/modification", Body::Required,
        no_content(Kind::ModifyProcessInstance, process_instances::modify),
        doc("modifyProcessInstance", "Activate and terminate elements of an instance.")
            .tag("process instances")
            .reads("ModifyProcessInstance", process_instances::ModifyRequest::schema)),
    row(Method::POST, "/v2/deployments", Body::Multipart,
        content(Kind::Deploy, deployments::deploy, deployments::deployed),
        doc("createDeployment", "Deploy processes, decisions and forms.").tag("resources")
            .takes("Deployment").returns("Deployed").outcome("The deployed resources.")),
    row(Method::POST, "/v2/resources/{resourceKey}/deletion", Body::Optional,
        action(Action::CommandOf89 {
            kind: Kind::DeleteResource,
            translate: resources::delete,
            respond: resources::deleted,
        }),
        doc("deleteResource", "Delete a deployed resource.")
            .reads("DeleteResource", resources::DeleteRequest::schema)
            .returns("DeletedResource")
            .outcome("Done. Clients of 8.9 and later get this response.")),
    row(Method::POST, "/v2/jobs/activation", Body::Required, action(Action::ActivateJobs),
        doc("activateJobs", "Activate jobs, waiting for them if none are available.")
            .reads("ActivateJobs", jobs::ActivateRequest::schema).returns("ActivatedJobs")
            .outcome("The activated jobs; empty if none became available in time.")),
    row(Method::POST, "/v2/jobs/{jobKey}/completion", Body::Optional,
        no_content(Kind::CompleteJob, jobs::complete),
        doc("completeJob", "Complete a job.").reads("CompleteJob", jobs::CompleteRequest::schema)),
    row(Method::POST, "/v2/jobs/{jobKey}/failure", Body::Optional,
        no_content(Kind::FailJob, jobs::fail),
        doc("failJob", "Fail a job.").reads("FailJob", jobs::FailRequest::schema)),
    row(Method::POST, "/v2/jobs/{jobKey}/error", Body::Required,
        no_content(Kind::ThrowError, jobs::throw_error),
        doc("throwJobError", "Throw a BPMN error for a job.")
            .reads("ThrowError", jobs::ErrorRequest::schema)),
    row(Method::PATCH, "/v2/jobs/{jobKey}", Body::Required,
        no_content(Kind::UpdateJob, jobs::update),
        doc("updateJob", "Update the retries, timeout or priority of a job.")
            .reads("UpdateJob", jobs::UpdateRequest::schema)),
    row(Method::POST, "/v2/messages/publication", Body::Required,
        content(Kind::PublishMessage, messages::publish, messages::published),
        doc("publishMessage", "Publish a message for asynchronous correlation.")
            .reads("PublishMessage", messages::PublishRequest::schema).returns("PublishedMessage")
            .outcome("It was published.")),
    row(Method::POST, "/v2/messages/correlation", Body::Required,
        content(Kind::CorrelateMessage, messages::correlate, messages::correlated),
        doc("correlateMessage", "Correlate a message synchronously.")
            .reads("CorrelateMessage", messages::CorrelateRequest::schema)
            .returns("CorrelatedMessage").outcome("It was correlated.")),
    row(Method::POST, "/v2/signals/broadcast", Body::Required,
        content(Kind::BroadcastSignal, signals::broadcast, signals::broadcasted),
        doc("broadcastSignal", "Broadcast a signal.").tag("messages")
            .reads("BroadcastSignal", signals::BroadcastRequest::schema)
            .returns("BroadcastedSignal").outcome("It was broadcast.")),
    row(Method::POST, "/v2/decision-definitions/evaluation", Body::Required,
        content(Kind::EvaluateDecision, decisions::evaluate, decisions::evaluated),
        doc("evaluateDecision", "Evaluate a decision.").tag("decisions")
            .reads("EvaluateDecision", decisions::EvaluateRequest::schema)
            .returns("EvaluatedDecision").outcome("The result, even if the evaluation failed.")),
    row(Method::POST, "/v2/incidents/{incidentKey}/resolution", Body::OptionalSince88,
        no_content(Kind::ResolveIncident, incidents::resolve),
        doc("resolveIncident", "Resolve an incident.")
            .reads("Reference", process_instances::ChangeStateRequest::schema)),
    row(Method::PUT, "/v2/element-instances/{elementInstanceKey}/variables", Body::Required,
        no_content(Kind::SetVariables, element_instances::set_variables),
        doc("setVariables", "Set variables of an element instance.").tag("process instances")
            .reads("SetVariables", element_instances::SetVariablesRequest::schema)),
    row(Method::POST, "/v2/user-tasks/{userTaskKey}/completion", Body::Optional,
        no_content(Kind::CompleteUserTask, user_tasks::complete),
        doc("completeUserTask", "Complete a user task.").tag("user tasks")
            .reads("CompleteUserTask", user_tasks::CompleteRequest::schema)),
    row(Method::POST, "/v2/user-tasks/{userTaskKey}/assignment", Body::Required,
        no_content(Kind::AssignUserTask, user_tasks::assign),
        doc("assignUserTask", "Assign a user task.").tag("user tasks")
            .reads("AssignUserTask", user_tasks::AssignRequest::schema)),
    row(Method::DELETE, "/v2/user-tasks/{userTaskKey}/assignee", Body::None,
        no_content(Kind::AssignUserTask, user_tasks::unassign),
        doc("unassignUserTask", "Unassign a user task.").tag("user tasks")),
    row(Method::PATCH, "/v2/user-tasks/{userTaskKey}", Body::Optional,
        no_content(Kind::UpdateUserTask, user_tasks::update),
        doc("updateUserTask", "Update a user task.").tag("user tasks")
            .reads("UpdateUserTask", user_tasks::UpdateRequest::schema)),
    row(Method::POST, "/v1/user-tasks/{userTaskKey}/completion", Body::Optional,
        no_content(Kind::CompleteUserTask, user_tasks::complete),
        doc("completeUserTaskV1", "Complete a user task (deprecated path).").tag("user tasks")
            .reads("CompleteUserTask", user_tasks::CompleteRequest::schema)),
    row(Method::POST, "/v1/user-tasks/{userTaskKey}/assignment", Body::Required,
        no_content(Kind::AssignUserTask, user_tasks::assign),
        doc("assignUserTaskV1", "Assign a user task (deprecated path).").tag("user tasks")
            .reads("AssignUserTask", user_tasks::AssignRequest::schema)),
    row(Method::DELETE, "/v1/user-tasks/{userTaskKey}/assignee", Body::None,
        no_content(Kind::AssignUserTask, user_tasks::unassign),
        doc("unassignUserTaskV1", "Unassign a user task (deprecated path).").tag("user tasks")),
    row(Method::PATCH, "/v1/user-tasks/{userTaskKey}", Body::Optional,
        no_content(Kind::UpdateUserTask, user_tasks::update),
        doc("updateUserTaskV1", "Update a user task (deprecated path).").tag("user tasks")
            .reads("UpdateUserTask", user_tasks::UpdateRequest::schema)),
    row(Method::PUT, "/v2/clock", Body::Required, everywhere(Kind::PinClock, clock::pin),
        doc("pinClock", "Pin the brokers' clocks to a time.")
            .details("The command goes to every partition; the JVM gateway sends it to one.")
            .reads("PinClock", clock::PinRequest::schema)),
    row(Method::POST, "/v2/clock/reset", Body::None, everywhere(Kind::ResetClock, clock::reset),
        doc("resetClock", "Reset the brokers' clocks to the system time.")
            .details("The command goes to every partition; the JVM gateway sends it to one.")),
    row(Method::POST, "/v2/documents", Body::Upload, documents(DocumentAction::Create),
        doc("createDocument", "Store a document.").query(&["storeId", "documentId"])
            .takes("CreateDocument").returns("DocumentReference").outcome("It was stored.")),
    extra(Method::POST, "/v2/documents/batch", Body::Upload,
        documents(DocumentAction::CreateBatch),
        doc("createDocuments", "Store several documents.").query(&["storeId"])
            .takes("CreateDocuments").returns("DocumentBatch").outcome("All were stored.")),
    row(Method::GET, "/v2/documents/{documentId}", Body::None, documents(DocumentAction::Read),
        doc("getDocument", "The content of a document.").query(&["storeId", "contentHash"])
            .returns("Content").outcome("The content, regardless of its media type.")),
    row(Method::DELETE, "/v2/documents/{documentId}", Body::None,
        documents(DocumentAction::Delete),
        doc("deleteDocument", "Delete a document.").query(&["storeId"])),
    row(Method::POST, "/v2/documents/{documentId}/links", Body::Required,
        documents(DocumentAction::Link),
        doc("linkDocument",
            "Create a link to a document. beegate's own stores do not support links.")
            .query(&["storeId"]).reads("LinkDocument", LinkRequest::schema)),
    row(Method::POST, "/v2/users", Body::Required,
        action(Action::Refuse("User creation is not yet implemented")),
        doc("createUser", "Create a user. Not supported by beegate itself, as in 8.6.")
            .takes("Anything")),
    row(Method::POST, "/v2/authorizations/{ownerKey}", Body::Required,
        action(Action::Refuse("Authorization patching is not yet implemented")),
        doc("patchAuthorization", "Patch authorizations. Not supported, as in 8.6.").tag("users")
            .takes("Anything")),
    extra(Method::POST, "/v2/process-instances/{processInstanceKey}/suspension", Body::Optional,
        no_content(Kind::SuspendProcessInstance, process_instances::change_state),
        doc("suspendProcessInstance", "Suspend a process instance.")
            .reads("Reference", process_instances::ChangeStateRequest::schema)),
    extra(Method::POST, "/v2/process-instances/{processInstanceKey}/resumption", Body::Optional,
        no_content(Kind::ResumeProcessInstance, process_instances::change_state),
        doc("resumeProcessInstance", "Resume a process instance.")
            .reads("Reference", process_instances::ChangeStateRequest::schema)),
    extra(Method::POST, "/v2/process-instances/{processInstanceKey}/business-id-assignment",
        Body::Required,
        no_content(Kind::AssignBusinessId, process_instances::assign_business_id),
        doc("assignBusinessId", "Assign a business id to a process instance.")
            .reads("AssignBusinessId", process_instances::AssignBusinessIdRequest::schema)),
    extra(Method::POST, "/v2/element-instances/ad-hoc-activities/{adHocSubProcessInstanceKey}/activation",
        Body::Required,
        no_content(Kind::ActivateAdHocActivities, element_instances::activate_ad_hoc),
        doc("activateAdHocActivities", "Activate elements of an ad-hoc sub-process.")
            .reads("ActivateAdHocActivities", element_instances::ActivateRequest::schema)),
    extra(Method::POST, "/v2/conditionals/evaluation", Body::Required,
        content(Kind::EvaluateConditional, conditionals::evaluate, conditionals::evaluated),
        doc("evaluateConditional", "Evaluate root-level conditional start events.")
            .reads("EvaluateConditional", conditionals::EvaluateRequest::schema)
            .returns("EvaluatedConditional")),
    extra(Method::POST, "/v2/expression/evaluation", Body::Required,
        content(Kind::EvaluateExpression, expressions::evaluate, expressions::evaluated),
        doc("evaluateExpression", "Evaluate a FEEL expression.")
            .reads("EvaluateExpression", expressions::EvaluateRequest::schema)
            .returns("EvaluatedExpression")),
    extra(Method::POST, "/v2/timers/{timerKey}/trigger", Body::None,
        Handler::plain(Plain::new(Kind::TriggerTimer, Target::Key)),
        doc("triggerTimer", "Fire one timer before it is due (embedded broker only).")
            .tag("clock")),
    extra(Method::GET, "/v2/resources/{resourceKey}", Body::None, resources::GET,
        doc("fetchResource", "Get the metadata of a deployed resource.").returns("Resource")),
    extra(Method::GET, "/v2/resources/{resourceKey}/content", Body::None,
        action(Action::Content { binary: false }),
        doc("getResourceContent", "Get a deployed RPA script.").returns("Content")
            .outcome("The script.")),
    extra(Method::GET, "/v2/resources/{resourceKey}/content/binary", Body::None,
        action(Action::Content { binary: true }),
        doc("getResourceContentBinary", "Get the content of a deployed resource.")
            .returns("Content").outcome("The content, regardless of its media type.")),
    extra(Method::POST, "/v2/batch-operations/{batchOperationKey}/cancellation", Body::None,
        batch_operation(Kind::CancelBatchOperation),
        doc("cancelBatchOperation", "Cancel a batch operation.")),
    extra(Method::POST, "/v2/batch-operations/{batchOperationKey}/suspension", Body::None,
        batch_operation(Kind::SuspendBatchOperation),
        doc("suspendBatchOperation", "Suspend a batch operation.")),
    extra(Method::POST, "/v2/batch-operations/{batchOperationKey}/resumption", Body::None,
        batch_operation(Kind::ResumeBatchOperation),
        doc("resumeBatchOperation", "Resume a batch operation.")),
    extra(Method::POST, "/v2/cluster-variables/global", Body::Required,
        content(Kind::CreateClusterVariable, cluster_variables::create,
            cluster_variables::written),
        doc("createClusterVariable", "Create a global cluster variable.")
            .reads("CreateClusterVariable", cluster_variables::WriteRequest::schema)
            .returns("ClusterVariable")),
    extra(Method::PUT, "/v2/cluster-variables/global/{name}", Body::Required,
        content(Kind::UpdateClusterVariable, cluster_variables::update,
            cluster_variables::written),
        doc("updateClusterVariable", "Update a global cluster variable.")
            .reads("ChangeClusterVariable", cluster_variables::update_schema)
            .returns("ClusterVariable")),
    extra(Method::DELETE, "/v2/cluster-variables/global/{name}", Body::None,
        no_content(Kind::DeleteClusterVariable, cluster_variables::delete),
        doc("deleteClusterVariable", "Delete a global cluster variable.")),
    extra(Method::POST, "/v2/cluster-variables/tenants/{tenantId}", Body::Required,
        content(Kind::CreateClusterVariable, cluster_variables::create,
            cluster_variables::written),
        doc("createClusterVariableOfTenant", "Create a tenant's cluster variable.")
            .reads("CreateClusterVariable", cluster_variables::WriteRequest::schema)
            .returns("ClusterVariable")),
    extra(Method::PUT, "/v2/cluster-variables/tenants/{tenantId}/{name}", Body::Required,
        content(Kind::UpdateClusterVariable, cluster_variables::update,
            cluster_variables::written),
        doc("updateClusterVariableOfTenant", "Update a tenant's cluster variable.")
            .reads("ChangeClusterVariable", cluster_variables::update_schema)
            .returns("ClusterVariable")),
    extra(Method::DELETE, "/v2/cluster-variables/tenants/{tenantId}/{name}", Body::None,
        no_content(Kind::DeleteClusterVariable, cluster_variables::delete),
        doc("deleteClusterVariableOfTenant", "Delete a tenant's cluster variable.")),
    extra(Method::POST, "/v2/global-task-listeners", Body::Required, listeners::CREATE,
        doc("createGlobalListener", "Create a global task listener.")
            .takes("GlobalListener").returns("GlobalListener")),
    extra(Method::PUT, "/v2/global-task-listeners/{id}", Body::Required, listeners::UPDATE,
        doc("updateGlobalListener", "Update a global task listener.")
            .takes("ChangeGlobalListener").returns("GlobalListener")),
    extra(Method::DELETE, "/v2/global-task-listeners/{id}", Body::None, listeners::DELETE,
        doc("deleteGlobalListener", "Delete a global task listener.")),
    extra(Method::DELETE, "/v2/users/{username}", Body::None, identity::delete(Kind::DeleteUser),
        doc("deleteUser", "Delete a user.")),
    extra(Method::POST, "/v2/groups", Body::Required,
        identity::create(Kind::CreateGroup, identity::GROUP),
        doc("createGroup", "Create a group.").takes("Group").returns("Group")),
    extra(Method::PUT, "/v2/groups/{groupId}", Body::Required,
        identity::update(Kind::UpdateGroup, identity::GROUP),
        doc("updateGroup", "Update a group.").takes("Named").returns("Group")),
    extra(Method::DELETE, "/v2/groups/{groupId}", Body::None, identity::delete(Kind::DeleteGroup),
        doc("deleteGroup", "Delete a group.")),
    extra(Method::PUT, "/v2/groups/{groupId}/users/{entityId}", Body::None,
        identity::member(Kind::AddToGroup, identity::GROUP_USERS),
        doc("addUserToGroup", "Add a user to a group.")),
    extra(Method::DELETE, "/v2/groups/{groupId}/users/{entityId}", Body::None,
        identity::member(Kind::RemoveFromGroup, identity::GROUP_USERS),
        doc("removeUserFromGroup", "Remove a user from a group.")),
    extra(Method::PUT, "/v2/groups/{groupId}/clients/{entityId}", Body::None,
        identity::member(Kind::AddToGroup, identity::GROUP_CLIENTS),
        doc("addClientToGroup", "Add a client to a group.")),
    extra(Method::DELETE, "/v2/groups/{groupId}/clients/{entityId}", Body::None,
        identity::member(Kind::RemoveFromGroup, identity::GROUP_CLIENTS),
        doc("removeClientFromGroup", "Remove a client from a group.")),
    extra(Method::PUT, "/v2/groups/{groupId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::AddToGroup, identity::GROUP_RULES),
        doc("addMappingRuleToGroup", "Add a mapping rule to a group.")),
    extra(Method::DELETE, "/v2/groups/{groupId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::RemoveFromGroup, identity::GROUP_RULES),
        doc("removeMappingRuleFromGroup", "Remove a mapping rule from a group.")),
    extra(Method::POST, "/v2/roles", Body::Required,
        identity::create(Kind::CreateRole, identity::ROLE),
        doc("createRole", "Create a role.").takes("Role").returns("Role")),
    extra(Method::PUT, "/v2/roles/{roleId}", Body::Required,
        identity::update(Kind::UpdateRole, identity::ROLE),
        doc("updateRole", "Update a role.").takes("Named").returns("Role")),
    extra(Method::DELETE, "/v2/roles/{roleId}", Body::None, identity::delete(Kind::DeleteRole),
        doc("deleteRole", "Delete a role.")),
    extra(Method::PUT, "/v2/roles/{roleId}/users/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_USERS),
        doc("addUserToRole", "Add a user to a role.")),
    extra(Method::DELETE, "/v2/roles/{roleId}/users/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_USERS),
        doc("removeUserFromRole", "Remove a user from a role.")),
    extra(Method::PUT, "/v2/roles/{roleId}/groups/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_GROUPS),
        doc("addGroupToRole", "Add a group to a role.")),
    extra(Method::DELETE, "/v2/roles/{roleId}/groups/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_GROUPS),
        doc("removeGroupFromRole", "Remove a group from a role.")),
    extra(Method::PUT, "/v2/roles/{roleId}/clients/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_CLIENTS),
        doc("addClientToRole", "Add a client to a role.")),
    extra(Method::DELETE, "/v2/roles/{roleId}/clients/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_CLIENTS),
        doc("removeClientFromRole", "Remove a client from a role.")),
    extra(Method::PUT, "/v2/roles/{roleId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::AddToRole, identity::ROLE_RULES),
        doc("addMappingRuleToRole", "Add a mapping rule to a role.")),
    extra(Method::DELETE, "/v2/roles/{roleId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::RemoveFromRole, identity::ROLE_RULES),
        doc("removeMappingRuleFromRole", "Remove a mapping rule from a role.")),
    extra(Method::POST, "/v2/tenants", Body::Required,
        identity::create(Kind::CreateTenant, identity::TENANT),
        doc("createTenant", "Create a tenant.").takes("Tenant").returns("Tenant")),
    extra(Method::PUT, "/v2/tenants/{tenantId}", Body::Required,
        identity::update(Kind::UpdateTenant, identity::TENANT),
        doc("updateTenant", "Update a tenant.").takes("Named").returns("Tenant")),
    extra(Method::DELETE, "/v2/tenants/{tenantId}", Body::None,
        identity::delete(Kind::DeleteTenant),
        doc("deleteTenant", "Delete a tenant.")),
    extra(Method::PUT, "/v2/tenants/{tenantId}/users/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_USERS),
        doc("addUserToTenant", "Add a user to a tenant.")),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/users/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_USERS),
        doc("removeUserFromTenant", "Remove a user from a tenant.")),
    extra(Method::PUT, "/v2/tenants/{tenantId}/groups/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_GROUPS),
        doc("addGroupToTenant", "Add a group to a tenant.")),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/groups/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_GROUPS),
        doc("removeGroupFromTenant", "Remove a group from a tenant.")),
    extra(Method::PUT, "/v2/tenants/{tenantId}/roles/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_ROLES),
        doc("addRoleToTenant", "Add a role to a tenant.")),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/roles/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_ROLES),
        doc("removeRoleFromTenant", "Remove a role from a tenant.")),
    extra(Method::PUT, "/v2/tenants/{tenantId}/clients/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_CLIENTS),
        doc("addClientToTenant", "Add a client to a tenant.")),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/clients/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_CLIENTS),
        doc("removeClientFromTenant", "Remove a client from a tenant.")),
    extra(Method::PUT, "/v2/tenants/{tenantId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::AddToTenant, identity::TENANT_RULES),
        doc("addMappingRuleToTenant", "Add a mapping rule to a tenant.")),
    extra(Method::DELETE, "/v2/tenants/{tenantId}/mapping-rules/{entityId}", Body::None,
        identity::member(Kind::RemoveFromTenant, identity::TENANT_RULES),
        doc("removeMappingRuleFromTenant", "Remove a mapping rule from a tenant.")),
    extra(Method::POST, "/v2/mapping-rules", Body::Required,
        identity::create(Kind::CreateMappingRule, identity::MAPPING_RULE),
        doc("createMappingRule", "Create a mapping rule.").takes("MappingRule")
            .returns("MappingRule")),
    extra(Method::PUT, "/v2/mapping-rules/{mappingRuleId}", Body::Required,
        identity::update(Kind::UpdateMappingRule, identity::MAPPING_RULE),
        doc("updateMappingRule", "Update a mapping rule.").takes("ChangeMappingRule")
            .returns("MappingRule")),
    extra(Method::DELETE, "/v2/mapping-rules/{mappingRuleId}", Body::None,
        identity::delete(Kind::DeleteMappingRule),
        doc("deleteMappingRule", "Delete a mapping rule.")),
    extra(Method::POST, "/v2/authorizations", Body::Required,
        action(Action::Create {
            kind: Kind::CreateAuthorization,
            translate: authorizations::create,
            respond: authorizations::created,
        }),
        doc("createAuthorization", "Create an authorization.")
            .reads("Authorization", authorizations::AuthorizationRequest::schema)
            .returns("CreatedAuthorization")),
    extra(Method::PUT, "/v2/authorizations/{ownerKey}", Body::Required,
        no_content(Kind::UpdateAuthorization, authorizations::update),
        doc("updateAuthorization", "Update an authorization.")
            .reads("Authorization", authorizations::AuthorizationRequest::schema)),
    extra(Method::DELETE, "/v2/authorizations/{ownerKey}", Body::None,
        no_content(Kind::DeleteAuthorization, authorizations::delete),
        doc("deleteAuthorization", "Delete an authorization.")),
];

#[cfg(test)]
mod tests;
