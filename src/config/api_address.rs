//! An address of the cluster's REST API.

use http::Uri;
use serde::{Deserialize, Serialize};

use crate::url::{HttpUrl, UrlError};

/// An entry of `rest.reads_from`. An invalid one loads too, so that validation can report it with
/// the other errors.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(from = "String", into = "String")]
pub struct ApiAddress {
    written: String,
    parsed: Result<HttpUrl, UrlError>,
}

impl ApiAddress {
    /// The URL without a trailing slash.
    pub fn base(&self) -> &str {
        self.written.trim_end_matches('/')
    }

    /// The URL of a path that begins with a slash, below a physical tenant if one is given.
    pub fn url(&self, physical_tenant: Option<&str>, path: &str) -> String {
        match physical_tenant {
            Some(name) => [self.base(), "/physical-tenants/", name, path].concat(),
            None => [self.base(), path].concat(),
        }
    }

    pub(crate) fn written(&self) -> &str {
        &self.written
    }

    /// The URL without a user and password; `None` if it is no base URL.
    pub(crate) fn uri(&self) -> Option<&Uri> {
        Some(&self.parsed.as_ref().ok()?.uri)
    }

    /// Why it cannot be used.
    pub(crate) fn error(&self) -> Option<UrlError> {
        self.parsed.clone().and_then(HttpUrl::anonymous).err()
    }
}

impl From<String> for ApiAddress {
    fn from(written: String) -> Self {
        Self { parsed: HttpUrl::base(&written), written }
    }
}

impl From<&str> for ApiAddress {
    fn from(written: &str) -> Self {
        written.to_owned().into()
    }
}

impl From<ApiAddress> for String {
    fn from(address: ApiAddress) -> Self {
        address.written
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_follow_the_context_path_and_the_setting_stays_as_written() {
        let address = ApiAddress::from("http://a:8080/c8/");
        assert_eq!(address.url(None, "/v2/status"), "http://a:8080/c8/v2/status");
        let below = address.url(Some("b"), "/v2/status");
        assert_eq!(below, "http://a:8080/c8/physical-tenants/b/v2/status");
        assert_eq!(String::from(address), "http://a:8080/c8/");
    }
}
