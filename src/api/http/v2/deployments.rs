//! `/v2/deployments`.

use indexmap::IndexMap;

use super::super::input::Input;
use super::super::json::{Array, Object};
use super::super::problem::Problem;
use super::super::request::multipart::missing_file;
use beegate_model::{Command, PartitionId, Reply, Route};
use beegate_request_log::{About, about};
use beegate_wire::DecodeError;
use beegate_wire::record::{
    Binary, DecisionMetadata, DecisionRequirementsMetadata, DeploymentRecord, DeploymentResource,
    FormMetadata, ProcessMetadata, Record, ResourceMetadata,
};

/// Files keep the order of the request (any order is valid for the broker); of two with the same
/// name the last wins.
pub(super) fn deploy(input: &Input<'_>) -> Result<Command, Problem> {
    let mut files: IndexMap<&str, DeploymentResource> = IndexMap::new();
    for part in input.parts.iter().filter(|part| part.name == "resources") {
        let Some(name) = part.file_name.as_deref() else { continue };
        let resource = Binary(part.content.clone());
        files.insert(name, DeploymentResource { resource_name: name.to_owned(), resource });
    }
    let Some(first) = files.keys().next() else {
        return Err(missing_file("resources"));
    };
    about(About::Resource, first);
    let tenant = input.parts.iter().find(|part| part.name == "tenantId");
    let tenant = tenant.map(|part| String::from_utf8_lossy(&part.content).into_owned());
    let record = DeploymentRecord {
        resources: files.into_values().collect(),
        tenant_id: input.caller.tenant("Deploy Resources", tenant)?,
        ..DeploymentRecord::default()
    };
    let route = Route::Partition(PartitionId::DEPLOYMENT);
    Ok(input.unkeyed(route, &record))
}

/// The deployment's key is taken from the reply itself: 8.5 brokers leave the property at -1
/// (command-api §2.7).
pub(super) fn deployed(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = DeploymentRecord::from_bytes(&reply.value)?;
    out.key("deploymentKey", reply.key.0);
    out.array("deployments", |items| {
        record.processes_metadata.iter().try_for_each(|m| process(items, m))?;
        record.decisions_metadata.iter().try_for_each(|m| decision(items, m))?;
        record.decision_requirements_metadata.iter().try_for_each(|m| requirements(items, m))?;
        record.form_metadata.iter().try_for_each(|m| form(items, m))?;
        record.resource_metadata.iter().try_for_each(|m| resource(items, m))
    })?;
    out.string("tenantId", &record.tenant_id);
    Ok(())
}

/// The kinds of resources in a deployment. Each item of the response has exactly one.
const KINDS: [&str; 5] =
    ["processDefinition", "decisionDefinition", "decisionRequirements", "form", "resource"];

fn item(
    items: &mut Array<'_>,
    kind: &'static str,
    fields: impl FnOnce(&mut Object<'_>),
) -> Result<(), DecodeError> {
    items.object(|item| {
        item.object(kind, |object| {
            fields(object);
            Ok(())
        })?;
        if item.complete() {
            KINDS.iter().filter(|other| **other != kind).for_each(|other| item.raw(other, "null"));
        }
        Ok(())
    })
}

fn process(items: &mut Array<'_>, metadata: &ProcessMetadata) -> Result<(), DecodeError> {
    item(items, "processDefinition", |o| {
        o.string("processDefinitionId", &metadata.bpmn_process_id);
        o.int("processDefinitionVersion", metadata.version);
        o.key("processDefinitionKey", metadata.process_definition_key);
        o.string("resourceName", &metadata.resource_name);
        o.string("tenantId", &metadata.tenant_id);
    })
}

fn decision(items: &mut Array<'_>, metadata: &DecisionMetadata) -> Result<(), DecodeError> {
    item(items, "decisionDefinition", |o| {
        o.string("decisionDefinitionId", &metadata.decision_id);
        o.int("version", metadata.version);
        o.key("decisionDefinitionKey", metadata.decision_key);
        o.string("name", &metadata.decision_name);
        o.string("tenantId", &metadata.tenant_id);
        o.string("decisionRequirementsId", &metadata.decision_requirements_id);
        o.key("decisionRequirementsKey", metadata.decision_requirements_key);
    })
}

fn requirements(
    items: &mut Array<'_>,
    metadata: &DecisionRequirementsMetadata,
) -> Result<(), DecodeError> {
    item(items, "decisionRequirements", |o| {
        o.string("decisionRequirementsId", &metadata.decision_requirements_id);
        o.int("version", metadata.decision_requirements_version);
        o.string("decisionRequirementsName", &metadata.decision_requirements_name);
        o.string("tenantId", &metadata.tenant_id);
        o.key("decisionRequirementsKey", metadata.decision_requirements_key);
        o.string("resourceName", &metadata.resource_name);
    })
}

fn form(items: &mut Array<'_>, metadata: &FormMetadata) -> Result<(), DecodeError> {
    item(items, "form", |o| {
        o.string("formId", &metadata.form_id);
        o.int("version", metadata.version);
        o.key("formKey", metadata.form_key);
        o.string("resourceName", &metadata.resource_name);
        o.string("tenantId", &metadata.tenant_id);
    })
}

fn resource(items: &mut Array<'_>, metadata: &ResourceMetadata) -> Result<(), DecodeError> {
    item(items, "resource", |o| {
        o.string("resourceId", &metadata.resource_id);
        o.int("version", metadata.version);
        o.key("resourceKey", metadata.resource_key);
        o.string("resourceName", &metadata.resource_name);
        o.string("tenantId", &metadata.tenant_id);
    })
}
