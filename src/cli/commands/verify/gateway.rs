//! The gateway under test: its gRPC and REST clients, and the usual cure for each kind of error.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderValue, Method, Request, request};
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::arguments::VerifyArguments;
use super::report::{Finding, fail};
use crate::client::{Client, HttpClient, Metadata, Transport};
use crate::error::CallError;
use beegate_auth::core::credentials::bearer_token;
use beegate_auth::core::jwt::Claims;
use beegate_model::{ErrorCause, UtcTime};
use beegate_operations::{Failure as _, Rest};
use beegate_proto::gateway::gateway_client::GatewayClient;
use beegate_rest_model::workers::VERIFY;

const CREDENTIALS: &str = "pass valid credentials with --user, --token-file or --client-id; a token \
                           needs an issuer and an audience that the gateway accepts";
const PERMISSIONS: &str = "grant the caller the permission or tenant that the message names, or pass \
                           --tenant";
const REST_PORT: &str = "check that --rest-address, and rest.reads_from on the gateway, name a REST \
                         port with its base path";
const LOGS: &str = "look for the cause in the logs of the gateway and the brokers";

#[derive(Clone)]
pub(super) struct Gateway {
    /// The gRPC address.
    pub(super) address: String,
    channel: Channel,
    pub(super) http: HttpClient,
    pub(super) authorization: Rc<RefCell<Option<HeaderValue>>>,
    physical_tenant: Option<HeaderValue>,
    /// The URL that `/v2` is appended to.
    pub(super) rest_base: String,
    timeout: Duration,
    /// How long a step waits for the cluster.
    pub(super) wait: Duration,
}

impl Gateway {
    pub(super) async fn connect(
        arguments: &VerifyArguments,
        client: &Client,
        authorization: Option<HeaderValue>,
    ) -> Result<Self, CallError> {
        let channel = client.channel().await?;
        let mut rest_base = match client.rest_url().await {
            // The gateway rejects the credentials, which the topology check reports.
            Err(CallError::Rejected { .. }) => String::new(),
            url => url?,
        };
        let tenant = arguments.physical_tenant.as_deref();
        rest_base.extend(tenant.map(|tenant| format!("/physical-tenants/{tenant}")));
        let invalid = |_| CallError::Failed("--physical-tenant is not a valid id".to_owned());
        Ok(Self {
            address: client.grpc_address().await?.0,
            channel,
            http: client.http().await?.clone(),
            authorization: Rc::new(authorization.into()),
            physical_tenant: tenant.map(str::parse).transpose().map_err(invalid)?,
            rest_base,
            timeout: client.timeout,
            wait: arguments.wait,
        })
    }

    pub(super) fn has_credentials(&self) -> bool {
        self.authorization.borrow().is_some()
    }

    pub(super) fn grpc(&self) -> GatewayClient<Transport> {
        GatewayClient::new(self.transport())
    }

    /// The same gateway, with other credentials or none.
    pub(super) fn with_caller(&self, authorization: Option<HeaderValue>) -> Self {
        Self { authorization: Rc::new(authorization.into()), ..self.clone() }
    }

    pub(super) fn transport(&self) -> Transport {
        let mut metadata = Metadata::new(self.authorization.borrow().clone());
        metadata.0.insert(USER_AGENT, HeaderValue::from_static(VERIFY));
        if let Some(tenant) = &self.physical_tenant {
            metadata.0.insert("camunda-physical-tenant", tenant.clone());
        }
        Transport::new(self.channel.clone(), metadata)
    }

    /// Awaits a gRPC call within `--timeout`.
    pub(super) async fn call<T>(
        &self,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> Result<T, Status> {
        let late = |_| Status::deadline_exceeded(format!("no response within {:?}", self.timeout));
        Ok(tokio::time::timeout(self.timeout, call).await.map_err(late)??.into_inner())
    }

    /// A REST request without credentials.
    pub(super) fn anonymous(&self, method: Method, path: &str) -> request::Builder {
        Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.rest_base))
            .header(USER_AGENT, VERIFY)
            .header(ACCEPT, "application/json, application/problem+json, */*")
    }

    /// A REST request with the caller's credentials.
    pub(super) fn request(&self, method: Method, path: &str) -> request::Builder {
        let request = self.anonymous(method, path);
        self.authorization
            .borrow()
            .iter()
            .fold(request, |request, value| request.header(AUTHORIZATION, value))
    }

    /// Like [`Rest::read`], for a request that is not JSON or not below `/v2`.
    pub(super) async fn json<T: DeserializeOwned>(
        &self,
        request: request::Builder,
        body: String,
    ) -> Result<T, CallError> {
        let response = self.http.successful(request, body).await?;
        serde_json::from_slice(&response)
            .map_err(|error| CallError::Failed(format!("unexpected body: {error}")))
    }

    fn claims(&self) -> Option<Claims> {
        let header = self.authorization.borrow();
        Claims::verified_elsewhere(bearer_token(header.as_ref()?.as_bytes())?).ok()
    }

    /// Replaces the token whenever half of its time is left, so that a long run can clean up.
    pub(super) async fn renew_tokens(&self, client: &Client) -> Result<(), CallError> {
        while let Some(Ok(Some(expiry))) = self.claims().map(|claims| claims.expiry()) {
            let left = expiry.0.saturating_sub(Timestamp::now().as_millisecond());
            tokio::time::sleep(Duration::from_millis((left / 2).max(1_000).unsigned_abs())).await;
            self.authorization.replace(client.new_authorization().await?);
        }
        Ok(())
    }

    /// Adds the token's claims to a refusal of the credentials, because gateways give no reason.
    pub(super) fn with_token(&self, mut failure: Finding) -> Finding {
        if failure.cure.as_deref() == Some(CREDENTIALS)
            && let Some(claims) = self.claims()
        {
            let [issuer, audience] = ["iss", "aud"]
                .map(|name| claims.strings(name).unwrap_or(vec!["(none)"]).join(", "));
            let expiry = claims.time("exp", "").ok().flatten();
            let expiry = match expiry.and_then(UtcTime::from_millis) {
                Some(at) if at.millis().0 <= Timestamp::now().as_millisecond() => {
                    format!("expired at {at}")
                }
                Some(at) => format!("expires at {at}"),
                None => "has no valid expiry".to_owned(),
            };
            failure.detail +=
                &format!("; the token has issuer {issuer} and audience {audience}, and {expiry}");
        }
        failure
    }
}

impl Rest for Gateway {
    type Error = CallError;

    async fn fetch(&self, method: Method, path: &str, body: String) -> Result<Bytes, CallError> {
        let request = self.request(method, &format!("/v2/{path}"));
        self.http.successful(request.header(CONTENT_TYPE, "application/json"), body).await
    }
}

/// The HTTP status of a failed call.
pub(super) fn status_of(error: &CallError) -> Option<u16> {
    error.response().map(|(status, _)| status.as_u16())
}

/// The failure for a gRPC error.
pub(super) fn grpc_failure(rpc: &str, status: &Status) -> Finding {
    grpc_rejection(rpc, status.code(), status.message(), crate::error::cause_of(status))
}

/// Like [`grpc_failure`], from the parts of a status.
pub(super) fn grpc_rejection(
    rpc: &str,
    code: Code,
    message: &str,
    cause: Option<ErrorCause>,
) -> Finding {
    let cure = match code {
        Code::Unauthenticated => CREDENTIALS,
        Code::PermissionDenied => PERMISSIONS,
        Code::ResourceExhausted => {
            "the cluster is overloaded or a quota is used up: run again later"
        }
        Code::Unavailable if cause == Some(ErrorCause::NoProviderKeys) => {
            "check that the identity provider is up, and authentication.issuer and issuer_backend_url \
             on the gateway; its log has the URL and the cause"
        }
        Code::Unavailable if cause == Some(ErrorCause::NoClusterCheck) => {
            "check that rest.reads_from on the gateway names the cluster's REST API, and that it is up"
        }
        Code::Unavailable | Code::DeadlineExceeded => {
            "check that every partition has a leader and that the gateway reaches the brokers' ports \
             26501 and 26502; raise --timeout if the cluster is only slow"
        }
        Code::InvalidArgument if message.contains("tenant") => {
            "pass one of the caller's tenants with --tenant if multi-tenancy is enabled, and omit it \
             otherwise"
        }
        _ => LOGS,
    };
    fail(format!("{rpc} returned {code:?}: {message}"), cure)
}

/// The failure for a REST error.
pub(super) fn rest_failure(operation: &str, error: &CallError) -> Finding {
    let (status, detail) = match error {
        CallError::Status { status, detail, .. } => (status.as_u16(), detail),
        CallError::Failed(cause) => return fail(format!("{operation}: {cause}"), REST_PORT),
        _ => {
            let cure = "pass the URL of the gateway's REST port with --rest-address; for https with \
                        a private authority, pass --tls and --ca-file";
            return fail(error.to_string(), cure);
        }
    };
    let cure = match status {
        401 => CREDENTIALS,
        403 if error.cause() == Some(ErrorCause::NoReadsFrom) => {
            "set rest.reads_from on the gateway to the address of the cluster's REST API; that \
             implies the mode cluster, unless authentication.mode is set"
        }
        403 if detail.contains("secondary storage") => "enable secondary storage in the cluster",
        403 => PERMISSIONS,
        300..=399 | 404 | 405 => REST_PORT,
        502..=504 => {
            "check that the addresses in the gateway's rest.reads_from are reachable and that the \
             cluster's secondary storage is up"
        }
        _ => LOGS,
    };
    fail(format!("{operation} returned {status}: {detail}"), cure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cure_for_a_403_depends_on_its_cause() {
        let cure = |detail: &str, cause| {
            let error = CallError::Status {
                status: http::StatusCode::FORBIDDEN,
                detail: detail.into(),
                cause,
            };
            rest_failure("POST /v2/users/search", &error).cure.expect("a cure")
        };
        let unconfigured = cure(
            "This needs secondary storage, but `rest.reads_from` is empty",
            Some(ErrorCause::NoReadsFrom),
        );
        assert!(unconfigured.starts_with("set rest.reads_from"), "{unconfigured}");
        assert!(
            cure("This endpoint requires secondary storage", None).starts_with("enable secondary")
        );
        assert_eq!(cure("Insufficient permissions", None), PERMISSIONS);
    }
}
