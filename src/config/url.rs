//! The parser of every configured URL.

use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderValue, Uri};
use percent_encoding::percent_decode_str;

/// Why a URL cannot be used. It never quotes the URL, which may have a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum UrlError {
    #[error("is not an http or https URL")]
    Scheme,
    #[error("is not a valid URL: check its host and port, and percent-encode special characters")]
    Syntax,
    #[error("must not have a query, because paths are appended to it")]
    Query,
    #[error("must not have a user or password, because its requests carry other credentials")]
    Credentials,
}

/// An `http` or `https` URL.
#[derive(Clone, Debug, PartialEq)]
pub struct HttpUrl {
    /// The URL without its user and password.
    pub uri: Uri,
    /// Those, as the value of an `Authorization` header.
    pub credentials: Option<HeaderValue>,
}

impl HttpUrl {
    /// Parses a URL to which paths are appended.
    ///
    /// # Errors
    /// It is invalid or has a query.
    pub fn base(text: &str) -> Result<Self, UrlError> {
        let url: Self = text.parse()?;
        if url.uri.query().is_some() { Err(UrlError::Query) } else { Ok(url) }
    }

    /// Refuses credentials, for a URL whose requests have their own.
    ///
    /// # Errors
    /// It has a user or password.
    pub fn anonymous(self) -> Result<Self, UrlError> {
        if self.credentials.is_some() { Err(UrlError::Credentials) } else { Ok(self) }
    }
}

impl FromStr for HttpUrl {
    type Err = UrlError;

    fn from_str(text: &str) -> Result<Self, UrlError> {
        // `Uri` would drop a fragment, which may be the rest of a password.
        text.parse::<Uri>().ok().filter(|_| !text.contains('#')).ok_or(UrlError::Syntax)?.try_into()
    }
}

impl TryFrom<Uri> for HttpUrl {
    type Error = UrlError;

    fn try_from(given: Uri) -> Result<Self, UrlError> {
        let is_http = matches!(given.scheme_str(), Some("http" | "https"));
        let authority = given.authority().filter(|_| is_http).ok_or(UrlError::Scheme)?.as_str();
        // The user may be an e-mail address.
        let (login, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        let mut parts = given.clone().into_parts();
        parts.authority = address.parse().ok();
        let uri = Uri::from_parts(parts).map_err(|_| UrlError::Syntax)?;
        // `Uri` takes an invalid port for none.
        let host = uri.host().unwrap_or_default();
        if host.is_empty() || (uri.port().is_none() && host != address) {
            return Err(UrlError::Syntax);
        }
        Ok(Self { uri, credentials: (!login.is_empty()).then(|| basic(login)) })
    }
}

fn basic(login: &str) -> HeaderValue {
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let encoded =
        STANDARD.encode(Vec::from_iter(percent_decode_str(&format!("{user}:{password}"))));
    let mut value = HeaderValue::try_from(format!("Basic {encoded}")).expect("base64 is ASCII");
    value.set_sensitive(true);
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_move_into_a_header() {
        // The first is the example of RFC 7617.
        for (login, header) in [
            ("Aladdin:open%20sesame", "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="),
            ("a@b:c@d", "Basic YUBiOmNAZA=="),
            ("key", "Basic a2V5Og=="),
        ] {
            let url: HttpUrl = format!("https://{login}@[::1]:9200/a?b").parse().unwrap();
            assert_eq!(url.uri, "https://[::1]:9200/a?b");
            assert_eq!(url.credentials.unwrap(), header);
        }
    }
}
