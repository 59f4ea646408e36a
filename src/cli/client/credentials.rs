//! Turns the credential options and variables into an `Authorization` header: a token, Basic, or
//! the OAuth client credentials grant. Secrets come from files or the environment, because other
//! users of a machine can read command lines.

use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;

use super::environment::{self as variable, Environment};
use super::http::HttpClient;
use super::options::CredentialOptions;
use crate::error::CallError;
use beegate_auth::{AccessToken, ClientCredentials, token_request};
use beegate_config::{HttpUrl, SecretUrl};

/// The largest file with a secret, in bytes.
const SECRET_MAX: u64 = 64 * 1024;

/// The kinds of credentials.
#[derive(Debug, PartialEq, Eq)]
enum Strategy {
    None,
    Bearer,
    Basic,
    OAuth,
}

/// The options and the variables that credentials come from. An option wins over its variable.
pub(super) struct Credentials {
    pub(super) options: CredentialOptions,
    pub(super) environment: Environment,
}

impl Credentials {
    /// The header value, or `None` if no credentials were given.
    pub(super) async fn header(&self, timeout: Duration) -> Result<Option<HeaderValue>, CallError> {
        let options = &self.options.login;
        let value = match self.strategy()? {
            Strategy::None => return Ok(None),
            Strategy::Bearer => {
                let token =
                    self.secret(&self.options.token_file, "--token-file", variable::TOKEN)?;
                return bearer(&token).map(Some);
            }
            Strategy::Basic => {
                let user = self.required(&options.user, "--user", variable::USER)?;
                let file = &options.password_file;
                let password = self.secret(file, "--password-file", variable::PASSWORD)?;
                format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
            }
            Strategy::OAuth => format!("Bearer {}", self.fetch_token(timeout).await?),
        };
        header_value(&value).map(Some)
    }

    /// Options decide first, then `CAMUNDA_AUTH_STRATEGY`, then the variables that are set.
    fn strategy(&self) -> Result<Strategy, CallError> {
        let environment = &self.environment;
        let options = &self.options.login;
        let is_oauth = options.client_id.is_some()
            || options.client_secret_file.is_some()
            || options.token_url.is_some()
            || options.audience.is_some()
            || options.scope.is_some()
            || options.token_ca_file.is_some();
        let is_set = |names| environment.get(names).is_some();
        let named = environment.get(variable::AUTH_STRATEGY).map(str::to_ascii_uppercase);
        Ok(match named.as_deref() {
            _ if self.options.token_file.is_some() => Strategy::Bearer,
            _ if options.user.is_some() || options.password_file.is_some() => Strategy::Basic,
            _ if is_oauth => Strategy::OAuth,
            Some("NONE") => Strategy::None,
            Some("BEARER") => Strategy::Bearer,
            Some("BASIC") => Strategy::Basic,
            Some("OAUTH") => Strategy::OAuth,
            Some(other) => {
                let problem = "is not NONE, BASIC, OAUTH or BEARER";
                return Err(CallError::Failed(format!("CAMUNDA_AUTH_STRATEGY={other} {problem}")));
            }
            None if is_set(variable::CLIENT_ID) => Strategy::OAuth,
            None if is_set(variable::USER) => Strategy::Basic,
            None if is_set(variable::TOKEN) => Strategy::Bearer,
            None => Strategy::None,
        })
    }

    async fn fetch_token(&self, timeout: Duration) -> Result<String, CallError> {
        let options = &self.options.login;
        let id = self.required(&options.client_id, "--client-id", variable::CLIENT_ID)?;
        let url = self.required(&options.token_url, "--token-url", variable::TOKEN_URL)?;
        let shown = SecretUrl::from(&url);
        url.parse::<HttpUrl>()
            .map_err(|error| CallError::Failed(format!("--token-url: `{shown}` {error}")))?;
        let file = &options.client_secret_file;
        let secret = self.secret(file, "--client-secret-file", variable::CLIENT_SECRET)?;
        let audience = options.audience.as_deref().or(self.environment.get(variable::AUDIENCE));
        let scope = options.scope.as_deref().or(self.environment.get(variable::SCOPE));
        let credentials = ClientCredentials {
            id: &id,
            secret: &secret,
            audience: audience.unwrap_or_default(),
            scope: scope.unwrap_or_default(),
        };
        let client = HttpClient::trusting(options.token_ca_file.as_deref(), timeout)?;
        // The advice for a gateway's errors would name the wrong options.
        let failed =
            |error| CallError::Failed(format!("the token endpoint (--token-url): {error}"));
        let response =
            client.send(token_request(&url), credentials.form()).await.map_err(failed)?;
        let token = AccessToken::read(response.status(), response.body());
        Ok(token.map_err(|cause| CallError::Failed(format!("{shown} {cause}")))?.value)
    }

    /// The option's value, or else the variable's.
    fn required(
        &self,
        given: &Option<String>,
        option: &str,
        names: &'static [&'static str],
    ) -> Result<String, CallError> {
        let value = given.as_deref().or(self.environment.get(names)).map(str::to_owned);
        value.ok_or_else(|| CallError::Failed(format!("neither {option} nor {} is set", names[0])))
    }

    /// The first line of the option's file, or else the variable's value.
    fn secret(
        &self,
        file: &Option<std::path::PathBuf>,
        option: &str,
        names: &'static [&'static str],
    ) -> Result<String, CallError> {
        self.required(&file.as_deref().map(first_line).transpose()?, option, names)
    }
}

/// The header value for a file with `USER:PASSWORD` or a token, which never has a colon.
pub(crate) fn caller_in(file: &Path) -> Result<HeaderValue, CallError> {
    let line = first_line(file)?;
    if line.contains(':') {
        header_value(&format!("Basic {}", STANDARD.encode(line)))
    } else {
        bearer(&line)
    }
}

/// The header value for a token.
pub(crate) fn bearer(token: &str) -> Result<HeaderValue, CallError> {
    header_value(&format!("Bearer {}", token.trim()))
}

fn header_value(value: &str) -> Result<HeaderValue, CallError> {
    value.parse().map_err(|_| CallError::Failed("the token is not a valid header value".to_owned()))
}

/// The first line of a file that is not empty.
pub(super) fn first_line(file: &Path) -> Result<String, CallError> {
    let mut content = Vec::new();
    let opened = std::fs::File::open(file);
    let read = opened.and_then(|opened| opened.take(SECRET_MAX + 1).read_to_end(&mut content));
    if read.map_err(|error| CallError::file(file, error))? as u64 > SECRET_MAX {
        return Err(CallError::file(file, "is too large"));
    }
    let text = beegate_config::decode(&content).map_err(|error| CallError::file(file, error))?;
    Ok(text.lines().find(|line| !line.is_empty()).unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn header(user: Option<&str>, variables: &str) -> String {
        let mut options = CredentialOptions::default();
        options.login.user = user.map(str::to_owned);
        let credentials = Credentials { options, environment: Environment::of(variables) };
        match credentials.header(Duration::from_secs(60)).await {
            Ok(value) => value.map_or("none".into(), |it| it.to_str().expect("text").to_owned()),
            Err(error) => error.to_string(),
        }
    }

    #[tokio::test]
    async fn options_come_before_the_strategy_and_that_before_other_variables() {
        // The example of RFC 7617, without the space.
        let basic = "CAMUNDA_USERNAME=Aladdin CAMUNDA_PASSWORD=opensesame CAMUNDA_OAUTH_TOKEN=t";
        assert_eq!(header(None, basic).await, "Basic QWxhZGRpbjpvcGVuc2VzYW1l");
        assert_eq!(
            header(None, &format!("{basic} CAMUNDA_AUTH_STRATEGY=bearer")).await,
            "Bearer t"
        );
        let none = format!("{basic} CAMUNDA_AUTH_STRATEGY=NONE");
        assert_eq!(header(None, &none).await, "none");
        assert_eq!(header(Some("a"), &none).await, "Basic YTpvcGVuc2VzYW1l");
    }

    #[test]
    fn a_byte_order_mark_is_no_part_of_a_secret() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let text = "\u{feff}opensesame\r\n";
        let utf16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        for content in [text.as_bytes(), &utf16] {
            std::fs::write(&file, content).expect("written");
            assert_eq!(first_line(file.path()).expect("readable"), "opensesame");
        }
    }

    #[tokio::test]
    async fn incomplete_credentials_name_what_is_missing() {
        let error = header(None, "ZEEBE_CLIENT_ID=a").await;
        assert_eq!(error, "neither --token-url nor CAMUNDA_OAUTH_URL is set");
        let error = header(Some("a"), "").await;
        assert_eq!(error, "neither --password-file nor CAMUNDA_BASIC_AUTH_PASSWORD is set");
    }
}
