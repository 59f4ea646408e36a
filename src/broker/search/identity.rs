//! The part of the API that concerns callers: who sends a request, and the routes that need no
//! query.

use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue, Method};
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;

use super::handle::Search;
use super::request::{ApiRequest, ApiResponse};
use super::visibility::denied;
use crate::access::{ADMIN, Authority};
use crate::metadata::Operation;
use crate::partition::entry::fields;
use beegate_auth::caller_header;
use beegate_engine::{Access, Permission};
use beegate_model::{BrokerCaller, Tenants};

/// Maximum length of a user name, in UTF-16 code units.
const NAME_MAX: usize = 256;

fn forbidden(detail: impl Into<String>) -> ApiResponse {
    ApiResponse::Problem(403, "FORBIDDEN", detail.into())
}

/// The caller that the gateway names, or else the stored user whose password it wants verified.
///
/// # Errors
/// The response if there is neither.
pub async fn caller(
    authority: &Authority,
    headers: &HeaderMap,
) -> Result<BrokerCaller, ApiResponse> {
    let unknown =
        || ApiResponse::Problem(401, "UNAUTHORIZED", "The request names no caller".into());
    if let Some(named) = headers.get(caller_header::NAME) {
        return caller_header::decode(named.as_bytes()).ok_or_else(unknown);
    }
    match authority.log_in(headers.get(AUTHORIZATION).map(HeaderValue::as_bytes)).await {
        Ok(subject) => Ok(BrokerCaller { subject, tenants: Tenants::Listed(Vec::new()) }),
        Err(busy) if busy.is_unavailable() => {
            Err(ApiResponse::Problem(503, "UNAVAILABLE", busy.to_string()))
        }
        Err(_) => Err(unknown()),
    }
}

/// Executes a request of `caller`; `None` during shutdown.
pub async fn respond(
    search: &Search,
    authority: &Authority,
    (method, caller): (&Method, &BrokerCaller),
    request: ApiRequest,
) -> Option<ApiResponse> {
    let path = request.path.clone();
    match (method.as_str(), &path.split('/').collect::<Vec<_>>()[..]) {
        ("GET", ["authentication", "me"]) => {
            Some(ApiResponse::Json(authority.describe(&caller.subject, &request.access)))
        }
        (_, ["documents", ..]) => Some(document(method, &request.access)),
        ("POST", ["setup", "user"]) => first_administrator(search, authority, request).await,
        ("POST", ["users"]) => create_user(search, authority, request).await,
        ("GET", ["system", "configuration"]) => {
            let mut response = search.query(request).await;
            if let Some(ApiResponse::Json(json)) = &mut response {
                json["deployment"]["isMultiTenancyEnabled"] =
                    authority.callers().multi_tenancy.into();
            }
            response
        }
        // Updates by PUT have their own paths, so they can be routed like POST.
        ("GET" | "POST" | "PUT", _) => search.query(request).await,
        _ => {
            let detail = "The embedded broker does not support this method".to_owned();
            Some(ApiResponse::Problem(405, "INVALID_ARGUMENT", detail))
        }
    }
}

/// The gateway stores documents. As with a cluster, it tests for a permission by requesting one
/// that does not exist.
fn document(method: &Method, access: &Access) -> ApiResponse {
    let action = match *method {
        Method::GET => "READ",
        Method::DELETE => "DELETE",
        _ => "CREATE",
    };
    let permission = Permission::new("DOCUMENT", action);
    match access.allows(permission, "") {
        true => ApiResponse::Problem(404, "NOT_FOUND", "There is no such document".to_owned()),
        false => forbidden(denied(permission)),
    }
}

/// Creates a user whose name follows the gateway's rule for ids.
async fn create_user(
    search: &Search,
    authority: &Authority,
    request: ApiRequest,
) -> Option<ApiResponse> {
    // The route reports a malformed body.
    let body: Json = serde_json::from_slice(&request.body).unwrap_or_default();
    let problem = match (body["username"].as_str(), &authority.callers().id_pattern) {
        (Some(name), _) if name.encode_utf16().count() > NAME_MAX => {
            format!("The provided username exceeds the limit of {NAME_MAX} characters.")
        }
        (Some(name), Some(pattern)) if !name.is_empty() && !pattern.matches(name) => format!(
            "The provided username contains illegal characters. It must match the pattern '{}'.",
            pattern.as_ref()
        ),
        _ => return search.query(request).await,
    };
    Some(ApiResponse::Problem(400, "INVALID_ARGUMENT", problem))
}

/// `POST /v2/setup/user`, with Camunda's messages.
async fn first_administrator(
    search: &Search,
    authority: &Authority,
    request: ApiRequest,
) -> Option<ApiResponse> {
    /// Of concurrent requests, only one may find no administrator.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());
    if !authority.enforces() {
        return Some(forbidden(
            "The embedded broker has no administrators, because `broker.authorizations` is false.",
        ));
    }
    if !authority.callers().stored_users {
        return Some(forbidden(
            "The initial admin user can only be created with basic authentication.",
        ));
    }
    let _alone = ONE_AT_A_TIME.lock().await;
    if search.metadata().current().members().any(|it| it[..3] == ["ROLE", ADMIN, "USER"]) {
        return Some(forbidden(
            "Expected to create an initial admin user, but found existing admin users. Please ask \
             your admin to create a new user with the 'admin' role.",
        ));
    }
    let request = ApiRequest { path: "users".to_owned(), access: Access::UNRESTRICTED, ..request };
    let response = create_user(search, authority, request).await?;
    if let ApiResponse::Created(user) = &response {
        let (role, kind, id) = (json!(ADMIN), json!("USER"), user["username"].clone());
        let member = fields([("roleId", role), ("entityType", kind), ("entityId", id)]);
        if let Err(error) = search.metadata().change("ROLE", Operation::AddMember, member).await {
            let detail = format!("The user was created, but did not get the role: {error:?}");
            return Some(ApiResponse::Problem(503, "UNAVAILABLE", detail));
        }
    }
    Some(response)
}
