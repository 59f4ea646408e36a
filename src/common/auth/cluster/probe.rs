//! Finds out whether the cluster's REST API demands credentials. Readiness depends on that, but
//! access does not.
//!
//! It calls `GET /v2/topology` at each address of `rest.reads_from`. A 401 or 403 from any of them
//! means secured. Otherwise, 200 with a JSON object means open. A web page, a redirect or a timeout
//! decides nothing.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::api::Api;
use crate::client::is_json_object;
use beegate_config::SecretUrl;
use beegate_model::event;

/// Not `/v2/authentication/me`: an unprotected cluster has no current user and responds with 401
/// there, too.
const PATH: &str = "/v2/topology";
const INTERVAL: Duration = Duration::from_secs(1);

/// How the cluster's REST API treats a request without credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protection {
    /// No address has given a conclusive response yet.
    Unknown,
    /// It serves the request.
    Open,
    /// It refuses the request.
    Secured,
}

impl Protection {
    /// What the operator must know about this state.
    pub fn warning(self) -> Option<&'static str> {
        match self {
            Self::Secured => None,
            Self::Unknown => Some(
                "The cluster's REST API cannot be reached, so credentials cannot be verified. \
                 Check rest.reads_from.",
            ),
            Self::Open => Some(
                "The cluster's REST API is unprotected and verifies no credentials, so every call \
                 is refused. Protect the API, or set authentication.mode to none to accept \
                 everybody.",
            ),
        }
    }
}

impl fmt::Display for Protection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unknown => "unknown",
            Self::Open => "open",
            Self::Secured => "secured",
        })
    }
}

/// Publishes the protection until it is [`Protection::Secured`]. That state is final, so that an
/// outage or a misconfigured node does not take every gateway out of service.
pub(super) async fn run(api: Arc<Api>, state: watch::Sender<Option<Protection>>) {
    loop {
        let found = probe(&api).await.max(state.borrow().unwrap_or(Protection::Unknown));
        if state.send_if_modified(|state| state.replace(found) != Some(found)) {
            match found.warning() {
                Some(hint) if found == Protection::Open => {
                    event!(Error, "cluster_security", state = found, hint = quoted(hint));
                }
                Some(hint) => event!(Warn, "cluster_security", state = found, hint = quoted(hint)),
                None => event!(Info, "cluster_security", state = found),
            }
        }
        if found == Protection::Secured {
            let is_wrong = has_wrong_path(&api).await;
            api.has_wrong_path.get_or_init(|| is_wrong);
            return;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// A secured API also refuses paths that it does not have. Its status is public, which reveals the
/// mistake. A proxy may protect the status too, so only a response at the root counts as proof.
async fn has_wrong_path(api: &Api) -> bool {
    let status = async |base: String| {
        let response = api.client.send(Method::GET, &format!("{base}/v2/status"), None).await;
        response.map(|(status, _)| status.as_u16())
    };
    for address in api.failover.addresses() {
        let root = SecretUrl::from(address.base()).origin();
        if root == address.base()
            || !matches!(status(address.base().to_owned()).await, Ok(401 | 403))
            || !matches!(status(root).await, Ok(204))
        {
            return false;
        }
    }
    true
}

/// Probes all addresses concurrently. One that demands credentials is enough.
async fn probe(api: &Api) -> Protection {
    let mut probes = JoinSet::new();
    for address in api.failover.addresses() {
        let client = api.client.clone();
        let url = address.url(None, PATH);
        probes.spawn(async move {
            let response = client.send(Method::GET, &url, None).await;
            match response.map(|(status, body)| (status.as_u16(), is_json_object(&body))) {
                Ok((401 | 403, _)) => Protection::Secured,
                // Only JSON counts, because a web application responds to every path with its page.
                Ok((200, true)) => Protection::Open,
                other => {
                    event!(
                        Debug,
                        "security_probe_inconclusive",
                        url,
                        result = quoted(format!("{other:?}"))
                    );
                    Protection::Unknown
                }
            }
        });
    }
    let mut found = Protection::Unknown;
    while found != Protection::Secured
        && let Some(result) = probes.join_next().await
    {
        found = found.max(result.unwrap_or(Protection::Unknown));
    }
    found
}
