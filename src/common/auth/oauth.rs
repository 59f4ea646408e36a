//! The messages of OAuth's client credentials grant (RFC 6749, section 4.4), with which the gateway
//! and the commands get their own tokens.

use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE};
use http::{Request, StatusCode, request};
use serde_json::Value;

/// The head of a request to the token endpoint at `url`.
pub fn token_request(url: &str) -> request::Builder {
    Request::post(url)
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .header(ACCEPT, "application/json")
}

/// What a client sends to get a token. Empty values are left out.
#[allow(missing_docs, reason = "the parameters of the grant")]
pub struct ClientCredentials<'a> {
    pub id: &'a str,
    pub secret: &'a str,
    pub audience: &'a str,
    pub scope: &'a str,
}

impl ClientCredentials<'_> {
    /// The body of a [`token_request`].
    pub fn form(&self) -> String {
        let pairs = [
            ("grant_type", "client_credentials"),
            ("client_id", self.id),
            ("client_secret", self.secret),
            ("audience", self.audience),
            ("scope", self.scope),
        ];
        let given = pairs.into_iter().filter(|(_, value)| !value.is_empty());
        form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish()
    }
}

/// A token that was granted.
pub struct AccessToken {
    /// What follows `Bearer`.
    pub value: String,
    /// Its lifetime, if the provider states one.
    pub lifetime: Option<Duration>,
}

impl AccessToken {
    /// Reads the response of the token endpoint.
    ///
    /// # Errors
    /// The status and the provider's reason, if there is no token.
    pub fn read(status: StatusCode, body: &[u8]) -> Result<Self, String> {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let Some(value) = body["access_token"].as_str() else {
            let reason = body["error_description"].as_str().or(body["error"].as_str());
            let reason = reason.unwrap_or("no access token");
            return Err(format!("returned {}: {reason}", status.as_u16()));
        };
        // Some providers send a string.
        let expires_in = &body["expires_in"];
        let seconds = expires_in.as_u64().or_else(|| expires_in.as_str()?.parse().ok());
        Ok(Self { value: value.to_owned(), lifetime: seconds.map(Duration::from_secs) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_is_encoded_and_has_no_empty_value() {
        let form = ClientCredentials { id: "a", secret: "b&+", audience: "", scope: "c d" }.form();
        assert_eq!(
            form,
            "grant_type=client_credentials&client_id=a&client_secret=b%26%2B&scope=c+d"
        );
    }

    #[test]
    fn a_response_has_a_token_or_a_reason() {
        let minute = Some(Duration::from_secs(60));
        for (body, expected) in [
            (r#"{"access_token": "t", "expires_in": 60}"#, Ok(minute)),
            (r#"{"access_token": "t", "expires_in": "60"}"#, Ok(minute)),
            (r#"{"access_token": "t"}"#, Ok(None)),
            (r#"{"error": "invalid_client"}"#, Err("returned 200: invalid_client")),
            (r#"{"error": "a", "error_description": "b"}"#, Err("returned 200: b")),
            ("<html>", Err("returned 200: no access token")),
        ] {
            let read = AccessToken::read(StatusCode::OK, body.as_bytes());
            assert_eq!(read.map(|it| it.lifetime), expected.map_err(str::to_owned), "{body}");
        }
    }
}
