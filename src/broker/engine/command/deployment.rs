//! Deploying resources.
//!
//! The deployment partition assigns keys and versions, and distributes the resources before it
//! responds. A client that deploys and then creates an instance finds the process on every
//! partition.

use std::sync::Arc;

use bytes::Bytes;
use md5::{Digest, Md5};

use super::outcome::{Processed, event, reject};
use super::resource_files::{self, Candidate as OtherCandidate};
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Event, RemoteCommand, ResourceKind};
use crate::trigger::start_event;
use beegate_bpmn::{Binding, Element, ElementIndex, ElementKind, Form, Process, UserTask};
use beegate_feel::Expression;
use beegate_model::intent::deployment;
use beegate_model::text::shortened;
use beegate_model::{Behaviour, Key, RejectionType, Release, ValueType};
use beegate_wire::record::{Binary, DeploymentRecord, DeploymentResource, ProcessMetadata, Record};

/// A process found in one of the resources.
struct Candidate {
    resource_name: String,
    checksum: [u8; 16],
    resource: Bytes,
    process: Process,
    /// The latest version, if it came from the same file with the same content.
    duplicate_of: Option<Arc<Definition>>,
}

/// DEPLOYMENT CREATE.
pub fn create(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = DeploymentRecord::from_bytes(&command.value)?;
    if record.resources.is_empty() {
        let reason = "Expected to deploy at least one resource, but none given";
        return reject(RejectionType::InvalidArgument, reason);
    }
    let (candidates, others) = read(tx, &record, tx.config.release).or_else(|problems| {
        let hint = accepting_release(tx, &record).map(|release| {
            format!(
                "\nCamunda {release} accepts this deployment. Choose it with `--camunda {release}` \
                 of `beegate dev`, `test` or `check`, or with `broker.camunda_version`."
            )
        });
        let reason = format!(
            "Expected to deploy new resources, but encountered the following errors:{problems}{}",
            hint.unwrap_or_default()
        );
        reject(RejectionType::InvalidArgument, reason)
    })?;
    let deployment_key = tx.new_key();
    tx.emit(Event::KeyUsed { key: deployment_key });
    record.resources = Vec::new();
    record.deployment_key = deployment_key.0;
    // The resources of one deployment are versioned together: if one changed, all get a new
    // version.
    let same = candidates.iter().all(|candidate| candidate.duplicate_of.is_some());
    let is_duplicate = same && others.iter().all(|candidate| candidate.duplicate_of.is_some());
    let tenant = Arc::from(record.tenant_id.as_str());
    if is_duplicate {
        let duplicates = candidates.iter().filter_map(|c| c.duplicate_of.as_deref());
        record.processes_metadata = duplicates.map(|known| metadata(known, true)).collect();
        for known in others.iter().filter_map(OtherCandidate::duplicate) {
            resource_files::describe(tx, &mut record, &known, true);
        }
    } else {
        let added = add(tx, candidates, deployment_key, &tenant);
        record.processes_metadata = added.iter().map(|added| metadata(added, false)).collect();
        let resources = resource_files::add(tx, others, deployment_key, &tenant);
        for resource in &resources {
            resource_files::describe(tx, &mut record, resource, false);
        }
        // Distribute the resources that processes refer to first.
        if !resources.is_empty() {
            tx.distribute(&RemoteCommand::AddResources(resources));
        }
        if !added.is_empty() {
            tx.distribute(&RemoteCommand::AddDefinitions(added));
        }
    }
    let resources = keys(&record);
    tx.emit(Event::Deployed { key: deployment_key, tenant, resources, is_duplicate });
    event(deployment_key, ValueType::Deployment, deployment::CREATED, &record)
}

/// The keys of the processes and other resources in a response.
fn keys(record: &DeploymentRecord) -> Vec<Key> {
    let processes = record.processes_metadata.iter().map(|it| it.process_definition_key);
    let graphs =
        record.decision_requirements_metadata.iter().map(|it| it.decision_requirements_key);
    let forms = record.form_metadata.iter().map(|it| it.form_key);
    let others = record.resource_metadata.iter().map(|it| it.resource_key);
    processes.chain(graphs).chain(forms).chain(others).map(Key).collect()
}

/// The release nearest to the chosen one whose rules accept a deployment, preferably a newer one.
fn accepting_release(tx: &Transaction<'_>, record: &DeploymentRecord) -> Option<Release> {
    let chosen = tx.config.release;
    let newer = Release::ALL.iter().copied().filter(|release| *release > chosen);
    let older = Release::ALL.iter().copied().rev().filter(|release| *release < chosen);
    newer.chain(older).find(|release| read(tx, record, *release).is_ok())
}

/// Parses all resources by the rules of a release, and reports all their errors at once.
fn read(
    tx: &Transaction<'_>,
    record: &DeploymentRecord,
    release: Release,
) -> Result<(Vec<Candidate>, Vec<OtherCandidate>), String> {
    let mut problems = String::new();
    let mut candidates: Vec<Candidate> = Vec::new();
    let mut others: Vec<OtherCandidate> = Vec::new();
    for resource in &record.resources {
        match resource_files::read(tx, &record.tenant_id, resource, release) {
            Some(Ok(found)) => {
                resource_files::check_unique(&others, &found, &mut problems);
                others.push(found);
            }
            Some(Err(problem)) => problems.push_str(&problem),
            None => match parse(tx, resource, release) {
                Ok(processes) => {
                    let checksum = Md5::digest(&resource.resource.0).into();
                    for process in processes {
                        check_unique(&candidates, &process, resource, &mut problems);
                        candidates.push(candidate(tx, record, resource, process, checksum));
                    }
                }
                Err(problem) => problems.push_str(&problem),
            },
        }
    }
    if Behaviour::LimitedNames.applies(release) {
        check_lengths(&record.resources, &others, &mut problems);
    }
    if problems.is_empty() {
        check_bindings(&candidates, &others, &mut problems);
    }
    if problems.is_empty() { Ok((candidates, others)) } else { Err(problems) }
}

/// Parses a BPMN file, and checks that its start events can be subscribed.
fn parse(
    tx: &Transaction<'_>,
    resource: &DeploymentResource,
    release: Release,
) -> Result<Vec<Process>, String> {
    let name = &resource.resource_name;
    if !resource_files::is_bpmn(resource) {
        return Err(format!("\n\n'{name}': unknown resource type"));
    }
    let processes = beegate_bpmn::parse_as(&resource.resource.0, release)
        .map_err(|error| format!("\n'{name}': {error}"))?;
    for process in &processes {
        start_event::check(tx, process).map_err(|(event, failure)| {
            let id = &process.element(event).id;
            format!("\n'{name}': - Element: {id}\n    - ERROR: {}\n", failure.message)
        })?;
    }
    Ok(processes)
}

/// Checks the names and ids that are not in a model.
fn check_lengths(files: &[DeploymentResource], others: &[OtherCandidate], problems: &mut String) {
    let names = files.iter().map(|file| ("Resource names", "name", &*file.resource_name));
    let ids = others.iter().filter_map(|other| Some(("The ID of a form", "id", other.form_id()?)));
    for (subject, kind, text) in names.chain(ids) {
        if let Some(problem) = beegate_bpmn::excess_length(subject, kind, text) {
            problems.push_str(&format!("\n'{text:.40}…': {problem}"));
        }
    }
}

/// A link to a version: the kind of its target (`None` for a process), its id and its binding.
type Link<'a> = (Option<ResourceKind>, &'a Expression, &'a Binding);

fn links(element: &Element) -> Vec<Link<'_>> {
    match &element.kind {
        ElementKind::CallActivity(call) => vec![(None, &call.process_id, &call.binding)],
        ElementKind::DecisionTask(task) => {
            vec![(Some(ResourceKind::Decisions), &task.decision_id, &task.binding)]
        }
        ElementKind::UserTask(UserTask { form: Some(Form::Linked { id, binding }), .. }) => {
            vec![(Some(ResourceKind::Form), id, binding)]
        }
        ElementKind::JobTask(task) => {
            let linked = task.linked_resources.iter();
            linked
                .map(|link| {
                    (Some(ResourceKind::linked_as(&link.resource_type)), &link.id, &link.binding)
                })
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Checks that the targets of `deployment` bindings are part of the deployment. Like Camunda, it
/// skips ids that are expressions and elements inside sub-processes, which fail at run time.
fn check_bindings(processes: &[Candidate], others: &[OtherCandidate], problems: &mut String) {
    for Candidate { process, resource_name, .. } in processes {
        let mut missing = String::new();
        let is_top_level = |element: &&Element| element.flow_scope == Some(ElementIndex::PROCESS);
        for element in process.elements.iter().filter(is_top_level) {
            for (kind, id, binding) in links(element) {
                let (Some(id), Binding::Deployment) = (id.static_text(), binding) else { continue };
                let (what, found) = match kind {
                    None => ("process", processes.iter().any(|other| other.process.id == id)),
                    Some(kind) => {
                        let what = match kind {
                            ResourceKind::Decisions => "decision",
                            ResourceKind::Form => "form",
                            ResourceKind::Generic => "resource",
                        };
                        (what, others.iter().any(|other| other.provides(kind, id)))
                    }
                };
                if !found {
                    missing.push_str(&format!(
                        "- Element: {} > extensionElements > {}\n    - ERROR: Expected to find \
                         {what} with id '{id}' in current deployment, but not found.\n",
                        element.id,
                        linking_extension(element)
                    ));
                }
            }
        }
        if !missing.is_empty() {
            problems.push_str(&format!("\n'{resource_name}':\n{missing}"));
        }
    }
}

/// The extension that has the links of an element.
const fn linking_extension(element: &Element) -> &'static str {
    match element.kind {
        ElementKind::CallActivity(_) => "calledElement",
        ElementKind::DecisionTask(_) => "calledDecision",
        ElementKind::UserTask(_) => "formDefinition",
        _ => "linkedResources > linkedResource",
    }
}

fn check_unique(
    earlier: &[Candidate],
    process: &Process,
    resource: &DeploymentResource,
    problems: &mut String,
) {
    if let Some(first) = earlier.iter().find(|candidate| candidate.process.id == process.id) {
        problems.push_str(&format!(
            "\nDuplicated process id in resources '{}' and '{}'",
            shortened(&first.resource_name),
            shortened(&resource.resource_name)
        ));
    }
}

fn candidate(
    tx: &Transaction<'_>,
    record: &DeploymentRecord,
    resource: &DeploymentResource,
    process: Process,
    checksum: [u8; 16],
) -> Candidate {
    let latest = tx.state.definitions.latest(&record.tenant_id, &process.id);
    let next_version = tx.state.definitions.next_version(&record.tenant_id, &process.id);
    let same = |latest: &&Arc<Definition>| {
        latest.checksum == checksum
            && latest.resource_name == resource.resource_name
            // Camunda compares only with the last deployed version, even if that was deleted.
            && latest.version + 1 == next_version
    };
    let duplicate_of = latest.filter(same).cloned();
    Candidate {
        resource_name: resource.resource_name.clone(),
        checksum,
        resource: resource.resource.0.clone(),
        process,
        duplicate_of,
    }
}

fn add(
    tx: &mut Transaction<'_>,
    candidates: Vec<Candidate>,
    deployment_key: Key,
    tenant: &Arc<str>,
) -> Vec<Arc<Definition>> {
    let mut added = Vec::with_capacity(candidates.len());
    for Candidate { resource_name, checksum, resource, process, .. } in candidates {
        let definition = Arc::new(Definition {
            key: tx.new_key(),
            version: tx.state.definitions.next_version(tenant, &process.id),
            tenant: tenant.clone(),
            deployment_key,
            resource_name,
            checksum,
            resource,
            process,
        });
        start_event::add_definition(tx, definition.clone());
        added.push(definition);
    }
    added
}

fn metadata(definition: &Definition, is_duplicate: bool) -> ProcessMetadata {
    ProcessMetadata {
        bpmn_process_id: definition.process_id().to_owned(),
        version: definition.version,
        process_definition_key: definition.key.0,
        resource_name: definition.resource_name.clone(),
        checksum: Binary(Bytes::copy_from_slice(&definition.checksum)),
        is_duplicate,
        tenant_id: definition.tenant.to_string(),
        deployment_key: definition.deployment_key.0,
        version_tag: definition.process.version_tag.clone().unwrap_or_default().to_string(),
    }
}
