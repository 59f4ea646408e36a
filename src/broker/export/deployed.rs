//! The exported records of deployments and their resources.

use serde_json::{Value, json};

use beegate_engine::{Definition, Deployment, Resource, ResourceKind};
use beegate_model::Key;

/// The value type, intent, key and value of an exported record.
pub type Content = (&'static str, &'static str, Key, Value);

fn base64(bytes: &[u8]) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(bytes)
}

/// The record of a deployment. It describes the resources without their content.
pub fn deployment(it: &Deployment) -> Content {
    let processes = it.definitions.iter().map(|definition| process(definition));
    let all: Vec<Content> =
        processes.chain(it.resources.iter().flat_map(|it| resource(it))).collect();
    let metadata = |value_type: &str| -> Value {
        let without_content = |(.., value): &Content| {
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
pub fn process(it: &Definition) -> Content {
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
pub fn resource(it: &Resource) -> Vec<Content> {
    if it.kind == ResourceKind::Generic {
        let value = json!({
            "resourceId": it.id,
            "version": it.version,
            "versionTag": it.version_tag.as_deref().unwrap_or_default(),
            "resourceKey": it.key.0,
            "resourceName": it.resource_name,
            "resourceProp": String::from_utf8_lossy(&it.content),
            "checksum": base64(&it.checksum),
            "duplicate": false,
            "deploymentKey": it.deployment_key.0,
            "tenantId": &*it.tenant,
        });
        return vec![("RESOURCE", "CREATED", it.key, value)];
    }
    let Some(graph) = it.graph() else {
        let value = json!({
            "formId": it.id,
            "version": it.version,
            "versionTag": it.version_tag.as_deref().unwrap_or_default(),
            "formKey": it.key.0,
            "resourceName": it.resource_name,
            "resource": base64(&it.content),
            "checksum": base64(&it.checksum),
            "duplicate": false,
            "deploymentKey": it.deployment_key.0,
            "tenantId": &*it.tenant,
        });
        return vec![("FORM", "CREATED", it.key, value)];
    };
    let file = json!({
        "decisionRequirementsId": it.id,
        "decisionRequirementsName": graph.name,
        "decisionRequirementsVersion": it.version,
        "decisionRequirementsKey": it.key.0,
        "namespace": graph.namespace,
        "resourceName": it.resource_name,
        "resource": base64(&it.content),
        "checksum": base64(&it.checksum),
        "duplicate": false,
        "tenantId": &*it.tenant,
    });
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
