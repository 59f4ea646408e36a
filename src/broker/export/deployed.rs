//! The exported records of deployments and their resources.

use serde_json::{Value, json};

use beegate_engine::{Definition, Deployment, Resource, ResourceKind, derived_key};
use beegate_model::Key;

/// The value type, intent, key and value of an exported record.
pub type Content<'a> = (&'static str, &'a str, Key, Value);

fn base64(bytes: &[u8]) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(bytes)
}

/// The record of a deployment. It describes the resources without their content.
pub fn deployment(it: &Deployment) -> Content<'_> {
    let processes = it.definitions.iter().map(|definition| process(definition));
    let all: Vec<Content<'_>> =
        processes.chain(it.resources.iter().flat_map(|it| resource(it))).collect();
    let metadata = |value_type: &str| -> Value {
        let without_content = |(.., value): &Content<'_>| {
            let mut fields = value.as_object().cloned().unwrap_or_default();
            fields.retain(|name, _| name != "resource" && name != "resourceProp");
            fields.insert("duplicate".to_owned(), it.is_duplicate.into());
            fields
        };
        all.iter().filter(|content| content.0 == value_type).map(without_content).collect()
    };
    let value = json!({
        "resources": [],
        "processesMetadata": metadata("PROCESS"),
        "decisionRequirementsMetadata": metadata("DECISION_REQUIREMENTS"),
        "decisionsMetadata": metadata("DECISION"),
        "formMetadata": metadata("FORM"),
        "resourceMetadata": metadata("RESOURCE"),
        "deploymentKey": it.key.0,
        "tenantId": &*it.tenant,
    });
    ("DEPLOYMENT", "CREATED", it.key, value)
}

/// The record of a process.
pub fn process(it: &Definition) -> Content<'_> {
    let value = json!({
        "bpmnProcessId": it.process_id(),
        "version": it.version,
        "versionTag": it.process.version_tag.as_deref().unwrap_or_default(),
        "processDefinitionKey": it.key.0,
        "resourceName": it.resource_name,
        "resource": base64(&it.resource),
        "checksum": base64(&it.checksum),
        "duplicate": false,
        "deploymentKey": it.deployment_key.0,
        "tenantId": &*it.tenant,
    });
    ("PROCESS", "CREATED", it.key, value)
}

/// The records of another resource. A DMN file has one for each decision too.
pub fn resource(it: &Resource) -> Vec<Content<'_>> {
    let mut file = json!({
        "resourceName": it.resource_name,
        "checksum": base64(&it.checksum),
        "duplicate": false,
        "deploymentKey": it.deployment_key.0,
        "tenantId": &*it.tenant,
    });
    let Some(graph) = it.graph() else {
        file["version"] = it.version.into();
        file["versionTag"] = it.version_tag.as_deref().unwrap_or_default().into();
        if it.kind == ResourceKind::Generic {
            file["resourceId"] = json!(it.id);
            file["resourceKey"] = it.key.0.into();
            file["resourceProp"] = String::from_utf8_lossy(&it.content).into();
            return vec![("RESOURCE", "CREATED", it.key, file)];
        }
        file["formId"] = json!(it.id);
        file["formKey"] = it.key.0.into();
        file["resource"] = base64(&it.content).into();
        return vec![("FORM", "CREATED", it.key, file)];
    };
    file["decisionRequirementsId"] = json!(it.id);
    file["decisionRequirementsName"] = json!(graph.name);
    file["decisionRequirementsVersion"] = it.version.into();
    file["decisionRequirementsKey"] = it.key.0.into();
    file["namespace"] = json!(graph.namespace);
    file["resource"] = base64(&it.content).into();
    let decisions = graph.decisions.iter().zip(&it.decisions).map(|(decision, (key, version))| {
        let value = json!({
            "decisionId": decision.id,
            "decisionName": decision.name,
            "version": version,
            "versionTag": decision.version_tag.as_deref().unwrap_or_default(),
            "decisionKey": key.0,
            "decisionRequirementsId": it.id,
            "decisionRequirementsKey": it.key.0,
            "duplicate": false,
            "deploymentKey": it.deployment_key.0,
            "tenantId": &*it.tenant,
        });
        ("DECISION", "CREATED", *key, value)
    });
    std::iter::once(("DECISION_REQUIREMENTS", "CREATED", it.key, file)).chain(decisions).collect()
}

/// The records of a process whose deletion begins or ends.
pub fn process_deletion(definition: &Definition, begins: bool, ends: bool) -> Vec<Content<'_>> {
    let steps = [("DRAINING", begins), ("DELETING", ends), ("DELETED", ends)];
    let steps = steps.into_iter().filter(|(_, happens)| *happens);
    let records = steps.map(|(intent, _)| with_intent(process(definition), intent)).collect();
    if begins { deletion(definition.key, &definition.tenant, records) } else { records }
}

/// The records of another deleted resource. Decisions precede their file.
pub fn resource_deletion(deleted: &Resource) -> Vec<Content<'_>> {
    let mut records = resource(deleted);
    records.rotate_left(1);
    let records = records.into_iter().map(|record| with_intent(record, "DELETED"));
    deletion(deleted.key, &deleted.tenant, records.collect())
}

fn with_intent<'a>((value_type, _, key, value): Content<'_>, intent: &'a str) -> Content<'a> {
    (value_type, intent, key, value)
}

fn deletion<'a>(resource: Key, tenant: &str, records: Vec<Content<'a>>) -> Vec<Content<'a>> {
    let value = json!({"resourceKey": resource.0, "tenantId": tenant});
    let key = derived_key(resource, "deletion");
    let step = |intent| vec![("RESOURCE_DELETION", intent, key, value.clone())];
    [step("DELETING"), records, step("DELETED")].concat()
}
