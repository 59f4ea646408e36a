//! Requests to the cluster's REST API, with failover between the addresses of `rest.reads_from`.

use std::fmt::Display;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};

use crate::client::{Client, FetchError, Header, is_json_object};
use crate::core::Refusal;
use crate::core::current_user::CurrentUser;
use beegate_config::Config;
use beegate_model::event;
use beegate_tls::{Egress, TlsError};

/// A permission on the cluster's resource type `DOCUMENT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentPermission {
    /// Upload documents and create links.
    Create,
    /// Download documents.
    Read,
    /// Delete documents.
    Delete,
}

/// A request that gets 403 without a permission, and changes nothing with it.
pub(super) struct PermissionQuery {
    method: Method,
    path: String,
}

impl PermissionQuery {
    /// The embedded broker checks the permission before it looks a document up, so a request for a
    /// document that does not exist gets 404 with it. A cluster is never asked: it keeps them itself.
    pub(super) fn document(permission: DocumentPermission) -> Self {
        let (method, suffix) = match permission {
            DocumentPermission::Create => (Method::POST, "/links?contentHash=0"),
            DocumentPermission::Read => (Method::GET, "?contentHash=0"),
            DocumentPermission::Delete => (Method::DELETE, ""),
        };
        Self { method, path: format!("/v2/documents/beegate-permission-check{suffix}") }
    }

    /// The permission to start a process. Only the embedded broker has this path.
    pub(super) fn creation(process_id: &str) -> Self {
        let encoded: Vec<_> = process_id.bytes().map(|byte| format!("%{byte:02X}")).collect();
        Self { method: Method::GET, path: format!("/v2/permissions/creation/{}", encoded.concat()) }
    }
}

/// The REST API.
pub(super) struct Api {
    pub(super) client: Client,
    /// Base URLs without a trailing slash.
    pub(super) addresses: Vec<String>,
    /// Whether every address has a path that the cluster lacks. Set once the API is found secured.
    pub(super) has_wrong_path: OnceLock<bool>,
    /// Index of the address that decided last. It is tried first.
    preferred: AtomicUsize,
}

impl Api {
    pub(super) fn new(config: &Config) -> Result<Self, TlsError> {
        let rest = &config.rest;
        Self::at(&rest.reads_from, &rest.reads_ca_file, config.authentication.timeout)
    }

    pub(super) fn at(
        addresses: &[String],
        ca_file: &str,
        timeout: Duration,
    ) -> Result<Self, TlsError> {
        let base = |address: &String| address.trim_end_matches('/').to_owned();
        Ok(Self {
            client: Client::new("rest.reads_ca_file", ca_file, timeout, Egress::Direct)?,
            addresses: addresses.iter().map(base).collect(),
            has_wrong_path: OnceLock::new(),
            preferred: AtomicUsize::new(0),
        })
    }

    /// The URL of a physical tenant's path at the address that decided last.
    pub(super) fn url(&self, physical_tenant: Option<&str>, path: &str) -> String {
        self.addresses[self.preferred.load(Relaxed)].clone() + &scoped(physical_tenant, path)
    }

    /// Has the cluster verify a caller's header, and returns its response parsed and raw.
    /// Each physical tenant has its own users and identity providers.
    pub(super) async fn current_user(
        &self,
        credentials: &Header<'_>,
        physical_tenant: Option<&str>,
    ) -> Result<(CurrentUser, Bytes), Refusal> {
        let path = scoped(physical_tenant, "/v2/authentication/me");
        self.with_failover(&path, |url| self.verify(url, credentials), check_failed).await
    }

    async fn verify(
        &self,
        url: String,
        credentials: &Header<'_>,
    ) -> Result<Result<(CurrentUser, Bytes), Refusal>, FetchError> {
        let (status, body) = self.client.send(Method::GET, &url, Some(credentials.clone())).await?;
        match status.as_u16() {
            200 => {}
            400 | 401 | 403 | 431 => return Ok(Err(Refusal::Rejected)),
            // Clusters without secondary storage do not have the endpoint.
            404 => return Ok(Err(Refusal::NoUserEndpoint)),
            other => return Err(FetchError::Status(other)),
        }
        // A 200 proves nothing if the server also returns it without credentials.
        match self.client.send(Method::GET, &url, None).await?.0.as_u16() {
            401 | 403 => {}
            200..300 => return Ok(Err(Refusal::Unprotected)),
            other => return Err(FetchError::Status(other)),
        }
        let user = serde_json::from_slice(&body);
        user.map(|user| Ok((user, body))).map_err(|error| FetchError::Unusable(error.to_string()))
    }

    /// Whether the caller has a permission.
    pub(super) async fn permits(
        &self,
        credentials: &Header<'_>,
        query: &PermissionQuery,
    ) -> Result<bool, Refusal> {
        let PermissionQuery { method, path } = query;
        let request = |url: String| async move {
            let (status, body) =
                self.client.send(method.clone(), &url, Some(credentials.clone())).await?;
            match status {
                // Some stores report the deletion of a missing document as a success.
                StatusCode::NO_CONTENT => {}
                StatusCode::NOT_FOUND if body.is_empty() || is_json_object(&body) => {}
                StatusCode::FORBIDDEN => return Ok(Ok(false)),
                StatusCode::UNAUTHORIZED => return Ok(Err(Refusal::Rejected)),
                other => return Err(FetchError::Status(other.as_u16())),
            }
            // A proxy in front of a failed cluster may respond to every request with 404.
            match self.client.send(method.clone(), &url, None).await?.0.as_u16() {
                401 | 403 => Ok(Ok(true)),
                other => Err(FetchError::Status(other)),
            }
        };
        self.with_failover(path, request, check_failed).await
    }

    /// Tries each address in turn until one of them makes a decision. `warn` gets those that fail.
    pub(super) async fn with_failover<T, F>(
        &self,
        path: &str,
        request: impl Fn(String) -> F,
        warn: impl Fn(&str, &dyn Display),
    ) -> Result<T, Refusal>
    where
        F: Future<Output = Result<Result<T, Refusal>, FetchError>>,
    {
        let first = self.preferred.load(Relaxed);
        let mut failure = Refusal::ClusterUnavailable;
        for index in (first..self.addresses.len()).chain(0..first) {
            let address = &self.addresses[index];
            match request(format!("{address}{path}")).await {
                Ok(Err(refusal)) if refusal.is_no_verdict() => {
                    warn(address, &refusal);
                    failure = refusal;
                }
                Ok(decision) => {
                    self.preferred.store(index, Relaxed);
                    return decision;
                }
                Err(error) => warn(address, &error),
            }
        }
        Err(failure)
    }
}

fn check_failed(address: &str, cause: &dyn Display) {
    event!(Warn, "credential_check_failed", address, cause = quoted(cause));
}

pub(super) fn scoped(physical_tenant: Option<&str>, path: &str) -> String {
    physical_tenant.map_or_else(|| path.to_owned(), |id| format!("/physical-tenants/{id}{path}"))
}
