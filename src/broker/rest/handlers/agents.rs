//! Agent instances: reports, which the partition of the process instance executes, and their history.

use futures::future::BoxFuture;
use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::Value as Json;

use super::searches;
use crate::rest::call::{Backend, Call};
use crate::rest::request::{ApiError, ApiResponse, ApiResult};
use crate::search::paging::Rows;
use crate::search::query::Condition;
use crate::search::tables::{AGENT_HISTORY, AGENT_INSTANCES};
use beegate_model::intent::agent_instance as intents;
use beegate_model::{ErrorCode, Key, RejectionType, Release, ValueType};
use beegate_net::RequestError;
use beegate_wire::record::AuthInfo;
use beegate_wire::sbe::{CommandReply, ExecuteCommandRequest, Reply};

/// Creates an agent instance.
pub fn create(backend: Backend<'_>, call: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(async move {
        let body: Json = serde_json::from_slice(&call.request.body).unwrap_or_default();
        let key = &body["elementInstanceKey"];
        let key = key.as_i64().or_else(|| key.as_str()?.parse().ok());
        let key = key.ok_or_else(|| "No valid elementInstanceKey provided.".to_owned())?;
        send(backend, intents::CREATE, key, call).await
    })
}

/// Updates an agent instance.
pub fn update(backend: Backend<'_>, call: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(async move { send(backend, intents::UPDATE, call.key()?, call).await })
}

/// Sends the request to the partition of `key`.
async fn send(backend: Backend<'_>, intent: u8, key: i64, Call { request, .. }: Call) -> ApiResult {
    let not_found = || ApiError::NotFound(format!("Nothing with key '{key}' was found"));
    let unavailable = |error: &dyn std::fmt::Display| ApiError::Unavailable(error.to_string());
    let authorization = match request.access.is_unrestricted() {
        true => AuthInfo::unrestricted(),
        false => AuthInfo::of(&request.subject, &request.access.tenants.assigned()),
    };
    let command = ExecuteCommandRequest {
        partition: u16::try_from(Key(key).partition_number()).map_err(|_| not_found())?,
        key,
        value_type: ValueType::AgentInstance.to_wire(),
        intent,
        operation_reference: -1,
        value: request.body.into(),
        authorization: authorization.for_release(Release::NEWEST).clone(),
    };
    let payload =
        match backend.context.ok_or_else(not_found)?.execute(command.partition, &command).await {
            Err(RequestError::NoHandler { .. }) => return Err(not_found()),
            other => other.map_err(|error| unavailable(&error))?,
        };
    let response = match CommandReply::decode(&payload).map_err(|error| unavailable(&error))? {
        Reply::Response(response) => response,
        Reply::Error(error) if error.code == ErrorCode::UnsupportedMessage => {
            return Err(ApiError::NoSuchPath);
        }
        Reply::Error(error) => return Err(unavailable(&error.message)),
    };
    let status = match response.rejection_type {
        RejectionType::NullVal => {
            return Ok(ApiResponse::Json(
                serde_json::from_slice(&response.value).unwrap_or_default(),
            ));
        }
        RejectionType::Forbidden => 403,
        RejectionType::NotFound => 404,
        RejectionType::AlreadyExists | RejectionType::InvalidState => 409,
        _ => 400,
    };
    let code = response.rejection_type.name();
    let reason = response.rejection_reason;
    let action = if intent == intents::CREATE { "CREATE" } else { "UPDATE" };
    let detail = format!("Command '{action}' rejected with code '{code}': {reason}");
    Ok(ApiResponse::Problem(status, code, detail))
}

/// Searches the items of an agent instance: the committed ones, unless the filter names a status.
pub fn history(database: &Connection, call: &Call) -> ApiResult {
    let body: Json = serde_json::from_slice(&call.request.body).unwrap_or_default();
    let sql = match body["filter"]["commitStatus"] {
        Json::Null => "t.agentInstanceKey = ? AND t.commitStatus = 'COMMITTED'",
        _ => "t.agentInstanceKey = ?",
    };
    let rows = Rows::of(&AGENT_HISTORY, Condition::new(sql, [Value::Integer(call.key()?)]));
    searches::rows_of(database, call, &AGENT_INSTANCES, rows)
}
