//! How the gateway itself authenticates to the job search.

use std::fmt;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::AUTHORIZATION;
use http::{HeaderName, HeaderValue};
use tokio::sync::Mutex;

use super::request::{client, post};
use beegate_auth::{AccessToken, ClientCredentials, caller_header, token_request};
use beegate_config::{Config, ReadsApi};
use beegate_model::{BrokerCaller, Subject, Tenants};
use beegate_runtime::clock::instant;
use beegate_tls::Egress;

/// The lifetime of a token whose provider states none, and the longest that is believed.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(60);
const LIFETIME_MAX: Duration = Duration::from_secs(86_400);

pub(super) enum Credentials {
    Anonymous,
    Fixed(HeaderName, String),
    OAuth(OAuthClient),
}

/// Gets tokens with the client credentials grant.
pub(super) struct OAuthClient {
    url: String,
    form: String,
    ca_file: String,
    /// The current token, and when to replace it.
    token: Mutex<Option<(String, Instant)>>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

impl Credentials {
    /// `None` if none are configured.
    pub(super) fn new(config: &Config, api: &ReadsApi) -> Option<Self> {
        let settings = &config.workers.backlog;
        if api.is_embedded() {
            let gateway = BrokerCaller { subject: Subject::anonymous(), tenants: Tenants::All };
            let name = HeaderName::from_static(caller_header::NAME);
            return Some(Self::Fixed(name, caller_header::encode(&gateway)));
        }
        if !settings.user.is_empty() {
            let encoded = STANDARD.encode(format!("{}:{}", settings.user, settings.password));
            return Some(Self::Fixed(AUTHORIZATION, format!("Basic {encoded}")));
        }
        if !settings.client_id.is_empty() {
            return Some(Self::OAuth(OAuthClient::new(config)));
        }
        settings.anonymous.then_some(Self::Anonymous)
    }

    pub(super) async fn header(&self) -> Result<Option<(HeaderName, HeaderValue)>, String> {
        let (name, value) = match self {
            Self::Anonymous => return Ok(None),
            Self::Fixed(name, value) => (name.clone(), value.clone()),
            Self::OAuth(client) => {
                let token = client.token().await;
                let token = token.map_err(|cause| format!("workers.backlog.token_url: {cause}"))?;
                (AUTHORIZATION, format!("Bearer {token}"))
            }
        };
        let value = value.try_into().map_err(|_| "the token is not a valid header value")?;
        Ok(Some((name, value)))
    }

    /// Drops a token that the search did not accept.
    pub(super) async fn rejected(&self) {
        if let Self::OAuth(client) = self {
            *client.token.lock().await = None;
        }
    }
}

impl OAuthClient {
    fn new(config: &Config) -> Self {
        let settings = &config.workers.backlog;
        let credentials = ClientCredentials {
            id: &settings.client_id,
            secret: &settings.client_secret,
            audience: &settings.audience,
            scope: &settings.scope,
        };
        let url = settings.token_url.clone();
        let ca_file = config.authentication.ca_file.clone();
        Self { url, form: credentials.form(), ca_file, token: Mutex::default() }
    }

    async fn token(&self) -> Result<String, String> {
        let mut cached = self.token.lock().await;
        if let Some((token, _)) = cached.as_ref().filter(|(_, until)| instant() < *until) {
            return Ok(token.clone());
        }
        let client = client("authentication.ca_file", &self.ca_file, Egress::Environment)?;
        let (status, body) = post(&client, token_request(&self.url), self.form.clone()).await?;
        let token = AccessToken::read(status, &body)?;
        let lifetime = token.lifetime.unwrap_or(LIFETIME_DEFAULT).min(LIFETIME_MAX);
        // The other half is for the survey that begins with this token.
        *cached = Some((token.value.clone(), instant() + lifetime / 2));
        Ok(token.value)
    }
}
