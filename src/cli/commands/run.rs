//! `beegate run`: deploys models, starts an instance and follows it.
//!
//! It polls the embedded broker's tree of the instance, or else the searches, which every cluster from
//! 8.8 on has. Several embedded brokers have neither, so there it reads their events.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Arg, Args};
use tonic::Code;

use super::event_stream::{self, Events};
use super::run_events::Followed;
use super::{deploy, describe, variables};
use crate::client::{AdminOptions, Client, GatewayOptions, NoSearches, TenantOption};
use crate::error::CallError;
use crate::output::tree::Progress;
use crate::output::{json_line, print, print_json, printable, warn};
use crate::project::models::{self, Model};
use beegate_config::Loader;
use beegate_operations::tree::Searcher;
use beegate_operations::{Rest as _, if_served};
use beegate_proto::gateway::deployment::Metadata;
use beegate_proto::gateway::{
    CreateProcessInstanceRequest, CreateProcessInstanceResponse, DeployResourceResponse,
    ProcessMetadata,
};
use beegate_rest_model::items::State;
use beegate_rest_model::{Key, Object};
use beegate_runtime::clock::wall;

/// The pause between two polls.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a cluster may take to distribute a deployment, or to export a new instance.
const PROPAGATION: Duration = Duration::from_secs(30);
/// The pause between two polls of a cluster, each of which takes several searches.
const CLUSTER_INTERVAL: Duration = Duration::from_secs(1);

/// The end of the help of a command that follows an instance.
pub(crate) const EXIT_CODES: &str = "Exit codes: 0 if it completes, 1 if it is canceled or has an \
                                     incident, 2 if a call failed or time ran out.";

/// Describes `--timeout` for a command that follows an instance.
pub(crate) fn as_limit(timeout: Arg) -> Arg {
    timeout.help("How long to follow the instance [default: until it ends]").help_heading(None)
}

/// Arguments of `beegate run`.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, mut_arg("timeout", as_limit))]
pub struct RunArguments {
    /// The process, and other models or folders to deploy with it.
    #[arg(required = true)]
    files: Vec<PathBuf>,

    /// The id of the process to start [default: the only one, or the one in the first file].
    #[arg(long, value_name = "ID")]
    process: Option<String>,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// Why following an instance has ended.
enum Outcome {
    Completed,
    Canceled,
    Incident,
    TimedOut(Duration),
}

pub(crate) async fn run(
    (arguments, loader): (&RunArguments, &Loader),
    client: &Client,
) -> Result<ExitCode, CallError> {
    let variables = variables::read(&arguments.variables)?;
    let tenant_id = arguments.tenant.id();
    let models = models::load(&arguments.files)?;
    let admin = AdminOptions::default();
    let events = match client.lacks_searches().await? {
        Some(NoSearches { dev_cluster: Some(cluster), .. }) => {
            Some(event_stream::of_cluster(cluster.control, &admin, loader).await?)
        }
        Some(NoSearches { detail, .. }) => {
            return Err(CallError::Failed(format!(
                "`run` cannot follow an instance here; use `deploy` and `start --wait`\n{detail}"
            )));
        }
        None => None,
    };
    let deployment = deploy::deploy(client, &models, &tenant_id).await?;
    if !client.json {
        deploy::report(client, &deployment);
    }
    let process = choose(arguments, &models, &deployment)?;
    // Not by its key, which access rules cannot always resolve.
    let creation = CreateProcessInstanceRequest {
        bpmn_process_id: process.bpmn_process_id.clone(),
        version: process.version,
        variables,
        tenant_id,
        ..CreateProcessInstanceRequest::default()
    };
    let key = Key(start(client, creation).await?.process_instance_key);
    follow_to_end(client, key, events, arguments.gateway.timeout).await
}

/// Prints the progress of a new instance until it ends, has an incident or exceeds the limit.
pub(crate) async fn follow_to_end(
    client: &Client,
    key: Key,
    events: Option<Events<'_>>,
    limit: Option<Duration>,
) -> Result<ExitCode, CallError> {
    if !client.json {
        print(format!("instance {key} is started"));
    }
    let outcome = match events {
        Some(events) => follow_events(client, key, events, limit).await,
        None => follow_searches(client, key, limit).await,
    };
    let lost = |error| CallError::Failed(format!("cannot follow instance {key}: {error}"));
    match outcome.map_err(lost)? {
        Outcome::Completed => return Ok(ExitCode::SUCCESS),
        Outcome::Canceled => warn(format!("instance {key} is canceled")),
        Outcome::Incident => warn(format!("instance {key} has an incident; see `beegate resolve`")),
        Outcome::TimedOut(limit) => {
            return Err(CallError::Failed(format!(
                "instance {key} did not complete within {limit:?} (--timeout) and is still running"
            )));
        }
    }
    Ok(ExitCode::FAILURE)
}

async fn follow_searches(
    client: &Client,
    key: Key,
    limit: Option<Duration>,
) -> Result<Outcome, CallError> {
    let outcome = follow(client, key, limit).await?;
    if client.json {
        let _success = describe::run(key, client).await?;
    } else if matches!(outcome, Outcome::Completed) {
        print_completed(key, &client.variables(key).await?);
    }
    Ok(outcome)
}

async fn follow_events(
    client: &Client,
    key: Key,
    events: Events<'_>,
    limit: Option<Duration>,
) -> Result<Outcome, CallError> {
    let mut instance = Followed::new(key);
    let limit = limit.unwrap_or(Duration::MAX);
    let read = tokio::time::timeout(limit, instance.read(events, !client.json)).await;
    let outcome = match (read.ok().transpose()?, instance.state) {
        (None, _) => Outcome::TimedOut(limit),
        (_, State::Completed) => Outcome::Completed,
        (_, State::Terminated) => Outcome::Canceled,
        _ => Outcome::Incident,
    };
    if client.json {
        print_json(&instance);
    } else if matches!(outcome, Outcome::Completed) {
        print_completed(key, &instance.variables);
    }
    Ok(outcome)
}

fn print_completed(key: Key, variables: &Object) {
    print(format!("instance {key} is completed\n{}", json_line(variables)));
}

/// The process to start.
fn choose<'d>(
    arguments: &RunArguments,
    models: &[Model],
    deployment: &'d DeployResourceResponse,
) -> Result<&'d ProcessMetadata, CallError> {
    let processes = deployment.deployments.iter().filter_map(|one| match &one.metadata {
        Some(Metadata::Process(process)) => Some(process),
        _ => None,
    });
    let processes: Vec<&ProcessMetadata> = processes.collect();
    let first_file = models.iter().find(|model| Some(&model.path) == arguments.files.first());
    let is_wanted = |process: &&&ProcessMetadata| match (&arguments.process, first_file) {
        (Some(id), _) => process.bpmn_process_id == *id,
        (None, Some(model)) => processes.len() == 1 || process.resource_name == model.name,
        (None, None) => true,
    };
    match processes.iter().filter(is_wanted).collect::<Vec<_>>()[..] {
        [process] => Ok(process),
        _ if processes.is_empty() => Err(CallError::Failed("the files have no process".to_owned())),
        _ => {
            let ids: Vec<_> = processes.iter().map(|one| printable(&one.bpmn_process_id)).collect();
            Err(CallError::Failed(format!("pass --process with one of: {}", ids.join(", "))))
        }
    }
}

/// Creates the instance. A cluster's other partitions learn of a deployment with a delay.
pub(crate) async fn start(
    client: &Client,
    creation: CreateProcessInstanceRequest,
) -> Result<CreateProcessInstanceResponse, CallError> {
    let mut gateway = client.gateway().await?;
    let began = Instant::now();
    loop {
        match client.call(gateway.create_process_instance(creation.clone())).await {
            Err(CallError::Rejected { code: Code::NotFound, .. })
                if began.elapsed() < PROPAGATION =>
            {
                tokio::time::sleep(INTERVAL).await;
            }
            created => return created,
        }
    }
}

/// Waits until the searches show a new instance.
async fn await_export(client: &Client, key: Key, limit: Option<Duration>) -> Result<(), CallError> {
    let began = Instant::now();
    let mut limit = limit;
    loop {
        let error = match client.instance(key).await {
            Err(error) if error.is_not_found() => error,
            found => return found.map(drop),
        };
        if limit.is_none() {
            limit = Some(PROPAGATION + client.embedded_lag().await.unwrap_or_default());
        }
        if limit.is_some_and(|limit| began.elapsed() >= limit) {
            return Err(client.mention_lag(error).await);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Prints an instance's progress.
async fn follow(client: &Client, key: Key, limit: Option<Duration>) -> Result<Outcome, CallError> {
    let began = Instant::now();
    // Until then, the embedded broker's tree gets 404 like a cluster's.
    await_export(client, key, limit).await?;
    let mut progress = Progress::default();
    let mut cluster: Option<Searcher<'_, Client>> = None;
    loop {
        let tree = match &mut cluster {
            Some(searcher) => searcher.tree(key, &[], wall()).await.map(Some),
            None => if_served(client.get(&format!("process-instances/{key}/tree")).await),
        };
        match tree {
            Ok(Some(tree)) => {
                if !client.json {
                    progress
                        .advance(&tree, &client.statuses_of(&tree).await)
                        .iter()
                        .for_each(print);
                }
                let has_incident = tree.items.iter().any(|node| !node.incidents.is_empty());
                match tree.items.first().map(|root| (root.state, root.has_incident || has_incident))
                {
                    Some((State::Completed, _)) => return Ok(Outcome::Completed),
                    Some((State::Terminated | State::Canceled, _)) => return Ok(Outcome::Canceled),
                    Some((_, true)) => return Ok(Outcome::Incident),
                    _ => {}
                }
            }
            Ok(None) => {
                cluster = Some(Searcher::new(client));
                continue;
            }
            Err(error)
                if error.is_not_found() && began.elapsed() < limit.unwrap_or(PROPAGATION) => {}
            Err(error) => return Err(error),
        }
        if let Some(limit) = limit.filter(|limit| began.elapsed() >= *limit) {
            return Ok(Outcome::TimedOut(limit));
        }
        tokio::time::sleep(if cluster.is_some() { CLUSTER_INTERVAL } else { INTERVAL }).await;
    }
}
