//! The check that every command passes before it is executed: its tenant and its permission.
//!
//! Processors check neither. The permissions are those of Camunda 8.10.
//! If the caller lacks both, the permission is reported. Signals, correlations and conditions
//! report the tenant.

mod user_task;

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{conditional, creation, decision};
use crate::api::CommandInput;
use crate::api::access::{Access, CREATE_INSTANCE, Permission, UPDATE_INSTANCE};
use crate::element;
use crate::execution::transaction::Transaction;
use crate::state::{Address, Definition, ResourceKind};
use crate::trigger::signal;
use beegate_model::{CommandKind as Kind, DEFAULT_TENANT, Key, RejectionType};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{
    ConditionalEvaluationRecord, DecisionEvaluationRecord, JobBatchRecord, JobTenants,
    ProcessInstanceCreationRecord, Record as _,
};

/// The reason why a command is not executed.
#[derive(Debug)]
pub enum Denial {
    /// It addresses something that does not exist, or belongs to another tenant.
    NotFound,
    /// Its record is malformed.
    Unreadable(DecodeError),
    /// The caller lacks a tenant or a permission.
    Rejected(RejectionType, String),
}

impl From<DecodeError> for Denial {
    fn from(error: DecodeError) -> Self {
        Self::Unreadable(error)
    }
}

type Checked = Result<(), Denial>;

/// Checks that the caller of a command may execute it.
pub fn check(tx: &Transaction<'_>, kind: Kind, command: &CommandInput) -> Checked {
    if command.access.is_unrestricted() {
        return Ok(());
    }
    let CommandInput { access, value, key, .. } = command;
    let it = Check { tx, access, value, key: *key };
    let process = Permission::process;
    match kind {
        Kind::Deploy => it.creates(Permission::new("RESOURCE", "CREATE"), ""),
        Kind::FetchResource => it.resource(it.key, |_| "READ"),
        Kind::DeleteResource => it.resource(it.key_in("resourceKey")?, deletion),
        Kind::CreateProcessInstance | Kind::CreateProcessInstanceWithResult => it.creation(),
        Kind::CancelProcessInstance => it.element(it.key, process("CANCEL_PROCESS_INSTANCE")),
        Kind::SuspendProcessInstance | Kind::ResumeProcessInstance => {
            it.element(it.key, process("SUSPEND_PROCESS_INSTANCE"))
        }
        Kind::ModifyProcessInstance => {
            it.element(it.key_in("processInstanceKey")?, process("MODIFY_PROCESS_INSTANCE"))
        }
        Kind::MigrateProcessInstance => it.migration(),
        Kind::AssignBusinessId => it.element(it.key, UPDATE_INSTANCE),
        Kind::SetVariables => it.element(it.key_in("scopeKey")?, UPDATE_INSTANCE),
        Kind::ActivateAdHocActivities => {
            it.element(it.key_in("adHocSubProcessInstanceKey")?, UPDATE_INSTANCE)
        }
        Kind::ResolveIncident => {
            let incident = tx.state.incidents.get(it.key).ok_or(Denial::NotFound)?;
            it.element(incident.element_instance, UPDATE_INSTANCE)
        }
        Kind::TriggerTimer => it.timer(),
        Kind::ActivateJobs => it.activation(),
        Kind::CompleteJob
        | Kind::FailJob
        | Kind::ThrowError
        | Kind::UpdateJobRetries
        | Kind::UpdateJobTimeout
        | Kind::UpdateJob => {
            let job = tx.state.jobs.get(it.key).ok_or(Denial::NotFound)?;
            it.process(&job.definition, UPDATE_INSTANCE)
        }
        Kind::AssignUserTask
        | Kind::ClaimUserTask
        | Kind::UpdateUserTask
        | Kind::CompleteUserTask => it.user_task(kind),
        Kind::PublishMessage => it.creates(Permission::new("MESSAGE", "CREATE"), it.text("name")?),
        Kind::CorrelateMessage => it.correlation(),
        Kind::BroadcastSignal => it.broadcast(),
        Kind::EvaluateConditional => it.conditional(),
        Kind::EvaluateDecision => it.decision(),
        Kind::EvaluateExpression => it.expression(),
        Kind::PinClock | Kind::ResetClock => it.require(Permission::new("SYSTEM", "UPDATE"), ""),
        Kind::CancelBatchOperation | Kind::SuspendBatchOperation | Kind::ResumeBatchOperation => {
            it.require(Permission::new("BATCH", "UPDATE"), "")
        }
        Kind::CreateClusterVariable | Kind::UpdateClusterVariable | Kind::DeleteClusterVariable => {
            it.cluster_variable(kind.intent_name())
        }
        other => it.directory(other),
    }
}

/// The permission to delete a resource; `None` is a process.
const fn deletion(kind: Option<ResourceKind>) -> &'static str {
    match kind {
        None => "DELETE_PROCESS",
        Some(ResourceKind::Decisions) => "DELETE_DRD",
        Some(ResourceKind::Form) => "DELETE_FORM",
        Some(_) => "DELETE_RESOURCE",
    }
}

/// The permission for a command on the directory, and the property that has the entry's id.
fn directory_permission(kind: Kind) -> Option<(Permission, &'static str)> {
    let (resource, action, id) = match kind {
        Kind::DeleteUser => ("USER", "DELETE", "username"),
        Kind::CreateGroup => ("GROUP", "CREATE", ""),
        Kind::UpdateGroup | Kind::AddToGroup | Kind::RemoveFromGroup => {
            ("GROUP", "UPDATE", "groupId")
        }
        Kind::DeleteGroup => ("GROUP", "DELETE", "groupId"),
        Kind::CreateRole => ("ROLE", "CREATE", ""),
        Kind::UpdateRole | Kind::AddToRole | Kind::RemoveFromRole => ("ROLE", "UPDATE", "roleId"),
        Kind::DeleteRole => ("ROLE", "DELETE", "roleId"),
        Kind::CreateTenant => ("TENANT", "CREATE", ""),
        Kind::UpdateTenant | Kind::AddToTenant | Kind::RemoveFromTenant => {
            ("TENANT", "UPDATE", "tenantId")
        }
        Kind::DeleteTenant => ("TENANT", "DELETE", "tenantId"),
        Kind::CreateMappingRule => ("MAPPING_RULE", "CREATE", ""),
        Kind::UpdateMappingRule => ("MAPPING_RULE", "UPDATE", "mappingRuleId"),
        Kind::DeleteMappingRule => ("MAPPING_RULE", "DELETE", "mappingRuleId"),
        Kind::CreateAuthorization => ("AUTHORIZATION", "CREATE", ""),
        Kind::UpdateAuthorization => ("AUTHORIZATION", "UPDATE", ""),
        Kind::DeleteAuthorization => ("AUTHORIZATION", "DELETE", ""),
        Kind::CreateGlobalListener => ("GLOBAL_LISTENER", "CREATE_TASK_LISTENER", ""),
        Kind::UpdateGlobalListener => ("GLOBAL_LISTENER", "UPDATE_TASK_LISTENER", ""),
        Kind::DeleteGlobalListener => ("GLOBAL_LISTENER", "DELETE_TASK_LISTENER", ""),
        _ => return None,
    };
    Some((Permission::new(resource, action), id))
}

/// The command that is being checked.
struct Check<'a> {
    tx: &'a Transaction<'a>,
    access: &'a Access,
    value: &'a Bytes,
    key: Key,
}

impl<'a> Check<'a> {
    /// One property of the record, without decoding the others.
    fn property<T>(
        &self,
        name: &str,
        read: impl Fn(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        let mut record = Reader::new(self.value);
        let mut found = None;
        for _ in 0..record.map()? {
            match record.str_bytes()? == name.as_bytes() {
                true => found = Some(read(&mut record)?),
                false => record.skip()?,
            }
        }
        Ok(found)
    }

    fn text(&self, name: &str) -> Result<&'a str, DecodeError> {
        Ok(self.property(name, Reader::str)?.unwrap_or_default())
    }

    fn key_in(&self, name: &str) -> Result<Key, DecodeError> {
        Ok(self.property(name, Reader::int)?.map_or(Key::NONE, Key))
    }

    fn require(&self, permission: Permission, id: &str) -> Checked {
        match self.access.allows(permission, id) {
            true => Ok(()),
            false => Err(Denial::Rejected(RejectionType::Forbidden, permission.missing(id))),
        }
    }

    fn named_tenant(&self) -> Result<&'a str, DecodeError> {
        Ok(self.property("tenantId", Reader::str)?.unwrap_or(DEFAULT_TENANT))
    }

    /// The tenant that the record names, which must be the caller's. `permission` describes the
    /// operation in the rejection.
    fn tenant(&self, permission: Permission) -> Result<&'a str, Denial> {
        let tenant = self.named_tenant()?;
        if self.access.tenants.contains(tenant) {
            return Ok(tenant);
        }
        let Permission { resource, action } = permission;
        let reason = format!(
            "Expected to perform operation '{action}' on resource '{resource}' for tenant \
             '{tenant}', but user is not assigned to this tenant"
        );
        Err(Denial::Rejected(RejectionType::Forbidden, reason))
    }

    /// A command that creates something in the tenant that it names.
    fn creates(&self, permission: Permission, id: &str) -> Checked {
        self.require(permission, id)?;
        self.tenant(permission).map(drop)
    }

    /// A command that uses something in the tenant that it names.
    fn uses(&self, permission: Permission, id: &str) -> Checked {
        self.require(permission, id)?;
        let tenant = self.named_tenant()?;
        let Permission { resource, action } = permission;
        if self.access.tenants.contains(tenant) {
            return Ok(());
        }
        let reason = format!(
            "Expected to perform operation '{action}' on resource '{resource}', but no resource was \
             found for tenant '{tenant}'"
        );
        Err(Denial::Rejected(RejectionType::NotFound, reason))
    }

    /// Refuses a command for a definition in another tenant, whether or not that has it. `id` is
    /// empty if the command has only a key.
    fn foreign_definition(&self, permission: Permission, id: &str, reason: String) -> Checked {
        if !id.is_empty() {
            self.require(permission, id)?;
        }
        Err(Denial::Rejected(RejectionType::NotFound, reason))
    }

    /// A command on something that exists in a tenant.
    fn existing(&self, tenant: &str, permission: Permission, id: &str) -> Checked {
        if !self.access.tenants.contains(tenant) {
            return Err(Denial::NotFound);
        }
        self.require(permission, id)
    }

    fn process(&self, definition: &Definition, permission: Permission) -> Checked {
        self.existing(&definition.tenant, permission, definition.process_id())
    }

    fn element(&self, key: Key, permission: Permission) -> Checked {
        let instance = self.tx.state.elements.get(key).ok_or(Denial::NotFound)?;
        self.process(&instance.definition, permission)
    }

    /// Both processes need the permission. The command itself rejects an unknown target.
    fn migration(&self) -> Checked {
        let key = self.key_in("processInstanceKey")?;
        let source = &self.tx.state.elements.get(key).ok_or(Denial::NotFound)?.definition;
        self.process(source, UPDATE_INSTANCE)?;
        let target = self.definition(self.key_in("targetProcessDefinitionKey")?);
        let target = target.filter(|target| target.tenant == source.tenant);
        target.map_or(Ok(()), |target| self.process(target, UPDATE_INSTANCE))
    }

    /// A deployed or draining definition of any tenant.
    fn definition(&self, key: Key) -> Option<&Definition> {
        let draining = || self.tx.state.draining().find(|definition| definition.key == key);
        self.tx.state.definitions.of_any_tenant(key).or_else(draining).map(AsRef::as_ref)
    }

    /// The timer of a start event belongs to the definition.
    fn timer(&self) -> Checked {
        let owner = self.tx.state.timers.get(self.key).ok_or(Denial::NotFound)?.owner;
        match self.tx.state.definitions.of_any_tenant(owner) {
            Some(definition) => self.process(definition, CREATE_INSTANCE),
            None => self.element(owner, UPDATE_INSTANCE),
        }
    }

    fn resource(&self, key: Key, action: fn(Option<ResourceKind>) -> &'static str) -> Checked {
        let permission = |kind| Permission::new("RESOURCE", action(kind));
        if let Some(other) = self.tx.state.resources.get(key) {
            return self.existing(&other.tenant, permission(Some(other.kind)), &other.id);
        }
        self.process(self.definition(key).ok_or(Denial::NotFound)?, permission(None))
    }

    fn creation(&self) -> Checked {
        let is_member = self.access.tenants.contains(self.named_tenant()?);
        if is_member && self.access.grants.is_none() {
            return Ok(());
        }
        let record = ProcessInstanceCreationRecord::from_bytes(self.value)?;
        let id = record.bpmn_process_id.as_str();
        let key = record.process_definition_key;
        if !is_member {
            let reason = format!(
                "Expected to create an instance of process with key '{key}', but no such process \
                 was found"
            );
            return self.foreign_definition(CREATE_INSTANCE, id, reason);
        }
        // Permissions are the same for all versions, so a version tag does not matter.
        let found = creation::find(self.tx, &record, "").ok().or_else(|| {
            self.tx.state.draining().find(|draining| match id {
                "" => draining.key == Key(key),
                id => draining.process_id() == id && *draining.tenant == *record.tenant_id,
            })
        });
        self.process(found.ok_or(Denial::NotFound)?, CREATE_INSTANCE)
    }

    /// A poll returns only the jobs that the caller may update. If permissions are enforced, it is
    /// rejected for another tenant.
    fn activation(&self) -> Checked {
        if self.access.grants.is_none()
            || &*JobTenants::from_bytes(self.value)?.tenant_filter == "ASSIGNED"
        {
            return Ok(());
        }
        let mut requested = JobBatchRecord::from_bytes(self.value)?.tenant_ids;
        if requested.is_empty() {
            requested.push(DEFAULT_TENANT.to_owned());
        }
        if requested.iter().all(|tenant| self.access.tenants.contains(tenant)) {
            return Ok(());
        }
        let reason = format!(
            "Expected to activate job batch for tenants '[{}]', but user is not authorized. \
             Authorized tenants are '[{}]'",
            requested.join(", "),
            self.access.tenants.assigned().join(", ")
        );
        Err(Denial::Rejected(RejectionType::Unauthorized, reason))
    }

    fn user_task(&self, kind: Kind) -> Checked {
        let task = self.tx.state.user_tasks.get(self.key).ok_or(Denial::NotFound)?;
        if !self.access.tenants.contains(&task.definition.tenant) {
            return Err(Denial::NotFound);
        }
        user_task::check(self.access, task, kind, self.text("assignee")?)
            .map_err(|reason| Denial::Rejected(RejectionType::Forbidden, reason))
    }

    /// A correlation needs a permission on each process that would receive the message.
    fn correlation(&self) -> Checked {
        let tenant = self.tenant(UPDATE_INSTANCE)?;
        if self.access.grants.is_none() {
            return Ok(());
        }
        let address = Address {
            tenant: tenant.into(),
            name: self.text("name")?.into(),
            correlation_key: self.text("correlationKey")?.into(),
        };
        let business_id = self.text("businessId")?;
        for subscription in self.tx.state.messages.free(&address, business_id) {
            self.require(UPDATE_INSTANCE, &subscription.process_id)?;
        }
        element::ready_start_subscriptions(self.tx, &address, business_id, &BTreeSet::new())
            .iter()
            .try_for_each(|start| self.require(CREATE_INSTANCE, &start.process_id))
    }

    /// This partition's receivers decide whether a signal is accepted. Other partitions skip the
    /// receivers that the caller may not trigger.
    fn broadcast(&self) -> Checked {
        let tenant = self.tenant(UPDATE_INSTANCE)?;
        for wait in self.tx.state.signals.waiting(tenant, self.text("signalName")?) {
            if let Some((permission, process)) = signal::receiver(self.tx.state, &wait) {
                self.require(permission, process)?;
            }
        }
        Ok(())
    }

    fn conditional(&self) -> Checked {
        self.tenant(CREATE_INSTANCE)?;
        if self.access.grants.is_none() {
            return Ok(());
        }
        let record = ConditionalEvaluationRecord::from_bytes(self.value)?;
        let starts = conditional::starts(self.tx, &record).map_err(|_| Denial::NotFound)?;
        starts.iter().try_for_each(|(definition, _)| self.process(definition, CREATE_INSTANCE))
    }

    fn decision(&self) -> Checked {
        let permission = Permission::new("DECISION_DEFINITION", "CREATE_DECISION_INSTANCE");
        let record = DecisionEvaluationRecord::from_bytes(self.value)?;
        if !self.access.tenants.contains(&record.tenant_id) {
            let reason = format!(
                "Expected to evaluate a decision with key '{}', but no such decision was found",
                record.decision_key
            );
            return self.foreign_definition(permission, &record.decision_id, reason);
        }
        let found = decision::find(self.tx, &record).ok_or(Denial::NotFound)?;
        self.require(permission, &found.decision().id)
    }

    /// Tenant and scope are optional. A scope reveals the variables of an instance.
    fn expression(&self) -> Checked {
        let permission = Permission::new("EXPRESSION", "EVALUATE");
        match self.text("tenantId")? {
            "" => self.require(permission, "")?,
            _ => self.uses(permission, "")?,
        }
        match self.key_in("scopeKey")? {
            Key(..0) => Ok(()),
            scope => self.element(scope, Permission::process("READ_PROCESS_INSTANCE")),
        }
    }

    fn cluster_variable(&self, action: &'static str) -> Checked {
        let permission = Permission::new("CLUSTER_VARIABLE", action);
        let name = self.text("name")?;
        match (self.text("scope")?, action) {
            ("TENANT", "CREATE") => self.creates(permission, name),
            ("TENANT", _) => self.uses(permission, name),
            _ => self.require(permission, name),
        }
    }

    /// With permissions, they alone decide who manages a tenant. Without, its own callers do.
    fn directory(&self, kind: Kind) -> Checked {
        let Some((permission, id)) = directory_permission(kind) else {
            let reason = format!("No authorization rule allows the command {kind:?}");
            return Err(Denial::Rejected(RejectionType::Forbidden, reason));
        };
        if permission.resource == "TENANT" && self.access.grants.is_none() {
            self.tenant(permission)?;
        }
        self.require(permission, if id.is_empty() { "" } else { self.text(id)? })
            // Camunda's reason has no id here.
            .map_err(|_| Denial::Rejected(RejectionType::Forbidden, permission.missing("")))
    }
}
