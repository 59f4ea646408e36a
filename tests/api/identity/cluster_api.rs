//! A mock of the security behaviour of a cluster's REST API (8.8 to 8.10).

use std::collections::BTreeMap;

use hyper::body::Incoming;
use serde_json::{Value, json};

pub const ME: &str = "/v2/authentication/me";

/// How the API treats requests without valid credentials.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Security {
    /// 401 on every path.
    #[default]
    Protected,
    /// `unprotected-api`: credentials are ignored, so there is never a current user.
    Unprotected,
    /// Protected, but without the endpoint for the current user.
    NoSecondaryStorage,
    /// Not a real cluster: a server that names the user `demo` for any request.
    Careless,
}

#[derive(Default)]
pub struct ClusterApi {
    pub security: Security,
    /// The current user, by the path of the endpoint and the `authorization` header.
    pub users: BTreeMap<(String, String), Value>,
    /// Whether it has no multi-tenancy.
    pub single_tenant: bool,
    /// Whether it reads groups from tokens, which switches its groups API off.
    pub groups_claim: bool,
    /// Requests for the current user that carried credentials.
    pub checks: usize,
}

impl ClusterApi {
    pub fn add(&mut self, authorization: &str, user: Value) {
        self.users.insert((ME.to_owned(), authorization.to_owned()), user);
    }

    pub fn respond(&mut self, request: &hyper::Request<Incoming>) -> (u16, String) {
        let path = request.uri().path();
        let header = request.headers().get("authorization");
        let header = header.map(|value| value.to_str().expect("ASCII").to_owned());
        let is_me = path.ends_with(ME);
        self.checks += usize::from(is_me && header.is_some());
        let realm = if is_me { path } else { ME };
        let user = header.and_then(|header| self.users.get(&(realm.to_owned(), header)));
        let (status, body) = match (self.security, user) {
            (Security::Careless, _) => (200, json!({"username": "demo"})),
            (Security::Unprotected, _) if is_me => return (401, String::new()),
            (Security::Unprotected, _) => (200, json!({})),
            _ if path == "/v2/setup/user" => (201, json!({})),
            _ if path == "/v2/license" => (200, json!({"validLicense": true})),
            (_, None) => (401, json!({"status": 401, "title": "Unauthorized"})),
            (Security::NoSecondaryStorage, _) if is_me => (404, json!({"status": 404})),
            (_, Some(user)) if is_me => (200, user.clone()),
            _ if path.ends_with("/v2/decision-definitions/evaluation") => {
                let reason = if self.single_tenant {
                    "multi-tenancy is disabled"
                } else {
                    "tenant identifier contains illegal characters."
                };
                (400, json!({"title": "INVALID_ARGUMENT", "detail": format!("…, but {reason}")}))
            }
            _ if path.contains("/v2/groups") && self.groups_claim => {
                (403, json!({"title": "Access issue"}))
            }
            _ if path.ends_with("/search") => (200, json!({"items": []})),
            _ => (200, json!({})),
        };
        (status, body.to_string())
    }
}

/// A `CamundaUserResult`. A client has no user name.
pub fn current_user(username: Option<&str>, tenants: &[&str]) -> Value {
    let tenant = |id| json!({"tenantId": id, "name": id, "description": null});
    json!({
        "username": username, "displayName": "From the cluster", "email": null,
        "authorizedComponents": [], "tenants": tenants.iter().map(tenant).collect::<Vec<_>>(),
        "groups": [], "roles": [], "salesPlanType": "", "c8Links": {}, "canLogout": true,
    })
}
