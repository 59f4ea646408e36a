//! The HTTP proxies that the environment names for outgoing requests.

use crate::error::{ConfigError, Source};
use crate::secret::SecretUrl;
use crate::url::HttpUrl;

/// The variable that makes outgoing requests use the environment's proxies.
pub const USE_PROXY: &str = "BEEGATE_USE_PROXY";

/// The proxies. An empty URL stands for none.
#[derive(Debug, Default)]
pub struct OutgoingProxies {
    /// The proxy for `http` URLs.
    pub http: SecretUrl,
    /// The proxy for `https` URLs.
    pub https: SecretUrl,
    /// The value of `NO_PROXY`.
    pub exceptions: String,
}

impl OutgoingProxies {
    /// Reads them with a function that returns a variable's value.
    ///
    /// # Errors
    /// A variable that applies is invalid.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let invalid = |key: String, cause| ConfigError::BadValue {
            at: Source::Environment(key.clone()),
            key,
            cause,
        };
        match variable(USE_PROXY).unwrap_or_default().as_str() {
            "true" => {}
            "false" | "" => return Ok(Self::default()),
            _ => return Err(invalid(USE_PROXY.into(), "expected true or false".into())),
        }
        let given = |name: &str| {
            let mut names = [name.to_owned(), name.to_lowercase()].into_iter();
            names.find_map(|name| Some((variable(&name).filter(|text| !text.is_empty())?, name)))
        };
        let proxy = |name| match given(name).or_else(|| given("ALL_PROXY")) {
            Some((text, name)) => normalized(&text)
                .map_err(|cause| invalid(name, format!("`{}` {cause}", SecretUrl::from(text)))),
            None => Ok(SecretUrl::default()),
        };
        let (exceptions, _) = given("NO_PROXY").unwrap_or_default();
        Ok(Self { http: proxy("HTTP_PROXY")?, https: proxy("HTTPS_PROXY")?, exceptions })
    }
}

/// A proxy's URL with a scheme and at most one `@`, because hyper splits it at the first.
fn normalized(text: &str) -> Result<SecretUrl, String> {
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    // A path or a query would be the rest of a password.
    if !scheme.eq_ignore_ascii_case("http") || rest.trim_end_matches('/').contains(['/', '?']) {
        return Err("is not an http:// URL without a path".to_owned());
    }
    let in_login = rest.matches('@').count().saturating_sub(1);
    let url = format!("http://{}", rest.replacen('@', "%40", in_login));
    HttpUrl::base(&url).map_err(|error| error.to_string())?;
    Ok(url.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_used_or_refused_without_its_password() {
        let read = |url: &str| {
            OutgoingProxies::read(|name| match name {
                USE_PROXY => Some("true".to_owned()),
                "HTTPS_PROXY" => Some(String::new()),
                "https_proxy" => Some(url.to_owned()),
                _ => None,
            })
        };
        let proxies = read("ann@example.com:S3CRET@proxy:3128").unwrap();
        assert_eq!(proxies.https.expose(), "http://ann%40example.com:S3CRET@proxy:3128");
        assert!(proxies.http.is_empty());
        for url in
            ["ftp://a:S3CRET@p", "a:1/S3CRET@p", "a:S3CRET#@p", "a:S3CRET @p", "a:S3CRET@p:x"]
        {
            let error = read(url).unwrap_err().to_string();
            assert!(error.contains("https_proxy") && !error.contains("S3CRET"), "{error}");
        }
    }
}
