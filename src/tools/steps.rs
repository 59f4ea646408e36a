//! `beegate deploy`, `start`, `jobs`, `publish` and `resolve`: basic process operations
//! from a shell.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use super::cli::{
    DeployArguments, JobsArguments, PublishArguments, ResolveArguments, StartArguments,
};
use super::client::{call, connect};
use super::error::CallError;
use beegate_proto::gateway::deployment::Metadata;
use beegate_proto::gateway::gateway_client::GatewayClient;
use beegate_proto::gateway::{
    ActivateJobsRequest, ActivatedJob, CompleteJobRequest, CreateProcessInstanceRequest,
    CreateProcessInstanceWithResultRequest, DeployResourceRequest, Deployment,
    PublishMessageRequest, ResolveIncidentRequest, Resource, UpdateJobRetriesRequest,
};
use beegate_runtime::clock::whole_millis;

/// The file extensions that can be deployed.
const EXTENSIONS: [&str; 4] = ["bpmn", "dmn", "form", "rpa"];
/// How often watched files are checked.
const WATCH_INTERVAL: Duration = Duration::from_millis(500);

/// Prints the result or the error.
fn report(done: Result<String, CallError>) -> ExitCode {
    match done {
        Ok(output) => {
            println!("{output}");
            ExitCode::SUCCESS
        }
        Err(error) => error.report(),
    }
}

/// The argument itself, or the content of the file that it names after an `@`.
fn inline_or_file(given: &str) -> Result<String, CallError> {
    match given.strip_prefix('@') {
        Some(file) => {
            std::fs::read_to_string(file).map_err(|e| CallError::file(Path::new(file), e))
        }
        None => Ok(given.to_owned()),
    }
}

/// Deploys files, once or whenever they change.
#[must_use]
pub fn deploy(arguments: &DeployArguments) -> ExitCode {
    let mut known = BTreeMap::new();
    loop {
        let found = match found(&arguments.files) {
            Ok(found) if found.is_empty() => {
                eprintln!("beegate: there is no .bpmn, .dmn, .form or .rpa file");
                return ExitCode::FAILURE;
            }
            Ok(found) => found,
            Err(error) => return error.report(),
        };
        let is_new = |(file, changed): &(&PathBuf, &SystemTime)| known.get(*file) != Some(*changed);
        let new: Vec<_> = found.iter().filter(is_new).map(|(file, _)| file.clone()).collect();
        if !new.is_empty() {
            let code = report(call(&arguments.gateway, deploy_files(arguments, &new)));
            if !arguments.watch {
                return code;
            }
        }
        known = found;
        std::thread::sleep(WATCH_INTERVAL);
    }
}

/// The files with their modification times.
fn found(files: &[PathBuf]) -> Result<BTreeMap<PathBuf, SystemTime>, CallError> {
    let mut found = BTreeMap::new();
    for file in files {
        let content = std::fs::metadata(file).map_err(|error| CallError::file(file, error))?;
        if content.is_dir() {
            let entries = std::fs::read_dir(file).map_err(|error| CallError::file(file, error))?;
            for entry in entries {
                let path = entry.map_err(|error| CallError::file(file, error))?.path();
                let kind = path.extension().and_then(|kind| kind.to_str());
                if kind.is_some_and(|kind| EXTENSIONS.contains(&kind)) {
                    // A file that was deleted in the meantime is skipped.
                    let changed = path.metadata().and_then(|file| file.modified());
                    found.extend(changed.ok().map(|changed| (path, changed)));
                }
            }
        } else {
            let changed = content.modified().map_err(|error| CallError::file(file, error))?;
            found.insert(file.clone(), changed);
        }
    }
    Ok(found)
}

async fn deploy_files(arguments: &DeployArguments, files: &[PathBuf]) -> Result<String, CallError> {
    let resource = |file: &PathBuf| {
        let content = std::fs::read(file).map_err(|error| CallError::file(file, error))?;
        let name = file.file_name().map(|name| name.to_string_lossy().into_owned());
        Ok(Resource { name: name.unwrap_or_default(), content: content.into() })
    };
    let resources = files.iter().map(resource).collect::<Result<_, CallError>>()?;
    let message = DeployResourceRequest { resources, tenant_id: arguments.tenant.clone() };
    let mut client = GatewayClient::new(connect(&arguments.gateway).await?);
    let deployed = client.deploy_resource(message).await?.into_inner().deployments;
    Ok(deployed.iter().filter_map(described).collect::<Vec<_>>().join("\n"))
}

fn described(deployment: &Deployment) -> Option<String> {
    let (kind, id, version, key) = match deployment.metadata.as_ref()? {
        Metadata::Process(it) => {
            ("process", &it.bpmn_process_id, it.version, it.process_definition_key)
        }
        Metadata::Decision(it) => ("decision", &it.dmn_decision_id, it.version, it.decision_key),
        Metadata::Form(it) => ("form", &it.form_id, it.version, it.form_key),
        _ => return None,
    };
    Some(format!("{kind} {id}, version {version}, key {key}"))
}

/// Starts a process instance.
#[must_use]
pub fn start(arguments: &StartArguments) -> ExitCode {
    report(call(&arguments.gateway, started(arguments)))
}

async fn started(arguments: &StartArguments) -> Result<String, CallError> {
    let creation = CreateProcessInstanceRequest {
        bpmn_process_id: arguments.process.clone(),
        version: arguments.version.unwrap_or(-1),
        variables: inline_or_file(&arguments.variables)?,
        tenant_id: arguments.tenant.clone(),
        ..CreateProcessInstanceRequest::default()
    };
    let gateway = &arguments.gateway;
    let mut client = GatewayClient::new(connect(gateway).await?);
    if !arguments.wait {
        let created = client.create_process_instance(creation).await?.into_inner();
        return Ok(created.process_instance_key.to_string());
    }
    let message = CreateProcessInstanceWithResultRequest {
        request: Some(creation),
        request_timeout: whole_millis(gateway.timeout),
        fetch_variables: Vec::new(),
    };
    Ok(client.create_process_instance_with_result(message).await?.into_inner().variables)
}

/// Activates jobs.
#[must_use]
pub fn jobs(arguments: &JobsArguments) -> ExitCode {
    report(call(&arguments.gateway, activated(arguments)))
}

async fn activated(arguments: &JobsArguments) -> Result<String, CallError> {
    let gateway = &arguments.gateway;
    let completion = arguments.complete.as_deref().map(inline_or_file).transpose()?;
    let message = ActivateJobsRequest {
        r#type: arguments.job_type.clone(),
        worker: "beegate jobs".to_owned(),
        timeout: whole_millis(arguments.hold),
        max_jobs_to_activate: arguments.max,
        // No long polling.
        request_timeout: -1,
        ..ActivateJobsRequest::default()
    };
    let mut client = GatewayClient::new(connect(gateway).await?);
    let mut responses = client.activate_jobs(message).await?.into_inner();
    let mut lines = Vec::new();
    while let Some(response) = responses.message().await? {
        for job in response.jobs {
            if let Some(variables) = &completion {
                let message = CompleteJobRequest {
                    job_key: job.key,
                    variables: variables.clone(),
                    ..CompleteJobRequest::default()
                };
                client.complete_job(message).await?;
            }
            lines.push(line(&job));
        }
    }
    if lines.is_empty() {
        return Ok(format!("there is no job of type {}", arguments.job_type));
    }
    Ok(lines.join("\n"))
}

fn line(job: &ActivatedJob) -> String {
    let variables: serde_json::Value = serde_json::from_str(&job.variables).unwrap_or_default();
    serde_json::json!({
        "key": job.key.to_string(),
        "processInstanceKey": job.process_instance_key.to_string(),
        "elementId": job.element_id,
        "retries": job.retries,
        "variables": variables,
    })
    .to_string()
}

/// Publishes a message.
#[must_use]
pub fn publish(arguments: &PublishArguments) -> ExitCode {
    report(call(&arguments.gateway, published(arguments)))
}

async fn published(arguments: &PublishArguments) -> Result<String, CallError> {
    let message = PublishMessageRequest {
        name: arguments.name.clone(),
        correlation_key: arguments.key.clone(),
        time_to_live: whole_millis(arguments.ttl),
        variables: inline_or_file(&arguments.variables)?,
        tenant_id: arguments.tenant.clone(),
        ..PublishMessageRequest::default()
    };
    let mut client = GatewayClient::new(connect(&arguments.gateway).await?);
    let key = client.publish_message(message).await?.into_inner().key;
    Ok(format!("message {key} is published"))
}

/// Resolves an incident.
#[must_use]
pub fn resolve(arguments: &ResolveArguments) -> ExitCode {
    report(call(&arguments.gateway, resolved(arguments)))
}

async fn resolved(arguments: &ResolveArguments) -> Result<String, CallError> {
    let gateway = &arguments.gateway;
    let mut client = GatewayClient::new(connect(gateway).await?);
    if let Some(job_key) = arguments.job {
        let retries = arguments.retries;
        let message = UpdateJobRetriesRequest { job_key, retries, ..Default::default() };
        client.update_job_retries(message).await?;
    }
    let message = ResolveIncidentRequest { incident_key: arguments.incident, ..Default::default() };
    client.resolve_incident(message).await?;
    Ok(format!("incident {} is resolved", arguments.incident))
}
