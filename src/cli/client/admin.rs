//! The client of beegate's admin port.

use std::process::ExitCode;

use http::header::AUTHORIZATION;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use serde_json::Value;

use super::credentials::{bearer, first_line};
use super::gateway::Client;
use super::http::{HttpClient, tls_config};
use super::options::{AdminOptions, DEFAULT_TIMEOUT, GatewayOptions};
use super::target::{Endpoint, Sources};
use crate::error::{CallError, execute};
use beegate_config::Loader;
use beegate_rest_model::WithRaw;

/// A client of one gateway's admin port.
pub(crate) struct AdminClient {
    /// Whether the command prints JSON.
    pub(crate) json: bool,
    endpoint: Endpoint,
    authorization: Option<HeaderValue>,
    http: HttpClient,
}

impl AdminOptions {
    /// Runs a command with its arguments and a client, and prints its error if it fails.
    pub(crate) fn run<A>(
        &self,
        loader: &Loader,
        arguments: A,
        command: impl AsyncFnOnce(A, &AdminClient) -> Result<ExitCode, CallError>,
    ) -> ExitCode {
        execute(async { command(arguments, &self.client(loader)?).await })
    }

    /// A client of the admin port.
    pub(crate) fn client(&self, loader: &Loader) -> Result<AdminClient, CallError> {
        AdminClient::new(self, &Sources::load(loader, self.address.is_some())?)
    }

    /// A client of the same gateway's REST port, with the same TLS settings.
    pub(crate) fn rest_client(
        &self,
        url: Option<&str>,
        loader: &Loader,
    ) -> Result<Client, CallError> {
        // The default could be another gateway.
        if self.address.is_some() && url.is_none() {
            let message = "an admin address does not show the REST port: pass --rest-address too";
            return Err(CallError::Failed(message.to_owned()));
        }
        let options = GatewayOptions {
            rest_address: url.map(str::to_owned),
            timeout: self.timeout,
            tls: self.tls.clone(),
            ..GatewayOptions::default()
        };
        Client::new(&options, Sources::read(loader, url.is_some())?)
    }

    /// A client of another admin port, with the same token and TLS settings.
    pub(crate) fn client_at(&self, url: &str, loader: &Loader) -> Result<AdminClient, CallError> {
        let options = Self { address: Some(url.to_owned()), ..self.clone() };
        AdminClient::new(&options, &Sources::load(loader, self.address.is_some())?)
    }
}

impl GatewayOptions {
    /// A client of the gateway's admin port, with the same TLS settings.
    pub(crate) fn admin_client(
        &self,
        url: &str,
        loader: &Loader,
    ) -> Result<AdminClient, CallError> {
        let timeout = self.timeout;
        let tls = self.tls.clone();
        let options =
            AdminOptions { address: Some(url.to_owned()), timeout, tls, ..AdminOptions::default() };
        AdminClient::new(&options, &Sources::read(loader, self.has_address())?)
    }
}

impl AdminClient {
    fn new(options: &AdminOptions, sources: &Sources) -> Result<Self, CallError> {
        let token = match &options.token_file {
            Some(file) => first_line(file)?,
            None => sources.config.admin.token.clone(),
        };
        let tls = tls_config(&options.tls, &sources.environment)?;
        Ok(Self {
            json: options.json,
            endpoint: sources.admin(options)?,
            authorization: (!token.is_empty()).then(|| bearer(&token)).transpose()?,
            http: HttpClient::new(tls, options.timeout.unwrap_or(DEFAULT_TIMEOUT)),
        })
    }

    /// The address as `HOST:PORT`.
    pub(crate) fn address(&self) -> String {
        self.endpoint.to_string()
    }

    /// Sends a request and returns the JSON response.
    pub(crate) async fn request<T: serde::de::DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<WithRaw<T>, CallError> {
        let url = format!("{}{path}", self.endpoint.url());
        match self.http.json(method, &url, self.authorization.clone(), body).await {
            Err(error @ CallError::Status { status: StatusCode::UNAUTHORIZED, .. }) => {
                let advice = "pass the admin token with --token-file or BEEGATE_ADMIN_TOKEN, or the \
                              gateway's configuration with --config";
                Err(CallError::NoAdminPort(format!("{error}\n{advice}")))
            }
            result => result,
        }
    }

    /// Opens an endless response, whatever its status.
    pub(crate) async fn stream(&self, path: &str) -> Result<Response<Incoming>, CallError> {
        let mut request = Request::get(format!("{}{path}", self.endpoint.url()));
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        self.http.open(request, "").await
    }
}
