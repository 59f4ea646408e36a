//! The Model Context Protocol at `/mcp/cluster`, for the embedded broker. A cluster serves its own.
//!
//! The server is stateless: each POST has one JSON-RPC message and gets one JSON response. `tools`
//! turns a tool call into calls of the REST API, and `schema` derives the tools' parameters from the
//! OpenAPI document.

pub(in crate::http) mod calls;
mod metadata;
mod protocol;
mod schema;
mod tools;

use actix_web::HttpResponse;
use actix_web::http::header::ALLOW;
use actix_web::http::{Method, StatusCode};
use serde_json::{Value as Json, json};

use crate::http::internal::Api;
use crate::http::openapi::searches;
use crate::http::request::media;
use beegate_rest_model::{Object, object};
use protocol::{
    Error, INTERNAL_ERROR, INVALID_PARAMS, INVALID_REQUEST, METHOD_NOT_FOUND, PARSE_ERROR,
    UNSUPPORTED_VERSION, VERSION_HEADER, VERSIONS,
};
use tools::TOOLS;

/// Responds to an authenticated request.
pub(in crate::http) async fn respond(api: &Api<'_>, body: &[u8]) -> HttpResponse {
    // There are no streams to open with GET, and no sessions to end with DELETE.
    if api.exchange.request.method() != Method::POST {
        return HttpResponse::MethodNotAllowed().insert_header((ALLOW, "POST")).finish();
    }
    let refuse = |status, code, message: String| reply(status, &Json::Null, Err((code, message)));
    let headers = api.exchange.request.headers();
    if media::content_type(headers).is_none_or(|given| given != media::JSON) {
        let message = "The Content-Type must be application/json".to_owned();
        return refuse(StatusCode::UNSUPPORTED_MEDIA_TYPE, INVALID_REQUEST, message);
    }
    let message: Object = match serde_json::from_slice::<beegate_rest_model::Json>(body) {
        Ok(message) => message.read().unwrap_or_default(),
        Err(error) => return refuse(StatusCode::BAD_REQUEST, PARSE_ERROR, error.to_string()),
    };
    let id: Option<Json> = message.member("id");
    let version = headers.get(VERSION_HEADER).map(|it| String::from_utf8_lossy(it.as_bytes()));
    if let Some(requested) = version.filter(|version| !VERSIONS.contains(&version.as_ref())) {
        let id = id.filter(|id| id.is_string() || id.is_number());
        return unsupported_version(&id.unwrap_or_default(), &requested);
    }
    let [protocol, method] = ["jsonrpc", "method"].map(|name| message.member::<String>(name));
    match (protocol.as_deref(), method.as_deref(), &id) {
        (Some("2.0"), Some(method), Some(id @ (Json::String(_) | Json::Number(_)))) => {
            let params = &message.member::<Object>("params").unwrap_or_default().without_nulls();
            drop(message);
            let name = params.member::<String>("name").map(Json::from);
            let envelope = &Json::from_iter([("_meta", params.member("_meta")), ("name", name)]);
            if !metadata::is_required(headers, envelope) {
                return reply(StatusCode::OK, id, execute_older(api, method, params).await);
            }
            if let Err(error) = metadata::check(headers, method, envelope) {
                return reply(StatusCode::BAD_REQUEST, id, Err(error));
            }
            match execute_newest(api, method, params).await {
                unknown @ Err((METHOD_NOT_FOUND, _)) => reply(StatusCode::NOT_FOUND, id, unknown),
                outcome => reply(StatusCode::OK, id, outcome),
            }
        }
        // A notification.
        (Some("2.0"), Some(_), None) => HttpResponse::Accepted().finish(),
        _ => {
            let message = "Expected one JSON-RPC 2.0 request or notification".to_owned();
            refuse(StatusCode::BAD_REQUEST, INVALID_REQUEST, message)
        }
    }
}

fn reply(status: StatusCode, id: &Json, outcome: Result<Object, Error>) -> HttpResponse {
    let head = object! {"jsonrpc": "2.0", "id": id};
    HttpResponse::build(status).json(match outcome {
        Ok(result) => head.with("result", &result),
        Err((code, message)) => head.with("error", &json!({"code": code, "message": message})),
    })
}

fn unsupported_version(id: &Json, requested: &str) -> HttpResponse {
    HttpResponse::BadRequest().json(json!({"jsonrpc": "2.0", "id": id, "error": {
        "code": UNSUPPORTED_VERSION,
        "message": format!("The supported protocol versions are {}", VERSIONS.join(", ")),
        "data": {"supported": VERSIONS, "requested": requested},
    }}))
}

fn server_info() -> Json {
    json!({"name": "beegate", "version": env!("CARGO_PKG_VERSION")})
}

async fn execute_newest(api: &Api<'_>, method: &str, params: &Object) -> Result<Object, Error> {
    let mut result = match method {
        "server/discover" => {
            object! {"supportedVersions": VERSIONS, "capabilities": json!({"tools": {}})}
        }
        _ => execute(api, method, params).await?,
    };
    let metadata = json!({"io.modelcontextprotocol/serverInfo": server_info()});
    result = result.with("resultType", "complete").with("_meta", &metadata);
    if matches!(method, "server/discover" | "tools/list") {
        // These change only with a restart, but may require authentication.
        result = result.with("ttlMs", &60_000).with("cacheScope", "private");
    }
    Ok(result)
}

async fn execute_older(api: &Api<'_>, method: &str, params: &Object) -> Result<Object, Error> {
    match method {
        "initialize" => {
            let [_, older @ ..] = VERSIONS;
            let requested: String = params.member("protocolVersion").unwrap_or_default();
            let requested = older.into_iter().find(|known| requested == *known);
            Ok(object! {
                "protocolVersion": requested.unwrap_or(older[0]),
                "capabilities": json!({"tools": {}}),
                "serverInfo": server_info(),
            })
        }
        "ping" => Ok(object! {}),
        _ => execute(api, method, params).await,
    }
}

/// Executes a method that all versions have.
async fn execute(api: &Api<'_>, method: &str, params: &Object) -> Result<Object, Error> {
    match method {
        "tools/list" => {
            let document = searches::document(api).await;
            let document =
                document.map_err(|it| (INTERNAL_ERROR, it.body(api.exchange.request.path())))?;
            let tools = TOOLS.iter().map(|tool| schema::describe(tool, &document));
            Ok(object! {"tools": Json::from_iter(tools)})
        }
        "tools/call" => {
            let name: Json = params.member("name").unwrap_or_default();
            let tool = TOOLS.iter().find(|tool| name == tool.name);
            let tool = tool.ok_or_else(|| (INVALID_PARAMS, format!("There is no tool {name}")))?;
            match params.0.get("arguments").map_or(Ok(object! {}), |given| given.read()) {
                Ok(arguments) => Ok(tool.call(api, arguments).await),
                _ => Err((INVALID_PARAMS, "The arguments must be an object".to_owned())),
            }
        }
        _ => Err((METHOD_NOT_FOUND, format!("There is no method '{method}'"))),
    }
}
