//! Turns the credential options into an `Authorization` header: a token file, Basic, or the OAuth
//! client credentials grant. Secrets come from files or the environment, because other users of a
//! machine can read command lines.

use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderValue, Request};
use serde_json::Value;

use super::cli::CredentialArguments;
use super::error::CallError;
use super::http::HttpClient;

/// The largest file with a secret, in bytes.
const SECRET_MAX: u64 = 64 * 1024;

/// The header value, or `None` if no credentials were given.
pub(super) async fn authorization(
    arguments: &CredentialArguments,
    timeout: Duration,
) -> Result<Option<HeaderValue>, CallError> {
    if let Some(file) = &arguments.token_file {
        return bearer(file).map(Some);
    }
    let value = if let Some(user) = &arguments.user {
        let file = arguments.password_file.as_deref();
        let password = secret(file, "--password-file", "CAMUNDA_BASIC_AUTH_PASSWORD")?;
        format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
    } else if let (Some(id), Some(url)) = (&arguments.client_id, &arguments.token_url) {
        format!("Bearer {}", fetch_token(arguments, id, url, timeout).await?)
    } else {
        return Ok(None);
    };
    let invalid = |_| CallError::Failed("the token is not a valid header value".to_owned());
    value.parse().map(Some).map_err(invalid)
}

/// The header value for the token in a file.
pub(super) fn bearer(file: &Path) -> Result<HeaderValue, CallError> {
    let value = format!("Bearer {}", read(file)?.trim());
    value.parse().map_err(|_| CallError::file(file, "does not contain a token"))
}

async fn fetch_token(
    arguments: &CredentialArguments,
    client_id: &str,
    url: &str,
    timeout: Duration,
) -> Result<String, CallError> {
    let file = arguments.client_secret_file.as_deref();
    let client_secret = secret(file, "--client-secret-file", "CAMUNDA_CLIENT_SECRET")?;
    let form = form_urlencoded::Serializer::new(String::new())
        .append_pair("grant_type", "client_credentials")
        .append_pair("client_id", client_id)
        .append_pair("client_secret", &client_secret)
        .extend_pairs(arguments.audience.iter().map(|audience| ("audience", audience)))
        .extend_pairs(arguments.scope.iter().map(|scope| ("scope", scope)))
        .finish();
    let request = Request::post(url)
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .header(ACCEPT, "application/json");
    let client = HttpClient::new(arguments.token_ca_file.as_deref(), timeout)?;
    let response = client.send(request, form).await?;
    let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    body["access_token"].as_str().map(str::to_owned).ok_or_else(|| {
        let reason = body["error_description"].as_str().or(body["error"].as_str());
        let reason = reason.unwrap_or("no access token");
        CallError::Failed(format!("{url} returned {}: {reason}", response.status().as_u16()))
    })
}

/// The first line of `file`, or else the value of `variable`.
fn secret(file: Option<&Path>, option: &str, variable: &str) -> Result<String, CallError> {
    match file {
        Some(file) => Ok(read(file)?.lines().next().unwrap_or_default().to_owned()),
        None => std::env::var(variable)
            .map_err(|_| CallError::Failed(format!("neither {option} nor {variable} is set"))),
    }
}

fn read(file: &Path) -> Result<String, CallError> {
    let mut content = String::new();
    let opened = std::fs::File::open(file);
    match opened.and_then(|opened| opened.take(SECRET_MAX + 1).read_to_string(&mut content)) {
        Ok(length) if length as u64 > SECRET_MAX => Err(CallError::file(file, "is too large")),
        Ok(_) => Ok(content),
        Err(error) => Err(CallError::file(file, error)),
    }
}
