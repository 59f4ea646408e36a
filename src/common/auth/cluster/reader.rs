//! Reads what access rules need from the cluster's REST API, with the credentials of a call.

use std::fmt;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::Method;
use http::header::{COOKIE, HeaderName};
use parking_lot::Mutex;

use super::api::Api;
use crate::client::{FetchError, is_json_object};
use crate::core::Refusal;
use crate::core::current_user::CurrentUser;
use beegate_config::{ApiAddress, Config, ReadsApi};
use beegate_model::{Significance, event};
use beegate_runtime::clock::instant;

/// How long an outage is not logged again.
const QUIET: Duration = Duration::from_secs(60);

/// A client of `rest.reads_from`. It caches nothing, and its user limits the concurrent requests.
pub struct ClusterReader {
    addresses: Vec<ApiAddress>,
    ca_file: String,
    timeout: Duration,
    /// Created on first use, because it loads certificates, and most gateways never need it.
    api: OnceLock<Option<Api>>,
    warned_at: Mutex<Option<Instant>>,
}

impl fmt::Debug for ClusterReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterReader").finish_non_exhaustive()
    }
}

impl ClusterReader {
    /// `None` if there is no API.
    pub fn new(config: &Config, api: &ReadsApi) -> Option<Self> {
        api.exists().then(|| Self {
            addresses: api.addresses().to_vec(),
            ca_file: config.rest.reads_ca_file.clone(),
            timeout: config.authentication.timeout,
            api: OnceLock::new(),
            warned_at: Mutex::new(None),
        })
    }

    fn api(&self) -> Result<&Api, Refusal> {
        let api = self.api.get_or_init(|| {
            Api::new(&self.addresses, &self.ca_file, self.timeout)
                .inspect_err(|error| event!(Error, "cluster_reader_failed", cause = quoted(error)))
                .ok()
        });
        api.as_ref().ok_or(Refusal::ClusterUnavailable)
    }

    /// The user that a `cookie` header logs in.
    ///
    /// # Errors
    /// The cluster rejects the session, or gives no verdict.
    pub async fn session(
        &self,
        cookie: &[u8],
        physical_tenant: Option<&str>,
    ) -> Result<CurrentUser, Refusal> {
        Ok(self.api()?.current_user(&(COOKIE, cookie), physical_tenant).await?.0)
    }

    /// The JSON of a process definition; `None` if the cluster has none with this key, so far.
    ///
    /// # Errors
    /// The cluster does not let the caller read it, or does not respond.
    pub async fn definition(
        &self,
        key: i64,
        credentials: Option<(HeaderName, &[u8])>,
        physical_tenant: Option<&str>,
    ) -> Result<Option<Bytes>, Refusal> {
        let api = self.api()?;
        let credentials = &credentials;
        let request = |url: String| async move {
            let (status, body) = api.client.send(Method::GET, &url, credentials.clone()).await?;
            match status.as_u16() {
                200 if is_json_object(&body) => Ok(Ok(Some(body))),
                404 if body.is_empty() || is_json_object(&body) => Ok(Ok(None)),
                400 | 401 | 403 | 431 => Ok(Err(Refusal::Rejected)),
                other => Err(FetchError::Status(other)),
            }
        };
        let path = format!("/v2/process-definitions/{key}");
        api.with_failover(physical_tenant, &path, request, |address, cause| {
            self.warn(address, cause)
        })
        .await
    }

    fn warn(&self, address: &str, cause: &dyn fmt::Display) {
        let now = instant();
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| now.saturating_duration_since(at) >= QUIET) {
            *warned_at = Some(now);
            event!(
                Warn as Significance::Reminder,
                "definition_lookup_failed",
                address,
                cause = quoted(cause)
            );
        }
    }
}
