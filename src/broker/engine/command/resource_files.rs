//! The resources of a deployment other than BPMN: decisions, forms, RPA scripts and other files.

use std::sync::Arc;

use md5::{Digest, Md5};

use crate::execution::transaction::Transaction;
use crate::state::{Event, Resource, ResourceKind};
use beegate_dmn::DecisionRequirements;
use beegate_model::text::shortened;
use beegate_model::{Behaviour, Key, Release};
use beegate_wire::record::{
    Binary, DecisionMetadata, DecisionRequirementsMetadata, DeploymentRecord, DeploymentResource,
    FormMetadata, ResourceMetadata,
};
use bytes::Bytes;

/// A graph, a form or a script found in a deployment.
pub struct Candidate {
    kind: ResourceKind,
    id: String,
    version_tag: Option<String>,
    file: DeploymentResource,
    checksum: [u8; 16],
    /// Ids of the decisions of a graph.
    decisions: Vec<String>,
    /// The latest version, if it came from the same file with the same content.
    pub duplicate_of: Option<Arc<Resource>>,
}

impl Candidate {
    /// The version that it repeats, for the response. A script may have a new file name.
    pub fn duplicate(&self) -> Option<Resource> {
        let resource_name = self.file.resource_name.clone();
        Some(Resource { resource_name, ..self.duplicate_of.as_deref()?.clone() })
    }

    /// Its id, if it is a form.
    pub fn form_id(&self) -> Option<&str> {
        (self.kind == ResourceKind::Form).then_some(&self.id)
    }

    /// Whether it is of this kind and has this id, or contains a decision with this id.
    pub fn provides(&self, kind: ResourceKind, id: &str) -> bool {
        self.kind == kind
            && match kind {
                ResourceKind::Decisions => self.decisions.iter().any(|decision| decision == id),
                ResourceKind::Form | ResourceKind::Generic => self.id == id,
            }
    }
}

/// Whether a file is deployed as BPMN. An `.xml` file is if it names the namespace.
pub fn is_bpmn(file: &DeploymentResource) -> bool {
    const NAMESPACE: &str = "http://www.omg.org/spec/BPMN/20100524/MODEL";
    let name = &file.resource_name;
    name.ends_with(".bpmn")
        || name.ends_with(".bpmn20.xml")
        || (name.ends_with(".xml") && beegate_bpmn::to_utf8(&file.resource.0).contains(NAMESPACE))
}

/// Reads a DMN file, a form, a script or, from 8.10 on, any other file, whose name is then its id.
/// `None` for BPMN and for what the release does not accept.
pub fn read(
    tx: &Transaction<'_>,
    tenant: &str,
    file: &DeploymentResource,
    release: Release,
) -> Option<Result<Candidate, String>> {
    let found = if file.resource_name.ends_with(".dmn") {
        read_decisions(file, release)
    } else if file.resource_name.ends_with(".form") {
        read_json(file, ResourceKind::Form)
    } else if file.resource_name.ends_with(".rpa") && Behaviour::LinkedResources.applies(release) {
        read_json(file, ResourceKind::Generic)
    } else if !is_bpmn(file)
        && !file.resource_name.is_empty()
        && Behaviour::GenericResources.applies(release)
    {
        Ok(candidate(ResourceKind::Generic, file, &file.resource_name))
    } else {
        return None;
    };
    let found = found.map(|found| {
        let latest = tx.state.resources.latest(found.kind, tenant, &found.id);
        let same = |latest: &&Arc<Resource>| {
            latest.checksum == found.checksum
                && (found.kind == ResourceKind::Generic
                    || latest.resource_name == file.resource_name)
                // Another graph may have a newer version of one of its decisions.
                && found.decisions.iter().all(|id| {
                    let newest = tx.state.resources.decisions(tenant, id).next();
                    newest.is_some_and(|decision| decision.resource.key == latest.key)
                })
        };
        Candidate { duplicate_of: latest.filter(same).cloned(), ..found }
    });
    Some(found.map_err(|problem| format!("\n{problem}")))
}

fn candidate(kind: ResourceKind, file: &DeploymentResource, id: &str) -> Candidate {
    Candidate {
        kind,
        id: id.to_owned(),
        version_tag: None,
        checksum: Md5::digest(&file.resource.0).into(),
        file: file.clone(),
        decisions: Vec::new(),
        duplicate_of: None,
    }
}

fn read_decisions(file: &DeploymentResource, release: Release) -> Result<Candidate, String> {
    let graph = DecisionRequirements::parse(&file.resource.0, release);
    let graph = graph.map_err(|error| format!("'{}': {error}", file.resource_name))?;
    let decisions = graph.decisions.iter().map(|decision| decision.id.clone()).collect();
    Ok(Candidate { decisions, ..candidate(ResourceKind::Decisions, file, &graph.id) })
}

/// The name of a kind in rejections.
fn name(kind: ResourceKind) -> &'static str {
    match kind {
        ResourceKind::Decisions => "decision requirements",
        ResourceKind::Form => "form",
        ResourceKind::Generic => "resource",
    }
}

/// Reads the id and the version tag of a form or a script.
fn read_json(file: &DeploymentResource, kind: ResourceKind) -> Result<Candidate, String> {
    let what = name(kind);
    let path = &file.resource_name;
    let invalid = |cause: String| format!("Failed to parse {what} JSON. '{path}': {cause}");
    // Like a model, it may start with a byte order mark.
    let content = beegate_bpmn::decode(&file.resource.0).map_err(|error| invalid(error.message))?;
    let json: serde_json::Value =
        serde_json::from_str(&content).map_err(|error| invalid(error.to_string()))?;
    let text = |name: &str| json.get(name).and_then(serde_json::Value::as_str);
    let id = text("id")
        .ok_or_else(|| format!("'{path}': Expected the {what} id to be present, but none given"))?;
    if id.trim().is_empty() {
        return Err(format!("'{path}': Expected the {what} id to be filled, but it is blank"));
    }
    let version_tag = text("versionTag").map(str::to_owned);
    Ok(Candidate { version_tag, ..candidate(kind, file, id) })
}

/// Checks that two resources of one deployment share no id.
pub fn check_unique(earlier: &[Candidate], found: &Candidate, problems: &mut String) {
    for other in earlier.iter().filter(|other| other.kind == found.kind) {
        let shared_id = (other.id == found.id).then_some((name(found.kind), &found.id));
        let shared_decision = found.decisions.iter().find(|id| other.decisions.contains(id));
        if let Some((what, id)) = shared_id.or(shared_decision.map(|id| ("decision", id))) {
            let first = shortened(&other.file.resource_name);
            let second = &found.file.resource_name;
            problems.push_str(&format!(
                "\nExpected the {what} ids to be unique within a deployment but found a duplicated \
                 id '{id}' in the resources '{first}' and '{second}'."
            ));
            // A line for each pair of files could take gigabytes.
            return;
        }
    }
}

/// Creates new versions of all candidates.
pub fn add(
    tx: &mut Transaction<'_>,
    candidates: Vec<Candidate>,
    deployment_key: Key,
    tenant: &Arc<str>,
) -> Vec<Arc<Resource>> {
    let mut added = Vec::with_capacity(candidates.len());
    for found in candidates {
        let key = tx.new_key();
        let decision =
            |id: &String| (tx.new_key(), tx.state.resources.next_decision_version(tenant, id));
        let decisions = found.decisions.iter().map(decision).collect();
        let resource = Arc::new(Resource {
            key,
            kind: found.kind,
            version: tx.state.resources.next_version(found.kind, tenant, &found.id),
            id: found.id,
            version_tag: found.version_tag,
            tenant: tenant.clone(),
            deployment_key,
            resource_name: found.file.resource_name,
            checksum: found.checksum,
            // A copy: a view would keep the whole command alive.
            content: Bytes::copy_from_slice(&found.file.resource.0),
            decisions,
            library: Vec::new(),
        });
        tx.emit(Event::ResourceAdded { resource: resource.clone() });
        added.push(resource);
    }
    added
}

/// Adds a resource's metadata to the deployment's response.
pub fn describe(
    tx: &Transaction<'_>,
    record: &mut DeploymentRecord,
    resource: &Resource,
    is_duplicate: bool,
) {
    let checksum = Binary(Bytes::copy_from_slice(&resource.checksum));
    let tenant_id = resource.tenant.to_string();
    if resource.kind == ResourceKind::Generic {
        return record.resource_metadata.push(ResourceMetadata {
            resource_id: resource.id.clone(),
            version: resource.version,
            resource_key: resource.key.0,
            resource_name: resource.resource_name.clone(),
            tenant_id,
        });
    }
    if resource.kind == ResourceKind::Form {
        record.form_metadata.push(FormMetadata {
            form_id: resource.id.clone(),
            version: resource.version,
            form_key: resource.key.0,
            resource_name: resource.resource_name.clone(),
            checksum,
            is_duplicate,
            tenant_id,
            deployment_key: resource.deployment_key.0,
            version_tag: resource.version_tag.clone().unwrap_or_default(),
        });
        return;
    }
    let decisions = resource.decisions.iter();
    for deployed in decisions.filter_map(|(key, _)| tx.state.resources.decision(*key)) {
        let decision = deployed.decision();
        let (key, version) = deployed.key_and_version();
        record.decisions_metadata.push(DecisionMetadata {
            decision_id: decision.id.clone(),
            decision_name: decision.name.clone(),
            version,
            decision_key: key.0,
            decision_requirements_id: resource.id.clone(),
            decision_requirements_key: resource.key.0,
            is_duplicate,
            tenant_id: tenant_id.clone(),
            deployment_key: resource.deployment_key.0,
            version_tag: decision.version_tag.clone().unwrap_or_default(),
        });
    }
    let first = resource.decisions.first();
    let graph = first.and_then(|(key, _)| tx.state.resources.decision(*key));
    let named =
        graph.map(|deployed| (deployed.graph.name.clone(), deployed.graph.namespace.clone()));
    let (name, namespace) = named.unwrap_or_default();
    record.decision_requirements_metadata.push(DecisionRequirementsMetadata {
        decision_requirements_id: resource.id.clone(),
        decision_requirements_name: name,
        decision_requirements_version: resource.version,
        decision_requirements_key: resource.key.0,
        namespace,
        resource_name: resource.resource_name.clone(),
        checksum,
        is_duplicate,
        tenant_id,
    });
}
