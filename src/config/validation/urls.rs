//! Validation of the URLs that are in use.

use crate::config::Config;
use crate::secret::printable;
use crate::sections::authentication::AuthenticationMode::{Identity, Oidc};
use crate::url::{HttpUrl, UrlError};

type Parser<'a> = &'a dyn Fn(&str) -> Result<HttpUrl, UrlError>;

impl Config {
    pub(super) fn validate_urls(&self, errors: &mut Vec<String>) {
        if self.brokers().is_embedded()
            && self.broker.export_to.iter().any(|it| it.expose() == "file:")
        {
            errors.push("`broker.export_to` has `file:`, which lacks a path".to_owned());
        }
        for address in &self.rest.reads_from {
            let error = address.error();
            errors.extend(error.map(|it| invalid("rest.reads_from", address.written(), it)));
        }
        let mut check = |key: &str, text: &str, parse: Parser<'_>| {
            errors.extend(parse(text).err().map(|error| invalid(key, text, error)));
        };
        for target in self.broker.export_to.iter().filter(|_| self.brokers().is_embedded()) {
            match target.expose().split_once(':') {
                Some(("file", _)) => {}
                Some(("opensearch", url)) => check("broker.export_to", url, &HttpUrl::base),
                _ => check("broker.export_to", target.expose(), &str::parse),
            }
        }
        let mut optional = |key: &str, text: &str, parse: Parser<'_>| {
            if !text.is_empty() {
                check(key, text, parse);
            }
        };
        let tracing = &self.tracing;
        let settings = &self.authentication;
        optional("tracing.otlp_endpoint", tracing.otlp_endpoint.expose(), &|_| tracing.url());
        optional("workers.backlog.token_url", &self.workers.backlog.token_url, &str::parse);
        if !matches!(settings.mode, Identity | Oidc) {
            return;
        }
        match (settings.jwks_url.expose(), settings.issuer_backend_url.expose()) {
            ("", "") => optional("authentication.issuer", &settings.issuer, &HttpUrl::base),
            ("", url) => optional("authentication.issuer_backend_url", url, &HttpUrl::base),
            (url, _) => optional("authentication.jwks_url", url, &str::parse),
        }
        if self.multi_tenancy.enabled && settings.tenants_claim.is_empty() {
            let for_callers = |text: &str| HttpUrl::base(text)?.anonymous();
            let url = settings.identity_base_url.expose();
            optional("authentication.identity_base_url", url, &for_callers);
        }
    }
}

fn invalid(key: &str, text: &str, error: UrlError) -> String {
    format!("`{key}` has `{}`, which {error}", printable(key, text))
}

#[cfg(test)]
mod tests {
    use crate::Layers;

    /// The error about the URL of a key.
    fn error(key: &str, url: &str) -> Option<String> {
        let settings = [
            ("authentication.mode", "oidc"),
            ("multi_tenancy.enabled", "true"),
            ("tracing.otlp_headers", "Authorization=x"),
            (key, url),
        ];
        let command_line = settings.map(|(key, text)| (key.to_owned(), text.to_owned())).into();
        let config = Layers { command_line, ..Layers::default() }.load().unwrap().config;
        config.validate().err()?.into_iter().find(|it| it.starts_with(&format!("`{key}` has")))
    }

    #[test]
    fn every_url_is_checked_and_no_password_is_quoted() {
        for (key, takes_credentials) in [
            ("authentication.identity_base_url", false),
            ("authentication.issuer", true),
            ("authentication.issuer_backend_url", true),
            ("authentication.jwks_url", true),
            ("broker.export_to", true),
            ("rest.reads_from", false),
            ("tracing.otlp_endpoint", false),
            ("workers.backlog.token_url", true),
        ] {
            assert_eq!(error(key, "https://host:1/path"), None);
            assert_eq!(error(key, "http://a:b@host").is_none(), takes_credentials, "{key}");
            for url in [
                "a:S3CRET@host",
                "http://host:99999",
                "http://host:port",
                "http://:80",
                "http://a:S3CRET@",
                "http://a:S3CRET/@host",
                "http://a:1#S3CRET@host",
            ] {
                let error = error(key, url).unwrap_or_else(|| panic!("{key} accepts {url}"));
                assert!(!error.contains("S3CRET"), "{error}");
            }
        }
    }
}
