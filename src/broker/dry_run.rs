//! Validation of a deployment or an expression without a broker.

use beegate_config::CamundaVersion;
use beegate_engine::{
    Access, CommandInput, Engine, EngineConfig, Input, Output, RequestId, Response,
};
use beegate_model::{CommandKind, Key, Millis, PartitionId};
use beegate_wire::record::{Binary, DeploymentRecord, DeploymentResource, Record};

/// Deploys resources, each a name and its content, to a temporary engine.
///
/// # Errors
/// The reason why a broker would reject them.
pub fn deploy(
    now: Millis,
    version: CamundaVersion,
    resources: Vec<(String, Vec<u8>)>,
) -> Result<(), String> {
    let resource = |(resource_name, content): (String, Vec<u8>)| DeploymentResource {
        resource_name,
        resource: Binary(content.into()),
    };
    let record = DeploymentRecord {
        resources: resources.into_iter().map(resource).collect(),
        ..DeploymentRecord::default()
    };
    let command = CommandInput {
        request: RequestId(0),
        value_type: CommandKind::Deploy.value_type(),
        intent: CommandKind::Deploy.intent(),
        key: Key::NONE,
        operation_reference: None,
        access: Access::UNRESTRICTED,
        value: record.to_bytes(),
    };
    let config = EngineConfig::new(PartitionId::DEPLOYMENT, 1);
    let mut engine = Engine::new(EngineConfig { release: version.release(), ..config });
    let mut outputs = Vec::new();
    engine.handle(now, Input::Command(command), &mut outputs);
    let response = outputs.into_iter().find_map(|output| match output {
        Output::Reply { response, .. } => Some(response),
        _ => None,
    });
    match response {
        Some(Response::Event { .. }) => Ok(()),
        Some(Response::Rejection { reason, .. }) => Err(reason),
        Some(Response::Error { message, .. }) => Err(message),
        None => Err("the engine did not respond".to_owned()),
    }
}

/// Why a text is not valid in Camunda's FEEL.
#[must_use]
pub fn feel_error(text: &str) -> Option<String> {
    beegate_feel::Expression::parse_camunda(text).err().map(|error| error.to_string())
}
