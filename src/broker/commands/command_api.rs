//! `command-api-P`: decodes requests and routes them to the partition's queue (command-api §5.2).

use std::sync::Arc;

use bytes::Bytes;

use super::authorization::access_of;
use super::batches;
use super::cluster_variables;
use super::context::Context;
use super::directory;
use super::history;
use crate::access::Authority;
use crate::limits::Limits;
use crate::partition::{Partition, Submission};
use crate::reply;
use beegate_engine::{CommandInput, RequestId, Response};
use beegate_model::{CommandKind, ErrorCode, Key, Tenants, ValueType};
use beegate_net::{Handler, Message, Responder};
use beegate_runtime::task;
use beegate_wire::DecodeError;
use beegate_wire::sbe::{ExecuteCommandRequest, Header, Message as _};

/// Handles `command-api-P` of one partition.
#[derive(Debug)]
pub struct CommandApi {
    /// The target partition.
    pub partition: Partition,
    /// The size limits.
    pub limits: Limits,
    /// For the commands that no engine executes.
    pub context: Arc<Context>,
}

/// An error response to a request that does not reach the engine.
#[derive(Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The error code.
    pub code: ErrorCode,
    /// The message, which starts like that of a JVM broker.
    pub message: String,
}

impl Refusal {
    /// The request is malformed.
    pub fn unreadable(cause: impl std::fmt::Display) -> Self {
        let message = format!("Expected to handle client message, but could not read it: {cause}");
        Self { code: ErrorCode::MalformedRequest, message }
    }

    /// The request has the wrong SBE template.
    pub fn template(expected: u16, found: u16) -> Self {
        let message = format!(
            "Expected to handle only messages with template IDs of [{expected}], but received one \
             with id '{found}'"
        );
        Self { code: ErrorCode::InvalidMessageTemplate, message }
    }

    /// This broker does not support the request.
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self { code: ErrorCode::UnsupportedMessage, message: message.into() }
    }

    /// Encodes it as the payload of a reply.
    pub fn to_bytes(&self) -> Bytes {
        reply::error(self.code, self.message.as_str())
    }
}

impl From<DecodeError> for Refusal {
    fn from(error: DecodeError) -> Self {
        Self::unreadable(error)
    }
}

impl Handler for CommandApi {
    fn handle(&self, message: Message, responder: Responder) {
        let authority = &self.context.authority;
        let mut input = match read(&message, &self.limits, authority) {
            Ok(input) => input,
            Err(refusal) => return responder.reply(refusal.to_bytes()),
        };
        let context = Arc::clone(&self.context);
        let partition = self.partition.id();
        // Tenants that a gateway grants need no entry in the directory.
        let needs_tenant = authority.enforces() || input.access.tenants == Tenants::Default;
        if let Some(refusal) = refusal(authority, &mut input) {
            return responder.reply(reply::response(partition, refusal));
        }
        if let Some(command) = directory::command(input.value_type, input.intent)
            && context.search.is_some()
        {
            task::spawn(directory::change(context, partition, command, input, responder));
            return;
        }
        if let Some(operation) = cluster_variables::operation(input.value_type, input.intent)
            && context.search.is_some()
        {
            let operation = (operation, input.intent);
            task::spawn(cluster_variables::change(
                context,
                partition,
                operation,
                needs_tenant,
                input.value,
                responder,
            ));
            return;
        }
        match batches::action(input.value_type, input.intent) {
            _ if history::is_requested(input.value_type, &input.value) => {
                task::spawn(history::delete(
                    context,
                    partition,
                    message.payload,
                    input.access,
                    responder,
                ));
            }
            Some(action) => {
                task::spawn(batches::apply_action(context, partition, action, input, responder));
            }
            None => self.partition.submit(Submission { input, responder }),
        }
    }
}

/// Checks a command that no engine executes. Engines check their own.
fn refusal(authority: &Authority, input: &mut CommandInput) -> Option<Response> {
    let value_type = input.value_type;
    let intent = input.intent;
    let is_ours = directory::command(value_type, intent).is_some()
        || cluster_variables::operation(value_type, intent).is_some()
        || batches::action(value_type, intent).is_some();
    let matches = |kind: &&CommandKind| kind.value_type() == value_type && kind.intent() == intent;
    let kind = is_ours.then(|| CommandKind::ALL.iter().find(matches))??;
    authority.refusal(*kind, input)
}

fn read(
    message: &Message,
    limits: &Limits,
    authority: &Authority,
) -> Result<CommandInput, Refusal> {
    if message.payload.len() > limits.command_bytes {
        let message = "Request size is above configured maxMessageSize.".to_owned();
        return Err(Refusal { code: ErrorCode::MalformedRequest, message });
    }
    let header = Header::decode(&message.payload)?;
    if header.template_id != ExecuteCommandRequest::TEMPLATE {
        return Err(Refusal::template(ExecuteCommandRequest::TEMPLATE, header.template_id));
    }
    let request = ExecuteCommandRequest::decode(&message.payload)?;
    let access = access_of(authority, &request.authorization).map_err(Refusal::unreadable)?;
    Ok(CommandInput {
        request: RequestId(0),
        value_type: ValueType::from_wire(request.value_type),
        intent: request.intent,
        key: Key(request.key),
        operation_reference: Some(request.operation_reference).filter(|given| *given != -1),
        access,
        // Copied, because the engine may retain parts of it for a long time, and a slice would keep
        // the connection's whole read buffer alive.
        value: Bytes::copy_from_slice(&request.value),
    })
}
