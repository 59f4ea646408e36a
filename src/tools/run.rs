//! `beegate run`: deploys models, starts an instance and follows it.
//!
//! It polls the embedded broker's tree of the instance, or else the searches, which every cluster from
//! 8.8 on has.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Arg, Args};
use http::StatusCode;
use serde_json::{Value, json};
use tonic::Code;

use super::connection::{Client, GatewayOptions, TenantOption};
use super::describe::{Description, Waits};
use super::error::CallError;
use super::models::{self, Model};
use super::output::{field, json_line, print, print_json, printable, warn};
use super::search::{Search, with_called};
use super::tree::{self, Progress, Tree};
use super::{deploy, variables};
use beegate_proto::gateway::deployment::Metadata;
use beegate_proto::gateway::{
    CreateProcessInstanceRequest, DeployResourceResponse, ProcessMetadata,
};

/// The pause between two polls.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a cluster may take to distribute a deployment, or to export a new instance.
const PROPAGATION: Duration = Duration::from_secs(30);
/// The maximum number of new elements that one poll prints.
const ELEMENTS_PER_POLL: usize = 10_000;

/// The end of the help of a command that follows an instance.
pub(super) const EXIT_CODES: &str = "Exit codes: 0 if it completes, 1 if it is canceled or has an \
                                     incident, 2 if a call failed or time ran out.";

/// Describes `--timeout` for a command that follows an instance.
pub(super) fn as_limit(timeout: Arg) -> Arg {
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
    pub(super) gateway: GatewayOptions,
}

/// Why following an instance has ended.
enum Outcome {
    Completed,
    Canceled,
    Incident,
    TimedOut(Duration),
}

pub(super) async fn run(arguments: &RunArguments, client: &Client) -> Result<ExitCode, CallError> {
    let (variables, tenant_id) = (variables::read(&arguments.variables)?, arguments.tenant.id());
    let models = models::load(&arguments.files)?;
    let deployment = deploy::deploy(client, &models, &tenant_id).await?;
    if !client.json {
        deploy::report(client, &deployment);
    }
    let process_definition_key = choose(arguments, &models, &deployment)?.process_definition_key;
    let creation = CreateProcessInstanceRequest {
        process_definition_key,
        variables,
        tenant_id,
        ..CreateProcessInstanceRequest::default()
    };
    start_and_follow(client, creation, arguments.gateway.timeout).await
}

/// Starts an instance, and prints its progress until it ends, has an incident or exceeds the limit.
pub(super) async fn start_and_follow(
    client: &Client,
    creation: CreateProcessInstanceRequest,
    limit: Option<Duration>,
) -> Result<ExitCode, CallError> {
    let key = start(client, creation).await?;
    let progress = Some(Progress::default());
    let mut follower = Follower { client, key, progress, cursor: None, waits: BTreeSet::new() };
    follower.print(&format!("instance {key} is started"));
    let lost = |error| CallError::Failed(format!("cannot follow instance {key}: {error}"));
    let outcome = follower.follow(limit).await.map_err(lost)?;
    let description = Description::fetch(client, key).await.map_err(lost)?;
    if client.json {
        print_json(&description);
    }
    match outcome {
        Outcome::Completed => {
            follower.print(&format!("instance {key} is completed"));
            follower.print(&json_line(&description.variables.into()));
            return Ok(ExitCode::SUCCESS);
        }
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
async fn start(client: &Client, creation: CreateProcessInstanceRequest) -> Result<i64, CallError> {
    let (mut gateway, began) = (client.gateway().await?, Instant::now());
    loop {
        match client.call(gateway.create_process_instance(creation.clone())).await {
            Err(CallError::Rejected { code: Code::NotFound, .. })
                if began.elapsed() < PROPAGATION =>
            {
                tokio::time::sleep(INTERVAL).await;
            }
            created => return Ok(created?.process_instance_key),
        }
    }
}

/// Prints an instance's progress.
struct Follower<'a> {
    client: &'a Client,
    key: i64,
    /// What was printed of the tree. `None` in front of a cluster, for which the other fields are.
    progress: Option<Progress>,
    /// The position after the last element that was printed.
    cursor: Option<Value>,
    /// The lines for what the instance was waiting for at the last poll.
    waits: BTreeSet<String>,
}

impl Follower<'_> {
    fn print(&self, line: &str) {
        if !self.client.json {
            print(line);
        }
    }

    async fn follow(&mut self, limit: Option<Duration>) -> Result<Outcome, CallError> {
        let began = Instant::now();
        loop {
            match self.poll().await {
                Ok(Some(outcome)) => return Ok(outcome),
                Ok(None) => {}
                Err(CallError::Status { status: StatusCode::NOT_FOUND, .. })
                    if began.elapsed() < limit.unwrap_or(PROPAGATION) => {}
                Err(error) => return Err(error),
            }
            if let Some(limit) = limit.filter(|limit| began.elapsed() >= *limit) {
                return Ok(Outcome::TimedOut(limit));
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    async fn poll(&mut self) -> Result<Option<Outcome>, CallError> {
        if let Some(progress) = &mut self.progress
            && let Some(tree) = Tree::fetch(self.client, self.key).await?
        {
            progress.advance(&tree).iter().for_each(|line| self.print(line));
            return Ok(outcome(tree.root(), tree.root()["hasIncident"] == true));
        }
        self.progress = None;
        self.poll_searches().await
    }

    /// The elements are read last, so that they include those of the state and the waits.
    async fn poll_searches(&mut self) -> Result<Option<Outcome>, CallError> {
        let instance = self.client.get(&format!("/v2/process-instances/{}", self.key)).await?;
        let instances = with_called(self.client, Some(self.key)).await?;
        let waits = Waits::fetch(self.client, self.key, &instances).await?;
        let search = Search {
            path: "element-instances/search",
            filter: json!({"processInstanceKey": self.key.to_string()}),
            sort: "elementInstanceKey",
            limit: ELEMENTS_PER_POLL,
        };
        let elements = search.send_after(self.client, self.cursor.take()).await?;
        for element in &elements.items {
            let name = element["elementName"].as_str().filter(|name| !name.is_empty());
            let name = field(element, if name.is_some() { "elementName" } else { "elementId" });
            self.print(&format!("  {}", tree::heading(element, &name)));
        }
        self.cursor = elements.end;
        let outcome = outcome(&instance, !waits.incidents.is_empty());
        // New elements may have ended the waits, which were read before them.
        let is_still = elements.items.is_empty() && outcome.is_none();
        if is_still || matches!(outcome, Some(Outcome::Incident)) {
            let lines = wait_lines(&waits);
            lines.difference(&self.waits).for_each(|line| self.print(&format!("    {line}")));
            self.waits = lines;
        }
        Ok(outcome)
    }
}

fn outcome(instance: &Value, has_incident: bool) -> Option<Outcome> {
    match instance["state"].as_str() {
        Some("COMPLETED") => Some(Outcome::Completed),
        Some("TERMINATED" | "CANCELED") => Some(Outcome::Canceled),
        _ => has_incident.then_some(Outcome::Incident),
    }
}

fn wait_lines(waits: &Waits) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for job in &waits.jobs {
        let [key, kind, element] = ["jobKey", "type", "elementId"].map(|name| field(job, name));
        lines.insert(format!("{element} waits for a worker of type {kind} (job {key})"));
    }
    for task in &waits.user_tasks {
        let [key, element] = ["userTaskKey", "elementId"].map(|name| field(task, name));
        lines.insert(format!("{element} waits for a user (task {key})"));
    }
    for subscription in &waits.message_subscriptions {
        let [name, key, element] =
            ["messageName", "correlationKey", "elementId"].map(|name| field(subscription, name));
        lines.insert(format!("{element} waits for message '{name}' with key '{key}'"));
    }
    for incident in &waits.incidents {
        let [key, message, element] =
            ["incidentKey", "errorMessage", "elementId"].map(|name| field(incident, name));
        lines.insert(format!("{element} has incident {key}: {message}"));
    }
    lines
}
