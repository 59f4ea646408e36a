//! `beegate deploy`: deploys files and folders, once or whenever they change.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use serde_json::json;
use tonic::Code;

use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::CallError;
use crate::output::{json_line, print, warn};
use crate::project::models::{self, Deployed, Model, ModelError};
use crate::project::watch::{DeployError, Watcher};
use beegate_proto::gateway::deployment::Metadata;
use beegate_proto::gateway::{DeployResourceRequest, DeployResourceResponse, Resource};

/// Arguments of `beegate deploy`.
#[derive(Args, Debug)]
pub struct DeployArguments {
    /// Processes, decisions and forms, or folders that contain them.
    #[arg(required = true)]
    files: Vec<PathBuf>,

    /// Keeps running and deploys files when they change.
    #[arg(long)]
    watch: bool,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
    arguments: &DeployArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let tenant = arguments.tenant.id();
    if arguments.watch {
        let unavailable = |error: CallError| DeployError::Unavailable(error.to_string());
        let deploy = async |models: &[Model]| match send(client, models, &tenant).await {
            Ok(response) => report_with_address(client, &response).await.map_err(unavailable),
            Err(CallError::Rejected { code: Code::InvalidArgument, message, .. }) => {
                Err(DeployError::Rejected(message))
            }
            Err(error) => Err(unavailable(error)),
        };
        Watcher::new(&arguments.files)?.run(deploy).await;
        return Ok(ExitCode::SUCCESS);
    }
    match models::load(&arguments.files) {
        Err(error @ ModelError::Empty) => {
            warn(error);
            Ok(ExitCode::FAILURE)
        }
        models => {
            report_with_address(client, &deploy(client, &models?, &tenant).await?).await?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Deploys the models together. A rejection has their paths and line numbers.
pub(crate) async fn deploy(
    client: &Client,
    models: &[Model],
    tenant: &str,
) -> Result<DeployResourceResponse, CallError> {
    send(client, models, tenant).await.map_err(|error| match error {
        CallError::Rejected { code, message, cause } => {
            CallError::Rejected { code, message: models::locate(&message, models), cause }
        }
        other => other,
    })
}

/// Deploys the models together. A rejection is the broker's own.
pub(crate) async fn send(
    client: &Client,
    models: &[Model],
    tenant: &str,
) -> Result<DeployResourceResponse, CallError> {
    let resource =
        |model: &Model| Resource { name: model.name.clone(), content: model.content.clone() };
    let resources = models.iter().map(resource).collect();
    let request = DeployResourceRequest { resources, tenant_id: tenant.to_owned() };
    client.call(client.gateway().await?.deploy_resource(request)).await
}

/// Also says where it went, which a variable may have decided.
async fn report_with_address(
    client: &Client,
    response: &DeployResourceResponse,
) -> Result<(), CallError> {
    report(client, response);
    let (address, _) = client.grpc_address().await?;
    warn(format!("deployed to {address}"));
    Ok(())
}

/// Prints what a deployment contains. Its JSON is one line, because `--watch` prints many.
pub(crate) fn report(client: &Client, response: &DeployResourceResponse) {
    let metadata = response.deployments.iter().filter_map(|one| one.metadata.as_ref());
    let deployed: Vec<Deployed> = metadata.filter_map(described).collect();
    if client.json {
        let key = response.key.to_string();
        print(json_line(&json!({"deploymentKey": key, "deployments": deployed})));
    } else if deployed.is_empty() {
        // gRPC does not describe RPA scripts.
        print(format!("deployment {}", response.key));
    } else {
        deployed.iter().for_each(print);
    }
}

fn described(metadata: &Metadata) -> Option<Deployed> {
    Some(match metadata {
        Metadata::Process(it) => {
            Deployed::new("process", &it.bpmn_process_id, it.version, it.process_definition_key)
        }
        Metadata::Decision(it) => {
            Deployed::new("decision", &it.dmn_decision_id, it.version, it.decision_key)
        }
        Metadata::Form(it) => Deployed::new("form", &it.form_id, it.version, it.form_key),
        Metadata::DecisionRequirements(_) => return None,
    })
}

impl From<ModelError> for CallError {
    fn from(error: ModelError) -> Self {
        Self::Failed(error.to_string())
    }
}
