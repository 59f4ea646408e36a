//! Requests to the cluster's REST API, with failover between the addresses of `rest.reads_from`.

use std::fmt::Display;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};

use super::failover::ApiFailover;
use crate::client::{Client, FetchError, Header, is_json_object};
use crate::core::Refusal;
use crate::core::current_user::CurrentUser;
use beegate_config::ApiAddress;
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
    pub(super) failover: ApiFailover,
    /// Whether every address has a path that the cluster lacks. Set once the API is found secured.
    pub(super) has_wrong_path: OnceLock<bool>,
}

impl Api {
    pub(super) fn new(
        addresses: &[ApiAddress],
        ca_file: &str,
        timeout: Duration,
    ) -> Result<Self, TlsError> {
        Ok(Self {
            client: Client::new("rest.reads_ca_file", ca_file, timeout, Egress::Direct)?,
            failover: ApiFailover::new(addresses),
            has_wrong_path: OnceLock::new(),
        })
    }

    /// Has the cluster verify a caller's header, and returns its response parsed and raw.
    /// Each physical tenant has its own users and identity providers.
    pub(super) async fn current_user(
        &self,
        credentials: &Header<'_>,
        physical_tenant: Option<&str>,
    ) -> Result<(CurrentUser, Bytes), Refusal> {
        let request = |url| self.verify(url, credentials);
        self.with_failover(physical_tenant, "/v2/authentication/me", request, check_failed).await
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
        self.with_failover(None, path, request, check_failed).await
    }

    /// Tries each address in turn until one of them makes a decision. `warn` gets those that fail.
    pub(super) async fn with_failover<T, F>(
        &self,
        physical_tenant: Option<&str>,
        path: &str,
        request: impl Fn(String) -> F,
        warn: impl Fn(&str, &dyn Display),
    ) -> Result<T, Refusal>
    where
        F: Future<Output = Result<Result<T, Refusal>, FetchError>>,
    {
        let warn = &warn;
        let deciding = self.failover.run(|address| {
            let response = request(address.url(physical_tenant, path));
            async move {
                match response.await {
                    Ok(Err(refusal)) if refusal.is_no_verdict() => {
                        warn(address.base(), &refusal);
                        Err(Some(refusal))
                    }
                    Ok(decision) => Ok(decision),
                    Err(error) => {
                        warn(address.base(), &error);
                        Err(None)
                    }
                }
            }
        });
        deciding.await.unwrap_or_else(|refusals| {
            Err(refusals.into_iter().flatten().next_back().unwrap_or(Refusal::ClusterUnavailable))
        })
    }
}

fn check_failed(address: &str, cause: &dyn Display) {
    event!(Warn, "credential_check_failed", address, cause = quoted(cause));
}
